//! Tests sign-in behind a real nginx that terminates TLS and sets no forwarding headers.

use std::net::{TcpListener, TcpStream};
use std::process::{Child, Command};

use pd_kit::certificate_authority::Authority;
use pd_kit::office::{LIMIT, Office, office, status};
use pd_kit::rig::chromium::Chromium;
use serde_json::json;
use tempfile::TempDir;

use crate::submit;

struct Nginx {
    process: Child,
    url: String,
    _directory: TempDir,
}

impl Nginx {
    fn start(office: &Office) -> Self {
        let directory = TempDir::new().unwrap();
        let address = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
        let (certificate, key) = Authority::generate().sign("127.0.0.1");
        let temp_paths =
            ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(|name| format!("{name}_temp_path tmp;"));
        let config = format!(
            "daemon off; master_process off; pid nginx.pid; events {{}}
            http {{ access_log off; {} server {{
                listen {address} ssl; ssl_certificate cert.pem; ssl_certificate_key key.pem;
                location / {{ proxy_pass {}; }}
            }} }}",
            temp_paths.join(" "),
            office.rig.url()
        );
        for (name, content) in [("cert.pem", certificate), ("key.pem", key), ("nginx.conf", config)] {
            std::fs::write(directory.path().join(name), content).unwrap();
        }
        // Debian installs nginx in a directory that is only on root's `PATH`.
        let program = if std::fs::exists("/usr/sbin/nginx").unwrap() { "/usr/sbin/nginx" } else { "nginx" };
        let process = Command::new(program)
            .args(["-e", "stderr", "-c", "nginx.conf", "-p"])
            .arg(directory.path())
            .spawn()
            .expect("`nginx` must be installed: see docs/design/testing.md");
        office.rig.wait_until("nginx is listening", LIMIT, || TcpStream::connect(address).is_ok());
        Self { process, url: format!("https://{address}"), _directory: directory }
    }
}

impl Drop for Nginx {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

#[test]
fn user_can_sign_in_behind_proxy_that_omits_forwarded_headers() {
    let browser = &mut Chromium::start();
    let office = office();
    let nginx = Nginx::start(&office);
    browser.call("Security.setIgnoreCertificateErrors", json!({"ignore": true}));
    office.trigger("shop", "disk full");

    browser.open(&nginx.url);
    browser.fill("email", "bob@example.org");
    submit(browser, "Send code by email", "set `public_url`");
    let email = office.wait_for_email("bob", "Sign in to pd with");
    browser.fill("code", email.lines().next().unwrap().rsplit(' ').next().unwrap());
    submit(browser, "Sign in", "disk full");
    submit(browser, "Acknowledge", "Acknowledged #1.");
    assert_eq!(status(&office, 1), "acknowledged");
    assert_eq!(browser.evaluate("location.origin"), nginx.url);
    let cookie = browser.call("Network.getCookies", json!({}))["cookies"][0].take();
    assert_eq!((&cookie["name"], &cookie["secure"]), (&json!("__Host-pd"), &json!(true)));

    browser.open(&format!("{}/app/me", nginx.url));
    submit(browser, "Sign out", "Get a code");
    assert_eq!(browser.call("Network.getCookies", json!({}))["cookies"], json!([]));
}
