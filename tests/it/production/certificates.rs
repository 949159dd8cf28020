//! Certificates: from pebble, a real ACME authority, and one that ends.
#![allow(clippy::print_stderr, reason = "a test that is left out says so")]

use std::net::TcpListener;
use std::process::{Command, Stdio};
use std::time::Duration;

use pd_kit::rig::Rig;
use pd_kit::rig::system::SECOND_LOOPBACK;
use rustix::process::Signal;
use serde_json::json;

use super::{LIMIT, has, own_incident, run};

const YEAR: Duration = Duration::from_secs(365 * 24 * 3600);

fn free_ports<const N: usize>() -> [u16; N] {
    [(); N]
        .map(|()| TcpListener::bind("127.0.0.1:0").unwrap())
        .map(|socket| socket.local_addr().unwrap().port())
}

pub(super) fn write_certificate(rig: &Rig, last_year: i32) {
    let mut params = rcgen::CertificateParams::new(["127.0.0.1".to_owned()]).unwrap();
    params.not_after = rcgen::date_time_ymd(last_year, 1, 1);
    let key = rcgen::KeyPair::generate().unwrap();
    std::fs::write(rig.home().join("cert.pem"), params.self_signed(&key).unwrap().pem()).unwrap();
    std::fs::write(rig.home().join("key.pem"), key.serialize_pem()).unwrap();
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "macOS ignores SSL_CERT_FILE")]
fn a_certificate_comes_by_itself_is_kept_and_is_renewed() {
    let mut rig = Rig::prepare("");
    let [directory, management, https, closed] = free_ports();
    write_certificate(&rig, 4000);
    let settings = json!({"pebble": {
        "listenAddress": format!("127.0.0.1:{directory}"), "managementListenAddress": format!("127.0.0.1:{management}"),
        "certificate": "cert.pem", "privateKey": "key.pem", "httpPort": closed, "tlsPort": https,
    }});
    std::fs::write(rig.home().join("pebble.json"), settings.to_string()).unwrap();
    let mut command = Command::new("pebble");
    command.args(["-config", "pebble.json"]).current_dir(rig.home()).stdout(Stdio::null());
    // It would refuse some nonces, and skip some checks, at random.
    command.envs([("PEBBLE_VA_NOSLEEP", "1"), ("PEBBLE_WFE_NONCEREJECT", "0"), ("PEBBLE_AUTHZREUSE", "0")]);
    let Ok(_pebble) = command.spawn().map(super::Running) else {
        assert!(std::env::var_os("CI").is_none(), "pebble is missing");
        return eprintln!("the test of ACME is left out: install pebble");
    };
    let fetch_root = format!(
        "curl -sSf --noproxy '*' --cacert cert.pem https://127.0.0.1:{management}/roots/0 > root.pem"
    );
    rig.wait_until("pebble answers", LIMIT, || rig.shell(&fetch_root).status.success());
    rig.set_env("SSL_CERT_FILE", "cert.pem");
    rig.control_clock();
    let configure = |rig: &mut Rig, port: u16| {
        let tls = format!("acme = 'https://127.0.0.1:{directory}/dir'\nlisten = '127.0.0.1:{port}'");
        rig.configure(&format!(
            "public_url = 'https://localhost:{https}'\n[tls]\n{tls}\n[watch]\nresolve_after = '3s'"
        ));
    };
    let served = |rig: &Rig| {
        let get = format!(
            "curl -sSf --noproxy '*' --cacert root.pem -w '%{{certs}}' https://localhost:{https}/health"
        );
        Some(rig.shell(&get)).filter(|output| output.status.success()).map(|output| output.stdout)
    };

    // The authority does not reach the server.
    configure(&mut rig, 0);
    rig.up();
    has(&own_incident(&rig, "triggered", "there is no certificate for localhost"), &["connect"]);
    configure(&mut rig, https);
    rig.restart();
    rig.wait_until("HTTPS works", LIMIT, || served(&rig).is_some());
    let first = served(&rig);
    own_incident(&rig, "resolved", "there is no certificate");
    rig.restart();
    assert_eq!(served(&rig), first, "a start has ordered another one");

    // Those of pebble last five years.
    rig.advance_clock(4 * YEAR);
    rig.wait_until("it is renewed", LIMIT, || served(&rig).is_some_and(|now| Some(now) != first));
}

#[test]
fn a_certificate_that_has_ended_is_an_incident_until_a_new_one_is_read() {
    let mut rig = Rig::prepare(&format!(
        "[tls]\ncert = 'cert.pem'\nkey = 'key.pem'\nlisten = '{SECOND_LOOPBACK}:0'\n[watch]\nresolve_after = '3s'"
    ));
    write_certificate(&rig, 2020);
    rig.up();
    own_incident(&rig, "triggered", "the certificate cert.pem has ended at 2020-01-01");
    has(&run(&rig, "pd api GET /metrics"), &["pd_certificate_expiry_timestamp_seconds{} 1577836800"]);
    write_certificate(&rig, 4000);
    rig.signal(Signal::HUP);
    own_incident(&rig, "resolved", "the certificate cert.pem");
}
