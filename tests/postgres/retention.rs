//! Purging expired data on PostgreSQL, across restarts and crashes.

use pd_kit::conformance::restarts::only_retained_data_remains;
use pd_kit::postgres::{shared, url};
use pd_kit::rig::Rig;

use super::configuration;

#[test]
fn only_retained_data_is_left_after_twenty_restarts() {
    let server = shared();
    let schema = server.new_schema();
    let url = url(&[server.address], &schema);
    let rig = Rig::prepare("");
    rig.ok(&["store", "init", &url]);
    // Count only live rows, because the space of deleted rows is not reused until autovacuum runs.
    let bytes = |table: &str| -> u64 {
        server
            .sql(&format!("SELECT coalesce(sum(pg_column_size(body)), 0) FROM {schema}.{table}"))
            .parse()
            .unwrap()
    };
    only_retained_data_remains(rig, &configuration(&url), |_| {
        bytes("entry") + bytes("archived") + bytes("archived_event")
    });
}
