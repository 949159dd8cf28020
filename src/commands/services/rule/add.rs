//! `pd rule add`: adds an event rule.

use pd_base::encoding::shell_quote;
use pd_client::{Client, Typed};
use pd_wire::rest::event_rule::EventRule;
use serde_json::json;

use super::{RuleArgs, RuleScope, build_rule, fetch_rules, save_rules, show};
use crate::confirmation::Confirmation;
use crate::dry_run::DryRun;
use crate::error::Exit;
use crate::output::escape;
use crate::session::Session;

const EXAMPLES: &str = "\
Examples:
  $ pd rule add 'flapping links' --if \"class == 'link'\" --pause 5m --service network
  $ pd rule add 'database events' --if \"source is startingwith('db-')\" --route database
  $ pd rule add 'test machines' --if \"source is matching('test-*')\" --drop --first
  $ pd rule add 'per host' --set 'dedup_key={{ source }}' --note 'runbook: https://wiki.example.com/{{ class }}'";

/// Add a rule to the end of the list
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub(super) struct Add {
    /// Name
    #[arg(value_name = "NAME")]
    name: String,
    #[command(flatten)]
    of: RuleScope,
    /// Add the rule to the start of the list instead
    #[arg(long)]
    first: bool,
    /// Shadow mode: only record what the rule would do, until you run `pd rule enable`
    #[arg(long)]
    shadow: bool,
    #[command(flatten)]
    rule: RuleArgs,
    #[command(flatten)]
    dry: DryRun,
    #[command(flatten)]
    confirmation: Confirmation,
}

pub(super) async fn run(session: &mut Session, client: &Client, args: Add) -> anyhow::Result<Exit> {
    let mut rules = fetch_rules(client, &args.of).await?;
    let index = if args.first { 0 } else { rules.len() };
    let rule = build_rule(client, &args.name, args.rule).await?;
    rules.insert(index, Typed::read(json!(EventRule { shadow: args.shadow, ..rule }))?);
    let rules = save_rules(session, client, &args.of, rules, args.dry, args.confirmation).await?;
    // Machine-readable formats print the whole list.
    if args.dry.is_set() || !session.out.is_prose() {
        return show(session, client, rules).await;
    }
    // Rules have no IDs, so show the position instead.
    let name = escape(&args.name);
    let service = args.of.service.as_deref().map(escape);
    let list = service.as_ref().map_or("the global rules".to_owned(), |name| format!("the rules of {name}"));
    session.out.text(&format!("created rule {name} ({} of {} in {list})", index + 1, rules.len()))?;
    if args.shadow {
        let scope = service.map(|name| format!(" --service {}", shell_quote(&name))).unwrap_or_default();
        let enable = format!("{} rule enable {}{scope}", session.global.program(), shell_quote(&name));
        session.out.note(&format!("it is in shadow mode; to let it change events, run `{enable}`"));
    }
    Ok(Exit::Ok)
}
