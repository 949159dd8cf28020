//! Servers that cooperate while some or all of them cannot reach the database.

use pd_kit::database_outage::{Servers, Timing, Variant, buffer_status, on_postgres, wait_for_recovery};
use pd_kit::mocks::proxy::Front;
use pd_kit::mocks::twilio;
use pd_kit::office::assert_contains_all;
use pd_kit::postgres::{Server, shared};
use pd_kit::rig::Rig;
use pd_kit::rig::http::Connection;
use pd_kit::rig::paging::{entries, incident, open_and_page, user};
use pd_wire::buffer::Mode;
use rustix::process::Signal;

use super::{BUFFER, Setup, is_saved_in_plain_text, stall_stage};
use crate::outages::join;
use crate::{TIMEOUT, configuration, open_incident, triggered};

/// The variants mostly wait for timers, so they share one test thread.
#[test]
fn three_servers_page_escalate_and_take_responses_through_an_outage() {
    for report in on_postgres(&Variant::ALL, Timing::SHORT) {
        report.assert_guarantees();
    }
}

#[test]
fn sms_replies_count_through_a_server_that_is_cut_off_alone() {
    let twilio = twilio::Server::start();
    let link = Front::start();
    let mut servers = Servers::on_postgres(shared(), &link);
    let provider = twilio.config(&servers.rigs[0].secret_file("twilio", twilio::TOKEN));
    servers.start(&format!("{provider}callbacks = true"));
    let [cut_off, healthy, _] = &servers.rigs;
    let responders = [1, 2, 3, 4].map(|index| {
        let name = format!("user{index}");
        let phone = format!("+491701234567{index}");
        user(healthy, &name, &[("sms", &phone, 0)]);
        (open_and_page(healthy, &name), name, phone)
    });

    link.cut();
    // The first and the last reply reach the server that is cut off. Twilio does not retry them.
    for (number, name, phone) in &responders {
        let (status, twiml) = twilio::post_inbound_sms(&servers.url(), name, phone, "4", twilio::TOKEN);
        assert_eq!(status, 200, "{name}: {twiml}\n{}", cut_off.output());
        assert_contains_all(&twiml, &[&format!("#{number} "), "acknowledged by you"]);
        healthy.wait_until("the reply counts on a healthy server", TIMEOUT, || {
            incident(healthy, *number)["status"] == "acknowledged"
        });
    }
    cut_off.wait_until("the status names the relay", TIMEOUT, || {
        let status = String::from_utf8(cut_off.pd(&["status"]).stdout).unwrap();
        status.contains("one cannot reach the database directly, and is working through")
    });

    link.forward_to(&shared().origin());
    wait_for_recovery(cut_off);
    for (number, name, phone) in &responders {
        assert_eq!(entries(cut_off, *number, "acknowledge").len(), 1, "{name}");
        assert_eq!(twilio.sent_to(phone).len(), 1, "{name}");
    }
}

#[test]
fn server_is_ready_again_after_retrying_an_append_through_a_peer() {
    let database = Server::start();
    let link = Front::start();
    let mut servers = Servers::on_postgres(&database, &link);
    servers.start("");
    let [cut_off, healthy, _] = &servers.rigs;
    let stalled_appends = "FROM pg_stat_activity WHERE wait_event = 'PgSleep'";
    stall_stage(&database, "incidents");
    assert_eq!(cut_off.trigger("db1").status, 202);
    cut_off.wait_until("an append is in progress", TIMEOUT, || {
        database.sql(&format!("SELECT count(*) {stalled_appends}")) != "0"
    });

    link.cut();
    let schema = database.sql("SELECT schemaname FROM pg_tables WHERE tablename = 'journal'");
    database.sql(&format!(
        "CREATE OR REPLACE FUNCTION {schema}.stall() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END'"
    ));
    // Pause the server, so that another one takes over before it can retry.
    cut_off.wait_until("the server has lost the database", TIMEOUT, || {
        cut_off.output().contains("disconnecting from the database primary")
    });
    cut_off.signal(Signal::STOP);
    healthy.wait_until("another server opens the incident", TIMEOUT, || {
        database.sql(&format!("SELECT pg_terminate_backend(pid) {stalled_appends}"));
        String::from_utf8_lossy(&healthy.pd(&["list"]).stdout).contains("disk of db1")
    });
    cut_off.signal(Signal::CONT);
    cut_off.wait_until("the server works through a peer", TIMEOUT, || {
        buffer_status(cut_off).is_some_and(|buffer| buffer.mode == Mode::Relayed)
    });
    // Let the others take over the timers as well, so that the server has nothing left to append.
    cut_off.signal(Signal::STOP);
    healthy.ok(&["snooze", "db1", "--for", "1s"]);
    healthy.wait_until("the snooze ends", TIMEOUT, || triggered(healthy).contains("db1"));
    cut_off.signal(Signal::CONT);

    link.forward_to(&database.origin());
    wait_for_recovery(cut_off);
}

