//! Checks that every policy reaches someone throughout a future time range, for both urgencies.
//!
//! Escalation skips a level that cannot notify anyone, so a policy reaches someone at a given instant if any of its
//! levels does. The on-call users change only at schedule boundaries, so the check compares whole intervals instead
//! of sampling.
//!
//! Each cause is reported once, where it has the most impact. For example, a gap that leaves a whole policy
//! uncovered is reported for the policy, but not for its levels or the schedule.

use std::borrow::Cow;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use pd_base::time::Timestamp;

use super::conflicts::{Conflict, by_conflict, double_bookings};
use super::level::{self, RenderedSchedules, UnreachableCause};
use crate::id::{LayerId, PolicyId, ScheduleId, ServiceId, UserId};
use crate::on_call::policy::{EscalationPolicy, EscalationRule, Target};
use crate::query::reachability::{Reachability, reachability};
use crate::service::Service;
use crate::span::{Span, merge_spans, minus};
use crate::state::State;
use crate::user::{Channel, Urgency};

pub use super::level::{RenderedSchedules as Rendered, UnreachableCause as Why};

/// How far in advance to warn that a schedule without layers will run out of overrides. This applies even if the
/// checked range is shorter.
const RUN_OUT_NOTICE: Duration = Duration::from_secs(8 * 7 * 24 * 60 * 60);

/// A problem or an informational note found by the check.
#[derive(Clone, PartialEq, Debug)]
pub struct Finding {
    pub kind: FindingKind,
    /// The incident urgencies that the finding applies to.
    pub urgencies: Vec<Urgency>,
    /// When the finding applies, in chronological order. Empty if it applies at all times.
    pub spans: Vec<Span>,
    /// The zone in which to show `spans`.
    pub time_zone: Arc<str>,
}

