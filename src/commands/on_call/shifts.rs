//! `pd shifts`: an agenda of shifts, overrides and time off.

use std::collections::BTreeMap;

use jiff::ToSpan as _;
use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use pd_base::time::agenda::by_day;
use pd_base::zone::Zone;
use pd_client::names::{self, NameMatch};
use pd_client::{Client, Typed};
use pd_wire::endpoint::Call;
use pd_wire::rest::envelope::Many;
use pd_wire::rest::reference::Reference;
use pd_wire::rest::schedule::Schedule;
use pd_wire::rest::shifts::{AgendaEntry, AgendaKind};
use pd_wire::{endpoints, param};
use serde_json::json;

use crate::error::{CliError, Exit};
use crate::incidents::{me, view};
use crate::lookup;
use crate::output::{Cell, Column, Format, Tone, column, escape, shrinking};
use crate::session::Session;
use crate::time_args::{self, Direction, WallClock, ZoneArgs};

const DEFAULT_DAYS: i32 = 28;
const HOURS_WIDTH: usize = "09:00-17:00".len();

const EXAMPLES: &str = "\
Examples:
  Your next four weeks:
  $ pd shifts

  $ pd shifts next week --team ops
  $ pd shifts 'jan 4..jan 8' --user bob --zone Asia/Tokyo
  $ pd shifts --schedule primary --until 90d -o csv";

/// Show upcoming shifts by day
///
/// Shows your shifts, overrides and time off in your time zone. With --schedule or --team, it shows everyone's, and any
/// gaps in coverage.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub struct Args {
    /// A date or a range, such as `friday`, `next week` or `jan 4..jan 8` [default: the next four weeks]
    #[arg(value_name = "WHEN", conflicts_with_all = ["since", "until"])]
    when: Vec<String>,
    /// Start time: `monday`, `2026-12-24`, or a duration ago such as 7d [default: today]
    #[arg(long, value_name = "TIME", allow_hyphen_values = true)]
    since: Option<String>,
    /// End time, or an offset from now such as 90d [default: four weeks after the start]
    #[arg(long, value_name = "TIME")]
    until: Option<String>,
    /// Filter by user: name, email, ID or `me` (repeatable) [default: you, unless you name a schedule or team]
    #[arg(long, value_name = "USER")]
    user: Vec<String>,
    /// Filter by schedule name or ID (repeatable)
    #[arg(long, value_name = "SCHEDULE")]
    schedule: Vec<String>,
    /// Only this team's schedules (repeatable)
    #[arg(long, value_name = "TEAM")]
    team: Vec<String>,
    #[command(flatten)]
    clock: ZoneArgs,
}

const COLUMNS: [Column<AgendaEntry>; 6] = [
    column("FROM", |entry, times| Cell::new(times.date(&entry.start))),
    column("UNTIL", |entry, times| Cell::new(times.date(&entry.end))),
    shrinking("SCHEDULE", |entry, _| Cell::new(name(entry.schedule.as_ref()))),
    shrinking("USER", |entry, _| Cell::new(name(entry.user.as_ref()))),
    column("TYPE", |entry, _| Cell::new(entry.kind.as_str())),
    shrinking("NOTE", |entry, _| Cell::optional(&entry.remark())),
];

