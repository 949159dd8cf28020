//! Email ingestion over SMTP and with `pd ingest mail`, and email replies to pages.

use std::io::BufReader;
use std::sync::Arc;

use pd_base::clock::{Clock as _, SystemClock};
use pd_kit::mocks::smtp::Server;
use pd_kit::rig::Rig;
use pd_kit::rig::disk_faults::DiskFaults;
use pd_kit::rig::smtp::{CONFIG, Client};

use super::{add_team, expect_incidents, expect_ingest_records, expect_output, path};
use crate::support::LIMIT;

const DB: &str = "db@pd.example.org";

fn email(id: &str, subject: &str) -> String {
    format!("From: ups@example.org\r\nMessage-ID: <{id}@ups>\r\nSubject: {subject}\r\n\r\nsee the log")
}

#[track_caller]
fn expect(code: &str, reply: String) {
    assert!(reply.starts_with(code), "not {code}: {reply}");
}

#[test]
fn emails_are_processed_exactly_once_across_restart() {
    let mut rig = Rig::start_with(CONFIG);
    rig.add_integration(&["email", "--address", DB, "--settings", &path("docs/senders/mail-rules.toml")]);
    assert!(
        !rig.pd(&["integration", "add", "default", "email", "--address", &DB.to_uppercase()])
            .status
            .success()
    );
    let joins = rig.secret_file("joins.toml", "email_incident_creation = 'only_if_no_open_incidents'");
    rig.add_integration(&["email", "--address", "any@pd.example.org", "--settings", &joins]);
    let date = jiff::Timestamp::from_millisecond(SystemClock::new().now().as_millis()).unwrap();
    let email = |id, subject| format!("Date: {}\r\n{}", date.strftime("%d %b %Y %T %z"), email(id, subject));
    let (mut client, _) = Client::connect(&rig);
    for (id, subject) in [("1", "PROBLEM: disk"), ("2", "PROBLEM: disk"), ("3", "OK: disk")] {
        expect("250", client.send("DB+tag@pd.example.org", email(id, subject)));
    }
    rig.restart();
    let (mut client, _) = Client::connect(&rig);
    expect("250", client.send(DB, email("1", "PROBLEM: disk")));
    expect("250", client.send(DB, format!("Auto-Submitted: auto-replied\r\n{}", email("4", "away"))));
    expect("250", client.send(&format!("{DB},any@pd.example.org"), email("1", "fan")));
    expect("550", client.send("somebody@example.org", "relayed"));
    expect_incidents(&rig, &["resolved PROBLEM: disk", "triggered fan"]);
    expect_output(&rig, "log 1", &["Triggered once more"]);
    expect_ingest_records(
        &rig,
        &[
            "automatic replies are ignored",
            "opened #2",
            "joined #2",
            "no integration found for address somebody@",
        ],
    );
    assert_eq!(rig.term(), Some(0));
    expect("421", client.reply());
}

#[test]
fn problem_that_returns_pages_again_if_the_device_has_a_stopped_clock() {
    let rig = Rig::start_with(CONFIG);
    rig.add_integration(&["email", "--address", DB, "--settings", &path("docs/senders/mail-rules.toml")]);
    let (mut client, _) = Client::connect(&rig);
    for status in ["PROBLEM", "OK", "PROBLEM"] {
        let message = email("fixed", &format!("{status}: disk"));
        expect("250", client.send(DB, format!("Date: Thu, 1 Jan 1970 00:00:00 +0000\r\n{message}")));
    }
    expect_incidents(&rig, &["resolved PROBLEM: disk", "triggered PROBLEM: disk"]);
}

#[test]
fn settings_that_discard_every_email_get_a_warning() {
    let rig = Rig::start_with(CONFIG);
    let warnings = |command: &[&str]| {
        let output = rig.pd(command);
        assert!(output.status.success(), "{output:?}");
        String::from_utf8_lossy(&output.stderr).into_owned()
    };
    let settings = "email_incident_creation = 'use_rules'\nemail_parsing_fallback = 'discard'";
    let discards = rig.secret_file("discards.toml", settings);
    let added = warnings(&["integration", "add", "default", "email", "--settings", &discards]);
    assert!(added.contains("no email can open an incident"), "{added}");
    let parsers = path("docs/senders/mail-rules.toml");
    assert_eq!(warnings(&["integration", "set", "default", "email", "--settings", &parsers]), "");
}

