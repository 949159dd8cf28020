//! Starting a server: for the first time, during an outage, and with files or settings that it cannot use.

use std::fs;

use pd_domain::format::NEWEST;
use pd_kit::conformance::stores::entry;
use pd_kit::database_outage::buffer_status;
use pd_kit::mocks::http;
use pd_kit::postgres::{Server, shared};
use pd_kit::rig::Rig;
use pd_store::journal::{AppendResult, Entry, JournalName};
use pd_wire::buffer::Mode;
use serde_json::json;

use super::outages::join;
use super::{TIMEOUT, configuration, journals, open, open_incident, triggered};

const ROLLOUT: &str = "/health?check=rollout";

fn with_buffer(url: &str) -> String {
    format!("node = 'one'\n{}[buffer]\nenabled = true\n", configuration(url))
}

fn start(config: &str) -> Rig {
    let mut rig = Rig::prepare(config);
    rig.add_arguments(&["--init"]);
    rig.up();
    rig.keep_address();
    wait_for_status(&rig, "/health", 200);
    rig
}

#[track_caller]
fn wait_for_status(rig: &Rig, path: &str, status: u16) {
    rig.wait_until(&format!("{path} returns {status}"), TIMEOUT, || rig.get(path).status == status);
}

#[test]
fn truncated_buffer_is_set_aside_and_opens_an_incident() {
    let mut rig = start(&format!("{}[watch]\nresolve_after = '3s'", with_buffer(&shared().new_url())));
    let is_reported = |rig: &Rig| triggered(rig).contains("the outage buffer on one was damaged");
    for length in [20_000, 10, 0] {
        assert_eq!(rig.term(), Some(0));
        let path = rig.data().join("buffer.db");
        fs::File::options().write(true).open(&path).unwrap().set_len(length).unwrap();
        // SQLite could otherwise rebuild the file from its log.
        rig.shell("rm -f data/buffer.db-wal");
        let damaged = fs::read(&path).unwrap();
        rig.up();
        // The report must survive a crash before the incident opens.
        rig.restart();
        rig.wait_until("an incident reports the damage", TIMEOUT, || is_reported(&rig));
        assert_eq!(rig.shell("cat data/buffer.db.damaged-*[0-9]").stdout, damaged);
        open_incident(&rig, &format!("host-{length}"));

        rig.shell("rm data/buffer.db.damaged-*");
        rig.wait_until("the incident resolves", TIMEOUT, || !is_reported(&rig));
    }
}

/// Waits until the buffer has the copy of the configuration that it needs after a restart.
fn wait_until_saved(rig: &Rig) {
    rig.wait_until("the configuration is saved", TIMEOUT, || {
        rig.shell("grep -q Self-monitoring data/buffer.db*").status.success()
    });
}

#[test]
fn server_started_on_a_newer_storage_format_fails_every_health_check() {
    let enabled = json!({"FormatEnabled": {"format": NEWEST + 1, "at": 1_798_660_000_000_u64}});
    for facts in [json!([enabled]), json!([enabled, {"RequiresFutureFormat": {}}])] {
        let url = shared().new_url();
        let mut rig = start(&with_buffer(&url));
        wait_for_status(&rig, ROLLOUT, 200);
        wait_until_saved(&rig);
        assert_eq!(rig.term(), Some(0));
        tokio::runtime::Runtime::new().unwrap().block_on(async {
            let store = journals(&open(&url).await).await;
            let journal = JournalName::incidents();
            let end = store.extent(&journal).await.unwrap().next;
            let body = json!({"cursors": [], "facts": facts}).to_string().into();
            let upgrade = Entry { body, format: 1, ..entry(1, 0) };
            assert_eq!(store.append(&journal, end, upgrade).await, Ok(AppendResult::Appended));
        });
        rig.listen().unwrap();
        rig.wait_until("the cause is reported", TIMEOUT, || {
            rig.get("/health").to_string().contains("newer release")
        });
        for path in ["/health", "/health?check=intake", ROLLOUT] {
            assert_eq!(rig.get(path).status, 503, "{path}");
        }
    }
}

