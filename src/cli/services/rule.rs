//! `pd rule`: event rules.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use http::Method;
use pd_base::kind::Kind;
use pd_client::{Client, Request, Typed};
use pd_wire::configuration::{Apply, Configuration};
use pd_wire::rest::event_rule::{EventRule, RuleActions};
use pd_wire::rest::reference::ReferenceInput;
use pd_wire::rest::report::TrialRow;
use serde_json::{Value, json};

use crate::configuration::export;
use crate::dry_run::DryRun;
use crate::edit;
use crate::error::{CliError, Exit};
use crate::input::file_or_stdin;
use crate::lookup;
use crate::object::with_field;
use crate::on_call::effect::Consent;
use crate::on_call::report::{self, Period, figure};
use crate::output::{Cell, Column, column, shrinking, wide};
use crate::session::Session;

const LANGUAGE: &str = "\
A condition is an expression over the fields of an event:
  severity == 'critical' and source is startingwith('db-')
  'timeout' in summary|lower or custom_details.env|default('prod') != 'prod'
Fields: summary source severity component group class custom_details client client_url links images timestamp
  dedup_key action service integration; `event` is all that was received. What is missing is undefined: equal to
  nothing, contained in nothing. custom_details are often texts: compare numbers as `custom_details.load|float > 5`.
Operators: == != < <= > >= in, not in, and, or, not, ~ (joins texts), + - / % on numbers, A if C else B
Tests: is defined, undefined, none, string, number, startingwith('x'), endingwith('x'), matching('db-*.example.?')
Filters: |lower |upper |trim |length |default('x') |int |float |string |first |last |abs |round
A template is a text with {{ … }} in it: `{{ source }}/{{ custom_details.disk|default('?') }}`
Rules of a list apply in order, each to what those before it have made of the event; `stop` ends the list. The global
list comes first; only it may route, and once. A condition that cannot be evaluated does not hold, and is counted.";

const SET_EXAMPLES: &str = "\
Examples:
  $ pd rule set rules.toml --service database
  $ pd rule list -o json | pd rule set -

In TOML:
  [[event_rules]]
  name = \"backups are no emergency\"
  condition = \"component == 'backup'\"
  actions = { severity = \"warning\", set = { dedup_key = \"backup/{{ source }}\" } }";

const ADD_EXAMPLES: &str = "\
Examples:
  $ pd rule add 'flapping links' --if \"class == 'link'\" --pause 5m --service network
  $ pd rule add 'database events' --if \"source is startingwith('db-')\" --route database
  $ pd rule add 'test machines' --if \"source is matching('test-*')\" --drop --first
  $ pd rule add 'per host' --set 'dedup_key={{ source }}' --note 'runbook: https://wiki.example.com/{{ class }}'";

/// Manage event rules
#[derive(Debug, clap::Args)]
#[command(after_long_help = LANGUAGE)]
pub(crate) struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    List(List),
    Add(Box<Add>),
    Try(Box<Try>),
    /// Let a rule count that is in shadow or disabled
    #[command(after_long_help = "Examples:\n  $ pd rule enable 'test machines'")]
    Enable(Named),
    /// Remove a rule
    #[command(
        after_long_help = "Examples:\n  $ pd rule remove 'test machines'\n  $ pd rule remove flapping --service network"
    )]
    Remove(Named),
    Set(Set),
    /// Change the global rules in your editor; `pd service edit` has a service's
    #[command(after_long_help = "Examples:\n  $ pd rule edit")]
    Edit(Consent),
}

/// List the global rules, or those of a service, in order
#[derive(Debug, clap::Args)]
#[command(after_long_help = "Examples:\n  $ pd rule list\n  $ pd rule list --service database -o json")]
struct List {
    #[command(flatten)]
    of: RuleScope,
}

#[derive(Debug, clap::Args)]
struct RuleScope {
    /// Use the rules of this service, by name or id, instead of the global ones
    #[arg(long, value_name = "SERVICE")]
    service: Option<String>,
}