impl Finding {
    /// Whether this finding means that someone would not be reached. All other findings are only informational.
    pub fn is_problem(&self) -> bool {
        match &self.kind {
            FindingKind::PolicyReachesNobody { .. }
            | FindingKind::PolicyWithoutLevel { .. }
            | FindingKind::ServiceReachesNobody { .. }
            | FindingKind::LastResortUnreachable { .. } => true,
            FindingKind::LevelReachesNobody { .. } => self.spans.is_empty(),
            FindingKind::UserUnreachable { on_call, .. } => *on_call,
            FindingKind::ScheduleGap { .. }
            | FindingKind::OverridesRunOut { .. }
            | FindingKind::LayerAbsent { .. }
            | FindingKind::ShiftConflict { .. }
            | FindingKind::UserWithoutRule { .. }
            | FindingKind::ServiceWithoutSource { .. } => false,
        }
    }
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum FindingKind {
    /// No level of the policy reaches anyone.
    PolicyReachesNobody {
        policy: PolicyId,
        /// The services that use the policy.
        services: Vec<ServiceId>,
        why: Vec<UnreachableCause>,
    },
    PolicyWithoutLevel {
        policy: PolicyId,
    },
    /// The service's policy has no levels or does not exist.
    ServiceReachesNobody {
        service: ServiceId,
        policy: PolicyId,
    },
    /// Incidents on the service can only be opened manually, because it has no integration or heartbeat and no
    /// event rule routes to it.
    ServiceWithoutSource {
        service: ServiceId,
    },
    /// A level reaches no one, although other levels of its policy do.
    LevelReachesNobody {
        policy: PolicyId,
        /// The 1-based level.
        level: usize,
        why: Vec<UnreachableCause>,
    },
    /// Nobody is on call in a schedule that policies use.
    ScheduleGap {
        schedule: ScheduleId,
        /// The policies that use the schedule.
        policies: Vec<PolicyId>,
    },
    /// A schedule that a policy uses is about to run out of overrides and has no layers to fall back on. This can
    /// happen after an import.
    OverridesRunOut {
        schedule: ScheduleId,
        at: Timestamp,
    },
    /// All users in a layer are absent at the same time.
    LayerAbsent {
        schedule: ScheduleId,
        layer: LayerId,
        /// Who is on call instead.
        stand_in: UserId,
        /// Whether the stand-in is also absent.
        is_stand_in_absent: bool,
    },
    /// A user is on call during their time off, or is on call for two levels of the same policy.
    ShiftConflict {
        schedule: ScheduleId,
        conflict: Conflict,
    },
    /// The user cannot be reached by a page.
    UserUnreachable {
        user: UserId,
        why: Reachability,
        /// Whether any policy has the user on call during the range.
        on_call: bool,
    },
    /// An on-call user has no notification rule for this urgency, so their first contact method is used
    /// immediately.
    UserWithoutRule {
        user: UserId,
        /// The channel of that contact method.
        uses: Channel,
    },
    /// The last-resort user cannot be reached.
    LastResortUnreachable {
        /// The last-resort user, or `None` if there is none.
        user: Option<UserId>,
    },
}

/// Returns the schedules that policies use. Render them before calling [`check`].
pub fn schedules_in_use(state: &State) -> BTreeSet<ScheduleId> {
    let targets = state.policies.values().flat_map(|policy| &policy.rules).flat_map(|rule| &rule.targets);
    targets.filter_map(Target::schedule).filter(|id| state.schedules.contains_key(id)).collect()
}

/// Returns all findings in the range that `shifts` covers, assuming that messages can be sent on `channels`.
/// Problems come before informational findings. Within each group, findings are ordered by subject: policies,
/// services, last resort, levels, users and schedules.
pub fn check(state: &State, shifts: &RenderedSchedules, channels: &BTreeSet<Channel>) -> Vec<Finding> {
    let all = Urgency::BOTH.map(|urgency| {
        let users = state.users.iter().map(|(id, user)| (*id, reachability(user, urgency, channels)));
        Checker { state, shifts, urgency, reaches: users.collect(), found: Vec::new() }.run()
    });
    let mut found: Vec<Finding> = Vec::new();
    let mut positions: BTreeMap<(FindingKind, Vec<Span>), usize> = BTreeMap::new();
    for finding in all.into_iter().flatten() {
        match positions.entry((finding.kind.clone(), finding.spans.clone())) {
            Entry::Occupied(known) => found[*known.get()].urgencies.extend(finding.urgencies),
            Entry::Vacant(new) => {
                new.insert(found.len());
                found.push(finding);
            }
        }
    }
    let gaps = schedule_gaps(state, shifts, &found);
    found.extend(gaps);
    found.extend(overrides_running_out(state, shifts.range()));
    found.extend(services_without_source(state));
    found.extend(absent_layers(state, shifts));
    found.extend(shift_conflicts(state, shifts));
    found.sort_by_key(|finding| (!finding.is_problem(), rank(&finding.kind)));
    found
}

fn rank(kind: &FindingKind) -> u8 {
    match kind {
        FindingKind::PolicyReachesNobody { .. } | FindingKind::PolicyWithoutLevel { .. } => 0,
        FindingKind::ServiceReachesNobody { .. } => 1,
        FindingKind::LastResortUnreachable { .. } => 2,
        FindingKind::LevelReachesNobody { .. } => 3,
        FindingKind::UserUnreachable { .. } => 4,
        FindingKind::UserWithoutRule { .. } => 5,
        FindingKind::ScheduleGap { .. } | FindingKind::OverridesRunOut { .. } => 6,
        FindingKind::ServiceWithoutSource { .. } => 7,
        FindingKind::LayerAbsent { .. } | FindingKind::ShiftConflict { .. } => 8,
    }
}

/// Returns the gaps in schedules, except those already reported for the policies that use them.
fn schedule_gaps(state: &State, shifts: &RenderedSchedules, found: &[Finding]) -> Vec<Finding> {
    let reported = reported_gaps(shifts, found);
    let gap = |id: ScheduleId| {
        let gap = minus(&[shifts.range()], &shifts.staffed(state, id));
        let mut policies = Vec::new();
        let mut spans = Vec::new();
        for policy in state.policies.referrers(id) {
            let reported_spans = reported.get(&(policy.id, id)).cloned().unwrap_or_default();
            let unreported = minus(&gap, &merge_spans(reported_spans));
            if !unreported.is_empty() {
                policies.push(policy.id);
                spans.extend(unreported);
            }
        }
        (!spans.is_empty()).then(|| Finding {
            kind: FindingKind::ScheduleGap { schedule: id, policies },
            urgencies: Urgency::BOTH.to_vec(),
            spans: unless_always(merge_spans(spans), shifts),
            time_zone: zone(state, [&Target::Schedule(id)]),
        })
    };
    schedules_in_use(state).into_iter().filter_map(gap).collect()
}

fn overrides_running_out(state: &State, range: Span) -> Vec<Finding> {
    let finding = |id: ScheduleId| {
        let schedule = state.schedules.get(&id)?;
        let at = schedule.overrides.iter().map(|entry| entry.end).max()?;
        let has_layers = schedule.layers.iter().any(|layer| layer.end.is_none_or(|end| end > range.start));
        let is_soon = range.start < at && at <= range.end.max(range.start.plus(RUN_OUT_NOTICE));
        (is_soon && !has_layers).then(|| Finding {
            kind: FindingKind::OverridesRunOut { schedule: id, at },
            urgencies: Urgency::BOTH.to_vec(),
            spans: Vec::new(),
            time_zone: Arc::clone(&schedule.time_zone),
        })
    };
    schedules_in_use(state).into_iter().filter_map(finding).collect()
}

/// Returns, for each policy and schedule, the coverage gaps that a policy or level finding has already reported.
fn reported_gaps(
    shifts: &RenderedSchedules,
    found: &[Finding],
) -> BTreeMap<(PolicyId, ScheduleId), Vec<Span>> {
    let mut reported: BTreeMap<_, Vec<Span>> = BTreeMap::new();
    for finding in found {
        let (FindingKind::PolicyReachesNobody { policy, why, .. }
        | FindingKind::LevelReachesNobody { policy, why, .. }) = &finding.kind
        else {
            continue;
        };
        for cause in why {
            let UnreachableCause::NobodyOnCall(schedule) = cause else { continue };
            let spans = reported.entry((*policy, *schedule)).or_default();
            spans.extend(&finding.spans);
            if finding.spans.is_empty() {
                spans.push(shifts.range());
            }
        }
    }
    reported
}

/// Finds services that no event can reach.
fn services_without_source(state: &State) -> Vec<Finding> {
    let rules = state.global_rules();
    let mut with_source: BTreeSet<ServiceId> =
        rules.iter().filter(|rule| !rule.disabled).filter_map(|rule| rule.actions.route).collect();
    with_source.extend(state.heartbeats.values().map(|heartbeat| heartbeat.service));
    let has_no_source = |service: &&Arc<Service>| {
        !service.disabled && service.integrations.is_empty() && !with_source.contains(&service.id)
    };
    let finding = |service: &Arc<Service>| Finding {
        kind: FindingKind::ServiceWithoutSource { service: service.id },
        urgencies: Urgency::BOTH.to_vec(),
        spans: Vec::new(),
        time_zone: Arc::from("UTC"),
    };
    state.services.values().filter(has_no_source).map(finding).collect()
}

/// Finds layers whose users are all absent at the same time, with one finding per layer and stand-in.
fn absent_layers(state: &State, shifts: &RenderedSchedules) -> Vec<Finding> {
    let mut found: Vec<Finding> = Vec::new();
    for (schedule, absences) in shifts.absent() {
        // A layer belongs to one schedule, so only this schedule's findings need to be searched.
        let first = found.len();
        for absence in absences {
            let kind = FindingKind::LayerAbsent {
                schedule,
                layer: absence.layer,
                stand_in: absence.stand_in.user,
                is_stand_in_absent: absence.stand_in.although_absent,
            };
            match found[first..].iter_mut().find(|known| known.kind == kind) {
                Some(known) => known.spans.push(absence.span),
                None => found.push(Finding {
                    kind,
                    urgencies: Urgency::BOTH.to_vec(),
                    spans: vec![absence.span],
                    time_zone: zone(state, [&Target::Schedule(schedule)]),
                }),
            }
        }
    }
    found
}

/// Gaps and unreachable users are left to the other checks, which report them where they have the most impact.
fn shift_conflicts(state: &State, shifts: &RenderedSchedules) -> Vec<Finding> {
    let mut found = Vec::new();
    for schedule in schedules_in_use(state).iter().filter_map(|id| state.schedules.get(id)) {
        let shifts_of = |other| Some(Cow::Borrowed(shifts.of(other)));
        let bookings = double_bookings(state, schedule.id, shifts.range(), shifts.of(schedule.id), shifts_of);
        for (conflict, spans) in by_conflict(bookings) {
            // Both schedules have a conflict between two levels, so report it for only one of them.
            let is_mirrored = matches!(conflict, Conflict::TwoLevels { other, .. } if other <= schedule.id);
            if !is_mirrored {
                found.push(Finding {
                    kind: FindingKind::ShiftConflict { schedule: schedule.id, conflict },
                    urgencies: Urgency::BOTH.to_vec(),
                    spans: unless_always(spans, shifts),
                    time_zone: Arc::clone(&schedule.time_zone),
                });
            }
        }
    }
    found
}

/// Returns the time zone of the first schedule among `targets`, or UTC if there is none.
fn zone<'t>(state: &State, targets: impl IntoIterator<Item = &'t Target>) -> Arc<str> {
    let mut schedules =
        targets.into_iter().filter_map(Target::schedule).filter_map(|id| state.schedules.get(&id));
    schedules.next().map_or_else(|| Arc::from("UTC"), |schedule| Arc::clone(&schedule.time_zone))
}

