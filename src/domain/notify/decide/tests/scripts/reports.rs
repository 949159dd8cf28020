//! Tests for delivery reports. A provider sends such a report when it has accepted a message but could not deliver
//! it.

use super::*;

pub(super) fn sent_as(ids: &'static str, receipt: &str) -> In {
    In::Outcome(ids, US, AttemptOutcome::sent(receipt))
}

/// Builds a delivery failure report for the incident and user of page `n`.
pub(super) fn undelivered(n: u64, receipt: &str) -> In {
    let number = IncidentNumber::new(n);
    let user = user(n / 1_000);
    let receipt = Arc::from(receipt);
    In::Incidents(IncidentsFact::DeliveryFailed {
        number,
        user,
        receipt,
        at: at(0.0),
        contact: None,
        resend: false,
    })
}

#[test]
fn undelivered_message_triggers_fallback_to_next_contact_method() {
    check(
        "an undelivered SMS falls back to a call, and duplicate or unrelated reports are ignored",
        true,
        vec![
            (0.0, vec![Page(1, &[(0, SMS), (600, CALL)], &[HOOK]), Offer(US, ROOM)], "page 1; us claims 1-0"),
            (1.0, vec![sent_as("1-0", "SM1")], "sent 1-0; reached 1"),
            (2.0, vec![undelivered(1, "SM2"), undelivered(2, "SM1")], ""),
            (
                9.0,
                vec![undelivered(1, "SM1"), undelivered(1, "SM1"), Offer(US, ROOM)],
                "undelivered 1; advance 1-1; us claims 1-1",
            ),
            (10.0, vec![sent_as("1-1", "CA1")], "sent 1-1; reached 1"),
            (40.0, vec![undelivered(1, "CA1"), undelivered(1, "SM1")], "undelivered 1; unreached 1"),
        ],
    );
    check(
        "a page ends as unreached when its SMS is undelivered and its call then fails",
        true,
        vec![
            (
                0.0,
                vec![Page(1, &[(0, SMS), (0, CALL)], &[]), Offer(US, ROOM)],
                "page 1; us claims 1-0; us claims 1-1",
            ),
            (1.0, vec![sent_as("1-0", "SM1")], "sent 1-0; reached 1"),
            (2.0, vec![undelivered(1, "SM1")], "undelivered 1"),
            (3.0, vec![permanent("1-1")], "failed 1-1; unreached 1"),
        ],
    );
}

#[test]
fn fallback_waits_while_another_message_may_still_arrive() {
    check(
        "an undelivered SMS causes no fallback if an email for the same page was accepted",
        true,
        vec![
            (
                0.0,
                vec![Page(1, &[(0, EMAIL), (0, SMS), (60, EMAIL)], &[]), Offer(US, ROOM)],
                "page 1; us claims 1-0; us claims 1-1",
            ),
            (1.0, vec![sent("1-0"), sent_as("1-1", "SM1")], "sent 1-0; reached 1; sent 1-1"),
            (2.0, vec![undelivered(1, "SM1")], "undelivered 1"),
            (60.0, vec![Offer(US, ROOM)], "us claims 1-2"),
            (61.0, vec![sent("1-2")], "sent 1-2"),
        ],
    );
    check(
        "after an undelivered SMS, a page stays reached until its call is also reported undelivered",
        true,
        vec![
            (
                0.0,
                vec![Page(1, &[(0, SMS), (0, CALL)], &[]), Offer(US, ROOM)],
                "page 1; us claims 1-0; us claims 1-1",
            ),
            (1.0, vec![sent_as("1-0", "SM1"), sent_as("1-1", "CA1")], "sent 1-0; reached 1; sent 1-1"),
            (2.0, vec![undelivered(1, "SM1")], "undelivered 1"),
            (3.0, vec![undelivered(1, "CA1")], "undelivered 1; unreached 1"),
        ],
    );
}

#[test]
fn delivery_reports_are_ignored_after_an_hour() {
    check(
        "a delivery report is ignored after an hour, and the page is removed from the state",
        true,
        vec![
            (0.0, vec![Page(1, &[(0, SMS)], &[]), Offer(US, ROOM)], "page 1; us claims 1-0"),
            (1.0, vec![sent_as("1-0", "SM1")], "sent 1-0; reached 1"),
            (3_601.0, vec![undelivered(1, "SM1")], ""),
            (3_602.0, vec![Page(2, &[], &[])], "page 2; unreached 2"),
        ],
    );
}

#[test]
fn undelivered_bundle_triggers_fallback_for_each_bundled_page() {
    check(
        "when a bundled SMS is undelivered, each of its pages falls back or ends as unreached",
        true,
        vec![
            (0.0, vec![Page(1, &[(0, SMS)], &[]), Offer(US, ROOM)], "page 1; us claims 1-0"),
            (1.0, vec![sent_as("1-0", "SM1")], "sent 1-0; reached 1"),
            (
                2.0,
                vec![Page(11, &[(0, SMS), (600, CALL)], &[]), Page(21, &[(0, SMS)], &[])],
                "page 11; page 21",
            ),
            (30.0, vec![Offer(US, ROOM)], "us claims 11-0,21-0"),
            (31.0, vec![sent_as("11-0,21-0", "SM2")], "sent 11-0; sent 21-0; reached 11; reached 21"),
            (
                32.0,
                vec![undelivered(11, "SM2"), undelivered(21, "SM2"), Offer(US, ROOM)],
                "undelivered 11; advance 11-1; undelivered 21; unreached 21; us claims 11-1",
            ),
            (
                33.0,
                vec![permanent("11-1"), undelivered(1, "SM1")],
                "failed 11-1; unreached 11; undelivered 1; unreached 1",
            ),
        ],
    );
}

#[test]
fn page_created_before_restore_sends_no_further_messages() {
    let epoch = || In::Incidents(IncidentsFact::EpochStarted { epoch: 1, at: at(9.0) });
    check(
        "an undelivered page from before a restore ends as unreached without a fallback",
        true,
        vec![
            (0.0, vec![Page(1, &[(0, SMS), (60, EMAIL)], &[HOOK]), Offer(US, ROOM)], "page 1; us claims 1-0"),
            (1.0, vec![sent_as("1-0", "SM1")], "sent 1-0; reached 1"),
            (9.0, vec![epoch()], "epoch 1; unknown 1-1"),
            (10.0, vec![undelivered(1, "SM1"), Offer(US, ROOM)], "undelivered 1; unreached 1 unknown"),
        ],
    );
}
