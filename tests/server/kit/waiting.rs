//! Tests of the rig that need no server.

use std::time::Duration;

use pd_kit::rig::poll;

#[test]
fn poll_retries_until_condition_holds_or_timeout_expires() {
    let mut attempts = 0;
    assert!(poll(Duration::from_secs(60), || {
        attempts += 1;
        attempts == 3
    }));
    assert_eq!(attempts, 3);
    assert!(!poll(Duration::from_millis(30), || false));
}
