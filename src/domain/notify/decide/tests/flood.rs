//! Tests for ordering and backlogs during a flood.

use super::*;
use crate::notification::limits::BUNDLE_MAX;

#[test]
fn low_volume_service_bypasses_webhook_backlog() {
    let start = Timestamp::from_millis(1_767_225_600_000);
    let page = |n: u64, after_ms: u64| {
        let at = start.plus(Duration::from_millis(after_ms));
        Input::Incidents(IncidentsFact::UserPaged(Box::new(paged(n, at, &[(0, Channel::Webhook)], &[]))))
    };
    // Service 0 floods. Service 1 pages twice, and has been quiet for a second before its second page.
    let mut inputs = vec![page(1, 0), page(10, 0), page(20, 600), page(30, 1_200), page(31, 1_200)];
    inputs.push(Input::Capacity {
        process: US,
        channels: vec![(Channel::Webhook, 5)],
        excluded: Arc::default(),
    });
    for (format, expected) in [(7, [10, 31, 1, 20, 30]), (6, [1, 10, 20, 30, 31])] {
        let decision = step(&State { format, ..new_state() }, &inputs, start.plus(Duration::from_secs(2)));
        let claimed = decision.facts.iter().filter_map(|fact| match fact {
            Fact::NotificationsClaimed { ids, .. } => Some(ids[0].page().n()),
            _ => None,
        });
        assert_eq!(claimed.collect::<Vec<_>>(), expected, "format {format}");
    }
}

#[test]
fn notifications_behind_a_slow_receiver_count_as_backlog() {
    let start = Timestamp::from_millis(1_767_225_600_000);
    let in_flight = crate::notification::limits::CONTACT_CLAIMS_MAX as usize;
    for (pages, expected) in [(in_flight, None), (in_flight + 7, Some((7, start)))] {
        let page = |n: usize| {
            Input::Incidents(IncidentsFact::UserPaged(Box::new(paged(
                n as u64,
                start,
                &[(0, Channel::Webhook)],
                &[],
            ))))
        };
        let mut inputs: Vec<_> = (1..=pages).map(page).collect();
        inputs.push(Input::Capacity {
            process: US,
            channels: vec![(Channel::Webhook, pages)],
            excluded: Arc::default(),
        });
        let state = step(&new_state(), &inputs, start).state;
        let backlog = state.receiver_backlogs(start.plus(Duration::from_secs(3))).next();
        assert_eq!(backlog.map(|backlog| (backlog.notifications, backlog.oldest_due)), expected);
    }
}

#[test]
fn pages_that_do_not_fit_in_a_bundle_do_not_wait_for_another_window() {
    let start = Timestamp::from_millis(1_767_225_600_000);
    let page = |n: usize, channel| {
        let paged = UserPaged { source: service(0), ..paged(n as u64, start, &[(0, channel)], &[]) };
        Input::Incidents(IncidentsFact::UserPaged(Box::new(paged)))
    };
    // Each case lists the seconds at which there is capacity for one message, and the size of the message.
    for (channel, pages, offers) in [
        (Channel::Email, BUNDLE_MAX + 6, [(0, Some(1)), (30, Some(BUNDLE_MAX)), (31, Some(5))]),
        // The line is still busy with the previous call.
        (Channel::Phone, BUNDLE_MAX + 5, [(0, Some(BUNDLE_MAX)), (1, None), (2, None)]),
    ] {
        let inputs: Vec<_> = (1..=pages).map(|n| page(n, channel)).collect();
        let mut state = step(&new_state(), &inputs, start).state;
        for (seconds, expected) in offers {
            let offer =
                Input::Capacity { process: US, channels: vec![(channel, 1)], excluded: Arc::default() };
            let decision = step(&state, &[offer], start.plus(Duration::from_secs(seconds)));
            let size = decision.facts.iter().find_map(|fact| match fact {
                Fact::NotificationsClaimed { ids, .. } => Some(ids.len()),
                _ => None,
            });
            assert_eq!(size, expected, "{channel:?} at {seconds} s");
            state = decision.state;
        }
    }
}
