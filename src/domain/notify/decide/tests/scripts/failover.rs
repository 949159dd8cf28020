//! Tests for a process that fails while it is sending notifications.

use super::*;

#[test]
fn process_failure_releases_webhook_claims_but_not_email_claims() {
    check(
        "when a process fails, its webhook is resent immediately and its email is never resent",
        true,
        vec![
            (
                0.0,
                vec![Page(1, &[(0, EMAIL), (0, HOOK)], &[]), Offer(THEM, ROOM)],
                "page 1; them claims 1-0; them claims 1-1",
            ),
            (3.0, vec![In::Failed(THEM), Offer(US, ROOM)], "postpone 1-1 0ms; us claims 1-1"),
            (3.5, vec![In::Failed(THEM)], ""),
            (4.0, vec![sent("1-1")], "sent 1-1; reached 1"),
            (52.0, vec![Offer(US, ROOM)], "unknown 1-0"),
        ],
    );
}

#[test]
fn outcome_from_process_that_lost_its_claim_is_ignored() {
    check(
        "after a failover, only the outcome from the process with the new claim counts",
        true,
        vec![
            (0.0, vec![Page(1, &[(0, HOOK)], &[]), Offer(US, ROOM)], "page 1; us claims 1-0"),
            (3.0, vec![In::Failed(US), Offer(THEM, ROOM)], "postpone 1-0 0ms; them claims 1-0"),
            (4.0, vec![permanent("1-0")], ""),
            (5.0, vec![In::Outcome("1-0", THEM, AttemptOutcome::sent("202"))], "sent 1-0; reached 1"),
        ],
    );
}

#[test]
fn subscription_event_is_resent_only_after_claim_expires() {
    const SUBSCRIPTION: Channel = Channel::Subscription;
    check(
        "to preserve order, a failed process's subscription event waits for its claim to expire",
        false,
        vec![
            (
                0.0,
                vec![Page(1, &[(0, SUBSCRIPTION)], &[]), Offer(THEM, &[(SUBSCRIPTION, 1)])],
                "page 1; them claims 1-0",
            ),
            (3.0, vec![In::Failed(THEM)], ""),
            (17.0, vec![], "postpone 1-0 0ms"),
        ],
    );
}
