//! The time to decide one user's answer while few, and many, incidents of somebody else are open.
//!
//! `cargo bench --bench answers` prints one line for a text and one for a button: microseconds with 1,000 and with 100,000
//! open incidents, and their ratio. The exit code is 1 if a ratio is above 3.
#![allow(clippy::unwrap_used, clippy::print_stdout, reason = "a benchmark")]

use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use pd_base::clock::{Clock as _, SystemClock};
use pd_base::time::Timestamp;
use pd_domain::answer::conversation::{About, Delivery, MessageNote, SentMessage};
use pd_domain::answer::{Address, Answer, AnswerGrant, Choice, Said, Writer};
use pd_domain::command::{
    Actor, Bootstrap, Command, CommandOutput, CommandResult, NewIncident, NewUser, Operation,
};
use pd_domain::event::{DedupKey, Event, EventAction, EventAddress, EventExcerpt, RawBody, Severity};
use pd_domain::id::{IdKey, IncidentNumber, UserId};
use pd_domain::incident::Status;
use pd_domain::incidents::decide::decide;
use pd_domain::incidents::input::Input;
use pd_domain::incidents::state::State;
use pd_domain::sealed::{Sealed, SealedKey};
use pd_domain::service::RoutingKey;
use pd_domain::user::Role;
use pd_domain::{format, notify};
use uuid::Uuid;

const OTHERS: [u64; 2] = [1_000, 100_000];
/// The trees of the state are deeper by two thirds; a pass over the incidents would take a hundred times as long.
const RATIO_MAX: f64 = 3.0;
const ROUNDS: usize = 1_001;
const NOW: Timestamp = Timestamp::from_millis(1_767_225_600_000);

fn main() -> ExitCode {
    let [few, many] = OTHERS.map(|others| {
        let mut state = with_incidents(others);
        let (number, answers) = page_ann(&mut state);
        answers.map(|answer| measure(&state, answer, number).as_secs_f64() * 1e6)
    });
    let mut holds = true;
    for (name, (few, many)) in ["a text", "a button"].into_iter().zip(few.into_iter().zip(many)) {
        println!(
            "{name}: {few:.1} us with {} open incidents, {many:.1} us with {}: {:.2} times",
            OTHERS[0],
            OTHERS[1],
            many / few
        );
        holds &= many / few <= RATIO_MAX;
    }
    if holds { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// The median of some rounds, each on the same state.
fn measure(state: &State, answer: Answer, number: IncidentNumber) -> Duration {
    let (clock, batch) =
        (SystemClock::new(), [command(Uuid::max(), None, Operation::ReceiveAnswer(Box::new(answer)))]);
    let round = |_| {
        let began = clock.monotonic();
        let decision = decide(state, &batch, NOW);
        let took = clock.monotonic() - began;
        assert_eq!(decision.state.incidents[&number].status, Status::Acknowledged);
        took
    };
    let mut took: Vec<Duration> = (0..ROUNDS).map(round).collect();
    took.sort();
    took[ROUNDS / 2]
}

/// An installation in which so many incidents wait for Bob.
fn with_incidents(count: u64) -> State {
    let (mut state, routing_key) = (State::default(), RoutingKey::from_random([1; 16]));
    let bootstrap = Bootstrap {
        id_key: IdKey::new([1, 2]),
        user: user("bob", Role::Owner),
        console: sealed("console"),
        routing_key,
        token_sha256: "ab".repeat(32).into(),
    };
    submit(&mut state, Operation::Bootstrap(Box::new(bootstrap)));
    submit(&mut state, Operation::EnableFormat { format: format::NEWEST });
    let events: Vec<_> = (0..count).map(|n| event(n, routing_key)).collect();
    let state = events.chunks(1_000).fold(state, |state, batch| decide(&state, batch, NOW).state);
    assert_eq!(state.incidents.len(), events.len());
    state
}

/// Sends Ann a message about a new incident. Returns its number, and her answers by text and by button.
fn page_ann(state: &mut State) -> (IncidentNumber, [Answer; 2]) {
    let CommandOutput::Object(ann) = submit(state, Operation::CreateUser(Box::new(user("ann", Role::User))))
    else {
        panic!("no user was created")
    };
    let ann = UserId::from(ann);
    let incident = NewIncident {
        title: "the disk is full".into(),
        service: *state.services.keys().next().unwrap(),
        urgency: None,
        priority: None,
        details: None,
        incident_key: None,
        assignees: vec![ann],
        policy: None,
    };
    let CommandOutput::Incident(number) = submit(state, Operation::CreateIncident(Box::new(incident))) else {
        panic!("no incident was opened")
    };
    let method = state.users[&ann].contact_methods[0].clone();
    let message = SentMessage {
        id: None,
        channel: method.channel,
        contact_method: method.id,
        at: NOW,
        about: About::Incidents { asks: vec![number], informs: Vec::new() },
        delivery: Delivery::Accepted("receipt".into()),
    };
    let note = MessageNote { n: 1, epoch: 0, user: ann, ends: Vec::new(), message: Some(Arc::new(message)) };
    *state = decide(state, &[Input::Notify(notify::Fact::MessageNoted(Box::new(note)))], NOW).state;
    let address = Address {
        channel: method.channel,
        fingerprints: vec![method.address.fingerprint],
        country_code: None,
    };
    let text = (Writer::Address { address, reply_to: None }, Said::Text("ack".into()));
    let button = (
        Writer::Token(AnswerGrant::new(state, method.id, vec![number], NOW)),
        Said::Choice(Choice::Acknowledge),
    );
    (
        number,
        [text, button].map(|(from, said)| Answer { id: Some("answer".into()), from, written_at: NOW, said }),
    )
}

fn event(n: u64, routing_key: RoutingKey) -> Input {
    let excerpt = EventExcerpt {
        summary: format!("host {n} is down").into(),
        source: "probe".into(),
        severity: Severity::Critical,
        component: None,
        group: None,
        class: None,
    };
    Input::Event(Event {
        directions: None,
        address: EventAddress { door: Uuid::nil(), seq: n, index: 0 },
        accepted_at: NOW,
        sent_as: None,
        routing_key,
        action: EventAction::Trigger,
        dedup_key: DedupKey::new(format!("k{n}")),
        digest: Some(excerpt),
        assumptions: None,
        body: RawBody("{}".into()),
    })
}

fn sealed(text: &str) -> Sealed {
    Sealed { text: text.into(), fingerprint: text.into() }
}

fn user(name: &str, role: Role) -> NewUser {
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

fn command(id: Uuid, user: Option<UserId>, operation: Operation) -> Input {
    let actor = Actor { user, token: None };
    Input::Command(Box::new(Command { id, actor, accepted_at: NOW, idempotency_key: None, operation }))
}

/// As the first user, once there is one.
fn submit(state: &mut State, operation: Operation) -> CommandOutput {
    let id = Uuid::from_u128(state.command_results.len() as u128 + 1);
    let user = state.account.as_ref().map(|account| account.fallback_user);
    *state = decide(state, &[command(id, user, operation)], NOW).state;
    match &state.command_results[&id] {
        CommandResult::Done(output) => output.clone(),
        CommandResult::Rejected(rejection) => panic!("{rejection}"),
    }
}
