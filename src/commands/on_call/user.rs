//! `pd user`: manages users and their contact methods.

pub mod contact;
mod contact_rules;
pub mod create;
pub mod default_role;
pub mod invite;
pub mod last_resort;
mod offboard;
mod phone;
mod revoke;
mod set;

use pd_base::kind::Kind;
use pd_wire::rest::contact_method::{ContactHealth, ContactMethod};
use pd_wire::rest::notification_rule::{HandoffRule, HandoffType};
use pd_wire::rest::reference::Linked;
use pd_wire::rest::user::{User, role_label};

use crate::arguments::role_cell;
use crate::edit;
use crate::error::Exit;
use crate::incidents::view::names;
use crate::object::{Deletion, Name, Object, TeamList, head, takes, title};
use crate::output::{Cell, Column, TimeFormat, Tone, column, escape, shrinking, wide};
use crate::session::Session;

/// Manage users and their contact methods
#[derive(Debug, clap::Args)]
pub struct Args {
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

const NAME_HELP: &str = "User name, email or ID (or a prefix of one), or `me`";

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// List users
    #[command(after_long_help = LIST_EXAMPLES)]
    #[command(mut_arg("part", |part| part.help("Only list users whose name or email contains this text")))]
    List(TeamList),
    /// Show a user with their contact methods and notification rules
    #[command(after_long_help = SHOW_EXAMPLES)]
    #[command(mut_arg("name", |name| takes(Kind::User)(name).help(NAME_HELP)))]
    Show(Name),
    Create(create::Create),
    Invite(invite::Invite),
    Login(invite::Login),
    Revoke(revoke::Revoke),
    Unlink(revoke::Unlink),
    Set(set::Args),
    Edit(edit::Edit<pd_wire::configuration::User>),
    Offboard(offboard::Args),
    /// Delete a user with no on-call duties; use `offboard` to reassign duties
    #[command(
        after_long_help = "Examples:\n  $ pd user delete bob --confirm Bob",
        mut_arg("name", takes(Kind::User))
    )]
    Delete(Deletion),
    /// Add, change and remove contact methods
    #[command(subcommand)]
    Contact(contact_rules::Contact),
    /// Add and remove notification rules
    #[command(subcommand)]
    Rule(contact_rules::Rule),
    Test(contact::Test),
    Verify(contact::Verify),
    Card(contact::Card),
    LastResort(last_resort::Args),
    DefaultRole(default_role::Args),
}

const COLUMNS: [Column<User>; 7] = [
    shrinking("NAME", |user, _| Cell::new(&user.name)),
    shrinking("EMAIL", |user, _| Cell::new(&user.email)),
    column("ROLE", |user, format| role_cell(user.role.as_str(), format)),
    column("ID", |user, _| Cell::new(&user.head.id)),
    wide("ZONE", |user, _| Cell::new(&user.time_zone)),
    wide("TITLE", |user, _| Cell::optional(&user.job_title)),
    wide("TEAMS", |user, _| Cell::new(names(&user.teams))),
];

const USERS: Object<User> = Object {
    include: &["contact_methods", "notification_rules"],
    describe,
    ..Object::new(Kind::User, &COLUMNS)
};

pub async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    match args.command {
        Command::List(args) => USERS.list_by_team(session, args).await,
        Command::Show(args) => USERS.show(session, &args).await,
        Command::Create(args) => create::run(session, args).await,
        Command::Invite(args) => invite::invite(session, args).await,
        Command::Login(args) => invite::login(session, args).await,
        Command::Offboard(args) => offboard::run(session, args).await,
        Command::Revoke(args) => revoke::revoke(session, args).await,
        Command::Unlink(args) => revoke::unlink(session, args).await,
        Command::Set(args) => set::run(session, args).await,
        Command::Edit(args) => args.run(session).await,
        Command::Delete(args) => USERS.delete(session, &args).await,
        Command::Contact(args) => contact_rules::contact(session, args).await,
        Command::Rule(args) => contact_rules::rule(session, args).await,
        Command::Test(args) => contact::test(session, args).await,
        Command::Verify(args) => contact::verify(session, args).await,
        Command::Card(args) => contact::card(session, args).await,
        Command::DefaultRole(args) => default_role::run(session, args).await,
        Command::LastResort(args) => last_resort::run(session, args).await,
    }
}

fn describe(user: &User, times: &TimeFormat) -> String {
    let mut about =
        format!("{}, time zone {}", role_label(user.role.as_str()).replace('_', " "), user.time_zone);
    for (label, value) in [("", user.job_title.clone().unwrap_or_default()), ("teams ", names(&user.teams))] {
        if !value.is_empty() {
            about += &format!(", {label}{value}");
        }
    }
    let mut output = head(&user.head.id, &user.name, Some(&user.email), [escape(&about)]);
    output += &format!("{}\n", title("Contact methods"));
    for method in &user.contact_methods {
        output += &format!("  {}\n", describe_linked(method));
        let health = method.object().map(|method| describe_health(&method.health, times)).unwrap_or_default();
        if !health.is_empty() {
            output += &format!("    {}\n", Tone::Faint.paint(&health));
        }
    }
    output += &format!("\n{}\n", title("Notification rules"));
    for (trigger, method) in rules(user) {
        let method =
            user.contact_methods.iter().find(|candidate| candidate.id == method.id).unwrap_or(method);
        output += &format!("  {}: {}\n", escape(&trigger), describe_linked(method));
    }
    output
}