/// Add a rule at the end of its list
#[derive(Debug, clap::Args)]
#[command(after_long_help = ADD_EXAMPLES)]
struct Add {
    /// Name
    #[arg(value_name = "NAME")]
    name: String,
    #[command(flatten)]
    of: RuleScope,
    /// Add it at the beginning of the list
    #[arg(long)]
    first: bool,
    /// Only record what it would do, until `pd rule enable`
    #[arg(long)]
    shadow: bool,
    #[command(flatten)]
    rule: RuleArgs,
    #[command(flatten)]
    dry: DryRun,
}

#[derive(Debug, clap::Args)]
struct RuleArgs {
    /// Condition [default: always]
    #[arg(long = "if", value_name = "CONDITION")]
    condition: Option<String>,
    /// Skip the rules after it if it applies
    #[arg(long)]
    stop: bool,
    /// Drop the event; only count it
    #[arg(long)]
    drop: bool,
    /// Record the alert and page nobody
    #[arg(long)]
    suppress: bool,
    /// Page only if it still fires after this long
    #[arg(long, value_name = "DURATION", value_parser = crate::time_args::length)]
    pause: Option<std::time::Duration>,
    /// Route the event to this service; global rules only
    #[arg(long, value_name = "SERVICE")]
    route: Option<String>,
    /// Set the severity
    #[arg(short, long, value_name = "SEVERITY", value_parser = ["critical", "error", "warning", "info"])]
    severity: Option<String>,
    /// Set the incident's priority, by name or id
    #[arg(long, value_name = "PRIORITY")]
    priority: Option<String>,
    /// Set a field: FIELD=TEMPLATE; may be given several times
    #[arg(long, value_name = "FIELD=TEMPLATE", value_parser = pair)]
    set: Vec<(String, String)>,
    /// Add a note to the incident
    #[arg(long, value_name = "TEMPLATE")]
    note: Option<String>,
}

const TRY_EXAMPLES: &str = "\
Examples:
  $ pd rule try --if \"source is matching('test-*')\" --drop
  $ pd rule try 'flapping links' --service network --since 7d";

/// Run a rule over past alerts, and change nothing
///
/// It sees the first event of each alert. Events that were dropped are not stored.
#[derive(Debug, clap::Args)]
#[command(after_long_help = TRY_EXAMPLES)]
struct Try {
    /// A rule of the list, instead of one given by options
    #[arg(value_name = "RULE", conflicts_with = "RuleArgs", required_unless_present = "RuleArgs")]
    name: Option<String>,
    #[command(flatten)]
    of: RuleScope,
    #[command(flatten)]
    rule: RuleArgs,
    #[command(flatten)]
    period: Period,
}

const TRIAL: [Column<TrialRow>; 6] = [
    column("INCIDENT", |it, _| figure(it.incident_number)),
    column("OPENED", |it, at| Cell::new(at.show(&it.created_at))),
    shrinking("SERVICE", |it, _| Cell::new(&it.service)),
    shrinking("ALERT", |it, _| Cell::new(&it.alert)),
    column("EVENTS", |it, _| figure(it.events)),
    shrinking("EFFECT", |it, _| Cell::new(&it.effect)),
];

#[derive(Debug, clap::Args)]
struct Named {
    /// Its name
    #[arg(value_name = "RULE")]
    name: String,
    #[command(flatten)]
    of: RuleScope,
    #[command(flatten)]
    dry: DryRun,
}

/// Replace a list with the rules of a TOML or JSON file
#[derive(Debug, clap::Args)]
#[command(after_long_help = SET_EXAMPLES)]
struct Set {
    /// A file with `event_rules`; `-` reads standard input
    #[arg(value_name = "FILE")]
    file: PathBuf,
    #[command(flatten)]
    of: RuleScope,
    #[command(flatten)]
    dry: DryRun,
}

fn pair(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((field, template)) if !field.trim().is_empty() => {
            Ok((field.trim().to_owned(), template.to_owned()))
        }
        _ => Err("expected FIELD=TEMPLATE, such as dedup_key={{ source }}".to_owned()),
    }
}

