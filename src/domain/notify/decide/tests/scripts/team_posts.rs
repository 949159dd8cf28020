//! Tests of which posts in a team channel get a message each, and which share one.

use super::*;
use crate::format::FORMAT_7;
use crate::notification::limits::{BUNDLE_MAX, FIRST_POSTS_MAX};

const SLACK: Channel = Channel::Slack;
/// Enough capacity that it does not affect the result.
const AMPLE: usize = 20;

/// Builds post `n` for a team channel. It is about incident `n`, which belongs to service `n % 10`.
fn post_in(team_channel: u64, channel: Channel, n: u64, seconds: f64) -> UserPaged {
    let id = object(4_000 + team_channel);
    let contact = PageContact { id: id.into(), ..contact(0, channel) };
    UserPaged {
        recipient: id.into(),
        purpose: Purpose::Post,
        steps: vec![PageStep { rule: None, due: at(seconds), contact }],
        ..paged(n, at(seconds), &[], &[])
    }
}

fn posts(numbers: impl IntoIterator<Item = u64>, seconds: f64) -> Vec<UserPaged> {
    numbers.into_iter().map(|n| post_in(0, SLACK, n, seconds)).collect()
}

/// Builds a status update for an incident. Its page number is 500 more than the incident's number.
fn update(incident: u64, seconds: f64) -> UserPaged {
    UserPaged {
        page: page_id(500 + incident),
        purpose: Purpose::StatusUpdate { entry: 1 },
        ..post_in(0, SLACK, incident, seconds)
    }
}

/// Plans the pages, and sends what a process with this capacity can claim. Returns each message's page numbers.
fn send(state: &mut State, seconds: f64, pages: Vec<UserPaged>, room: usize) -> Vec<Vec<u64>> {
    let mut inputs: Vec<Input> =
        pages.into_iter().map(|page| Input::Incidents(IncidentsFact::UserPaged(Box::new(page)))).collect();
    let channels = vec![(SLACK, room), (EMAIL, room)];
    inputs.push(Input::Capacity { process: US, channels, excluded: Arc::default() });
    let decision = step(state, &inputs, at(seconds));
    let mut messages: Vec<Vec<u64>> = Vec::new();
    let mut outcomes = Vec::new();
    for fact in decision.facts {
        if let Fact::NotificationsClaimed { ids: claimed, .. } = fact {
            messages.push(claimed.iter().map(|id| id.page().n()).collect());
            let outcome = AttemptOutcome::sent("C1:1");
            outcomes.push(latest_outcome(claimed, US, outcome, 0));
        }
    }
    *state = step(&decision.state, &outcomes, at(seconds)).state;
    messages
}

/// Sends the first post of service 1, queues `waiting` behind it, and returns the messages at the end of the
/// bundling window.
fn after_window(waiting: Vec<UserPaged>, room: usize) -> Vec<Vec<u64>> {
    let mut state = new_state();
    assert_eq!(send(&mut state, 0.0, posts([1], 0.0), AMPLE), [[1]]);
    let early = send(&mut state, 1.0, waiting, AMPLE);
    assert!(early.is_empty(), "{early:?}");
    send(&mut state, 30.0, Vec::new(), room)
}

#[test]
fn up_to_three_incidents_get_a_post_each() {
    assert_eq!(after_window(posts([11, 21, 31], 1.0), AMPLE), [[11], [21], [31]]);
    assert_eq!(after_window(posts([11, 21, 31, 41], 1.0), AMPLE), [[11, 21, 31, 41]]);
}

#[test]
fn incidents_share_a_post_if_capacity_is_short() {
    assert_eq!(after_window(posts([11, 21, 31], 1.0), 3), [[11], [21], [31]]);
    assert_eq!(after_window(posts([11, 21, 31], 1.0), 2), [[11, 21, 31]]);
}