/// Returns a pair for each of the user's notification rules: a description of when it applies, and the contact
/// method it uses.
fn rules(user: &User) -> Vec<(String, &Linked<ContactMethod>)> {
    let pages = user.notification_rules.iter().filter_map(Linked::object);
    let pages = pages.map(|rule| {
        (describe_page_trigger(rule.urgency.as_str(), rule.start_delay_in_minutes), &rule.contact_method)
    });
    let changes = user.status_change_notification_rules.iter();
    let changes =
        changes.map(|rule| (format!("{} urgency, when {}", rule.urgency, rule.status), &rule.contact_method));
    let handoffs = user.oncall_handoff_notification_rules.iter();
    let handoffs = handoffs.map(|rule| (describe_handoff_trigger(rule), &rule.contact_method));
    pages.chain(changes).chain(handoffs).collect()
}

/// Describes a paging rule, such as `high urgency, after 5 min`.
fn describe_page_trigger(urgency: &str, delay_minutes: u64) -> String {
    match delay_minutes {
        0 => format!("{urgency} urgency, immediately"),
        minutes => format!("{urgency} urgency, after {minutes} min"),
    }
}

/// Describes a handoff rule, such as `60 min before a shift starts`.
fn describe_handoff_trigger(rule: &HandoffRule) -> String {
    let event = match rule.handoff_type.known() {
        Some(HandoffType::Oncall) => "starts",
        Some(HandoffType::Offcall) => "ends",
        Some(HandoffType::Both) | None => "starts or ends",
    };
    match rule.notify_advance_in_minutes {
        0 => format!("when a shift {event}"),
        minutes => format!("{minutes} min before a shift {event}"),
    }
}

const NO_SIGN_IN_CODES: &str =
    "receives pages but not sign-in codes; to enable codes, sign in again and verify it";

/// Describes a contact method's health, such as `sent successfully 2 min ago; last failed 3 h ago: no balance`.
/// Successes are recorded only once an hour, so the last success may be more recent than shown.
pub(crate) fn describe_health(health: &ContactHealth, times: &TimeFormat) -> String {
    let sent = health.last_sent_at.as_ref().map(|at| format!("sent successfully {}", times.show(at)));
    let why = health.last_failure.as_ref().map(|why| format!(": {}", escape(why))).unwrap_or_default();
    let unconfirmed = health.last_result.as_deref() == Some("unconfirmed");
    let failed = if unconfirmed { "last unconfirmed" } else { "last failed" };
    let failed = health.last_failed_at.as_ref().map(|at| format!("{failed} {}{why}", times.show(at)));
    let unverified =
        health.unverified.then(|| "not verified (run `pd user test USER` to send a code)".to_owned());
    let acknowledged =
        health.test_answered_at.as_ref().map(|at| format!("test page acknowledged {}", times.show(at)));
    let opted_out = health
        .opted_out_at
        .as_ref()
        .map(|at| format!("opted out with STOP {} (text START to opt back in)", times.show(at)));
    let blocked = health.sign_in_blocked.then(|| NO_SIGN_IN_CODES.to_owned());
    [opted_out, sent, acknowledged, failed, unverified, blocked]
        .into_iter()
        .flatten()
        .collect::<Vec<_>>()
        .join("; ")
}

fn describe_linked(method: &Linked<ContactMethod>) -> String {
    match method {
        Linked::Object(method) => describe_contact_method(method),
        Linked::Reference(head) => {
            describe_contact_method(&ContactMethod { head: head.clone(), ..ContactMethod::default() })
        }
    }
}

/// Describes a contact method, such as `email ann@example.org (work)`.
fn describe_contact_method(method: &ContactMethod) -> String {
    let kind = method.head.kind.trim_end_matches("_reference").trim_end_matches("_contact_method");
    let address = if method.address.is_empty() { method.head.name() } else { &method.address };
    // PagerDuty stores the country code separately from the number.
    let code = method.country_code.filter(|_| !address.starts_with('+'));
    let address = code.map_or_else(|| without_query(address), |code| format!("+{code} {address}"));
    let kind = kind.replace('_', " ");
    let is_redundant = |text: &str| text.is_empty() || text.eq_ignore_ascii_case(&kind);
    let address = if is_redundant(&address) { String::new() } else { format!(" {}", escape(&address)) };
    let label =
        if is_redundant(&method.label) { String::new() } else { format!(" ({})", escape(&method.label)) };
    let disabled = if has_provider(method) { "" } else { " (no provider configured)" };
    format!("{}{address}{label}{disabled}", escape(&kind))
}

/// Omits the query of a URL, because it may hold a secret such as the signature of a Teams workflow.
fn without_query(address: &str) -> String {
    match address.split_once('?') {
        Some((url, _)) if url.contains("://") => format!("{url}?…"),
        _ => address.to_owned(),
    }
}

/// Whether the server has a provider for this contact method.
fn has_provider(method: &ContactMethod) -> bool {
    method.enabled != Some(false)
}
