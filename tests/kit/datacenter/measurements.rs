//! The result of a run: promises compared with what the servers and receivers have, and latencies.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use pd_base::time::Timestamp;
use serde_json::Value;

use super::buffering::Buffering;
use super::installation::{Installation, Takeover};
use super::load_generators::Sent;
use crate::rig::poll;

/// How long it may take until everything is processed after the load.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(180);
/// How long a failure may affect senders whose server survives.
const IMPACT_MAX: Duration = Duration::from_secs(5);
const ACCEPT_P999_MAX: Duration = Duration::from_secs(3);
const ACCEPT_MAX: Duration = Duration::from_secs(5);
const TAKEOVER_MAX: Duration = Duration::from_secs(5);
const PAGE_MAX: Duration = Duration::from_secs(10);
const RECOVERED_MAX: Duration = Duration::from_secs(10);

/// When the phases of a run began.
pub(super) struct Times {
    pub(super) began: Timestamp,
    pub(super) broken: Timestamp,
    pub(super) repaired: Timestamp,
    pub(super) stopped: Timestamp,
}

/// What a failure does to the store.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Impact {
    StaysUp,
    /// It takes no appends until the failure is repaired.
    Outage,
}

/// The figures of one run.
pub struct Figures {
    name: &'static str,
    sent: usize,
    accepted: usize,
    /// Keys of accepted events without an incident.
    lost: Vec<String>,
    /// Keys with several incidents.
    several_incidents: Vec<String>,
    /// Accepted keys whose incident nobody was notified of.
    unnotified: Vec<String>,
    emails: usize,
    webhooks: usize,
    /// Message-IDs that arrived twice, and incidents that arrived with several webhook ids.
    repeated: Vec<String>,
    /// Webhooks that arrived again with the same id, by which the receiver detects repeats.
    repeated_webhooks: usize,
    /// Events that surviving servers refused later than `IMPACT_MAX` after the failure.
    rejected_late: usize,
    rejected: usize,
    /// Refusals without `Retry-After`, or with a status other than 503.
    invalid_rejections: usize,
    accept_p999: Duration,
    accept_max: Duration,
    /// The longest time in which no server accepted an event.
    longest_without_intake: Duration,
    /// The longest time without any webhook.
    longest_gap: Duration,
    page_max: Duration,
    /// From the quorum's return until each server had accepted an event.
    recovered: Option<Duration>,
    /// `None` without an outage buffer.
    buffering: Option<Buffering>,
    /// Shows where the time of a failover went.
    takeovers: Vec<Takeover>,
}

impl Figures {
    /// Waits until everything is processed, and collects the figures. `down` is a server that failed.
    pub(super) fn collect(
        installation: &Installation,
        (name, impact): (&'static str, Impact),
        sent: &[Sent],
        down: Option<usize>,
        times: &Times,
    ) -> Self {
        let accepted = first_accepted(sent);
        let keys: BTreeSet<&str> = accepted.keys().copied().collect();
        let (mut incidents, mut told) = (BTreeMap::new(), WebhookResults::default());
        poll(SETTLE_TIMEOUT, || {
            incidents = incidents_by_key(installation, times.began);
            told = WebhookResults::of(installation, &keys);
            let settled =
                keys.iter().all(|key| incidents.contains_key(*key) && told.first.contains_key(*key));
            if !settled {
                std::thread::sleep(Duration::from_secs(1));
            }
            settled
        });
        let missing = |there: &dyn Fn(&str) -> bool| {
            keys.iter().filter(|key| !there(key)).map(|key| (*key).to_owned()).collect::<Vec<_>>()
        };
        let surviving: Vec<&Sent> = sent.iter().filter(|sent| Some(sent.server) != down).collect();
        let rejected: Vec<&Sent> =
            surviving.iter().copied().filter(|sent| sent.response.is_some() && !sent.accepted()).collect();
        let late = |sent: &&&Sent| !sent.accepted() && sent.responded_at() > times.broken.plus(IMPACT_MAX);
        let rude = |sent: &&&Sent| {
            sent.response.is_none_or(|response| response.status != 503 || !response.has_retry_after)
        };
        let mut latencies: Vec<Duration> =
            surviving.iter().filter(|sent| sent.accepted()).map(|sent| sent.took).collect();
        latencies.sort_unstable();
        let page = |(key, at): (&&str, &Timestamp)| Some(told.first.get(*key)?.since(*at));
        let mut repeated = told.several_ids.clone();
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
            unnotified: missing(&|key| told.first.contains_key(key)),
            emails: installation.email.emails().len(),
            webhooks: told.first.len(),
            repeated,
            repeated_webhooks: told.repeated,
            rejected_late: surviving.iter().filter(late).count(),
            rejected: rejected.len(),
            invalid_rejections: rejected.iter().filter(rude).count(),
            accept_p999: quantile(&latencies, 0.999),
            accept_max: latencies.last().copied().unwrap_or_default(),
            longest_without_intake: longest_gap(
                sent.iter().filter(|sent| sent.accepted()).map(Sent::responded_at),
                times,
            ),
            longest_gap: longest_gap(told.first.values().copied(), times),
            page_max: accepted.iter().filter_map(page).max().unwrap_or_default(),
            recovered: (impact == Impact::Outage)
                .then(|| recovery_time(sent, installation.servers.len(), times)),
            buffering: installation.has_buffer().then(|| Buffering::collect(installation, sent, &told.first)),
            takeovers: installation.takeovers_since(times.broken),
        }
    }

