//! `pd store check`: checks stores.

use pd_base::config::StoreUrl;
use pd_server::offline::{self, CheckStatus};
use serde_json::Value;

use crate::error::Exit;
use crate::incidents::view::field;
use crate::output::{Cell, Column, Tone, column, shrinking, wide};
use crate::server::serve::InstallationArgs;
use crate::session::Session;

const EXAMPLES: &str = "\
Examples:
  $ pd store check --config /etc/pd/pd.toml
  $ pd store check 'cassandra://10.0.0.1/pd?dc=dc1' -o json";

/// Check stores
///
/// Of a cluster: releases, replication, schema, clocks, commit logs, Paxos variant, the time of an append from here,
/// and how many more nodes may be lost. Of a file: integrity and free space. The server may run meanwhile. The exit
/// code is 1 if a store must not be relied on.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub(super) struct Args {
    /// Store to check [default: all configured stores]
    #[arg(value_name = "URL")]
    store: Option<StoreUrl>,
    #[command(flatten)]
    place: InstallationArgs,
}

const COLUMNS: [Column; 4] = [
    Column { shrinks: true, ..wide("STORE", |it, _| field(it, "store")) },
    column("CHECK", |it, _| field(it, "check")),
    column("VERDICT", |item, _| verdict(item)),
    shrinking("RESULT", |it, _| field(it, "result")),
];

pub(super) async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let stores = super::stores(&args.place, args.store)?;
    let data = args.place.data(session)?;
    let checks = offline::check(&stores, &data).await?;
    let items = checks.iter().map(serde_json::to_value).collect::<Result<Vec<_>, _>>()?;
    let now = session.now();
    if session.out.is_text() {
        for items in items.chunk_by(|a, b| a["store"] == b["store"]) {
            let store = items.first().and_then(|item| item["store"].as_str()).unwrap_or_default();
            session.out.note(store);
            session.out.list("check", items, &COLUMNS, now)?;
        }
    } else {
        session.out.list("check", &items, &COLUMNS, now)?;
    }
    let is_bad = checks.iter().any(|check| check.verdict == CheckStatus::Bad);
    Ok(if is_bad { Exit::Failed } else { Exit::Ok })
}

fn verdict(item: &Value) -> Cell {
    let tone = match item["verdict"].as_str() {
        Some("ok") => Tone::Plain,
        Some("warning") => Tone::Warning,
        _ => Tone::Bad,
    };
    field(item, "verdict").tone(tone)
}
