//! A small language for scenarios, such as `0m trigger db; 5m ack db; 40m`, and their expected results.
//!
//! Steps are separated by `;`. Each step begins with its time, relative to the start of the scenario. A step that
//! consists of only a time just advances the clock. `+` joins inputs that are decided as one batch.
//!
//! Inputs:
//!
//! - `trigger KEY`, `ack KEY` and `resolve KEY` are events. `door=2` sends an event through another intake, and
//!   `late=3s` sets how long ago it was accepted.
//! - `ann ack 1` and similar steps are commands from a user.
//! - `page 1 reached|failed|unknown` reports the outcome of a page.
//! - `undelivered 1` reports that the provider accepted the page's message but then failed to deliver it.
//!
//! Setup steps have no time, and come before the timed steps:
//!
//! - `policy ann,bob 10m / cid 5m x2`, where `@ops` is a schedule, `+ops` a team, and `rr:ann,bob` a round robin
//! - `team ops ann,bob`, `schedule ops ann,bob 1h`, `override ops cid 10m 20m`, `away ann 10m 20m`, `silent ann`
//! - `ack-timeout 10m`, `auto-resolve 4h`, `disabled`, `rules ann low`, `reminders 5m`, `reopen 10m`, `hours 9 17`,
//!   `hand-over`
//!
//! To run a setup step later, prefix it with a time and `set`, as in `5m set override ops cid 5m 20m`.
//! `5m set turns ops bob,ann 1h` replaces a schedule's rotation.

use std::time::Duration;

use pd_base::time::Timestamp;

use super::world::{START, World, layer, level};
use crate::command::desired::{Desired, DesiredMember, DesiredTeam};
use crate::command::{
    CommandOutput, CommandResult, IncidentChange, Operation, PolicyChange, ServiceChange, StatusChange,
};
use crate::decide::input::Input;
use crate::event::EventAction;
use crate::fact::Fact;
use crate::id::IncidentNumber;
use crate::incident::{NotifyOutcome, PageId};
use crate::notification::id::NotificationId;
use crate::notification::notice::Notice;
use crate::notification::purpose::Purpose;
use crate::notify;
use crate::on_call::policy::Strategy;
use crate::on_call::schedule::changes::{CalendarChange, NewOverride, ScheduleChange};
use crate::on_call::schedule::{LevelOnCall, OnCallSource};
use crate::service::support_hours::{Edge, ScheduledAction, SupportHours};
use crate::service::{HoursUrgency, UrgencyRule};
use crate::span::Span;
use crate::user::Urgency;
use crate::user::team::TeamRole;

/// Runs a scenario and checks its facts. `expected` has one line for each instant that produced facts. Indentation
/// is ignored.
#[track_caller]
pub(super) fn check(scenario: &str, expected: &str) {
    let (_, actual) = run(scenario);
    let lines =
        |text: &str| text.lines().map(str::trim).filter(|l| !l.is_empty()).map(str::to_owned).collect();
    let actual: Vec<String> = lines(&actual);
    let expected: Vec<String> = lines(expected);
    assert_eq!(actual, expected, "\nin: {scenario}\nhappened:\n{}\n", actual.join("\n"));
}

