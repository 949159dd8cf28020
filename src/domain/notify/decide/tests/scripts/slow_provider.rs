//! Tests for providers that are slow to respond to an urgent page.

use super::*;

#[test]
fn slow_provider_causes_fallback_to_next_contact_method() {
    let page = || Page(1, &[(0, EMAIL), (120, EMAIL), (300, SMS), (600, CALL)], &[]);
    check(
        "two slow providers each cause a fallback after 10 s, and a late response still counts",
        false,
        vec![
            (0.0, vec![page(), Offer(US, ROOM)], "page 1; us claims 1-0"),
            (9.9, vec![Offer(US, ROOM)], ""),
            (10.0, vec![Offer(US, ROOM)], "advance 1-2; us claims 1-2"),
            (19.9, vec![Offer(US, ROOM)], ""),
            (20.0, vec![Offer(US, ROOM)], "advance 1-3; us claims 1-3"),
            (25.0, vec![sent("1-0")], "sent 1-0; reached 1"),
        ],
    );
    check(
        "a provider that responds within 10 s causes no fallback",
        false,
        vec![
            (0.0, vec![page(), Offer(US, ROOM)], "page 1; us claims 1-0"),
            (9.0, vec![sent("1-0")], "sent 1-0; reached 1"),
            (60.0, vec![Offer(US, ROOM)], ""),
        ],
    );
    check(
        "a message that stays unclaimed for 10 s causes a fallback",
        false,
        vec![(0.0, vec![page()], "page 1"), (10.0, vec![], "advance 1-2")],
    );
}

#[test]
fn intentional_delays_do_not_count_as_provider_latency() {
    check(
        "the slow-provider timer starts only after the first rule's delay",
        false,
        vec![
            (0.0, vec![Page(1, &[(60, EMAIL), (300, SMS)], &[])], "page 1"),
            (60.0, vec![Offer(US, ROOM)], "us claims 1-0"),
            (69.0, vec![], ""),
            (70.0, vec![], "advance 1-1"),
        ],
    );
    check(
        "the slow-provider timer does not run while a call waits for the previous call to end",
        false,
        vec![
            (0.0, vec![Page(1, &[(0, CALL)], &[]), Offer(US, ROOM)], "page 1; us claims 1-0"),
            (1.0, vec![sent("1-0"), Page(2, &[(0, CALL), (300, SMS)], &[])], "sent 1-0; reached 1; page 2"),
            (59.0, vec![Offer(US, ROOM)], ""),
            (60.0, vec![Offer(US, ROOM)], "us claims 2-0"),
            (70.0, vec![], "advance 2-1"),
        ],
    );
}

#[test]
fn late_claim_does_not_restart_slow_provider_timer() {
    let page = || Page(1, &[(0, EMAIL), (300, SMS), (600, CALL)], &[]);
    check(
        "a message claimed just before the slow-provider timeout still falls back on time",
        false,
        vec![
            (0.0, vec![page()], "page 1"),
            (9.9, vec![Offer(US, ROOM)], "us claims 1-0"),
            (10.0, vec![], "advance 1-1"),
            (19.9, vec![Offer(US, ROOM)], "us claims 1-1"),
            (20.0, vec![], "advance 1-2"),
        ],
    );
    check(
        "a message that is claimed late and then postponed still falls back on time",
        false,
        vec![
            (0.0, vec![page()], "page 1"),
            (9.8, vec![Offer(US, ROOM)], "us claims 1-0"),
            (9.9, vec![retry("1-0")], "postpone 1-0 700ms"),
            (10.0, vec![], "advance 1-1"),
        ],
    );
    check(
        "after a permanent failure, the next contact method gets a full slow-provider timeout",
        false,
        vec![
            (0.0, vec![page(), Offer(US, ROOM)], "page 1; us claims 1-0"),
            (9.0, vec![permanent("1-0"), Offer(US, ROOM)], "failed 1-0; advance 1-1; us claims 1-1"),
            (10.0, vec![], ""),
            (19.0, vec![], "advance 1-2"),
        ],
    );
}
