//! `pd rule`: event rules.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use http::Method;
use pd_base::kind::Kind;
use pd_client::{Client, Request};
use serde_json::{Map, Value, json};

use crate::dry_run::DryRun;
use crate::error::{CliError, Exit};
use crate::input::file_or_stdin;
use crate::lookup;
use crate::loose::{field, text, time_cell};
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

const TRIAL: [Column; 6] = [
    column("INCIDENT", |it, _| figure(it, "incident_number")),
    column("OPENED", |it, at| time_cell(&it["created_at"], at)),
    shrinking("SERVICE", |it, _| field(it, "service")),
    shrinking("ALERT", |it, _| field(it, "alert")),
    column("EVENTS", |it, _| figure(it, "events")),
    shrinking("EFFECT", |it, _| field(it, "effect")),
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

const COLUMNS: [Column; 5] = [
    column("NAME", |it, _| field(it, "name")),
    shrinking("IF", |it, _| Cell::new(condition(it))),
    shrinking("THEN", |it, _| Cell::new(actions(it))),
    wide("DROPPED", |it, _| Cell::new(it["counts"]["dropped"].to_string())),
    wide("FAILED", |it, _| Cell::new(it["counts"]["failed"].to_string())),
];

fn condition(rule: &Value) -> &str {
    match (rule["disabled"].as_bool(), text(&rule["condition"])) {
        (Some(true), _) => "(disabled)",
        (_, "") => "(always)",
        (_, condition) => condition,
    }
}

/// `severity info, dedup_key={{ source }}, stop`
fn actions(rule: &Value) -> String {
    let mut said = Vec::new();
    for (name, value) in rule["actions"].as_object().into_iter().flatten() {
        match (name.as_str(), value) {
            (_, Value::Bool(true)) => said.push(name.clone()),
            ("set", Value::Object(fields)) => {
                said.extend(fields.iter().map(|(field, template)| format!("{field}={}", text(template))));
            }
            ("pause", seconds) => said.push(format!("pause {seconds} s")),
            (_, Value::Object(reference)) => {
                said.push(format!("{name} {}", reference.get("id").map(text).unwrap_or_default()));
            }
            (_, value) => said.push(format!("{name} {}", text(value))),
        }
    }
    if rule["stop"] == true {
        said.push("stop".to_owned());
    }
    if rule["shadow"] == true {
        said.push(format!(
            "in shadow (matched: {})",
            rule["counts"]["shadowed"].as_u64().unwrap_or_default()
        ));
    }
    said.join(", ")
}

pub(crate) async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    match args.command {
        Command::List(List { of }) => {
            let path = rules_path(&client, &of).await?;
            let rules = request_rules(&client, &Request::get(&path)).await?;
            show(session, &rules)
        }
        Command::Add(add) => {
            let path = rules_path(&client, &add.of).await?;
            let mut rules = request_rules(&client, &Request::get(&path)).await?;
            let dry = add.dry;
            let at = if add.first { 0 } else { rules.len() };
            rules.insert(at, build_rule(&client, &add.name, add.rule).await?);
            if add.shadow {
                rules[at]["shadow"] = true.into();
            }
            replace_rules(session, &client, &path, rules, dry).await
        }
        Command::Try(args) => try_rule(session, &client, *args).await,
        Command::Enable(Named { name, of, dry }) => {
            let path = rules_path(&client, &of).await?;
            let mut rules = request_rules(&client, &Request::get(&path)).await?;
            let name = lookup::pick_for_removal(session, Kind::EventRule, &rules, &name)?["name"].clone();
            for rule in rules.iter_mut().filter(|rule| rule["name"] == name).filter_map(Value::as_object_mut)
            {
                rule.retain(|field, _| field != "shadow" && field != "disabled");
            }
            replace_rules(session, &client, &path, rules, dry).await
        }
        Command::Remove(Named { name, of, dry }) => {
            let path = rules_path(&client, &of).await?;
            let mut rules = request_rules(&client, &Request::get(&path)).await?;
            // Rules have no ids: all with the same name are removed.
            let mut names = BTreeSet::new();
            let first = |rule: &&Value| names.insert(text(&rule["name"]).to_owned());
            let known: Vec<Value> = rules.iter().filter(first).cloned().collect();
            let gone = lookup::pick_for_removal(session, Kind::EventRule, &known, &name)?["name"].clone();
            rules.retain(|rule| rule["name"] != gone);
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
            let rules = request_rules(client, &Request::get(rules_path(client, &args.of).await?)).await?;
            lookup::match_name(Kind::EventRule, &rules, name)?.clone()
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

/// The rules of the response.
async fn request_rules(client: &Client, request: &Request) -> anyhow::Result<Vec<Value>> {
    match client.fetch(request, "event_rules").await? {
        Value::Array(rules) => Ok(rules),
        _ => Ok(Vec::new()),
    }
}

async fn replace_rules(
    session: &mut Session,
    client: &Client,
    path: &str,
    rules: Vec<Value>,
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
    show(session, &request_rules(client, &request).await?)
}

fn show(session: &mut Session, rules: &[Value]) -> anyhow::Result<Exit> {
    session.list("event_rule", rules, &COLUMNS, "no rules")
}

async fn build_rule(client: &Client, name: &str, add: RuleArgs) -> anyhow::Result<Value> {
    let mut actions = Map::new();
    for (name, wanted) in [("drop", add.drop), ("suppress", add.suppress)] {
        if wanted {
            actions.insert(name.to_owned(), true.into());
        }
    }
    if let Some(pause) = add.pause {
        actions.insert("pause".to_owned(), pause.as_secs().into());
    }
    if let Some(service) = &add.route {
        let id = lookup::id(client, Kind::Service, service).await?;
        actions.insert("route_to".to_owned(), crate::loose::reference(Kind::Service, id));
    }
    if let Some(severity) = add.severity {
        actions.insert("severity".to_owned(), severity.into());
    }
    if let Some(priority) = &add.priority {
        let id = lookup::id(client, Kind::Priority, priority).await?;
        actions.insert("priority".to_owned(), crate::loose::reference(Kind::Priority, id));
    }
    if !add.set.is_empty() {
        let fields: Map<String, Value> = add.set.into_iter().map(|(field, it)| (field, it.into())).collect();
        actions.insert("set".to_owned(), fields.into());
    }
    if let Some(note) = add.note {
        actions.insert("note".to_owned(), note.into());
    }
    Ok(json!({ "name": name, "condition": add.condition, "stop": add.stop, "actions": actions }))
}

/// The rules of a file, without the `counts` that API responses contain.
fn read_rules(file: &Path) -> anyhow::Result<Vec<Value>> {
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
            rule
        })
        .collect())
}

fn invalid_rules(error: &dyn std::fmt::Display) -> CliError {
    CliError::usage(
        format!("the rules cannot be read: {error}"),
        "they are TOML or JSON: `pd rule set --help`",
    )
}