/// Runs a scenario, and returns the final world and a description of the facts.
pub(crate) fn run(scenario: &str) -> (World, String) {
    let mut world = World::new();
    let mut facts = Vec::new();
    for step in scenario.split(';').map(str::trim).filter(|step| !step.is_empty()) {
        let (first, rest) = step.split_once(' ').unwrap_or((step, ""));
        let Some(at) = duration(first) else {
            set_up(&mut world, first, rest);
            continue;
        };
        if rest == "asleep" {
            // Jump to that time without processing the timers that fall due on the way.
            world.now = START.plus(at);
            let now = world.now;
            facts.extend(world.decide(&[]).into_iter().map(|fact| (now, fact)));
            continue;
        }
        facts.extend(world.wait_until(START.plus(at)));
        if let Some(step) = rest.strip_prefix("set ") {
            let (keyword, rest) = step.split_once(' ').unwrap_or((step, ""));
            let from = world.log.len();
            set_up(&mut world, keyword, rest);
            facts.extend_from_slice(&world.log[from..]);
            continue;
        }
        let batch: Vec<Input> = rest
            .split('+')
            .map(str::trim)
            .filter(|words| !words.is_empty())
            .flat_map(|words| input(&mut world, words))
            .collect();
        if !batch.is_empty() {
            let now = world.now;
            facts.extend(world.decide(&batch).into_iter().map(|fact| (now, fact)));
        }
    }
    let lines = describe(&world, &facts);
    (world, lines)
}

pub(crate) fn duration(text: &str) -> Option<Duration> {
    let number: u64 = text.get(..text.len().checked_sub(1)?)?.parse().ok()?;
    let unit = match text.chars().last()? {
        's' => 1,
        'm' => 60,
        'h' => 3600,
        _ => return None,
    };
    Some(Duration::from_secs(number * unit))
}

fn set_up(world: &mut World, keyword: &str, rest: &str) {
    let service =
        |change: ServiceChange| Operation::UpdateService { id: world.service, change: Box::new(change) };
    let operation = match keyword {
        "policy" => policy(world, rest),
        "silent" => return world.drop_contacts(rest),
        "schedule" => return schedule(world, rest),
        "team" => return team(world, rest),
        "turns" => replace_rotation(world, rest),
        "override" | "away" => return temporary_change(world, keyword, rest),
        "ack-timeout" => service(ServiceChange {
            acknowledgement_timeout: Some(duration(rest)),
            ..ServiceChange::default()
        }),
        "auto-resolve" => {
            service(ServiceChange { auto_resolve_timeout: Some(duration(rest)), ..ServiceChange::default() })
        }
        "reminders" => {
            service(ServiceChange { reminder_interval: Some(duration(rest)), ..ServiceChange::default() })
        }
        "reopen" => {
            service(ServiceChange { reopen_within: Some(duration(rest)), ..ServiceChange::default() })
        }
        "hand-over" => service(ServiceChange { hand_over: Some(true), ..ServiceChange::default() }),
        "hours" => service(hours(rest)),
        "disabled" => service(ServiceChange { disabled: Some(true), ..ServiceChange::default() }),
        other => return super::script_steps::set_up(world, other, rest),
    };
    let verdict = world.submit(None, operation);
    assert!(matches!(verdict, CommandResult::Done(_)), "{verdict:?}");
}

/// Parses support hours such as `9 17`. Incidents are high urgency from 09:00 to 17:00 Berlin time every day, and
/// low urgency otherwise. Open incidents are raised to high urgency at 09:00.
fn hours(text: &str) -> ServiceChange {
    let (start, end) = text.split_once(' ').unwrap();
    let hour = |text: &str| text.parse::<u32>().unwrap() * 3600;
    ServiceChange {
        urgency_rule: Some(UrgencyRule::SupportHours {
            during: HoursUrgency::High,
            outside: HoursUrgency::Low,
        }),
        support_hours: Some(Some(SupportHours {
            time_zone: "Europe/Berlin".into(),
            days: (1..=7).collect(),
            start: hour(start),
            end: hour(end),
        })),
        scheduled_actions: Some(vec![ScheduledAction { at: Edge::Start, to: Urgency::High }]),
        ..ServiceChange::default()
    }
}

