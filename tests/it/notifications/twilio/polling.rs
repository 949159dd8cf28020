//! Tests polling Twilio for replies and delivery reports. A server without a public URL polls for both. A server
//! that uses callbacks still polls for a delivery report if its callback was lost.

use std::time::Duration;

use pd_kit::mocks::twilio::{NUMBER, SERVICE, Server, TOKEN, report};
use pd_kit::rig::Rig;

use super::{ANN, BOB, open_and_page, outcomes, start, statuses, user};
use crate::support::LIMIT;

/// Sleeps until the next second has begun, because Twilio's timestamps have one-second resolution.
fn next_second() {
    std::thread::sleep(Duration::from_secs(1));
}

#[test]
fn polled_reply_applies_once_and_only_to_earlier_pages() {
    let server = Server::start();
    let mut rig = start(&server, "");
    user(&rig, "ann", &[("sms", ANN, 0), ("phone", ANN, 10)]);
    user(&rig, "bob", &[("sms", BOB, 0)]);
    let [first, late] = ["ann", "bob"].map(|user| open_and_page(&rig, user));
    assert_eq!(server.wait_for(ANN, 1, LIMIT).get("StatusCallback"), "");
    rig.ok(&["resolve", &late.to_string()]);
    let mut second = 0;
    server.between_polls(|| {
        next_second();
        server.receive(ANN, "6");
        server.receive(BOB, "6");
        second = open_and_page(&rig, "ann");
    });
    let reply = server.wait_for(ANN, 3, LIMIT);
    assert!(reply.get("Body").contains("resolved by you"), "{reply:?}");
    assert!(server.wait_for(BOB, 2, LIMIT).get("Body").starts_with("Nothing changed."));
    assert_eq!(statuses(&rig, [first, second]), ["resolved", "triggered"]);

    rig.restart();
    let new = open_and_page(&rig, "bob");
    server.set_final_status(&server.wait_for(ANN, 2, LIMIT).sid, "undelivered", Some(30005));
    // The call is placed immediately instead of after the rule's ten-minute delay.
    let call = server.wait_for(ANN, 4, LIMIT);
    assert!(call.is_call() && !call.get("Twiml").contains("<Gather"), "{call:?}");
    // This SMS acts as a barrier. By the time pd replies to it, pd has also fetched every earlier message again, so
    // the test can check that no message was applied twice.
    server.receive(BOB, "what?");
    assert!(server.wait_for(BOB, 4, LIMIT).get("Body").contains("Reply 4 to acknowledge"));
    assert_eq!(statuses(&rig, [second, new]), ["triggered"; 2]);
    assert_eq!([ANN, BOB].map(|to| server.sent_to(to).len()), [4; 2]);
}

#[test]
fn delivery_reports_missed_during_restart_are_recovered_by_polling() {
    let server = Server::start();
    let mut rig = start(&server, "callbacks = true");
    user(&rig, "ann", &[("sms", ANN, 0), ("phone", ANN, 10)]);
    user(&rig, "bob", &[("phone", BOB, 0), ("sms", BOB, 10)]);
    let numbers = ["ann", "bob"].map(|user| open_and_page(&rig, user));
    let [text, call] = [ANN, BOB].map(|to| server.wait_for(to, 1, LIMIT));

    rig.keep_address();
    rig.kill9();
    server.set_final_status(&text.sid, "undelivered", Some(30005));
    server.set_final_status(&call.sid, "no-answer", None);
    rig.up();
    // The next contact methods are used now, not after ten minutes.
    assert!(server.wait_for(ANN, 2, LIMIT).is_call());
    assert!(!server.wait_for(BOB, 2, LIMIT).is_call());

    // If the missed callbacks do arrive later, they have no effect.
    assert_eq!(report(&text, "undelivered", Some(30005)), 200);
    assert_eq!(report(&call, "no-answer", None), 200);
    for number in numbers {
        let outcomes = outcomes(&rig, number);
        let failures = outcomes.iter().filter(|(status, _)| status == "undelivered");
        assert_eq!(failures.count(), 1, "{outcomes:?}");
    }
    assert_eq!([ANN, BOB].map(|to| server.sent_to(to).len()), [2; 2]);
    assert!(server.polls().is_empty(), "replies should arrive by callback only, without polling");
}

#[test]
fn unrelated_messages_in_twilio_account_do_not_hide_replies() {
    let server = Server::start();
    let mut rig = Rig::prepare("");
    rig.configure(&server.config(&rig.secret_file("token", TOKEN)).replace(NUMBER, SERVICE));
    rig.up();
    user(&rig, "ann", &[("sms", ANN, 0)]);
    let number = open_and_page(&rig, "ann");
    server.between_polls(|| {
        server.receive(ANN, "4");
        // Each page of Twilio's message list is now almost half a megabyte.
        (0..450).for_each(|_| server.send_from_other_app(&"語".repeat(1_600)));
    });
    let reply = server.wait_for(ANN, 2, LIMIT);
    assert_eq!(statuses(&rig, [number]), ["acknowledged"], "{reply:?}");
}
