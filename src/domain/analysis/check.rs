//! Checks that every policy reaches someone at every instant of a future range, for both urgencies.
//!
//! A level that can notify nobody is not waited for, so at any instant a policy reaches someone if any of its levels
//! does. Who is on call changes only where a schedule changes. So whole intervals are compared, and nothing is sampled.
//!
//! Each cause is reported once, where it does the most harm: a gap that leaves a whole policy without anybody is
//! reported for the policy, but not for its levels or the schedule.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use pd_base::time::Timestamp;

use super::conflicts::{Conflict, conflicts};
use super::level::{self, RenderedSchedules, UnreachableCause};
use crate::event::rule::RuleScope;
use crate::id::{LayerId, PolicyId, ScheduleId, ServiceId, UserId};
use crate::on_call::policy::{EscalationPolicy, EscalationRule, Target};
use crate::query::reachability::{Reachability, reachability};
use crate::service::Service;
use crate::span::{Span, merge_spans, minus};
use crate::state::State;
use crate::user::{Channel, Urgency};

pub use super::level::{RenderedSchedules as Rendered, UnreachableCause as Why};

/// So long before the last override of a schedule without layers ends, that is reported, however short the range.
const RUN_OUT_NOTICE: Duration = Duration::from_secs(8 * 7 * 24 * 60 * 60);

/// A problem, or a remark.
#[derive(Clone, PartialEq, Debug)]
pub struct Finding {
    pub kind: FindingKind,
    /// Of the incidents it is about.
    pub urgencies: Vec<Urgency>,
    /// In order; empty: at all times.
    pub spans: Vec<Span>,
    /// The zone in which to show `spans`.
    pub time_zone: Arc<str>,
}

impl Finding {
    /// Whether someone would not be reached; otherwise it is only a remark.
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
    /// No level of a policy reaches anybody.
    PolicyReachesNobody {
        policy: PolicyId,
        /// Services that use it.
        services: Vec<ServiceId>,
        why: Vec<UnreachableCause>,
    },
    PolicyWithoutLevel {
        policy: PolicyId,
    },
    /// A service's policy has no level, or does not exist.
    ServiceReachesNobody {
        service: ServiceId,
        policy: PolicyId,
    },
    /// Only users can open incidents of a service: it has no integration and no heartbeat, and no event rule routes to
    /// it.
    ServiceWithoutSource {
        service: ServiceId,
    },
    /// A level reaches nobody while others of its policy do.
    LevelReachesNobody {
        policy: PolicyId,
        /// From 1.
        level: usize,
        why: Vec<UnreachableCause>,
    },
    /// Nobody is on call in a schedule that policies use.
    ScheduleGap {
        schedule: ScheduleId,
        /// Those that use it.
        policies: Vec<PolicyId>,
    },
    /// A schedule that policies use has nothing but overrides, as after an import, and the last one ends soon.
    OverridesRunOut {
        schedule: ScheduleId,
        at: Timestamp,
    },
    /// All users of a layer are absent at once.
    LayerAbsent {
        schedule: ScheduleId,
        layer: LayerId,
        /// Who is on call instead.
        stand_in: UserId,
        /// Whether that user is absent as well.
        is_stand_in_absent: bool,
    },
    /// A user is on call during time off, or on two levels of a policy.
    ShiftConflict {
        schedule: ScheduleId,
        conflict: Conflict,
    },
    /// A page to a user would reach nobody.
    UserUnreachable {
        user: UserId,
        why: Reachability,
        /// Whether the user is on call by any policy in the range.
        on_call: bool,
    },
    /// An on-call user has no notification rule for this urgency, so the first contact method is used at once.
    UserWithoutRule {
        user: UserId,
        /// The channel of that contact method.
        uses: Channel,
    },
    /// The last resort of every escalation cannot be reached.
    LastResortUnreachable {
        /// `None`: there is none.
        user: Option<UserId>,
    },
}

/// The schedules that policies use, each once. Render them before [`check`].
pub fn schedules_in_use(state: &State) -> BTreeSet<ScheduleId> {
    let targets = state.policies.values().flat_map(|policy| &policy.rules).flat_map(|rule| &rule.targets);
    targets.filter_map(Target::schedule).filter(|id| state.schedules.contains_key(id)).collect()
}

