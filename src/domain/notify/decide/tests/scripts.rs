//! Scripted tests. Each step has a time, inputs and the expected facts.

mod deferred;
mod failover;
mod migration;
mod order;
mod reports;
mod retries;
mod slow_provider;
mod team_posts;
mod transfers;

use super::*;
use crate::notification::limits::CLAIM_DEADLINE;

/// An input in short form.
enum In {
    Page(u64, &'static [(u64, Channel)], &'static [Channel]),
    /// Like `Page`, but with low urgency.
    Low(u64, &'static [(u64, Channel)]),
    Offer(Uuid, &'static [(Channel, usize)]),
    Outcome(&'static str, Uuid, AttemptOutcome),
    /// The outcome of the claim that `US` made at this time, in seconds.
    OutcomeOfClaimAt(f64, &'static str, AttemptOutcome),
    Incidents(IncidentsFact),
    Failed(Uuid),
}

use In::{Low, Offer, Page};

const EMAIL: Channel = Channel::Email;
const HOOK: Channel = Channel::Webhook;
const SMS: Channel = Channel::Sms;
const CALL: Channel = Channel::Phone;
const ROOM: &[(Channel, usize)] = &[(EMAIL, 9), (HOOK, 9), (SMS, 9), (CALL, 9)];

fn sent(ids: &'static str) -> In {
    In::Outcome(ids, US, AttemptOutcome::sent("250 ok"))
}

fn retry(ids: &'static str) -> In {
    In::Outcome(ids, US, AttemptOutcome::Retry { after: None, reason: Arc::from("refused") })
}

fn permanent(ids: &'static str) -> In {
    In::Outcome(ids, US, AttemptOutcome::Permanent { reason: Arc::from("no such user") })
}

fn unknown(ids: &'static str) -> In {
    In::Outcome(ids, US, AttemptOutcome::Unknown { reason: Arc::from("time-out") })
}

fn not_needed(ids: &'static str, reason: CancelReason) -> In {
    In::Outcome(ids, US, AttemptOutcome::NotNeeded { reason })
}

fn at(seconds: f64) -> Timestamp {
    Timestamp::from_millis(1_000_000_000_000).plus(Duration::from_secs_f64(seconds))
}

/// Runs a script of `(seconds, inputs, expected facts)` steps. If `drained` is set, also checks that every message
/// has ended by the end of the script.
fn check(name: &str, drained: bool, script: Vec<(f64, Vec<In>, &str)>) {
    check_from(new_state(), name, drained, script);
}

/// Runs a script on this state, and returns its facts.
fn check_from(mut state: State, name: &str, drained: bool, script: Vec<(f64, Vec<In>, &str)>) -> Vec<Fact> {
    let mut facts = Vec::new();
    for (seconds, ins, expected) in script {
        let now = at(seconds);
        let inputs: Vec<_> = ins
            .into_iter()
            .map(|input| match input {
                Page(n, steps, spare) => {
                    Input::Incidents(IncidentsFact::UserPaged(Box::new(paged(n, now, steps, spare))))
                }
                Low(n, steps) => Input::Incidents(IncidentsFact::UserPaged(Box::new(UserPaged {
                    urgency: Urgency::Low,
                    ..paged(n, now, steps, &[])
                }))),
                Offer(process, room) => {
                    Input::Capacity { process, channels: room.to_vec(), excluded: Arc::default() }
                }
                In::Outcome(ids, process, outcome) => latest_outcome(parse(ids), process, outcome, 700),
                In::OutcomeOfClaimAt(claimed_at, ids, outcome) => {
                    let deadline = at(claimed_at).plus(CLAIM_DEADLINE);
                    Input::Outcome { ids: parse(ids), process: US, deadline, outcome, jitter: 700 }
                }
                In::Incidents(fact) => Input::Incidents(fact),
                In::Failed(process) => Input::ProcessFailed { process },
            })
            .collect();
        let decision = step(&state, &inputs, now);
        assert_eq!(show(&decision.facts), expected, "{name}, at {seconds} s");
        state = decision.state;
        facts.extend(decision.facts);
    }
    assert_eq!(state.notifications.is_empty() && state.pages.is_empty(), drained, "{name}: {state:#?}");
    facts
}

#[test]
fn notification_is_claimed_once_due_and_capacity_is_available() {
    check(
        "a notification with no delay is claimed immediately",
        true,
        vec![
            (0.0, vec![Page(1, &[(0, EMAIL)], &[]), Offer(US, ROOM)], "page 1; us claims 1-0"),
            (1.0, vec![sent("1-0")], "sent 1-0; reached 1"),
        ],
    );
    check(
        "capacity offered earlier in the same batch is used for a new page",
        true,
        vec![
            (0.0, vec![Offer(US, ROOM), Page(1, &[(0, HOOK)], &[])], "page 1; us claims 1-0"),
            (1.0, vec![sent("1-0")], "sent 1-0; reached 1"),
        ],
    );
    check(
        "a notification waits for capacity, and only the claiming process can report its outcome",
        false,
        vec![
            (0.0, vec![Page(1, &[(0, EMAIL)], &[]), Offer(US, &[(HOOK, 9), (EMAIL, 0)])], "page 1"),
            (5.0, vec![Offer(THEM, &[(EMAIL, 1)])], "them claims 1-0"),
            (6.0, vec![sent("1-0")], ""),
        ],
    );
    check(
        "a page with no steps ends as unreached",
        true,
        vec![(0.0, vec![Page(1, &[], &[EMAIL])], "page 1; unreached 1")],
    );
    check(
        "a duplicate page is planned only once",
        false,
        vec![(0.0, vec![Page(1, &[(0, EMAIL)], &[]), Page(1, &[(0, EMAIL)], &[])], "page 1")],
    );
    check(
        "a page acknowledged in the same batch is canceled before it is claimed",
        true,
        vec![(
            0.0,
            vec![Page(1, &[(0, EMAIL)], &[]), In::Incidents(acknowledged(1, at(0.0))), Offer(US, ROOM)],
            "page 1; cancel 1-0 Acknowledged; unreached 1",
        )],
    );
    check(
        "a delayed step is claimed when it is due, and no earlier",
        true,
        vec![
            (0.0, vec![Page(1, &[(0, EMAIL), (60, SMS)], &[]), Offer(US, ROOM)], "page 1; us claims 1-0"),
            (1.0, vec![sent("1-0"), Offer(US, ROOM)], "sent 1-0; reached 1"),
            (59.9, vec![Offer(US, ROOM)], ""),
            (60.0, vec![Offer(US, ROOM)], "us claims 1-1"),
            (61.0, vec![sent("1-1")], "sent 1-1"),
            // The page stays in the state until its wait for a delivery report has ended.
            (3_662.0, vec![Page(2, &[], &[])], "page 2; unreached 2"),
        ],
    );
}

#[test]
fn unneeded_notifications_are_canceled() {
    const STEPS: &[(u64, Channel)] = &[(0, EMAIL), (60, SMS)];
    check(
        "resolving an incident cancels planned notifications but lets a claimed one finish",
        true,
        vec![
            (0.0, vec![Page(1, STEPS, &[]), Offer(US, ROOM)], "page 1; us claims 1-0"),
            (1.0, vec![In::Incidents(resolved(1, at(1.0)))], "cancel 1-1 Resolved"),
            (2.0, vec![sent("1-0")], "sent 1-0; reached 1"),
        ],
    );
    check(
        "an acknowledgment detected just before sending cancels all of the page's notifications",
        true,
        vec![
            (0.0, vec![Page(1, STEPS, &[]), Offer(US, ROOM)], "page 1; us claims 1-0"),
            (
                1.0,
                vec![not_needed("1-0", CancelReason::Acknowledged)],
                "cancel 1-0 Acknowledged; cancel 1-1 Acknowledged; unreached 1",
            ),
        ],
    );
    check(
        "if a contact method is found to be removed at send time, the next one is tried immediately",
        false,
        vec![
            (0.0, vec![Page(1, STEPS, &[]), Offer(US, ROOM)], "page 1; us claims 1-0"),
            (
                1.0,
                vec![not_needed("1-0", CancelReason::ContactRemoved), Offer(US, ROOM)],
                "cancel 1-0 ContactRemoved; advance 1-1; us claims 1-1",
            ),
        ],
    );
    let removed = |channel| IncidentsFact::ContactMethodRemoved { user: user(0), id: contact(0, channel).id };
    check(
        "removing a contact method cancels its notification and moves the next one forward",
        false,
        vec![
            (0.0, vec![Page(1, STEPS, &[]), Page(1_001, STEPS, &[])], "page 1; page 1001"),
            (1.0, vec![In::Incidents(removed(EMAIL))], "cancel 1-0 ContactRemoved; advance 1-1"),
            (2.0, vec![In::Incidents(removed(SMS))], "cancel 1-1 ContactRemoved; unreached 1"),
        ],
    );
    check(
        "deleting a user cancels all of their planned notifications",
        true,
        vec![
            (0.0, vec![Page(1, STEPS, &[])], "page 1"),
            (
                1.0,
                vec![In::Incidents(IncidentsFact::UserDeleted { id: user(0) })],
                "cancel 1-0,1-1 ContactRemoved; unreached 1",
            ),
        ],
    );
    let assigned = |to| {
        let number = IncidentNumber::new(1);
        let by = Agent::Account;
        let users = vec![user(to)];
        In::Incidents(IncidentsFact::IncidentAssigned { number, by, users, at: at(1.0) })
    };
    check(
        "assigning an incident cancels a user's notifications only if it goes to someone else",
        true,
        vec![
            (0.0, vec![Page(1, STEPS, &[])], "page 1"),
            (1.0, vec![assigned(0)], ""),
            (2.0, vec![assigned(1)], "cancel 1-0,1-1 Reassigned; unreached 1"),
        ],
    );
}

#[test]
fn failed_attempt_leads_to_a_retry_or_the_next_contact_method() {
    const STEPS: &[(u64, Channel)] = &[(0, EMAIL), (60, SMS)];
    check(
        "a temporary failure is retried after a backoff, and the retry succeeds",
        true,
        vec![
            (0.0, vec![Page(1, &[(0, EMAIL)], &[]), Offer(US, ROOM)], "page 1; us claims 1-0"),
            (1.0, vec![retry("1-0"), Offer(US, ROOM)], "postpone 1-0 700ms"),
            (1.7, vec![Offer(US, ROOM)], "us claims 1-0"),
            (2.0, vec![sent("1-0")], "sent 1-0; reached 1"),
            (3.0, vec![sent("1-0")], ""),
        ],
    );
    check(
        "after a permanent failure, the next contact method is tried immediately",
        true,
        vec![
            (0.0, vec![Page(1, STEPS, &[HOOK]), Offer(US, ROOM)], "page 1; us claims 1-0"),
            (1.0, vec![permanent("1-0"), Offer(US, ROOM)], "failed 1-0; advance 1-1; us claims 1-1"),
            (2.0, vec![permanent("1-1")], "failed 1-1; unreached 1"),
        ],
    );
    check(
        "a failure does not move the next step forward once the user has been reached",
        true,
        vec![
            (
                0.0,
                vec![Page(1, &[(0, EMAIL), (9, HOOK), (60, SMS)], &[]), Offer(US, ROOM)],
                "page 1; us claims 1-0",
            ),
            (1.0, vec![sent("1-0")], "sent 1-0; reached 1"),
            (9.0, vec![Offer(US, ROOM)], "us claims 1-1"),
            (10.0, vec![permanent("1-1"), Offer(US, ROOM)], "failed 1-1"),
            (60.0, vec![Offer(US, ROOM)], "us claims 1-2"),
            (61.0, vec![permanent("1-2")], "failed 1-2"),
        ],
    );
    check(
        "a failure does not move the next step forward while another message is in flight",
        false,
        vec![
            (
                0.0,
                vec![Page(1, &[(0, EMAIL), (0, HOOK), (60, SMS)], &[]), Offer(US, ROOM)],
                "page 1; us claims 1-0; us claims 1-1",
            ),
            (1.0, vec![permanent("1-1")], "failed 1-1"),
            (2.0, vec![permanent("1-0")], "failed 1-0; advance 1-2"),
        ],
    );
    check(
        "retries of an SMS stop after ten minutes",
        true,
        vec![
            (0.0, vec![Page(1, &[(0, SMS)], &[]), Offer(US, ROOM)], "page 1; us claims 1-0"),
            (1.0, vec![retry("1-0")], "postpone 1-0 700ms"),
            (599.0, vec![Offer(US, ROOM)], "us claims 1-0"),
            (600.0, vec![retry("1-0")], "failed 1-0; unreached 1"),
        ],
    );
}

#[test]
fn message_with_unknown_outcome_is_resent_only_if_receiver_deduplicates() {
    check(
        "unknown outcomes fall back to the next planned contact method, then to a spare one",
        true,
        vec![
            (
                0.0,
                vec![Page(1, &[(0, EMAIL), (60, EMAIL), (90, SMS)], &[EMAIL, HOOK]), Offer(US, ROOM)],
                "page 1; us claims 1-0",
            ),
            (1.0, vec![unknown("1-0"), Offer(US, ROOM)], "unknown 1-0; advance 1-2; us claims 1-2"),
            (
                2.0,
                vec![unknown("1-2"), Offer(US, ROOM)],
                "unknown 1-2; plan 1-3 Webhook again; us claims 1-3",
            ),
            (3.0, vec![permanent("1-3")], "failed 1-3; advance 1-1"),
            (31.0, vec![Offer(US, ROOM)], "us claims 1-1"),
            (32.0, vec![unknown("1-1")], "unknown 1-1; unreached 1 unknown"),
        ],
    );
    check(
        "a webhook is resent with the same ID after an unknown outcome or an expired claim",
        true,
        vec![
            (0.0, vec![Page(1, &[(0, HOOK)], &[]), Offer(US, ROOM)], "page 1; us claims 1-0"),
            (1.0, vec![unknown("1-0")], "postpone 1-0 700ms"),
            (2.0, vec![Offer(THEM, ROOM)], "them claims 1-0"),
            (18.9, vec![], ""),
            (19.0, vec![Offer(US, ROOM)], "postpone 1-0 0ms; us claims 1-0"),
            (20.0, vec![sent("1-0")], "sent 1-0; reached 1"),
        ],
    );
    check(
        "an expired email claim ends as unknown, and a late outcome is ignored",
        true,
        vec![
            (0.0, vec![Page(1, &[(0, EMAIL)], &[]), Offer(US, ROOM)], "page 1; us claims 1-0"),
            (51.9, vec![], ""),
            (52.0, vec![], "unknown 1-0; unreached 1 unknown"),
            (53.0, vec![sent("1-0")], ""),
        ],
    );
    check(
        "an outcome takes precedence over a claim expiry in the same batch",
        true,
        vec![
            (0.0, vec![Page(1, &[(0, EMAIL)], &[]), Offer(US, ROOM)], "page 1; us claims 1-0"),
            (60.0, vec![sent("1-0")], "sent 1-0; reached 1"),
        ],
    );
    let epoch = || In::Incidents(IncidentsFact::EpochStarted { epoch: 1, at: at(9.0) });
    check(
        "after a restore, even a notification that is not yet due ends as unknown and is not sent",
        true,
        vec![
            (
                0.0,
                vec![Page(1, &[(0, HOOK), (60, SMS)], &[]), Offer(US, &[(HOOK, 9)])],
                "page 1; us claims 1-0",
            ),
            (5.0, vec![sent("1-0")], "sent 1-0; reached 1"),
            (9.0, vec![epoch(), Offer(US, ROOM)], "epoch 1; unknown 1-1"),
            (60.0, vec![Offer(US, ROOM)], ""),
        ],
    );
    check(
        "after a restore, no spare contact method is tried, as its message ID may already be used",
        true,
        vec![
            (0.0, vec![Page(1, &[(0, EMAIL)], &[SMS]), Offer(US, &[(HOOK, 9)])], "page 1"),
            (9.0, vec![epoch(), Offer(US, ROOM)], "epoch 1; unknown 1-0; unreached 1 unknown"),
        ],
    );
    check(
        "after a restore, claimed and planned notifications end as unknown and are not resent",
        true,
        vec![
            (
                0.0,
                vec![
                    Page(1, &[(0, HOOK), (60, SMS)], &[]),
                    Page(2, &[(0, EMAIL)], &[]),
                    Offer(US, &[(HOOK, 9)]),
                ],
                "page 1; page 2; us claims 1-0",
            ),
            (
                9.0,
                vec![epoch(), Offer(US, ROOM)],
                "epoch 1; unknown 1-0; unknown 1-1; unknown 2-0; unreached 1 unknown; unreached 2 unknown",
            ),
            (10.0, vec![epoch(), sent("1-0")], ""),
        ],
    );
}

#[test]
fn alert_storms_are_bundled() {
    const STEP: &[(u64, Channel)] = &[(0, EMAIL)];
    check(
        "each service's first page is emailed immediately, and later pages are bundled",
        true,
        vec![
            (
                0.0,
                vec![
                    Page(1, STEP, &[]),
                    Page(11, STEP, &[]),
                    Page(2, STEP, &[]),
                    Page(12, STEP, &[]),
                    Offer(US, ROOM),
                ],
                "page 1; page 11; page 2; page 12; us claims 1-0; us claims 2-0",
            ),
            (
                9.0,
                vec![Page(21, STEP, &[]), Page(1_001, STEP, &[]), Offer(US, ROOM)],
                "page 21; page 1001; us claims 1001-0",
            ),
            (30.0, vec![Offer(US, ROOM)], "us claims 11-0,12-0,21-0"),
            (31.0, vec![retry("11-0,12-0,21-0")], "postpone 11-0,12-0,21-0 700ms"),
            (32.0, vec![Offer(US, ROOM)], "us claims 11-0,12-0,21-0"),
            (
                33.0,
                vec![sent("1-0,2-0,11-0,21-0,1001-0"), not_needed("12-0", CancelReason::Resolved)],
                "sent 1-0; sent 2-0; sent 11-0; sent 21-0; sent 1001-0; \
             reached 1; reached 2; reached 11; reached 21; reached 1001; cancel 12-0 Resolved; unreached 12",
            ),
        ],
    );
    check(
        "webhooks are not bundled, and each process claims only as many as it has capacity for",
        false,
        vec![(
            0.0,
            vec![
                Page(1, &[(0, HOOK)], &[]),
                Page(11, &[(0, HOOK)], &[]),
                Page(21, &[(0, HOOK)], &[]),
                Offer(US, &[(HOOK, 2)]),
                Offer(THEM, &[(HOOK, 2)]),
            ],
            "page 1; page 11; page 21; us claims 1-0; us claims 11-0; them claims 21-0",
        )],
    );
}

#[test]
fn large_alert_storm_stays_within_claim_and_bundle_limits() {
    let page = |n| {
        Input::Incidents(IncidentsFact::UserPaged(Box::new(paged(n, at(0.0), &[(0, EMAIL), (0, HOOK)], &[]))))
    };
    let mut inputs: Vec<_> = (1..=999).map(|n| page(n * 10 % 1_000 + n / 100)).collect();
    inputs.push(Input::Capacity {
        process: US,
        channels: vec![(EMAIL, 4), (HOOK, 1_000)],
        excluded: Arc::default(),
    });
    let first = step(&new_state(), &inputs, at(0.0));
    let pages = first.state.counts.pages;
    let claims = |decision: &Decision| {
        let claims = decision.facts.iter().filter_map(|fact| match fact {
            Fact::NotificationsClaimed { ids, .. } => Some(ids.len()),
            _ => None,
        });
        claims.collect::<Vec<_>>()
    };
    let ready = |decision: &Decision, channel| decision.state.next_send(&[(SMS, 1), (channel, 1)]);
    assert_eq!(first.state.next_send(&[(EMAIL, 0)]), None);
    // Expect four emails, each the first page of a service, and as many webhooks as one contact method may have in
    // flight.
    assert_eq!(claims(&first), vec![1; 4 + 128]);
    assert_eq!(ready(&first, HOOK), None);
    assert_eq!(ready(&first, EMAIL), Some(at(0.0)));
    let offer =
        |room| Input::Capacity { process: US, channels: vec![(EMAIL, room)], excluded: Arc::default() };
    let second = step(&first.state, &[offer(100)], at(1.0));
    assert!(claims(&second).iter().all(|ids| *ids == 1), "{:?}", claims(&second));
    assert_eq!(ready(&second, EMAIL), Some(at(30.0)));
    let alone = 4 + claims(&second).len() as u64;
    let third = step(&second.state, &[offer(100)], at(30.0));
    let bundled = usize::try_from(pages - alone).unwrap();
    let mut expected = vec![200; bundled / 200];
    expected.extend(Some(bundled % 200).filter(|rest| *rest > 0));
    assert_eq!(claims(&third), expected);
}
