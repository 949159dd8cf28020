//! Tests of who a server pages from its outage buffer, and when.

use std::sync::Arc;
use std::time::Duration;

use pd_base::time::Timestamp;

use crate::command::{Operation, ServiceChange};
use crate::decide::input::Input;
use crate::decide::outage::{ALERTS_PER_SERVICE_MAX, Pager};
use crate::decide::tests::script::run;
use crate::decide::tests::world::{START, World};
use crate::event::EventAction;
use crate::evolve::snapshot;
use crate::incident::NotifyOutcome;
use crate::incident::outage_page::{OutagePage, PageItem};
use crate::service::UrgencyRule;
use crate::user::Urgency;

const DELAY: Duration = Duration::from_secs(10);

/// A server during an outage. Service `web` pages `ann`, and `bob` after 30 minutes.
struct Outage {
    world: World,
    pager: Pager,
    buffer: Vec<Input>,
    recorded: Vec<(OutagePage, Vec<PageItem>)>,
    /// Name of the user whose messages fail.
    unreachable: &'static str,
}

impl Outage {
    fn new(world: World) -> Self {
        let pager = Pager::new(Arc::new(world.state.clone()), DELAY);
        Self { world, pager, buffer: Vec::new(), recorded: Vec::new(), unreachable: "" }
    }

    fn send(&mut self, action: EventAction, key: &str) {
        let input = self.world.event(action, key, 1, Duration::ZERO);
        self.pager.add(self.buffer.len() as u64, &input, self.world.now);
        self.buffer.push(input);
    }

    fn trigger(&mut self, key: &str) {
        self.send(EventAction::Trigger, key);
    }

    /// Simulates a restart, which resumes from the saved configuration and the buffer on disk.
    fn restart(&mut self) {
        let saved = snapshot::restore(snapshot::configuration_records(&self.world.state));
        self.pager = Pager::new(Arc::new(saved), DELAY);
        for (page, items) in &self.recorded {
            self.pager.record(page, items);
        }
        for (position, input) in (0..).zip(&self.buffer) {
            self.pager.add(position, input, self.world.now);
        }
    }

    /// Advances the clock to `second` seconds after the start. Returns the pages sent along the way, such as
    /// `10s ann: a, b`.
    fn pages_until(&mut self, second: u64) -> Vec<String> {
        let mut pages = Vec::new();
        while self.world.now < at(second) {
            self.world.now = self.world.now.plus(Duration::from_secs(1));
            for bundle in self.pager.take_due(self.world.now) {
                let name = self.world.name(bundle.user).to_owned();
                let mut titles: Vec<_> =
                    bundle.alerts.iter().map(|alert| alert.title.replace(" is broken", "")).collect();
                titles.sort();
                pages.push(format!(
                    "{}s {name}: {}",
                    self.world.now.since(START).as_secs(),
                    titles.join(", ")
                ));
                let outcome = if name == self.unreachable {
                    NotifyOutcome::Failed { reason: "no such address".into() }
                } else {
                    NotifyOutcome::Sent { receipt: "ok".into() }
                };
                let page = OutagePage {
                    node: "one".into(),
                    sent_at: self.world.now,
                    user: bundle.user,
                    channel: bundle.contact.channel,
                    contact_method: bundle.contact.id,
                    outcome,
                };
                self.pager.record(&page, &bundle.items);
                self.recorded.push((page, bundle.items));
            }
        }
        pages
    }
}

fn at(second: u64) -> Timestamp {
    START.plus(Duration::from_secs(second))
}

const NONE: [&str; 0] = [];

#[test]
fn outage_pages_are_the_same_with_and_without_restart() {
    for restarts in [false, true] {
        let mut outage = Outage::new(World::new());
        outage.trigger("a");
        outage.trigger("blip");
        assert_eq!(outage.pages_until(5), NONE);
        outage.send(EventAction::Resolve, "blip");
        outage.trigger("b");
        assert_eq!(outage.pages_until(12), ["10s ann: a, b"]);
        outage.trigger("a");
        outage.trigger("c");
        if restarts {
            outage.restart();
        }
        assert_eq!(outage.pages_until(60), ["40s ann: c"]);
        outage.send(EventAction::Resolve, "b");
        assert_eq!(outage.pages_until(7200), ["1800s bob: a", "1830s bob: c"]);
    }
}

#[test]
fn alert_that_refires_after_resolve_gets_new_outage_page() {
    let mut outage = Outage::new(World::new());
    outage.trigger("a");
    assert_eq!(outage.pages_until(100), ["10s ann: a"]);
    outage.send(EventAction::Resolve, "a");
    outage.trigger("a");
    outage.restart();
    assert_eq!(outage.pages_until(200), ["110s ann: a"]);
}

#[test]
fn unreachable_level_is_skipped_immediately() {
    let mut outage = Outage { unreachable: "ann", ..Outage::new(World::new()) };
    outage.trigger("a");
    assert_eq!(outage.pages_until(100), ["10s ann: a", "11s bob: a"]);
    outage.restart();
    assert_eq!(outage.pages_until(200), NONE);
}

#[test]
fn maintenance_windows_and_low_urgency_prevent_outage_pages() {
    let mut outage = Outage::new(run("window 10m 30m; 15m").0);
    outage.trigger("a");
    assert_eq!(outage.pages_until(1900), ["1800s ann: a"]);

    let mut world = World::new();
    let change =
        ServiceChange { urgency_rule: Some(UrgencyRule::Constant(Urgency::Low)), ..ServiceChange::default() };
    world.accepts(None, Operation::UpdateService { id: world.service, change: Box::new(change) });
    let mut outage = Outage::new(world);
    outage.trigger("a");
    assert_eq!((outage.pages_until(4000).len(), outage.pager.alerts().len()), (0, 1));
}

#[test]
fn buffered_trigger_for_open_incident_sends_a_page_or_reminder() {
    let mut outage =
        Outage::new(run("0m trigger acked; 0m trigger unsent; 0m trigger quiet; 1m ack acked").0);
    outage.trigger("acked");
    outage.trigger("unsent");
    assert_eq!(outage.pages_until(1900), ["70s ann: unsent", "360s ann: acked", "1800s bob: unsent"]);
}

#[test]
fn replayed_alerts_get_no_outage_page() {
    let mut outage = Outage::new(World::new());
    outage.trigger("replayed");
    outage.trigger("waiting");
    outage.pager.hand_over(1);
    assert_eq!(outage.pages_until(100), ["10s ann: waiting"]);
}

#[test]
fn outage_pages_are_throttled_once_hourly_limit_is_reached() {
    let mut outage = Outage::new(World::new());
    let mut pages = Vec::new();
    for second in (10..=900).step_by(10) {
        outage.trigger(&format!("alert {second}"));
        pages.extend(outage.pages_until(second));
    }
    let times: Vec<_> = pages.iter().map(|page| page.split_once('s').unwrap().0).collect();
    assert_eq!(times.join(" "), "10 40 70 100 130 160 190 220 250 280 580 880");
}

#[test]
fn alert_storm_is_capped_per_service() {
    let mut outage = Outage::new(World::new());
    for number in 0..ALERTS_PER_SERVICE_MAX + 3 {
        outage.trigger(&format!("alert {number}"));
    }
    assert_eq!((outage.pager.alerts().len(), outage.pager.skipped()), (ALERTS_PER_SERVICE_MAX, 3));
    assert_eq!(outage.pages_until(10).len(), 1);
}
