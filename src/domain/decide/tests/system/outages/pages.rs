//! A page that is between the two stages when the database fails.

use std::sync::Arc;
use std::time::Duration;

use super::{LIVE_INTAKE, Outage};
use crate::decide::outage::{LocalState, SyncPoint};
use crate::event::EventAction;
use crate::id::IncidentNumber;
use crate::incident::CancelReason;
use crate::notify::state::Page;
use crate::notify::{Fact, evolve};

/// Opens an incident, and returns the states of both stages.
fn trigger(outage: &mut Outage) -> LocalState {
    let world = &mut outage.world;
    let trigger = world.event(EventAction::Trigger, "disk", LIVE_INTAKE, Duration::ZERO);
    let before = LocalState::new(Arc::new(world.state.clone()), Arc::default(), SyncPoint::default());
    let after = before.decide(&[trigger], &[], world.now, true).state;
    world.state = after.incidents.as_ref().clone();
    after
}

#[test]
fn page_whose_result_was_not_read_is_repeated_only_if_it_reached_nobody() {
    for reached in [false, true] {
        let mut outage = Outage::new();
        let mut local = trigger(&mut outage);
        let at = outage.world.now;
        let notify = Arc::make_mut(&mut local.notify);
        notify.format = outage.world.state.format;
        let (id, page) = notify.pages.get_min().cloned().unwrap();
        let Page { number, purpose, recipient, .. } = *page;
        Arc::make_mut(&mut notify.pages[&id]).reached = reached;
        let ids = page.open_ids(id).collect();
        evolve(
            notify,
            &Fact::NotificationsCancelled { ids, number, recipient, reason: CancelReason::Resolved, at },
        );
        evolve(notify, &Fact::PageSettled { number, page: id, reached, unknown: false, purpose, at });
        assert!(notify.pages.is_empty());

        assert_eq!(local.resume_pages(at).state.notify.pages.len(), usize::from(!reached));
    }
}

#[test]
fn copy_that_lacks_a_pending_page_does_not_cancel_it() {
    let mut outage = Outage::new();
    let database = trigger(&mut outage);
    outage.run("cut a; a note");

    let number = IncidentNumber::new(1);
    let copy = outage.servers["a"].state.copy_of(number).unwrap();
    let merged = database.merge(&copy, outage.world.now).state;
    assert_eq!(merged.notify.pages_of(Some(number)).count(), 1);
}
