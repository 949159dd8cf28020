//! `override`, with the subcommands `create`, `list` and `delete`.

use std::sync::Arc;
use std::time::Duration;

use pd_api::Error;
use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use pd_base::time::parse::{TimeParser, length};
use pd_base::zone::Zone;
use pd_channels::chat::{Span, Text};
use pd_domain::id::ScheduleId;
use pd_domain::on_call::schedule::Schedule;
use pd_wire::rest::envelope::{Many, One};
use pd_wire::rest::reference::ReferenceInput;
use pd_wire::rest::schedule::{Override, OverrideCreate, OverridesCreate, OverridesCreated};
use pd_wire::{endpoints, param};

use super::{Command, FOR, USER, ZONE, given_zone};
use crate::arguments::{Arguments, Flag, Word, join};
use crate::caller::{Caller, invalid_time};

const START: Flag = Flag::words("start");
const END: Flag = Flag::words("end");

const LISTED_AHEAD: Duration = Duration::from_hours(90 * 24);
const LISTED_MAX: usize = 20;

pub(super) const COMMAND: Command = Command {
    names: &["override"],
    summary: "Put someone on call temporarily",
    examples: &[
        "create primary --user me --for 4h",
        "create primary --user @bob --start friday 18:00 --end monday 9:00",
        "list primary",
        "delete primary ID",
    ],
    flags: &[USER, START, END, FOR, ZONE],
    route: || endpoints::CREATE_OVERRIDES.route,
    run: |caller, arguments| Box::pin(run(caller, arguments)),
};

async fn run(caller: &Caller<'_>, arguments: Arguments<'_>) -> Result<Text, Error> {
    caller.user()?;
    let words = &arguments.words[..];
    match (words.first().map(|word| word.value.to_lowercase()).as_deref(), words) {
        (Some("create" | "add"), [_, name @ ..]) => {
            create(caller, &*schedule(caller, name).await?, &arguments).await
        }
        (Some("list" | "ls"), [_, name @ ..]) => list(caller, &*schedule(caller, name).await?).await,
        (Some("delete" | "rm"), [_, name @ .., id]) if !name.is_empty() => {
            delete(caller, &*schedule(caller, name).await?, id.value).await
        }
        (Some("delete" | "rm"), _) => Err(Error::invalid(format!(
            "name the schedule and the override's ID, which `{} override list SCHEDULE` shows",
            caller.slash()
        ))),
        (Some("swap"), _) => {
            Err(Error::invalid("swap shifts in the web app's calendar, or with `pd override swap`"))
        }
        _ => create(caller, &*schedule(caller, words).await?, &arguments).await,
    }
}

async fn schedule(caller: &Caller<'_>, name: &[Word<'_>]) -> Result<Arc<Schedule>, Error> {
    let missing = || Error::invalid(format!("name a schedule; see `{} help override`", caller.slash()));
    if name.is_empty() {
        return Err(missing());
    }
    let id = caller.find(Kind::Schedule, &join(name)).await?;
    caller.state().schedules.get(&ScheduleId::from(id)).cloned().ok_or_else(missing)
}

async fn create(caller: &Caller<'_>, schedule: &Schedule, arguments: &Arguments<'_>) -> Result<Text, Error> {
    let name = arguments.one(USER)?.ok_or_else(|| Error::invalid("add `--user me`, or name someone else"))?;
    let user = caller.find(Kind::User, &name).await?;
    let (zone, (start, end)) = period(caller, schedule, arguments)?;
    let user = ReferenceInput::new(Kind::User, user.as_str());
    let new = OverrideCreate { start: start.to_iso(), end: end.to_iso(), user };
    let body = OverridesCreate { one: Some(new), many: None };
    let id = schedule.id.as_str();
    // If the preview fails, the request itself reports why.
    let effect = caller.call(endpoints::PREVIEW_OVERRIDES.send_to(id, body.clone())).await;
    let OverridesCreated::One(created) = caller.call(endpoints::CREATE_OVERRIDES.send_to(id, body)).await?
    else {
        return Err(Error::internal("creating an override returned a list"));
    };
    let One(created) = *created;
    let mut reply = Text::plain(format!(
        "{} is on call in {} {}.",
        created.user.name(),
        schedule.name,
        span(&created, &zone)
    ));
    for warning in effect.map(|One(effect)| effect.warnings).unwrap_or_default() {
        reply.add_line(Text::prose(&format!("Warning: {warning}")));
    }
    if caller.state().policies.referrers(schedule.id).next().is_none() {
        reply.add_line(Text::plain("No escalation policy uses this schedule, so the override pages no one."));
    }
    let undo = format!("{} override delete {} {}", caller.slash(), schedule.name, created.id);
    reply.add_line(Text::plain("To remove it: ").then(Span::Code(undo)));
    Ok(reply)
}

