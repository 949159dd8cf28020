//! Polls Twilio for replies and delivery reports.
//!
//! If callbacks are enabled, only delivery reports are polled, as a fallback. Twilio does not retry a status
//! callback, so a callback that is sent during a restart or a proxy outage is lost.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::future::BoxFuture;
use pd_base::mutex::Mutex;
use pd_base::time::Timestamp;
use pd_domain::user::channel::Channel;
use pd_pipeline::notify::transport::Outcome;

use super::errors::reported_failure;
use super::list::List;
use super::sms::{Sms, reply};
use super::{NAME, Twilio};
use crate::poll_backoff::PollPause;
use crate::replies::{Awaited, AwaitedMessage, Poll, PollProblem, Polled, Received};

/// The polling interval while replies are likely, which is shortly after a message was sent.
const POLL_INTERVAL: Duration = Duration::from_secs(5);
/// Number of polling intervals to wait when no message was sent recently.
const IDLE_INTERVALS: u32 = 6;
const RECENT: Duration = Duration::from_secs(15 * 60);
/// How far back from the stored position each poll starts reading inbound SMS. The overlap is needed because
/// messages can appear in Twilio's list late and out of order.
const OVERLAP: Duration = Duration::from_secs(30 * 60);
/// The maximum age of a fresh message. Fresh messages are checked first, because their page is the most likely to
/// still be waiting for a delivery report.
const FRESH: Duration = Duration::from_mins(5);

/// How often the status of a message is checked.
struct Pace {
    /// The message's age at the first check.
    first_check: Duration,
    /// The delay between checks is a third of the message's age, clamped to these bounds.
    pause_min: Duration,
    pause_max: Duration,
    requests_per_round: usize,
}

/// The pace when callbacks are disabled. Each round makes only a few requests, because replies are not processed
/// until the round ends.
const WITHOUT_CALLBACKS: Pace = Pace {
    first_check: Duration::from_secs(10),
    pause_min: POLL_INTERVAL,
    pause_max: Duration::MAX,
    requests_per_round: 3,
};
/// The pace when callbacks are enabled. The callback usually arrives before the first check, and a lost callback is
/// still noticed within about a minute.
const WITH_CALLBACKS: Pace = Pace {
    first_check: Duration::from_secs(20),
    pause_min: Duration::from_secs(20),
    pause_max: Duration::from_secs(45),
    requests_per_round: 10,
};

pub(super) struct Poller {
    twilio: Arc<Twilio>,
    /// The SMS sender whose replies are polled, or `None` if replies are not polled.
    sms: Option<Arc<Sms>>,
    pace: Pace,
    /// When to check each awaited message next, keyed by SID. The value is `None` once the message is delivered.
    /// This schedule exists only to avoid unnecessary requests.
    checks: Mutex<BTreeMap<Arc<str>, Option<Timestamp>>>,
    /// Whether this process has polled yet. The first poll skips the idle wait, because replies may have arrived
    /// before the process started.
    has_polled: AtomicBool,
    pause: PollPause,
}

impl Poller {
    pub(super) fn new(twilio: Arc<Twilio>, sms: Option<Arc<Sms>>) -> Self {
        let pause = PollPause::new(NAME, Arc::clone(&twilio.clock));
        let (sms, pace, pause) = if twilio.callbacks {
            (None, WITH_CALLBACKS, pause.with_subject("delivery reports"))
        } else {
            (sms, WITHOUT_CALLBACKS, pause)
        };
        Self { twilio, sms, pace, checks: Mutex::default(), has_polled: AtomicBool::new(false), pause }
    }

    /// Waits until the next poll is due. Returns the Twilio messages that have no delivery report yet, each with
    /// its resource type.
    async fn wait(&self, awaited: &Awaited<'_>) -> Vec<(&'static str, AwaitedMessage)> {
        let mut pending = Vec::new();
        for _ in 0..IDLE_INTERVALS {
            self.twilio.clock.sleep(POLL_INTERVAL).await;
            pending = (awaited.messages)()
                .into_iter()
                .filter_map(|message| Some((resource(&message)?, message)))
                .collect();
            let now = self.twilio.clock.now();
            let is_first = !self.has_polled.swap(true, Ordering::Relaxed);
            if is_first || pending.iter().any(|(_, message)| now.since(message.sent_at) < RECENT) {
                break;
            }
        }
        pending
    }

