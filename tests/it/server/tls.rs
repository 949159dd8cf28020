//! HTTPS, including replacing the certificate while the server is running.

use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::{Child, Stdio};
use std::sync::{Arc, Mutex};

use pd_kit::rig::{Rig, poll};
use reqwest::Certificate;

use crate::support::fixture::SOON;

/// A server process that is killed on drop.
struct Server(Child);

impl Drop for Server {
    fn drop(&mut self) {
        // Both calls fail only if the process has already exited.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Writes a self-signed certificate and returns it.
fn write_certificate(folder: &Path) -> String {
    let certified =
        rcgen::generate_simple_self_signed(["127.0.0.1".to_owned(), "localhost".to_owned()]).unwrap();
    std::fs::write(folder.join("key.pem"), certified.signing_key.serialize_pem()).unwrap();
    std::fs::write(folder.join("cert.pem"), certified.cert.pem()).unwrap();
    certified.cert.pem()
}

/// Returns whether a client that trusts only this certificate gets a response.
fn accepts_certificate(url: &str, certificate: &str) -> bool {
    let certificate = Certificate::from_pem(certificate.as_bytes()).unwrap();
    let client = reqwest::Client::builder().tls_certs_only([certificate]).no_proxy().build().unwrap();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(async {
        let response = client.get(format!("{url}/health")).send().await;
        response.is_ok_and(|response| response.status() == 200 && response.version() == http::Version::HTTP_2)
    })
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "macOS ignores SSL_CERT_FILE")]
fn certificate_is_reloaded_on_sighup() {
    // The crypto provider can only be installed once per process, and another test may have done so already.
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let rig = Rig::prepare("");
    let first = write_certificate(rig.home());
    let config = rig.home().join("pd.toml");
    std::fs::write(&config, "[tls]\ncert = \"cert.pem\"\nkey = \"key.pem\"\n").unwrap();
    let mut command = rig.command();
    command.arg("serve").arg("--data").arg(rig.data()).arg("--config").arg(&config);
    command
        .args(["--listen", "127.0.0.1:0"])
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let mut server = Server(command.spawn().unwrap());
    let log = Arc::new(Mutex::new(String::new()));
    let streams: [Box<dyn std::io::Read + Send>; 2] =
        [Box::new(server.0.stdout.take().unwrap()), Box::new(server.0.stderr.take().unwrap())];
    for stream in streams {
        let log = Arc::clone(&log);
        std::thread::spawn(move || {
            for line in BufReader::new(stream).lines().map_while(Result::ok) {
                log.lock().unwrap().push_str(&format!("{line}\n"));
            }
        });
    }
    let read_log = || log.lock().unwrap().clone();
    assert!(poll(SOON, || read_log().contains("listening on https://")), "{}", read_log());
    let text = read_log();
    let at = text.find("https://").unwrap();
    let url = text[at..].split_whitespace().next().unwrap();
    assert!(poll(SOON, || accepts_certificate(url, &first)), "{}", read_log());

    let process = rustix::process::Pid::from_raw(i32::try_from(server.0.id()).unwrap()).unwrap();
    let reload = || rustix::process::kill_process(process, rustix::process::Signal::HUP).unwrap();
    let second = write_certificate(rig.home());
    assert!(accepts_certificate(url, &first), "the old certificate should be served until a reload");
    reload();
    assert!(poll(SOON, || accepts_certificate(url, &second)), "{}", read_log());
    assert!(!accepts_certificate(url, &first));

    // A client that does not trust the certificate gets an error that explains the cause and how to fix it.
    let status = |trusted: Option<&str>| {
        let mut command = rig.command();
        command.args(["status", "--retry", "0s", "--url", url]);
        if let Some(file) = trusted {
            command.env("SSL_CERT_FILE", rig.home().join(file));
        }
        let output = command.output().unwrap();
        (output.status.code(), String::from_utf8(output.stderr).unwrap())
    };
    let (code, stderr) = status(None);
    assert_eq!(code, Some(6), "{stderr}");
    assert!(stderr.contains("self-signed") && stderr.contains("set SSL_CERT_FILE"), "{stderr}");
    // Once the client trusts the certificate, it reaches the server, which then requires a token.
    assert_eq!(status(Some("cert.pem")).0, Some(4));
    let mut authority = rcgen::CertificateParams::new(["127.0.0.1".to_owned()]).unwrap();
    authority.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
    let key = rcgen::KeyPair::generate().unwrap();
    std::fs::write(rig.home().join("cert.pem"), authority.self_signed(&key).unwrap().pem()).unwrap();
    std::fs::write(rig.home().join("key.pem"), key.serialize_pem()).unwrap();
    reload();
    let mut stderr = String::new();
    let reported = poll(SOON, || {
        stderr = status(Some("cert.pem")).1;
        stderr.contains("self-signed CA certificate cannot be used")
    });
    assert!(reported && stderr.contains("CA:FALSE` and `-addext subjectAltName=IP:127.0.0.1`"), "{stderr}");
    let second = write_certificate(rig.home());
    reload();
    assert!(poll(SOON, || accepts_certificate(url, &second)), "{}", read_log());

    // An invalid certificate is rejected, the reason is logged, and the current certificate stays in use.
    std::fs::write(rig.home().join("cert.pem"), "no certificate").unwrap();
    reload();
    assert!(poll(SOON, || read_log().contains("cannot reload the certificate")), "{}", read_log());
    assert!(read_log().contains("cannot read certificates from PEM file"), "{}", read_log());
    assert!(accepts_certificate(url, &second));
    // The port does not accept plain HTTP.
    let mut plain =
        crate::support::raw_connection::RawConnection::open(url.strip_prefix("https://").unwrap());
    plain.send("GET /health HTTP/1.1\r\nhost: pd\r\n\r\n");
    assert_eq!(crate::support::raw_connection::status(&plain.read_all()), None);
}
