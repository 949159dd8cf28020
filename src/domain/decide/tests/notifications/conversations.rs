//! Tests of how replies are interpreted, using both stages. Each case is a scenario paired with the expected
//! effects of its replies.

use pd_base::time::Timestamp;

use crate::decide::tests::notifications::reply_scenario::Scenario;
use crate::notification::reply::conversation::KEPT_MAX;
use crate::query::replies::plan::NOOP_REPLIES_MAX;

#[track_caller]
fn check(cases: &[(&str, &str)]) {
    let results = cases.iter().map(|(steps, expected)| (steps, Scenario::run(steps).result(), expected));
    let mismatches: Vec<_> = results.filter(|(_, result, expected)| result != *expected).collect();
    assert!(mismatches.is_empty(), "{mismatches:#?}");
}

#[test]
fn reply_applies_only_to_messages_sent_before_it() {
    check(&[
        ("page a; ann~: 6; page b; poll", "[Resolved] [#1] = rt"),
        ("page a; ann~: ack all; page b; poll", "[Acknowledged] [#1] = at"),
        ("page a; ann~: resolve 2; page b; poll", "NothingSent = tt"),
        ("ann~: 4; page a; poll", "NothingSent = t"),
        ("page a; over a; ann~: 6; page b; poll", "[] [#1] = rt"),
        ("page a; wait 604800; ann: 4", "NothingSent = t"),
        // The page for `b` has been planned, but is still waiting in a bundle.
        ("trigger a; wait 5; trigger b; wait 5; ann: 6", "[Resolved] [#1] = rt"),
        ("refused; page a; ann: 4", "NothingSent = t"),
        ("page a; page b; undelivered 2; ann: ack all", "[Acknowledged] [#1] = at"),
        ("page a; cid: ack 1", "NothingSent = t"),
    ]);
}

#[test]
fn resolve_reply_needs_incident_number_when_outage_makes_it_ambiguous() {
    check(&[
        ("page a; ann~: fixed; cut-off; poll", "which? [#1] = t"),
        ("page a; ann~: fixed; outage 1; page b; poll", "which? [#1] = tt"),
        ("page a; outage 1; ann: fixed; ann: resolve 1", "which? [#1]; [Resolved] [#1] = r"),
        ("page a; ann~: resolve 1; cut-off; poll", "[Resolved] [#1] = r"),
        ("page a; outage 0; ann: fixed", "[Resolved] [#1] = r"),
        ("outage 1; wait 5; page a; ann: fixed", "[Resolved] [#1] = r"),
    ]);
}

#[test]
fn page_from_before_an_outage_may_not_be_the_latest() {
    check(&[
        ("page a; database-fails; ann: 6", "which? [#1] = t"),
        ("page a; database-fails; ann: snooze 1h", "which? [#1] = t"),
        ("page a; database-fails; ann: resolve 1", "[Resolved] [#1] = r"),
        ("page a; database-fails; ann: 4", "[Acknowledged] [#1] = a"),
        ("page a; ann~: 6; database-fails; poll", "[Resolved] [#1] = r"),
        (
            "page a; page b; lose-last-message; database-fails; ann: 4; ann: ack 2",
            "which? [#1]; [Acknowledged] [#2] = ta",
        ),
        ("database-fails; page a; ann: 6", "[Resolved] [#2] = r"),
    ]);
}

#[test]
fn reply_without_incident_number_changes_nothing_after_outage_page() {
    for reply in ["ack", "4", "ok, on it", "8", "snooze 2h", "yes", "no", "note looking"] {
        check(&[
            (&format!("page a; ann~: {reply}; cut-off; poll"), "which? [#1] = t"),
            (&format!("page a; ann~: {reply}; outage 1; page b; poll"), "which? [#1] = tt"),
        ]);
    }
    check(&[
        ("page a; outage 1; ann: ack; ann: ack 1", "which? [#1]; [Acknowledged] [#1] = a"),
        ("page a; ann: ack; outage 1; ann: ack", "[Acknowledged] [#1]; which? [#1] = a"),
        ("page a; outage 1; wait 5; page b; ann: ack; ann: ack", "[Acknowledged] [#2]; which? [#2, #1] = ta"),
        ("page a; outage 0; ann: ack", "[Acknowledged] [#1] = a"),
    ]);
}

#[test]
fn redelivered_reply_is_processed_only_once() {
    check(&[
        ("page a; page b; ann: 4; again", "[Acknowledged] [#2]; Repeated = ta"),
        ("page a; over a; ann: 6; page b; again", "[] [#1]; Repeated = rt"),
        ("page a; ann: what?; again", "NotUnderstood; Repeated = t"),
        ("page a; eve: 4; again", "Stranger; Repeated = t"),
    ]);
    let flood = vec!["ann: hello; wait 1"; KEPT_MAX].join("; ");
    let scenario = Scenario::run(&format!("page a; page b; ann: 4; wait 1; {flood}; again"));
    assert!(
        scenario.result().ends_with(" = ta"),
        "a repeated reply should have no effect even after its record is evicted"
    );
}

