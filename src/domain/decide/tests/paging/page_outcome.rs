//! Helpers that build inputs for the random steps of property tests: notify stage facts about a page, and commands
//! that refer to the page's message.

use crate::command::{Operation, StatusChange};
use crate::decide::input::Input;
use crate::decide::tests::script::change;
use crate::decide::tests::world::World;
use crate::id::IncidentNumber;
use crate::incident::{LevelPage, NotifyOutcome};
use crate::notification::id::NotificationId;
use crate::notification::purpose::Purpose;
use crate::notify;

/// Returns a command about the page's message. `kind` selects the command: 0 is an undelivered report, 1 is an
/// acknowledging reply, and any other value is a test of the user's contact methods.
pub(crate) fn message_command(
    world: &mut World,
    kind: u8,
    page: Option<&(IncidentNumber, LevelPage)>,
) -> Vec<Input> {
    let Some((number, page)) = page else { return Vec::new() };
    let user = page.user;
    let Some(method) = world.state.users.get(&user).and_then(|user| user.contact_methods.first()) else {
        return Vec::new();
    };
    let contact_method = method.id;
    let incidents = vec![*number];
    let name = world.name(user).to_owned();
    let operation = match kind {
        0 => Operation::ReportUndelivered {
            incidents,
            user,
            contact_method,
            receipt: "r".into(),
            reason: "gone".into(),
            resend: false,
        },
        1 => {
            let mut change = change(number.get());
            change.status = Some(StatusChange::Acknowledged);
            let operations = vec![Operation::UpdateIncidents(vec![change])];
            Operation::Answer { contact_method, incidents, operations }
        }
        _ => Operation::TestContactMethods { user },
    };
    vec![world.command(Some(&name), operation)]
}

pub(crate) fn settle(
    world: &World,
    number: IncidentNumber,
    page: &LevelPage,
    reached: bool,
    unknown: bool,
) -> Vec<Input> {
    let mut inputs = Vec::new();
    if let Some(method) = world.state.users.get(&page.user).and_then(|user| user.contact_methods.first()) {
        let outcome = match (reached, unknown) {
            (true, _) => NotifyOutcome::Sent { receipt: "r".into() },
            (false, true) => NotifyOutcome::Unknown { reason: "u".into() },
            (false, false) => NotifyOutcome::Failed { reason: "f".into() },
        };
        inputs.push(Input::Notify(notify::Fact::NotificationEnded {
            id: NotificationId::new(page.id, 0),
            number: Some(number),
            recipient: page.user.into(),
            channel: method.channel,
            contact_method: method.id,
            outcome,
            at: world.now,
            informs: false,
        }));
    }
    let at = world.now;
    inputs.push(Input::Notify(notify::Fact::PageSettled {
        number: Some(number),
        page: page.id,
        reached,
        unknown,
        purpose: Purpose::Triggered,
        at,
    }));
    inputs
}
