//! What webhook subscriptions receive across a database outage.

use std::collections::BTreeSet;

use pd_kit::database_outage::wait_for_recovery;
use pd_kit::mocks::http::{self, Reply};
use pd_kit::postgres::Server;

use super::{BUFFER, Setup};
use crate::TIMEOUT;

#[test]
fn event_keeps_its_ids_across_receivers_and_recovery() {
    let database = Server::start();
    let setup =
        Setup::new(database.new_url(), &format!("{BUFFER}[deliver.webhook]\nallow = ['127.0.0.1/32']"));
    let working = http::Server::start();
    let throttling = http::Server::start();
    throttling.reply_with(Reply::TooMany(1));
    for receiver in [&working, &throttling] {
        setup.run(&format!("pd webhook create {} --service default", receiver.url()));
    }

    database.crash();
    setup.open_buffered("db1");
    let delivered = working.wait_for(1, TIMEOUT).remove(0);
    throttling.wait_for(1, TIMEOUT);
    database.up();
    wait_for_recovery(&setup.rig);

    let attempts = throttling.wait_for(throttling.requests().len() + 1, 2 * TIMEOUT);
    for attempt in &attempts {
        assert_eq!(attempt.json()["event"]["id"], delivered.json()["event"]["id"]);
    }
    let webhook_ids: BTreeSet<_> = attempts.iter().map(|attempt| attempt.header("x-webhook-id")).collect();
    assert_eq!(webhook_ids.len(), 1, "{webhook_ids:?}");
}
