//! `pd user`: users and their contact methods.

pub(crate) mod contact;
pub(crate) mod create;
mod reach;

use pd_base::kind::Kind;
use serde_json::Value;

use crate::error::Exit;
use crate::loose::{field, head, items, names, text};
use crate::object::{Name, NamePart, Object, takes, title};
use crate::output::{Cell, Column, TimeFormat, Tone, column, escape, shrinking, wide};
use crate::session::Session;

/// Manage users and their contact methods
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(subcommand)]
    command: Command,
}

const LIST_EXAMPLES: &str = "\
Examples:
  $ pd user list
  $ pd user list ann --columns name,email --no-header";

const SHOW_EXAMPLES: &str = "\
Examples:
  $ pd user show ann
  $ pd user show ann@example.org -o json
  $ pd user show me";

const NAME_HELP: &str = "Name, e-mail address or id, or the beginning of one; `me` is you";

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// List users
    #[command(after_long_help = LIST_EXAMPLES)]
    #[command(mut_arg("part", |part| part.help("Only names and e-mail addresses that contain this text")))]
    List(NamePart),
    /// Show a user with their contact methods and notification rules
    #[command(after_long_help = SHOW_EXAMPLES)]
    #[command(mut_arg("name", |name| takes(Kind::User)(name).help(NAME_HELP)))]
    Show(Name),
    Create(create::Create),
    /// Add and remove contact methods
    #[command(subcommand)]
    Contact(reach::Contact),
    /// Add and remove notification rules
    #[command(subcommand)]
    Rule(reach::Rule),
    Test(contact::Test),
    Verify(contact::Verify),
    Card(contact::Card),
}

const COLUMNS: [Column; 7] = [
    shrinking("NAME", |it, _| field(it, "name")),
    shrinking("EMAIL", |it, _| field(it, "email")),
    column("ROLE", |it, _| field(it, "role")),
    column("ID", |it, _| field(it, "id")),
    wide("ZONE", |it, _| field(it, "time_zone")),
    wide("TITLE", |it, _| field(it, "job_title")),
    wide("TEAMS", |it, _| Cell::new(names(&it["teams"]))),
];

const USERS: Object = Object {
    include: &["contact_methods", "notification_rules"],
    describe,
    ..Object::new(Kind::User, &COLUMNS)
};

pub(crate) async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    match args.command {
        Command::List(args) => USERS.list(session, args).await,
        Command::Show(args) => USERS.show(session, &args).await,
        Command::Create(args) => create::run(session, args).await,
        Command::Contact(args) => reach::contact(session, args).await,
        Command::Rule(args) => reach::rule(session, args).await,
        Command::Test(args) => contact::test(session, args).await,
        Command::Verify(args) => contact::verify(session, args).await,
        Command::Card(args) => contact::card(session, args).await,
    }
}

fn describe(user: &Value, moment: &TimeFormat) -> String {
    let shown = |name: &str| escape(text(&user[name]));
    let mut about = format!("{}, times in {}", shown("role").replace('_', " "), shown("time_zone"));
    for (label, value) in [("", shown("job_title")), ("teams ", escape(&names(&user["teams"])))] {
        if !value.is_empty() {
            about += &format!(", {label}{value}");
        }
    }
    let mut told = head(user, [about]);
    told += &format!("{}\n", title("Contact methods"));
    for method in items(&user["contact_methods"]) {
        told += &format!("  {}\n", describe_contact_method(method));
        let health = describe_health(method, moment);
        if !health.is_empty() {
            told += &format!("    {}\n", Tone::Faint.paint(&health));
        }
    }
    told += &format!("\n{}\n", title("Notification rules"));
    let lists =
        ["notification_rules", "status_change_notification_rules", "oncall_handoff_notification_rules"];
    for rule in lists.iter().flat_map(|list| items(&user[list])) {
        let id = text(&rule["contact_method"]["id"]);
        let method = items(&user["contact_methods"]).find(|it| text(&it["id"]) == id);
        let method = describe_contact_method(method.unwrap_or(&rule["contact_method"]));
        told += &format!("  {}: {method}\n", escape(&occasion(rule)));
    }
    told
}

/// `high urgency, after 5 min`, `60 min before a shift starts`
fn occasion(rule: &Value) -> String {
    if let Some(minutes) = rule["notify_advance_in_minutes"].as_u64() {
        let what = match text(&rule["handoff_type"]) {
            "oncall" => "starts",
            "offcall" => "ends",
            _ => "starts or ends",
        };
        let when = if minutes == 0 { "when".to_owned() } else { format!("{minutes} min before") };
        return format!("{when} a shift {what}");
    }
    let when = match (rule["status"].as_str(), rule["start_delay_in_minutes"].as_u64()) {
        (Some(status), _) => format!("when {status}"),
        (None, None | Some(0)) => "at once".to_owned(),
        (None, Some(minutes)) => format!("after {minutes} min"),
    };
    format!("{} urgency, {when}", text(&rule["urgency"]))
}

/// `last sent 2 min ago; last failed 3 h ago: no balance`
pub(crate) fn describe_health(method: &Value, moment: &TimeFormat) -> String {
    let at = |name: &str| method[name].as_str().map(|iso| moment.show(iso));
    let sent = at("last_sent_at").map(|at| format!("last sent {at}"));
    let why = method["last_failure"].as_str().map(|why| format!(": {}", escape(why))).unwrap_or_default();
    let unconfirmed = method["last_result"] == "unconfirmed";
    let failed = if unconfirmed { "last unconfirmed" } else { "last failed" };
    let failed = at("last_failed_at").map(|at| format!("{failed} {at}{why}"));
    let unverified = method["unverified"] == true;
    let unverified = unverified.then(|| "not confirmed by a code: `pd user test` sends one".to_owned());
    [sent, failed, unverified].into_iter().flatten().collect::<Vec<_>>().join("; ")
}

/// `email ann@example.org (work)`
fn describe_contact_method(method: &Value) -> String {
    let kind = text(&method["type"]).trim_end_matches("_reference").trim_end_matches("_contact_method");
    let address = method["address"].as_str().unwrap_or_else(|| text(&method["summary"]));
    // PagerDuty stores the country code apart from the number.
    let code = method["country_code"].as_u64().filter(|_| !address.starts_with('+'));
    let address = code.map_or_else(|| address.to_owned(), |code| format!("+{code} {address}"));
    let label = method["label"].as_str().filter(|label| !label.is_empty());
    let label = label.map(|label| format!(" ({})", escape(label))).unwrap_or_default();
    let off = if method["enabled"] == false { ", no provider is configured" } else { "" };
    format!("{} {}{label}{off}", escape(&kind.replace('_', " ")), escape(&address))
}