#[test]
fn response_counts_even_if_the_paging_server_does_not_know_the_incident() {
    let database = Server::start();
    let link = Front::start();
    let setup = Setup::new(database.new_url(), &format!("{BUFFER}peer_url = 'http://{}'", link.address()));
    let unreachable = Front::start();
    let mut second =
        setup.add_server("two", &format!("{BUFFER}peer_url = 'http://{}'", unreachable.address()));
    second.wait_until("the server knows its peer", TIMEOUT, || {
        String::from_utf8_lossy(&second.pd(&["status"]).stdout).contains("cannot reach one")
    });
    second
        .wait_until("the configuration is saved", TIMEOUT, || is_saved_in_plain_text(&second, "Asia/Tokyo"));
    // After this restart, the second server knows less than the first, and so gives way to it.
    second.kill9();
    database.crash();
    second.listen().unwrap();
    second.wait_until("the event is accepted", TIMEOUT, || second.trigger("db1").status == 202);
    setup.wait_for_email("disk of db1");

    link.forward_to(&setup.rig.url());
    second.wait_until("the server leaves paging to its peer", TIMEOUT, || {
        buffer_status(&second).is_some_and(|buffer| buffer.peer.is_some())
    });
    second.ok(&["ack", "db1"]);

    database.up();
    wait_for_recovery(&second);
    assert_contains_all(&second.ok(&["list"]), &["acknowledged", "disk of db1"]);
}

/// Adds a server, and waits until the first one has called it.
fn add_peer(setup: &Setup, node: &str, link: &Front) -> Rig {
    let peer = setup.add_server(node, &format!("{BUFFER}peer_url = 'http://{}'", link.address()));
    let warning = format!("cannot reach {node}");
    setup.wait_for_output("pd status", &warning);
    link.forward_to(&peer.url());
    peer.wait_until("the servers are connected", TIMEOUT, || {
        peer.get("/health").status == 200 && !setup.try_run("pd status").contains(&warning)
    });
    peer
}

#[test]
fn lookup_during_an_outage_sees_buffered_events_or_says_that_it_may_not() {
    let database = Server::start();
    let link = Front::start();
    let setup = Setup::new(database.new_url(), BUFFER);
    let peer = add_peer(&setup, "two", &link);
    let servers = [&setup.rig, &peer];
    database.crash();

    for round in 0..40 {
        if round == 12 {
            database.up();
        }
        let (sender, reader, key) = (servers[round % 2], servers[round / 2 % 2], format!("db{round}"));
        sender.wait_until("the event is accepted", TIMEOUT, || sender.trigger(&key).status == 202);
        reader.wait_until("the response is complete", TIMEOUT, || {
            let response = reader.get(&format!("/incidents?incident_key={key}&wait_for_events=true"));
            let is_complete = response.status == 200 && response.json()["incomplete"] != true;
            assert!(
                !is_complete || response.json()["incidents"][0]["incident_key"] == key,
                "{key}: {response}"
            );
            is_complete
        });
    }
}

#[test]
fn acknowledgment_survives_the_loss_of_its_server_and_the_database() {
    let database = Server::start();
    let link = Front::start();
    let mut setup = Setup::new(database.new_url(), BUFFER);
    let second = add_peer(&setup, "two", &link);
    open_incident(&setup.rig, "db1");

    setup.run("pd ack 1");
    database.freeze();
    setup.rig.kill9();
    database.crash();
    assert_eq!(second.trigger("db2").header("pd-buffered"), "true");
    second.wait_until("the peer has taken over", TIMEOUT, || {
        String::from_utf8_lossy(&second.pd(&["list"]).stdout).contains("disk of db2")
    });
    assert_eq!(incident(&second, 1)["status"], "acknowledged");
}

