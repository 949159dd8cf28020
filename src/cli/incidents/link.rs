//! `pd link`: adds a link to an incident.

use http::Method;
use pd_wire::rest::envelope::One;
use pd_wire::rest::link::{Link, LinkCreate};
use serde_json::json;

use super::view;
use crate::dry_run::DryRun;
use crate::error::Exit;
use crate::output::escape;
use crate::session::{Session, find_incident};

const EXAMPLES: &str = "\
Examples:
  $ pd link 12 https://wiki.example.org/replica 'how to rebuild a replica'";

/// Add a link to an incident
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub(crate) struct Args {
    /// Its number, id or dedup key
    #[arg(value_name = "INCIDENT")]
    incident: String,
    /// URL, http or https
    #[arg(value_name = "URL")]
    href: String,
    /// Link text
    #[arg(value_name = "TEXT", default_value = "")]
    text: String,
    #[command(flatten)]
    dry: DryRun,
}

pub(crate) async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let incident = find_incident(&client, args.incident).await?;
    let path = format!("/incidents/{}/links", incident.head.id);
    let new = LinkCreate { href: args.href, text: args.text };
    let what = format!("link {} to {}", escape(&new.href), view::headline(&incident));
    if let Some(exit) = args.dry.report(session, "link", &new, &what)? {
        return Ok(exit);
    }
    let link = client.submit::<Link>(Method::POST, &path, json!(One(new))).await?;
    let now = session.now();
    session.out.object("link", &link, |_| format!("linked to {}", view::headline(&incident)), now)?;
    Ok(Exit::Ok)
}
