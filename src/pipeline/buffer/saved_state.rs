//! Keeps a copy of the configuration on the local disk, so that a server can page after a restart during an outage.
//!
//! The copy is a snapshot that contains only configuration records. Contact data is encrypted, as it is in the
//! store.

use std::sync::Arc;
use std::time::Duration;

use pd_base::mutants::{self, Mutant};
use pd_base::time::Timestamp;
use pd_domain::evolve::snapshot::{self, Record};
use pd_domain::state::State;
use pd_store::journal::{Error, JournalStore};

use super::{Blob, Blobs, Buffer};

const NAME: &str = "incidents";
const CHECK_EVERY: Duration = Duration::from_millis(250);

/// Minimum time between saves. A limit is needed because the configuration changes with every heartbeat ping and
/// every notification.
const INTERVAL_MIN: Duration = Duration::from_secs(2);
/// Limits the time spent encoding to `1 / TIME_SHARE` of a core. As a result, a large configuration is saved less
/// often.
const TIME_SHARE: u32 = 200;
const INTERVAL_MAX: Duration = Duration::from_secs(60);

/// How often the copy is rewritten even if it is unchanged. This keeps its timestamp fresh, so after a restart its
/// age shows how long the server was down.
const RENEW_AFTER: Duration = Duration::from_secs(10 * 60);
/// Maximum age of a copy whose tokens are still accepted. The tokens in an older copy may have been revoked while
/// the server was down.
const TOKENS_VALID_FOR: Duration = Duration::from_secs(60 * 60);

pub(super) struct SavedState {
    pub(super) state: Arc<State>,
    pub(super) saved_at: Timestamp,
}

/// Loads the saved configuration. Returns `None` if there is no usable copy.
pub(super) async fn load(disk: &Arc<dyn JournalStore>, now: Timestamp) -> Result<Option<SavedState>, Error> {
    let Some(Blob { bytes, saved_at }) = Blobs::new(disk, NAME).load().await?.pop() else { return Ok(None) };
    let records: Result<Vec<Record>, _> = serde_json::Deserializer::from_slice(&bytes).into_iter().collect();
    let Ok(records) = records else {
        tracing::warn!("ignoring the saved configuration, which is damaged or from a newer release");
        return Ok(None);
    };
    Ok(Some(SavedState { state: restore_saved(records, now.since(saved_at)), saved_at }))
}

/// Restores a state that was written to the local disk `age` ago.
pub(crate) fn restore_saved(mut records: Vec<Record>, age: Duration) -> Arc<State> {
    drop_old_tokens(&mut records, age);
    Arc::new(snapshot::restore(records.into_iter()))
}

pub(crate) fn drop_old_tokens(records: &mut Vec<Record>, age: Duration) {
    if age > TOKENS_VALID_FOR {
        records.retain(|record| !matches!(record, Record::Token(_)));
    }
}

pub(super) async fn keep_current(buffer: &Buffer) {
    if !buffer.settings().is_enabled || mutants::is(Mutant::ConfigurationNotSaved) {
        return;
    }
    let clock = &buffer.0.clock;
    let mut saved: Option<(Arc<State>, Duration)> = None;
    let mut not_before = Duration::ZERO;
    loop {
        clock.sleep(CHECK_EVERY).await;
        let began = clock.monotonic();
        // Bypass the minimum interval during an outage. The state has stopped changing, and a restart would need an
        // up-to-date copy.
        if began < not_before && (buffer.outage().is_none() || saved.is_none()) {
            continue;
        }
        let _saving = buffer.0.saving_configuration.lock().await;
        let state = Arc::clone(&buffer.0.live_state.borrow());
        let is_current = saved.as_ref().is_some_and(|(saved, saved_at)| {
            began < *saved_at + RENEW_AFTER && state.has_same_configuration(saved)
        });
        if state.account.is_none() || is_current {
            // Drop the old state, which would otherwise retain memory that the live state has released.
            saved = saved.map(|(_, saved_at)| (state, saved_at));
            continue;
        }
        let bytes = encode(&state);
        let pause = clock.monotonic().saturating_sub(began) * TIME_SHARE;
        not_before = began + pause.clamp(INTERVAL_MIN, INTERVAL_MAX);
        saved = Some((state, began));
        if let Err(error) = buffer.blobs(NAME).replace(&bytes, clock.now()).await {
            tracing::warn!(%error, "cannot save the configuration for database outages; will retry");
            saved = None;
            not_before = began + INTERVAL_MAX;
        }
    }
}

impl Buffer {
    /// Updates the copy immediately, including the incident counter.
    pub(crate) async fn save_configuration(&self) -> Result<(), Error> {
        if mutants::is(Mutant::ConfigurationNotSaved) {
            return Ok(());
        }
        let _saving = self.0.saving_configuration.lock().await;
        let state = Arc::clone(&self.0.live_state.borrow());
        self.blobs(NAME).replace(&encode(&state), self.now()).await
    }
}

fn encode(state: &State) -> Vec<u8> {
    let mut bytes = Vec::new();
    for record in snapshot::configuration_records(state) {
        serde_json::to_writer(&mut bytes, &record).expect("records have string keys");
    }
    bytes
}
