//! Tests of incidents that reach no one: they are retried from level 1, at a bounded rate, until someone is
//! reached.

mod auto_resolve;
mod manual_pages;

use std::sync::Arc;
use std::time::Duration;

use uuid::Uuid;

use crate::command::{
    IncidentChange, NewContactMethod, NotificationRuleFields, Operation, PolicyChange, ServiceChange,
    StatusChange,
};
use crate::decide::input::Input;
use crate::decide::tests::world::{World, level, sealed};
use crate::event::EventAction;
use crate::evolve::snapshot;
use crate::fact::Fact;
use crate::format::{FORMAT_7, FORMAT_8};
use crate::id::{ContactMethodId, IncidentNumber, UserId};
use crate::incident::unreached::{RETRY_PAUSE_MIN, RetryPace};
use crate::incident::{EscalateReason, Incident, LogEntryKind, Status};
use crate::notification::id::NotificationId;
use crate::notify::decide::decide_within;
use crate::notify::input::{AttemptOutcome, Input as NotifyInput};
use crate::service::UrgencyRule;
use crate::system::budget::Budget;
use crate::user::{Channel, Occasion, Urgency};
use crate::{decide, notify};

/// An installation that runs both stages, with a single provider for all channels. Ann is level 1 and Bob is level
/// 2.
struct Installation {
    world: World,
    notify: notify::state::State,
    outcome: AttemptOutcome,
    /// The recipient's name for each accepted message.
    delivered: Vec<String>,
    unreported: Vec<Accepted>,
}

/// A message that the provider has accepted.
struct Accepted {
    incidents: Vec<IncidentNumber>,
    user: UserId,
    contact_method: ContactMethodId,
    receipt: Arc<str>,
}

fn unavailable() -> AttemptOutcome {
    AttemptOutcome::Retry { after: Some(Duration::from_secs(30)), reason: "HTTP 503".into() }
}

fn change(number: u64) -> IncidentChange {
    IncidentChange::of(IncidentNumber::new(number))
}

impl Installation {
    fn with_outage(outcome: AttemptOutcome) -> Self {
        Self::of(World::new(), outcome)
    }

    /// Returns an installation where Ann, Bob and the last resort have only SMS, and the provider accepts every
    /// message.
    fn with_sms() -> Self {
        let mut world = World::new();
        for (name, number) in [("ann", "5550100"), ("bob", "5550101"), ("eve", "5550102")] {
            let user = world.user(name);
            world.drop_contacts(name);
            let method = Box::new(NewContactMethod {
                channel: Channel::Sms,
                label: "phone".into(),
                address: sealed(number),
                country_code: Some(1),
                send_short_email: false,
                secret: None,
            });
            let contact_method = world.create(Operation::CreateContactMethod { user, method }).into();
            let rule = NotificationRuleFields {
                urgency: Urgency::High,
                delay: Duration::ZERO,
                contact_method,
                on: Occasion::Page,
            };
            world.create(Operation::CreateNotificationRule { user, rule });
        }
        Self::of(world, AttemptOutcome::sent("first"))
    }

    fn of(world: World, outcome: AttemptOutcome) -> Self {
        let facts = world.log.iter().map(|(_, fact)| fact.clone()).collect();
        let mut installation = Self {
            world,
            notify: Default::default(),
            outcome,
            delivered: Vec::new(),
            unreported: Vec::new(),
        };
        installation.settle(facts);
        installation
    }

    fn recover(&mut self) {
        self.outcome = AttemptOutcome::sent("accepted");
    }

    fn trigger(&mut self, keys: std::ops::Range<u32>) {
        let events: Vec<_> = keys
            .map(|key| self.world.event(EventAction::Trigger, &key.to_string(), 1, Duration::ZERO))
            .collect();
        let facts = self.world.decide(&events);
        self.settle(facts);
    }

    fn trigger_with(&mut self, field: &str) {
        let mut event = self.world.event(EventAction::Trigger, "db", 1, Duration::ZERO);
        crate::decide::tests::script_steps::set_event_fields(&mut event, &[field]);
        let facts = self.world.decide(&[event]);
        self.settle(facts);
    }

    fn submit(&mut self, operation: Operation) {
        let command = self.world.command(Some("ann"), operation);
        let facts = self.world.decide(&[command]);
        self.settle(facts);
    }

    fn wait(&mut self, seconds: u64) {
        for _ in 0..seconds {
            self.world.now = self.world.now.plus(Duration::from_secs(1));
            let is_due = self.world.state.next_due().is_some_and(|due| due <= self.world.now);
            let facts = if is_due { self.world.decide(&[]) } else { Vec::new() };
            self.settle(facts);
        }
    }

