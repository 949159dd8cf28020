//! Describes a server's outage buffer.

use pd_client::Client;
use pd_wire::buffer::Buffer;
use pd_wire::endpoints;
use pd_wire::status::Process;

use crate::output::{TimeFormat, Tone, escape};
use crate::session::Session;

/// Returns the outage buffer's line in `pd status` or, during an outage, the details of the outage. Returns an
/// empty string if the server has no buffer.
pub(super) fn describe(process: &Process, times: &TimeFormat) -> String {
    let Some(buffer) = &process.buffer else { return String::new() };
    let Some(banner) = buffer.banner(&process.node) else {
        return if buffer.enabled { "outage buffer: empty\n".to_owned() } else { String::new() };
    };
    let mut text = format!("{}\n", Tone::Bad.paint(&escape(&banner)));
    text += &alert_lines(process, times).iter().map(|line| format!("{line}\n")).collect::<String>();
    let since =
        buffer.since.as_ref().map(|since| format!("since {}, ", times.show(since))).unwrap_or_default();
    let percent = buffer.bytes * 100 / buffer.bytes_max.max(1);
    let size = buffer.bytes_max >> 20;
    let pages = buffer.outage_pages;
    let events = buffer.events;
    text += &format!(
        "outage buffer: events: {events}, {since}{percent}% of {size} MiB used, pages from this server: {pages}\n"
    );
    if let Some(rejections) = rejections(buffer) {
        text += &format!("{}\n", Tone::Bad.paint(&rejections));
    }
    text
}

pub fn rejections(buffer: &Buffer) -> Option<String> {
    let count = buffer.rejected;
    (count > 0)
        .then(|| format!("requests rejected because a routing key used up its share of the buffer: {count}"))
}

/// Prints the outage banner to standard error.
pub(crate) async fn warn_of_outage(session: &mut Session, client: &Client) {
    let Ok(status) = client.one(&endpoints::GET_STATUS.call()).await else { return };
    let process = &status.process;
    let Some(banner) = process.buffer.as_ref().and_then(|buffer| buffer.banner(&process.node)) else {
        return;
    };
    session.out.warn(&escape(&banner));
    session.forget_stale();
}

fn alert_lines(process: &Process, times: &TimeFormat) -> Vec<String> {
    let Some(buffer) = &process.buffer else { return Vec::new() };
    let mut lines = Vec::new();
    for alert in &buffer.alerts {
        let title = escape(&alert.title);
        let service = escape(&alert.service);
        let status = escape(&alert.status);
        lines.push(format!("  {}  {title} ({service}, {status})", times.show(&alert.arrived_at)));
    }
    if buffer.more_alerts > 0 {
        lines.push(format!("  and {} more", buffer.more_alerts));
    }
    lines
}
