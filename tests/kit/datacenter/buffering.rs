//! The figures of a run in which the servers have an outage buffer.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use pd_base::time::Timestamp;

use super::installation::Installation;
use super::load_generators::Sent;

const FIRST_PAGE_MAX: Duration = Duration::from_secs(20);

pub(super) struct Buffering {
    buffered: usize,
    /// By any server that answered.
    rejected: usize,
    /// To the user with a webhook.
    outage_pages: usize,
    repeated_pages: usize,
    /// From sending the first buffered event to the first outage page, or to a normal page if the outage was short.
    first_page: Option<Duration>,
}

impl Buffering {
    /// `paged_at` has the first normal page of each dedup key.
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
        // Keys that are sent to all servers may be paged through a healthy one.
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
        let mut found = Vec::new();
        if self.rejected > 0 {
            found.push(format!("rejected despite the outage buffer: {}", self.rejected));
        }
        if self.repeated_pages > 0 {
            found.push(format!("outage pages sent twice: {}", self.repeated_pages));
        }
        if self.first_page.is_some_and(|took| took > FIRST_PAGE_MAX) {
            found.push(format!("no page for a buffered event within {} s", FIRST_PAGE_MAX.as_secs()));
        }
        found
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
