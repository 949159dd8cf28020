//! Asks Twilio for answers and reports, where it cannot call this installation.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use pd_base::mutex::Mutex;
use pd_base::time::Timestamp;
use pd_domain::channel::Channel;
use pd_domain::event::ellipsis;
use pd_pipeline::notify::transport::Outcome;
use serde_json::Value;
use url::form_urlencoded::Serializer;

use super::callbacks::incoming;
use super::errors::failure;
use super::settings::Sender;
use super::sms::{Sms, fitting};
use super::{NAME, Twilio};
use crate::answers::{Awaited, AwaitedMessage, Poll, Polled, Received};
use crate::poll_pause::PollPause;

/// The pause while answers are likely: a message was sent lately.
const PAUSE: Duration = Duration::from_secs(5);
/// So many of these pauses otherwise.
const IDLE_PAUSES: u32 = 6;
const LATELY: Duration = Duration::from_secs(15 * 60);
/// Texts are read from so long before the position on: the list may show a text after later ones.
const OVERLAP: Duration = Duration::from_secs(30 * 60);
/// Maximum number of requests for reports at once, and for pages of texts.
const REPORTS_MAX: usize = 3;
const PAGES_MAX: usize = 3;

pub(super) struct Poller {
    twilio: Arc<Twilio>,
    sms: Option<Arc<Sms>>,
    /// When each awaited message is asked for next, by its SID; `None`: it has arrived. It only spares requests.
    checks: Mutex<BTreeMap<Arc<str>, Option<Timestamp>>>,
    pause: PollPause,
}

impl Poller {
    pub(super) fn new(twilio: Arc<Twilio>, sms: Option<Arc<Sms>>) -> Self {
        let pause = PollPause::new(NAME, Arc::clone(&twilio.clock));
        Self { twilio, sms, checks: Mutex::default(), pause }
    }

    /// Waits until it is time to ask. Returns Twilio's messages without a report, each with its resource.
    async fn wait(&self, awaited: &Awaited<'_>) -> Vec<(&'static str, AwaitedMessage)> {
        let mut own = Vec::new();
        for _ in 0..IDLE_PAUSES {
            self.twilio.clock.sleep(PAUSE).await;
            own = (awaited.messages)().into_iter().filter_map(|it| Some((resource(&it)?, it))).collect();
            let now = self.twilio.clock.now();
            if own.iter().any(|(_, message)| now.since(message.sent_at) < LATELY) {
                break;
            }
        }
        own
    }