const COLUMNS: [Column<EventRule>; 5] = [
    column("NAME", |it, _| Cell::new(&it.name)),
    shrinking("IF", |it, _| Cell::new(condition(it))),
    shrinking("THEN", |it, _| Cell::new(actions(it))),
    wide("DROPPED", |it, _| figure(it.counts.as_ref().map(|counts| counts.dropped))),
    wide("FAILED", |it, _| figure(it.counts.as_ref().map(|counts| counts.failed))),
];

fn condition(rule: &EventRule) -> &str {
    match rule.condition.as_deref() {
        _ if rule.disabled => "(disabled)",
        None | Some("") => "(always)",
        Some(condition) => condition,
    }
}

/// `severity info, dedup_key={{ source }}, stop`
fn actions(rule: &EventRule) -> String {
    let RuleActions { drop, suppress, pause, route_to, severity, priority, set, note } = &rule.actions;
    let shadowed = rule.counts.as_ref().map_or(0, |counts| counts.shadowed);
    let mut said = Vec::new();
    said.extend(drop.then(|| "drop".to_owned()));
    said.extend(note.iter().map(|note| format!("note {note}")));
    said.extend(pause.map(|seconds| format!("pause {seconds} s")));
    said.extend(priority.iter().map(|priority| format!("priority {}", priority.id)));
    said.extend(route_to.iter().map(|service| format!("route_to {}", service.id)));
    said.extend(set.iter().map(|(field, template)| format!("{field}={template}")));
    said.extend(severity.iter().map(|severity| format!("severity {severity}")));
    said.extend(suppress.then(|| "suppress".to_owned()));
    said.extend(rule.stop.then(|| "stop".to_owned()));
    said.extend(rule.shadow.then(|| format!("in shadow (matched: {shadowed})")));
    said.join(", ")
}

pub(crate) async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    match args.command {
        Command::List(List { of }) => {
            let path = rules_path(&client, &of).await?;
            let rules = client.many::<EventRule>(&Request::get(&path)).await?;
            show(session, &rules)
        }
        Command::Add(add) => {
            let path = rules_path(&client, &add.of).await?;
            let mut rules = client.many::<EventRule>(&Request::get(&path)).await?;
            let dry = add.dry;
            let at = if add.first { 0 } else { rules.len() };
            let rule = build_rule(&client, &add.name, add.rule).await?;
            rules
                .insert(at, Typed::read(if add.shadow { with_field(&rule, "shadow", &true) } else { rule })?);
            replace_rules(session, &client, &path, rules, dry).await
        }
        Command::Edit(consent) => {
            let only_rules = |all: &Configuration| Configuration {
                event_rules: all.event_rules.clone(),
                ..Configuration::default()
            };
            let how = |edited: &mut Configuration| match edited.event_rules.is_some()
                && *edited == only_rules(edited)
            {
                true => Ok(Apply::default()),
                false => Err(CliError::usage(
                    "the file must hold the rules, and nothing else",
                    "for none, write `event_rules = []`",
                )
                .into()),
            };
            edit::edit_lines(session, &client, only_rules(&export::current(&client).await?), consent, how)
                .await
        }
        Command::Try(args) => try_rule(session, &client, *args).await,
        Command::Enable(Named { name, of, dry }) => {
            let path = rules_path(&client, &of).await?;
            let mut rules = client.many::<EventRule>(&Request::get(&path)).await?;
            let name = lookup::pick_for_removal(session, Kind::EventRule, &rules, &name)?.name.clone();
            for rule in rules.iter_mut().filter(|rule| rule.name == name) {
                *rule = enabled(rule)?;
            }
            replace_rules(session, &client, &path, rules, dry).await
        }
        Command::Remove(Named { name, of, dry }) => {
            let path = rules_path(&client, &of).await?;
            let mut rules = client.many::<EventRule>(&Request::get(&path)).await?;
            // Rules have no ids: all with the same name are removed.
            let mut names = BTreeSet::new();
            let known: Vec<_> =
                rules.iter().filter(|rule| names.insert(rule.name.clone())).cloned().collect();
            let gone = lookup::pick_for_removal(session, Kind::EventRule, &known, &name)?.name.clone();
            rules.retain(|rule| rule.name != gone);
            replace_rules(session, &client, &path, rules, dry).await
        }
        Command::Set(Set { file, of, dry }) => {
            let path = rules_path(&client, &of).await?;
            replace_rules(session, &client, &path, read_rules(&file)?, dry).await
        }
    }
}

