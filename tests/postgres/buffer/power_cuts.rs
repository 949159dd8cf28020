//! A server that crashes together with its database, and comes back without it.

use pd_kit::database_outage::wait_for_recovery;
use pd_kit::mocks::twilio;
use pd_kit::office::assert_contains_all;
use pd_kit::postgres::Server;
use pd_kit::rig::event;
use pd_kit::rig::paging::{ANN, incident, open_and_page, user};

use super::{BUFFER, Setup, stall_stage};
use crate::{TIMEOUT, open_incident, triggered};

fn restart_only_server(setup: &mut Setup, database: &Server) {
    setup.rig.kill9();
    database.crash();
    setup.rig.listen().unwrap();
}

fn wait_for_saved_configuration(setup: &Setup) {
    setup.run("pd service create last-change --policy ops");
    setup.wait_until_saved("last-change");
}

#[test]
fn incident_can_be_escalated_after_its_only_server_fails_with_the_database() {
    let database = Server::start();
    let mut setup = Setup::new(database.new_url(), BUFFER);
    setup.run(
        "pd user create 'Eve <eve@example.org>'; pd policy create both dana eve
        pd service set default --policy both; pd service create last-change --policy both",
    );
    open_incident(&setup.rig, "db1");
    setup.wait_until_saved("last-change");
    open_incident(&setup.rig, "db2");

    restart_only_server(&mut setup, &database);
    setup.wait_for_output("pd list", "disk of db1");
    setup.run("pd escalate 1");
    setup.wait_for_output("pd log 1", "Notified Eve");

    database.up();
    wait_for_recovery(&setup.rig);
    assert_eq!(triggered(&setup.rig).lines().count(), 2, "{}", triggered(&setup.rig));
    assert_eq!(setup.run("pd log 1").matches("Notified Eve").count(), 1);
}

#[test]
fn last_events_take_effect_without_the_database() {
    let database = Server::start();
    let mut setup = Setup::new(database.new_url(), BUFFER);
    wait_for_saved_configuration(&setup);
    open_incident(&setup.rig, "db1");
    setup.wait_for_output("pd log 1", "Notified Dana");

    stall_stage(&database, "incidents");
    assert_eq!(setup.rig.post_event(&event(&setup.rig.context().routing_key, "resolve", "db1")).status, 202);
    assert_eq!(setup.rig.trigger("db2").status, 202);
    restart_only_server(&mut setup, &database);
    setup.wait_for_email("disk of db2");
    assert_eq!(incident(&setup.rig, 1)["status"], "resolved");

    database.up();
    wait_for_recovery(&setup.rig);
    setup.wait_for_later_page();
    assert_eq!(triggered(&setup.rig).matches("disk of").count(), 1);
    assert_eq!(setup.emails("disk of db2").len(), 1);
}

#[test]
fn last_acknowledgment_is_kept() {
    let database = Server::start();
    let mut setup = Setup::new(database.new_url(), BUFFER);
    wait_for_saved_configuration(&setup);
    open_incident(&setup.rig, "db1");

    setup.run("pd ack 1");
    restart_only_server(&mut setup, &database);
    assert_contains_all(&setup.wait_for_output("pd list", "disk of db1"), &["acknowledged"]);
}

#[test]
fn sms_from_before_the_crash_can_be_answered() {
    let database = Server::start();
    let twilio = twilio::Server::start();
    let token = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(token.path(), twilio::TOKEN).unwrap();
    let provider = twilio.config(&token.path().display().to_string());
    let mut setup = Setup::new(database.new_url(), &format!("{BUFFER}{provider}"));
    user(&setup.rig, "ann", &[("sms", ANN, 0)]);
    let number = open_and_page(&setup.rig, "ann");
    wait_for_saved_configuration(&setup);
    setup.run(&format!("pd note {number} 'the power is failing'"));

    restart_only_server(&mut setup, &database);
    setup.wait_for_output("pd status", "one is paging without it");
    twilio.receive(ANN, "4");
    setup
        .rig
        .wait_until("the reply counts", TIMEOUT, || incident(&setup.rig, number)["status"] == "acknowledged");
}