    /// The messages whose report is due, those that have waited longest first.
    fn due(&self, mut awaited: Vec<(&'static str, AwaitedMessage)>) -> Vec<(&'static str, AwaitedMessage)> {
        let (now, mut checks) = (self.twilio.clock.now(), self.checks.lock());
        let check = |it: &AwaitedMessage| {
            checks.get(&it.receipt).copied().unwrap_or(Some(it.sent_at.plus(2 * PAUSE)))
        };
        *checks = awaited.iter().map(|(_, it)| (Arc::clone(&it.receipt), check(it))).collect();
        awaited.retain(|(_, it)| checks[&it.receipt].is_some_and(|at| at <= now));
        awaited.sort_by_key(|(_, it)| checks[&it.receipt]);
        awaited.truncate(REPORTS_MAX);
        for (_, it) in &awaited {
            // Less and less often: the pause is a third of the message's age.
            checks.insert(Arc::clone(&it.receipt), Some(now.plus(PAUSE.max(now.since(it.sent_at) / 3))));
        }
        awaited
    }

    /// Adds reports of messages that did not arrive.
    async fn reports(
        &self,
        awaited: Vec<(&'static str, AwaitedMessage)>,
        poll: &mut Poll,
    ) -> Result<(), Outcome> {
        for (resource, AwaitedMessage { receipt, token, .. }) in self.due(awaited) {
            let message = self.twilio.read(&format!("{resource}/{receipt}.json")).await?;
            let text = |key: &str| message[key].as_str().unwrap_or_default();
            match failure(text("status"), text("answered_by"), message["error_code"].as_u64()) {
                Some(reason) => {
                    poll.received.push(Received::Undelivered { token, receipt: receipt.to_string(), reason })
                }
                None if matches!(text("status"), "delivered" | "read" | "completed") => {
                    self.checks.lock().insert(receipt, None);
                }
                None => {}
            }
        }
        Ok(())
    }

    /// The text messages to our number since this position, which is the time of the latest one.
    async fn texts(&self, position: Option<&str>) -> Result<Poll, Outcome> {
        let Some(sms) = &self.sms else { return Ok(Poll::default()) };
        let now = self.twilio.clock.now();
        let since = position.and_then(Timestamp::parse).map_or(now, |at| at.min(now)).minus(OVERLAP);
        let (mut path, mut texts) = (texts_path(since, &sms.from), Vec::new());
        for _ in 0..PAGES_MAX {
            let page = self.twilio.read(&path).await?;
            let messages = page["messages"].as_array().map(Vec::as_slice).unwrap_or_default();
            let recent = messages.iter().filter_map(|message| Some((sent_at(message)?, message)));
            let recent: Vec<_> = recent.filter(|(at, _)| *at >= since).collect();
            let is_last = recent.len() < messages.len() || messages.is_empty();
            texts.extend(recent.into_iter().filter_map(|(at, message)| Some((at, inbound(at, message)?))));
            match page["next_page_uri"].as_str() {
                Some(next) if !is_last => next.clone_into(&mut path),
                _ => break,
            }
        }
        let position = texts.iter().map(|(at, _)| *at).max().map(Timestamp::to_iso);
        Ok(Poll { position, ..Poll::of(texts.into_iter().rev().map(|(_, text)| text).collect()) })
    }
}

#[async_trait]
impl Polled for Poller {
    fn name(&self) -> Option<&'static str> {
        Some(NAME)
    }

    async fn next(&self, awaited: &Awaited<'_>) -> Poll {
        let messages = self.wait(awaited).await;
        let (poll, failure) = match self.texts(awaited.position).await {
            Ok(mut poll) => {
                let failure = self.reports(messages, &mut poll).await.err();
                (poll, failure)
            }
            Err(failure) => (Poll::failed(), Some(failure)),
        };
        match failure {
            None => self.pause.succeeded(),
            // They do not wait for it.
            Some(_) if !poll.received.is_empty() => {}
            Some(Outcome::Retry { reason, todo, .. }) => self.pause.after_failure(&reason, todo).await,
            Some(
                Outcome::Permanent { reason }
                | Outcome::Unknown { reason }
                | Outcome::Sent { receipt: reason },
            ) => {
                self.pause.after_failure(&reason, None).await;
            }
        }
        poll
    }

    async fn respond(&self, to: &Received, said: &str) {
        let (Received::Text { from, .. }, Some(sms)) = (to, &self.sms) else { return };
        let text = fitting(|chars| ellipsis(said, chars).to_string());
        // Nothing follows from its loss: the answer itself was executed.
        let _unrepeated = sms.write(from, &text, None).await;
    }
}

/// Where Twilio keeps a message; `None`: its receipt is no SID, so a gateway has sent it.
fn resource(message: &AwaitedMessage) -> Option<&'static str> {
    let (kind, digits) = message.receipt.split_at_checked(2)?;
    let is_sid = digits.len() == 32 && digits.bytes().all(|byte| byte.is_ascii_hexdigit());
    match (message.channel, kind) {
        (Channel::Sms, "SM" | "MM") if is_sid => Some("Messages"),
        (Channel::Phone, "CA") if is_sid => Some("Calls"),
        _ => None,
    }
}

/// `None`: it is not to us.
fn inbound(at: Timestamp, message: &Value) -> Option<Received> {
    let text = |key: &str| message[key].as_str().unwrap_or_default();
    incoming(text("sid"), text("from"), text("body"), Some(at)).filter(|_| text("direction") == "inbound")
}

/// The list of messages to this sender.
fn texts_path(since: Timestamp, sender: &Sender) -> String {
    let mut query = Serializer::new(String::new());
    // By the day; the newest come first.
    query.append_pair("DateSent>", &since.to_iso()[..10]).append_pair("PageSize", "100");
    // A messaging service has several numbers.
    if let Sender::Number(number) = sender {
        query.append_pair("To", number);
    }
    format!("Messages.json?{}", query.finish())
}

/// When a message came.
fn sent_at(message: &Value) -> Option<Timestamp> {
    let at = message["date_sent"].as_str().or_else(|| message["date_created"].as_str())?;
    Timestamp::parse_rfc2822(at)
}