async fn try_rule(session: &mut Session, client: &Client, args: Try) -> anyhow::Result<Exit> {
    let rule = match &args.name {
        Some(name) => {
            let rules = client.many::<EventRule>(&Request::get(rules_path(client, &args.of).await?)).await?;
            lookup::match_name(Kind::EventRule, &rules, name)?.json().clone()
        }
        None => build_rule(client, "on trial", args.rule).await?,
    };
    let request = Request::command(Method::POST, "/event_rules/trial", json!({"event_rule": rule}));
    let request = report::with_ids(client, request, Kind::Service, args.of.service.as_slice()).await?;
    report::print(session, client, request, &args.period, &TRIAL).await
}

async fn rules_path(client: &Client, of: &RuleScope) -> anyhow::Result<String> {
    Ok(match &of.service {
        Some(service) => {
            format!("/services/{}/event_rules", lookup::id(client, Kind::Service, service).await?)
        }
        None => "/event_rules".to_owned(),
    })
}

fn enabled(rule: &Typed<EventRule>) -> serde_json::Result<Typed<EventRule>> {
    let fields = rule.json().as_object().into_iter().flatten();
    let fields = fields.filter(|(field, _)| !["shadow", "disabled"].contains(&field.as_str()));
    Typed::read(fields.map(|(field, value)| (field, value.clone())).collect())
}

async fn replace_rules(
    session: &mut Session,
    client: &Client,
    path: &str,
    rules: Vec<Typed<EventRule>>,
    dry: DryRun,
) -> anyhow::Result<Exit> {
    if dry.is_set() {
        if session.out.is_text() {
            session.out.note("the rules would be:");
        }
        return show(session, &rules);
    }
    let request =
        Request::command(Method::PUT, path, json!({ "event_rules": rules })).with_key(client.fresh_key());
    show(session, &client.many::<EventRule>(&request).await?)
}

fn show(session: &mut Session, rules: &[Typed<EventRule>]) -> anyhow::Result<Exit> {
    session.list("event_rule", rules, &COLUMNS, "no rules")
}

async fn build_rule(client: &Client, name: &str, add: RuleArgs) -> anyhow::Result<Value> {
    let reference = async |kind: Kind, name: Option<String>| match name {
        Some(name) => lookup::id(client, kind, &name).await.map(|id| Some(ReferenceInput::new(kind, id))),
        None => Ok(None),
    };
    let actions = RuleActions {
        drop: add.drop,
        suppress: add.suppress,
        pause: add.pause.map(|pause| pause.as_secs()),
        route_to: reference(Kind::Service, add.route).await?,
        severity: add.severity,
        priority: reference(Kind::Priority, add.priority).await?,
        set: add.set.into_iter().collect(),
        note: add.note,
    };
    Ok(json!({ "name": name, "condition": add.condition, "stop": add.stop, "actions": actions }))
}

/// The rules of a file, without the `counts` that API responses contain. The server checks the rest.
fn read_rules(file: &Path) -> anyhow::Result<Vec<Typed<EventRule>>> {
    let given = file_or_stdin(file)?;
    let value: Value = if given.trim_start().starts_with(['{', '[']) && !given.trim_start().starts_with("[[")
    {
        serde_json::from_str(&given).map_err(|error| invalid_rules(&error))?
    } else {
        toml::from_str(&given).map_err(|error| invalid_rules(&error))?
    };
    let rules = value.get("event_rules").unwrap_or(&value).as_array().cloned().ok_or_else(|| {
        CliError::usage("there is no list `event_rules`", "`pd rule list -o json` shows what it looks like")
    })?;
    Ok(rules
        .into_iter()
        .map(|mut rule| {
            if let Some(rule) = rule.as_object_mut() {
                rule.remove("counts");
            }
            Typed::read(rule)
        })
        .collect::<Result<_, _>>()?)
}

fn invalid_rules(error: &dyn std::fmt::Display) -> CliError {
    CliError::usage(
        format!("the rules cannot be read: {error}"),
        "they are TOML or JSON: `pd rule set --help`",
    )
}
