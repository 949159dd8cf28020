//! The results of a run: its latencies and its SLO checks. The checks are based on the stored incidents and on the
//! messages that reached the mock receivers.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use pd_base::time::Timestamp;
use serde_json::Value;

use super::buffering::Buffering;
use super::installation::{Installation, Takeover};
use super::load_generators::Sent;
use crate::rig::poll;

/// How long to wait for all events to be processed after the load stops.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(180);
/// How long a failure may affect the clients of the surviving servers.
const IMPACT_MAX: Duration = Duration::from_secs(5);
const ACCEPT_P999_MAX: Duration = Duration::from_secs(3);
const ACCEPT_MAX: Duration = Duration::from_secs(5);
const TAKEOVER_MAX: Duration = Duration::from_secs(5);
const PAGE_MAX: Duration = Duration::from_secs(10);
const RECOVERED_MAX: Duration = Duration::from_secs(10);

/// The start time of each phase of a run.
pub(super) struct Times {
    pub(super) began: Timestamp,
    pub(super) broken: Timestamp,
    pub(super) repaired: Timestamp,
    pub(super) stopped: Timestamp,
}

/// How a failure affects the store.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Impact {
    StaysUp,
    /// The store accepts no appends until the failure is repaired.
    Outage,
}

/// A period in which nothing happened.
#[derive(Clone, Copy, Default)]
struct Gap {
    /// The time since the failure. It shows whether the failure or its repair caused the gap.
    start: Duration,
    length: Duration,
}

impl fmt::Display for Gap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} (from {})", seconds(self.length), seconds(self.start))
    }
}

/// The measurements from one run.
pub struct Figures {
    name: &'static str,
    sent: usize,
    accepted: usize,
    /// Keys of accepted events without an incident.
    lost: Vec<String>,
    /// Keys that opened more than one incident.
    several_incidents: Vec<String>,
    /// Keys of accepted events for which no one was notified.
    unnotified: Vec<String>,
    emails: usize,
    webhooks: usize,
    /// Message-IDs that were received more than once, and keys whose webhooks had more than one ID.
    repeated: Vec<String>,
    /// Number of webhooks that were redelivered with the same ID, which lets the receiver deduplicate them.
    repeated_webhooks: usize,
    /// Number of events that a surviving server was still failing to accept once `IMPACT_MAX` had passed since the
    /// failure.
    rejected_late: usize,
    rejected: usize,
    /// Number of rejections that had no `Retry-After` header, or had a status other than 503.
    invalid_rejections: usize,
    accept_p999: Duration,
    accept_max: Duration,
    /// The longest period during which no server accepted an event.
    longest_without_intake: Gap,
    /// The longest period during which no webhook was received.
    longest_gap: Gap,
    page_max: Duration,
    /// How long it took every server to accept an event after quorum was restored.
    recovered: Option<Duration>,
    /// `None` if the servers have no outage buffer.
    buffering: Option<Buffering>,
    /// The takeovers that the servers logged. They show where the failover time was spent.
    takeovers: Vec<Takeover>,
}

