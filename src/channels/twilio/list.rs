//! Finds inbound SMS in Twilio's message list, which is sorted newest first and cannot be filtered by direction.

use pd_base::time::Timestamp;
use pd_pipeline::notify::transport::Outcome;
use serde_json::Value;
use url::form_urlencoded::Serializer;

use super::callbacks::incoming;
use super::settings::Sender;
use crate::replies::{Poll, Received};

/// Maximum size of a page. A page has 100 messages of up to 1,600 characters, and JSON may escape each character as
/// six bytes.
pub(super) const PAGE_BYTES_MAX: usize = 2 * 1024 * 1024;
/// Maximum number of pages read in one pass.
const PAGES_MAX: usize = 100;
/// The number of pages after which a pass stops rereading messages that an earlier pass has already seen.
const OVERLAP_PAGES_MAX: usize = 3;

/// One pass through the list.
pub(super) struct List<'a> {
    sender: &'a Sender,
    since: Timestamp,
    /// The time up to which earlier passes have read. An older message is unread only if Twilio listed it late.
    unread_since: Timestamp,
    pages: usize,
    latest: Option<Timestamp>,
    /// The items parsed from each inbound SMS, newest first.
    texts: Vec<Vec<Received>>,
}

impl<'a> List<'a> {
    pub(super) fn new(sender: &'a Sender, since: Timestamp, unread_since: Timestamp) -> Self {
        Self { sender, since, unread_since, pages: 0, latest: None, texts: Vec::new() }
    }

    pub(super) fn first_path(&self) -> String {
        let mut query = Serializer::new(String::new());
        // The filter only supports whole days.
        query.append_pair("DateSent>", &self.since.to_iso()[..10]).append_pair("PageSize", "100");
        // A messaging service has several numbers, so the `To` filter is only used for a single number.
        if let Sender::Number(number) = self.sender {
            query.append_pair("To", number);
        }
        format!("Messages.json?{}", query.finish())
    }

    /// Processes a page. Returns the path of the next page if that page also needs to be read.
    pub(super) fn add(&mut self, page: &Value) -> Result<Option<String>, Outcome> {
        let unreadable = || Outcome::Unknown { reason: "cannot parse Twilio's message list".to_owned() };
        let messages = page["messages"].as_array().ok_or_else(unreadable)?;
        self.pages += 1;
        let texts: Vec<_> = messages.iter().filter_map(|message| self.text(message)).collect();
        self.texts.extend(texts);
        let times = || messages.iter().filter_map(|message| time(message, "date_sent"));
        self.latest = self.latest.max(times().max());
        let needed_since = if self.pages < OVERLAP_PAGES_MAX { self.since } else { self.unread_since };
        let reached = times().next_back();
        let next = page["next_page_uri"].as_str().filter(|_| reached.is_none_or(|at| at >= needed_since));
        if next.is_some() && self.pages >= PAGES_MAX {
            tracing::error!(
                from = self.unread_since.to_iso(),
                until = reached.map(Timestamp::to_iso),
                "too many Twilio messages to poll; replies from this period may be lost: set `callbacks = \
                 true` in [deliver.twilio]"
            );
            return Ok(None);
        }
        Ok(next.map(str::to_owned))
    }

    pub(super) fn into_poll(self) -> Poll {
        let received = self.texts.into_iter().rev().flatten().collect();
        Poll { position: self.latest.map(Timestamp::to_iso), ..Poll::of(received) }
    }

    /// Interprets a listed message. Returns `None` if it is too old or was not sent to us.
    fn text(&self, message: &Value) -> Option<Vec<Received>> {
        let text = |key: &str| message[key].as_str().unwrap_or_default();
        let is_ours = match (self.sender, text("messaging_service_sid")) {
            (Sender::Number(_), _) | (Sender::Service(_), "") => true,
            (Sender::Service(ours), service) => ours == service,
        };
        // For an inbound message, `date_sent` is when Twilio forwarded it, not when it was written.
        let written_at = time(message, "date_created").or_else(|| time(message, "date_sent"))?;
        let is_recent = time(message, "date_sent").unwrap_or(written_at) >= self.since;
        (is_ours && is_recent && text("direction") == "inbound")
            .then(|| incoming(text("sid"), text("from"), text("body"), Some(written_at)))
    }
}

fn time(message: &Value, key: &str) -> Option<Timestamp> {
    Timestamp::parse_rfc2822(message[key].as_str()?)
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "a test")]
mod tests {
    use serde_json::json;

    use super::*;

    fn at(minute: u32) -> String {
        format!("Mon, 05 Jan 2026 03:{minute:02}:00 +0000")
    }

    fn message(minute: u32, direction: &str, service: &str) -> Value {
        json!({
            "sid": "SM1", "direction": direction, "from": "+49170", "body": "4", "messaging_service_sid": service,
            "date_created": at(minute - 1), "date_sent": at(minute),
        })
    }

    #[test]
    fn pagination_stops_at_previously_read_messages() {
        let others = |minute, pages| vec![message(minute, "outbound-api", "MG1"); pages];
        let text = |minute, service| vec![message(minute, "inbound", service)];
        let [since, unread_since] = [10, 40].map(|minute| Timestamp::parse_rfc2822(&at(minute)).unwrap());
        // Each message is served as a page of its own.
        for (all, pages, texts) in [
            ([others(50, 30), text(45, "MG1"), others(39, 30)], 32, 1),
            ([others(50, 1), text(20, ""), others(15, 30)], 3, 1),
            ([others(50, 1), text(9, "MG1"), others(8, 30)], 2, 0),
            ([others(50, 1), text(45, "MG2"), others(8, 30)], 3, 0),
            ([others(50, 200), text(45, "MG1"), others(8, 1)], PAGES_MAX, 0),
        ] {
            let sender = Sender::Service("MG1".to_owned());
            let mut list = List::new(&sender, since, unread_since);
            let is_last = |entry: &Value| {
                list.add(&json!({"messages": [entry], "next_page_uri": "/next"})).unwrap().is_none()
            };
            assert_eq!(all.concat().iter().position(is_last), Some(pages - 1));
            let poll = list.into_poll();
            assert_eq!(
                (poll.received.len(), poll.position.as_deref()),
                (texts, Some("2026-01-05T03:50:00Z"))
            );
        }
    }

    #[test]
    fn truncated_response_is_an_error() {
        let sender = Sender::Number("+15550100100".to_owned());
        assert!(List::new(&sender, Timestamp::EPOCH, Timestamp::EPOCH).add(&Value::Null).is_err());
    }
}
