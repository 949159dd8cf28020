//! Tells users who have got or lost a shift through somebody else.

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

/// Whoever gets a shift that starts sooner may not read a mail in time.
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
            let gained = first_of_each(schedule, &moves, by, |it| it.to);
            notices
                .extend(gained.into_iter().map(|(user, it)| (it.span.start, user, Notice::ShiftGained(it))));
            let lost = first_of_each(schedule, &moves, by, |it| it.from);
            notices.extend(lost.into_iter().map(|(user, it)| (it.span.start, user, Notice::ShiftLost(it))));
        }
    }
    notices.sort();
    for (start, user, notice) in notices.into_iter().take(page::NOTICES_MAX) {
        let user = draft.state.users.get(&user).filter(|it| !it.preferences.mutes_shift_notices).cloned();
        let Some(user) = user else { continue };
        let mut methods = page::notice_methods(&user);
        if matches!(notice, Notice::ShiftGained(_)) && start < draft.now.plus(SOON) {
            methods.extend(page::phone_methods(&user).iter().map(|method| method.id));
        }
        page::send_notice(draft, &user, notice, &methods);
    }
}

/// The first move of each user on this side, except of the one who has made the change.
fn first_of_each(
    schedule: ScheduleId,
    moves: &[Move],
    by: Option<UserId>,
    side: fn(&Move) -> Option<UserId>,
) -> BTreeMap<UserId, MovedShift> {
    let mut found: BTreeMap<UserId, MovedShift> = BTreeMap::new();
    for (user, span) in
        moves.iter().filter_map(|it| Some((side(it)?, it.span))).filter(|(it, _)| Some(*it) != by)
    {
        let first = MovedShift { schedule, span, more: 0, by };
        found.entry(user).and_modify(|known| known.more = known.more.saturating_add(1)).or_insert(first);
    }
    found
}
