//! Measures how quickly critical triggers from low-volume services are paged while other services flood the
//! cluster.

use std::fmt;
use std::time::Duration;

use pd_base::clock::{Clock as _, SystemClock};

use super::load_generators::{Response, Sent};
use super::measurements::{WebhookResults, quantile};
use crate::rig::event;
use crate::rig::http::Connection;

/// Number of quiet services. They are used round-robin, so that each service sends a trigger every few seconds.
pub(super) const QUIET_SERVICES: usize = 16;
const TRIGGER_EVERY: Duration = Duration::from_millis(250);
const PAGE_P99_MAX: Duration = Duration::from_secs(5);

/// Sends triggers to the servers round-robin. A slow response does not delay the next trigger.
pub(super) fn send_triggers(addresses: &[String], routing_keys: &[String], duration: Duration) -> Vec<Sent> {
    let clock = SystemClock::new();
    let run = clock.now().as_millis();
    std::thread::scope(|scope| {
        let mut requests = Vec::new();
        while clock.monotonic() < duration {
            let number = requests.len();
            let server = number % addresses.len();
            let routing_key = &routing_keys[number % routing_keys.len()];
            let key = format!("quiet-{run}-{number}");
            requests.push(scope.spawn(move || send_trigger(server, &addresses[server], routing_key, key)));
            std::thread::sleep(TRIGGER_EVERY);
        }
        requests.into_iter().map(|request| request.join().expect("a sender does not panic")).collect()
    })
}

fn send_trigger(server: usize, address: &str, routing_key: &str, key: String) -> Sent {
    let clock = SystemClock::new();
    let at = clock.now();
    let body = event(routing_key, "trigger", &key).to_string();
    let response = Connection::open(address)
        .and_then(|mut connection| connection.request("POST", "/v2/enqueue", "", Some(body.as_bytes())));
    Sent { server, key, at, took: clock.monotonic(), response: response.ok().as_ref().map(Response::of) }
}

/// The outcome of the triggers. Latencies are measured from the start of the request.
#[derive(Debug)]
pub(super) struct QuietResult {
    sent: usize,
    rejected: usize,
    /// The time that each trigger took to be accepted. This list and the next two are sorted.
    until_accepted: Vec<Duration>,
    until_incident: Vec<Duration>,
    until_page: Vec<Duration>,
    /// How long after the first trigger the trigger with the slowest page was sent.
    slowest_sent_after: Duration,
}

impl QuietResult {
    pub(super) fn of(sent: &[Sent], webhooks: &WebhookResults) -> Self {
        let sorted = |elapsed: &dyn Fn(&Sent) -> Option<Duration>| {
            let accepted = sent.iter().filter(|trigger| trigger.accepted());
            let mut times: Vec<_> =
                accepted.map(|trigger| elapsed(trigger).unwrap_or(Duration::MAX)).collect();
            times.sort_unstable();
            times
        };
        let slowest =
            sent.iter().max_by_key(|trigger| webhooks.first.get(&trigger.key).map(|at| at.since(trigger.at)));
        Self {
            slowest_sent_after: slowest
                .zip(sent.first())
                .map_or(Duration::ZERO, |(slowest, first)| slowest.at.since(first.at)),
            sent: sent.len(),
            rejected: sent.iter().filter(|trigger| !trigger.accepted()).count(),
            until_accepted: sorted(&|trigger| Some(trigger.took)),
            until_incident: sorted(&|trigger| Some(webhooks.decided.get(&trigger.key)?.since(trigger.at))),
            until_page: sorted(&|trigger| Some(webhooks.first.get(&trigger.key)?.since(trigger.at))),
        }
    }

    /// Returns the bounds that were exceeded.
    pub(super) fn violations(&self) -> Vec<String> {
        let mut violations = Vec::new();
        if self.rejected > 0 {
            violations.push(format!("{} triggers of quiet services were rejected", self.rejected));
        }
        let p99 = quantile(&self.until_page, 0.99);
        if p99 >= PAGE_P99_MAX {
            violations.push(format!("quiet services were paged after {:.1} s (p99)", p99.as_secs_f64()));
        }
        violations
    }
}

impl fmt::Display for QuietResult {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "quiet services: {} sent, {} rejected", self.sent, self.rejected)?;
        for (step, times) in [
            ("accepted", &self.until_accepted),
            ("incident", &self.until_incident),
            ("page", &self.until_page),
        ] {
            let [p50, p99] = [0.5, 0.99].map(|fraction| quantile(times, fraction).as_secs_f64());
            write!(f, ", {step} p50 {p50:.1} s and p99 {p99:.1} s")?;
        }
        write!(f, ", the slowest was sent after {:.1} s", self.slowest_sent_after.as_secs_f64())
    }
}
