//! Tests that only one of three servers polls Twilio for replies at a time.

use std::collections::BTreeSet;
use std::time::Duration;

use pd_kit::cluster::{DATACENTERS, alone};
use pd_kit::datacenter::installation::status;
use pd_kit::datacenter::{Installation, configuration};
use pd_kit::mocks::twilio::{Server, TOKEN};
use pd_kit::rig::paging::{ANN, entries, incident, open_and_page, user};
use pd_kit::rig::{Rig, event, poll};
use serde_json::Value;

const TIMEOUT: Duration = Duration::from_secs(180);

fn has_polled(rig: &Rig) -> bool {
    rig.output().contains("polling for replies on this server")
}

#[test]
fn exactly_one_server_takes_over_sms_reply_polling() {
    let cluster = alone();
    let twilio = Server::start_at(cluster.tests());
    let token = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(token.path(), TOKEN).unwrap();
    let config = twilio.config(&token.path().display().to_string());
    let mut installation = Installation::start_with_options(&cluster, &DATACENTERS, 0, (&[], &config));
    let rig = &installation.servers[0];
    user(rig, "ann", &[("sms", ANN, 0)]);
    let number = open_and_page(rig, "ann");
    assert!(poll(TIMEOUT, || installation.servers.iter().any(has_polled)), "{}", installation.output());
    twilio.receive(ANN, "note looking");
    twilio.wait_for(ANN, 2, TIMEOUT);
    let owners: Vec<_> = (0..3).filter(|at| has_polled(&installation.servers[*at])).collect();
    let [owner] = owners[..] else { panic!("{}", installation.output()) };

    let without_alert = event(&installation.servers[0].context().routing_key, "resolve", "never triggered");
    assert_eq!(installation.servers[owner].post_event(&without_alert).status, 202);
    installation.servers[owner].kill9();
    let polls_before = twilio.polls().len();
    twilio.receive(ANN, "ack, on it");
    assert!(poll(TIMEOUT, || installation.servers.iter().any(has_polled)), "{}", installation.output());
    // Restart the killed server with a duplicate node name: that of the surviving server that is not polling.
    let other = (0..3).find(|at| *at != owner && !has_polled(&installation.servers[*at])).unwrap();
    let store = format!("default = '{}'", cluster.url(&installation.keyspace, DATACENTERS[owner]));
    let renamed = configuration(DATACENTERS[other], &store, &installation.email);
    installation.servers[owner].configure(&renamed);
    installation.servers[owner].up();

    let reply = twilio.wait_for(ANN, 3, TIMEOUT);
    assert!(reply.get("Body").contains("acknowledged by you"), "{reply:?}");
    let pollers: BTreeSet<_> = twilio.polls().into_iter().skip(polls_before).collect();
    assert_eq!(pollers.len(), 1, "{}", installation.output());
    // Send a third SMS. By the time it is confirmed, the server has fetched the two earlier messages again, so any
    // duplicate processing would show up below.
    twilio.receive(ANN, "6");
    assert!(twilio.wait_for(ANN, 4, TIMEOUT).get("Body").contains("resolved by you"));
    let rig = &installation.servers[other];
    rig.wait_until("the incident is resolved", TIMEOUT, || incident(rig, number)["status"] == "resolved");
    let is_note = |entry: &&Value| entry["summary"].as_str().is_some_and(|text| text.starts_with("Note by"));
    assert_eq!(entries(rig, number, "annotate").iter().filter(is_note).count(), 2);
    assert_eq!(entries(rig, number, "acknowledge").len(), 1);

    rig.wait_until("the event that the killed server accepted is listed", TIMEOUT, || {
        let output = rig.pd(&["integration", "watch", "--since", "1h", "--once"]).stdout;
        String::from_utf8_lossy(&output).contains("never triggered\tno open alert")
    });

    let hint = "2 servers share the node name";
    for rig in [owner, other].map(|at| &installation.servers[at]) {
        let has_hint =
            || status(rig).is_some_and(|status| status.process.hints.iter().any(|text| text.contains(hint)));
        rig.wait_until("the duplicate node name is reported", TIMEOUT, has_hint);
        assert!(rig.output().contains(hint), "{}", rig.output());
    }
    for command in ["status", "doctor"] {
        let output = rig.pd(&[command]).stdout;
        assert!(String::from_utf8_lossy(&output).contains(hint), "{}", String::from_utf8_lossy(&output));
    }
}
