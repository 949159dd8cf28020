//! Keeps the current incidents on the local disk while the database works. If every server restarts as
//! the database fails, as in a power cut, no other copy is left to page from.

use std::sync::Arc;
use std::time::Duration;

use pd_domain::decide::outage::{Change, LocalState, SyncPoint};
use pd_store::journal::{Error, Seq};

use super::{Deps, TICK};

const NAME: &str = "current";
/// No further incident is added to a copy of this size.
const BYTES_MAX: usize = 512 << 10;
/// Limits the time spent encoding to `1 / TIME_SHARE` of a core.
const TIME_SHARE: u32 = 500;
/// Limits the wear on the disk.
const BYTES_PER_SECOND: f64 = 8.0 * 1024.0;
/// How far saving may run ahead of both limits, so that a quiet server saves each change immediately.
const BURST: Duration = Duration::from_mins(1);
/// How often an unchanged copy is rewritten, so that its age shows how long the server was down.
const RENEW_AFTER: Duration = Duration::from_mins(1);
/// An older copy is ignored, because people have probably responded through other servers since.
const VALID_FOR: Duration = Duration::from_mins(15);

pub(super) async fn keep_current(deps: &Deps) {
    let clock = &deps.env.clock;
    let mut saved_positions = None;
    let mut renew_at = Duration::ZERO;
    // When the saves so far will be back within the limits.
    let mut repaid_at = Duration::ZERO;
    loop {
        clock.sleep(TICK).await;
        let began = clock.monotonic();
        let positions = Some((deps.incidents.replica.borrow().next, deps.notify.replica.borrow().next));
        // The copy matters most once the database is failing.
        let is_failing = deps.incidents.status.borrow().blocked.is_some();
        let allowance = if is_failing { 2 * BURST } else { BURST };
        if repaid_at > began + allowance || (positions == saved_positions && began < renew_at) {
            continue;
        }
        let Some(bytes) = encode(deps) else { continue };
        let cpu_cost = clock.monotonic().saturating_sub(began) * TIME_SHARE;
        let disk_cost = Duration::from_secs_f64(bytes.len() as f64 / BYTES_PER_SECOND);
        repaid_at = repaid_at.max(began) + cpu_cost.max(disk_cost).min(BURST);
        if write(deps, &bytes).await {
            saved_positions = positions;
            renew_at = began + RENEW_AFTER;
        } else {
            clock.sleep(RENEW_AFTER + deps.env.ids.jitter(RENEW_AFTER)).await;
        }
    }
}

pub(super) async fn save_now(deps: &Deps) {
    if let Some(bytes) = encode(deps) {
        write(deps, &bytes).await;
    }
}

/// Returns whether the copy was written.
async fn write(deps: &Deps, bytes: &[u8]) -> bool {
    let mut blobs = deps.buffer.blobs(NAME);
    let result =
        if bytes.is_empty() { blobs.clear().await } else { blobs.replace(bytes, deps.env.clock.now()).await };
    result
        .inspect_err(|error| tracing::warn!(%error, "cannot save the open incidents for database outages"))
        .is_ok()
}

/// Returns `None` unless the server is working on the database's state.
fn encode(deps: &Deps) -> Option<Vec<u8>> {
    let is_loaded = deps.incidents.replica.borrow().next > Seq::FIRST;
    if !is_loaded || !deps.buffer.is_usable() || deps.buffer.local().is_some() {
        return None;
    }
    let incidents = Arc::clone(&deps.incidents.state.borrow());
    let notify = Arc::clone(&deps.notify.state.borrow());
    let mut bytes = Vec::new();
    let state = LocalState::new(incidents, notify, SyncPoint::default());
    for change in state.work_in_progress(deps.env.clock.now().minus(VALID_FOR)) {
        serde_json::to_writer(&mut bytes, &change).expect("changes have string keys");
        if bytes.len() >= BYTES_MAX {
            break;
        }
    }
    Some(bytes)
}

pub(super) async fn load(deps: &Deps) -> Result<Vec<Change>, Error> {
    let saved = deps.buffer.blobs(NAME).load().await?.pop();
    let Some(saved) = saved.filter(|saved| deps.env.clock.now().since(saved.saved_at) < VALID_FOR) else {
        return Ok(Vec::new());
    };
    let changes: Result<_, _> = serde_json::Deserializer::from_slice(&saved.bytes).into_iter().collect();
    changes.map_err(|error| Error::Damaged(error.to_string()))
}
