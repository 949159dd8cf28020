//! Tests automatic certificates against Pebble, a real ACME server. See `docs/design/testing.md` for the
//! prerequisites.
#![allow(clippy::unwrap_used, reason = "tests")]

use std::net::TcpListener;
use std::process::{Command, Stdio};
use std::time::Duration;

use pd_kit::office::{LIMIT, assert_contains_all};
use pd_kit::production::{Running, own_incident, write_certificate};
use pd_kit::rig::Rig;
use serde_json::json;

const YEAR: Duration = Duration::from_secs(365 * 24 * 3600);

fn free_ports<const N: usize>() -> [u16; N] {
    [(); N]
        .map(|()| TcpListener::bind("127.0.0.1:0").unwrap())
        .map(|socket| socket.local_addr().unwrap().port())
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "macOS ignores SSL_CERT_FILE")]
fn certificate_is_issued_persisted_and_renewed() {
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
    // By default, Pebble randomly rejects some nonces and skips some validations.
    command.envs([("PEBBLE_VA_NOSLEEP", "1"), ("PEBBLE_WFE_NONCEREJECT", "0"), ("PEBBLE_AUTHZREUSE", "0")]);
    let _pebble = Running(command.spawn().expect("`pebble` must be installed: see docs/design/testing.md"));
    let fetch_root = format!(
        "curl -sSf --noproxy '*' --cacert cert.pem https://127.0.0.1:{management}/roots/0 > root.pem"
    );
    rig.wait_until("Pebble responds", LIMIT, || rig.shell(&fetch_root).status.success());
    rig.set_env("SSL_CERT_FILE", "cert.pem");
    rig.control_clock();
    let configure = |rig: &mut Rig, port: u16| {
        let tls = format!("acme = 'https://127.0.0.1:{directory}/dir'\nlisten = '127.0.0.1:{port}'");
        rig.configure(&format!(
            "public_url = 'https://localhost:{https}'\n[tls]\n{tls}\n[watch]\nresolve_after = '3s'"
        ));
    };
    let served_certificate = |rig: &Rig| {
        let get = format!(
            "curl -sSf --noproxy '*' --cacert root.pem -w '%{{certs}}' https://localhost:{https}/health"
        );
        Some(rig.shell(&get)).filter(|output| output.status.success()).map(|output| output.stdout)
    };

    // Listen on the wrong port, so that the certificate authority cannot reach the server.
    configure(&mut rig, 0);
    rig.up();
    assert_contains_all(&own_incident(&rig, "triggered", "no TLS certificate for localhost"), &["connect"]);
    configure(&mut rig, https);
    rig.restart();
    rig.wait_until("HTTPS works", LIMIT, || served_certificate(&rig).is_some());
    let first = served_certificate(&rig);
    own_incident(&rig, "resolved", "no TLS certificate");
    rig.restart();
    assert_eq!(
        served_certificate(&rig),
        first,
        "a restart should reuse the certificate instead of ordering a new one"
    );

    // Pebble's certificates are valid for five years.
    rig.advance_clock(4 * YEAR);
    rig.wait_until("the certificate is renewed", LIMIT, || {
        served_certificate(&rig).is_some_and(|now| Some(now) != first)
    });
}
