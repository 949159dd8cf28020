//! The commands that a manager of another team tries.

use std::time::Duration;

use pd_base::kind::Kind;

use super::{levels, update_team};
use crate::command::desired::{Deletion, Desired};
use crate::command::{IncidentChange, NewIncident, Operation, PolicyChange, ServiceChange, StatusChange};
use crate::decide::tests::script_steps::{rule, service_id};
use crate::decide::tests::world::{World, hours, key, layer};
use crate::event::DedupKey;
use crate::event::expression::Condition;
use crate::event::rule::{Rule, RuleScope};
use crate::id::{IncidentNumber, ObjectId, ServiceId};
use crate::on_call::cover::Offer;
use crate::on_call::policy::Target;
use crate::on_call::schedule::changes::{CalendarChange, NewOverride, ScheduleChange};
use crate::service::heartbeat::HeartbeatChange;
use crate::service::maintenance::WindowChange;
use crate::user::team::{Member, TeamChange, TeamRole};

/// The title of the incidents that the outsider opens.
pub(super) const TITLE: &str = "opened by the outsider";
/// The kinds of steps that, with their first choices, change an unprotected team's pages without any preparation.
pub(super) const DIRECT_KINDS: u8 = 25;
pub(super) const KINDS: u8 = 39;

#[derive(Clone, Copy, Debug)]
pub(super) struct Step {
    pub(super) kind: u8,
    /// Select the objects and values that the command uses.
    pub(super) choices: [u8; 3],
}

impl Step {
    fn pick<T: Copy>(self, choice: usize, options: &[T]) -> T {
        options[usize::from(self.choices[choice]) % options.len()]
    }

