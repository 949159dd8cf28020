//! Measurements from a run in which the servers have an outage buffer.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use pd_base::time::Timestamp;

use super::load_generators::Sent;

const FIRST_PAGE_MAX: Duration = Duration::from_secs(20);

pub(super) struct Buffering {
    buffered: usize,
    /// Number of events that got a response other than 202, from any server.
    rejected: usize,
    /// Time from sending the first buffered event until the first page for a buffered event.
    first_page: Option<Duration>,
}

impl Buffering {
    /// Collects the outage buffer measurements from a run. `paged_at` maps each dedup key to the time of its first
    /// page.
    pub(super) fn collect(sent: &[Sent], paged_at: &BTreeMap<String, Timestamp>) -> Self {
        let buffered: Vec<_> =
            sent.iter().filter(|sent| sent.response.is_some_and(|answer| answer.is_buffered)).collect();
        let began = buffered.iter().map(|sent| sent.at).min();
        // Ignore dedup keys that were sent to all servers, because their pages may have come from a healthy server.
        let own_keys = buffered.iter().filter(|sent| !sent.key.contains("-all-"));
        let first_page = own_keys.filter_map(|sent| paged_at.get(&sent.key)).min();
        Self {
            buffered: buffered.len(),
            rejected: sent.iter().filter(|sent| sent.response.is_some() && !sent.accepted()).count(),
            first_page: began.map(|began| first_page.map_or(Duration::MAX, |at| at.since(began))),
        }
    }

    pub(super) fn violations(&self) -> Vec<String> {
        let mut violations = Vec::new();
        if self.rejected > 0 {
            violations.push(format!("rejected despite the outage buffer: {}", self.rejected));
        }
        if self.first_page.is_some_and(|took| took > FIRST_PAGE_MAX) {
            violations.push(format!("no page for a buffered event within {} s", FIRST_PAGE_MAX.as_secs()));
        }
        violations
    }
}

impl fmt::Display for Buffering {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { buffered, rejected, first_page } = self;
        write!(f, "{buffered} buffered, {rejected} rejected")?;
        match first_page {
            Some(took) => write!(f, ", first page after {:.2} s", took.as_secs_f64()),
            None => Ok(()),
        }
    }
}
