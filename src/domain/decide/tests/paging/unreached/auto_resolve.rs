//! Tests that auto-resolve does not close an incident before anyone has been reached.

use std::time::Duration;

use super::{Installation, unavailable};
use crate::command::{Operation, ServiceChange};
use crate::notify::input::AttemptOutcome;

fn set_timeout(pd: &mut Installation, timeout: Duration) {
    let change =
        Box::new(ServiceChange { auto_resolve_timeout: Some(Some(timeout)), ..ServiceChange::default() });
    pd.submit(Operation::UpdateService { id: pd.world.service, change });
}

#[test]
fn auto_resolve_waits_until_someone_is_reached() {
    let mut pd = Installation::with_outage(unavailable());
    set_timeout(&mut pd, Duration::from_mins(2));
    pd.trigger(0..1);
    pd.wait(560);
    assert_eq!(pd.unreached(), 1);
    pd.recover();
    pd.wait(110);
    assert_eq!(pd.delivered, ["ann"]);
    assert!(
        pd.first_incident().is_open(),
        "the auto-resolve timeout should start only when the responder is reached"
    );
    pd.wait(40);
    assert!(!pd.first_incident().is_open());
}

#[test]
fn short_auto_resolve_timeout_does_not_cancel_a_page_that_is_being_retried() {
    let mut pd = Installation::with_outage(AttemptOutcome::Retry { after: None, reason: "HTTP 503".into() });
    set_timeout(&mut pd, Duration::from_secs(3));
    pd.trigger(0..1);
    pd.wait(5);
    pd.recover();
    pd.wait(120);
    assert!(!pd.delivered.is_empty() && !pd.first_incident().is_open());
}
