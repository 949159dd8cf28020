//! Tests for notification priority and the hourly message limit.

use super::*;

const EMAIL_RULE: &[(u64, Channel)] = &[(0, EMAIL)];
const SMS_RULE: &[(u64, Channel)] = &[(0, SMS)];

#[test]
fn urgent_page_never_waits_behind_low_urgency_page() {
    check(
        "a bundling window delays only pages that are no more urgent than the one that started it",
        false,
        vec![
            (0.0, vec![Page(3, EMAIL_RULE, &[]), Offer(US, ROOM)], "page 3; us claims 3-0"),
            (1.0, vec![sent("3-0")], "sent 3-0; reached 3"),
            (40.0, vec![Low(1, EMAIL_RULE), Offer(US, ROOM)], "page 1; us claims 1-0"),
            (41.0, vec![Low(2, EMAIL_RULE), Offer(US, ROOM)], "page 2"),
            // Page 13 is not its service's first page, so it is bundled with the waiting low-urgency page.
            (42.0, vec![Page(13, EMAIL_RULE, &[]), Offer(US, ROOM)], "page 13; us claims 13-0,2-0"),
            (43.0, vec![Page(23, EMAIL_RULE, &[]), Low(12, EMAIL_RULE), Offer(US, ROOM)], "page 23; page 12"),
            // The bundling window that the first low-urgency message started has ended, so urgent page 23 and
            // low-urgency page 12 are sent as one bundle.
            (70.0, vec![Offer(US, ROOM)], "us claims 23-0,12-0"),
        ],
    );
    check(
        "a permanent failure ends the message's bundling window and releases the waiting pages",
        false,
        vec![
            (0.0, vec![Page(3, EMAIL_RULE, &[]), Offer(US, ROOM)], "page 3; us claims 3-0"),
            (1.0, vec![Page(13, EMAIL_RULE, &[]), Low(1, EMAIL_RULE), Offer(US, ROOM)], "page 13; page 1"),
            (2.0, vec![permanent("3-0"), Offer(US, ROOM)], "failed 3-0; unreached 3; us claims 13-0,1-0"),
        ],
    );
}

#[test]
fn urgent_pages_are_sent_first_when_capacity_is_limited() {
    const ONE: &[(Channel, usize)] = &[(SMS, 1), (HOOK, 1)];
    check(
        "urgent pages are claimed first across all users, even on channels that do not bundle",
        false,
        vec![
            (
                0.0,
                vec![
                    Low(1, &[(0, SMS), (0, HOOK)]),
                    Page(2, &[(0, HOOK)], &[]),
                    Page(1_001, SMS_RULE, &[]),
                    Offer(US, ONE),
                ],
                "page 1; page 2; page 1001; us claims 1001-0; us claims 2-0",
            ),
            (1.0, vec![Offer(US, ONE)], "us claims 1-0; us claims 1-1"),
        ],
    );
}

#[test]
fn reminder_does_not_delay_first_page_from_the_same_service() {
    let reminder = || {
        let purpose = Purpose::Reminder;
        In::Incidents(IncidentsFact::UserPaged(Box::new(UserPaged {
            purpose,
            ..paged(1, at(1.0), EMAIL_RULE, &[])
        })))
    };
    check(
        "a reminder waits for the bundling window, but its service's first page does not",
        false,
        vec![
            (0.0, vec![Page(2, EMAIL_RULE, &[]), Offer(US, ROOM)], "page 2; us claims 2-0"),
            (1.0, vec![reminder(), Offer(US, ROOM)], "page 1"),
            (2.0, vec![Page(11, EMAIL_RULE, &[]), Offer(US, ROOM)], "page 11; us claims 11-0"),
            (30.0, vec![Offer(US, ROOM)], "us claims 1-0"),
        ],
    );
}