#[test]
fn reply_applies_to_latest_actionable_message_unless_it_references_another() {
    check(&[
        ("page a; page b; ann>1: resolve", "[Resolved] [#1] = rt"),
        ("page a; page b; ann>1: resolve 2", "NotAbout(#2) = tt"),
        ("page a; page b; ann>9: ack", "which? [#2, #1] = tt"),
        ("page a; page b; ann>9: resolve 2", "[Resolved] [#2] = tr"),
        ("page a; page b; ann: 6 1", "[Resolved] [#1] = rt"),
        ("page a; page b; ann: ack 1 3", "NothingSent = tt"),
        ("page a; page b; ann: ack all", "[Acknowledged] [#1, #2] = aa"),
        ("page a; page b; ann: 4; ann: 4; ann: 4", "[Acknowledged] [#2]; [Acknowledged] [#1]; [] [#2] = aa"),
        ("page a,b,c; ann: 4", "[Acknowledged] [#2, #3] = taa"),
        ("page a; ann: Ack, looking into it", "[Acknowledged, Noted] [#1] = a"),
        ("page a; page b; ann: ok I will look, but resolve #1 first", "which? [#2, #1] = tt"),
        ("page a; ann: 8; ann: 8", "[Escalated] [#1]; [] [#1] = t"),
    ]);
    let scenario = Scenario::run("storm 300; ann: ack all");
    assert_eq!(scenario.results, ["[Acknowledged] [#1, #2, #3, #4, #5]+295"]);
    assert_eq!(scenario.world.state.waiting_for(scenario.world.user("ann")).count(), 0);
}

#[test]
fn resolve_reply_without_incident_number_is_rejected_when_ambiguous() {
    check(&[
        ("page a; page b; ann: 6", "which? [#2, #1] = tt"),
        ("page a; ann: 4; page b; ann: 6", "[Acknowledged] [#1]; which? [#2, #1] = at"),
        // The user may not know that the second incident is already resolved.
        ("page a; page b; over b; ann: 6", "which? [#1] = tr"),
        ("page a; page b; ann: 6 2; ann: 6", "[Resolved] [#2]; [Resolved] [#1] = rr"),
        ("page a; over a; page b; ann: 6", "[Resolved] [#2] = rr"),
        ("page a; test; wait 5; ann: 6", "which? [#1] = t"),
        ("page a; inform ann; ann: 6", "[Resolved] [#1] = r"),
    ]);
}

#[test]
fn snooze_or_escalate_reply_never_falls_back_to_earlier_page() {
    check(&[
        ("page a; page b; over b; ann: snooze 8h", "which? [#1] = tr"),
        ("page a; page b; over b; ann: 8", "which? [#1] = tr"),
        ("page a; page b; over b; ann: snooze #1 8h", "[Snoozed] [#1] = ar"),
        ("page a; page b; ann: snooze 8h", "[Snoozed] [#2] = ta"),
    ]);
}

#[test]
fn delayed_reply_does_not_apply_to_later_message_when_clock_is_set_back() {
    check(&[(
        "page a; ann~: 4; wait 10; slow; trigger b; wait 5; clock-back 50; responded; wait 60; poll",
        "[Acknowledged] [#1] = at",
    )]);
}

#[test]
fn reply_can_apply_to_message_whose_delivery_is_unconfirmed() {
    check(&[
        ("killed; trigger a; wait 5; ann: 4", "[Acknowledged] [#1] = a"),
        ("killed; page a; ann: 6", "[Resolved] [#1] = r"),
        // The message about `b` was claimed but may never have been sent, so the reply applies first to the
        // confirmed message about `a`.
        (
            "page a; killed; trigger b; wait 5; ann: 4; ann: 4",
            "[Acknowledged] [#1]; [Acknowledged] [#2] = aa",
        ),
        ("page a; over a; killed; trigger b; wait 5; ann: 6", "which? [#2] = rt"),
    ]);
}

#[test]
fn permissions_are_checked_when_reply_arrives() {
    check(&[
        ("observer cid; page a; inform cid; cid: 6", "OnlyInforms = t"),
        ("page a; inform cid; cid>2: 4", "OnlyInforms = t"),
        ("page a; inform cid; cid: resolve 1", "NothingSent = t"),
        ("observer ann; page a; ann: 6", "[Resolved] [#1] = r"),
        ("page a; token 1; wait 1800; observer ann; mail resolve; ann: 6", "NoRight(#1); NoRight(#1) = t"),
        ("page a; token 1; wait 1800; mail resolve", "[Resolved] [#1] = r"),
    ]);
}

