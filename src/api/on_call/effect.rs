//! Runs a command on a copy of the state and reports how it affects shifts.

use pd_as_code::shift_changes;
use pd_domain::command::Operation;
use pd_domain::decide::Decision;
use pd_domain::query::on_call::moved_shifts::{long_stretches, moved_shifts};
use pd_domain::span::merge_spans;
use pd_domain::state::State;
use pd_wire::rest::shifts::Effect;

use crate::rest::context::RequestContext;
use crate::rest::error::Error;

impl RequestContext {
    /// Submits the command unless the query has `dry_run`. Returns its effect on shifts and the resulting state.
    pub(crate) async fn change_shifts(&mut self, operation: Operation) -> Result<(Effect, State), Error> {
        let (mut effect, after) = self.dry_run(operation.clone())?;
        if !self.query.flag("dry_run")? {
            self.submit(operation, None).await?;
            effect.applied = true;
        }
        Ok((effect, after))
    }

    pub(crate) fn dry_run(&self, operation: Operation) -> Result<(Effect, State), Error> {
        let now = self.deps().clock.now();
        let before = &*self.state;
        let (_, Decision { state: after, .. }) = self.decide_on_copy(operation, None)?;
        let mut effect = Effect { unchanged: after.audit_total == before.audit_total, ..Effect::default() };
        for (id, moves) in moved_shifts(before, &after, now) {
            let Some(schedule) = after.schedules.get(&id) else { continue };
            effect.moves.extend(shift_changes(before, &after, schedule, &moves));
            let zone = self.reader_zone(schedule)?;
            let changed = merge_spans(moves.iter().map(|moved| moved.span).collect());
            effect.warnings.extend(self.conflict_warnings(&after, schedule, &changed)?);
            for (user, span) in long_stretches(before, &after, id, &moves) {
                let Some(user) = after.users.get(&user) else { continue };
                effect.warnings.push(format!(
                    "{} is on call for {} for {} days in a row without 24 hours off, from {} to {}; use \
                     `pd cover ask` to request cover for part of it",
                    user.name,
                    schedule.name,
                    (span.end.since(span.start).as_secs() - 3600).div_ceil(86_400),
                    zone.format(span.start),
                    zone.format_with_zone(span.end),
                ));
            }
        }
        for warning in self.ineffective_time_off(&after)? {
            if !effect.warnings.contains(&warning) {
                effect.warnings.push(warning);
            }
        }
        Ok((effect, after))
    }
}
