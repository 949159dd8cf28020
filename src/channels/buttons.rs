//! The one-tap action buttons offered in messages.

use pd_domain::notification::purpose::Purpose;
use pd_pipeline::notify::transport::Message;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Button {
    pub(super) label: &'static str,
    /// The name of the action, as used on the reply page and accepted by `Choice::parse`.
    pub(super) choice: &'static str,
}

const ACKNOWLEDGE: Button = Button { label: "Acknowledge", choice: "acknowledge" };
const ESCALATE: Button = Button { label: "Escalate", choice: "escalate" };
const RESOLVE: Button = Button { label: "Resolve", choice: "resolve" };
const SNOOZE: Button = Button { label: "Snooze 1h", choice: "snooze" };
const CONFIRM: Button = Button { label: "Confirm receipt", choice: "acknowledge" };
const JOIN: Button = Button { label: "Join", choice: "join" };
const DECLINE: Button = Button { label: "Decline", choice: "decline" };

/// Returns a message's buttons, with the most likely choice first.
pub(super) fn buttons(message: &Message) -> &'static [Button] {
    if message.is_test() {
        return &[CONFIRM];
    }
    message.about().first().map_or(&[], |about| buttons_for(about.purpose))
}

/// Returns the buttons for a single incident, based on the purpose of the notification.
pub(super) fn buttons_for(purpose: Purpose) -> &'static [Button] {
    match purpose {
        Purpose::Triggered
        | Purpose::Escalated
        | Purpose::Unacknowledged
        | Purpose::Reassigned
        | Purpose::Reopened => &[ACKNOWLEDGE, ESCALATE, RESOLVE, SNOOZE],
        Purpose::Reminder => &[RESOLVE, SNOOZE],
        Purpose::Responder => &[JOIN, DECLINE],
        Purpose::StatusUpdate { .. }
        | Purpose::Event(_)
        | Purpose::Ping
        | Purpose::StatusChange
        | Purpose::Post
        | Purpose::Shift(_)
        | Purpose::OptedOut
        | Purpose::Notice(_) => &[],
    }
}

#[cfg(test)]
mod tests {
    use pd_domain::notification::reply::Choice;

    use super::*;

    #[test]
    fn every_button_maps_to_a_valid_choice() {
        for button in [ACKNOWLEDGE, ESCALATE, RESOLVE, SNOOZE, JOIN, DECLINE] {
            assert!(Choice::parse(button.choice).is_some(), "{button:?}");
        }
    }
}
