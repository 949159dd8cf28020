//! Warnings about conflicts that remain after a change to shifts, time off or policies.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use pd_base::zone::Zone;
use pd_domain::analysis::conflicts::{Conflict, conflicts};
use pd_domain::id::{ScheduleId, UserId};
use pd_domain::on_call::policy::Target;
use pd_domain::on_call::schedule::Schedule;
use pd_domain::span::{Span, clip, merge_spans};
use pd_domain::state::State;

use crate::rest::context::RequestContext;
use crate::rest::error::Error;
use crate::view::{View, analysis_text};

const POLICY_LOOKAHEAD: Duration = Duration::from_hours(28 * 24);
const TIME_OFF_LOOKAHEAD: Duration = Duration::from_hours(366 * 24);
/// Maximum total cost of rendering schedules for warnings, in the units of [`Schedule::cost`]. Schedules beyond
/// this budget are left to `pd check`.
const COST_MAX: u64 = 1_000_000;

impl RequestContext {
    /// Warns about new time off in `after` that does not take the user off call. This happens when everyone who
    /// could cover is also on time off.
    pub(super) fn ineffective_time_off(&self, after: &State) -> Result<Vec<String>, Error> {
        let before = &*self.state;
        let now = self.deps().clock.now();
        let upcoming = Span { start: now, end: now.plus(TIME_OFF_LOOKAHEAD) };
        let mut budget = COST_MAX;
        let mut warnings = BTreeSet::new();
        for user in after.absences.changed_since(&before.absences) {
            let added =
                after.absences.of(user).iter().filter(|span| !before.absences.of(user).contains(span));
            for span in added.filter_map(|span| clip(*span, upcoming)) {
                for schedule in after.schedules.referrers(user) {
                    budget = budget.saturating_sub(after.render_cost(schedule.id, span));
                    if budget == 0 {
                        return Ok(Vec::from_iter(warnings));
                    }
                    warnings.extend(self.uncovered_time_off(after, schedule, &[span])?);
                }
            }
        }
        Ok(Vec::from_iter(warnings))
    }

    /// Describes the first shift in `ranges` during which everyone in the rotation is on time off.
    fn uncovered_time_off(
        &self,
        state: &State,
        schedule: &Schedule,
        ranges: &[Span],
    ) -> Result<Option<String>, Error> {
        let resolved = state.resolve_schedule(schedule);
        let mut shifts = ranges.iter().flat_map(|range| resolved.shifts(*range));
        let Some(shift) = shifts.find(|shift| shift.on_call.although_absent) else { return Ok(None) };
        let zone = self.reader_zone(schedule)?;
        Ok(Some(format!(
            "schedule {}: everyone is on time off, so {} is on call anyway from {} to {}; create an override",
            schedule.name,
            View { state, ..self.view()? }.name(shift.on_call.user),
            zone.format(shift.span.start),
            zone.format_with_zone(shift.span.end),
        )))
    }

    /// Returns the caller's time zone, or the schedule's if the caller uses an account token.
    pub(super) fn reader_zone(&self, schedule: &Schedule) -> Result<Zone, Error> {
        let user = self.actor()?.user.and_then(|id| self.state.users.get(&id));
        Ok(Zone::named_or_utc(user.map_or(&schedule.time_zone, |user| &user.time_zone)))
    }

    /// Describes the conflicts that `schedule` has in `state` during `ranges`.
    pub(crate) fn conflict_warnings(
        &self,
        state: &State,
        schedule: &Schedule,
        ranges: &[Span],
    ) -> Result<Vec<String>, Error> {
        let mut warnings = self.describe_conflicts(state, schedule, ranges, |_| true)?;
        warnings.extend(self.uncovered_time_off(state, schedule, ranges)?);
        Ok(warnings)
    }

    /// Returns warnings about the policies whose levels or teams have changed in `after`.
    pub(crate) fn policy_warnings(&self, after: &State) -> Result<Vec<String>, Error> {
        let now = self.deps().clock.now();
        let range = Span { start: now, end: now.plus(POLICY_LOOKAHEAD) };
        let mut budget = COST_MAX;
        let mut warnings = Vec::new();
        for policy in after.policies.values() {
            let levels = after.direct_levels(policy);
            let old = self.state.policies.get(&policy.id);
            if old.is_some_and(|old| self.state.direct_levels(old) == levels) {
                continue;
            }
            for (number, (rule, targets)) in (1..).zip(policy.rules.iter().zip(&levels)) {
                if targets.is_empty() && rule.channels.is_empty() {
                    warnings.push(format!(
                        "level {number} of policy {} pages nobody, because its teams have no responders",
                        policy.name
                    ));
                }
            }
            let targets = policy.rules.iter().flat_map(|rule| &rule.targets);
            for id in BTreeSet::from_iter(targets.filter_map(Target::schedule)) {
                budget = budget.saturating_sub(after.render_cost(id, range));
                let Some(schedule) = after.schedules.get(&id).filter(|_| budget > 0) else { continue };
                // Each pair of schedules is reported once.
                let is_relevant = |conflict| match conflict {
                    Conflict::TwoLevels { policy: conflict_policy, other, .. } => {
                        conflict_policy == policy.id && id < other
                    }
                    _ => false,
                };
                warnings.extend(self.describe_conflicts(after, schedule, &[range], is_relevant)?);
            }
        }
        Ok(warnings)
    }

    /// Describes the conflicts during the upcoming time off of these users.
    pub(crate) fn time_off_warnings(&self, users: &BTreeSet<UserId>) -> Result<Vec<String>, Error> {
        let state = &*self.state;
        let now = self.deps().clock.now();
        let upcoming = Span { start: now, end: now.plus(TIME_OFF_LOOKAHEAD) };
        let mut time_off: BTreeMap<ScheduleId, Vec<Span>> = BTreeMap::new();
        for user in users {
            for schedule in
                state.schedules.referrers(*user).filter(|schedule| schedule.includes_user(*user, now))
            {
                let spans = state.absences.of(*user).iter().filter_map(|span| clip(*span, upcoming));
                time_off.entry(schedule.id).or_default().extend(spans);
            }
        }
        let mut budget = COST_MAX;
        let mut warnings = Vec::new();
        for (id, spans) in time_off {
            budget = budget.saturating_sub(state.render_cost(id, upcoming));
            let Some(schedule) = state.schedules.get(&id).filter(|_| budget > 0) else { break };
            // Time off never causes a gap.
            let is_relevant = |conflict| conflict != Conflict::Gap;
            warnings.extend(self.describe_conflicts(state, schedule, &merge_spans(spans), is_relevant)?);
        }
        Ok(warnings)
    }

    fn describe_conflicts(
        &self,
        state: &State,
        schedule: &Schedule,
        ranges: &[Span],
        is_relevant: impl Fn(Conflict) -> bool,
    ) -> Result<Vec<String>, Error> {
        let zone = self.reader_zone(schedule)?;
        // Build the view from `state`, because the schedule may not exist in the request's state yet.
        let view = View { state, ..self.view()? };
        let mut warnings = Vec::new();
        for (conflict, spans) in conflicts(state, schedule, ranges, &self.deps().settings.channels) {
            let Some((first, rest)) = spans.split_first().filter(|_| is_relevant(conflict)) else { continue };
            warnings.push(format!(
                "{} from {} to {}{}",
                analysis_text::shift_conflict(&view, schedule.id, conflict),
                zone.format(first.start),
                zone.format_with_zone(first.end),
                if rest.is_empty() { "" } else { ", and again later" },
            ));
        }
        Ok(warnings)
    }
}
