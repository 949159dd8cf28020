//! Writes the confirmation of a reply: the action that was taken, the incidents that it affected, and any other
//! incidents that still need attention.

use futures_util::future::BoxFuture;
use pd_channels::replies::Received;
use pd_domain::id::UserId;
use pd_domain::notification::reply::{Confirmation, Done, Effect, Listed, ReplyRejection, ReplyResult};
use pd_domain::state::State;

use super::incident_status;
use super::intake::Handled;
use super::polling::ConfirmationWriter;
use crate::deps::Deps;

pub(super) const INVALID_TOKEN: &str = "No matching notification was found on this server.";
const TESTED: &str = "Thanks, pd can reach you here.";

impl ConfirmationWriter for Deps {
    fn reply<'a>(&'a self, to: &'a Received, handled: &'a Handled) -> BoxFuture<'a, Option<String>> {
        Box::pin(async move {
            let state = self.answers().state();
            let (user, effect) = match handled {
                Handled::Silent | Handled::Decided(ReplyResult { reply: Confirmation::Withheld, .. }) => {
                    return None;
                }
                Handled::InvalidToken => return Some(format!("Nothing was done. {INVALID_TOKEN}")),
                Handled::StatusRequested(grant) => {
                    return Some(match grant.owner(&state, self.clock.now()) {
                        Ok(_) if grant.incidents.is_empty() => TESTED.to_owned(),
                        Ok(user) => {
                            incident_status::lines(self, user, &grant.incidents.iter().copied().collect())
                                .await
                                .join("\n")
                        }
                        Err(rejection) => rejection_text(&rejection),
                    });
                }
                Handled::Decided(result) => {
                    (result.user.and_then(|user| state.users.get(&user)), &result.effect)
                }
            };
            let (mut lines, shown) = match effect {
                Effect::Tested => (vec![TESTED.to_owned()], None),
                Effect::Rejected(rejection @ ReplyRejection::Ambiguous(open)) => {
                    (vec![nothing_done(rejection)], user.map(|user| candidates(&state, user.id, open)))
                }
                Effect::Rejected(rejection) => (vec![nothing_done(rejection)], None),
                Effect::Applied { incidents, done } => {
                    (Vec::from_iter(headline(done)), Some(incidents.clone()))
                }
            };
            if let (Some(user), Some(shown)) = (user, &shown) {
                lines.extend(incident_status::lines(self, user, shown).await);
            }
            let can_write = matches!(to, Received::Text { .. });
            lines.extend(user.and_then(|user| unacknowledged_line(self, user.id, shown.as_ref(), can_write)));
            Some(lines.join("\n"))
        })
    }
}

/// Returns the incidents that an ambiguous reply may refer to. These are the incidents in `notified`, plus any
/// others that are waiting for the user. An outage page is sent before its incident is opened, so that incident is
/// missing from `notified`.
fn candidates(state: &State, user: UserId, notified: &Listed) -> Listed {
    if notified.first.is_empty() || notified.more > 0 {
        return notified.clone();
    }
    let others = state.waiting_for(user).filter(|number| !notified.first.contains(number));
    notified.first.iter().copied().chain(others).collect()
}

/// Describes the actions that are not evident from the incidents' status lines.
fn headline(done: &[Done]) -> Option<String> {
    let sentence = |done: &Done| match done {
        Done::Acknowledged | Done::Resolved | Done::Snoozed => None,
        Done::Escalated => Some("Escalated."),
        Done::Joined => Some("You joined."),
        Done::Declined => Some("You declined."),
        Done::Rated => Some("Rated."),
        Done::Noted => Some("Note added."),
    };
    let sentences: Vec<_> =
        if done.is_empty() { vec!["Nothing changed."] } else { done.iter().filter_map(sentence).collect() };
    (!sentences.is_empty()).then(|| sentences.join(" "))
}

fn unacknowledged_line(deps: &Deps, user: UserId, shown: Option<&Listed>, can_write: bool) -> Option<String> {
    let state = deps.answers().state();
    let others: Listed = state
        .waiting_for(user)
        .filter(|number| shown.is_none_or(|shown| !shown.first.contains(number)))
        .collect();
    let offer = match (&others.first[..], can_write) {
        ([], _) => return None,
        (_, false) => String::new(),
        ([one], true) => format!(" Reply: ack {one}"),
        (_, true) => " Reply: ack all".to_owned(),
    };
    let numbers: Vec<_> = others.first.iter().map(|number| format!("#{number}")).collect();
    let more = if others.more > 0 { format!(" and {} more", others.more) } else { String::new() };
    Some(format!("Still unacknowledged: {}{more}.{offer}", numbers.join(", ")))
}

pub(super) fn nothing_done(rejection: &ReplyRejection) -> String {
    match rejection {
        ReplyRejection::Stranger | ReplyRejection::NothingSent | ReplyRejection::Rejected(_) => {
            format!("Nothing was done: {}", rejection_text(rejection))
        }
        ReplyRejection::Expired
        | ReplyRejection::OtherEpoch
        | ReplyRejection::Removed
        | ReplyRejection::NotUnderstood
        | ReplyRejection::NotAbout(_)
        | ReplyRejection::OnlyInforms
        | ReplyRejection::Ambiguous(_)
        | ReplyRejection::NoRight(_) => format!("Nothing was done. {}", rejection_text(rejection)),
    }
}

pub(super) fn rejection_text(rejection: &ReplyRejection) -> String {
    let text = match rejection {
        ReplyRejection::Expired => "The notification expired or all links were revoked.",
        ReplyRejection::OtherEpoch => "The page was sent before pd was restored from a backup.",
        ReplyRejection::Removed => "The notified user or contact method has been removed.",
        ReplyRejection::Stranger => "your address does not belong to any pd user.",
        ReplyRejection::NotUnderstood => {
            "Reply 4 to acknowledge, 6 to resolve, 8 to escalate, or: snooze 2h, note TEXT"
        }
        ReplyRejection::NothingSent => "you were not recently paged for that incident.",
        ReplyRejection::OnlyInforms => "That notification does not accept replies.",
        ReplyRejection::Rejected(reason) => reason,
        ReplyRejection::NotAbout(number) => return format!("That page was not for incident #{number}."),
        ReplyRejection::NoRight(number) => {
            return format!("#{number} is not assigned to you, so your role cannot update it.");
        }
        ReplyRejection::Ambiguous(open) if open.first.is_empty() => {
            "None of the incidents sent to you are still open."
        }
        // The example uses a placeholder, because a real number would suggest an incident and an action that the
        // user may not intend.
        ReplyRejection::Ambiguous(_) => {
            "Which incident? Repeat your reply with its number, as in: ack #N, escalate #N or resolve #N"
        }
    };
    text.to_owned()
}
