//! The outage buffer on a real database: what clients, responders and operators see before, during and after an outage.

use pd_kit::mocks::{smtp, twilio};
use pd_kit::office::assert_contains_all;
use pd_kit::postgres::{Server, shared};
use pd_kit::rig::browser::Browser;
use pd_kit::rig::paging::{ANN, user};
use pd_kit::rig::screen::Screen;
use pd_kit::rig::{Rig, event};

use super::outages::join;
use super::{TIMEOUT, configuration, offline, open_incident, triggered};

/// A server whose service `default` pages Dana by email.
struct Setup {
    rig: Rig,
    relay: smtp::Server,
    url: String,
}

impl Setup {
    fn new(url: String, buffer: &str) -> Self {
        let relay = smtp::Server::start();
        let mut rig = Rig::prepare("");
        rig.add_arguments(&["--init"]);
        let mut setup = Self { rig, relay, url };
        setup.configure(buffer);
        setup.rig.up();
        setup.rig.keep_address();
        setup.rig.wait_until("the server is ready", TIMEOUT, || setup.rig.get("/health").status == 200);
        setup.run(
            "pd user create 'Dana <dana@example.org>' --zone Asia/Tokyo; pd policy create ops dana
            pd service set default --policy ops",
        );
        setup
    }

    fn configure(&mut self, buffer: &str) {
        let store = configuration(&self.url);
        let email = self.relay.config();
        self.rig.configure(&format!("node = 'one'\n{store}{email}\n{buffer}"));
    }

    /// Runs a shell script and returns its combined stdout and stderr, regardless of the exit code.
    fn try_run(&self, script: &str) -> String {
        String::from_utf8_lossy(&self.rig.shell(&format!("exec 2>&1; {script}")).stdout).into_owned()
    }

    #[track_caller]
    fn run(&self, script: &str) -> String {
        let output = self.rig.shell(&format!("exec 2>&1; {script}"));
        let text = String::from_utf8_lossy(&output.stdout).into_owned();
        assert!(output.status.success(), "{script}\n{text}\n{}", self.rig.output());
        text
    }

    #[track_caller]
    fn wait_for_output(&self, script: &str, part: &str) -> String {
        self.rig.wait_until(part, TIMEOUT, || self.try_run(script).contains(part));
        self.try_run(script)
    }

    fn emails(&self, subject: &str) -> Vec<smtp::Email> {
        self.relay.emails().into_iter().filter(|email| email.subject().contains(subject)).collect()
    }

    #[track_caller]
    fn wait_for_email(&self, subject: &str) -> smtp::Email {
        self.rig.wait_until(subject, TIMEOUT, || !self.emails(subject).is_empty());
        self.emails(subject).remove(0)
    }

    #[track_caller]
    fn assert_buffered(&self, action: &str, key: &str) {
        let response = self.rig.post_event(&event(&self.rig.context().routing_key, action, key));
        assert_eq!((response.status, response.header("pd-buffered")), (202, "true"), "{response}");
    }

    /// Waits until the buffer's copy of the configuration contains `text`, and asserts that the copy has no email
    /// address in plain text. The server writes the copy shortly after each configuration change.
    fn wait_until_saved(&self, text: &str) {
        self.rig
            .wait_until("the configuration is saved", TIMEOUT, || is_saved_in_plain_text(&self.rig, text));
        assert!(!is_saved_in_plain_text(&self.rig, "dana@example.org"));
    }
}

fn is_saved_in_plain_text(rig: &Rig, text: &str) -> bool {
    ["buffer.db", "buffer.db-wal"].iter().any(|file| {
        String::from_utf8_lossy(&std::fs::read(rig.data().join(file)).unwrap_or_default()).contains(text)
    })
}

const BUFFER: &str = "[buffer]\nenabled = true\npage_after = '1s'\n";