/// Parses an escalation policy such as `ann,bob 10m / nobody 5m x2`.
fn policy(world: &World, text: &str) -> Operation {
    let (levels, loops) = text.split_once(" x").unwrap_or((text, "0"));
    let rule = |text: &str| {
        let (users, delay) = text.trim().split_once(' ').unwrap();
        let mut rule = level(0, &[]);
        rule.delay = duration(delay).unwrap();
        rule.strategy = match users.strip_prefix("rr:") {
            Some(_) => Strategy::RoundRobin,
            None => Strategy::AssignToEveryone,
        };
        let users = users.strip_prefix("rr:").unwrap_or(users);
        rule.targets = users.split(',').map(|user| target(world, user)).collect();
        rule
    };
    let rules = levels.split('/').map(rule).collect();
    let num_loops = Some(loops.parse().unwrap());
    let change = PolicyChange { rules: Some(rules), num_loops, ..PolicyChange::default() };
    Operation::UpdatePolicy { id: world.policy, change: Box::new(change) }
}

fn target(world: &World, name: &str) -> crate::on_call::policy::Target {
    use crate::on_call::policy::Target;
    match name {
        "nobody" => Target::Schedule(world.schedule_id("nobody")),
        name if name.starts_with('+') => Target::Team(world.team_id(&name[1..])),
        name => match name.strip_prefix('@') {
            Some(schedule) => Target::Schedule(world.schedule_id(schedule)),
            None => Target::User(world.user(name)),
        },
    }
}

/// Creates a team, or replaces its members, from text such as `ops ann,bob,~cid`. A `~` marks an observer.
fn team(world: &mut World, text: &str) {
    let (name, members) = text.split_once(' ').unwrap_or((text, ""));
    let member = |name: &str| DesiredMember {
        user: format!("{}@example.org", name.trim_start_matches('~')).into(),
        role: if name.starts_with('~') { TeamRole::Observer } else { TeamRole::Responder },
    };
    let members = Some(members.split_terminator(',').map(member).collect());
    let team = DesiredTeam {
        name: name.into(),
        default_role: None,
        description: None,
        members,
        test_before_shift: None,
    };
    world.accepts(None, Operation::Configure(vec![Desired::Team(Box::new(team))]));
}

/// Creates a schedule from text such as `ops ann,bob 1h`.
fn schedule(world: &mut World, text: &str) {
    let words: Vec<&str> = text.split(' ').collect();
    let users: Vec<_> = words[1].split(',').map(|name| world.user(name)).collect();
    world.schedule(words[0], vec![layer(&users, duration(words[2]).unwrap())]);
}

/// Returns the operation that replaces a schedule's rotation, from text such as `ops bob,ann 1h`.
fn replace_rotation(world: &World, text: &str) -> Operation {
    let words: Vec<&str> = text.split(' ').collect();
    let users: Vec<_> = words[1].split(',').map(|name| world.user(name)).collect();
    let layers = Some(vec![layer(&users, duration(words[2]).unwrap())]);
    let change = ScheduleChange { layers, ..ScheduleChange::default() };
    Operation::UpdateSchedule { id: world.schedule_id(words[0]), change: Box::new(change) }
}

/// Creates an override (`ops cid 10m 20m`) or time off (`ann 10m 20m`). Both times are relative to the start of the
/// scenario.
fn temporary_change(world: &mut World, keyword: &str, text: &str) {
    let words: Vec<&str> = text.split(' ').collect();
    let at = |word: &str| START.plus(duration(word).unwrap());
    if keyword == "override" {
        let new = NewOverride { user: world.user(words[1]), start: at(words[2]), end: at(words[3]) };
        world.create(Operation::CreateOverride { schedule: world.schedule_id(words[0]), new });
    } else {
        let change = CalendarChange {
            url: None,
            filter: None,
            user_absences: Vec::new(),
            name: Some("leave".into()),
            users: Some(vec![world.user(words[0])]),
            absences: Some(vec![Span { start: at(words[1]), end: at(words[2]) }]),
        };
        world.create(Operation::CreateCalendar(Box::new(change)));
    }
}