#[test]
fn all_clear_is_sent_after_a_restart() {
    let database = Server::start();
    let contact = http::Server::start();
    let watch = format!("[watch]\ncontact_webhook = {:?}\nblind_after = '1s'", contact.url());
    let mut rig = start(&(configuration(&database.new_url()) + &watch));
    database.crash();
    assert_eq!(contact.wait_for(1, TIMEOUT)[0].json()["event"], "pd.blind");
    let marker = rig.data().join("outage-reported");
    rig.wait_until("the outage is recorded", TIMEOUT, || marker.exists());
    rig.kill9();
    database.up();
    rig.up();
    assert_eq!(contact.wait_for(2, TIMEOUT)[1].json()["event"], "pd.recovered");
    rig.wait_until("no further all-clear is due", TIMEOUT, || !marker.exists());
}

/// This test starts the server with the same arguments as the Helm chart and `compose-postgres.yaml`.
#[test]
fn rollout_check_fails_for_a_wrong_role_but_passes_during_an_outage() {
    let database = Server::start();
    let config = with_buffer(&database.new_url());
    let mut rig = Rig::prepare(&config);
    rig.add_arguments(&["--init", "--key-file", &rig.secret_file("key", &"A".repeat(43))]);
    rig.set_env("PD_REVISION", "1");
    rig.up();
    wait_for_status(&rig, ROLLOUT, 200);
    wait_until_saved(&rig);
    database.crash();
    wait_for_status(&rig, "/health", 503);
    assert_eq!(rig.get(ROLLOUT).status, 200);

    database.up();
    rig.set_env("PD_REVISION", "2");
    rig.configure(&config.replace("pd@", "typo@"));
    rig.restart_without_database();
    rig.wait_until("the cause is reported", TIMEOUT, || {
        let response = rig.get(ROLLOUT);
        assert_eq!(response.status, 503);
        response.to_string().contains("does not exist")
    });

    database.crash();
    rig.set_env("PD_REVISION", "1");
    rig.configure(&config);
    rig.restart_without_database();
    wait_for_status(&rig, ROLLOUT, 200);
    let response = rig.trigger("buffered");
    assert_eq!((response.status, response.header("pd-buffered")), (202, "true"));
}

#[test]
fn rollout_check_fails_for_a_wrong_role_even_if_a_peer_relays() {
    let config = with_buffer(&shared().new_url());
    let healthy = start(&config);
    let config = config.replace("'one'", "'two'");
    let mut rig = Rig::prepare(&config);
    rig.set_env("PD_REVISION", "1");
    join(&mut rig, &healthy);
    rig.keep_address();
    wait_for_status(&rig, ROLLOUT, 200);
    wait_until_saved(&rig);
    rig.wait_until("the server reaches its peer", TIMEOUT, || {
        buffer_status(&rig).is_some_and(|buffer| buffer.reachable_peers == ["one"])
    });

    rig.set_env("PD_REVISION", "2");
    rig.configure(&config.replace("pd@", "typo@"));
    rig.restart_without_database();
    rig.wait_until("the server works through its peer", TIMEOUT, || {
        assert_eq!(rig.get(ROLLOUT).status, 503);
        buffer_status(&rig).is_some_and(|buffer| buffer.mode == Mode::Relayed)
    });
    assert_eq!(rig.trigger("relayed").status, 202);
    rig.wait_until("both servers list the incident", TIMEOUT, || {
        assert_eq!(rig.get(ROLLOUT).status, 503);
        [&healthy, &rig].iter().all(|server| triggered(server).contains("disk of relayed"))
    });
    assert_eq!(rig.get(ROLLOUT).status, 503);
}

#[test]
fn setup_enables_the_buffer_only_for_a_new_installation() {
    let store = configuration(&shared().new_url());
    let rig = start(&store);
    let setup = |name: &str, config: &str, option: &str| {
        let answers = format!("{name}\nUTC\neve@example.org\n\n\n\n\n\n{name}\nalertmanager");
        let file = rig.secret_file("setup.toml", &format!("listen = {:?}\n{config}", rig.context().address));
        let output = rig.shell(&format!("echo '{answers}' | pd setup --config {file} {option} 2>&1"));
        let output = String::from_utf8(output.stdout).unwrap();
        assert!(output.contains("server: http"), "{output}");
        (output, fs::read_to_string(file).unwrap())
    };
    for config in ["", &format!("{store}[buffer]\nenabled = false")] {
        let (output, _) = setup("ops", config, "--dry-run");
        assert!(!output.contains("[buffer]"), "{output}");
    }
    let (output, file) = setup("ops", &store, "");
    assert!(
        output.contains("[buffer] enabled = true") && file.contains("[buffer]\nenabled = true"),
        "{output}"
    );
    let (output, _) = setup("web", &store, "--dry-run");
    assert!(!output.contains("[buffer]"), "{output}");
}
