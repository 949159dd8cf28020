//! A page that is between the two stages when the database fails.

use std::sync::Arc;

use super::Outage;
use crate::decide::outage::{LocalState, SyncPoint};
use crate::id::IncidentNumber;

#[test]
fn copy_that_lacks_a_pending_page_does_not_cancel_it() {
    let mut outage = Outage::new();
    let world = &mut outage.world;
    let trigger = world.event("trigger".parse().unwrap(), "disk", 1, std::time::Duration::ZERO);
    let database = LocalState::new(Arc::new(world.state.clone()), Arc::default(), SyncPoint::default());
    let database = database.decide(&[trigger], &[], world.now, true).state;
    world.state = database.incidents.as_ref().clone();
    outage.run("cut a; a note");

    let number = IncidentNumber::new(1);
    let copy = outage.servers["a"].state.copy_of(number).unwrap();
    let merged = database.merge(&copy, outage.world.now).state;
    assert_eq!(merged.notify.pages_of(Some(number)).count(), 1);
}