#[test]
fn restart_during_database_outage_loses_no_events_and_repeats_no_pages() {
    let database = Server::start();
    let mut setup = Setup::new(database.new_url(), BUFFER);
    let heartbeat = setup.run("pd heartbeat create last-change --service default --period 1h --jq .key");
    let mut browser = Browser::default();
    let page = browser.open(setup.run("pd user login dana --jq .url").trim());
    let app = browser.press(&page, "Sign in", &[]).url.to_string();
    assert_contains_all(&setup.run("pd status"), &["outage buffer: empty"]);
    assert_eq!(
        setup.rig.post_event(&event(&setup.rig.context().routing_key, "resolve", "x")).header("pd-buffered"),
        ""
    );
    setup.wait_until_saved("last-change");

    database.crash();
    setup.assert_buffered("trigger", "db1");
    let page = setup.wait_for_email("pd cannot reach its database, so you cannot acknowledge yet");
    assert_contains_all(&page.subject(), &["disk of db1"]);
    assert_contains_all(&page.text(), &["Asia/Tokyo", "The server one has saved"]);
    let ping = setup.rig.request("POST", &format!("/heartbeat/{}", heartbeat.trim()), None).unwrap();
    assert_eq!((ping.status, ping.header("pd-buffered")), (200, "true"));
    assert_contains_all(
        &setup.run("pd trigger 'disk of db1 is full' --dedup-key db1"),
        &["buffered the event"],
    );
    assert_contains_all(
        &setup.wait_for_output("pd list", "has buffered 3 events"),
        &["disk of db1", "(default, paging)"],
    );
    browser
        .open(&app)
        .shows(200, &["one cannot reach the database and has buffered 3 events", "disk of db1"]);
    Screen::run_pd(&setup.rig, 120, 30, &["tui"], &[]).wait_for_text("disk of db1");
    assert_eq!([setup.rig.get("/health").status, setup.rig.get("/health?check=intake").status], [503, 200]);

    setup.rig.restart_without_database();
    setup.assert_buffered("trigger", "db1");
    let by_service = "pd trigger 'disk of db2 is full' --dedup-key db2 --service default --no-spool";
    assert_contains_all(&setup.run(by_service), &["buffered the event"]);
    assert_contains_all(
        &setup.wait_for_output("pd status", "disk of db2"),
        &["has buffered 5 events", "disk of db1"],
    );
    assert_contains_all(&setup.try_run("pd list --retry 0s"), &["disk of db2"]);
    assert!(!setup.wait_for_email("disk of db2").text().contains("disk of db1"));

    database.up();
    setup.wait_for_email("All clear");
    setup.wait_for_email("[#");
    assert_eq!(triggered(&setup.rig).lines().count(), 2, "{}", triggered(&setup.rig));
    assert_contains_all(
        &setup.run("pd show 1"),
        &["Outage page sent to Dana by email at", "Triggered 2 more times"],
    );
    assert_contains_all(&setup.run("pd explain 1"), &["paged during a database outage: email sent\n"]);
    assert_contains_all(
        &setup.run("pd report slo"),
        &["one buffered 5 events and sent 2 outage pages", "was an outage page"],
    );
    assert_contains_all(&setup.run("pd heartbeat show last-change --jq .status"), &["up"]);
    setup.wait_for_output("pd status", "outage buffer: empty");
    assert_eq!([setup.emails("cannot acknowledge yet").len(), setup.emails("All clear").len()], [2, 1]);
}

#[test]
fn unnumbered_sms_reply_to_outage_page_does_not_affect_earlier_incident() {
    let database = Server::start();
    let twilio = twilio::Server::start();
    let token = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(token.path(), twilio::TOKEN).unwrap();
    let provider = twilio.config(&token.path().display().to_string());
    let setup = Setup::new(database.new_url(), &format!("{BUFFER}{provider}"));
    user(&setup.rig, "ann", &[("sms", ANN, 0)]);
    setup.run(
        "pd policy create texts ann@example.com; pd service set default --policy texts; pd trigger earlier",
    );
    twilio.wait_for(ANN, 1, TIMEOUT);
    setup.run("pd heartbeat create last-change --service default --period 1h");
    setup.wait_until_saved("last-change");
    let count_texts =
        |part: &str| twilio.sent_to(ANN).iter().filter(|sent| sent.get("Body").contains(part)).count();

    database.crash();
    setup.assert_buffered("trigger", "db1");
    setup.rig.wait_until("the outage page is sent", TIMEOUT, || count_texts("disk of db1") > 0);
    twilio.receive(ANN, "ack");
    twilio.receive(ANN, "fixed");

    database.up();
    setup.rig.wait_until("both replies are asked to name an incident", TIMEOUT, || {
        count_texts("Which incident?") >= 2
    });
    assert_eq!(count_texts("ack #N, resolve #N"), 2, "the prompt should not suggest a specific incident");
    assert_contains_all(&setup.run("pd show 1 --jq .status"), &["triggered"]);
}