    /// Decides until neither stage has anything left to do.
    fn settle(&mut self, mut facts: Vec<Fact>) {
        let mut inputs = Vec::new();
        loop {
            inputs.extend(facts.into_iter().map(NotifyInput::Incidents));
            let channels = Channel::ALL.iter().map(|channel| (*channel, 16)).collect();
            inputs.push(NotifyInput::Capacity { process: Uuid::nil(), channels, excluded: Arc::default() });
            let decision = decide_within(&self.notify, &inputs, self.world.now, Budget::FULL);
            self.notify = decision.state;
            if decision.facts.is_empty() {
                return;
            }
            inputs = decision.facts.iter().filter_map(|fact| self.send(fact)).collect();
            let outcomes: Vec<_> = decision.facts.into_iter().map(Input::Notify).collect();
            facts = self.world.decide(&outcomes);
        }
    }

    fn send(&mut self, fact: &notify::Fact) -> Option<NotifyInput> {
        let notify::Fact::NotificationsClaimed { ids, process, deadline, .. } = fact else { return None };
        let mut outcome = self.outcome.clone();
        if let AttemptOutcome::Sent { receipt, .. } = &mut outcome {
            *receipt = ids[0].to_string().into();
            let page = |id: &NotificationId| &self.notify.pages[&id.page()];
            let user = page(&ids[0]).recipient.assume_user();
            self.delivered.push(self.world.name(user).to_owned());
            self.unreported.push(Accepted {
                incidents: ids.iter().filter_map(|id| page(id).number).collect(),
                user,
                contact_method: self.notify.notifications[&ids[0]].contact.id,
                receipt: Arc::clone(receipt),
            });
        }
        Some(NotifyInput::Outcome {
            ids: ids.clone(),
            process: *process,
            deadline: *deadline,
            outcome,
            jitter: 0,
        })
    }

    /// Simulates the provider reporting the oldest unreported message as undelivered.
    fn report_undelivered(&mut self) {
        let Accepted { incidents, user, contact_method, receipt } = self.unreported.remove(0);
        let reason = "sender not registered".into();
        let report =
            Operation::ReportUndelivered { incidents, user, contact_method, receipt, reason, resend: false };
        let command = self.world.command(None, report);
        let facts = self.world.decide(&[command]);
        self.settle(facts);
    }

    /// Runs for several minutes while the provider accepts every message and then reports it as undelivered.
    /// Returns the number of unreached incidents after each step.
    fn lose_messages(&mut self) -> Vec<usize> {
        let mut counts = Vec::new();
        for step in 0..1_000 {
            if self.unreported.is_empty() {
                self.wait(1);
            } else {
                self.report_undelivered();
            }
            counts.push(self.unreached());
            // Stop between two retries.
            if step > 600 && self.first_incident().is_unreached() {
                break;
            }
        }
        counts
    }

    fn first_incident(&self) -> &Incident {
        self.world.state.incidents.values().next().unwrap()
    }

    fn unreached(&self) -> usize {
        self.world.state.reached_nobody.len()
    }
}

#[test]
fn escalation_restarts_at_level_1_after_provider_outage() {
    let rejected = AttemptOutcome::Permanent { reason: "HTTP 404".into() };
    for outcome in [unavailable(), rejected] {
        let mut pd = Installation::with_outage(outcome);
        pd.trigger(0..1);
        for _ in 0..12 {
            pd.wait(60);
            assert_eq!(pd.unreached(), 1);
        }
        let timeline = &pd.first_incident().timeline;
        assert!(timeline.len() < 40, "earlier retries are omitted: {timeline:#?}");
        assert_eq!(snapshot::restore(snapshot::records(&pd.world.state)), pd.world.state);

        pd.recover();
        pd.wait(30);
        assert_eq!((pd.delivered.join(" "), pd.unreached()), ("ann".to_owned(), 0));
        pd.wait(30 * 60);
        assert_eq!(pd.delivered.join(" "), "ann bob");
    }
}

#[test]
fn incident_stays_unreached_while_pages_are_reported_undelivered() {
    let mut pd = Installation::with_sms();
    pd.trigger(0..1);
    let counts = pd.lose_messages();
    assert!(pd.delivered.len() > 20, "{:?}", pd.delivered);
    assert!(counts.is_sorted() && counts[10] == 1, "{counts:?}");
    assert_eq!(snapshot::restore(snapshot::records(&pd.world.state)), pd.world.state);

    pd.recover();
    pd.delivered.clear();
    pd.wait(60);
    assert_eq!(
        (pd.delivered.join(" "), pd.unreached()),
        ("ann".to_owned(), 1),
        "the incident should stay unreached while a delivery failure can still be reported"
    );
    pd.wait(120);
    assert_eq!((pd.delivered.join(" "), pd.unreached()), ("ann".to_owned(), 0));
}

