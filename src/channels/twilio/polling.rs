//! Polls Twilio for replies and delivery reports. With callbacks, it polls only for reports, as a fallback: Twilio does not
//! retry a status callback, so one that arrives during a restart or a proxy outage is lost.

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

/// The pause while answers are likely: a message was sent lately.
const POLL_INTERVAL: Duration = Duration::from_secs(5);
/// So many of these pauses otherwise.
const IDLE_INTERVALS: u32 = 6;
const RECENT: Duration = Duration::from_secs(15 * 60);
/// Texts are read from so long before the position on: the list may show a text after later ones.
const OVERLAP: Duration = Duration::from_secs(30 * 60);
/// Messages up to this age are checked first, because their pages are the most likely to be waiting.
const FRESH: Duration = Duration::from_mins(5);

/// How often the status of a message is checked.
struct Pace {
    /// The message's age at the first check.
    first_check: Duration,
    /// Between these bounds, the pause between checks is a third of the message's age.
    pause_min: Duration,
    pause_max: Duration,
    requests_per_round: usize,
}

/// Rounds are short, because replies wait for them.
const WITHOUT_CALLBACKS: Pace = Pace {
    first_check: Duration::from_secs(10),
    pause_min: POLL_INTERVAL,
    pause_max: Duration::MAX,
    requests_per_round: 3,
};
/// The callback usually comes first. A lost one is still noticed within about a minute.
const WITH_CALLBACKS: Pace = Pace {
    first_check: Duration::from_secs(20),
    pause_min: Duration::from_secs(20),
    pause_max: Duration::from_secs(45),
    requests_per_round: 10,
};

pub(super) struct Poller {
    twilio: Arc<Twilio>,
    /// `None`: replies are not polled.
    sms: Option<Arc<Sms>>,
    pace: Pace,
    /// When each awaited message is asked for next, by its SID; `None`: it has arrived. It only spares requests.
    checks: Mutex<BTreeMap<Arc<str>, Option<Timestamp>>>,
    /// Answers may have come before this process began to ask, so it does not begin with a long pause.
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

    /// Waits until it is time to ask. Returns Twilio's messages without a report, each with its resource.
    async fn wait(&self, awaited: &Awaited<'_>) -> Vec<(&'static str, AwaitedMessage)> {
        let mut own = Vec::new();
        for _ in 0..IDLE_INTERVALS {
            self.twilio.clock.sleep(POLL_INTERVAL).await;
            own = (awaited.messages)().into_iter().filter_map(|it| Some((resource(&it)?, it))).collect();
            let now = self.twilio.clock.now();
            let is_first = !self.has_polled.swap(true, Ordering::Relaxed);
            if is_first || own.iter().any(|(_, message)| now.since(message.sent_at) < RECENT) {
                break;
            }
        }
        own
    }

    /// The messages whose report is due: fresh ones first, then those that have waited longest.
    fn due(&self, mut awaited: Vec<(&'static str, AwaitedMessage)>) -> Vec<(&'static str, AwaitedMessage)> {
        let (now, mut checks) = (self.twilio.clock.now(), self.checks.lock());
        let check = |it: &AwaitedMessage| {
            checks.get(&it.receipt).copied().unwrap_or(Some(it.sent_at.plus(self.pace.first_check)))
        };
        *checks = awaited.iter().map(|(_, it)| (Arc::clone(&it.receipt), check(it))).collect();
        awaited.retain(|(_, it)| checks[&it.receipt].is_some_and(|at| at <= now));
        // After a restart, every message of the last hour is due.
        awaited.sort_by_key(|(_, message)| (now.since(message.sent_at) > FRESH, checks[&message.receipt]));
        awaited.truncate(self.pace.requests_per_round);
        awaited
    }

    fn schedule_next_check(&self, receipt: &Arc<str>, sent_at: Timestamp) {
        let now = self.twilio.clock.now();
        let pause = (now.since(sent_at) / 3).clamp(self.pace.pause_min, self.pace.pause_max);
        self.checks.lock().insert(Arc::clone(receipt), Some(now.plus(pause)));
    }

    /// Adds reports of messages that did not arrive.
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

    /// The text messages to us since this position, which is the time of the latest message in the list.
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
        // Reports have no position and are idempotent, so each server checks them: no owner is stored, and none has to be
        // replaced after a crash.
        (!self.twilio.callbacks).then_some(NAME)
    }

    fn problem(&self) -> Option<PollProblem> {
        // With callbacks, replies still arrive, so a failure of the fallback is only logged.
        self.pause.problem().filter(|_| !self.twilio.callbacks)
    }

    fn next<'a>(&'a self, awaited: &'a Awaited<'_>) -> BoxFuture<'a, Poll> {
        Box::pin(async move {
            let due = self.due(self.wait(awaited).await);
            if due.is_empty() && self.twilio.callbacks {
                // No request is made, so an earlier failure must not be logged as recovered.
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
                // They do not wait for it.
                Some(_) if !poll.received.is_empty() => {}
                Some(Outcome::Retry { reason, todo, .. }) => self.pause.after_failure(&reason, todo).await,
                Some(other) => self.pause.after_failure(&other.into_text(), None).await,
            }
            poll
        })
    }

    fn respond<'a>(&'a self, to: &'a Received, said: &'a str) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            let (Received::Text { from, .. }, Some(sms)) = (to, &self.sms) else { return };
            // Nothing follows from its loss: the answer itself was executed.
            let _unrepeated = sms.send_text(from, &reply(said), None).await;
        })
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
