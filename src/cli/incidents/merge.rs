//! `pd merge`: merges incidents into one.

use http::Method;
use pd_wire::rest::incident::Incident;
use serde_json::json;

use super::change_status::{self, IncidentArgs};
use super::view;
use crate::error::Exit;
use crate::session::{Session, incident_names};

const EXAMPLES: &str = "\
Examples:
  Move the alerts of 13 and 14 to 12, and resolve 13 and 14:
  $ pd merge 13 14 --into 12

  $ pd merge 13 14 --into 12 --dry-run";

/// Merge incidents into one
///
/// Moves the alerts of the other incidents into it, and resolves them.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub(crate) struct Args {
    /// Incident to merge into
    #[arg(long, value_name = "INCIDENT")]
    into: String,
    #[command(flatten)]
    of: IncidentArgs,
}

pub(crate) async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let names = incident_names(args.of.incidents)?;
    let client = session.client().await?;
    let into = client.find_incident(&args.into).await?;
    let mut found = Vec::new();
    for source in change_status::find_all(&client, &names).await {
        found.push(source?);
    }
    let what = format!("merge {} into {}", view::numbers(&found), view::headline(&into));
    if let Some(exit) = args.of.dry.report(session, "incident", &into, &what)? {
        return Ok(exit);
    }
    let sources: Vec<_> =
        found.iter().map(|source| json!({"id": source.head.id, "type": "incident_reference"})).collect();
    let count = sources.len();
    let path = format!("/incidents/{}/merge", into.head.id);
    let body = json!({"source_incidents": sources});
    let merged = client.submit::<Incident>(Method::PUT, &path, body).await?;
    let now = session.now();
    let describe = |_: &_| format!("merged {count} into {}", view::headline(&merged));
    session.out.object("incident", &merged, describe, now)?;
    Ok(Exit::Ok)
}