/// Replaces spans that cover the whole range with an empty list, which means "at all times".
fn unless_always(spans: Vec<Span>, shifts: &RenderedSchedules) -> Vec<Span> {
    if spans == [shifts.range()] { Vec::new() } else { spans }
}

/// Runs the check for one urgency.
struct Checker<'a> {
    state: &'a State,
    shifts: &'a RenderedSchedules,
    urgency: Urgency,
    reaches: BTreeMap<UserId, Reachability>,
    found: Vec<Finding>,
}

impl Checker<'_> {
    fn run(mut self) -> Vec<Finding> {
        let mut services: BTreeMap<PolicyId, Vec<ServiceId>> = BTreeMap::new();
        for service in self.state.services.values().filter(|service| !service.disabled) {
            services.entry(service.escalation_policy).or_default().push(service.id);
        }
        for policy in self.state.policies.values() {
            self.policy(policy, services.remove(&policy.id).unwrap_or_default());
        }
        // The remaining services refer to policies that do not exist.
        for (policy, services) in services {
            self.unreachable_services(policy, services);
        }
        self.users();
        self.found
    }

    fn push(&mut self, kind: FindingKind, spans: Vec<Span>, time_zone: Arc<str>) {
        let spans = unless_always(spans, self.shifts);
        self.found.push(Finding { kind, urgencies: vec![self.urgency], spans, time_zone });
    }

    fn always(&mut self, kind: FindingKind) {
        self.push(kind, Vec::new(), Arc::from("UTC"));
    }

    fn unreachable_services(&mut self, policy: PolicyId, services: Vec<ServiceId>) {
        for service in services {
            self.always(FindingKind::ServiceReachesNobody { service, policy });
        }
    }

    fn policy(&mut self, policy: &EscalationPolicy, services: Vec<ServiceId>) {
        let range = self.shifts.range();
        if policy.rules.is_empty() {
            self.always(FindingKind::PolicyWithoutLevel { policy: policy.id });
            return self.unreachable_services(policy.id, services);
        }
        let levels: Vec<Vec<Span>> = policy
            .rules
            .iter()
            .map(|rule| level::covered(self.state, self.shifts, rule, &self.reaches))
            .collect();
        let uncovered = minus(&[range], &merge_spans(levels.iter().flatten().copied().collect()));
        for (index, (rule, covered)) in policy.rules.iter().zip(&levels).enumerate() {
            let gap = minus(&[range], covered);
            // Times at which no level reaches anyone are reported for the policy, not for each level.
            let never = gap == [range] && uncovered != [range];
            let gap = if never { gap } else { minus(&gap, &uncovered) };
            self.level(policy, index + 1, rule, &gap);
        }
        if uncovered.is_empty() {
            return;
        }
        let why = policy.rules.iter().flat_map(|rule| self.causes(rule, &uncovered));
        let why: BTreeSet<UnreachableCause> = why.collect();
        let time_zone = zone(self.state, policy.rules.iter().flat_map(|rule| &rule.targets));
        let kind =
            FindingKind::PolicyReachesNobody { policy: policy.id, services, why: why.into_iter().collect() };
        self.push(kind, uncovered, time_zone);
    }

    fn causes(&self, rule: &EscalationRule, spans: &[Span]) -> Vec<UnreachableCause> {
        level::causes(self.state, self.shifts, rule, &self.reaches, spans)
    }

    fn level(&mut self, policy: &EscalationPolicy, level: usize, rule: &EscalationRule, uncovered: &[Span]) {
        if !uncovered.is_empty() {
            let why = self.causes(rule, uncovered);
            // If the level's only target is a schedule that is unstaffed for part of the range, the gap is reported
            // for the schedule instead of the level.
            let is_gap = matches!(
                (&*rule.targets, &*why),
                ([Target::Schedule(_)], [UnreachableCause::NobodyOnCall(_)])
            );
            if is_gap && uncovered != [self.shifts.range()] {
                return;
            }
            let kind = FindingKind::LevelReachesNobody { policy: policy.id, level, why };
            self.push(kind, uncovered.to_vec(), zone(self.state, &rule.targets));
        }
    }

    fn users(&mut self) {
        let targets = self.state.policies.values().flat_map(|policy| &policy.rules);
        let mut on_call: BTreeSet<UserId> = BTreeSet::new();
        for rule in targets {
            on_call.extend(self.shifts.users(&Vec::from_iter(self.state.direct_targets(rule))));
        }
        let last_resort = self.state.last_resort();
        if !last_resort.and_then(|user| self.reaches.get(&user)).is_some_and(Reachability::is_reachable) {
            self.always(FindingKind::LastResortUnreachable { user: last_resort });
        }
        for (user, reach) in std::mem::take(&mut self.reaches) {
            let on_call = on_call.contains(&user);
            match reach {
                Reachability::Reached { by_rule: false, channel, .. } if on_call => {
                    self.always(FindingKind::UserWithoutRule { user, uses: channel });
                }
                Reachability::Reached { .. } => {}
                why => self.always(FindingKind::UserUnreachable { user, why, on_call }),
            }
        }
    }
}
