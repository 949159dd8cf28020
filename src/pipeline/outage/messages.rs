//! Composes outage pages and all-clears, and sends them directly through the providers.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use pd_base::backoff::Backoff;
use pd_base::clock::{SharedClock, within};
use pd_base::ids::SharedIds;
use pd_base::text::truncate;
use pd_base::zone::Zone;
use pd_domain::decide::outage::AlertSummary;
use pd_domain::event::ellipsis;
use pd_domain::id::UserId;
use pd_domain::incident::{NotifyOutcome, PageId};
use pd_domain::notification::id::NotificationId;
use pd_domain::notification::limits::PROVIDER_TIMEOUT_MAX;
use pd_domain::notification::page::PageContact;
use pd_domain::notification::recipient::Recipient;
use pd_domain::state::State;
use pd_domain::user::channel::Channel;

use crate::keyring::Keyring;
use crate::notify::compose::{Links, MessageContext};
use crate::notify::transport::{Addressee, Message, MessageKind, NoticeText, Outcome, Transport};

/// Maximum number of messages that are sent concurrently.
pub(super) const SENDS_MAX: usize = 16;

/// The epoch used in outage message IDs. An epoch counts restores from backup, so a real one never reaches this
/// value, and these IDs cannot collide with the pipeline's IDs.
const ID_EPOCH: u32 = u32::MAX;

/// Maximum number of attempts to send a message. The limit is low because retries delay paging the user on their
/// next contact method.
const ATTEMPTS: u32 = 3;
const RETRY_BACKOFF: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(4));

const ALERTS_LISTED: usize = 20;
/// Maximum length of the alert title in a headline. This leaves room for the explanation within the 160 characters
/// of an SMS.
const HEADLINE_TITLE_CHARS: usize = 56;
const HEADLINE_SERVICE_CHARS: usize = 20;
const LISTED_TITLE_CHARS: usize = 160;
const REASON_CHARS_MAX: usize = 300;

/// Sends messages without the notify stage.
pub struct Messenger {
    pub node: Arc<str>,
    pub keyring: Arc<Keyring>,
    pub links: Links,
    pub transports: BTreeMap<Channel, Arc<dyn Transport>>,
    pub clock: SharedClock,
    pub ids: SharedIds,
}

impl Messenger {
    /// Returns a new message ID. It is random, because servers cannot share a counter while the store is down.
    pub(super) fn new_id(&self) -> NotificationId {
        NotificationId::new(PageId::new(ID_EPOCH, self.ids.random()), 0)
    }

    /// Builds a message to one of a user's contact methods.
    ///
    /// # Errors
    /// Returns an error if the user does not exist or the address cannot be decrypted.
    pub(super) fn prepare(
        &self,
        state: &State,
        user: UserId,
        contact: &PageContact,
        id: NotificationId,
        write: impl FnOnce(&Zone) -> MessageKind,
    ) -> Result<Message, String> {
        let to = Addressee::for_contact(state, Recipient::User(user), contact, &self.keyring)
            .map_err(|error| format!("cannot decrypt the address: {error}"))?
            .ok_or("user not found")?;
        let kind = write(&to.zone);
        let context = MessageContext { keyring: &self.keyring, links: &self.links };
        let mut message = Message { id: Some(id), ..context.message(to, kind, self.clock.now()) };
        message.hide_keys(state);
        Ok(message)
    }