pub async fn run(session: &mut Session, mut args: Args) -> anyhow::Result<Exit> {
    session.out.check_columns(&COLUMNS)?;
    let now = session.now();
    let clock = args.clock.clock(now)?;
    let zone = clock.formatter();
    let (since, until) = range(session, &clock, &args)?;
    let is_unfiltered = args.schedule.is_empty() && args.team.is_empty();
    if is_unfiltered && args.user.is_empty() {
        args.user.push("me".to_owned());
    }
    let client = session.client().await?;
    let mut request =
        endpoints::LIST_SHIFTS.call().with(param::SINCE, since.to_iso()).with(param::UNTIL, until.to_iso());
    let unfiltered = request.clone();
    if args.clock.zone.is_some() {
        request = request.with(param::TIME_ZONE, zone.name());
    }
    for (filter, kind, names) in [
        (param::USER_IDS, Kind::User, &args.user),
        (param::SCHEDULE_IDS, Kind::Schedule, &args.schedule),
        (param::TEAM_IDS, Kind::Team, &args.team),
    ] {
        for id in ids_during(&client, kind, names, &unfiltered).await? {
            request = request.with(filter, id);
        }
    }
    let mut entries = client.many::<AgendaEntry>(&request).await?;
    if args.when.is_empty() && args.since.is_none() {
        entries.retain(|entry| Timestamp::parse(&entry.end).is_none_or(|end| end > now));
    }
    if session.out.is_quiet() || session.out.format() == Format::Name {
        // Agenda entries have no ID, so list the on-call users instead, as `pd oncall` does.
        let on_call = entries.iter().filter(|entry| entry.kind.is_on_call());
        let users = on_call.filter_map(|entry| entry.user.as_ref()).map(|user| (&user.id, user.clone()));
        let users = Vec::from_iter(BTreeMap::from_iter(users).into_values());
        return session.list::<Reference>("user", &users, &[], "");
    }
    if session.out.format() != Format::Table || !session.out.is_unchanged() {
        return session.list("shift", &entries, &COLUMNS, "no shifts");
    }
    let is_own = args.user == ["me"];
    let mut lines = Vec::new();
    if is_own && is_unfiltered {
        let overview = client.one(&endpoints::GET_OVERVIEW.call()).await?;
        lines.extend(me::duty_lines(&overview, &zone, now));
        lines.push(String::new());
    }
    lines.push(format!("{} (times in {})", zone.format_range(since, until, now), zone.label(now)));
    if entries.is_empty() {
        lines.push("No shifts in this period.".to_owned());
    }
    session.out.allow_pager();
    session.out.text(&format!("{}\n{}", lines.join("\n"), agenda(&entries, is_own, &zone, until, now)))?;
    Ok(Exit::Ok)
}

/// Resolves names to IDs. Offboarded users and deleted schedules cannot be looked up directly, so they are matched
/// against the results of the `shifts` request.
pub(super) async fn ids_during(
    client: &Client,
    kind: Kind,
    names: &[String],
    shifts: &Call<Many<AgendaEntry>>,
) -> anyhow::Result<Vec<String>> {
    let mut ids = Vec::new();
    for name in names {
        match lookup::ids(client, kind, std::slice::from_ref(name)).await {
            Err(error) if lookup::is_not_found(&error) && kind != Kind::Team => {
                let entries = client.many::<AgendaEntry>(shifts).await.unwrap_or_default();
                let references = entries.iter().filter_map(|entry| {
                    if kind == Kind::User { entry.user.as_ref() } else { entry.schedule.as_ref() }
                });
                let by_id = BTreeMap::from_iter(references.map(|found| (&found.id, found.name())));
                let candidates =
                    Vec::from_iter(by_id.iter().map(|(id, name)| json!({ "id": id, "name": name })));
                if matches!(names::find(&candidates, name), NameMatch::NoMatch) {
                    return Err(error);
                }
                ids.push(lookup::any_object(lookup::match_name(kind, &candidates, name)?).head.id);
            }
            found => ids.extend(found?),
        }
    }
    Ok(ids)
}

fn range(session: &mut Session, clock: &WallClock, args: &Args) -> anyhow::Result<(Timestamp, Timestamp)> {
    if !args.when.is_empty() {
        return time_args::parse_range(session, clock, &args.when.join(" "));
    }
    let since = clock.parse(args.since.as_deref().unwrap_or("today"), Direction::Near)?;
    let zone = clock.formatter();
    let until = match &args.until {
        Some(input) => clock.parse_end(input, since)?,
        None => zone.instant(zone.civil(since).saturating_add(DEFAULT_DAYS.days())),
    };
    Ok((since, until))
}

