//! Keeps the incidents that are escalating on the local disk while the database works. If every server restarts as
//! the database fails, as in a power cut, no other copy is left to page from.

use std::sync::Arc;
use std::time::Duration;

use pd_domain::decide::outage::{Change, LocalState, SyncPoint};
use pd_store::journal::{Error, Seq};

use super::{Deps, TICK};

const NAME: &str = "escalating";
/// No further incident is added to a copy of this size.
const BYTES_MAX: usize = 512 << 10;
/// Limits the time spent encoding to `1 / TIME_SHARE` of a core.
const TIME_SHARE: u32 = 500;
/// How often an unchanged copy is rewritten, so that its age shows how long the server was down.
const RENEW_AFTER: Duration = Duration::from_mins(1);
/// An older copy is ignored, because people have probably responded through other servers since.
const VALID_FOR: Duration = Duration::from_mins(15);

pub(super) async fn keep_current(deps: &Deps) {
    let clock = &deps.env.clock;
    let mut blobs = deps.buffer.blobs(NAME);
    let mut saved = None;
    let mut renew_at = Duration::ZERO;
    let mut pause = TICK;
    loop {
        clock.sleep(pause).await;
        let is_loaded = deps.incidents.replica.borrow().next > Seq::FIRST;
        if !is_loaded || !deps.buffer.is_usable() || deps.buffer.local().is_some() {
            continue;
        }
        let began = clock.monotonic();
        let bytes = encode(deps);
        pause = (clock.monotonic().saturating_sub(began) * TIME_SHARE).clamp(TICK, RENEW_AFTER);
        if saved.as_ref() == Some(&bytes) && (bytes.is_empty() || began < renew_at) {
            continue;
        }
        let result =
            if bytes.is_empty() { blobs.clear().await } else { blobs.replace(&bytes, clock.now()).await };
        match result {
            Ok(()) => {
                saved = Some(bytes);
                renew_at = began + RENEW_AFTER;
            }
            Err(error) => {
                tracing::warn!(%error, "cannot save the open incidents for database outages; will retry");
                pause = RENEW_AFTER + deps.env.ids.jitter(RENEW_AFTER);
            }
        }
    }
}

fn encode(deps: &Deps) -> Vec<u8> {
    let incidents = Arc::clone(&deps.incidents.state.borrow());
    let notify = Arc::clone(&deps.notify.state.borrow());
    let mut bytes = Vec::new();
    for copy in LocalState::new(incidents, notify, SyncPoint::default()).escalating_incidents() {
        serde_json::to_writer(&mut bytes, &copy).expect("changes have string keys");
        if bytes.len() >= BYTES_MAX {
            break;
        }
    }
    bytes
}

pub(super) async fn load(deps: &Deps) -> Result<Vec<Change>, Error> {
    let saved = deps.buffer.blobs(NAME).load().await?.pop();
    let Some(saved) = saved.filter(|saved| deps.env.clock.now().since(saved.saved_at) < VALID_FOR) else {
        return Ok(Vec::new());
    };
    let changes: Result<_, _> = serde_json::Deserializer::from_slice(&saved.bytes).into_iter().collect();
    changes.map_err(|error| Error::Damaged(error.to_string()))
}
