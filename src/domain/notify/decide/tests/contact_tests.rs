//! Tests for bundling windows and for the messages that test a contact method. Those messages are sent immediately
//! and are never retried.

use super::*;

fn outcome(id: &str, outcome: AttemptOutcome) -> Input {
    latest_outcome(parse(id), US, outcome, 0)
}

#[test]
fn test_messages_are_neither_bundled_nor_retried() {
    let now = Timestamp::from_millis(1_000_000_000_000);
    let capacity = || Input::Capacity {
        process: US,
        channels: vec![(Channel::Email, 9), (Channel::Webhook, 9), (Channel::Sms, 9)],
        excluded: Arc::default(),
    };
    let state = new_state();
    // Two pages start a bundling window that would hold back later ones.
    let page =
        |n| Input::Incidents(IncidentsFact::UserPaged(Box::new(paged(n, now, &[(0, Channel::Email)], &[]))));
    let state = step(&state, &[page(1), page(11), capacity()], now).state;
    let steps = [(0, Channel::Email), (0, Channel::Webhook), (0, Channel::Sms)];
    let test = UserPaged { number: None, purpose: Purpose::Ping, ..paged(2, now, &steps, &[]) };
    let decision =
        step(&state, &[Input::Incidents(IncidentsFact::UserPaged(Box::new(test))), capacity()], now);
    let output = show(&decision.facts);
    for id in ["us claims 2-0", "us claims 2-1", "us claims 2-2"] {
        assert!(output.contains(id), "{id}: {output}");
    }
    let reason = || Arc::from("down");
    let results = [
        outcome("2-0", AttemptOutcome::Retry { after: None, reason: reason() }),
        outcome("2-1", AttemptOutcome::Unknown { reason: reason() }),
        outcome("2-2", AttemptOutcome::NotTried { after: Duration::ZERO, reason: reason() }),
    ];
    let decision = step(&decision.state, &results, now);
    assert_eq!(show(&decision.facts), "failed 2-0; unknown 2-1; failed 2-2; unreached 2 unknown");
}

#[test]
fn first_page_from_a_service_does_not_delay_a_due_bundle() {
    let began = Timestamp::from_millis(1_000_000_000_000);
    let capacity =
        Input::Capacity { process: US, channels: vec![(Channel::Email, 9)], excluded: Arc::default() };
    let mut state = new_state();
    let mut claims = Vec::new();
    for (n, service_n, seconds) in [(1, 1, 0), (2, 1, 5), (3, 2, 30)] {
        let now = began.plus(Duration::from_secs(seconds));
        let paged = UserPaged { source: service(service_n), ..paged(n, now, &[(0, Channel::Email)], &[]) };
        let decision = step(
            &state,
            &[Input::Incidents(IncidentsFact::UserPaged(Box::new(paged))), capacity.clone()],
            now,
        );
        claims.push(show(&decision.facts));
        state = decision.state;
    }
    assert_eq!(claims, ["page 1; us claims 1-0", "page 2", "page 3; us claims 3-0; us claims 2-0"]);
}

#[test]
fn clock_correction_reschedules_notifications_and_claim_deadlines() {
    let began = Timestamp::from_millis(1_000_000_000_000);
    let channels = vec![(Channel::Email, 9), (Channel::Phone, 9)];
    let capacity = Input::Capacity { process: US, channels, excluded: Arc::default() };
    let page = IncidentsFact::UserPaged(Box::new(paged(1, began, &[(0, Channel::Email)], &[])));
    let delayed = IncidentsFact::UserPaged(Box::new(paged(2, began, &[(300, Channel::Phone)], &[])));
    let state =
        step(&new_state(), &[Input::Incidents(page), Input::Incidents(delayed), capacity.clone()], began)
            .state;

    let back_by = Duration::from_hours(3);
    let now = began.plus(Duration::from_secs(5)).minus(back_by);
    let corrected = [1, 2].map(|number| {
        let number = IncidentNumber::new(number);
        Input::Incidents(IncidentsFact::TimersCorrected { number, back_by, timers: Vec::new(), at: now })
    });
    let state = step(&state, &corrected, now).state;
    let after = |seconds| {
        show(&step(&state, std::slice::from_ref(&capacity), now.plus(Duration::from_secs(seconds))).facts)
    };
    assert_eq!(after(40), "");
    assert_eq!(
        after(294),
        "unknown 1-0; unreached 1 unknown",
        "the outcome should be unknown when the sending process never reports a result"
    );
    assert!(after(295).ends_with("us claims 2-0"), "{}", after(295));
}

#[test]
fn setting_the_clock_back_does_not_delay_pages() {
    let began = Timestamp::from_millis(1_000_000_000_000);
    let capacity =
        || Input::Capacity { process: US, channels: vec![(Channel::Email, 9)], excluded: Arc::default() };
    let page = |n, at| {
        let paged = UserPaged { source: service(1), ..paged(n, at, &[(0, Channel::Email)], &[]) };
        Input::Incidents(IncidentsFact::UserPaged(Box::new(paged)))
    };
    for (seconds_back, is_sent) in [(0, false), (20, false), (40, true), (600, true)] {
        let state = new_state();
        let state = step(&state, &[page(1, began), capacity()], began).state;
        let now = began.minus(Duration::from_secs(seconds_back));
        let decision = step(&state, &[page(2, now), capacity()], now);
        let output = show(&decision.facts);
        assert_eq!(output.contains("us claims 2-0"), is_sent, "{seconds_back} s: {output}");
        let later = show(&step(&decision.state, &[page(3, now), capacity()], now).facts);
        assert!(!later.contains("claims"), "later pages should still be bundled: {later}");
    }
}
