//! What webhook subscriptions receive across a database outage.

use std::collections::BTreeSet;

use pd_kit::database_outage::wait_for_recovery;
use pd_kit::mocks::http::{self, Reply};
use pd_kit::postgres::Server;

use super::{BUFFER, Setup, stall_stage};
use crate::{TIMEOUT, open_incident};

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

#[test]
fn events_and_posts_decided_just_before_the_outage_are_sent_during_it() {
    let database = Server::start();
    let setup =
        Setup::new(database.new_url(), &format!("{BUFFER}[deliver.webhook]\nallow = ['127.0.0.1/32']"));
    let receiver = http::Server::start();
    setup.run(&format!("pd webhook create {} --service default", receiver.url()));
    setup.run("pd channel create room email room@example.org; pd policy level set ops 1 --channel room");

    stall_stage(&database, "notify");
    open_incident(&setup.rig, "db1");
    database.crash();
    setup.rig.wait_until("the page and the post arrive", TIMEOUT, || setup.emails("disk of db1").len() == 2);
    setup.run("pd ack db1");
    receiver.wait_for(2, TIMEOUT);

    database.up();
    wait_for_recovery(&setup.rig);
    setup.run("pd resolve db1");
    let requests = receiver.wait_for(3, TIMEOUT);
    let types: Vec<_> = requests.iter().map(|request| request.json()["event"]["event_type"].take()).collect();
    assert_eq!(types, ["incident.triggered", "incident.acknowledged", "incident.resolved"]);
}