#[test]
fn accepted_but_undelivered_pages_do_not_reset_backoff() {
    let mut pd = Installation::with_sms();
    // Open more incidents than one probe covers, so that some are always waiting when a page is accepted.
    pd.trigger(0..4);
    let first_try = pd.world.now;
    pd.lose_messages();
    let is_retry = |fact: &Fact| matches!(fact, Fact::LevelEntered { reason: EscalateReason::Retry, .. });
    let retries = pd.world.log.iter().filter(|(_, fact)| is_retry(fact)).count() as u64;
    let seconds = pd.world.now.since(first_try).as_secs();
    assert!(
        retries > 10 && seconds / (retries / 4) >= 10,
        "expected more than 10 retries, at least 10 s apart per incident, got {retries} in {seconds} s"
    );
}

#[test]
fn undelivered_urgency_reminder_retriggers_acknowledged_incident() {
    for is_lost in [false, true] {
        let mut pd = Installation::with_sms();
        let urgency_rule = Some(UrgencyRule::SeverityBased);
        let settings = Box::new(ServiceChange { urgency_rule, ..ServiceChange::default() });
        pd.submit(Operation::UpdateService { id: pd.world.service, change: settings });
        pd.trigger_with("severity=warning");
        let status = Some(StatusChange::Acknowledged);
        pd.submit(Operation::UpdateIncidents(vec![IncidentChange { status, ..change(1) }]));
        pd.wait(60);
        pd.delivered.clear();
        pd.unreported.clear();
        pd.trigger_with("severity=critical");
        if is_lost {
            pd.report_undelivered();
        }
        pd.wait(60);
        let expected = if is_lost { (2, Status::Triggered) } else { (1, Status::Acknowledged) };
        assert_eq!((pd.delivered.len(), pd.first_incident().status.clone()), expected);
    }
}

#[test]
fn wait_for_delivery_report_ends_when_another_contact_method_is_reached() {
    let mut pd = Installation::with_sms();
    pd.trigger(0..1);
    pd.lose_messages();
    let rules = Some(vec![level(30, &[pd.world.user("cid")])]);
    let change = Box::new(PolicyChange { rules, ..PolicyChange::default() });
    pd.recover();
    pd.delivered.clear();
    pd.submit(Operation::UpdatePolicy { id: pd.world.policy, change });
    pd.wait(30);
    assert_eq!((pd.delivered.join(" "), pd.unreached()), ("cid".to_owned(), 0));
}

#[test]
fn timeline_records_error_that_caused_retry_or_failover() {
    for outcome in [
        AttemptOutcome::Retry { after: Some(Duration::from_secs(1)), reason: "HTTP 503".into() },
        AttemptOutcome::Sent { receipt: "second".into(), failover: Some("HTTP 503".into()) },
    ] {
        let mut pd = Installation::with_outage(outcome);
        pd.trigger(0..1);
        pd.wait(3);
        let errors = pd.first_incident().timeline.iter().filter_map(|entry| match &entry.what {
            LogEntryKind::AttemptFailed { reason, .. } => Some(&**reason),
            _ => None,
        });
        assert_eq!(errors.collect::<Vec<_>>(), ["HTTP 503"]);
    }
}

#[test]
fn provider_outage_causes_no_flood_of_retries_or_messages() {
    let mut pd = Installation::with_outage(unavailable());
    pd.trigger(0..250);
    pd.wait(60);
    let pages_before = pd.world.state.pages_total;
    pd.wait(100);
    let pages = pd.world.state.pages_total - pages_before;
    assert!(
        (1..=50).contains(&pages),
        "expected 1 to 50 pages, got {pages} for {} incidents",
        pd.unreached()
    );

    pd.recover();
    pd.wait(90);
    assert_eq!(pd.unreached(), 0);
    assert!(pd.delivered.len() <= 4 && pd.delivered.iter().all(|user| user == "ann"), "{:?}", pd.delivered);
}

#[test]
fn backlog_too_large_for_one_batch_drains_without_backoff() {
    let mut pd = Installation::with_outage(unavailable());
    pd.trigger(0..40);
    pd.wait(100);
    let World { mut state, mut now, policy, .. } = pd.world;
    now = now.plus(RETRY_PAUSE_MIN);
    state.retry_paces.insert(policy, RetryPace { not_before: now, probes: 0, reached_at: now });
    assert!(state.unreached.of_policy(policy).count() > 30);
    for _ in 0..20 {
        state = decide::decide_within(&state, &[], now, Budget { facts: 16, ..Budget::FULL }).state;
        now = now.plus(Duration::from_secs(1));
    }
    assert_eq!(state.unreached.of_policy(policy).count(), 0);
}

