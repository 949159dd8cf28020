//! Notifies users who gained or lost a shift because of someone else's change.

use std::collections::BTreeMap;
use std::time::Duration;

use super::shifts;
use crate::decide::draft::Draft;
use crate::decide::paging::page;
use crate::id::{ScheduleId, UserId};
use crate::notification::notice::{MovedShift, Notice};
use crate::on_call::schedule::moves::Move;
use crate::query::on_call::moved_shifts::moved_shifts;
use crate::state::State;

/// If a newly assigned shift starts within this time, the user is also notified on their phone, because they may
/// not see an email soon enough.
const SOON: Duration = Duration::from_hours(12);

pub(crate) fn notify(draft: &mut Draft, before: &State, by: Option<UserId>) {
    let is_same = before.schedules.ptr_eq(&draft.state.schedules)
        && before.absences.ptr_eq(&draft.state.absences)
        && before.policies.ptr_eq(&draft.state.policies);
    if is_same {
        return;
    }
    let mut notices = Vec::new();
    for (schedule, moves) in moved_shifts(before, &draft.state, draft.now) {
        if shifts::policies_in_use(&draft.state, schedule).next().is_some() {
            let gained = first_of_each(schedule, &moves, by, |shift_move| shift_move.to);
            notices.extend(
                gained.into_iter().map(|(user, shift)| (shift.span.start, user, Notice::ShiftGained(shift))),
            );
            let lost = first_of_each(schedule, &moves, by, |shift_move| shift_move.from);
            notices.extend(
                lost.into_iter().map(|(user, shift)| (shift.span.start, user, Notice::ShiftLost(shift))),
            );
        }
    }
    notices.sort();
    for (start, user, notice) in notices.into_iter().take(page::NOTICES_MAX) {
        let user = draft
            .state
            .users
            .get(&user)
            .filter(|recipient| !recipient.preferences.mutes_shift_notices)
            .cloned();
        let Some(user) = user else { continue };
        let mut methods = page::notice_methods(&user);
        if matches!(notice, Notice::ShiftGained(_)) && start < draft.now.plus(SOON) {
            methods.extend(page::phone_methods(&user).iter().map(|method| method.id));
        }
        page::send_notice(draft, &user, notice, &methods);
    }
}

/// Returns each user's first moved shift, skipping the user who made the change. `side` selects either the user who
/// gained a shift or the user who lost it.
fn first_of_each(
    schedule: ScheduleId,
    moves: &[Move],
    by: Option<UserId>,
    side: fn(&Move) -> Option<UserId>,
) -> BTreeMap<UserId, MovedShift> {
    let mut found: BTreeMap<UserId, MovedShift> = BTreeMap::new();
    for (user, span) in moves
        .iter()
        .filter_map(|shift_move| Some((side(shift_move)?, shift_move.span)))
        .filter(|(affected, _)| Some(*affected) != by)
    {
        let first = MovedShift { schedule, span, more: 0, by };
        found
            .entry(user)
            .and_modify(|existing| existing.more = existing.more.saturating_add(1))
            .or_insert(first);
    }
    found
}