    /// Broken promises: what must never happen, whatever fails and however slow the machine is.
    pub fn violated_guarantees(&self) -> Vec<String> {
        let mut found = Vec::new();
        if self.accepted == 0 {
            found.push("nothing was accepted".to_owned());
        }
        for (what, which) in [
            ("lost", &self.lost),
            ("several incidents", &self.several_incidents),
            ("repeated", &self.repeated),
            ("without a notification", &self.unnotified),
        ] {
            if !which.is_empty() {
                found.push(format!("{what}: {} ({:?} …)", which.len(), &which[..which.len().min(5)]));
            }
        }
        if self.recovered == Some(Duration::MAX) {
            found.push("not every server accepted again".to_owned());
        }
        found
    }

    /// Broken promises and exceeded bounds.
    pub fn violations(&self) -> Vec<String> {
        let mut found = self.violated_guarantees();
        found.extend(self.buffering.iter().flat_map(Buffering::violations));
        let mut hold = |what: &str, value: Duration, max: Duration| {
            if value > max {
                found.push(format!("{what}: {} > {} s", seconds(value), max.as_secs()));
            }
        };
        match self.recovered {
            Some(recovered) => hold("accepting again", recovered, RECOVERED_MAX),
            None => {
                hold("accepts, p99.9", self.accept_p999, ACCEPT_P999_MAX);
                hold("accepts, worst", self.accept_max, ACCEPT_MAX);
                hold("taken over", self.longest_gap, TAKEOVER_MAX);
                hold("latest page", self.page_max, PAGE_MAX);
            }
        }
        if self.recovered.is_none() && self.rejected_late > 0 {
            found.push(format!(
                "refused or unanswered after {} s: {}",
                IMPACT_MAX.as_secs(),
                self.rejected_late
            ));
        }
        if self.recovered.is_some() && self.invalid_rejections > 0 {
            found.push(format!("refused other than by 503 with Retry-After: {}", self.invalid_rejections));
        }
        found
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
            seconds(self.longest_without_intake),
            seconds(self.longest_gap),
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

pub(super) fn quantile(sorted: &[Duration], share: f64) -> Duration {
    let last = sorted.len().saturating_sub(1);
    #[expect(clippy::cast_precision_loss, clippy::cast_possible_truncation, clippy::cast_sign_loss)]
    let at = (last as f64 * share).ceil() as usize;
    sorted.get(at).copied().unwrap_or_default()
}

/// The accepted keys, each with the time of its first acceptance.
pub(super) fn first_accepted(sent: &[Sent]) -> BTreeMap<&str, Timestamp> {
    let mut first = BTreeMap::new();
    for sent in sent.iter().filter(|sent| sent.accepted()) {
        let at = first.entry(sent.key.as_str()).or_insert(sent.responded_at());
        *at = (*at).min(sent.responded_at());
    }
    first
}

/// The number of incidents for each key, according to a server that received none of the requests before.
fn incidents_by_key(installation: &Installation, began: Timestamp) -> BTreeMap<String, usize> {
    let statuses = "statuses[]=triggered&statuses[]=acknowledged&statuses[]=resolved";
    let since = began.minus(Duration::from_secs(5)).to_iso();
    let mut found = BTreeMap::new();
    for incident in installation.servers[1].list(&format!("/incidents?{statuses}&since={since}"), "incidents")
    {
        *found.entry(incident["incident_key"].as_str().unwrap_or_default().to_owned()).or_default() += 1;
    }
    found
}

/// From the quorum's return until every server has accepted an event; [`Duration::MAX`] if one never did.
fn recovery_time(sent: &[Sent], servers: usize, times: &Times) -> Duration {
    let first = |front| {
        let accepted = sent
            .iter()
            .filter(|sent| sent.server == front && sent.accepted() && sent.responded_at() >= times.repaired);
        accepted.map(|sent| sent.responded_at().since(times.repaired)).min().unwrap_or(Duration::MAX)
    };
    (0..servers).map(first).max().unwrap_or(Duration::MAX)
}

/// What the receiver of webhooks got for some keys.
#[derive(Default)]
pub(super) struct WebhookResults {
    pub(super) first: BTreeMap<String, Timestamp>,
    /// When the incidents stage decided the page.
    pub(super) decided: BTreeMap<String, Timestamp>,
    /// Keys that arrived with several ids.
    several_ids: Vec<String>,
    /// How many webhooks arrived again with the same id.
    repeated: usize,
}

impl WebhookResults {
    pub(super) fn of(installation: &Installation, keys: &BTreeSet<&str>) -> Self {
        let mut told = Self::default();
        let mut ids: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
        for request in installation.hook.requests() {
            let body: Value = request.json();
            let key = body["event"]["data"]["incident_key"].as_str().unwrap_or_default();
            if !keys.contains(key) {
                continue;
            }
            let at = told.first.entry(key.to_owned()).or_insert(request.received_at);
            *at = (*at).min(request.received_at);
            let occurred_at =
                body["event"]["occurred_at"].as_str().and_then(|at| at.parse::<jiff::Timestamp>().ok());
            if let Some(at) = occurred_at {
                told.decided.insert(key.to_owned(), Timestamp::from_millis(at.as_millisecond()));
            }
            if !ids.entry(key.to_owned()).or_default().insert(request.header("x-webhook-id").to_owned()) {
                told.repeated += 1;
            }
        }
        told.several_ids = ids.into_iter().filter(|(_, ids)| ids.len() > 1).map(|(key, _)| key).collect();
        told
    }
}

/// The longest time without one of these moments, from the failure until the end of the load.
fn longest_gap(moments: impl Iterator<Item = Timestamp>, times: &Times) -> Duration {
    let mut at: Vec<Timestamp> = moments.filter(|at| (times.broken..times.stopped).contains(at)).collect();
    at.extend([times.broken, times.stopped]);
    at.sort_unstable();
    at.windows(2).map(|two| two[1].since(two[0])).max().unwrap_or_default()
}