    /// Returns the messages that are due for a status check: fresh ones first, then those that have waited longest.
    fn due(&self, mut awaited: Vec<(&'static str, AwaitedMessage)>) -> Vec<(&'static str, AwaitedMessage)> {
        let now = self.twilio.clock.now();
        let mut checks = self.checks.lock();
        let check = |message: &AwaitedMessage| {
            checks.get(&message.receipt).copied().unwrap_or(Some(message.sent_at.plus(self.pace.first_check)))
        };
        *checks = awaited.iter().map(|(_, message)| (Arc::clone(&message.receipt), check(message))).collect();
        awaited.retain(|(_, message)| checks[&message.receipt].is_some_and(|at| at <= now));
        // Check fresh messages first, because after a restart every message from the last hour is due at once.
        awaited.sort_by_key(|(_, message)| (now.since(message.sent_at) > FRESH, checks[&message.receipt]));
        awaited.truncate(self.pace.requests_per_round);
        awaited
    }

    fn schedule_next_check(&self, receipt: &Arc<str>, sent_at: Timestamp) {
        let now = self.twilio.clock.now();
        let pause = (now.since(sent_at) / 3).clamp(self.pace.pause_min, self.pace.pause_max);
        self.checks.lock().insert(Arc::clone(receipt), Some(now.plus(pause)));
    }

    /// Checks the due messages, and adds a report to `poll` for each one that was not delivered.
    async fn reports(
        &self,
        due: Vec<(&'static str, AwaitedMessage)>,
        poll: &mut Poll,
    ) -> Result<(), Outcome> {
        for (resource, AwaitedMessage { receipt, token, sent_at, .. }) in due {
            // If this request fails, the remaining messages stay due for the next round.
            self.schedule_next_check(&receipt, sent_at);
            let message = self.twilio.read(&format!("{resource}/{receipt}.json")).await?;
            let text = |key: &str| message[key].as_str().unwrap_or_default();
            match reported_failure(text("status"), text("answered_by"), message["error_code"].as_u64()) {
                Some(failure) => {
                    poll.received.push(Received::Undelivered {
                        token,
                        receipt: receipt.to_string(),
                        failure,
                    });
                }
                None if matches!(text("status"), "delivered" | "read" | "completed") => {
                    self.checks.lock().insert(receipt, None);
                }
                None => {}
            }
        }
        Ok(())
    }

    /// Fetches the inbound SMS since `position`, which is the time of the latest message seen in the list.
    async fn texts(&self, position: Option<&str>) -> Result<Poll, Outcome> {
        let Some(sms) = &self.sms else { return Ok(Poll::default()) };
        let now = self.twilio.clock.now();
        let position = position.and_then(Timestamp::parse).map(|at| at.min(now));
        let since = position.unwrap_or(now).minus(OVERLAP);
        let mut list = List::new(&sms.from, since, position.unwrap_or(since));
        let mut next = Some(list.first_path());
        while let Some(path) = next {
            next = list.add(&self.twilio.read(&path).await?)?;
        }
        Ok(list.into_poll())
    }
}

impl Polled for Poller {
    fn name(&self) -> Option<&'static str> {
        // With callbacks, only delivery reports are polled. They are idempotent and need no stored position, so
        // every server can poll for them. There is then no need to record which server owns the poller, or to
        // replace that server after a crash.
        (!self.twilio.callbacks).then_some(NAME)
    }

    fn problem(&self) -> Option<PollProblem> {
        // With callbacks, polling is only a fallback and replies still arrive, so a polling failure is only logged.
        self.pause.problem().filter(|_| !self.twilio.callbacks)
    }

    fn next<'a>(&'a self, awaited: &'a Awaited<'_>) -> BoxFuture<'a, Poll> {
        Box::pin(async move {
            let due = self.due(self.wait(awaited).await);
            if due.is_empty() && self.twilio.callbacks {
                // Return early. Otherwise this round, which makes no requests, would be logged as a recovery from
                // an earlier failure.
                return Poll::default();
            }
            let (poll, failure) = match self.texts(awaited.position).await {
                Ok(mut poll) => {
                    let failure = self.reports(due, &mut poll).await.err();
                    (poll, failure)
                }
                Err(failure) => (Poll::failed(), Some(failure)),
            };
            match failure {
                None => self.pause.succeeded(),
                // Skip the backoff, because it would delay the items that were already received.
                Some(_) if !poll.received.is_empty() => {}
                Some(Outcome::Retry { reason, todo, .. }) => self.pause.after_failure(&reason, todo).await,
                Some(other) => self.pause.after_failure(&other.into_text(), None).await,
            }
            poll
        })
    }

    fn respond<'a>(&'a self, to: &'a Received, confirmation: &'a str) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            let (Received::Text { from, .. }, Some(sms)) = (to, &self.sms) else { return };
            // Losing the confirmation is harmless, because the reply has already been applied.
            let _outcome = sms.send_text(from, &reply(confirmation), None).await;
        })
    }
}

/// Returns the Twilio resource type of a message. Returns `None` for a message that a gateway sent, whose receipt
/// is not a Twilio SID.
fn resource(message: &AwaitedMessage) -> Option<&'static str> {
    let (kind, digits) = message.receipt.split_at_checked(2)?;
    let is_sid = digits.len() == 32 && digits.bytes().all(|byte| byte.is_ascii_hexdigit());
    match (message.channel, kind) {
        (Channel::Sms, "SM" | "MM") if is_sid => Some("Messages"),
        (Channel::Phone, "CA") if is_sid => Some("Calls"),
        _ => None,
    }
}
