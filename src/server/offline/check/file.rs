//! Checks for a SQLite store.

use std::path::Path;

use pd_domain::format;
use pd_pipeline::compiled::CompiledStage as _;
use pd_pipeline::incidents::Incidents;
use pd_store::sqlite::journal::{ReadOnlyStore, examine};
use serde_json::json;

use super::{CheckStatus, StoreChecks};
use crate::offline::stores::block_on;

/// Free space below this many bytes produces a warning.
const LOW_SPACE: u64 = 1 << 30;

pub(super) fn check(results: &mut StoreChecks, path: &Path) {
    if !path.exists() {
        let result = "does not exist yet: `pd serve` will create it";
        return results.add("file", CheckStatus::Warning, result, json!({ "bytes": null }));
    }
    let examined = match examine(path) {
        Ok(examined) => examined,
        Err(error) => return results.add("file", CheckStatus::Bad, error.to_string(), json!({})),
    };
    results.add("file", CheckStatus::Ok, mebibytes(examined.bytes), json!({ "bytes": examined.bytes }));
    match examined.damage {
        None => results.add("integrity", CheckStatus::Ok, "quick check passed", json!({})),
        Some(damage) => {
            let result = format!("{damage}: stop the server and restore a backup");
            results.add("integrity", CheckStatus::Bad, result, json!({}));
        }
    }
    let free = examined.disk_free;
    let (verdict, result) = match (examined.read_only, free < LOW_SPACE) {
        (true, _) => (CheckStatus::Bad, "the file system is read-only".to_owned()),
        (_, true) => (CheckStatus::Warning, format!("only {} free on this disk", mebibytes(free))),
        _ => (CheckStatus::Ok, format!("{} free on this disk", mebibytes(free))),
    };
    results.add("room", verdict, result, json!({ "free_bytes": free }));
}

/// Checks the storage format. `path` is the file that holds the incidents journal.
pub(super) fn check_format(results: &mut StoreChecks, path: &Path) {
    if !path.exists() {
        return;
    }
    let read = block_on(async {
        let store = ReadOnlyStore::open(path)?;
        Ok(Incidents::load(&store).await?.state.format)
    });
    match read.map(format::of) {
        Ok(used) if used < format::NEWEST => {
            let result = format!(
                "storage format {used}; the server will upgrade it to format {} at startup",
                format::NEWEST
            );
            results.add("format", CheckStatus::Ok, result, json!({ "format": used }));
        }
        Ok(used) => {
            results.add("format", CheckStatus::Ok, format!("format {used}"), json!({ "format": used }))
        }
        Err(error) => results.add("format", CheckStatus::Bad, error.to_string(), json!({})),
    }
}

fn mebibytes(bytes: u64) -> String {
    format!("{:.1} MiB", bytes as f64 / f64::from(1 << 20))
}
