//! Inbound email. `collector` buffers the relevant bytes, `parse` parses them, and `rules` turns the result into an
//! event.

mod author;
mod collector;
mod flowed;
mod headers;
mod html;
mod parse;
#[cfg(test)]
mod rule_tests;
mod rules;
#[cfg(test)]
mod tests;
mod texts;

use std::time::Duration;

use data_encoding::HEXLOWER;
use pd_base::time::Timestamp;
use pd_domain::event::EventAction;
use sha2::{Digest as _, Sha256};

pub use author::Author;
pub use collector::Collector;
pub(super) use rules::Rules;

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Email {
    /// The `Message-ID` header.
    pub id: Option<String>,
    /// The `Date` header, unparsed.
    pub date: Option<String>,
    /// Message IDs of the emails that this one replies to or forwards.
    pub references: Vec<String>,
    pub from: Vec<String>,
    /// The recipients that a mail server recorded on delivery, followed by those in `To` and `Cc`.
    pub to: Vec<String>,
    pub subject: String,
    pub text: String,
    /// The HTML of this email and the attached ones, as a mail client shows it, where that differs from the text.
    pub displayed_text: String,
    /// The versions of the body that a reader may see on opening the email: without hidden HTML and attached emails.
    pub visible_texts: Vec<String>,
    /// The subjects and bodies of attached emails. This text is included in alerts, but is ignored in replies.
    pub attached_text: String,
    /// `text` and `attached_text` with their wrapped lines joined, if either is `format=flowed`.
    pub unwrapped_body: Option<String>,
    /// The file name and media type of each attachment.
    pub attachments: Vec<String>,
    pub author: Author,
    /// Number of mail servers that the email has passed through.
    pub hops: usize,
    /// The `Received` header of the first of those servers, or an empty string.
    pub first_hop: String,
}

/// An email that has passed through more servers than this is considered to be in a loop.
const HOPS_MAX: usize = 50;
/// A `Date` that is further than this from the current time may come from a stopped clock.
const DATE_SKEW_MAX: Duration = Duration::from_hours(24);

impl Email {
    /// Returns the text and the attached emails, without the line wraps that their senders' software added.
    fn body(&self) -> String {
        self.unwrapped_body.clone().unwrap_or_else(|| self.wrapped_body())
    }

    fn wrapped_body(&self) -> String {
        parse::paragraphs([&self.text, &self.attached_text])
    }

    /// Detects mail loops, and returns a description of the loop if there is one. No integration may accept an
    /// email that is in a loop. `own_domain` is the domain that this installation sends email from.
    pub fn in_loop(&self, own_domain: Option<&str>) -> Option<&'static str> {
        let own_suffix = own_domain.map(|own| format!("@{own}"));
        let is_own =
            |id: &str| id.starts_with("pd-") && own_suffix.as_ref().is_some_and(|end| id.ends_with(end));
        // Some servers quote the bounced email in the body instead of attaching it.
        let is_own_bounce = self.author == Author::Bounce && self.text.split(['<', '>']).any(is_own);
        if self.hops > HOPS_MAX {
            Some("mail loop: too many hops")
        } else if is_own_bounce || self.id.iter().chain(&self.references).any(|id| is_own(id)) {
            Some("mail loop: the email is a page from pd or refers to one")
        } else {
            None
        }
    }

    /// Returns an idempotency key that identifies redeliveries of this email, or `None` if the email has neither an
    /// ID nor a date. Some devices use one message ID for all their emails, so the key also includes the date,
    /// sender and content.
    pub fn identity(&self) -> Option<String> {
        let Self { id, date, from, subject, text, attached_text, displayed_text, .. } = self;
        let [id, date] = [id, date].map(|header| header.as_deref().unwrap_or_default());
        (!id.is_empty() || !date.is_empty())
            .then(|| [id, date, &from.join(","), subject, text, attached_text].join("\n") + displayed_text)
    }

    /// Like [`Self::identity`], but only for an email with an ID and a current date. A device with a fixed ID and a
    /// stopped clock repeats the same email when a problem returns, and that must page again.
    ///
    /// A resolve needs no date, because its redelivery could close a newer alert. The first mail server's stamp
    /// stands in for the date, and tells the device's next recovery from a redelivery.
    pub fn alert_identity(&self, action: EventAction, now: Timestamp) -> Option<String> {
        let sent_at = self.date.as_deref().and_then(Timestamp::parse_rfc2822);
        let is_current = sent_at.is_some_and(|at| now.since(at).max(at.since(now)) <= DATE_SKEW_MAX);
        let identity = self.identity().filter(|_| self.id.is_some())?;
        if is_current {
            return Some(identity);
        }
        (action == EventAction::Resolve).then(|| identity + &self.first_hop)
    }

    /// Returns a dedup key for an email that has an ID but no [`Self::alert_identity`]. A redelivery then joins the
    /// open alert, and pages again only once that is resolved.
    pub fn fallback_dedup_key(&self) -> Option<String> {
        let identity = self.identity().filter(|_| self.id.is_some())?;
        Some(HEXLOWER.encode(&Sha256::digest(identity)[..16]))
    }
}
