//! `pd rule`: manages event rules.

mod add;
mod columns;
mod file;
mod team;

use std::collections::BTreeSet;
use std::path::PathBuf;

use pd_base::kind::Kind;
use pd_client::{Client, Typed};
use pd_wire::configuration::{Apply, Configuration};
use pd_wire::endpoints;
use pd_wire::rest::envelope::{Many, One};
use pd_wire::rest::event_rule::{EventRule, RuleActions};
use pd_wire::rest::reference::ReferenceInput;
use pd_wire::rest::report::TrialRow;
use serde_json::{Value, json};

use self::columns::COLUMNS;
use super::condition;
use crate::configuration::export;
use crate::confirmation::Confirmation;
use crate::dry_run::DryRun;
use crate::edit;
use crate::error::{CliError, Exit};
use crate::lookup;
use crate::on_call::effect::Consent;
use crate::on_call::report::{self, Period, number_cell};
use crate::output::{Cell, Column, column, escape, shrinking};
use crate::services::service::Orchestration;
use crate::session::Session;

const LANGUAGE: &str = "\
A condition is an expression over the fields of an event:
  severity == 'critical' and source is startingwith('db-')
  'timeout' in summary|lower or custom_details.env|default('prod') != 'prod'
Fields: summary source severity component group class custom_details client client_url links images timestamp
  dedup_key action service integration; `event` is the entire event. A missing field is undefined: it never equals
  or is contained in anything. custom_details are often strings, so convert numbers: `custom_details.load|float > 5`.
Operators: == != < <= > >= in, not in, and, or, not, ~ (concatenation), + - / % on numbers, A if C else B
Tests: is defined, undefined, none, string, number, startingwith('x'), endingwith('x'), matching('db-*.example.?')
Filters: |lower |upper |trim |length |default('x') |int |float |string |first |last |abs |round
A template is a string containing {{ … }} expressions: `{{ source }}/{{ custom_details.disk|default('?') }}`
Rules run in order, and each sees the changes made by earlier rules; `stop` skips the rest of the list. Global rules
run first. Only they can route an event, and only once. A condition that fails to evaluate is false and is counted.";

const SET_EXAMPLES: &str = "\
Examples:
  $ pd rule set rules.toml --service database
  $ pd rule list -o json | pd rule set -

In TOML:
  [[event_rules]]
  name = \"backups are not urgent\"
  condition = \"component == 'backup'\"
  actions = { severity = \"warning\", set = { dedup_key = \"backup/{{ source }}\" } }";

/// Manage event rules
#[derive(Debug, clap::Args)]
#[command(after_long_help = LANGUAGE)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    List(List),
    /// Show a rule
    #[command(after_long_help = "Examples:\n  $ pd rule show flapping --service network")]
    Show {
        /// Rule name
        #[arg(value_name = "RULE")]
        name: String,
        #[command(flatten)]
        of: RuleScope,
    },
    Add(Box<add::Add>),
    Try(Box<Try>),
    /// Enable a disabled or shadow rule
    #[command(after_long_help = "Examples:\n  $ pd rule enable 'test machines'")]
    Enable(Named),
    /// Disable a rule without removing it
    #[command(after_long_help = "Examples:\n  $ pd rule disable 'test machines'")]
    Disable(Named),
    /// Remove a rule
    #[command(
        after_long_help = "Examples:\n  $ pd rule remove 'test machines'\n  $ pd rule remove flapping --service network"
    )]
    Remove {
        #[command(flatten)]
        named: Named,
        #[command(flatten)]
        confirmation: Confirmation,
    },
    Set(Set),
    /// Edit the global rules in your editor; use `pd service edit` for service rules
    #[command(after_long_help = "Examples:\n  $ pd rule edit")]
    Edit(Consent),
}

/// List global or service rules in evaluation order
#[derive(Debug, clap::Args)]
#[command(after_long_help = "Examples:\n  $ pd rule list\n  $ pd rule list --service database -o json")]
struct List {
    #[command(flatten)]
    of: RuleScope,
    /// List the global and service rules that apply to this team
    #[arg(long, value_name = "TEAM", conflicts_with = "service")]
    team: Option<String>,
}

#[derive(Debug, clap::Args)]
struct RuleScope {
    /// Use this service's rules (by name or ID) instead of the global rules
    #[arg(long, value_name = "SERVICE")]
    service: Option<String>,
}

