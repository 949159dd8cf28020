//! Tests for how long a failing notification is retried, and how the failure is reported.

use super::*;
use crate::notification::limits::{ATTEMPTS_MAX, URGENT_ATTEMPTS_MAX};

type Script = Vec<(f64, Vec<In>, &'static str)>;

/// Builds a script in which every attempt before number `attempt` fails. The script ends once that attempt has been
/// claimed.
fn until_attempt(page: In, attempt: u32) -> Script {
    let mut script = vec![(0.0, vec![page, Offer(US, ROOM)], "page 1; us claims 1-0")];
    for failed in 1..attempt {
        let seconds = f64::from(failed);
        script.push((seconds, vec![retry("1-0")], "postpone 1-0 700ms"));
        script.push((seconds + 0.8, vec![Offer(US, ROOM)], "us claims 1-0"));
    }
    script
}

fn throttled(ids: &'static str) -> In {
    In::Outcome(ids, US, AttemptOutcome::NotTried { after: Duration::ZERO, reason: Arc::from("throttled") })
}

fn state_after(facts: &[Fact]) -> State {
    let mut state = new_state();
    for fact in facts {
        crate::notify::evolve(&mut state, fact);
    }
    state
}

#[test]
fn urgent_pages_get_more_attempts_than_other_notifications() {
    for (page, attempts) in
        [(Low(1, &[(0, SMS)]), ATTEMPTS_MAX), (Page(1, &[(0, SMS)], &[]), URGENT_ATTEMPTS_MAX)]
    {
        let mut script = until_attempt(page, attempts);
        script.push((f64::from(attempts), vec![retry("1-0")], "failed 1-0; unreached 1"));
        check("an SMS fails at the attempt limit for its urgency", true, script);
    }
}

#[test]
fn throttled_send_does_not_consume_last_attempt() {
    let mut script = until_attempt(Low(1, &[(0, HOOK)]), ATTEMPTS_MAX);
    script.push((8.0, vec![throttled("1-0")], "postpone 1-0 700ms"));
    script.push((9.0, vec![Offer(US, ROOM)], "us claims 1-0"));
    script.push((10.0, vec![sent("1-0")], "sent 1-0; reached 1"));
    check("a throttled send does not use up the last attempt", true, script);
}

#[test]
fn abandoned_notification_reports_the_receiver_error_instead_of_the_throttling() {
    let mut script = until_attempt(Page(1, &[(0, HOOK)], &[]), 2);
    script.push((2.0, vec![throttled("1-0")], "postpone 1-0 700ms"));
    script.push((599.0, vec![Offer(US, ROOM)], "us claims 1-0"));
    script.push((600.0, vec![throttled("1-0")], "failed 1-0; unreached 1"));
    let facts =
        check_from(new_state(), "a webhook that is still throttled after ten minutes fails", true, script);
    let outcome = facts.iter().find_map(|fact| match fact {
        Fact::NotificationEnded { outcome, .. } => Some(outcome),
        _ => None,
    });
    assert_eq!(outcome, Some(&NotifyOutcome::Failed { reason: Arc::from("refused") }));
}

#[test]
fn only_urgent_webhook_failures_mark_receiver_as_failing() {
    for (page, expected) in [
        (Page(1, &[(0, HOOK)], &[]), vec![(at(0.0), Arc::from("refused"))]),
        (Low(1, &[(0, HOOK)]), vec![]),
        (Page(1, &[(0, SMS)], &[]), vec![]),
    ] {
        let facts = check_from(
            new_state(),
            "a notification is claimed a third time after two failed attempts",
            false,
            until_attempt(page, 3),
        );
        let failing = state_after(&facts).failing_receivers();
        let found: Vec<_> = failing.into_iter().map(|receiver| (receiver.since, receiver.error)).collect();
        assert_eq!(found, expected);
    }
}

#[test]
fn only_latest_page_per_incident_is_retried() {
    // Page 2 is for the same incident as page 1 in the first case, and for a different incident in the second.
    for (incident, expected) in [(1, "failed 1-0; unreached 1"), (2, "postpone 1-0 700ms")] {
        let number = Some(IncidentNumber::new(incident));
        let repeat =
            UserPaged { number, purpose: Purpose::Escalated, ..paged(2, at(1.1), &[(0, HOOK)], &[]) };
        let script = vec![
            (0.0, vec![Page(1, &[(0, HOOK)], &[]), Offer(US, ROOM)], "page 1; us claims 1-0"),
            (1.0, vec![retry("1-0")], "postpone 1-0 700ms"),
            (
                1.1,
                vec![In::Incidents(IncidentsFact::UserPaged(Box::new(repeat))), Offer(US, ROOM)],
                "page 2; us claims 2-0",
            ),
            (1.2, vec![retry("2-0")], "postpone 2-0 700ms"),
            (1.8, vec![Offer(US, ROOM)], "us claims 1-0"),
            (1.9, vec![retry("1-0")], expected),
            (2.0, vec![Offer(US, ROOM)], "us claims 2-0"),
            (2.1, vec![retry("2-0")], "postpone 2-0 700ms"),
        ];
        check("a page's retries stop only if a newer page is for the same incident", false, script);
    }
}
