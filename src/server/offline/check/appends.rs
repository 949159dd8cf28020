//! Checks that apply to any shared store: append latency, and whether a server may use the store.

use std::time::Duration;

use bytes::Bytes;
use pd_base::clock::{Clock as _, SystemClock};
use pd_base::ids::{Ids as _, SystemIds};
use pd_store::journal::{AppendResult, Entry, JournalName, JournalStore, Seq, StoreUnusable, find_unusable};
use pd_store::shared::{Database, Namespace};
use serde_json::json;

use super::{CheckStatus, Error, StoreChecks};

/// Number of measured appends.
const APPENDS: u64 = 20;
/// Size of each measured append, roughly that of a batch with one event.
const BODY_BYTES: usize = 1 << 10;
/// A median latency above this threshold produces a warning.
const SLOW_APPEND: Duration = Duration::from_secs(1);

/// Measures appends to a temporary journal.
pub(super) async fn check(results: &mut StoreChecks, database: &Database) {
    let measured = async {
        let unusable = find_unusable(&*database.journals(Namespace::JOURNALS).await?).await?;
        Ok::<_, Error>((unusable, measure(&*database.journals(Namespace::SCRATCH).await?).await?))
    };
    let (unusable, mut times) = match measured.await {
        Ok(measured) => measured,
        Err(error) => return results.add("append", CheckStatus::Bad, error.to_string(), json!({})),
    };
    times.sort_unstable();
    let ms = |time: Duration| (time.as_secs_f64() * 10_000.0).round() / 10.0;
    let median = times.get(times.len() / 2).copied().unwrap_or_default();
    let slowest = times.last().copied().unwrap_or_default();
    let verdict = if median > SLOW_APPEND { CheckStatus::Warning } else { CheckStatus::Ok };
    let result = format!(
        "median conditional append latency is {} ms; the slowest of {} took {} ms",
        ms(median),
        times.len(),
        ms(slowest)
    );
    results.add("append", verdict, result, json!({ "median_ms": ms(median), "slowest_ms": ms(slowest) }));
    if let Some(unusable) = unusable {
        let verdict = match unusable {
            StoreUnusable::Moved(_) => CheckStatus::Bad,
            StoreUnusable::Unfinished(_) => CheckStatus::Warning,
        };
        results.add("content", verdict, unusable.to_string(), json!({}));
    }
}

/// Returns the latencies of consecutive appends. The temporary journal is dropped afterward, even if an append
/// fails.
async fn measure(journal: &dyn JournalStore) -> Result<Vec<Duration>, pd_store::journal::Error> {
    let clock = SystemClock::new();
    let name = format!("check/{}", SystemIds.uuid(clock.now()).simple());
    let log: JournalName = name.parse().map_err(|_| pd_store::journal::Error::Invalid(name.clone()))?;
    let mut body = vec![0; BODY_BYTES];
    SystemIds.fill(&mut body);
    let body = Bytes::from(body);
    let appends = async {
        let mut times = Vec::new();
        // The first append creates the journal's row and is not counted.
        for slot in 0..=APPENDS {
            let now = clock.now();
            let id = SystemIds.uuid(now);
            let entry = Entry { id, writer: id, at: now, format: 1, body: body.clone() };
            let started_at = clock.monotonic();
            let result = journal.append(&log, Seq(slot), entry).await?;
            if result != AppendResult::Appended {
                return Err(pd_store::journal::Error::Invalid(format!(
                    "{log}: unexpected append result {result:?}"
                )));
            }
            times.push(clock.monotonic().saturating_sub(started_at));
        }
        Ok(times.split_off(1))
    };
    let times = appends.await;
    journal.close(&log).await?;
    journal.drop_closed(&log).await?;
    times
}