#[derive(Debug, clap::Args)]
struct RuleArgs {
    /// Condition [default: always]
    #[arg(long = "if", value_name = "CONDITION")]
    condition: Option<String>,
    /// Skip the remaining rules if this one matches
    #[arg(long)]
    stop: bool,
    /// Drop the event (it is still counted)
    #[arg(long)]
    drop: bool,
    /// Record the alert without paging anyone
    #[arg(long)]
    suppress: bool,
    /// Page only if the alert is still firing after this long
    #[arg(long, value_name = "DURATION", value_parser = crate::time_args::length)]
    pause: Option<std::time::Duration>,
    /// Route the event to this service; global rules only
    #[arg(long, value_name = "SERVICE")]
    route: Option<String>,
    /// Set the severity
    #[arg(short, long, value_name = "SEVERITY", value_parser = ["critical", "error", "warning", "info"])]
    severity: Option<String>,
    /// Set the incident's priority, by name or ID
    #[arg(long, value_name = "PRIORITY")]
    priority: Option<String>,
    /// Set a field from a template (repeatable)
    #[arg(long, value_name = "FIELD=TEMPLATE", value_parser = parse_assignment)]
    set: Vec<(String, String)>,
    /// Add a note to the incident
    #[arg(long, value_name = "TEMPLATE")]
    note: Option<String>,
    /// Also apply a global rule to protected teams (admins only)
    #[arg(long, conflicts_with = "service")]
    include_protected_teams: bool,
}

const TRY_EXAMPLES: &str = "\
Examples:
  $ pd rule try --if \"source is matching('test-*')\" --drop
  $ pd rule try 'flapping links' --service network --since 7d";

/// Test a rule against past alerts without changing anything
///
/// The rule is evaluated against the first event of each alert. Dropped events are not stored, so they are not
/// included.
#[derive(Debug, clap::Args)]
#[command(after_long_help = TRY_EXAMPLES)]
struct Try {
    /// Existing rule to test, instead of defining one with options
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
    column("INCIDENT", |row, _| number_cell(row.incident_number)),
    column("OPENED", |row, times| Cell::new(times.show(&row.created_at))),
    shrinking("SERVICE", |row, _| Cell::new(&row.service)),
    shrinking("ALERT", |row, _| Cell::new(&row.alert)),
    column("EVENTS", |row, _| number_cell(row.events)),
    shrinking("EFFECT", |row, _| Cell::new(&row.effect)),
];

#[derive(Debug, clap::Args)]
struct Named {
    /// Rule name
    #[arg(value_name = "RULE")]
    name: String,
    #[command(flatten)]
    of: RuleScope,
    #[command(flatten)]
    dry: DryRun,
}

/// Replace all rules in a list from a TOML or JSON file
#[derive(Debug, clap::Args)]
#[command(after_long_help = SET_EXAMPLES)]
struct Set {
    /// File containing `event_rules`, as below or as `pd export` writes them; `-` reads standard input
    #[arg(value_name = "FILE")]
    file: PathBuf,
    #[command(flatten)]
    of: RuleScope,
    #[command(flatten)]
    dry: DryRun,
}

fn parse_assignment(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((field, template)) if !field.trim().is_empty() => {
            Ok((field.trim().to_owned(), template.to_owned()))
        }
        _ => Err("expected FIELD=TEMPLATE, such as dedup_key={{ source }}".to_owned()),
    }
}