#[test]
fn stored_event_survives_the_loss_of_its_server_and_the_database() {
    let database = Server::start();
    let link = Front::start();
    let mut setup = Setup::new(database.new_url(), BUFFER);
    let second = add_peer(&setup, "two", &link);

    assert_eq!(setup.rig.trigger("db1").status, 202);
    database.freeze();
    setup.rig.kill9();
    database.crash();
    second.wait_until("the peer has the incident", TIMEOUT, || {
        String::from_utf8_lossy(&second.pd(&["list"]).stdout).contains("disk of db1")
    });
    second.ok(&["ack", "db1"]);

    database.up();
    wait_for_recovery(&second);
    assert_contains_all(&second.ok(&["list"]), &["acknowledged", "disk of db1"]);
    assert_eq!(triggered(&second), "");
}

#[test]
fn peer_that_restarts_alone_has_the_last_event_and_acknowledgment() {
    let database = Server::start();
    let link = Front::start();
    let mut setup = Setup::new(database.new_url(), BUFFER);
    let mut second = add_peer(&setup, "two", &link);
    second
        .wait_until("the configuration is saved", TIMEOUT, || is_saved_in_plain_text(&second, "Asia/Tokyo"));
    open_incident(&setup.rig, "db1");

    setup.run("pd ack 1");
    stall_stage(&database, "incidents");
    assert_eq!(setup.rig.trigger("db2").status, 202);
    second.kill9();
    setup.rig.kill9();
    database.crash();
    second.listen().unwrap();
    setup.wait_for_email("disk of db2");
    assert_eq!(incident(&second, 1)["status"], "acknowledged");
    second.wait_until("the status names the missing server", TIMEOUT, || {
        String::from_utf8_lossy(&second.pd(&["status"]).stdout).contains("cannot reach one")
    });
}

#[test]
fn buffered_event_pages_although_its_server_has_stopped() {
    let database = Server::start();
    let link = Front::start();
    let mut setup = Setup::new(database.new_url(), BUFFER);
    let mut second = add_peer(&setup, "two", &link);
    second
        .wait_until("the configuration is saved", TIMEOUT, || is_saved_in_plain_text(&second, "Asia/Tokyo"));

    database.crash();
    setup.assert_buffered("trigger", "db1");
    setup.rig.kill9();
    second.restart_without_database();
    setup.wait_for_email("disk of db1");
    second.ok(&["ack", "db1"]);

    database.up();
    wait_for_recovery(&second);
    setup.rig.up();
    setup.wait_for_output("pd status", "outage buffer: empty");
    assert_eq!(triggered(&setup.rig), "");
}

#[test]
fn frozen_peer_does_not_keep_events_from_the_others() {
    let database = Server::start();
    let links = [Front::start(), Front::start()];
    let mut setup = Setup::new(database.new_url(), BUFFER);
    let healthy = add_peer(&setup, "two", &links[0]);
    let frozen = add_peer(&setup, "three", &links[1]);

    frozen.signal(rustix::process::Signal::STOP);
    open_incident(&setup.rig, "db1");
    stall_stage(&database, "incidents");
    assert_eq!(setup.rig.trigger("db2").status, 202);
    setup.rig.kill9();
    database.crash();
    healthy.wait_until("the healthy peer has the incident", TIMEOUT, || {
        String::from_utf8_lossy(&healthy.pd(&["list"]).stdout).contains("disk of db2")
    });
}

#[test]
fn peer_endpoint_rejects_calls_without_the_installation_key() {
    let setup = Setup::new(shared().new_url(), BUFFER);
    let context = setup.rig.context();
    let admin_token = format!("authorization: Token token={}\r\n", context.token);
    for headers in ["", "pd-peer-call: not-sealed\r\n", &admin_token] {
        let mut connection = Connection::open(&context.address).unwrap();
        let response = connection.request_with("POST", "/peer", headers, Some(br#""refresh""#)).unwrap();
        assert_eq!(response.status, 401, "{headers}{response}");
    }

    // A wrong `peer_url` sends well-formed calls to a server of another installation.
    let other = Setup::new(shared().new_url(), BUFFER);
    let store = configuration(&setup.url);
    let mut second = Rig::prepare(&format!("node = 'two'\n{store}{BUFFER}peer_url = '{}'", other.rig.url()));
    join(&mut second, &setup.rig);
    setup.rig.wait_until("the status reports the rejection", TIMEOUT, || {
        let status = setup.try_run("pd status");
        status.contains("cannot reach two") && status.contains("it has a different key")
    });
}