/// All findings in the range of these shifts, if messages can be sent by these channels. Problems come first, then the
/// order is policies, services, last resort, levels, users, schedules.
pub fn check(state: &State, shifts: &RenderedSchedules, channels: &BTreeSet<Channel>) -> Vec<Finding> {
    let all = Urgency::BOTH.map(|urgency| {
        let users = state.users.iter().map(|(id, user)| (*id, reachability(user, urgency, channels)));
        Checker { state, shifts, urgency, reaches: users.collect(), found: Vec::new() }.run()
    });
    let mut found: Vec<Finding> = Vec::new();
    let mut places: BTreeMap<(FindingKind, Vec<Span>), usize> = BTreeMap::new();
    for finding in all.into_iter().flatten() {
        match places.entry((finding.kind.clone(), finding.spans.clone())) {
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
    found.extend(shift_conflicts(state, shifts, channels));
    found.sort_by_key(|finding| (!finding.is_problem(), rank(&finding.kind)));
    found
}

fn rank(what: &FindingKind) -> u8 {
    match what {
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

/// The gaps of schedules, except for what is reported already for the policies that use them.
fn schedule_gaps(state: &State, shifts: &RenderedSchedules, found: &[Finding]) -> Vec<Finding> {
    let told = reported_gaps(shifts, found);
    let gap = |id: ScheduleId| {
        let gap = minus(&[shifts.range()], &shifts.staffed(state, id));
        let (mut policies, mut spans) = (Vec::new(), Vec::new());
        for policy in state.policies.referrers(id) {
            let told = told.get(&(policy.id, id)).cloned().unwrap_or_default();
            let untold = minus(&gap, &merge_spans(told));
            if !untold.is_empty() {
                policies.push(policy.id);
                spans.extend(untold);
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

/// When a finding about a policy or a level reports already that nobody is on call in a schedule.
fn reported_gaps(
    shifts: &RenderedSchedules,
    found: &[Finding],
) -> BTreeMap<(PolicyId, ScheduleId), Vec<Span>> {
    let mut told: BTreeMap<_, Vec<Span>> = BTreeMap::new();
    for finding in found {
        let (FindingKind::PolicyReachesNobody { policy, why, .. }
        | FindingKind::LevelReachesNobody { policy, why, .. }) = &finding.kind
        else {
            continue;
        };
        for blame in why {
            let UnreachableCause::NobodyOnCall(schedule) = blame else { continue };
            let spans = told.entry((*policy, *schedule)).or_default();
            spans.extend(&finding.spans);
            spans.extend(finding.spans.is_empty().then(|| shifts.range()));
        }
    }
    told
}

/// Services that no event can be for.
fn services_without_source(state: &State) -> Vec<Finding> {
    let rules = state.rules.get(&RuleScope::Global).map(|rules| rules.as_slice()).unwrap_or_default();
    let mut heard: BTreeSet<ServiceId> =
        rules.iter().filter(|rule| !rule.disabled).filter_map(|rule| rule.actions.route).collect();
    heard.extend(state.heartbeats.values().map(|heartbeat| heartbeat.service));
    let is_unheard = |service: &&Arc<Service>| {
        !service.disabled && service.integrations.is_empty() && !heard.contains(&service.id)
    };
    let finding = |service: &Arc<Service>| Finding {
        kind: FindingKind::ServiceWithoutSource { service: service.id },
        urgencies: Urgency::BOTH.to_vec(),
        spans: Vec::new(),
        time_zone: Arc::from("UTC"),
    };
    state.services.values().filter(is_unheard).map(finding).collect()
}

/// Each layer whose users are all absent at once, by who stands in.
fn absent_layers(state: &State, shifts: &RenderedSchedules) -> Vec<Finding> {
    let mut found: Vec<Finding> = Vec::new();
    for (schedule, all) in shifts.absent() {
        // A layer belongs to one schedule.
        let first = found.len();
        for one in all {
            let what = FindingKind::LayerAbsent {
                schedule,
                layer: one.layer,
                stand_in: one.stand_in.user,
                is_stand_in_absent: one.stand_in.although_absent,
            };
            match found[first..].iter_mut().find(|known| known.kind == what) {
                Some(known) => known.spans.push(one.span),
                None => found.push(Finding {
                    kind: what,
                    urgencies: Urgency::BOTH.to_vec(),
                    spans: vec![one.span],
                    time_zone: zone(state, [&Target::Schedule(schedule)]),
                }),
            }
        }
    }
    found
}

fn shift_conflicts(state: &State, shifts: &RenderedSchedules, channels: &BTreeSet<Channel>) -> Vec<Finding> {
    let mut found = Vec::new();
    for schedule in schedules_in_use(state).iter().filter_map(|id| state.schedules.get(id)) {
        for (conflict, spans) in conflicts(state, schedule, &[shifts.range()], channels) {
            let is_new = match conflict {
                Conflict::TimeOff(_) | Conflict::OwnBackup { .. } => true,
                // Both schedules have this conflict.
                Conflict::TwoLevels { other, .. } => schedule.id < other,
                // These are reported where they do the most harm.
                Conflict::Gap | Conflict::Unreachable(_) => false,
            };
            found.extend(is_new.then(|| Finding {
                kind: FindingKind::ShiftConflict { schedule: schedule.id, conflict },
                urgencies: Urgency::BOTH.to_vec(),
                spans: unless_always(spans, shifts),
                time_zone: Arc::clone(&schedule.time_zone),
            }));
        }
    }
    found
}

/// The time zone of the first schedule among these.
fn zone<'t>(state: &State, targets: impl IntoIterator<Item = &'t Target>) -> Arc<str> {
    let mut schedules =
        targets.into_iter().filter_map(Target::schedule).filter_map(|id| state.schedules.get(&id));
    schedules.next().map_or_else(|| Arc::from("UTC"), |schedule| Arc::clone(&schedule.time_zone))
}

/// An empty list means "at all times".
fn unless_always(spans: Vec<Span>, shifts: &RenderedSchedules) -> Vec<Span> {
    if spans == [shifts.range()] { Vec::new() } else { spans }
}

/// The check for one urgency.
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
        // The policies of the remaining services do not exist.
        for (policy, services) in services {
            self.unreachable_services(policy, services);
        }
        self.users();
        self.found
    }

    fn push(&mut self, what: FindingKind, spans: Vec<Span>, time_zone: Arc<str>) {
        let spans = unless_always(spans, self.shifts);
        self.found.push(Finding { kind: what, urgencies: vec![self.urgency], spans, time_zone });
    }

    fn always(&mut self, what: FindingKind) {
        self.push(what, Vec::new(), Arc::from("UTC"));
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
        let left = minus(&[range], &merge_spans(levels.iter().flatten().copied().collect()));
        for (index, (rule, covered)) in policy.rules.iter().zip(&levels).enumerate() {
            let gap = minus(&[range], covered);
            // If no level reaches anybody, only the policy is reported.
            let never = gap == [range] && left != [range];
            let gap = if never { gap } else { minus(&gap, &left) };
            self.level(policy, index + 1, rule, &gap);
        }
        if left.is_empty() {
            return;
        }
        let why = policy.rules.iter().flat_map(|rule| self.causes(rule, &left));
        let why: BTreeSet<UnreachableCause> = why.collect();
        let time_zone = zone(self.state, policy.rules.iter().flat_map(|rule| &rule.targets));
        let what =
            FindingKind::PolicyReachesNobody { policy: policy.id, services, why: why.into_iter().collect() };
        self.push(what, left, time_zone);
    }

    fn causes(&self, rule: &EscalationRule, spans: &[Span]) -> Vec<UnreachableCause> {
        level::causes(self.state, self.shifts, rule, &self.reaches, spans)
    }

    fn level(&mut self, policy: &EscalationPolicy, level: usize, rule: &EscalationRule, left: &[Span]) {
        if !left.is_empty() {
            let why = self.causes(rule, left);
            // If nobody is on call in its only schedule for some of the time, only the schedule is reported.
            let is_gap = matches!(
                (&*rule.targets, &*why),
                ([Target::Schedule(_)], [UnreachableCause::NobodyOnCall(_)])
            );
            if is_gap && left != [self.shifts.range()] {
                return;
            }
            let what = FindingKind::LevelReachesNobody { policy: policy.id, level, why };
            self.push(what, left.to_vec(), zone(self.state, &rule.targets));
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
