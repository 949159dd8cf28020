//! Asks Twilio for answers and reports, where it cannot call this installation.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use pd_base::mutex::Mutex;
use pd_base::time::Timestamp;
use pd_domain::event::ellipsis;
use pd_pipeline::notify::transport::{Message, Outcome};
use serde_json::Value;
use url::form_urlencoded::Serializer;

use super::callbacks::incoming;
use super::errors::failure;
use super::settings::Sender;
use super::sms::{Sms, fitting};
use super::{NAME, Twilio};
use crate::answers::{Polled, Received};
use crate::poll_pause::PollPause;

/// The pause while answers are likely: a message was sent lately.
const PAUSE: Duration = Duration::from_secs(5);
const PAUSE_IDLE: Duration = Duration::from_secs(30);
const LATELY: Duration = Duration::from_secs(15 * 60);
/// How long after a message its report counts.
const REPORT_TIME: Duration = Duration::from_secs(60 * 60);
/// Texts that came while no process ran are answers, too. Their ids are known for longer, so that none acts twice.
const TEXTS_SINCE: Duration = Duration::from_secs(30 * 60);
/// Maximum number of requests for reports at once, and for pages of texts.
const REPORTS_MAX: usize = 3;
const PAGES_MAX: usize = 3;
const SENT_MAX: usize = 1_000;
/// Replies to one message. Some recipients are machines that answer each.
const REPLIES_MAX: u8 = 5;

struct SentMessage {
    /// `Messages` or `Calls`.
    resource: &'static str,
    sid: String,
    to: String,
    token: Option<String>,
    /// All by the monotonic clock.
    sent_at: Duration,
    /// `None`: its report is known.
    check_at: Option<Duration>,
    replies: u8,
}

/// What this process has sent during the last hour.
#[derive(Default)]
pub(super) struct SentMessages(Mutex<VecDeque<SentMessage>>);

impl SentMessages {
    pub(super) fn add(&self, resource: &'static str, sid: &str, message: &Message, now: Duration) {
        self.with(now, |sent| {
            if sent.len() >= SENT_MAX {
                sent.pop_front();
            }
            sent.push_back(SentMessage {
                resource,
                sid: sid.to_owned(),
                to: message.to.address.clone(),
                token: message.token.clone(),
                sent_at: now,
                check_at: message.token.as_ref().map(|_| now + 2 * PAUSE),
                replies: 0,
            });
        });
    }

    fn with<R>(&self, now: Duration, work: impl FnOnce(&mut VecDeque<SentMessage>) -> R) -> R {
        let mut sent = self.0.lock();
        while sent.front().is_some_and(|it| now.saturating_sub(it.sent_at) > REPORT_TIME) {
            sent.pop_front();
        }
        work(&mut sent)
    }

    /// The messages whose report is due: resource, SID and token.
    fn due(&self, now: Duration) -> Vec<(&'static str, String, String)> {
        self.with(now, |sent| {
            let due = sent.iter_mut().filter(|it| it.check_at.is_some_and(|at| at <= now)).take(REPORTS_MAX);
            let take = |it: &mut SentMessage| {
                // Less and less often: the pause is a third of the message's age.
                it.check_at = Some(now + PAUSE.max(now.saturating_sub(it.sent_at) / 3));
                Some((it.resource, it.sid.clone(), it.token.clone()?))
            };
            due.filter_map(take).collect()
        })
    }

    /// Its report is known.
    fn settle(&self, sid: &str, now: Duration) {
        self.with(now, |sent| {
            sent.iter_mut().filter(|it| it.sid == sid).for_each(|it| it.check_at = None);
        });
    }

    /// Whether this process replies to somebody: it has written to them lately, and has not replied too often. Other
    /// processes read the same answers, but did not write.
    fn takes_reply(&self, to: &str, now: Duration) -> bool {
        self.with(now, |sent| {
            let last = sent.iter_mut().rev().find(|it| it.to == to && it.replies < REPLIES_MAX);
            last.map(|it| it.replies += 1).is_some()
        })
    }
}

pub(super) struct Poller {
    twilio: Arc<Twilio>,
    sms: Option<Arc<Sms>>,
    /// The texts that were passed on: when they came, and their SIDs.
    seen: Mutex<BTreeSet<(Timestamp, String)>>,
    pause: PollPause,
}

