//! Helpers for testing a production setup: certificates, self-monitoring incidents, and companion processes.

use crate::office::LIMIT;
use crate::rig::Rig;

/// A child process that is killed on drop.
pub struct Running(pub std::process::Child);

impl Drop for Running {
    fn drop(&mut self) {
        let _ = (self.0.kill(), self.0.wait());
    }
}

/// Waits until the `pd` service has an incident with the given status and a title that contains `part`. Returns the
/// full title.
pub fn own_incident(rig: &Rig, status: &str, part: &str) -> String {
    let mut found = None;
    rig.wait_until(&format!("an incident with {part:?} is {status}"), LIMIT, || {
        let incidents = rig.list(&format!("/incidents?statuses[]={status}&date_range=all"), "incidents");
        let mut titles = incidents
            .iter()
            .filter(|incident| incident["service"]["summary"] == "pd")
            .map(|incident| incident["title"].to_string());
        found = titles.find(|title| title.contains(part));
        found.is_some()
    });
    found.unwrap()
}

/// Writes a self-signed `cert.pem` and its `key.pem` into the home directory. The certificate expires on January 1
/// of `last_year`.
pub fn write_certificate(rig: &Rig, last_year: i32) {
    let mut params = rcgen::CertificateParams::new(["127.0.0.1".to_owned()]).unwrap();
    params.not_after = rcgen::date_time_ymd(last_year, 1, 1);
    let key = rcgen::KeyPair::generate().unwrap();
    std::fs::write(rig.home().join("cert.pem"), params.self_signed(&key).unwrap().pem()).unwrap();
    std::fs::write(rig.home().join("key.pem"), key.serialize_pem()).unwrap();
}
