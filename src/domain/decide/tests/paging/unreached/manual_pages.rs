//! Tests that a retried manual page still goes to the person that it names.

use super::{Installation, unavailable};
use crate::command::{NewIncident, Operation};

fn page_cid_during_outage() -> Installation {
    let mut pd = Installation::with_outage(unavailable());
    let page = NewIncident {
        title: "call me".into(),
        service: pd.world.service,
        urgency: None,
        priority: None,
        details: None,
        incident_key: None,
        assignees: vec![pd.world.user("cid")],
        policy: None,
        conference_bridge: None,
    };
    pd.submit(Operation::SendPage(Box::new(page)));
    pd.wait(600);
    assert_eq!(pd.unreached(), 1);
    pd
}

#[test]
fn retry_pages_the_named_user_along_with_level_1() {
    let mut pd = page_cid_during_outage();
    pd.recover();
    pd.wait(30);
    assert!(pd.delivered.contains(&"cid".to_owned()), "{:?}", pd.delivered);
    let assignees = pd.first_incident().assignments.iter().map(|assignment| pd.world.name(assignment.user));
    assert_eq!(Vec::from_iter(assignees), ["ann", "cid"]);
}

#[test]
fn retry_skips_a_named_user_who_was_deleted() {
    let mut pd = page_cid_during_outage();
    while !pd.first_incident().is_unreached() {
        pd.wait(1);
    }
    let cid = pd.world.user("cid");
    pd.world.accepts(Some("eve"), Operation::DeleteUser { id: cid });
    pd.recover();
    pd.wait(30);
    let assignees = pd.first_incident().assignments.iter().map(|assignment| assignment.user);
    assert_eq!(Vec::from_iter(assignees), [pd.world.user("ann")]);
}