pub async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    match args.command {
        Command::List(List { team: Some(name), .. }) => team::list(session, &client, &name).await,
        Command::List(List { of, team: None }) => {
            let rules = fetch_rules(&client, &of).await?;
            let exit = show(session, &client, rules).await?;
            mention_orchestration(session, &client, &of).await?;
            Ok(exit)
        }
        Command::Show { name, of } => {
            let rules = fetch_rules(&client, &of).await?;
            let mut rule = lookup::match_name(Kind::EventRule, &rules, &name)?.clone();
            if session.out.is_prose() {
                rule = with_names(&client, &rule).await?;
            }
            session.show_row("event_rule", &rule, &COLUMNS)
        }
        Command::Add(args) => add::run(session, &client, *args).await,
        Command::Edit(consent) => {
            let only_rules = |all: &Configuration| Configuration {
                event_rules: all.event_rules.clone(),
                ..Configuration::default()
            };
            let validate = |edited: &mut Configuration| {
                if edited.event_rules.is_some() && *edited == only_rules(edited) {
                    Ok(Apply::default())
                } else {
                    Err(CliError::usage(
                        "the file must contain `event_rules` and nothing else",
                        "to remove all rules, write `event_rules = []`",
                    )
                    .into())
                }
            };
            edit::edit_configuration(
                session,
                &client,
                only_rules(&export::current(&client).await?),
                consent,
                validate,
            )
            .await
        }
        Command::Try(args) => try_rule(session, &client, *args).await,
        Command::Enable(named) => set_enabled(session, &client, named, "enabled", enabled).await,
        Command::Disable(named) => set_enabled(session, &client, named, "disabled", disabled).await,
        Command::Remove { named: Named { name, of, dry }, confirmation } => {
            let mut rules = fetch_rules(&client, &of).await?;
            // Rules have no IDs, so every rule with this name is removed.
            let mut names = BTreeSet::new();
            let unique: Vec<_> =
                rules.iter().filter(|rule| names.insert(rule.name.clone())).cloned().collect();
            let removed = lookup::pick_for_removal(session, Kind::EventRule, &unique, &name)?.name.clone();
            if !dry.is_set() {
                confirmation.ask(session, &format!("remove the rule {}", escape(&removed)))?;
            }
            rules.retain(|rule| rule.name != removed);
            let rules = save_rules(session, &client, &of, rules, dry, Confirmation::SKIP).await?;
            if !dry.is_set() && session.out.is_text() {
                session.out.note(&format!("removed the rule {}", escape(&removed)));
            }
            show(session, &client, rules).await
        }
        Command::Set(Set { file, of, dry }) => {
            replace_rules(session, &client, &of, file::read_rules(&client, &file).await?, dry).await
        }
    }
}

/// Enables or disables a rule.
async fn set_enabled(
    session: &mut Session,
    client: &Client,
    Named { name, of, dry }: Named,
    state: &str,
    change: fn(&Typed<EventRule>) -> serde_json::Result<Typed<EventRule>>,
) -> anyhow::Result<Exit> {
    let mut rules = fetch_rules(client, &of).await?;
    let name = lookup::pick_for_removal(session, Kind::EventRule, &rules, &name)?.name.clone();
    let mut is_changed = false;
    for rule in rules.iter_mut().filter(|rule| rule.name == name) {
        let changed = change(rule)?;
        is_changed |= *changed != **rule;
        *rule = changed;
    }
    if !is_changed && session.out.is_text() {
        session.out.note(&format!("the rule {} is already {state}; nothing changed", escape(&name)));
    }
    let rules = save_rules(session, client, &of, rules, dry, Confirmation::SKIP).await?;
    if is_changed && !dry.is_set() && session.out.is_text() {
        session.out.note(&format!("{state} the rule {}", escape(&name)));
    }
    show(session, client, rules).await
}

/// Prints a note if the service has an active orchestration. Orchestrations also modify events, so listing only the
/// rules would be misleading.
async fn mention_orchestration(
    session: &mut Session,
    client: &Client,
    scope: &RuleScope,
) -> anyhow::Result<()> {
    if session.out.is_text()
        && let Some(service) = scope.service_id(client).await?
        && let Some(orchestration) =
            Orchestration::fetch(client, &service).await?.filter(|found| found.is_active)
    {
        let contents = orchestration.contents;
        session.out.note(&format!(
            "an active orchestration applies to this service ({contents}); see `pd export --only services`"
        ));
    }
    Ok(())
}

async fn try_rule(session: &mut Session, client: &Client, args: Try) -> anyhow::Result<Exit> {
    let rule = match &args.name {
        Some(name) => {
            let rules = fetch_rules(client, &args.of).await?;
            lookup::match_name(Kind::EventRule, &rules, name)?.clone()
        }
        None => Typed::read(json!(build_rule(client, "on trial", args.rule).await?))?,
    };
    condition::warn(session, "the rule", rule.condition.as_deref());
    let request = endpoints::TRY_RULE.forward(One(rule));
    let request = report::with_services(client, request, args.of.service.as_slice()).await?;
    report::print(session, client, request, &args.period, &TRIAL, "the rule matches no alerts in this period")
        .await
}

impl RuleScope {
    /// Returns the service's ID, or `None` for the global rules.
    async fn service_id(&self, client: &Client) -> anyhow::Result<Option<String>> {
        match &self.service {
            Some(service) => Ok(Some(lookup::id(client, Kind::Service, service).await?)),
            None => Ok(None),
        }
    }
}