impl Figures {
    /// Waits until all events are processed, then collects the measurements. `down` is the index of the failed
    /// server, if any.
    pub(super) fn collect(
        installation: &Installation,
        (name, impact): (&'static str, Impact),
        sent: &[Sent],
        down: Option<usize>,
        times: &Times,
    ) -> Self {
        let accepted = first_accepted(sent);
        let keys: BTreeSet<&str> = accepted.keys().copied().collect();
        let mut incidents = BTreeMap::new();
        let mut webhooks = WebhookResults::default();
        poll(SETTLE_TIMEOUT, || {
            incidents = incidents_by_key(installation, times.began);
            webhooks = WebhookResults::of(installation, &keys);
            let settled =
                keys.iter().all(|key| incidents.contains_key(*key) && webhooks.first.contains_key(*key));
            if !settled {
                std::thread::sleep(Duration::from_secs(1));
            }
            settled
        });
        let missing = |is_present: &dyn Fn(&str) -> bool| {
            keys.iter().filter(|key| !is_present(key)).map(|key| (*key).to_owned()).collect::<Vec<_>>()
        };
        let surviving: Vec<&Sent> = sent.iter().filter(|sent| Some(sent.server) != down).collect();
        let rejected: Vec<&Sent> =
            surviving.iter().copied().filter(|sent| sent.response.is_some() && !sent.accepted()).collect();
        let late = |sent: &&&Sent| !sent.accepted() && sent.responded_at() > times.broken.plus(IMPACT_MAX);
        let is_invalid = |sent: &&&Sent| {
            sent.response.is_none_or(|response| response.status != 503 || !response.has_retry_after)
        };
        let mut latencies: Vec<Duration> =
            surviving.iter().filter(|sent| sent.accepted()).map(|sent| sent.took).collect();
        latencies.sort_unstable();
        let page = |(key, at): (&&str, &Timestamp)| Some(webhooks.first.get(*key)?.since(*at));
        let mut repeated = webhooks.several_ids.clone();
        repeated.extend(
            installation.email.counts().into_iter().filter(|(_, count)| *count > 1).map(|(id, _)| id),
        );
        Self {
            name,
            sent: sent.len(),
            accepted: sent.iter().filter(|sent| sent.accepted()).count(),
            lost: missing(&|key| incidents.contains_key(key)),
            several_incidents: incidents
                .iter()
                .filter(|(_, count)| **count > 1)
                .map(|(key, _)| key.clone())
                .collect(),
            unnotified: missing(&|key| webhooks.first.contains_key(key)),
            emails: installation.email.emails().len(),
            webhooks: webhooks.first.len(),
            repeated,
            repeated_webhooks: webhooks.repeated,
            rejected_late: surviving.iter().filter(late).count(),
            rejected: rejected.len(),
            invalid_rejections: rejected.iter().filter(is_invalid).count(),
            accept_p999: quantile(&latencies, 0.999),
            accept_max: latencies.last().copied().unwrap_or_default(),
            longest_without_intake: longest_gap(
                sent.iter().filter(|sent| sent.accepted()).map(Sent::responded_at),
                times,
            ),
            longest_gap: longest_gap(webhooks.first.values().copied(), times),
            page_max: accepted.iter().filter_map(page).max().unwrap_or_default(),
            recovered: (impact == Impact::Outage)
                .then(|| recovery_time(sent, installation.servers.len(), times)),
            buffering: installation.has_buffer().then(|| Buffering::collect(sent, &webhooks.first)),
            takeovers: installation.takeovers_since(times.broken),
        }
    }

    /// Returns the guarantees that were violated. Unlike time bounds, guarantees must hold no matter what fails or
    /// how slow the machine is.
    pub fn violated_guarantees(&self) -> Vec<String> {
        let mut violations = Vec::new();
        if self.accepted == 0 {
            violations.push("nothing was accepted".to_owned());
        }
        for (what, keys) in [
            ("lost", &self.lost),
            ("several incidents", &self.several_incidents),
            ("repeated", &self.repeated),
            ("without a notification", &self.unnotified),
        ] {
            if !keys.is_empty() {
                violations.push(format!("{what}: {} ({:?} …)", keys.len(), &keys[..keys.len().min(5)]));
            }
        }
        if self.recovered == Some(Duration::MAX) {
            violations.push("not every server accepted again".to_owned());
        }
        violations
    }

    /// Returns the violated guarantees and the bounds that were exceeded.
    pub fn violations(&self) -> Vec<String> {
        let mut violations = self.violated_guarantees();
        violations.extend(self.buffering.iter().flat_map(Buffering::violations));
        let mut check = |what: &str, value: Duration, max: Duration| {
            if value > max {
                violations.push(format!("{what}: {} > {} s", seconds(value), max.as_secs()));
            }
        };
        match self.recovered {
            Some(recovered) => check("accepting again", recovered, RECOVERED_MAX),
            None => {
                check("accepts, p99.9", self.accept_p999, ACCEPT_P999_MAX);
                check("accepts, worst", self.accept_max, ACCEPT_MAX);
                check("taken over", self.longest_gap.length, TAKEOVER_MAX);
                check("latest page", self.page_max, PAGE_MAX);
            }
        }
        if self.recovered.is_none() && self.rejected_late > 0 {
            violations.push(format!(
                "refused or unanswered after {} s: {}",
                IMPACT_MAX.as_secs(),
                self.rejected_late
            ));
        }
        if self.recovered.is_some() && self.invalid_rejections > 0 {
            violations
                .push(format!("refused other than by 503 with Retry-After: {}", self.invalid_rejections));
        }
        violations
    }
}

impl fmt::Display for Figures {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{}: {} sent, {} accepted, {} lost, {} with several incidents, {} without a notification, {} mails and {} \
             webhooks, {} repeated, {} again with the same id; {} refused ({} after 5 s, {} not by 503 and Retry-After); \
             accepts p99.9 {}, worst {}; longest without intake {}, without a page {}, latest page {}",
            self.name,
            self.sent,
            self.accepted,
            self.lost.len(),
            self.several_incidents.len(),
            self.unnotified.len(),
            self.emails,
            self.webhooks,
            self.repeated.len(),
            self.repeated_webhooks,
            self.rejected,
            self.rejected_late,
            self.invalid_rejections,
            seconds(self.accept_p999),
            seconds(self.accept_max),
            self.longest_without_intake,
            self.longest_gap,
            seconds(self.page_max),
        )?;
        if let Some(buffering) = &self.buffering {
            write!(f, "; {buffering}")?;
        }
        for Takeover { server, work, after } in &self.takeovers {
            write!(f, "; server {server} took over {work} after {}", seconds(*after))?;
        }
        match self.recovered {
            Some(Duration::MAX) => f.write_str("; never accepting again"),
            Some(recovered) => write!(f, "; accepting again after {}", seconds(recovered)),
            None => Ok(()),
        }
    }
}