#[test]
fn international_domain_receives_email_in_its_ascii_form() {
    let rig = Rig::start_with(CONFIG);
    rig.add_integration(&["email", "--address", "alarm@bücher.example"]);
    let (mut client, _) = Client::connect(&rig);
    expect("250", client.send("alarm+ups@xn--bcher-kva.example", email("1", "on battery")));
    expect_incidents(&rig, &["triggered on battery"]);
    let same =
        rig.pd(&["integration", "add", "default", "email", "--address", "alarm@xn--bcher-kva.example"]);
    assert!(String::from_utf8_lossy(&same.stderr).contains("already used by another integration"));
}

#[test]
fn auto_replies_are_ignored_unless_integration_accepts_them() {
    let rig = Rig::start_with(CONFIG);
    rig.add_integration(&["email", "--address", DB]);
    let accepts = rig.secret_file("accepts.toml", "email_accepts = ['automatic_replies']");
    rig.add_integration(&["email", "--address", "nas@pd.example.org", "--settings", &accepts]);
    let (mut client, _) = Client::connect(&rig);
    for hour in ["03", "03", "04"] {
        let message = email("1", "Out of office hours: door opened");
        expect("250", client.send(DB, format!("Date: 5 Jan 2026 {hour}:00 +0000\r\n{message}")));
    }
    for to in [DB, "nas@pd.example.org"] {
        expect("250", client.send(to, format!("X-Autoreply: yes\r{}", email("2", "raid").replace('\n', ""))));
    }
    for line in ["MAIL FROM:<>", &format!("RCPT TO:<{DB}>"), "DATA"] {
        client.command(line);
    }
    expect(
        "250",
        client.command("From: postmaster@example.org\r\nSubject: Undeliverable\r\n\r\nno such user\r\n."),
    );
    let expected = "triggered Out of office hours: door opened";
    expect_incidents(&rig, &[expected, expected, "triggered raid"]);
    expect_ingest_records(&rig, &["automatic replies are ignored", "bounces are ignored"]);
}

#[test]
fn smtp_auth_accepts_any_credentials_but_does_not_allow_relaying() {
    let rig = Rig::start_with(CONFIG);
    rig.add_integration(&["email", "--address", DB]);
    let logins: [&[(&str, &str)]; 5] = [
        &[("AUTH PLAIN AHVwcwBzZWNyZXQ=", "235")],
        &[("AUTH PLAIN", "334 \r\n"), ("AHVwcwBzZWNyZXQ=", "235")],
        &[("auth login", "334 VXNlcm5hbWU6"), ("dXBz", "334 UGFzc3dvcmQ6"), ("c2VjcmV0", "235")],
        &[("AUTH LOGIN dXBz", "334 UGFzc3dvcmQ6"), ("c2VjcmV0", "235")],
        &[("AUTH CRAM-MD5", "504"), ("AUTH LOGIN", "334"), ("*", "501")],
    ];
    for (number, login) in logins.into_iter().enumerate() {
        let (mut client, _) = Client::connect(&rig);
        assert!(client.command("EHLO").contains("250-AUTH PLAIN LOGIN\r\n"));
        for (line, reply) in login {
            expect(reply, client.command(line));
        }
        expect("550", client.send("somebody@example.org", "relayed"));
        expect("250", client.send(DB, email(&number.to_string(), "fan")));
    }
    expect_incidents(&rig, &["triggered fan"; 5]);
}