fn input(world: &mut World, words: &str) -> Vec<Input> {
    let words: Vec<&str> = words.split_whitespace().collect();
    let option = |name: &str| words.iter().find_map(|word| word.strip_prefix(name)?.strip_prefix('='));
    let action = match words[0] {
        "trigger" => EventAction::Trigger,
        "ack" => EventAction::Acknowledge,
        "resolve" => EventAction::Resolve,
        "ping" => return vec![super::script_steps::ping(world, &words[1..])],
        "restart" => return vec![super::script_steps::restart(world)],
        "outage" | "rejected" => return vec![super::script_steps::activity(world, &words)],
        "page" => return page(world, words[1].parse().unwrap(), words[2]),
        "undelivered" => return vec![super::script_steps::undelivered(world, words[1].parse().unwrap())],
        user => return vec![command(world, user, &words[1..])],
    };
    let intake = option("door").map_or(1, |intake| intake.parse().unwrap());
    let late = option("late").map_or(Duration::ZERO, |late| duration(late).unwrap());
    let mut input = world.event(action, words[1], intake, late);
    super::script_steps::set_event_fields(&mut input, &words[2..]);
    vec![input]
}

pub(super) fn change(number: u64) -> IncidentChange {
    IncidentChange::of(IncidentNumber::new(number))
}

fn command(world: &mut World, user: &str, words: &[&str]) -> Input {
    if let Some(operation) = other_operation(world, words) {
        return world.command(Some(user), operation);
    }
    let mut change = change(words[1].parse().unwrap());
    match words[0] {
        "ack" => change.status = Some(StatusChange::Acknowledged),
        "unack" => change.status = Some(StatusChange::Triggered),
        "resolve" => change.status = Some(StatusChange::Resolved),
        "level" => change.escalation_level = Some(words[2].parse().unwrap()),
        "assign" => change.assignees = Some(words[2].split(',').map(|name| world.user(name)).collect()),
        "urgency" => {
            change.urgency = Some(if words[2] == "high" { Urgency::High } else { Urgency::Low });
        }
        other => panic!("unknown command {other}"),
    }
    world.command(Some(user), Operation::UpdateIncidents(vec![change]))
}

/// Parses the commands that are not incident updates: `snooze 1,2 1h`, `merge 1 2,3`, `ask 1 bob,cid`, `join 1`,
/// `decline 1`, `cancel 1`, `subscribe 1 bob`, `tell 1 soon`, `cover`, `uncover` and `undo`.
///
/// `cover ops cid 5m 20m` creates an override, with times relative to the start of the scenario. `uncover ops 1`
/// deletes the schedule's first override.
fn other_operation(world: &World, words: &[&str]) -> Option<Operation> {
    let incident = IncidentNumber::new(words.get(1).and_then(|word| word.parse().ok()).unwrap_or(0));
    let numbers = |text: &str| text.split(',').map(|n| IncidentNumber::new(n.parse().unwrap())).collect();
    let users = |text: &str| text.split(',').map(|name| world.user(name)).collect();
    Some(match words[0] {
        "snooze" => Operation::Snooze {
            incidents: numbers(words[1]),
            duration: duration(words[2]).unwrap(),
            if_open: false,
        },
        "merge" => Operation::Merge { into: incident, sources: numbers(words[2]) },
        "ask" => Operation::RequestResponders {
            incident,
            message: "help".into(),
            users: users(words[2]),
            policies: vec![],
        },
        "join" => Operation::ReplyToRequest { incident, joined: true },
        "decline" => Operation::ReplyToRequest { incident, joined: false },
        "cancel" => Operation::CancelResponders { incident, users: vec![] },
        "subscribe" => Operation::ChangeSubscribers { incident, add: users(words[2]), remove: vec![] },
        "tell" => Operation::UpdateStatus { incident, subject: "".into(), message: words[2].into() },
        "cover" => {
            let at = |word: &str| START.plus(duration(word).unwrap());
            let new = NewOverride { user: world.user(words[2]), start: at(words[3]), end: at(words[4]) };
            Operation::CreateOverride { schedule: world.schedule_id(words[1]), new }
        }
        "uncover" => {
            let schedule = world.schedule_id(words[1]);
            let position: usize = words[2].parse().unwrap();
            Operation::DeleteOverride {
                schedule,
                id: world.state.schedules[&schedule].overrides[position - 1].id,
            }
        }
        "undo" => Operation::Undo,
        _ => return None,
    })
}