    /// Sends a message, retrying a few times. A message that may have been delivered is never retried.
    pub(super) async fn send(&self, channel: Channel, message: Result<Message, String>) -> NotifyOutcome {
        let failed = |reason: &str| NotifyOutcome::Failed { reason: ellipsis(reason, REASON_CHARS_MAX) };
        let unknown = |reason: &str| NotifyOutcome::Unknown { reason: ellipsis(reason, REASON_CHARS_MAX) };
        let message = match message {
            Ok(message) => message,
            Err(reason) => return failed(&reason),
        };
        let Some(transport) = self.transports.get(&channel) else {
            return failed("no provider is configured for this channel");
        };
        let mut backoff = RETRY_BACKOFF;
        let mut attempts = 1;
        loop {
            match within(&*self.clock, PROVIDER_TIMEOUT_MAX, transport.send(&message)).await {
                Some(Outcome::Sent { receipt, .. }) => {
                    return NotifyOutcome::Sent { receipt: receipt.into() };
                }
                Some(Outcome::Retry { .. } | Outcome::Deferred { .. }) if attempts < ATTEMPTS => {
                    attempts += 1
                }
                Some(
                    Outcome::Retry { reason, .. }
                    | Outcome::Deferred { reason, .. }
                    | Outcome::Permanent { reason },
                ) => {
                    return failed(&reason);
                }
                Some(Outcome::Unknown { reason }) => return unknown(&reason),
                None => return unknown("the provider did not respond in time"),
            }
            self.clock.sleep(backoff.next_pause(&*self.ids)).await;
        }
    }
}

/// Composes an outage page. SMS messages and calls carry only the headline, so it includes both the first alert's
/// title and an explanation of the outage.
pub(super) fn outage_page(
    alerts: &[AlertSummary],
    node: &str,
    is_replaying: bool,
    zone: &Zone,
) -> MessageKind {
    let situation =
        if is_replaying { "pd is recovering from an outage" } else { "pd cannot reach its database" };
    let first = alerts.first().map(|alert| {
        let title = shorten(&alert.title, HEADLINE_TITLE_CHARS);
        format!("{title} ({})", shorten(&alert.service_name, HEADLINE_SERVICE_CHARS))
    });
    let more = match alerts.len() {
        0 | 1 => String::new(),
        count => format!(" and {} more", count - 1),
    };
    let headline = format!("{}{more}. {situation}, so you cannot acknowledge yet", first.unwrap_or_default());

    let mut lines = Vec::new();
    for alert in alerts.iter().take(ALERTS_LISTED) {
        let title = ellipsis(&alert.title, LISTED_TITLE_CHARS);
        lines.push(format!(
            "- {title} ({}, since {})",
            alert.service_name,
            zone.format_with_zone(alert.arrived_at)
        ));
    }
    if alerts.len() > ALERTS_LISTED {
        lines.push(format!("- and {} more", alerts.len() - ALERTS_LISTED));
    }
    lines.push(String::new());
    lines.push(format!(
        "The server {node} has saved what it received on its own disk. Until the database has it, each alert keeps \
         escalating, and acknowledging through another server does not stop these messages. An alert that is still open \
         then will page as a normal incident. Other servers may send similar messages."
    ));
    MessageKind::OutagePage(NoticeText { headline, lines, url: None })
}

pub(super) fn all_clear(node: &str) -> MessageKind {
    MessageKind::Notice(NoticeText {
        headline: "All clear: pd's database is back, and you can acknowledge incidents again".to_owned(),
        lines: vec![format!(
            "The server {node} has replayed the alerts that it received during the outage. Some may still be open: run \
             `pd list` to check."
        )],
        url: None,
    })
}

/// Truncates the text and appends `...`. The `…` character is avoided because it would force an SMS into a Unicode
/// encoding, which halves its capacity.
fn shorten(text: &str, chars_max: usize) -> String {
    truncate(text, chars_max, "...").into_owned()
}

#[cfg(test)]
mod tests {
    use pd_base::time::Timestamp;
    use pd_domain::decide::outage::AlertStatus;

    use super::*;

    #[test]
    fn outage_page_stays_within_size_limits_for_many_long_alerts() {
        let alert = AlertSummary {
            title: "t".repeat(1000).into(),
            service_name: "s".repeat(200).into(),
            arrived_at: Timestamp::EPOCH,
            status: AlertStatus::Paging,
        };
        for is_replaying in [false, true] {
            let MessageKind::OutagePage(text) =
                outage_page(&vec![alert.clone(); 5000], "a", is_replaying, &Zone::utc())
            else {
                panic!("not an outage page");
            };
            assert!(
                text.headline.len() <= 160 && text.headline.ends_with("cannot acknowledge yet"),
                "{text:?}"
            );
            assert_eq!(text.lines[ALERTS_LISTED], "- and 4980 more");
        }
    }
}