#[test]
fn post_and_update_of_one_incident_share_a_message() {
    let waiting = [posts([11, 21], 1.0), vec![update(11, 1.0)]].concat();
    assert_eq!(after_window(waiting, AMPLE), [vec![11, 511], vec![21]]);
}

#[test]
fn status_update_reaches_its_thread_during_a_storm() {
    let waiting = [posts([11, 21, 31, 41], 1.0), vec![update(1, 1.0)]].concat();
    assert_eq!(after_window(waiting.clone(), AMPLE), [vec![501], vec![11, 21, 31, 41]]);
    // An update does not take the only message away from new incidents.
    assert_eq!(after_window(waiting, 1), [[11, 21, 31, 41, 501]]);
}

#[test]
fn at_most_three_status_updates_are_sent_separately() {
    let updates = (1..=5).map(|incident| update(incident, 1.0)).collect();
    assert_eq!(after_window(updates, AMPLE), [vec![501], vec![502], vec![503], vec![504, 505]]);
}

#[test]
fn direct_messages_and_channels_without_threads_are_still_bundled() {
    let direct = [1, 11, 21].map(|n| paged(n, at(0.0), &[(0, SLACK)], &[]));
    let mailing_list = [1, 11, 21].map(|n| post_in(0, EMAIL, n, 0.0));
    for pages in [direct, mailing_list] {
        let mut state = new_state();
        assert_eq!(send(&mut state, 0.0, pages.to_vec(), AMPLE), [[1]]);
        assert_eq!(send(&mut state, 30.0, Vec::new(), AMPLE), [[11, 21]]);
    }
}

#[test]
fn only_the_first_five_services_of_a_storm_post_immediately() {
    let mut state = new_state();
    assert_eq!(send(&mut state, 0.0, posts(1..=9, 0.0), AMPLE), [[1], [2], [3], [4], [5]]);
    assert_eq!(send(&mut state, 30.0, Vec::new(), AMPLE), [[6, 7, 8, 9]]);
    // After a quiet period, first posts skip the bundling window again.
    assert_eq!(send(&mut state, 400.0, posts([11], 400.0), AMPLE), [[11]]);
    assert_eq!(send(&mut state, 401.0, posts([12], 401.0), AMPLE), [[12]]);
}

#[test]
fn storm_in_one_team_channel_does_not_delay_another_channel_or_a_user() {
    let mut state = new_state();
    send(&mut state, 0.0, posts(1..=9, 0.0), AMPLE);
    let other_channel = [11, 12].map(|n| post_in(1, SLACK, n, 1.0));
    assert_eq!(send(&mut state, 1.0, other_channel.to_vec(), AMPLE), [[11], [12]]);
    let direct = (21..=29).map(|n| paged(n, at(2.0), &[(0, SLACK)], &[])).collect();
    assert_eq!(send(&mut state, 2.0, direct, AMPLE).len(), 9);
}

/// Servers of the previous release replay the same facts, and must arrive at the same state.
#[test]
fn first_posts_are_not_limited_before_format_8() {
    let mut state = State { format: FORMAT_7, ..new_state() };
    assert_eq!(send(&mut state, 0.0, posts(1..=9, 0.0), AMPLE).len(), 9);
}

#[test]
fn storm_of_1000_incidents_creates_a_bounded_number_of_posts() {
    let mut state = new_state();
    // Every incident belongs to a different service, so each post is a first post.
    let storm = (1..=1_000).map(|n| UserPaged { source: service(n), ..post_in(0, SLACK, n, 0.0) }).collect();
    let mut messages = send(&mut state, 0.0, storm, AMPLE);
    assert_eq!(messages.len(), FIRST_POSTS_MAX);
    messages.extend(send(&mut state, 30.0, Vec::new(), AMPLE));
    assert_eq!(messages.len(), FIRST_POSTS_MAX + (1_000 - FIRST_POSTS_MAX).div_ceil(BUNDLE_MAX));
    assert_eq!(messages.concat(), (1..=1_000).collect::<Vec<u64>>());
}