#[test]
fn smtp_session_ending_without_an_email_is_reported() {
    let rig = Rig::start_with(CONFIG);
    rig.add_integration(&["email", "--address", DB]);
    let (mut client, _) = Client::connect(&rig);
    expect("250", client.send(DB, email("1", "fan")));
    expect("221", client.command("QUIT"));
    let recipient = format!("RCPT TO: {DB} NONSENSE");
    let sessions: [(&[&str], &str); 7] = [
        (&[], "after connecting, the client closed the connection"),
        (&["\x16\x03\x01"], "after connecting, the client used implicit TLS"),
        (&["EHLO ups", "QUIT"], "after the greeting, the client quit; if the client requires STARTTLS"),
        (&["HELO ups", "STARTTLS"], "pd responded with `502 5.5.1 STARTTLS is not offered`"),
        (
            &["AUTH LOGIN dXBz", "c2VjcmV0", "c2VjcmV0", "QUIT"],
            "after AUTH, the client quit; pd responded with `50",
        ),
        (&["MAIL FROM:<>", &recipient, "QUIT"], "after RCPT, the client quit"),
        (&["MAIL FROM:<>", &recipient, "DATA"], "after DATA, the client closed the connection"),
    ];
    for (lines, _) in sessions {
        let (mut client, _) = Client::connect(&rig);
        for line in lines {
            client.command(line);
        }
    }
    let shown =
        expect_output(&rig, "integration watch --once", &sessions.map(|(_, description)| description));
    assert_eq!(shown.matches("127.0.0.1 did not send an email").count(), sessions.len(), "{shown}");
    assert!(!shown.contains("c2VjcmV0") && !rig.output().contains("c2VjcmV0"), "{shown}");
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "the disk shims require Linux")]
fn email_that_cannot_be_stored_is_deferred() {
    let mut rig = Rig::prepare(&format!("{CONFIG}mails_per_minute = 100000"));
    let disk = DiskFaults::install(&mut rig);
    rig.up();
    rig.add_integration(&["email", "--address", DB]);
    rig.secret_file("message", &format!("Delivered-To: {DB}\n{}", email("2", "piped")));
    let pipe = |extra_args: &str| {
        rig.shell(&format!("pd ingest mail {extra_args} < message")).status.code().unwrap()
    };
    let (mut client, _) = Client::connect(&rig);
    rig.wait_until_idle();
    disk.read_only();
    expect("451", client.send(DB, email("1", "sent")));
    assert_eq!(pipe("--retry 1s"), 75);
    disk.recover();
    rig.wait_until("it is accepted", LIMIT, || {
        Client::connect(&rig).0.send(DB, email("1", "sent")).starts_with("250")
    });
    assert_eq!([pipe(""), pipe(""), pipe("--to other@example.org"), pipe("--context none")], [0, 0, 65, 75]);
    expect_incidents(&rig, &["triggered sent", "triggered piped"]);
}

#[test]
fn smtp_limits_are_enforced_and_smuggling_is_rejected() {
    let rig = Rig::start_with(&format!("{CONFIG}size = '1MiB'\nconnections = 4\nmails_per_minute = 5"));
    rig.add_integration(&["email", "--address", DB]);
    let (mut client, _) = Client::connect(&rig);
    let (mut smuggler, _) = Client::connect(&rig);
    expect("421", Client::connect(&rig).1);
    expect("503", client.command(format!("RCPT TO:<{DB}>")));
    expect("552", client.command("MAIL FROM:<a@example.org> SIZE=2000000"));
    expect("250", client.command("MAIL FROM: root@(none)"));
    expect("554", client.command("DATA"));
    expect("552", client.send(DB, "x".repeat(2 << 20)));
    for line in ["MAIL FROM:<>", &format!("RCPT TO:<{DB}>"), "DATA"] {
        smuggler.command(line);
    }
    expect("554", smuggler.command(format!("one\n.\r\nMAIL FROM:<>\r\nRCPT TO:<{DB}>\r\nDATA\r\ntwo\r\n.")));
    assert_eq!(smuggler.reply(), "");
    // Send more than twice the per-minute limit, because the rate limit window may reset partway through.
    assert!((0..11).any(|_| client.send(DB, email("1", "bomb")).starts_with("451")));
    expect("421", client.command("x".repeat(3_000)));
    expect_incidents(&rig, &["triggered bomb"]);
}

