//! `pd integration watch`: what senders send, and what becomes of it.

use std::time::Duration;

use pd_base::kind::Kind;
use pd_client::Request;
use serde_json::Value;

use crate::error::Exit;
use crate::incidents::follow;
use crate::loose::{field, items, text};
use crate::output::{Column, column, shrinking};
use crate::session::Session;

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// So many earlier arrivals are shown at the start.
const EARLIER: usize = 20;

/// Print what senders send, and what becomes of it
///
/// Refusals are shown, too. Each node knows what came to itself since its start.
#[derive(Debug, clap::Args)]
#[command(after_long_help = "Examples:\n  $ pd integration watch\n  $ pd integration watch shop --once")]
pub(super) struct Args {
    /// Leave out what is for other services
    #[arg(value_name = "SERVICE")]
    service: Option<String>,
    /// Print the latest arrivals and exit
    #[arg(long)]
    once: bool,
}

const COLUMNS: [Column; 7] = [
    column("TIME", |it, moment| follow::time_cell(text(&it["at"]), moment)),
    column("VIA", |it, _| field(it, "via")),
    column("STATUS", |it, _| field(it, "status")),
    shrinking("SERVICE", |it, _| field(it, "service")),
    shrinking("INTEGRATION", |it, _| field(it, "integration")),
    shrinking("SUMMARY", |it, _| field(it, "summary")),
    shrinking("RESULT", |it, _| field(it, "result")),
];

pub(super) async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let service = match &args.service {
        Some(name) => crate::loose::find(&client, Kind::Service, name).await?["name"].take(),
        None => Value::Null,
    };
    // What has a wrong key is for no service, and is what people look for.
    let is_wanted = |it: &&Value| service.is_null() || it["service"].is_null() || it["service"] == service;
    let number = |it: &Value| text(&it["id"]).parse::<u64>().unwrap_or_default();
    let mut last: Option<u64> = None;
    loop {
        let request = Request::get("/arrivals").with("after", last.unwrap_or_default().to_string());
        let new = client.fetch(&request, "arrivals").await?;
        let mut shown: Vec<Value> = items(&new).filter(is_wanted).cloned().collect();
        match last {
            None if args.once => return session.list("arrival", &shown, &COLUMNS, "nothing has come yet"),
            None => {
                shown.drain(..shown.len().saturating_sub(EARLIER));
                session.out.note("watching what comes in; Ctrl-C ends it");
            }
            Some(last) if last > 0 && number(&new[0]) > last + 1 => {
                session.out.warn("some arrivals are not shown: too many came, or the server was restarted")
            }
            Some(_) => {}
        }
        for it in &shown {
            let now = session.now();
            session.out.print_item("arrival", it, &COLUMNS, now)?;
        }
        last = items(&new).last().map(number).or(last).or(Some(0));
        session.clock().sleep(POLL_INTERVAL).await;
    }
}