#[test]
fn acknowledged_alert_pages_again_if_retriggered_on_peer_during_outage() {
    let database = Server::start();
    let mut setup = Setup::new(database.new_url(), BUFFER);
    let mut second = Rig::prepare(&format!(
        "node = 'two'\n{}{}\n{BUFFER}",
        configuration(&setup.url),
        setup.relay.config()
    ));
    join(&mut second, &setup.rig);
    open_incident(&setup.rig, "db1");
    setup.run("pd ack 1");
    second.wait_until("the server is ready", TIMEOUT, || second.get("/health").status == 200);

    database.crash();
    setup.assert_buffered("resolve", "db1");
    assert_eq!(second.trigger("db1").header("pd-buffered"), "true");
    // Kill the first server, which buffered the resolve. The trigger is then replayed first, even though it was
    // sent later.
    setup.rig.kill9();
    database.up();
    second.wait_until("the outage buffer is replayed", TIMEOUT, || {
        second.output().contains("replayed the outage buffer")
    });
    assert_eq!(triggered(&second), "");

    setup.rig.up();
    setup.wait_for_output("pd show 1", "resolved and fired again during a database outage");
    assert_contains_all(&triggered(&setup.rig), &["disk of db1"]);
}

#[test]
fn flood_leaves_buffer_space_for_other_routing_keys() {
    let database = Server::start();
    let setup = Setup::new(database.new_url(), &format!("{BUFFER}size = '1MiB'"));
    setup.run("pd service create quiet --policy ops");
    let quiet = setup.run("pd integration add quiet events --jq .integration_key");
    open_incident(&setup.rig, "before");

    database.freeze();
    let mut large = event(&setup.rig.context().routing_key, "trigger", "flood");
    large["payload"]["custom_details"] = "x".repeat(100_000).into();
    let responses: Vec<_> = (0..7).map(|_| setup.rig.post_event(&large)).collect();
    let statuses: Vec<_> = responses.iter().map(|response| response.status).collect();
    assert_eq!(statuses, [202, 202, 202, 202, 202, 503, 503]);
    assert_contains_all(&responses[6].to_string(), &["share of the outage buffer is full"]);
    assert_ne!(responses[6].header("retry-after"), "");
    setup.wait_for_output("pd status", "used up its share of the buffer: 2");
    assert_eq!(setup.rig.post_event(&event(quiet.trim(), "trigger", "quiet")).status, 202);

    database.crash();
    database.up();
    setup.wait_for_output("pd status", "outage buffer: empty");
    setup.wait_for_output("pd show 2", "Triggered 4 more times");
    assert_contains_all(&triggered(&setup.rig), &["disk of flood", "disk of quiet"]);
}

#[test]
fn store_migration_is_blocked_until_outage_buffer_is_replayed() {
    let database = Server::start();
    let mut setup = Setup::new(database.new_url(), BUFFER);
    database.crash();
    setup.assert_buffered("trigger", "db1");
    assert_contains_all(
        &setup.wait_for_output("pd doctor", "outage buffer of one: 1"),
        &["keep that server and its disk"],
    );
    setup.rig.kill9();
    database.up();

    let (code, output) = offline(&setup.rig, &["store", "copy", &setup.url, "sqlite:moved.db"]);
    assert_eq!(code, 1, "{output}");
    assert_contains_all(&output, &["events waiting for replay: 1", "empty outage buffer"]);
    setup.configure("");
    setup.rig.up();
    setup.rig.wait_until("the buffered event opens an incident", TIMEOUT, || {
        triggered(&setup.rig).contains("disk of db1")
    });
}

#[test]
fn database_drill_uses_buffer_without_paging_real_users() {
    let mut setup = Setup::new(shared().new_url(), "");
    assert_contains_all(&setup.try_run("pd drill run database"), &["this node has no outage buffer"]);
    setup.configure(BUFFER);
    setup.rig.restart();
    setup.rig.wait_until("the server is ready", TIMEOUT, || setup.rig.get("/health").status == 200);
    assert_contains_all(&setup.run("pd drill run database --for 20s"), &["passed", "outage pages sent: 1"]);
    assert_eq!(setup.emails("database").len(), 0);
}
