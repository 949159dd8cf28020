//! Tests what happens when a TLS certificate expires.

use pd_kit::office::assert_contains_all;
use pd_kit::production::{own_incident, write_certificate};
use pd_kit::rig::Rig;
use pd_kit::rig::system::SECOND_LOOPBACK;
use rustix::process::Signal;

use crate::support::shell::run;

#[test]
fn incident_stays_open_until_expired_certificate_is_replaced() {
    let mut rig = Rig::prepare(&format!(
        "[tls]\ncert = 'cert.pem'\nkey = 'key.pem'\nlisten = '{SECOND_LOOPBACK}:0'\n[watch]\nresolve_after = '3s'"
    ));
    write_certificate(&rig, 2020);
    rig.up();
    own_incident(&rig, "triggered", "TLS certificate cert.pem expired at 2020-01-01");
    assert_contains_all(
        &run(&rig, "pd api GET /metrics"),
        &["pd_certificate_expiry_timestamp_seconds 1577836800"],
    );
    write_certificate(&rig, 4000);
    rig.signal(Signal::HUP);
    own_incident(&rig, "resolved", "TLS certificate cert.pem");
}