#[test]
fn emailed_reply_must_say_which_incidents_of_a_bundle_it_means() {
    check(&[
        ("page a,b; token 1,2; mail resolve", "which? [#1, #2] = tt"),
        ("page a,b; token 1,2; mail Fixed, b is back", "which? [#1, #2] = tt"),
        ("page a,b; token 1,2; mail resolve 2", "[Resolved] [#2] = tr"),
        ("page a,b; token 1,2; mail resolve all", "[Resolved] [#1, #2] = rr"),
        ("page a,b; token 1,2; mail resolve 2; mail resolve", "[Resolved] [#2]; [Resolved] [#1, #2] = rr"),
        ("page a,b; token 1,2; mail ack", "[Acknowledged] [#1, #2] = aa"),
        ("page a,b; token 1,2; mail ack only 2", "which? [#1, #2] = tt"),
        ("page a,b; token 1,2; mail ok, I take #2.", "which? [#1, #2] = tt"),
        ("page a,b; token 1,2; mail ack all, except 2", "which? [#1, #2] = tt"),
        ("page a,b; token 1,2; mail resolve 1\nresolve 2", "which? [#1, #2] = tt"),
        ("page a,b; token 1,2; mail snooze 2", "which? [#1, #2] = tt"),
        ("page a,b; token 1,2; mail ack 1/2", "which? [#1, #2] = tt"),
        ("page a,b; token 1,2; mail ack, on db-1 until 2:00", "[Acknowledged, Noted] [#1, #2] = aa"),
        ("page a,b; token 1,2; mail ack 2, #2 is mine", "[Acknowledged, Noted] [#2] = ta"),
    ]);
}

#[test]
fn replies_to_messages_from_before_restore_are_rejected() {
    check(&[
        ("page a; token 1; restore; mail ack", "OtherEpoch = t"),
        ("page a; token 1; mail ack; restore; again", "[Acknowledged] [#1]; Repeated = a"),
        ("page a; restore; ann: 4", "NothingSent = t"),
        (
            "page a; restore; page b; token 2; ann: 4; mail resolve",
            "[Acknowledged] [#2]; [Resolved] [#2] = tr",
        ),
    ]);
    let scenario = Scenario::run("page a; token 1; legacy; restore; mail ack");
    assert_eq!(scenario.result(), "Expired = t", "a token without an epoch should expire after a restore");
    assert!(
        scenario.world.state.links_revoked_at > Timestamp::EPOCH,
        "a restore should also revoke view-only links"
    );
}

#[test]
fn replies_to_messages_from_before_migration_are_accepted() {
    let scenario = Scenario::run("page a; page b; token 1; legacy; ann: 4; mail resolve");
    assert_eq!(scenario.result(), "[Acknowledged] [#2]; [Resolved] [#1] = ra");
}

#[test]
fn replies_work_for_test_messages_emails_and_shared_phones() {
    check(&[
        ("test; wait 5; ann: 4", "tested = "),
        ("page a; test; wait 5; ann: 4; ann: 4", "tested; [Acknowledged] [#1] = a"),
        ("page a; token 1; mail I am on it", "[Noted] [#1] = t"),
        ("page a; token 1; mail ack - on it", "[Acknowledged, Noted] [#1] = a"),
    ]);
    let scenario = Scenario::run("shared; page a; wait 1800; wait 5; ann: 4");
    let incident = scenario.world.state.incidents.values().next().unwrap();
    assert_eq!(
        incident.status_changed_by.user(),
        Some(scenario.world.user("bob")),
        "the reply should be attributed to Bob, who received the latest message"
    );
}

#[test]
fn confirmations_to_auto_replies_are_rate_limited() {
    let confirmations = |steps: &str, text: &str| {
        let scenario = Scenario::run(&format!("{steps}; {}", vec![text; 40].join("; ")));
        scenario.results.iter().filter(|result| *result != "Withheld").count()
    };
    assert_eq!(confirmations("page a", "ann: I am driving"), NOOP_REPLIES_MAX);
    assert_eq!(confirmations("page a", "ann: OK, I am driving"), 1 + NOOP_REPLIES_MAX);
    assert_eq!(confirmations("page a", "eve: 4"), NOOP_REPLIES_MAX);
    let scenario = Scenario::run(&format!("page a; {}; ann: 4", ["ann: what?"; 9].join("; ")));
    assert_eq!(scenario.results.last().unwrap(), "[Acknowledged] [#1]");
}

#[test]
fn sms_note_applies_to_incident_paged_by_phone_if_sms_was_undelivered() {
    check(&[
        ("calls ann; page a; undelivered 1; ann: note rebooting", "[Noted] [#1] = t"),
        ("page a; undelivered 1; ann: note rebooting", "NothingSent = t"),
    ]);
}

#[test]
fn reply_to_a_cover_request_does_not_act_on_an_earlier_page() {
    for reply in ["yes", "no", "ok", "Yes, happy to", "👍"] {
        let result = Scenario::run(&format!("page a; cover ann; ann: {reply}")).result();
        assert!(result.contains("open its link") && result.ends_with("= t"), "{reply}: {result}");
    }
    check(&[
        ("page a; cover ann; ann: ack", "[Acknowledged] [#1] = a"),
        ("page a; cover ann; ann: 4", "[Acknowledged] [#1] = a"),
        ("page a; cover ann; ann: ok 1", "[Acknowledged] [#1] = a"),
        ("page a; cover cid; ann: yes", "[Acknowledged] [#1] = a"),
        ("cover ann; page a; ann: yes", "[Acknowledged] [#1] = a"),
    ]);
}
