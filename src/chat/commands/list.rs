//! `list`.

use pd_api::Error;
use pd_base::error_text::excerpt;
use pd_base::text::some_of;
use pd_base::time::parse::{Direction, TimeParser};
use pd_base::triage::Phase;
use pd_channels::chat::Text;
use pd_wire::endpoint::Call;
use pd_wire::rest::envelope::Paged;
use pd_wire::rest::incident::Incident;
use pd_wire::{endpoints, param};

use super::respond::OPEN;
use super::selection::{ALL, filtered};
use super::{Command, ME, PRIORITY, SERVICE, TEAM, URGENCY, reject_extra_words};
use crate::arguments::{Arguments, Flag};
use crate::caller::{Caller, invalid_time};

const STATUS: Flag = Flag::word("status");
const HELD: Flag = Flag::switch("held");
const SINCE: Flag = Flag::words("since");
const LIMIT: Flag = Flag::word("limit").short("-n");
const INCLUDE_RESOLVED: Flag = ALL.short("-a");

/// A longer list would not fit in one message.
const LISTED_MAX: usize = 20;

pub(super) const COMMAND: Command = Command {
    names: &["list", "ls"],
    summary: "List open incidents",
    examples: &["", "--me", "--status triggered --team payments", "--all --since 1d --priority P1,P2"],
    flags: &[STATUS, INCLUDE_RESOLVED, HELD, ME, SERVICE, TEAM, URGENCY, PRIORITY, SINCE, LIMIT],
    route: || endpoints::LIST_INCIDENTS.route,
    run: |caller, arguments| Box::pin(run(caller, arguments)),
};

async fn run(caller: &Caller<'_>, arguments: Arguments<'_>) -> Result<Text, Error> {
    let found = caller.call(query(caller, &arguments).await?).await?;
    let mut reply = Text::default();
    for incident in &found.items {
        reply.add_line(line(caller, incident));
    }
    if found.items.is_empty() {
        reply = Text::plain("No incidents match.");
    }
    if found.page.more {
        reply.add_line(Text::prose("More incidents match. Add a filter such as `--me`, or use the web app."));
    }
    Ok(reply)
}

async fn query(caller: &Caller<'_>, arguments: &Arguments<'_>) -> Result<Call<Paged<Incident>>, Error> {
    let user = caller.user()?.id;
    reject_extra_words(&arguments.words, "filter with an option such as `--service`, `--team` or `--me`")?;
    let listed = |flag| -> Vec<String> {
        arguments.all(flag).iter().flat_map(|list| list.split(',')).map(str::to_lowercase).collect()
    };
    let given = listed(STATUS);
    let mut statuses: Vec<&str> =
        given.iter().map(String::as_str).filter(|status| *status != "held").collect();
    let is_held = arguments.has(HELD) || statuses.len() < given.len();
    if let Some(unknown) = statuses.iter().find(|status| !OPEN.contains(status) && **status != "resolved") {
        let unknown = excerpt(unknown);
        return Err(Error::invalid(format!(
            "`{unknown}` is not a status; use triggered, acknowledged, resolved or held"
        )));
    }
    if statuses.is_empty() && !arguments.has(INCLUDE_RESOLVED) {
        statuses.extend(OPEN);
    }
    let mut call = filtered(caller, arguments, &statuses).await?;
    if is_held {
        call = call.with(param::HELD, "only");
    }
    if arguments.has(ME) {
        call = call.with(param::USER_IDS, user).with(param::INVOLVED, "true");
    }
    for name in listed(PRIORITY) {
        let id = if name == "none" { name } else { caller.find_priority(&name)?.to_string() };
        call = call.with(param::PRIORITY_IDS, id);
    }
    if let Some(typed) = arguments.one(SINCE)? {
        let since = TimeParser::new(caller.zone(), caller.now)
            .parse(&typed, Direction::Back)
            .map_err(invalid_time)?;
        let until = caller.now.plus(std::time::Duration::from_secs(1));
        call.query.retain(|(given, _)| given.name != param::DATE_RANGE.name);
        call = call.with(param::SINCE, since.to_iso()).with(param::UNTIL, until.to_iso());
    }
    let limit = match arguments.one(LIMIT)? {
        Some(typed) => typed.parse().ok().filter(|limit| (1..=LISTED_MAX).contains(limit)),
        None => Some(LISTED_MAX),
    };
    let limit =
        limit.ok_or_else(|| Error::invalid(format!("`--limit` takes a number from 1 to {LISTED_MAX}")))?;
    Ok(call.with(param::LIMIT, limit))
}

fn line(caller: &Caller<'_>, incident: &Incident) -> Text {
    let status = match incident.phase() {
        Phase::Triggered if incident.unreached => "triggered, reached nobody",
        Phase::Triggered => "triggered",
        Phase::Acknowledged => "acknowledged",
        Phase::Snoozed => "snoozed",
        Phase::Held => "held",
        Phase::Resolved => "resolved",
    };
    let mut facts = Vec::from_iter(incident.priority.as_ref().map(|priority| priority.name.clone()));
    facts.extend([status.to_owned(), incident.service.name().to_owned()]);
    if !incident.assignments.is_empty() {
        facts.push(some_of(incident.assignments.iter().map(|assignment| assignment.assignee.name()), 2));
    }
    caller
        .service
        .headline(incident.incident_number, &incident.title)
        .and(format!(" · {}", facts.join(" · ")))
}
