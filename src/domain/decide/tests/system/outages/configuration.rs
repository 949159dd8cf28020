//! A server that is cut off while the configuration changes.

use super::Outage;
use crate::command::{Operation, ServiceChange};

#[test]
fn servers_agree_on_the_later_configuration() {
    let mut outage = Outage::new();
    outage.change_service(ServiceChange { disabled: Some(true), ..ServiceChange::default() });
    outage.run("cut a");
    outage.change_service(ServiceChange { disabled: Some(false), ..ServiceChange::default() });
    outage.run("cut b; a tells b; b tells a; a tells b; a trigger x; b trigger y; a recover; b recover");
    assert_eq!(outage.incidents(), "#101 level 1 x1, #102 level 1 x1");
}

#[test]
fn server_stops_paging_for_a_service_that_was_deleted() {
    let mut outage = Outage::new();
    outage.run("db trigger; cut a");
    outage.world.accepts(None, Operation::DeleteService { id: outage.world.service });
    outage.run("cut b; b tells a");
    assert!(outage.servers["a"].state.incidents.incidents.is_empty());
}