#[test]
fn simultaneous_pages_share_one_phone_call() {
    check(
        "simultaneous pages share one phone call, and the next call waits a minute",
        false,
        vec![
            (
                0.0,
                vec![Page(1, &[(0, CALL)], &[]), Page(2, &[(0, CALL)], &[]), Offer(US, ROOM)],
                "page 1; page 2; us claims 1-0,2-0",
            ),
            (1.0, vec![sent("1-0,2-0")], "sent 1-0; sent 2-0; reached 1; reached 2"),
            (30.0, vec![Page(3, &[(0, CALL)], &[]), Offer(US, ROOM)], "page 3"),
            (60.0, vec![Offer(US, ROOM)], "us claims 3-0"),
        ],
    );
}

/// Simulates a user whose SMS provider responds immediately.
struct Phone {
    state: State,
    pages: u64,
    outcome: AttemptOutcome,
}

impl Phone {
    fn new() -> Self {
        let state = new_state();
        Self { state, pages: 0, outcome: AttemptOutcome::sent("SM") }
    }

    /// Sends the user one SMS page for each entry in `urgencies`. Returns the number of incidents in each resulting
    /// message.
    fn page(&mut self, seconds: u64, urgencies: &[Urgency]) -> Vec<usize> {
        self.page_from(0, seconds, urgencies)
    }

    /// Like `page`, for the service with this number.
    fn page_from(&mut self, service_n: u64, seconds: u64, urgencies: &[Urgency]) -> Vec<usize> {
        let now = at(0.0).plus(Duration::from_secs(seconds));
        let mut inputs = Vec::new();
        for &urgency in urgencies {
            self.pages += 1;
            let source = service(service_n);
            let page = UserPaged { urgency, source, ..paged(self.pages, now, SMS_RULE, &[]) };
            inputs.push(Input::Incidents(IncidentsFact::UserPaged(Box::new(page))));
        }
        inputs.push(Input::Capacity { process: US, channels: vec![(SMS, 16)], excluded: Arc::default() });
        let decision = step(&self.state, &inputs, now);
        self.state = decision.state;
        let claims = decision.facts.iter().filter_map(|fact| match fact {
            Fact::NotificationsClaimed { ids, .. } => Some(ids.clone()),
            _ => None,
        });
        let claims: Vec<_> = claims.collect();
        for ids in claims.clone() {
            let outcome = self.outcome.clone();
            self.state = step(&self.state, &[latest_outcome(ids, US, outcome, 0)], now).state;
        }
        claims.iter().map(Vec::len).collect()
    }
}

#[test]
fn pages_over_hourly_limit_are_sent_as_one_summary() {
    use Urgency::{High, Low};
    let max = u64::from(SMS.spec().hourly_max.unwrap());
    let mut phone = Phone::new();
    for n in 0..max {
        assert_eq!(phone.page(n * 31, &[Low]), [1], "message {n}");
    }
    let after = max * 31;
    assert_eq!(
        phone.page(after, &[Low, Low]),
        [0; 0],
        "low-urgency pages should be held once the hourly limit is reached"
    );
    assert_eq!(phone.page(after + 1, &[High, High]), [1], "the service's first page should be separate");
    assert_eq!(
        phone.page(after + 31, &[]),
        [3],
        "urgent pages should bypass the limit and include all held pages"
    );
    assert_eq!(phone.page(after + 60, &[High, Low]), [0; 0]);
    assert_eq!(
        phone.page(after + 331, &[]),
        [2],
        "over the limit, urgent pages should be sent every five minutes"
    );
    assert_eq!(phone.page(after + 400, &[Low, Low, Low]), [0; 0]);
    assert_eq!(phone.page(3_599, &[]), [0; 0]);
    assert_eq!(phone.page(3_600, &[]), [3], "held pages should be sent as one summary when the hour ends");
    assert_eq!(phone.page(3_700, &[Low]), [1], "pages should be sent normally in the next hour");
    assert!(phone.state.notifications.is_empty());
}