/// Returns the facts that the notify stage emits when a page with one notification completes.
fn page(world: &World, n: u64, outcome_name: &str) -> Vec<Input> {
    let page = PageId::new(0, n);
    let is_requested_page = |page: &crate::incident::LevelPage| page.id.n() == n;
    let incident = world.state.incidents.values().find_map(|incident| {
        Some((incident.number, incident.escalation.pages.iter().find(|p| is_requested_page(p))?.user))
    });
    let (number, user) = incident.unwrap_or_else(|| panic!("no page {n}"));
    let method = world.state.users[&user].contact_methods[0].clone();
    let outcome = match outcome_name {
        "reached" => NotifyOutcome::Sent { receipt: "ok".into() },
        "failed" => NotifyOutcome::Failed { reason: "no".into() },
        "unknown" => NotifyOutcome::Unknown { reason: "hm".into() },
        other => panic!("unknown fate {other}"),
    };
    let reached = outcome_name == "reached";
    let unknown = outcome_name == "unknown";
    let at = world.now;
    vec![
        Input::Notify(notify::Fact::NotificationEnded {
            id: NotificationId::new(page, 0),
            number: Some(number),
            recipient: user.into(),
            channel: method.channel,
            contact_method: method.id,
            outcome,
            at,
            informs: false,
        }),
        Input::Notify(notify::Fact::PageSettled {
            number: Some(number),
            page,
            reached,
            unknown,
            purpose: Purpose::Triggered,
            at,
        }),
    ]
}

pub(super) fn describe(world: &World, facts: &[(Timestamp, Fact)]) -> String {
    let mut lines: Vec<(Timestamp, Vec<String>)> = Vec::new();
    for (at, fact) in facts {
        let Some(description) = describe_fact(world, fact) else { continue };
        match lines.last_mut().filter(|(last, _)| last == at) {
            Some((_, line)) => line.push(description),
            None => lines.push((*at, vec![description])),
        }
    }
    let line = |(at, descriptions): &(Timestamp, Vec<String>)| {
        format!("{}: {}", since_start(*at), descriptions.join(", "))
    };
    lines.iter().map(line).collect::<Vec<_>>().join("\n")
}

pub(crate) fn since_start(at: Timestamp) -> String {
    let seconds = at.since(START).as_secs();
    if seconds.is_multiple_of(60) { format!("{}m", seconds / 60) } else { format!("{seconds}s") }
}

