//! The outage buffer on a real database: what clients, responders and operators see before, during and after an outage.

mod power_cuts;
mod providers;
mod released;
mod responders;
mod several_servers;
mod webhooks;

use pd_kit::database_outage::{buffer_status, wait_for_recovery};
use pd_kit::mocks::proxy::Front;
use pd_kit::mocks::smtp;
use pd_kit::office::assert_contains_all;
use pd_kit::postgres::{Server, shared};
use pd_kit::rig::browser::Browser;
use pd_kit::rig::paging::entries;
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

    fn add_server(&self, node: &str, buffer: &str) -> Rig {
        let (store, email) = (configuration(&self.url), self.relay.config());
        let mut server = Rig::prepare(&format!("node = '{node}'\n{store}{email}\n{buffer}"));
        join(&mut server, &self.rig);
        server.keep_address();
        server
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

    /// Triggers an alert during an outage, and returns its incident's number.
    #[track_caller]
    fn open_buffered(&self, key: &str) -> u64 {
        self.assert_buffered("trigger", key);
        self.wait_for_incident(key)
    }

    fn wait_for_incident(&self, key: &str) -> u64 {
        let mut number = None;
        self.rig.wait_until(&format!("{key} has an incident"), TIMEOUT, || {
            let listed = self.rig.get(&format!("/incidents?incident_key={key}")).json();
            number = listed["incidents"][0]["incident_number"].as_u64();
            number.is_some()
        });
        number.unwrap()
    }

    /// Pages Dana for a new service and waits for the email, which gives a wrongly repeated page time to arrive.
    fn wait_for_later_page(&self) {
        self.run(
            "pd service create later --policy ops; pd integration add later events
            pd trigger 'a later alert' --service later",
        );
        self.wait_for_email("a later alert");
    }

    fn sign_in(&self, name: &str) -> Browser {
        let mut browser = Browser::default();
        let page = browser.open(self.run(&format!("pd user login {name} --jq .url")).trim());
        browser.press(&page, "Sign in", &[]).shows(200, &[]);
        browser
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

/// Makes appends to a stage's journal hang until the database restarts, so that the stage has a backlog when it fails.
fn stall_stage(database: &Server, journal: &str) {
    let schema = database.sql("SELECT schemaname FROM pg_tables WHERE tablename = 'journal'");
    let started_at = database.sql("SELECT pg_postmaster_start_time()");
    database.sql(&format!(
        "CREATE FUNCTION {schema}.stall() RETURNS trigger LANGUAGE plpgsql
             AS 'BEGIN PERFORM pg_sleep(600); RETURN NEW; END';
         CREATE TRIGGER stall BEFORE UPDATE OF next ON {schema}.journal FOR EACH ROW
             WHEN (NEW.name LIKE '%:{journal}' AND pg_postmaster_start_time() = '{started_at}')
             EXECUTE FUNCTION {schema}.stall()"
    ));
}

const BUFFER: &str = "[buffer]\nenabled = true\npage_after = '1s'\n";

#[test]
fn restart_during_database_outage_loses_no_events_and_repeats_no_pages() {
    let database = Server::start();
    let mut setup = Setup::new(database.new_url(), BUFFER);
    // Send this first. If it were still unprocessed at the crash, it would be buffered and counted.
    assert_eq!(
        setup.rig.post_event(&event(&setup.rig.context().routing_key, "resolve", "x")).header("pd-buffered"),
        ""
    );
    setup.run("pd service create shop --policy ops; pd integration add shop events");
    let heartbeat = setup.run("pd heartbeat create last-change --service default --period 1h --jq .key");
    let mut browser = setup.sign_in("dana");
    assert_contains_all(&setup.run("pd status"), &["outage buffer: empty"]);
    setup.wait_until_saved("last-change");

    database.crash();
    let number = setup.open_buffered("db1");
    assert_contains_all(&setup.wait_for_email("disk of db1").subject(), &[&format!("#{number}")]);
    setup
        .rig
        .wait_until("the page is recorded", TIMEOUT, || !entries(&setup.rig, number, "notify").is_empty());
    let ping = setup.rig.request("POST", &format!("/heartbeat/{}", heartbeat.trim()), None).unwrap();
    assert_eq!((ping.status, ping.header("pd-buffered")), (200, "true"));
    assert_contains_all(
        &setup.run("pd trigger 'disk of db1 is full' --dedup-key db1"),
        &["buffered the event"],
    );
    let banner = "The database is unavailable: one is paging without it";
    assert_contains_all(&setup.wait_for_output("pd list", banner), &["disk of db1"]);
    browser.open(&format!("{}/app/", setup.rig.url())).shows(200, &[banner, "disk of db1"]);
    assert!(!is_saved_in_plain_text(&setup.rig, "dana@example.org"));
    assert_eq!([setup.rig.get("/health").status, setup.rig.get("/health?check=intake").status], [503, 200]);

    setup.rig.restart_without_database();
    setup.assert_buffered("trigger", "db1");
    let by_service = "pd trigger 'disk of db2 is full' --dedup-key db2 --service shop --no-spool";
    assert_contains_all(&setup.run(by_service), &["buffered the event"]);
    assert_contains_all(
        &setup.wait_for_output("pd status", "disk of db2"),
        &["outage buffer: events: 5", "disk of db1"],
    );
    assert_contains_all(&setup.try_run("pd list --retry 0s"), &["disk of db2"]);
    assert!(!setup.wait_for_email("disk of db2").text().contains("disk of db1"));

    database.up();
    wait_for_recovery(&setup.rig);
    assert_eq!(triggered(&setup.rig).lines().count(), 2, "{}", triggered(&setup.rig));
    assert_contains_all(&setup.run(&format!("pd show {number}")), &["disk of db1", "Triggered 2 more times"]);
    assert_eq!(entries(&setup.rig, number, "notify").len(), 1);
    assert_contains_all(&setup.run("pd heartbeat show last-change --jq .status"), &["up"]);
    setup.wait_for_output("pd status", "outage buffer: empty");
    setup.wait_for_later_page();
    assert_eq!(
        ["disk of db1", "disk of db2", "All clear"].map(|subject| setup.emails(subject).len()),
        [1, 1, 0]
    );
    assert_contains_all(
        &setup.wait_for_output("pd report slo", "one buffered"),
        &["one buffered 5 events and sent 2 outage pages"],
    );
}

#[test]
fn acknowledged_alert_pages_again_if_retriggered_on_peer_during_outage() {
    let database = Server::start();
    // The second server cannot call the first, so it does not learn of the resolve.
    let unreachable = Front::start();
    let mut setup =
        Setup::new(database.new_url(), &format!("{BUFFER}peer_url = 'http://{}'", unreachable.address()));
    let second = setup.add_server("two", BUFFER);
    open_incident(&setup.rig, "db1");
    setup.run("pd ack 1");
    second.wait_until("the server is ready", TIMEOUT, || second.get("/health").status == 200);

    database.crash();
    setup.assert_buffered("resolve", "db1");
    // Kill the first server, which buffered the resolve. The trigger is then stored first, even though it was sent
    // later.
    setup.rig.kill9();
    assert_eq!(second.trigger("db1").header("pd-buffered"), "true");
    // The status is sampled, and a sample from before the outage would pass for a recovery.
    second.wait_until("the status shows the outage", TIMEOUT, || {
        buffer_status(&second).is_some_and(|buffer| buffer.events > 0)
    });
    database.up();
    wait_for_recovery(&second);
    assert_eq!(triggered(&second), "");

    setup.rig.up();
    setup.wait_for_output(
        "pd show 1",
        "still firing, although the incident was resolved during a database outage",
    );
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
    setup.wait_for_output("pd show flood", "Triggered 4 more times");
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
    let report = setup.run("pd drill run database --for 20s");
    assert_contains_all(&report, &["passed", "outage pages sent: "]);
    assert!(!report.contains("outage pages sent: 0"), "{report}");
    assert_eq!(setup.emails("database").len(), 0);
}

#[test]
fn note_finds_its_incident_by_key_as_the_database_fails() {
    let database = Server::start();
    let setup = Setup::new(database.new_url(), BUFFER);
    open_incident(&setup.rig, "db1");

    database.crash();
    setup.run("pd note db1 'checking the database'");
    assert_contains_all(&setup.run("pd show 1"), &["checking the database"]);
}