fn seconds(duration: Duration) -> String {
    format!("{:.2} s", duration.as_secs_f64())
}

pub(super) fn quantile(sorted: &[Duration], fraction: f64) -> Duration {
    let last = sorted.len().saturating_sub(1);
    #[expect(clippy::cast_precision_loss, clippy::cast_possible_truncation, clippy::cast_sign_loss)]
    let index = (last as f64 * fraction).ceil() as usize;
    sorted.get(index).copied().unwrap_or_default()
}

/// Returns the time at which each accepted key was first accepted.
pub(super) fn first_accepted(sent: &[Sent]) -> BTreeMap<&str, Timestamp> {
    let mut first = BTreeMap::new();
    for sent in sent.iter().filter(|sent| sent.accepted()) {
        let at = first.entry(sent.key.as_str()).or_insert(sent.responded_at());
        *at = (*at).min(sent.responded_at());
    }
    first
}

/// Returns the number of incidents for each dedup key. Queries the second server, which has not handled any of the
/// earlier REST requests.
fn incidents_by_key(installation: &Installation, began: Timestamp) -> BTreeMap<String, usize> {
    let statuses = "statuses[]=triggered&statuses[]=acknowledged&statuses[]=resolved";
    let since = began.minus(Duration::from_secs(5)).to_iso();
    let mut counts = BTreeMap::new();
    for incident in installation.servers[1].list(&format!("/incidents?{statuses}&since={since}"), "incidents")
    {
        *counts.entry(incident["incident_key"].as_str().unwrap_or_default().to_owned()).or_default() += 1;
    }
    counts
}

/// Returns the time from when quorum was restored until every server had accepted an event, or [`Duration::MAX`] if
/// a server never did.
fn recovery_time(sent: &[Sent], servers: usize, times: &Times) -> Duration {
    let first = |server| {
        let accepted = sent
            .iter()
            .filter(|sent| sent.server == server && sent.accepted() && sent.responded_at() >= times.repaired);
        accepted.map(|sent| sent.responded_at().since(times.repaired)).min().unwrap_or(Duration::MAX)
    };
    (0..servers).map(first).max().unwrap_or(Duration::MAX)
}

/// The webhooks received for a set of dedup keys.
#[derive(Default)]
pub(super) struct WebhookResults {
    pub(super) first: BTreeMap<String, Timestamp>,
    /// When the incidents stage decided to page, for each key.
    pub(super) decided: BTreeMap<String, Timestamp>,
    /// Keys whose webhooks had more than one ID.
    several_ids: Vec<String>,
    /// Number of webhooks that were redelivered with the same ID.
    repeated: usize,
}

impl WebhookResults {
    pub(super) fn of(installation: &Installation, keys: &BTreeSet<&str>) -> Self {
        let mut results = Self::default();
        let mut ids: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
        for request in installation.hook.requests() {
            let body: Value = request.json();
            let key = body["event"]["data"]["incident_key"].as_str().unwrap_or_default();
            if !keys.contains(key) {
                continue;
            }
            let at = results.first.entry(key.to_owned()).or_insert(request.received_at);
            *at = (*at).min(request.received_at);
            let occurred_at =
                body["event"]["occurred_at"].as_str().and_then(|at| at.parse::<jiff::Timestamp>().ok());
            if let Some(at) = occurred_at {
                results.decided.insert(key.to_owned(), Timestamp::from_millis(at.as_millisecond()));
            }
            if !ids.entry(key.to_owned()).or_default().insert(request.header("x-webhook-id").to_owned()) {
                results.repeated += 1;
            }
        }
        results.several_ids = ids.into_iter().filter(|(_, ids)| ids.len() > 1).map(|(key, _)| key).collect();
        results
    }
}

/// Returns the longest gap between consecutive timestamps in the period from the failure to the end of the load.
fn longest_gap(timestamps: impl Iterator<Item = Timestamp>, times: &Times) -> Gap {
    let mut at: Vec<Timestamp> = timestamps.filter(|at| (times.broken..times.stopped).contains(at)).collect();
    at.extend([times.broken, times.stopped]);
    at.sort_unstable();
    let gaps =
        at.windows(2).map(|pair| Gap { start: pair[0].since(times.broken), length: pair[1].since(pair[0]) });
    gaps.max_by_key(|gap| gap.length).unwrap_or_default()
}
