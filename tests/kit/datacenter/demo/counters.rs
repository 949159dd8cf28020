//! Sends the demo's events and counts the pages. Pages are counted at the receiver, so the counts do not depend on
//! what `pd` reports.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt;
use std::sync::Mutex;
use std::time::Duration;

use pd_base::clock::{Clock as _, SystemClock};

use crate::mocks::http;
use crate::rig::event;
use crate::rig::http::Connection;

/// An accepted event counts as lost if its page takes longer than this.
pub(super) const LOST_AFTER: Duration = Duration::from_secs(120);

/// Maximum number of open incidents. Older ones are resolved so that the list fits on the screen and nothing
/// escalates.
const OPEN_MAX: usize = 12;

pub(super) struct Traffic<'a> {
    address: &'a str,
    routing_key: &'a str,
    pager: &'a http::Server,
    clock: SystemClock,
    record: Mutex<Record>,
}

#[derive(Default)]
struct Record {
    /// When each dedup key was accepted.
    accepted: BTreeMap<String, Duration>,
    /// The message IDs for each dedup key. A retried webhook keeps its ID, so it counts as one page.
    pages: BTreeMap<String, BTreeSet<String>>,
    requests_read: usize,
    /// Keys that have been paged but not yet resolved, oldest first.
    open: VecDeque<String>,
}

#[derive(Default)]
pub(super) struct Counters {
    accepted: usize,
    paged: usize,
    pub(super) pending: usize,
    pub(super) lost: usize,
    pub(super) duplicated: usize,
}

impl<'a> Traffic<'a> {
    pub(super) fn new(address: &'a str, routing_key: &'a str, pager: &'a http::Server) -> Self {
        Self { address, routing_key, pager, clock: SystemClock::new(), record: Mutex::default() }
    }

    /// Sends the next trigger, or retries the previous one if it was not accepted.
    pub(super) fn send_event(&self) {
        let key = format!("host-{}", self.record.lock().unwrap().accepted.len() + 1);
        if !self.post("trigger", &key) {
            return;
        }
        let mut record = self.record.lock().unwrap();
        record.accepted.insert(key, self.clock.monotonic());
        let surplus = record.open.len().saturating_sub(OPEN_MAX);
        let oldest: Vec<_> = record.open.drain(..surplus).collect();
        drop(record);
        for key in oldest {
            if !self.post("resolve", &key) {
                self.record.lock().unwrap().open.push_front(key);
            }
        }
    }

    fn post(&self, action: &str, key: &str) -> bool {
        let body = event(self.routing_key, action, key).to_string();
        let response = Connection::open(self.address)
            .and_then(|mut connection| connection.request("POST", "/v2/enqueue", "", Some(body.as_bytes())));
        response.is_ok_and(|response| response.status == 202)
    }

    pub(super) fn counters(&self) -> Counters {
        let mut record = self.record.lock().unwrap();
        for request in &self.pager.requests()[record.requests_read..] {
            record.requests_read += 1;
            let key = request.json()["event"]["data"]["incident_key"].as_str().unwrap_or_default().to_owned();
            record.open.push_back(key.clone());
            record.pages.entry(key).or_default().insert(request.header("x-webhook-id").to_owned());
        }
        let mut counters = Counters { accepted: record.accepted.len(), ..Counters::default() };
        for (key, accepted_at) in &record.accepted {
            match record.pages.get(key) {
                Some(ids) => {
                    counters.paged += 1;
                    counters.duplicated += ids.len() - 1;
                }
                None if self.clock.monotonic() < *accepted_at + LOST_AFTER => counters.pending += 1,
                None => counters.lost += 1,
            }
        }
        counters
    }
}

impl fmt::Display for Counters {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { accepted, paged, pending, lost, duplicated } = self;
        write!(
            f,
            "accepted {accepted}   paged {paged}   pending {pending}   lost {lost}   duplicated {duplicated}"
        )
    }
}
