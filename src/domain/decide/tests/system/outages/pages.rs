//! Work that is in progress when the database fails.

use std::sync::Arc;
use std::time::Duration;

use super::{LIVE_INTAKE, Outage};
use crate::decide::outage::{LocalState, SyncPoint};
use crate::event::EventAction;
use crate::evolve::snapshot;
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

        let later = at.plus(Duration::from_secs(1));
        let mut peer =
            LocalState::new(Arc::clone(&local.incidents), Arc::default(), local.synced).detach("b", later, 0);
        for change in local.settle_reached_pages(later).changes {
            peer = peer.merge(&change, later).state;
        }
        assert_eq!(peer.resume_pages(later).state.notify.pages.len(), usize::from(!reached), "on a peer");
    }
}

#[test]
fn escalation_that_only_the_notify_stage_had_read_pages_once() {
    let mut outage = Outage::new();
    let before = trigger(&mut outage);
    let now = outage.world.now.plus(Duration::from_mins(30));
    let escalated = before.decide(&[], &[], now, true).state;
    assert!(escalated.notify.pages.len() > before.notify.pages.len());

    let known = LocalState::new(before.incidents, Arc::clone(&escalated.notify), before.synced);
    let local = known.detach("a", now, 0).decide(&[], &[], now, true).state;
    assert_eq!(local.notify.pages.len(), escalated.notify.pages.len());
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

#[test]
fn restarted_servers_agree_on_the_later_saved_incidents() {
    let mut outage = Outage::new();
    let began = outage.world.now;
    outage.run("db trigger x; db trigger y; cut a; db ack x; db close y; db trigger z; cut b");
    let configuration = snapshot::restore(snapshot::configuration_records(&outage.world.state));
    let empty = LocalState::new(Arc::new(configuration), Arc::default(), SyncPoint::default());
    for order in [["a", "b"], ["b", "a"]] {
        let mut restarted = empty.detach("a", outage.world.now, 0);
        for change in order.iter().flat_map(|node| outage.servers[node].state.work_in_progress(began)) {
            restarted = restarted.merge(&change, outage.world.now).state;
        }
        let statuses = restarted.incidents.incidents.values().map(|incident| incident.status.as_str());
        assert_eq!(Vec::from_iter(statuses), ["acknowledged", "resolved", "triggered"]);
    }
}