#[test]
fn starttls_discards_buffered_plaintext_commands() {
    let certified = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
    let mut rig = Rig::prepare(&format!("{CONFIG}cert = 'cert.pem'\nkey = 'key.pem'"));
    rig.secret_file("cert.pem", &certified.cert.pem());
    rig.secret_file("key.pem", &certified.signing_key.serialize_pem());
    rig.up();
    rig.add_integration(&["email", "--address", DB]);
    let (mut plain, _) = Client::connect(&rig);
    assert!(plain.command("EHLO ups").contains("STARTTLS"));
    expect("220", plain.command("STARTTLS\r\nMAIL FROM:<injected@example.org>"));
    let mut roots = rustls::RootCertStore::empty();
    roots.add(certified.cert.der().clone()).unwrap();
    let config = Arc::new(
        rustls::ClientConfig::builder_with_provider(Arc::new(rustls::crypto::aws_lc_rs::default_provider()))
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_root_certificates(roots)
            .with_no_client_auth(),
    );
    let tls = rustls::ClientConnection::new(config, "localhost".try_into().unwrap()).unwrap();
    let mut client = Client(BufReader::new(rustls::StreamOwned::new(tls, plain.0.into_inner())));
    expect("503", client.command(format!("RCPT TO:<{DB}>")));
    assert!(!client.command("EHLO ups").contains("STARTTLS"));
    expect("250", client.send(DB, email("1", "secret")));
    expect_incidents(&rig, &["triggered secret"]);
}

#[test]
fn email_reply_is_attributed_to_the_paged_user() {
    let relay = Server::start();
    let rig = Rig::start_with(&format!("{}\nreply_to = 'reply@pd.example.org'\n{CONFIG}", relay.config()));
    add_team(&rig);
    rig.add_integration(&["email", "--address", DB]);
    rig.trigger("db");
    let page = relay.wait_for(1, LIMIT).remove(0);
    let to = page.header("Reply-To").unwrap();
    let reply = |head: &str, text: &str| {
        format!("From: bob@example.org\r\nMessage-ID: <1@x>\r\n{head}\r\n{text}\r\n\r\n> resolve")
    };
    let (mut client, _) = Client::connect(&rig);
    expect("550", client.send(&to.replace('+', "+a"), reply("", "resolve")));
    expect("250", client.send(&to, reply("Auto-Submitted: auto-generated\r\n", "resolve")));
    expect("554", client.send(&to, reply("", "")));
    expect("554", client.send(&to, reply("", "resolve #2")));
    // A page that is forwarded to an integration does not open another incident.
    expect("250", client.send(DB, &page.raw));
    // A reply without a command becomes a note, and its author is warned that the incident is still unacknowledged.
    let token = to.split(['+', '@']).nth(1).unwrap();
    let warning = client.send(&to, reply("", &format!("Is this my address? {to}")));
    assert!(warning.starts_with("554") && warning.contains("#1 is not acknowledged"), "{warning}");
    let quoted = format!(
        "Fra: pd <pd@example.org>\r\nSendt: 5. januar 2026 03:00\r\nTil: Ann\r\nEmne: #1\r\n\r\n/a/{token}"
    );
    expect("250", client.send(&to, reply("", &format!("Ack, looking into it\r\n\r\n{quoted}"))));
    rig.ok(&["note", "1", &format!("see /a/{token}")]);
    let log = expect_output(&rig, "log 1", &["Note by ann: looking into it", "reply+REMOVED@", "/a/REMOVED"]);
    assert!(!log.contains(token) && !log.contains("Emne"), "{log}");
    for _ in 0..2 {
        expect("250", client.send(&to.to_uppercase(), reply("", "Ack\r\non my way")));
    }
    expect_incidents(&rig, &["acknowledged disk of db is full"]);
    assert_eq!(
        expect_output(&rig, "log 1", &["Acknowledged by ann"]).matches("Note by ann: on my way").count(),
        1
    );
    expect("250", client.send(&to, reply("", "resolve")));
    expect_incidents(&rig, &["resolved disk of db is full"]);
    // The reply token must also be removed from ingest records, incident details and the server log.
    expect("250", client.send(DB, format!("{} /a/{token}", email("9", &format!("Fwd: /a/{token}")))));
    expect("550", client.send(&to.replace("reply+", "other+"), reply("", "ack")));
    let ingest_records = expect_output(&rig, "integration watch --once", &["opened #2", "other+REMOVED@"]);
    for text in [ingest_records, expect_output(&rig, "show 2", &["see the log /a/REMOVED"]), rig.output()] {
        assert!(!text.to_lowercase().contains(token), "{text}");
    }
}
