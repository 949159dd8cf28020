//! Tests for the notify stage: scripts with expected facts, and property tests.

#![expect(clippy::unwrap_used, reason = "a test")]

mod contact_tests;
mod flood;
mod properties;
mod scripts;

use std::sync::Arc;
use std::time::Duration;

use pd_base::time::Timestamp;
use uuid::Uuid;

use super::{Decision, decide};
use crate::access::actor::Agent;
use crate::fact::Fact as IncidentsFact;
use crate::id::{ContactMethodId, IdKey, IncidentNumber, ObjectId, PageSourceId, UserId};
use crate::incident::{CancelReason, NotifyOutcome, PageId, ResolveReason};
use crate::notification::id::NotificationId;
use crate::notification::page::{PageContact, PageStep, UserPaged};
use crate::notification::purpose::Purpose;
use crate::notify::Fact;
use crate::notify::input::{AttemptOutcome, Input};
use crate::notify::state::State;
use crate::object::sealed::Sealed;
use crate::user::{Channel, Urgency};

/// The two processes used in these tests.
const US: Uuid = Uuid::from_u128(1);
const THEM: Uuid = Uuid::from_u128(2);

fn object(n: u64) -> ObjectId {
    IdKey::new([1, 2]).object_id(n)
}

fn user(n: u64) -> UserId {
    UserId::from(object(1_000 + n))
}

fn service(n: u64) -> PageSourceId {
    PageSourceId::from(object(2_000 + n))
}

/// Returns a user's contact method. Each user has one per channel.
fn contact(user_n: u64, channel: Channel) -> PageContact {
    PageContact {
        country_code: None,
        id: ContactMethodId::from(object(3_000 + user_n * 10 + channel as u64)),
        channel,
        address: Sealed { text: Arc::from("sealed"), fingerprint: Arc::from("print") },
        secret: None,
    }
}

fn page_id(n: u64) -> PageId {
    PageId::new(0, n)
}

/// Returns an outcome for the process's latest claim, whatever its deadline is.
fn latest_outcome(ids: Vec<NotificationId>, process: Uuid, outcome: AttemptOutcome, jitter: u64) -> Input {
    Input::Outcome { ids, process, deadline: Timestamp::MAX, outcome, jitter }
}

/// Builds page `n`. The page is about incident `n`, belongs to service `n % 10`, and goes to user `n / 1000`.
fn paged(n: u64, at: Timestamp, steps: &[(u64, Channel)], spare: &[Channel]) -> UserPaged {
    let user_n = n / 1_000;
    let step = |(delay_s, channel): &(u64, Channel)| PageStep {
        rule: None,
        due: at.plus(Duration::from_secs(*delay_s)),
        contact: contact(user_n, *channel),
    };
    UserPaged {
        page: page_id(n),
        number: Some(IncidentNumber::new(n)),
        source: service(n % 10),
        recipient: user(user_n).into(),
        urgency: Urgency::High,
        purpose: Purpose::Triggered,
        at,
        may_repeat: false,
        steps: steps.iter().map(step).collect(),
        spare: spare.iter().map(|channel| contact(user_n, *channel)).collect(),
    }
}

fn acknowledged(n: u64, at: Timestamp) -> IncidentsFact {
    IncidentsFact::IncidentAcknowledged {
        number: IncidentNumber::new(n),
        by: Agent::Account,
        at,
        unacknowledge_at: None,
        remind_at: None,
        hand_over_at: None,
    }
}

fn resolved(n: u64, at: Timestamp) -> IncidentsFact {
    let number = IncidentNumber::new(n);
    let by = Agent::Account;
    let reason = ResolveReason::Requested;
    IncidentsFact::IncidentResolved { number, by, reason, at }
}

/// Formats facts in short form, joined by `; `. IDs are shown without their epoch.
fn show(facts: &[Fact]) -> String {
    // Hide bookkeeping facts. Scripts only check the effects of timers and limits, and other tests cover the facts
    // that are reported to the incidents stage.
    facts
        .iter()
        .filter(|fact| !matches!(fact, Fact::PageCheckPlanned { .. } | Fact::MessageDiscounted { .. }))
        .filter(|fact| !matches!(fact, Fact::MessageNoted(_) | Fact::AttemptFailed { .. }))
        .map(show_one)
        .collect::<Vec<_>>()
        .join("; ")
}

fn show_one(fact: &Fact) -> String {
    match fact {
        Fact::PagesTransferred(_) => "transfer".to_owned(),
        Fact::PagePlanned(paged) => format!("page {}", paged.page.n()),
        Fact::NotificationPlanned { id, contact, may_repeat, .. } => {
            format!("plan {} {:?}{}", ids(&[*id]), contact.channel, if *may_repeat { " again" } else { "" })
        }
        Fact::NotificationsClaimed { ids: notification_ids, process, .. } => {
            format!("{} claims {}", if *process == US { "us" } else { "them" }, ids(notification_ids))
        }
        Fact::ClaimShortened { id, .. } => format!("shorten {}", ids(&[*id])),
        Fact::NotificationAdvanced { id, .. } => format!("advance {}", ids(&[*id])),
        Fact::NotificationPostponed { ids: notification_ids, due, at, .. } => {
            format!("postpone {} {}ms", ids(notification_ids), due.since(*at).as_millis())
        }
        Fact::NotificationEnded { id, outcome, .. } => {
            let label = match outcome {
                NotifyOutcome::Sent { .. } => "sent",
                NotifyOutcome::Failed { .. } => "failed",
                NotifyOutcome::Unknown { .. } => "unknown",
                NotifyOutcome::Undelivered { .. } => "undelivered",
            };
            format!("{label} {}", ids(&[*id]))
        }
        Fact::NotificationsCancelled { ids: notification_ids, reason, .. } => {
            format!("cancel {} {reason:?}", ids(notification_ids))
        }
        Fact::PageSettled { page, reached, unknown, .. } => {
            let label = if *reached { "reached" } else { "unreached" };
            format!("{label} {}{}", page.n(), if *unknown { " unknown" } else { "" })
        }
        Fact::PageCheckPlanned { page, .. } => format!("check {}", page.n()),
        Fact::AttemptFailed { reason, .. } => format!("attempt failed: {reason}"),
        Fact::MessageDiscounted { .. } => "discounted".to_owned(),
        Fact::WindowsEnded { .. } => "windows end".to_owned(),
        Fact::DeliveryFailed { page, .. } => format!("undelivered {}", page.n()),
        Fact::MessageNoted(note) => format!("note {}", note.n),
        Fact::EpochStarted { epoch, .. } => format!("epoch {epoch}"),
        Fact::FormatEnabled { format, .. } => format!("format {format}"),
    }
}

fn ids(ids: &[NotificationId]) -> String {
    ids.iter().map(|id| format!("{}-{}", id.page().n(), id.n())).collect::<Vec<_>>().join(",")
}

fn parse(text: &str) -> Vec<NotificationId> {
    text.split(',').map(|id| format!("0-{id}").parse().unwrap()).collect()
}

fn new_state() -> State {
    State { format: crate::format::NEWEST, ..State::default() }
}

/// Decides a batch, and checks that replaying its facts produces the same state.
fn step(state: &State, inputs: &[Input], now: Timestamp) -> Decision {
    let decision = decide(state, inputs, now);
    let mut replayed = state.clone();
    for fact in &decision.facts {
        crate::notify::evolve(&mut replayed, fact);
    }
    assert_eq!(replayed, decision.state, "replaying the facts should reproduce the decided state");
    assert_eq!(decide(state, inputs, now), decision, "the same inputs should produce the same decision");
    decision
}
