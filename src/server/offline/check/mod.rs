//! Checks whether an installation's stores are reliable, as seen from this machine.

mod appends;
mod cluster;
mod file;
mod postgres;

use std::path::Path;

use pd_base::clock::SystemClock;
use pd_base::config::{StoreUrl, Stores};
use pd_domain::notification::limits::CLOCK_SKEW_MAX;
use serde::Serialize;
use serde_json::{Map, Value};

use super::Error;
use crate::{archive_path, journal_path};

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum CheckStatus {
    Ok,
    /// The store works, but something should be improved.
    Warning,
    /// The store must not be relied on until this is fixed.
    Bad,
}

#[derive(Clone, PartialEq, Debug, Serialize)]
pub struct Check {
    /// URL of the store.
    pub store: String,
    /// Name of the check: `node`, `margin`, `integrity`, …
    pub check: &'static str,
    /// A human-readable description of the result.
    pub result: String,
    pub verdict: CheckStatus,
    /// The machine-readable values behind the result.
    #[serde(flatten)]
    pub details: Map<String, Value>,
}

/// Collects the checks of one store.
struct StoreChecks {
    store: String,
    checks: Vec<Check>,
}

impl StoreChecks {
    fn add(&mut self, check: &'static str, verdict: CheckStatus, result: impl Into<String>, details: Value) {
        let details = match details {
            Value::Object(details) => details,
            _ => Map::new(),
        };
        let store = self.store.clone();
        self.checks.push(Check { store, check, result: result.into(), verdict, details });
    }
}

fn clock_verdict(difference_ms: i64) -> CheckStatus {
    if u128::from(difference_ms.unsigned_abs()) > CLOCK_SKEW_MAX.as_millis() {
        CheckStatus::Bad
    } else {
        CheckStatus::Ok
    }
}

fn describe_offset(ahead_ms: i64) -> String {
    format!("{} ms {} this machine's", ahead_ms.abs(), if ahead_ms < 0 { "behind" } else { "ahead of" })
}

/// Checks this machine's key file against the shared store. Returns `None` if there is no key file or the store is
/// not shared.
pub fn key_check(installation: &super::Installation) -> Option<Check> {
    let file = installation.data.join("key");
    if !installation.config.store.are_shared() || !file.exists() {
        return None;
    }
    let (verdict, result) = match super::check_key(installation, &file) {
        Ok(()) => (CheckStatus::Ok, format!("{} matches this installation", file.display())),
        Err(error @ Error::WrongKey(_)) => {
            (CheckStatus::Bad, format!("{error}; {}", error.hint().unwrap_or_default()))
        }
        Err(error) => (CheckStatus::Warning, format!("not checked: {error}")),
    };
    Some(Check {
        store: installation.config.store.incidents.to_string(),
        check: "key",
        result,
        verdict,
        details: Map::new(),
    })
}

/// Checks every store once. An unreachable store is reported as a failed check rather than returned as an error.
///
/// # Errors
/// Returns an error if a store's path cannot be determined.
pub fn check<'a>(stores: &'a Stores, data: &'a Path) -> super::Work<'a, Vec<Check>> {
    Box::pin(async move {
        let clock = SystemClock::new();
        let mut checks: Vec<Check> = Vec::new();
        for (role, url) in stores.all() {
            let path = match url {
                StoreUrl::Sqlite(_) if role == "archive" => Some(archive_path(url, data)?),
                StoreUrl::Sqlite(_) => Some(journal_path(url, data)?),
                StoreUrl::Cassandra(_) | StoreUrl::Postgres(_) => None,
            };
            let store = path.clone().map_or_else(|| url.clone(), StoreUrl::Sqlite).to_string();
            if checks.iter().any(|check| check.store == store) {
                continue;
            }
            let mut results = StoreChecks { store, checks: Vec::new() };
            if let Some(path) = path {
                file::check(&mut results, &path);
                if role != "archive" && *url == stores.incidents {
                    file::check_format(&mut results, &path);
                }
            }
            match url {
                StoreUrl::Sqlite(_) => {}
                StoreUrl::Cassandra(url) => {
                    cluster::check(&mut results, url, &stores.cassandra, &clock).await
                }
                StoreUrl::Postgres(url) => postgres::check(&mut results, url, &stores.postgres).await,
            }
            checks.extend(results.checks);
        }
        Ok(checks)
    })
}
