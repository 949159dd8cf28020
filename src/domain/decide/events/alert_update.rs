//! Applies an alert source's updates to an alert. They are validated in the same way as commands from users.

use crate::access::actor::Agent;
use crate::command::{CommandOutput, IncidentChange, Rejection, StatusChange};
use crate::decide::draft::Draft;
use crate::decide::incidents::{incident, responders, snooze};
use crate::event::EventAddress;
use crate::event::options::AlertUpdate;
use crate::fact::Fact;
use crate::id::AlertPosition;

/// Applies one update. Every branch validates before it emits, so a rejection leaves nothing to roll back.
pub(crate) fn update_alert(
    draft: &mut Draft,
    by: Agent,
    alert: AlertPosition,
    update: &AlertUpdate,
    address: EventAddress,
) -> Result<CommandOutput, Rejection> {
    let number = alert.number;
    let at = draft.now;
    let mut change = IncidentChange::of(number);
    draft.flush_repeats(number);
    match update {
        AlertUpdate::Note => {}
        AlertUpdate::Details => draft.emit(Fact::AlertEdited { number, alert: alert.index, address, at }),
        AlertUpdate::Snooze(until) => return snooze::snooze(draft, by, &[number], until.since(at), false),
        AlertUpdate::RequestResponders(requested) => {
            return responders::request(draft, by, number, &"".into(), &requested.users, &requested.policies);
        }
        AlertUpdate::Unacknowledge => change.status = Some(StatusChange::Triggered),
        AlertUpdate::Reassign(to) => match to.policies.first() {
            Some(policy) => change.policy = Some(*policy),
            None => change.assignees = Some(to.users.clone()),
        },
        AlertUpdate::Priority(priority) => change.priority = Some(Some(*priority)),
        // An incident takes its title from its first alert.
        AlertUpdate::Title(title) => change.title = (alert.index == 0).then(|| title.clone()),
    }
    incident::update(draft, by, &[change])
}