#[test]
fn noisy_service_does_not_use_up_the_hourly_limit_for_first_pages() {
    use Urgency::High;
    let max = u64::from(SMS.spec().hourly_max.unwrap());
    let flooded = |format| {
        let mut phone = Phone::new();
        phone.state.format = format;
        for n in 0..max {
            assert_eq!(phone.page(n * 31, &[High]), [1], "message {n}");
        }
        assert_eq!(phone.page(max * 31, &[High, High]), [0; 0]);
        phone
    };
    let last_sent = (max - 1) * 31;

    let mut phone = flooded(crate::format::NEWEST);
    assert_eq!(phone.page_from(1, last_sent + 100, &[High]), [1]);
    assert_eq!(phone.page_from(2, last_sent + 299, &[High]), [1]);
    assert_eq!(phone.page(last_sent + 300, &[]), [2], "first pages should not postpone the bundle");

    // Servers of the previous release must compute the same state during a rolling upgrade.
    let mut phone = flooded(7);
    assert_eq!(phone.page_from(1, last_sent + 100, &[High]), [0; 0]);
    assert_eq!(phone.page(last_sent + 300, &[]), [3]);
}

#[test]
fn page_after_a_failed_first_page_does_not_wait_at_the_hourly_limit() {
    use Urgency::High;
    let max = u64::from(SMS.spec().hourly_max.unwrap());
    let mut phone = Phone::new();
    for n in 0..max {
        assert_eq!(phone.page(n * 31, &[High]), [1], "message {n}");
    }
    let outage = max * 31;
    phone.outcome = AttemptOutcome::Permanent { reason: Arc::from("unavailable") };
    for attempt in 0..2 * max {
        assert_eq!(phone.page_from(1, outage + attempt, &[High]), [1], "attempt {attempt}");
    }
    let recovery = outage + 2 * max;
    phone.outcome = AttemptOutcome::sent("SM");
    assert_eq!(phone.page(recovery, &[High]), [1], "the noisy service should start a new wait");
    assert_eq!(phone.page_from(1, recovery + 1, &[High]), [1]);
    assert_eq!(phone.page_from(1, recovery + 2, &[High]), [0; 0], "only one page should be separate");
}

#[test]
fn first_pages_are_bundled_once_they_reach_the_hourly_limit() {
    let max = usize::try_from(SMS.spec().hourly_max.unwrap()).unwrap();
    let mut phone = Phone::new();
    // Use 100 services, because each service's first page is sent as a separate message.
    let pages: Vec<_> = (0..100_u64)
        .map(|n| {
            let page = UserPaged { source: service(50 + n), ..paged(500 + n, at(0.0), SMS_RULE, &[]) };
            Input::Incidents(IncidentsFact::UserPaged(Box::new(page)))
        })
        .collect();
    phone.state = step(&phone.state, &pages, at(0.0)).state;
    let mut sent = Vec::new();
    for second in 0..10 {
        sent.extend(phone.page(second, &[]));
    }
    assert_eq!(sent, vec![1; max]);
    assert_eq!(phone.page(400, &[]), [100 - max]);
}

#[test]
fn rejected_messages_do_not_count_toward_hourly_limit() {
    let mut phone = Phone::new();
    phone.outcome = AttemptOutcome::Permanent { reason: Arc::from("no balance") };
    for second in 0..100 {
        assert_eq!(phone.page(second, &[Urgency::Low]), [1]);
    }
    phone.outcome = AttemptOutcome::Unknown { reason: Arc::from("no answer") };
    let max = u64::from(SMS.spec().hourly_max.unwrap());
    for n in 0..max {
        assert_eq!(phone.page(100 + n * 31, &[Urgency::Low]), [1], "message {n}");
    }
    assert_eq!(
        phone.page(100 + max * 31, &[Urgency::Low]),
        [0; 0],
        "a message with an unknown outcome should count toward the hourly limit"
    );
}