fn agenda(
    entries: &[Typed<AgendaEntry>],
    is_own: bool,
    zone: &Zone,
    until: Timestamp,
    now: Timestamp,
) -> String {
    let periods = Vec::from_iter(entries.iter().filter_map(|entry| {
        Some((Timestamp::parse(&entry.start)?, Timestamp::parse(&entry.end)?, describe(entry, is_own)))
    }));
    let mut text = String::new();
    for day in by_day(zone, &periods, until, now) {
        let heading = if day.includes_today { format!("{} (today)", day.label) } else { day.label };
        let lines = Vec::from_iter(
            day.items.iter().map(|(hours, description)| format!("{hours:HOURS_WIDTH$}  {description}")),
        );
        text += &view::section(&heading, &lines);
    }
    text
}

/// Formats an entry like `primary: ann (override, for bob)`.
fn describe(entry: &AgendaEntry, is_own: bool) -> String {
    let user = entry.user.as_ref().filter(|_| !is_own);
    let subject = Vec::from_iter(entry.schedule.iter().chain(user).map(Reference::name)).join(": ");
    let text = match entry.remark() {
        Some(remark) if subject.is_empty() => remark,
        Some(remark) => format!("{subject} ({remark})"),
        None => subject,
    };
    let tone = match entry.kind {
        AgendaKind::Shift | AgendaKind::Override => Tone::Plain,
        AgendaKind::Covered | AgendaKind::TimeOff => Tone::Faint,
        AgendaKind::Gap => Tone::Bad,
    };
    tone.paint(&escape(&text))
}

fn name(reference: Option<&Reference>) -> &str {
    reference.map_or("", Reference::name)
}

/// Returns the named schedule. If no name is given, returns the schedule in which the user has a shift during
/// `range`. If `range` is also `None`, returns the schedule of the user's current or next shift.
pub(super) async fn find_schedule(
    client: &Client,
    name: Option<&str>,
    user: &str,
    range: Option<(Timestamp, Timestamp)>,
) -> anyhow::Result<Typed<Schedule>> {
    if name.is_some() {
        return lookup::schedule_or_own(client, name, user).await;
    }
    let mut request =
        endpoints::LIST_SHIFTS.call().with(param::USER_IDS, lookup::id(client, Kind::User, user).await?);
    if let Some((start, end)) = range {
        request = request.with(param::SINCE, start.to_iso()).with(param::UNTIL, end.to_iso());
    }
    // Older servers cannot list shifts. The lookup below then requires the user to be in exactly one schedule.
    let mut shifts = client.many::<AgendaEntry>(&request).await.unwrap_or_default();
    shifts.retain(|shift| shift.kind.is_on_call());
    if let Some(first_start) = shifts.first().map(|shift| shift.start.clone()).filter(|_| range.is_none()) {
        shifts.retain(|shift| shift.start == first_start);
    }
    let schedules = shifts.iter().filter_map(|shift| shift.schedule.as_ref());
    let schedules = BTreeMap::from_iter(schedules.map(|schedule| (schedule.name(), &*schedule.id)));
    if schedules.len() > 1 {
        let names = escape(&Vec::from_iter(schedules.into_keys()).join(", "));
        let message = format!("several schedules have a shift at that time: {names}");
        return Err(CliError::usage(message, lookup::NAME_SCHEDULE).into());
    }
    lookup::schedule_or_own(client, schedules.into_values().next(), user).await
}

/// Prints the time zone below a table whose times are shown without one.
pub(super) fn note_zone(session: &mut Session, has_rows: bool) {
    let now = session.now();
    if has_rows && session.out.time_format(now).relative {
        session.out.note(&format!("times in {}", Zone::from(time_args::local_zone()).label(now)));
    }
}
