//! Checks for a PostgreSQL schema.

use std::sync::Arc;

use pd_base::clock::{SharedClock, SystemClock};
use pd_base::config::{Postgres, PostgresUrl, Replication, TlsVerify};
use pd_base::ids::SystemIds;
use pd_store::postgres::{Access, HostState, OpenError, Purpose, Store, examine};
use pd_store::shared::Database;
use serde_json::json;

use super::{CheckStatus, StoreChecks, appends, clock_verdict, describe_offset};

pub(super) async fn check(results: &mut StoreChecks, url: &PostgresUrl, settings: &Postgres) {
    let access = Access { url: url.clone(), settings: settings.clone() };
    let clock: SharedClock = Arc::new(SystemClock::new());
    let opened = async {
        hosts(results, &examine(access.clone(), Arc::clone(&clock)).await?);
        Store::open(access, Purpose::Serving, clock, Arc::new(SystemIds)).await
    };
    let store = match opened.await {
        Ok(store) => store,
        Err(error) => {
            let check = match error {
                OpenError::File(_) | OpenError::Unreachable { .. } => "reach",
                OpenError::NoSchema(_) => "schema",
                OpenError::Unusable { .. } => "settings",
            };
            return results.add(check, CheckStatus::Bad, error.to_string(), json!({}));
        }
    };
    let report = store.report();
    let declared = settings.replication;
    let (verdict, result) = match (store.risk(), declared) {
        (Some(risk), _) => (CheckStatus::Bad, risk),
        (None, Replication::None) => (CheckStatus::Warning, report.survives(declared)),
        (None, Replication::Standby | Replication::Storage) => (CheckStatus::Ok, report.survives(declared)),
    };
    let details = json!({
        "declared": <&str>::from(declared), "synchronous_standby_names": report.standby_names, "standbys": report.standbys,
    });
    results.add("replication", verdict, result, details);
    if declared == Replication::Standby && verdict == CheckStatus::Ok && report.standbys.len() < 2 {
        let result = "with only one standby, commits block while it is down, until you disable synchronous \
            replication on the primary";
        results.add("margin", CheckStatus::Warning, result, json!({}));
    }
    if settings.tls_verify == Some(TlsVerify::None) {
        results.add(
            "tls",
            CheckStatus::Warning,
            "tls_verify = \"none\": the database's certificate is not verified",
            json!({}),
        );
    }
    for warning in report.warnings() {
        results.add("settings", CheckStatus::Warning, warning, json!({}));
    }
    let result = format!("the primary's clock is {}", describe_offset(report.ahead_ms));
    results.add("clock", clock_verdict(report.ahead_ms), result, json!({ "ahead_ms": report.ahead_ms }));
    match store.halt() {
        Some(halt) => results.add("content", CheckStatus::Bad, halt.to_string(), json!({})),
        None => appends::check(results, &Database::Postgres(store)).await,
    }
}

fn hosts(results: &mut StoreChecks, hosts: &[HostState]) {
    let mut primaries = Vec::new();
    for HostState { name, report } in hosts {
        match report {
            Ok(report) => {
                let role = if report.is_standby { "standby" } else { "primary" };
                let details = json!({ "host": name, "up": true, "role": role, "version": report.release() });
                results.add(
                    "host",
                    CheckStatus::Ok,
                    format!("{name}: {role}, PostgreSQL {}", report.release()),
                    details,
                );
                if !report.is_standby {
                    primaries.push(name.as_str());
                }
            }
            Err(reason) => {
                results.add(
                    "host",
                    CheckStatus::Warning,
                    format!("{name}: {reason}"),
                    json!({ "host": name, "up": false }),
                );
            }
        }
    }
    if primaries.len() > 1 {
        let result = format!(
            "{} each claim to be the primary: unless they are the same server, stop the old primary",
            primaries.join(" and ")
        );
        results.add("primaries", CheckStatus::Warning, result, json!({}));
    }
}