async fn fetch_rules(client: &Client, scope: &RuleScope) -> anyhow::Result<Vec<Typed<EventRule>>> {
    let call = match scope.service_id(client).await? {
        Some(service) => endpoints::LIST_SERVICE_RULES.call_at(&service),
        None => endpoints::LIST_GLOBAL_RULES.call(),
    };
    Ok(client.many(&call).await?)
}

fn enabled(rule: &Typed<EventRule>) -> serde_json::Result<Typed<EventRule>> {
    let fields = rule.json().as_object().into_iter().flatten();
    let fields = fields.filter(|(field, _)| !["shadow", "disabled"].contains(&field.as_str()));
    Typed::read(fields.map(|(field, value)| (field, value.clone())).collect())
}

fn disabled(rule: &Typed<EventRule>) -> serde_json::Result<Typed<EventRule>> {
    Typed::read(crate::object::with_field(rule, "disabled", &true))
}

async fn replace_rules(
    session: &mut Session,
    client: &Client,
    scope: &RuleScope,
    rules: Vec<Typed<EventRule>>,
    dry: DryRun,
) -> anyhow::Result<Exit> {
    let rules = save_rules(session, client, scope, rules, dry, Confirmation::SKIP).await?;
    show(session, client, rules).await
}

/// Replaces a list of rules, and returns the resulting list.
async fn save_rules(
    session: &mut Session,
    client: &Client,
    scope: &RuleScope,
    rules: Vec<Typed<EventRule>>,
    dry: DryRun,
    confirmation: Confirmation,
) -> anyhow::Result<Vec<Typed<EventRule>>> {
    let service = scope.service_id(client).await?;
    for rule in &rules {
        let silences = (rule.actions.drop || rule.actions.suppress) && !rule.disabled && !rule.shadow;
        condition::warn_about_rule(session, &rule.name, rule.condition.as_deref(), silences);
    }
    let call = match service {
        Some(service) => endpoints::SET_SERVICE_RULES.forward_to(&service, Many(rules.clone())),
        None => endpoints::SET_GLOBAL_RULES.forward(Many(rules.clone())),
    };
    if dry.is_set() {
        for line in client.dry_run(&call).await?.team_impact {
            session.out.warn(&escape(&line));
        }
        if session.out.is_text() {
            session.out.note("resulting rules (dry run):");
        }
        return Ok(rules);
    }
    if scope.service.is_none() {
        confirmation.review(session, &client.team_impact(&call).await, "save this rule")?;
    }
    Ok(client.many(&call.with_key(client.fresh_key())).await?)
}

async fn show(
    session: &mut Session,
    client: &Client,
    mut rules: Vec<Typed<EventRule>>,
) -> anyhow::Result<Exit> {
    if session.out.is_table() {
        for rule in &mut rules {
            *rule = with_names(client, rule).await?;
        }
    }
    session.list("event_rule", &rules, &COLUMNS, "no rules")
}

/// Returns the rule with the IDs in its actions replaced by names. An ID that cannot be looked up is left as is.
async fn with_names(client: &Client, rule: &Typed<EventRule>) -> anyhow::Result<Typed<EventRule>> {
    let mut shown = rule.json().clone();
    for (kind, pointer) in [(Kind::Priority, "/actions/priority/id"), (Kind::Service, "/actions/route_to/id")]
    {
        if let Some(Value::String(id)) = shown.pointer_mut(pointer)
            && let Ok(found) = lookup::find(client, kind, id).await
        {
            found.head.name().clone_into(id);
        }
    }
    Ok(Typed::read(shown)?)
}

async fn build_rule(client: &Client, name: &str, args: RuleArgs) -> anyhow::Result<EventRule> {
    let reference = async |kind: Kind, name: Option<String>| match name {
        Some(name) => lookup::id(client, kind, &name).await.map(|id| Some(ReferenceInput::new(kind, id))),
        None => Ok(None),
    };
    let actions = RuleActions {
        drop: args.drop,
        suppress: args.suppress,
        pause: args.pause.map(|pause| pause.as_secs()),
        route_to: reference(Kind::Service, args.route).await?,
        severity: args.severity,
        priority: reference(Kind::Priority, args.priority).await?,
        set: args.set.into_iter().collect(),
        note: args.note,
    };
    Ok(EventRule {
        name: name.to_owned(),
        condition: args.condition,
        stop: args.stop,
        include_protected_teams: args.include_protected_teams,
        actions,
        ..EventRule::default()
    })
}
