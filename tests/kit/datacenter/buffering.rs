//! Measurements from a run in which the servers have an outage buffer.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use pd_base::time::Timestamp;

use super::installation::Installation;
use super::load_generators::Sent;

const FIRST_PAGE_MAX: Duration = Duration::from_secs(20);

pub(super) struct Buffering {
    buffered: usize,
    /// Number of events that got a response other than 202, from any server.
    rejected: usize,
    /// Number of outage pages sent to the user who has a webhook.
    outage_pages: usize,
    repeated_pages: usize,
    /// Time from sending the first buffered event until the first outage page, or until the first normal page if
    /// the outage was short.
    first_page: Option<Duration>,
}

impl Buffering {
    /// Collects the outage buffer measurements from a run. `paged_at` maps each dedup key to the time of its first
    /// normal page.
    pub(super) fn collect(
        installation: &Installation,
        sent: &[Sent],
        paged_at: &BTreeMap<String, Timestamp>,
    ) -> Self {
        let buffered: Vec<_> =
            sent.iter().filter(|sent| sent.response.is_some_and(|answer| answer.is_buffered)).collect();
        let began = buffered.iter().map(|sent| sent.at).min();
        let mut outage_pages = installation.hook.requests();
        outage_pages.retain(|request| {
            request.json()["event"]["event_type"] == "pd.outage_page"
                && began.is_some_and(|at| request.received_at >= at)
        });
        let ids: BTreeSet<_> =
            outage_pages.iter().map(|request| request.header("x-webhook-id").to_owned()).collect();
        // Ignore dedup keys that were sent to all servers, because their pages may have come from a healthy server.
        let own_keys = buffered.iter().filter(|sent| !sent.key.contains("-all-"));
        let normal_pages = own_keys.filter_map(|sent| paged_at.get(&sent.key).copied());
        let first_page = outage_pages.iter().map(|request| request.received_at).chain(normal_pages).min();
        Self {
            buffered: buffered.len(),
            rejected: sent.iter().filter(|sent| sent.response.is_some() && !sent.accepted()).count(),
            outage_pages: outage_pages.len(),
            repeated_pages: outage_pages.len() - ids.len(),
            first_page: began.map(|began| first_page.map_or(Duration::MAX, |at| at.since(began))),
        }
    }

    pub(super) fn violations(&self) -> Vec<String> {
        let mut violations = Vec::new();
        if self.rejected > 0 {
            violations.push(format!("rejected despite the outage buffer: {}", self.rejected));
        }
        if self.repeated_pages > 0 {
            violations.push(format!("outage pages sent twice: {}", self.repeated_pages));
        }
        if self.first_page.is_some_and(|took| took > FIRST_PAGE_MAX) {
            violations.push(format!("no page for a buffered event within {} s", FIRST_PAGE_MAX.as_secs()));
        }
        violations
    }
}

impl fmt::Display for Buffering {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { buffered, rejected, outage_pages, repeated_pages, first_page } = self;
        write!(
            f,
            "{buffered} buffered, {rejected} rejected, {outage_pages} outage pages, {repeated_pages} repeated"
        )?;
        match first_page {
            Some(took) => write!(f, ", first page after {:.2} s", took.as_secs_f64()),
            None => Ok(()),
        }
    }
}
