//! A server that was cut off brings back its copy of a page.

use super::*;
use crate::notification::progress::{PageTransfer, ReplacedPages};
use crate::notify::transfer::open_pages;

const STEPS: &[(u64, Channel)] = &[(0, SMS), (300, EMAIL)];

/// Transfers page 1 as it was before anything was sent.
fn unsent_copy(steps: &[(u64, Channel)]) -> In {
    unsent_copy_with_spare(steps, &[])
}

fn unsent_copy_with_spare(steps: &[(u64, Channel)], spare: &[Channel]) -> In {
    let page = IncidentsFact::UserPaged(Box::new(paged(1, at(0.0), steps, spare)));
    let planned = step(&new_state(), &[Input::Incidents(page)], at(0.0)).state;
    copy_from(&planned)
}

fn copy_from(state: &State) -> In {
    let number = IncidentNumber::new(1);
    In::Incidents(IncidentsFact::PagesTransferred(Box::new(PageTransfer {
        number,
        replaces: ReplacedPages::All,
        continued: vec![page_id(1)],
        pages: open_pages(state, number),
        pages_total: 1,
    })))
}

#[test]
fn copy_of_a_sent_message_is_dropped() {
    check(
        "the page has ended here",
        true,
        vec![
            (0.0, vec![Page(1, &[(0, EMAIL)], &[]), Offer(US, ROOM)], "page 1; us claims 1-0"),
            (1.0, vec![sent("1-0")], "sent 1-0; reached 1"),
            (200.0, vec![unsent_copy(&[(0, EMAIL)]), Offer(US, ROOM)], "transfer; reached 1"),
        ],
    );
    check(
        "the page's later messages are still sent",
        false,
        vec![
            (0.0, vec![Page(1, STEPS, &[]), Offer(US, ROOM)], "page 1; us claims 1-0"),
            (1.0, vec![sent("1-0")], "sent 1-0; reached 1"),
            (200.0, vec![unsent_copy(STEPS), Offer(US, ROOM)], "transfer; reached 1"),
            (300.0, vec![Offer(US, ROOM)], "us claims 1-1"),
        ],
    );
}

#[test]
fn page_moves_on_if_the_sent_message_was_not_delivered() {
    let report = || {
        In::Incidents(IncidentsFact::DeliveryFailed {
            number: IncidentNumber::new(1),
            user: user(0),
            receipt: "250 ok".into(),
            contact: None,
            resend: false,
            at: at(2.0),
        })
    };
    for (inputs, expected) in [
        (vec![report(), unsent_copy(STEPS)], "undelivered 1; advance 1-1; transfer; advance 1-1"),
        (vec![unsent_copy(STEPS), report()], "transfer; reached 1; undelivered 1; advance 1-1"),
    ] {
        check(
            "the report and the copy arrive in either order",
            false,
            vec![
                (0.0, vec![Page(1, STEPS, &[]), Offer(US, ROOM)], "page 1; us claims 1-0"),
                (1.0, vec![sent("1-0")], "sent 1-0; reached 1"),
                (2.0, inputs, expected),
                (3.0, vec![Offer(US, ROOM)], "us claims 1-1"),
            ],
        );
    }
}

#[test]
fn sent_fallback_is_not_planned_again() {
    check(
        "the copy has not reached its spare contact method",
        false,
        vec![
            (0.0, vec![Page(1, &[(0, EMAIL)], &[SMS]), Offer(US, ROOM)], "page 1; us claims 1-0"),
            (1.0, vec![unknown("1-0"), Offer(US, ROOM)], "unknown 1-0; plan 1-1 Sms again; us claims 1-1"),
            (2.0, vec![sent("1-1")], "sent 1-1; reached 1 unknown"),
            (
                200.0,
                vec![unsent_copy_with_spare(&[(0, EMAIL)], &[SMS]), Offer(US, ROOM)],
                "transfer; reached 1 unknown",
            ),
        ],
    );
}

#[test]
fn failed_attempt_during_the_outage_does_not_replace_a_later_one_in_progress() {
    let refused = AttemptOutcome::Retry { after: None, reason: "refused".into() };
    let capacity = Input::Capacity { process: THEM, channels: ROOM.to_vec(), excluded: Arc::default() };
    let page = IncidentsFact::UserPaged(Box::new(paged(1, at(0.0), &[(0, EMAIL)], &[])));
    let mut local = step(&new_state(), &[Input::Incidents(page), capacity], at(0.0)).state;
    local = step(&local, &[latest_outcome(parse("1-0"), THEM, refused, 0)], at(1.0)).state;
    check(
        "the database resumes before the server that paged has merged",
        true,
        vec![
            (20.0, vec![Page(1, &[(0, EMAIL)], &[]), Offer(US, ROOM)], "page 1; us claims 1-0"),
            (21.0, vec![copy_from(&local)], "transfer"),
            (
                22.0,
                vec![In::OutcomeOfClaimAt(20.0, "1-0", AttemptOutcome::sent("ok"))],
                "sent 1-0; reached 1",
            ),
        ],
    );
}

#[test]
fn failure_from_before_the_outage_does_not_release_the_retry_in_progress() {
    let refused = || AttemptOutcome::Retry { after: None, reason: "refused".into() };
    let capacity = || Input::Capacity { process: US, channels: ROOM.to_vec(), excluded: Arc::default() };
    let page = IncidentsFact::UserPaged(Box::new(paged(1, at(0.0), &[(0, EMAIL)], &[])));
    let mut local = step(&new_state(), &[Input::Incidents(page), capacity()], at(0.0)).state;
    local = step(&local, &[latest_outcome(parse("1-0"), US, refused(), 0)], at(1.0)).state;
    local = step(&local, &[capacity()], at(20.0)).state;
    check(
        "the stage reads the first attempt's outcome only after the outage",
        true,
        vec![
            (0.0, vec![Page(1, &[(0, EMAIL)], &[]), Offer(US, ROOM)], "page 1; us claims 1-0"),
            (21.0, vec![copy_from(&local), In::OutcomeOfClaimAt(0.0, "1-0", refused())], "transfer"),
            (
                22.0,
                vec![In::OutcomeOfClaimAt(20.0, "1-0", AttemptOutcome::sent("ok"))],
                "sent 1-0; reached 1",
            ),
        ],
    );
}