#[test]
fn repeated_trigger_causes_retry_before_backoff_expires() {
    let mut pd = Installation::with_outage(unavailable());
    pd.trigger(0..1);
    pd.wait(100);
    let attempts = |pd: &Installation| pd.world.state.pages_total;
    let before = attempts(&pd);
    while attempts(&pd) == before {
        pd.wait(1);
    }
    pd.wait(6);
    pd.recover();
    pd.trigger(0..1);
    assert_eq!(pd.delivered, ["ann"]);
}

#[test]
fn earlier_low_urgency_page_does_not_count_as_reaching_anyone() {
    let mut pd = Installation::with_outage(unavailable());
    pd.recover();
    pd.trigger(0..1);
    pd.submit(Operation::UpdateIncidents(vec![IncidentChange { urgency: Some(Urgency::Low), ..change(1) }]));
    pd.wait(60);
    pd.outcome = AttemptOutcome::Permanent { reason: "HTTP 404".into() };
    pd.submit(Operation::UpdateIncidents(vec![IncidentChange { urgency: Some(Urgency::High), ..change(1) }]));
    pd.wait(60);
    assert_eq!(pd.unreached(), 1);
    pd.recover();
    pd.wait(30);
    assert_eq!(pd.delivered, ["ann", "ann"]);
}

#[test]
fn merging_unreached_incident_into_exhausted_or_snoozed_one_sends_page() {
    let target = IncidentNumber::new(1);
    let source = IncidentNumber::new(2);
    for is_snoozed in [false, true] {
        let mut pd = Installation::with_outage(unavailable());
        pd.recover();
        pd.trigger(0..1);
        pd.wait(2 * 3_600);
        if is_snoozed {
            let duration = Duration::from_secs(3_600);
            pd.submit(Operation::Snooze { incidents: vec![target], duration, if_open: true });
        }
        pd.outcome = unavailable();
        pd.trigger(1..2);
        assert_eq!(pd.unreached(), 1);
        pd.recover();
        pd.delivered.clear();
        pd.submit(Operation::Merge { into: target, sources: vec![source] });
        assert_eq!(pd.delivered.len(), 1, "snoozed: {is_snoozed}");
    }
}

#[test]
fn retries_continue_after_clock_is_set_back() {
    let mut pd = Installation::with_outage(unavailable());
    pd.trigger(0..1);
    pd.wait(100);
    pd.world.now = pd.world.now.minus(Duration::from_secs(3_600));
    pd.recover();
    let facts = pd.world.decide(&[]);
    pd.settle(facts);
    pd.wait(30);
    assert_eq!(pd.delivered, ["ann"]);
}

#[test]
fn existing_unreached_incidents_are_retried_after_format_upgrade() {
    let mut pd = Installation::with_outage(AttemptOutcome::Permanent { reason: "HTTP 404".into() });
    pd.world.state.format = FORMAT_7;
    pd.notify.format = FORMAT_7;
    pd.trigger(0..1);
    pd.recover();
    pd.wait(60);
    assert_eq!((pd.delivered.len(), pd.unreached()), (0, 1));

    pd.submit(Operation::EnableFormat { format: FORMAT_8 });
    assert_eq!(pd.delivered, ["ann"]);
}

#[test]
fn expired_claims_and_restores_are_processed_in_bounded_steps() {
    let small = Budget { facts: 32, ..Budget::FULL };
    let mut world = World::new();
    let events: Vec<_> =
        (0..400).map(|key| world.event(EventAction::Trigger, &key.to_string(), 1, Duration::ZERO)).collect();
    let pages: Vec<_> = world.decide(&events).into_iter().map(NotifyInput::Incidents).collect();
    let planned = decide_within(&Default::default(), &pages, world.now, Budget::FULL).state;
    let channels = vec![(Channel::Email, 16)];
    let capacity = [NotifyInput::Capacity { process: Uuid::nil(), channels, excluded: Arc::default() }];
    // The first page is sent alone, and the others follow after its bundling window.
    let first = decide_within(&planned, &capacity, world.now, Budget::FULL).state;
    world.now = world.now.plus(Duration::from_secs(30));
    let claimed = decide_within(&first, &capacity, world.now, Budget::FULL).state;
    assert_eq!(claimed.claims.len(), 400);

    let restored = vec![NotifyInput::Incidents(Fact::EpochStarted { epoch: 1, at: world.now })];
    for (mut inputs, now) in [(Vec::new(), world.now.plus(Duration::from_secs(75))), (restored, world.now)] {
        let mut state = claimed.clone();
        while !inputs.is_empty() || state.next_due().is_some_and(|due| due <= now) {
            let decision = decide_within(&state, &std::mem::take(&mut inputs), now, small);
            assert!((1..150).contains(&decision.facts.len()), "{} facts", decision.facts.len());
            state = decision.state;
        }
        assert_eq!(state.counts.unknown, 400);
    }
}
