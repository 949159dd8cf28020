//! Inputs, states and a timing helper for benchmarks of the pure rules.

use std::time::Duration;

use pd_base::clock::{Clock as _, SystemClock};
use pd_base::time::Timestamp;
use pd_domain::access::actor::Actor;
use pd_domain::command::{Bootstrap, Command, CommandOutput, CommandResult, NewUser, Operation};
use pd_domain::decide::decide;
use pd_domain::decide::input::Input;
use pd_domain::event::routing_key::RoutingKey;
use pd_domain::event::{DedupKey, Event, EventAction, EventAddress, EventExcerpt, RawBody, Severity};
use pd_domain::id::{IdKey, UserId};
use pd_domain::object::sealed::{Sealed, SealedKey};
use pd_domain::state::State;
use pd_domain::user::Role;
use uuid::Uuid;

/// The fixed time at which all inputs are decided.
pub const NOW: Timestamp = Timestamp::from_millis(1_767_225_600_000);

/// Returns the state of a new installation, which has one service that pages the owner.
pub fn installation() -> State {
    let bootstrap = Bootstrap {
        id_key: IdKey::new([1, 2]),
        user: user("owner", Role::Owner),
        console: sealed("console"),
        routing_key: routing_key(),
        token_sha256: "ab".repeat(32).into(),
    };
    let mut state = State::default();
    submit(&mut state, Operation::Bootstrap(Box::new(bootstrap)));
    state
}

pub fn user(name: &str, role: Role) -> NewUser {
    NewUser {
        key: SealedKey::new("key"),
        name: name.into(),
        email: sealed(&format!("{name}@example.org")),
        role,
        time_zone: "UTC".into(),
        job_title: None,
        description: None,
        color: None,
    }
}

/// Returns a trigger event for the installation's service, with a distinct dedup key for each `n`.
pub fn event(n: usize) -> Input {
    let key = routing_key();
    let body = format!(
        r#"{{"routing_key":"{key}","event_action":"trigger","dedup_key":"k{n}","payload":{{"summary":"disk {n} is full",
        "source":"db-{n}","severity":"critical","custom_details":{{"free":0,"mount":"/var","tags":["a","b"]}}}}}}"#
    );
    let excerpt = EventExcerpt {
        summary: format!("disk {n} is full").into(),
        source: format!("db-{n}").into(),
        severity: Severity::Critical,
        component: None,
        group: None,
        class: None,
    };
    Input::Event(Event {
        options: None,
        address: EventAddress { intake: Uuid::nil(), seq: n as u64, index: 0 },
        accepted_at: NOW,
        sent_as: None,
        routing_key: key,
        action: EventAction::Trigger,
        dedup_key: DedupKey::new(format!("k{n}")),
        digest: Some(excerpt),
        assumptions: None,
        body: RawBody(body.into()),
    })
}

pub fn command(id: Uuid, user: Option<UserId>, operation: Operation) -> Input {
    let actor = Actor { user, token: None };
    Input::Command(Box::new(Command { id, actor, accepted_at: NOW, idempotency_key: None, operation }))
}

/// Decides an operation and updates `state`. The actor is the owner, if one exists yet.
///
/// # Panics
/// Panics if the operation is rejected.
pub fn submit(state: &mut State, operation: Operation) -> CommandOutput {
    let id = Uuid::from_u128(state.command_results.len() as u128 + 1);
    let user = state.account.as_ref().map(|account| account.fallback_user);
    *state = decide(state, &[command(id, user, operation)], NOW).state;
    match &state.command_results[&id] {
        CommandResult::Done(output) => output.clone(),
        CommandResult::Rejected(rejection) => panic!("{rejection}"),
    }
}

/// Returns the median duration of `runs` calls, excluding the time to drop their results.
pub fn median<T>(runs: usize, mut run: impl FnMut() -> T) -> Duration {
    let clock = SystemClock::new();
    let timed = |_| {
        let started_at = clock.monotonic();
        let _result = std::hint::black_box(run());
        clock.monotonic().saturating_sub(started_at)
    };
    super::median((0..runs).map(timed).collect())
}

fn routing_key() -> RoutingKey {
    RoutingKey::from_random([1; 16])
}

fn sealed(text: &str) -> Sealed {
    Sealed { text: text.into(), fingerprint: text.into() }
}