fn describe_fact(world: &World, fact: &Fact) -> Option<String> {
    let names = |users: &[crate::id::UserId]| {
        let names: Vec<_> = users.iter().map(|user| world.name(*user)).collect();
        if names.is_empty() { "nobody".to_owned() } else { names.join("+") }
    };
    Some(match fact {
        Fact::IncidentOpened(opened) => format!("{:?} opened", opened.number),
        Fact::AlertRepeated { number, count, .. } => format!("{number:?} repeated {count}"),
        Fact::AlertResolved { number, .. } => format!("{number:?} alert over"),
        Fact::IncidentAcknowledged { number, .. } => format!("{number:?} acknowledged"),
        Fact::IncidentUnacknowledged { number, .. } => format!("{number:?} triggered again"),
        Fact::IncidentResolved { number, reason, .. } => format!("{number:?} resolved ({reason:?})"),
        Fact::LevelEntered { number, level, round: 0, users, on_call, .. } => {
            format!("{number:?} level {level} {}{}", names(users), describe_on_call(world, on_call))
        }
        Fact::LevelEntered { number, level, round, users, on_call, .. } => {
            format!(
                "{number:?} level {level} round {round} {}{}",
                names(users),
                describe_on_call(world, on_call)
            )
        }
        Fact::EscalationExhausted { number, .. } => format!("{number:?} exhausted"),
        Fact::FallbackPaged { number, user, .. } => format!("{number:?} last resort {}", world.name(*user)),
        Fact::UserPaged(paged) => {
            let again = if paged.may_repeat { " (maybe again)" } else { "" };
            let low = if paged.urgency == Urgency::Low && !matches!(paged.purpose, Purpose::Notice(_)) {
                " (low)"
            } else {
                ""
            };
            let verb = match paged.purpose {
                Purpose::Responder => "ask",
                Purpose::Reminder => "remind",
                Purpose::StatusUpdate { .. } => "tell",
                Purpose::Notice(Notice::ShiftGained(_)) => "shift to",
                Purpose::Notice(Notice::ShiftLost(_)) => "shift from",
                Purpose::Notice(Notice::Handoff { .. }) => "handoff to",
                _ => "page",
            };
            format!("{verb} {}{low}{again}", world.name(paged.recipient.assume_user()))
        }
        Fact::IncidentSnoozed { number, until, .. } => {
            format!("{number:?} snoozed until {}", since_start(*until))
        }
        Fact::IncidentReopened { number, .. } => format!("{number:?} reopened"),
        Fact::AlertsMoved { from, to, .. } => format!("alerts of {from:?} go to {to:?}"),
        Fact::AlertsReturned { from, to, .. } => format!("alerts go back from {from:?} to {to:?}"),
        Fact::IncidentRestored { number, .. } => format!("{number:?} as before"),
        Fact::PagesRecalled { number, .. } => format!("pages of {number:?} called back"),
        Fact::UrgencyChanged { number, urgency, .. } => format!("{number:?} is {}", urgency.as_str()),
        Fact::ResponderReplied { user, reply, .. } => format!("{} {}", world.name(*user), reply.as_str()),
        Fact::CommandJudged { verdict: CommandResult::Done(CommandOutput::Undone(undone)), .. }
            if !undone.left.is_empty() =>
        {
            format!("left {:?}", undone.left.iter().map(|left| left.number).collect::<Vec<_>>())
        }
        Fact::NobodyReached { number, level, reason, .. } => format!("{number:?} level {level}: {reason:?}"),
        Fact::CloseRemembered(close) => format!("close of {} remembered", close.dedup_key),
        Fact::IncidentAssigned { number, users, .. } => format!("{number:?} assigned to {}", names(users)),
        Fact::CommandJudged { verdict: CommandResult::Rejected(rejection), .. } => {
            format!("rejected: {rejection}")
        }
        Fact::InputQuarantined { .. } => "quarantined".to_owned(),
        other => return super::script_facts::fact(world, other),
    })
}

/// Formats the on-call users for a level, as in ` (ann by ops; bob by override of b for cid; nobody by c)`. Omits
/// the schedule named `nobody`.
fn describe_on_call(world: &World, on_call: &LevelOnCall) -> String {
    let name = |id| world.schedules.iter().find(|(_, known)| *known == id).map_or("?", |(name, _)| name);
    let found = on_call.found.iter().map(|found| {
        let by = if matches!(found.on_call.by, OnCallSource::Override(_)) { "override of " } else { "" };
        let instead = found.on_call.instead_of.map(|user| format!(" for {}", world.name(user)));
        let who = world.name(found.on_call.user);
        let schedule = name(found.schedule);
        format!("{who} by {by}{schedule}{}", instead.unwrap_or_default())
    });
    let gaps = on_call.gaps.iter().map(|id| name(*id)).filter(|name| *name != "nobody");
    let parts: Vec<_> = found.chain(gaps.map(|name| format!("nobody by {name}"))).collect();
    if parts.is_empty() { String::new() } else { format!(" ({})", parts.join("; ")) }
}