impl Poller {
    pub(super) fn new(twilio: Arc<Twilio>, sms: Option<Arc<Sms>>) -> Self {
        let pause = PollPause::new(NAME, Arc::clone(&twilio.clock));
        Self { twilio, sms, seen: Mutex::default(), pause }
    }

    /// Adds reports of messages that did not arrive.
    async fn reports(&self, received: &mut Vec<Received>) -> Result<(), Outcome> {
        for (resource, sid, token) in self.twilio.sent.due(self.twilio.clock.monotonic()) {
            let message = self.twilio.read(&format!("{resource}/{sid}.json")).await?;
            let text = |key: &str| message[key].as_str().unwrap_or_default();
            let reason = failure(text("status"), text("answered_by"), message["error_code"].as_u64());
            if reason.is_some() || matches!(text("status"), "delivered" | "read" | "completed") {
                self.twilio.sent.settle(&sid, self.twilio.clock.monotonic());
            }
            received.extend(reason.map(|reason| Received::Undelivered { token, receipt: sid, reason }));
        }
        Ok(())
    }

    /// Adds new text messages to our number, the newest first.
    async fn texts(&self, received: &mut Vec<Received>) -> Result<(), Outcome> {
        let Some(sms) = &self.sms else { return Ok(()) };
        let since = self.twilio.clock.now().minus(TEXTS_SINCE);
        let mut path = texts_path(since, &sms.from);
        for _ in 0..PAGES_MAX {
            let page = self.twilio.read(&path).await?;
            let messages = page["messages"].as_array().map(Vec::as_slice).unwrap_or_default();
            let recent = messages.iter().filter_map(|message| Some((sent_at(message)?, message)));
            let recent: Vec<_> = recent.filter(|(at, _)| *at >= since).collect();
            let is_last = recent.len() < messages.len() || messages.is_empty();
            received.extend(recent.into_iter().filter_map(|(at, message)| self.new_text(at, message)));
            match page["next_page_uri"].as_str() {
                Some(next) if !is_last => next.clone_into(&mut path),
                _ => break,
            }
        }
        let mut seen = self.seen.lock();
        *seen = seen.split_off(&(since, String::new()));
        Ok(())
    }

    /// `None`: it was passed on before, or is not to us.
    fn new_text(&self, at: Timestamp, message: &Value) -> Option<Received> {
        let text = |key: &str| message[key].as_str().unwrap_or_default();
        if text("direction") != "inbound" {
            return None;
        }
        let mut seen = self.seen.lock();
        let is_new = seen.insert((at, text("sid").to_owned()));
        if is_new { incoming(text("sid"), text("from"), text("body")) } else { None }
    }
}

#[async_trait]
impl Polled for Poller {
    async fn next(&self) -> Vec<Received> {
        let clock = &self.twilio.clock;
        let now = clock.monotonic();
        let sent_lately = |sent: &mut VecDeque<SentMessage>| {
            sent.back().is_some_and(|it| now.saturating_sub(it.sent_at) < LATELY)
        };
        let pause = if self.twilio.sent.with(now, sent_lately) { PAUSE } else { PAUSE_IDLE };
        clock.sleep(pause).await;
        let mut received = Vec::new();
        let texts = self.texts(&mut received).await;
        received.reverse();
        let failure = match texts {
            Ok(()) => self.reports(&mut received).await.err(),
            Err(failure) => Some(failure),
        };
        match failure {
            None => self.pause.succeeded(),
            // They do not wait for it.
            Some(_) if !received.is_empty() => {}
            Some(Outcome::Retry { reason, todo, .. }) => self.pause.after_failure(&reason, todo).await,
            Some(
                Outcome::Permanent { reason }
                | Outcome::Unknown { reason }
                | Outcome::Sent { receipt: reason },
            ) => {
                self.pause.after_failure(&reason, None).await;
            }
        }
        received
    }

    async fn respond(&self, to: &Received, said: &str) {
        let (Received::Text { from, .. }, Some(sms)) = (to, &self.sms) else { return };
        if self.twilio.sent.takes_reply(from, self.twilio.clock.monotonic()) {
            let text = fitting(|chars| ellipsis(said, chars).to_string());
            // Nothing follows from its loss: the answer itself was executed.
            let _unrepeated = sms.write(from, &text, None).await;
        }
    }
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
