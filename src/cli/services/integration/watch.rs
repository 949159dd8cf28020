//! `pd integration watch`: what senders send, and what becomes of it.

use std::time::Duration;

use pd_base::kind::Kind;
use pd_client::{Request, Typed};
use pd_wire::rest::integration::Arrival;

use crate::error::Exit;
use crate::incidents::follow;
use crate::lookup;
use crate::output::{Cell, Column, column, shrinking};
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

const COLUMNS: [Column<Arrival>; 7] = [
    column("TIME", |it, moment| follow::time_cell(&it.at, moment)),
    column("VIA", |it, _| Cell::new(&it.via)),
    column("STATUS", |it, _| Cell::new(&it.status)),
    shrinking("SERVICE", |it, _| Cell::optional(&it.service)),
    shrinking("INTEGRATION", |it, _| Cell::optional(&it.integration)),
    shrinking("SUMMARY", |it, _| Cell::new(&it.summary)),
    shrinking("RESULT", |it, _| Cell::new(&it.result)),
];

pub(super) async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let service = match &args.service {
        Some(name) => lookup::find(&client, Kind::Service, name).await?.into_inner().name,
        None => None,
    };
    // What has a wrong key is for no service, and is what people look for.
    let is_wanted = |it: &&Typed<Arrival>| service.is_none() || it.service.is_none() || it.service == service;
    let number = |it: &Typed<Arrival>| it.id.parse::<u64>().unwrap_or_default();
    let mut last: Option<u64> = None;
    loop {
        let request = Request::get("/arrivals").with("after", last.unwrap_or_default().to_string());
        let new = client.many::<Arrival>(&request).await?;
        let mut shown: Vec<_> = new.iter().filter(is_wanted).cloned().collect();
        match last {
            None if args.once => return session.list("arrival", &shown, &COLUMNS, "nothing has come yet"),
            None => {
                shown.drain(..shown.len().saturating_sub(EARLIER));
                session.out.note("watching what comes in; Ctrl-C ends it");
            }
            Some(last) if last > 0 && new.first().map(number) > Some(last + 1) => {
                session.out.warn("some arrivals are not shown: too many came, or the server was restarted")
            }
            Some(_) => {}
        }
        for it in &shown {
            let now = session.now();
            session.out.print_item("arrival", it, &COLUMNS, now)?;
        }
        last = new.last().map(number).or(last).or(Some(0));
        session.clock().sleep(POLL_INTERVAL).await;
    }
}
