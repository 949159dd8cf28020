//! Helpers to start a server that is allowed to notify loopback addresses, and to wait for its incidents.

use pd_kit::rig::Rig;
use serde_json::Value;

use super::LIMIT;

pub(crate) fn start() -> Rig {
    start_with("")
}

pub(crate) fn start_with(config: &str) -> Rig {
    let allow = "allow = [\"127.0.0.0/8\"]";
    Rig::start_with(&format!("[deliver.webhook]\n{allow}\n[deliver.ntfy]\n{allow}\n{config}"))
}

pub(crate) fn incident(rig: &Rig, number: u64) -> Value {
    let path = format!("/incidents/{number}");
    rig.wait_until("the incident opens", LIMIT, || rig.get(&path).status == 200);
    rig.get(&path).json()["incident"].take()
}
