//! `pd report promise`: shows how well the server met its SLOs.

use pd_client::Client;
use pd_wire::endpoints;
use pd_wire::rest::report::{Miss, Promise};

use super::{ReportScope, TIMEOUTS};
use crate::error::Exit;
use crate::output::{TimeFormat, Tone, escape};
use crate::session::Session;

/// The target fraction of high-urgency first pages that are sent on time.
const TARGET: f64 = 0.9999;

pub(super) async fn run(session: &mut Session, client: &Client, scope: ReportScope) -> anyhow::Result<Exit> {
    let request = scope.add_filters(session, client, endpoints::REPORT_SLO.call()).await?;
    let request = scope.period.or_this_month().add_to(session, request)?;
    let slo = client.with_timeouts(TIMEOUTS).one::<Promise>(&request).await?;
    let now = session.now();
    session.out.allow_pager();
    session.out.object("promise", &slo, |times| describe(&slo, times), now)?;
    super::print_notes(session, &slo.notes);
    Ok(Exit::Ok)
}

fn describe(slo: &Promise, times: &TimeFormat) -> String {
    let verdict = match slo.in_time_share {
        Some(share) if share < TARGET => Tone::Bad.paint("; below the 99.99% target"),
        Some(_) => Tone::Good.paint("; meets the 99.99% target"),
        None => String::new(),
    };
    let accepted = slo.events_accepted;
    let rejected = slo.events_refused;
    let in_time = slo.pages_in_time;
    let pages = slo.urgent_first_pages;
    let caveat = if slo.counts_incomplete { "; may be incomplete due to an outage" } else { "" };
    let mut lines = vec![
        format!("from {} to {}", times.date(&slo.since), times.date(&slo.until)),
        format!(
            "events accepted                      {}  {accepted} of {}{caveat}",
            percent(slo.accepted_share),
            accepted + rejected
        ),
        format!(
            "first high-urgency pages within 5s   {}  {in_time} of {pages}{verdict}",
            percent(slo.in_time_share)
        ),
        format!("downtime                             {:>9}", format_seconds(slo.away_seconds)),
    ];
    if slo.outage_pages > 0 {
        lines.push(format!("outage pages                         {:>9}", slo.outage_pages));
    }
    if !slo.misses.is_empty() {
        lines.push(String::new());
    }
    lines.extend(slo.misses.iter().map(|miss| describe_miss(miss, times)));
    lines.join("\n")
}

fn describe_miss(miss: &Miss, times: &TimeFormat) -> String {
    let duration = miss.seconds.map(|seconds| format!(" ({})", format_seconds(seconds))).unwrap_or_default();
    format!("{}  {}{duration}: {}", times.show(&miss.at), escape(&miss.summary), escape(&miss.cause))
}

/// Formats a percentage, rounding down so that a period with a miss never shows as 100%.
fn percent(share: Option<f64>) -> String {
    let text = share
        .map_or_else(|| "none".to_owned(), |share| format!("{:.3}%", (share * 100_000.0).floor() / 1000.0));
    format!("{text:>9}")
}

fn format_seconds(seconds: f64) -> String {
    match seconds {
        ..120.0 => format!("{seconds:.1} s"),
        ..7200.0 => format!("{:.1} min", seconds / 60.0),
        _ => format!("{:.1} h", seconds / 3600.0),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percent_never_rounds_up_to_100() {
        let shown = [Some(1.0), Some(0.999_999_9), Some(0.5), None].map(percent);
        assert_eq!(shown.each_ref().map(|text| text.trim()), ["100.000%", "99.999%", "50.000%", "none"]);
    }
}
