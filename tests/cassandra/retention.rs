//! Tests that expired data is purged from Cassandra, even across restarts and crashes.

use pd_kit::cluster::cql::rows;
use pd_kit::cluster::{Datacenter, shared};
use pd_kit::conformance::restarts::{DETAILS_BYTES, only_retained_data_remains};
use pd_kit::office::LIMIT;
use pd_kit::rig::Rig;

#[test]
fn expired_data_does_not_accumulate_across_twenty_restarts() {
    let cluster = shared();
    let keyspace = cluster.keyspace_name();
    let url = cluster.url(&keyspace, Datacenter::One);
    let rig = Rig::prepare("");
    rig.wait_until("the tables exist", LIMIT * 3, || rig.pd(&["store", "init", &url]).status.success());
    let count = |query: String| {
        let mut counted = None;
        pd_kit::rig::poll(LIMIT, || {
            counted = rows(cluster.address(1), &query, LIMIT).ok();
            counted.is_some()
        });
        u64::from(counted.expect(&query))
    };
    // Estimate the size by counting the live rows that can hold an event. Disk usage would be misleading, because
    // deleted rows stay on disk for days.
    only_retained_data_remains(rig, &format!("[store]\ndefault = {url:?}\n"), |_| {
        let large = DETAILS_BYTES / 4;
        let entries =
            count(format!("SELECT slot FROM {keyspace}.journal WHERE size > {large} ALLOW FILTERING"));
        let incidents = count(format!("SELECT number FROM {keyspace}.archived"));
        let events = count(format!("SELECT item FROM {keyspace}.kept_events"));
        (entries + incidents + events) * DETAILS_BYTES as u64
    });
}
