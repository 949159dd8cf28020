//! Tests for journals in formats 1 to 3. They are replayed with their original semantics, and the first decision
//! migrates the state.

use super::reports::{sent_as, undelivered};
use super::*;
use crate::format::NEWEST;
use crate::notify::{evolve, snapshot};

/// Returns the state that results from replaying a script's facts as a journal in the first format.
fn legacy_state(script: Vec<(f64, Vec<In>, &str)>) -> State {
    let mut state = State::default();
    for fact in check_from(
        new_state(),
        "the setup script builds the journal from before the migration",
        false,
        script,
    ) {
        if !matches!(fact, Fact::PageCheckPlanned { .. } | Fact::MessageNoted(_)) {
            evolve(&mut state, &fact);
        }
    }
    assert_eq!(snapshot::restore(snapshot::records(&state)), state);
    state
}

#[test]
fn storage_format_follows_the_incidents_stage_without_ever_decreasing() {
    let enable = |format| vec![In::Incidents(IncidentsFact::FormatEnabled { format, at: at(0.0) })];
    let script =
        vec![(0.0, enable(2), "format 6"), (1.0, enable(NEWEST), "format 8"), (2.0, enable(NEWEST), "")];
    check_from(
        State::default(),
        "the storage format follows the incidents stage and never decreases",
        true,
        script,
    );
}

#[test]
fn legacy_bundling_window_still_delays_urgent_pages() {
    const BY_EMAIL: &[(u64, Channel)] = &[(0, EMAIL)];
    let state = legacy_state(vec![(0.0, vec![Low(1, BY_EMAIL), Offer(US, ROOM)], "page 1; us claims 1-0")]);
    let script = vec![
        (
            1.0,
            vec![Low(11, BY_EMAIL), Page(21, BY_EMAIL, &[]), Offer(US, ROOM)],
            "format 6; page 11; page 21",
        ),
        (30.0, vec![Offer(US, ROOM)], "us claims 21-0,11-0"),
    ];
    check_from(
        state,
        "a bundling window from before the migration still delays an urgent page",
        false,
        script,
    );
}

#[test]
fn delivery_reports_for_pre_migration_messages_are_ignored() {
    let state = legacy_state(vec![
        (0.0, vec![Page(1, &[(0, SMS), (60, CALL)], &[]), Offer(US, ROOM)], "page 1; us claims 1-0"),
        (1.0, vec![sent_as("1-0", "SM1")], "sent 1-0; reached 1"),
    ]);
    let script = vec![
        (2.0, vec![undelivered(1, "SM1")], "format 6"),
        (60.0, vec![Offer(US, ROOM)], "us claims 1-1"),
        (61.0, vec![sent_as("1-1", "CA1")], "sent 1-1"),
        (62.0, vec![undelivered(1, "CA1")], "undelivered 1"),
    ];
    check_from(state, "delivery reports apply only to messages sent after the migration", true, script);
}
