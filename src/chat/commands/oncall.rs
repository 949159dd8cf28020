//! `oncall`.

use pd_api::Error;
use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use pd_base::time::parse::{Direction, TimeParser};
use pd_base::zone::Zone;
use pd_channels::chat::{Span, Text};
use pd_domain::id::{ObjectId, ServiceId, TeamId};
use pd_domain::user::Role;
use pd_wire::endpoint::Call;
use pd_wire::rest::envelope::Paged;
use pd_wire::rest::oncall::Oncall;
use pd_wire::{endpoints, param};

use super::{Command, ME, SERVICE, TEAM, UNTIL, USER, ZONE, given_zone};
use crate::arguments::{Arguments, Flag, join};
use crate::caller::{Caller, invalid_time};

const AT: Flag = Flag::words("at");
const POLICY: Flag = Flag::word("policy");
const SCHEDULE: Flag = Flag::word("schedule");
const FILTERS: [(Flag, Kind); 5] = [
    (TEAM, Kind::Team),
    (SERVICE, Kind::Service),
    (POLICY, Kind::Policy),
    (SCHEDULE, Kind::Schedule),
    (USER, Kind::User),
];

/// A longer list would not fit in one message.
const ENTRIES_MAX: usize = 40;

pub(super) const COMMAND: Command = Command {
    names: &["oncall", "on-call"],
    summary: "Show who is on call",
    examples: &["", "payments", "--schedule primary --at tomorrow 9:00", "--me --until 14d"],
    flags: &[AT, UNTIL, ZONE, TEAM, SERVICE, POLICY, SCHEDULE, USER, ME],
    route: || endpoints::LIST_ONCALLS.route,
    run: |caller, arguments| Box::pin(run(caller, arguments)),
};

async fn run(caller: &Caller<'_>, arguments: Arguments<'_>) -> Result<Text, Error> {
    caller.require_user_or_guest(caller.service.app.guests.may_see_on_call)?;
    let zone = given_zone(caller, &arguments)?.unwrap_or_else(|| caller.zone());
    let mut call = endpoints::LIST_ONCALLS.call().with(param::LIMIT, ENTRIES_MAX);
    for (kind, id) in filters(caller, &arguments).await? {
        call = with_filter(caller, call, kind, id)?;
    }
    let parser = TimeParser::new(zone.clone(), caller.now);
    let mut at = caller.now;
    let mut heading = "On call now".to_owned();
    if let Some(typed) = arguments.one(AT)? {
        at = parser.parse(&typed, Direction::Near).map_err(invalid_time)?;
        call = call.with(param::SINCE, at.to_iso());
        heading = format!("On call {}", zone.format_dated(at, caller.now));
    }
    let until =
        arguments.one(UNTIL)?.map(|typed| parser.end(&typed, at).map_err(invalid_time)).transpose()?;
    if let Some(until) = until {
        heading = format!("On call {}", zone.format_range(at, until, caller.now));
    }
    if until.is_some() || arguments.has(AT) {
        call = call.with(param::UNTIL, until.unwrap_or(at).to_iso());
    }
    // Every user may see this, so the caller's own role makes no difference.
    let found = caller.call_as_guest(Role::Observer, call).await?;
    let mut reply = Text::plain(format!("{heading} ({}):", zone.name()));
    if found.items.is_empty() {
        reply = reply.and(" nobody");
    }
    for entries in found.items.chunk_by(|one, other| one.escalation_policy.id == other.escalation_policy.id) {
        reply.add_line(Text(vec![Span::Bold(entries[0].escalation_policy.name().to_owned())]));
        let lines: Vec<_> = entries.iter().map(|entry| describe(entry, &zone, at, caller.now)).collect();
        reply.add_line(Text::plain(lines.join("\n")));
    }
    if found.page.more {
        reply.add_line(Text::prose(&format!(
            "There is more. Name a team, as in `{} oncall payments`.",
            caller.slash()
        )));
    }
    Ok(reply)
}

async fn filters(caller: &Caller<'_>, arguments: &Arguments<'_>) -> Result<Vec<(Kind, ObjectId)>, Error> {
    let mut found = Vec::new();
    for (flag, kind) in FILTERS {
        for name in arguments.all(flag) {
            found.push((kind, caller.find(kind, &name).await?));
        }
    }
    if arguments.has(ME) {
        found.push((Kind::User, caller.user()?.id.into()));
    }
    if !arguments.words.is_empty() {
        // A team often shares its name with its service and schedule. Looking is harmless, so the widest match wins.
        let name = join(&arguments.words);
        let state = caller.state();
        let kinds = FILTERS.map(|(_, kind)| kind);
        let exact = kinds[..4]
            .iter()
            .find_map(|kind| Some((*kind, *state.table(*kind)?.ids_by_name(&name).first()?)));
        found.push(match exact {
            Some(exact) => exact,
            None => caller.find_among(&kinds, &name).await?,
        });
    }
    Ok(found)
}

fn with_filter(
    caller: &Caller<'_>,
    call: Call<Paged<Oncall>>,
    kind: Kind,
    id: ObjectId,
) -> Result<Call<Paged<Oncall>>, Error> {
    let state = caller.state();
    if let Some(team) = state.teams.get(&TeamId::from(id)) {
        if team.policies.is_empty() {
            return Err(Error::not_found(format!("team `{}` has no escalation policy", team.name)));
        }
        return Ok(team.policies.iter().fold(call, |call, policy| call.with(param::POLICY_IDS, policy)));
    }
    Ok(match (state.services.get(&ServiceId::from(id)), kind) {
        (Some(service), _) => call.with(param::POLICY_IDS, service.escalation_policy),
        (None, Kind::Schedule) => call.with(param::SCHEDULE_IDS, id),
        (None, Kind::User) => call.with(param::USER_IDS, id),
        (None, _) => call.with(param::POLICY_IDS, id),
    })
}

/// Returns a line such as `Level 1: Ann (primary), until Mon 11 Jan 09:00`.
fn describe(entry: &Oncall, zone: &Zone, at: Timestamp, now: Timestamp) -> String {
    let time = |iso: &Option<String>| iso.as_deref().and_then(Timestamp::parse);
    let mut line = format!("Level {}: {}", entry.escalation_level, entry.user.name());
    if let Some(schedule) = &entry.schedule {
        line += &format!(" ({})", schedule.name());
    }
    if let Some(start) = time(&entry.start).filter(|start| *start > at) {
        line += &format!(", from {}", zone.format_dated(start, now));
    }
    if let Some(end) = time(&entry.end) {
        line += &format!(", until {}", zone.format_dated(end, now));
    }
    line
}
