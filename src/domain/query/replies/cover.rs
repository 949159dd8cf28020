//! Recognizes replies that may be meant for a cover request. A `yes` to "Can you cover?" must not acknowledge an
//! earlier page.

use crate::id::UserId;
use crate::notification::reply::conversation::{About, SentMessage};
use crate::notification::reply::{Choice, REPLY_LIFETIME, ReplyContent};
use crate::state::State;

pub(super) const USE_LINK: &str = "To accept a cover request, open its link. You do not need to decline one.";

/// Whether the reply is an everyday answer such as `yes`, `no` or `ok`, rather than a command such as `ack` or `4`.
pub(super) fn is_yes_or_no(said: &ReplyContent, choice: &Choice) -> bool {
    let ReplyContent::Text(text) = said else { return false };
    let text = text.trim().to_lowercase();
    let is_command = ["ack", "4", "mine", "join"].iter().any(|command| text.starts_with(command));
    !is_command && matches!(choice, Choice::Acknowledge | Choice::Join | Choice::Decline)
}

/// Whether the message may be a cover request. Messages do not record which notice they carried, so any notice counts
/// if the user had recently been asked for cover.
pub(super) fn may_be_request(state: &State, user: UserId, message: &SentMessage) -> bool {
    let newest_first = state.cover_requests.values().rev();
    let mut recent = newest_first.take_while(|request| message.at.since(request.created_at) < REPLY_LIFETIME);
    message.about == About::Shift && recent.any(|request| request.offer.asked.contains(&user))
}
