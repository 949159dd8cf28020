//! What came of an answer, in the words for its writer: what was done, to which incidents, and what else waits.

use futures_util::future::BoxFuture;
use pd_channels::answers::Received;
use pd_domain::id::UserId;
use pd_domain::notification::answer::{AnswerResult, Done, Effect, Listed, Refusal, Reply};
use pd_domain::state::State;

use super::intake::Handled;
use super::polling::Wording;
use super::standing;
use crate::deps::Deps;

pub(super) const INVALID_TOKEN: &str = "No matching notification was found on this server.";
const TESTED: &str = "Thanks, pd can reach you here.";

impl Wording for Deps {
    fn reply<'a>(&'a self, to: &'a Received, handled: &'a Handled) -> BoxFuture<'a, Option<String>> {
        Box::pin(async move {
            let state = self.answers().state();
            let (user, effect) = match handled {
                Handled::Silent | Handled::Decided(AnswerResult { reply: Reply::Withheld, .. }) => {
                    return None;
                }
                Handled::InvalidToken => return Some(format!("Nothing was done. {INVALID_TOKEN}")),
                Handled::Asked(grant) => {
                    return Some(match grant.owner(&state, self.clock.now()) {
                        Ok(_) if grant.incidents.is_empty() => TESTED.to_owned(),
                        Ok(user) => standing::lines(self, user, &grant.incidents.iter().copied().collect())
                            .await
                            .join("\n"),
                        Err(why) => refusal(&why),
                    });
                }
                Handled::Decided(result) => {
                    (result.user.and_then(|user| state.users.get(&user)), &result.effect)
                }
            };
            let (mut lines, shown) = match effect {
                Effect::Tested => (vec![TESTED.to_owned()], None),
                Effect::Refused(why @ Refusal::Ambiguous(open)) => {
                    (vec![nothing_done(why)], user.map(|user| candidates(&state, user.id, open)))
                }
                Effect::Refused(why) => (vec![nothing_done(why)], None),
                Effect::Applied { incidents, done } => {
                    (Vec::from_iter(headline(done)), Some(incidents.clone()))
                }
            };
            if let (Some(user), Some(shown)) = (user, &shown) {
                lines.extend(standing::lines(self, user, shown).await);
            }
            let can_write = matches!(to, Received::Text { .. });
            lines.extend(user.and_then(|user| waiting(self, user.id, shown.as_ref(), can_write)));
            Some(lines.join("\n"))
        })
    }
}

/// The incidents that an ambiguous reply may mean. One from an outage page is not among `notified`, because it was opened later.
fn candidates(state: &State, user: UserId, notified: &Listed) -> Listed {
    if notified.first.is_empty() || notified.more > 0 {
        return notified.clone();
    }
    let others = state.waiting_for(user).filter(|number| !notified.first.contains(number));
    notified.first.iter().copied().chain(others).collect()
}

/// What the lines about the incidents do not show.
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

fn waiting(deps: &Deps, user: UserId, shown: Option<&Listed>, can_write: bool) -> Option<String> {
    let state = deps.answers().state();
    let others: Listed =
        state.waiting_for(user).filter(|it| shown.is_none_or(|shown| !shown.first.contains(it))).collect();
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

pub(super) fn nothing_done(why: &Refusal) -> String {
    match why {
        Refusal::Stranger | Refusal::NothingSent | Refusal::Rejected(_) => {
            format!("Nothing was done: {}", refusal(why))
        }
        Refusal::Expired
        | Refusal::OtherEpoch
        | Refusal::Removed
        | Refusal::NotUnderstood
        | Refusal::NotAbout(_)
        | Refusal::OnlyInforms
        | Refusal::Ambiguous(_)
        | Refusal::NoRight(_) => format!("Nothing was done. {}", refusal(why)),
    }
}

pub(super) fn refusal(why: &Refusal) -> String {
    let text = match why {
        Refusal::Expired => "The notification expired or all links were revoked.",
        Refusal::OtherEpoch => "The page was sent before pd was restored from a backup.",
        Refusal::Removed => "The notified user or contact method has been removed.",
        Refusal::Stranger => "your address does not belong to any pd user.",
        Refusal::NotUnderstood => {
            "Reply 4 to acknowledge, 6 to resolve, 8 to escalate, or: snooze 2h, note TEXT"
        }
        Refusal::NothingSent => "you were not recently paged for that incident.",
        Refusal::OnlyInforms => "That notification does not accept replies.",
        Refusal::Rejected(reason) => reason,
        Refusal::NotAbout(number) => return format!("That page was not for incident #{number}."),
        Refusal::NoRight(number) => {
            return format!("#{number} is not assigned to you, so your role cannot update it.");
        }
        Refusal::Ambiguous(open) if open.first.is_empty() => {
            "None of the incidents sent to you are still open."
        }
        // An example with a real number would suggest an incident and an action that the user may not mean.
        Refusal::Ambiguous(_) => {
            "Which incident? Reply again with its number, as in: ack #N, resolve #N or snooze #N"
        }
    };
    text.to_owned()
}
