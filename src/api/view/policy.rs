//! The API representation of escalation policies and on-call entries.

use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use pd_base::zone::Zone;
use pd_domain::id::{ObjectId, PolicyId};
use pd_domain::on_call::policy::{EscalationPolicy, EscalationRule, Target};
use pd_domain::query::on_call::OnCallEntry;
use pd_wire::rest::escalation_policy as wire;
use pd_wire::rest::oncall::Oncall;
use pd_wire::rest::reference::{Linked, Reference};

use super::View;

impl View<'_> {
    /// Returns the full policy if `include[]` contains `include`, and a reference otherwise.
    pub(crate) fn policy_link(&self, id: PolicyId, include: &str) -> Linked<wire::EscalationPolicy> {
        self.linked(id, &[include], |policy| self.policy_bare(policy))
    }

    /// Renders a policy, including the services that use it.
    pub(crate) fn policy(&self, policy: &EscalationPolicy) -> wire::EscalationPolicy {
        let referrers = self.state.services.referrers(policy.id);
        let services = referrers.map(|service| self.service_link(service.id, "services")).collect();
        wire::EscalationPolicy { services, ..self.policy_bare(policy) }
    }

    /// Renders a policy without its services. This form is used when a service embeds its policy, to avoid infinite
    /// recursion.
    fn policy_bare(&self, policy: &EscalationPolicy) -> wire::EscalationPolicy {
        let hand_off = if policy.hand_off_always { "always" } else { "if_has_services" };
        wire::EscalationPolicy {
            head: self.head(policy),
            name: policy.name.to_string(),
            description: policy.description.as_deref().map(str::to_owned),
            num_loops: policy.num_loops,
            on_call_handoff_notifications: hand_off.to_owned(),
            escalation_rules: policy.rules.iter().map(|rule| self.escalation_rule(rule)).collect(),
            services: Vec::new(),
            teams: self.teams_of(policy.id),
        }
    }

    fn escalation_rule(&self, rule: &EscalationRule) -> wire::EscalationRule {
        let strategies = self.query.includes("escalation_rule_assignment_strategies");
        wire::EscalationRule {
            id: rule.id.to_string(),
            escalation_delay_in_minutes: rule.delay.as_secs().div_ceil(60),
            escalation_delay_in_seconds: Some(rule.delay.as_secs()),
            targets: rule.targets.iter().map(|target| self.target(*target)).collect(),
            channels: rule.channels.iter().map(|id| self.team_channel_reference(*id)).collect(),
            escalation_rule_assignment_strategy: strategies
                .then(|| wire::AssignmentStrategy { kind: rule.strategy.as_str().to_owned() }),
        }
    }

    pub(crate) fn team_channel_reference(&self, id: ObjectId) -> Reference {
        let name = self.state.team_channels.get(&id).map_or("", |team| &team.name);
        let head = self.head_in(Kind::TeamChannel.names(), id, name);
        Reference { kind: format!("{}_reference", head.kind), html_url: None, ..head }
    }

    fn target(&self, target: Target) -> wire::TargetLink {
        match target {
            Target::User(id) => match self.user_link(id, &["targets"]) {
                Linked::Object(user) => wire::TargetLink::User(user),
                Linked::Reference(reference) => wire::TargetLink::Reference(reference),
            },
            Target::Schedule(id) => match self.schedule_link(id, "targets") {
                Linked::Object(schedule) => wire::TargetLink::Schedule(schedule),
                Linked::Reference(reference) => wire::TargetLink::Reference(reference),
            },
            Target::Team(id) => wire::TargetLink::Reference(self.reference(id)),
        }
    }

    /// Renders an on-call entry. Times are in `zone`, or in the schedule's time zone by default.
    pub(crate) fn oncall(&self, entry: &OnCallEntry, zone: Option<&Zone>) -> Oncall {
        let shift = entry.shift.map(|(id, span)| {
            let schedule_zone = || {
                self.state
                    .schedules
                    .get(&id)
                    .map_or_else(Zone::utc, |schedule| Zone::named_or_utc(&schedule.time_zone))
            };
            let zone = zone.cloned().unwrap_or_else(schedule_zone);
            let end = (span.end < Timestamp::MAX).then(|| zone.to_iso(span.end));
            (self.schedule_link(id, "schedules"), zone.to_iso(span.start), end)
        });
        let (schedule, start, end) = match shift {
            Some((schedule, start, end)) => (Some(schedule), Some(start), end),
            None => (None, None, None),
        };
        Oncall {
            escalation_policy: self.policy_link(entry.policy, "escalation_policies"),
            escalation_level: entry.level,
            schedule,
            user: self.user_link(entry.user, &["users"]),
            start,
            end,
        }
    }
}
