//! Measures how long it takes to decide one user's reply while another user has few or many open incidents.
//!
//! `cargo bench --bench answers` prints one line for a text reply and one for a button press. Each line shows the
//! time in microseconds with 1,000 and with 100,000 open incidents, and the ratio of the two times. The exit code
//! is 1 if a ratio is above 3.
#![allow(clippy::unwrap_used, clippy::print_stdout, reason = "a benchmark")]

use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use pd_domain::command::{CommandOutput, NewIncident, Operation};
use pd_domain::decide::decide;
use pd_domain::decide::input::Input;
use pd_domain::id::{IncidentNumber, UserId};
use pd_domain::incident::Status;
use pd_domain::notification::reply::conversation::{About, Delivery, MessageNote, SentMessage};
use pd_domain::notification::reply::{Author, Choice, Reply, ReplyContent, ReplyGrant};
use pd_domain::notify;
use pd_domain::state::State;
use pd_domain::user::Role;
use pd_domain::user::consent::Address;
use pd_kit::bench::rules::{NOW, command, event, installation, median, submit, user};
use uuid::Uuid;

const OPEN_INCIDENT_COUNTS: [usize; 2] = [1_000, 100_000];
/// Maximum allowed slowdown with 100 times as many incidents. Tree lookups stay within this bound, because the
/// trees in the state get only about two-thirds deeper. A scan of all incidents would take 100 times as long.
const RATIO_MAX: f64 = 3.0;
const ROUNDS: usize = 1_001;

fn main() -> ExitCode {
    let [few, many] = OPEN_INCIDENT_COUNTS.map(|count| {
        let mut state = with_incidents(count);
        let (number, replies) = page_ann(&mut state);
        replies.map(|reply| measure(&state, reply, number).as_secs_f64() * 1e6)
    });
    let mut passed = true;
    for (name, (few, many)) in ["a text", "a button"].into_iter().zip(few.into_iter().zip(many)) {
        println!(
            "{name}: {few:.1} us with {} open incidents, {many:.1} us with {}: {:.2} times",
            OPEN_INCIDENT_COUNTS[0],
            OPEN_INCIDENT_COUNTS[1],
            many / few
        );
        passed &= many / few <= RATIO_MAX;
    }
    if passed { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// Returns the median time to decide the reply. Every round starts from the same state.
fn measure(state: &State, reply: Reply, number: IncidentNumber) -> Duration {
    let batch = [command(Uuid::max(), None, Operation::ReceiveAnswer(Box::new(reply)))];
    assert_eq!(decide(state, &batch, NOW).state.incidents[&number].status, Status::Acknowledged);
    median(ROUNDS, || decide(state, &batch, NOW))
}

/// Returns an installation with `count` open incidents, all assigned to the account owner.
fn with_incidents(count: usize) -> State {
    let state = installation();
    let events: Vec<_> = (0..count).map(event).collect();
    let state = events.chunks(1_000).fold(state, |state, batch| decide(&state, batch, NOW).state);
    assert_eq!(state.incidents.len(), events.len());
    state
}

/// Pages Ann about a new incident. Returns the incident number, and her replies by text and by button.
fn page_ann(state: &mut State) -> (IncidentNumber, [Reply; 2]) {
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
        conference_bridge: None,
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
    let text = (Author::Address { address, reply_to: None }, ReplyContent::Text("ack".into()));
    let button = (
        Author::Token(ReplyGrant::new(state, method.id, vec![number], NOW)),
        ReplyContent::Choice(Choice::Acknowledge),
    );
    (
        number,
        [text, button].map(|(from, content)| Reply {
            during_outage: false,
            id: Some("answer".into()),
            from,
            written_at: NOW,
            said: content,
        }),
    )
}