/// Parses the start and the end. As in the CLI, the caller has to choose a zone if theirs and the schedule's would give
/// different times.
fn period(
    caller: &Caller<'_>,
    schedule: &Schedule,
    arguments: &Arguments<'_>,
) -> Result<(Zone, (Timestamp, Timestamp)), Error> {
    let parse = |zone: &Zone| {
        let parser = TimeParser::new(zone.clone(), caller.now);
        let start = arguments
            .one(START)?
            .map_or(Ok(caller.now), |typed| parser.start(&typed))
            .map_err(invalid_time)?;
        let end = match (arguments.one(END)?, arguments.one(FOR)?) {
            (Some(typed), None) => parser.end(&typed, start).map_err(invalid_time)?,
            (None, Some(typed)) => start.plus(length(&typed).map_err(Error::invalid)?),
            _ => return Err(Error::invalid("give either `--for`, such as `--for 4h`, or `--end`")),
        };
        Ok((start, end))
    };
    if let Some(zone) = given_zone(caller, arguments)? {
        return Ok((zone.clone(), parse(&zone)?));
    }
    let own = caller.zone();
    let period = parse(&own)?;
    if period != parse(&Zone::named_or_utc(&schedule.time_zone))? {
        return Err(Error::invalid(format!(
            "you and the schedule are in different time zones; add `--zone {}` for yours, or `--zone {}`",
            own.name(),
            schedule.time_zone
        )));
    }
    Ok((own, period))
}

async fn list(caller: &Caller<'_>, schedule: &Schedule) -> Result<Text, Error> {
    let call = endpoints::LIST_OVERRIDES
        .call_at(schedule.id.as_str())
        .with(param::SINCE, caller.now.to_iso())
        .with(param::UNTIL, caller.now.plus(LISTED_AHEAD).to_iso())
        .with(param::OVERFLOW, true)
        .with(param::EDITABLE, true);
    let Many(overrides) = caller.call(call).await?;
    let mut reply = Text::default();
    for entry in overrides.iter().take(LISTED_MAX) {
        let line = Text::plain(format!("{} {} ", entry.user.name(), span(entry, &caller.zone())));
        reply.add_line(line.then(Span::Code(entry.id.clone())));
    }
    match overrides.len() {
        0 => reply = Text::plain(format!("{} has no overrides in the next 90 days.", schedule.name)),
        count if count > LISTED_MAX => {
            reply.add_line(Text::plain(format!("and {} more", count - LISTED_MAX)))
        }
        _ => {}
    }
    Ok(reply)
}

async fn delete(caller: &Caller<'_>, schedule: &Schedule, id: &str) -> Result<Text, Error> {
    caller.call(endpoints::DELETE_OVERRIDE.call_at((schedule.id.as_str(), id))).await?;
    let state = caller.state();
    let now = caller.service.deps.clock.now();
    let shift = state.resolve_schedule_by_id(schedule.id).and_then(|schedule| schedule.on_call(now));
    let name =
        shift.and_then(|shift| state.user_name(shift.user).cloned()).unwrap_or_else(|| "Nobody".into());
    Ok(Text::plain(format!("The override is removed. {name} is on call in {} now.", schedule.name)))
}

fn span(entry: &Override, zone: &Zone) -> String {
    let times = Timestamp::parse(&entry.start).zip(Timestamp::parse(&entry.end));
    times.map(|(start, end)| zone.format_span(start, end)).unwrap_or_default()
}