    pub(super) fn operation(self, world: &World) -> Operation {
        let state = &world.state;
        let mal = world.user("mal");
        let user = world.user(self.pick(1, &["dan", "ann", "bob", "cid", "mal"]));
        let service = service_id(world, self.pick(0, &["web", "infra"]));
        let schedule = world.schedule_id(self.pick(0, &["shared", "primary", "other"]));
        let policies: Vec<_> = state.policies.by_age().collect();
        let policy = self.pick(0, &[world.policy, self.pick(2, &policies)]);
        let team = state.teams.with_name(self.pick(1, &["backup", "payments", "platform"])).next();
        let team = team.map_or(ObjectId::FIRST.into(), |team| team.id);
        let heartbeat = state.heartbeats.keys().next().copied().unwrap_or(ObjectId::FIRST.into());
        let incident = IncidentNumber::new(self.pick(0, &[1, 2, 3]));
        let flag = self.pick(2, &[false, true]);
        let span = hours(0, 8);
        let takeover = NewOverride { user: mal, start: span.start, end: span.end };
        let action =
            self.pick(1, &["drop", "suppress", "pause 1h", "route infra", "set dedup_key=same", "stop"]);
        let new_rule = rule(world, &format!("rule {} then {action}", self.choices[2]));
        let window = WindowChange { end: Some(span.end), ..WindowChange::default() };
        let page = NewIncident { assignees: vec![mal], ..page(service) };
        let status = self.pick(1, &[StatusChange::Acknowledged, StatusChange::Resolved]);
        let respond = Operation::UpdateIncidents(vec![IncidentChange {
            status: Some(status),
            ..IncidentChange::of(incident)
        }]);
        let update_service = |change| Operation::UpdateService { id: service, change: Box::new(change) };
        let update_policy = |change| Operation::UpdatePolicy { id: policy, change: Box::new(change) };
        let update_schedule = |change| Operation::UpdateSchedule { id: schedule, change: Box::new(change) };
        let set_global =
            |parts: &[&[Rule]]| Operation::SetRules { scope: RuleScope::Global, rules: parts.concat() };
        match self.kind {
            0 => respond,
            1 => Operation::Answer {
                contact_method: state.users[&mal].contact_methods[0].id,
                incidents: vec![incident],
                operations: vec![respond],
            },
            2 => Operation::UpdateIncidents(vec![IncidentChange {
                assignees: Some(vec![user]),
                ..IncidentChange::of(incident)
            }]),
            3 => Operation::Snooze {
                incidents: vec![incident],
                duration: Duration::from_hours(1),
                if_open: flag,
            },
            4 => Operation::ResolveAlerts { incident, alerts: vec![0] },
            5 => Operation::RequestResponders {
                incident,
                message: "help".into(),
                users: vec![user],
                policies: Vec::new(),
            },
            6 => update_service(ServiceChange { disabled: Some(true), ..Default::default() }),
            7 => update_service(ServiceChange {
                escalation_policy: Some(self.pick(1, &policies)),
                ..Default::default()
            }),
            8 => Operation::DeleteIntegration { service, id: state.routing_keys[&key()].1 },
            9 => Operation::SetRules { scope: RuleScope::Service(service), rules: vec![new_rule] },
            10 => set_global(&[state.global_rules(), &[Rule { include_protected_teams: flag, ..new_rule }]]),
            11 => set_global(&[&[new_rule], state.global_rules()]),
            12 => set_global(&[]),
            13 => Operation::CreateWindow(Box::new(WindowChange { services: Some(vec![service]), ..window })),
            14 => Operation::CreateWindow(Box::new(WindowChange {
                condition: Some(Some(Condition::new("dedup_key != ''"))),
                include_protected_teams: Some(flag),
                ..window
            })),
            15 => update_policy(PolicyChange { rules: levels(&[Target::User(user)]), ..Default::default() }),
            16 => update_schedule(ScheduleChange {
                layers: Some(vec![layer(&[mal], Duration::from_hours(24))]),
                ..Default::default()
            }),
            17 => Operation::CreateOverride { schedule, new: takeover },
            18 => Operation::ImportOverride { schedule, new: takeover },
            19 => Operation::SwapTurns { schedule, overrides: vec![takeover] },
            20 => Operation::GoAway { user: world.user(self.pick(1, &["bob", "cid", "mal"])), span },
            21 => update_team(
                team,
                TeamChange {
                    join: Some(Member { user: mal, role: TeamRole::Manager }),
                    ..Default::default()
                },
            ),
            22 => Operation::UpdateHeartbeat {
                id: heartbeat,
                change: Box::new(HeartbeatChange { paused: Some(true), ..Default::default() }),
            },
            23 => Operation::CreateIncident(Box::new(NewIncident {
                incident_key: Some(DedupKey::for_heartbeat(heartbeat)),
                ..page
            })),
            // A policy makes two schedules peers, which affects the choice of stand-ins.
            24 => Operation::CreatePolicy(Box::new(PolicyChange {
                name: Some("peers".into()),
                rules: levels(&["primary", "other"].map(|name| Target::Schedule(world.schedule_id(name)))),
                ..Default::default()
            })),
            25 => Operation::SendPage(Box::new(page)),
            26 => {
                Operation::Merge { into: IncidentNumber::new(self.pick(1, &[2, 1])), sources: vec![incident] }
            }
            27 => Operation::Undo,
            28 => {
                update_team(team, TeamChange { default_role: Some(TeamRole::Manager), ..Default::default() })
            }
            29 => update_team(team, TeamChange { policy: Some((policy, flag)), ..Default::default() }),
            30 => update_policy(PolicyChange { teams: Some(vec![team]), ..Default::default() }),
            31 => update_schedule(ScheduleChange { teams: Some(vec![team]), ..Default::default() }),
            32 => Operation::DeleteTeam { id: team },
            33 => Operation::DeleteService { id: service },
            34 => Operation::CreateCalendar(Box::new(CalendarChange {
                name: Some("leave".into()),
                users: Some(vec![mal, user]),
                absences: Some(vec![span]),
                ..Default::default()
            })),
            35 => Operation::AskForCover(Box::new(Offer {
                schedule,
                user,
                shifts: vec![span],
                asked: vec![mal],
                note: "".into(),
            })),
            36 => Operation::AcceptCover { number: 1 },
            37 => Operation::Configure(vec![Desired::Shifts {
                schedule: "primary".into(),
                range: span,
                shifts: vec![takeover],
            }]),
            _ => Operation::Configure(vec![
                Desired::Renamed(Kind::Service, service.object_id(), "renamed".into()),
                Desired::Gone(Deletion::Heartbeat(heartbeat)),
            ]),
        }
    }
}

pub(super) fn page(service: ServiceId) -> NewIncident {
    NewIncident {
        title: TITLE.into(),
        service,
        urgency: None,
        priority: None,
        details: None,
        incident_key: None,
        assignees: Vec::new(),
        policy: None,
        conference_bridge: None,
    }
}
