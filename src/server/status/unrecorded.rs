//! Keeps counts of rejected events in a file until the counts reach the store. They cannot always be stored
//! immediately, because a store failure is often the reason for the rejections.

use std::fs;
use std::path::PathBuf;
use std::sync::Arc;

use pd_domain::system::activity::{Activity, Disruption};
use serde::{Deserialize, Serialize};

#[derive(Clone, PartialEq, Default, Serialize, Deserialize)]
pub(super) struct Unrecorded {
    /// A record that may already be stored, with its idempotency key.
    pub(super) unconfirmed: Option<(Arc<str>, Activity)>,
    /// Rejections that have not been included in a record yet.
    pub(super) rejections: Vec<Disruption>,
}

/// The file that holds the counts. I/O errors are ignored, because the SLO report already marks its counts as
/// incomplete after any outage.
pub(crate) struct UnrecordedFile {
    path: PathBuf,
    saved: Unrecorded,
}

impl UnrecordedFile {
    pub(crate) fn open(path: PathBuf) -> Self {
        let saved = fs::read(&path).ok().and_then(|bytes| serde_json::from_slice(&bytes).ok());
        Self { path, saved: saved.unwrap_or_default() }
    }

    pub(super) fn saved(&self) -> &Unrecorded {
        &self.saved
    }

    /// Saves `unrecorded` only if it has changed, so that an idle server does not touch the disk.
    pub(super) fn save(&mut self, unrecorded: Unrecorded) {
        if unrecorded == self.saved {
            return;
        }
        let result = if unrecorded == Unrecorded::default() {
            fs::remove_file(&self.path)
        } else {
            let partial = self.path.with_extension("partial");
            let json = serde_json::to_vec(&unrecorded).expect("records have string keys");
            fs::write(&partial, json).and_then(|()| fs::rename(&partial, &self.path))
        };
        if let Err(error) = result {
            tracing::debug!(%error, "cannot save the counts of rejected events");
        }
        self.saved = unrecorded;
    }
}
