//! Two real servers on a PostgreSQL primary and its standby: how a failover looks to alert sources, responders and
//! operators.

use std::io::Write as _;
use std::time::Duration;

use pd_kit::datacenter::{Installation, Pace, drill, on_postgres};
use pd_kit::mocks::http;
use pd_kit::postgres::{Server, url};
use pd_kit::rig::Rig;

use super::{TIMEOUT, offline, open_incident, triggered};

const PACE: Pace = Pace {
    clients: 2,
    pause: Duration::from_millis(100),
    before: Duration::from_secs(1),
    during: Duration::from_secs(2),
    freeze_duration: Duration::ZERO,
    after: Duration::from_secs(2),
    needs_sole_worker: false,
};

fn watch(contact: &http::Server, blind_after: &str) -> String {
    format!("[watch]\ncontact_webhook = {:?}\nblind_after = {blind_after:?}\n", contact.url())
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

fn wait_until_rejected(server: &Rig, reason: &str) {
    server.wait_until(reason, TIMEOUT, || text(&server.get("/health").body).contains(reason));
    let rejected = server.trigger("refused");
    // The event is rejected before any write is attempted, so the rejection is definite and immediate.
    assert!(rejected.status == 503 && text(&rejected.body).contains(reason), "{rejected}");
    assert!(!rejected.header("retry-after").is_empty());
}

#[test]
fn worst_case_failover_neither_loses_nor_duplicates_pages() {
    let (primary, standby) = Server::pair();
    let url = url(&[primary.address, standby.address], &primary.new_schema());
    let contact = http::Server::start();
    let mut installation = Installation::on_postgres(&url, &watch(&contact, "1s"));
    let first = &installation.servers[0];
    let (code, output) = offline(first, &["store", "check"]);
    assert!(
        code == 0 && output.contains("survives losing the primary") && output.contains(": standby, "),
        "{output}"
    );
    assert!(first.ok(&["status"]).contains(&format!("primary {}", primary.address)));
    assert!(
        first.ok(&["store", "upgrade"]).contains("already"),
        "a new installation should already use the newest format"
    );
    let (report, passed) = drill(&installation, 0, &["slow-store", "--by", "50ms", "--for", "2s"]);
    assert!(passed, "{report}");

    let measurements = on_postgres::interrupt_database(&mut installation, "failover", &PACE, || {
        standby.crash();
        // Exercise every way in which a commit can become visible without reaching the standby.
        for function in ["pg_cancel_backend", "pg_terminate_backend"].repeat(5) {
            primary.sql(&format!("SELECT pg_sleep(0.1); SELECT {function}(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'"));
        }
        primary.crash();
        primary.up();
        assert!(
            contact.wait_for(2, TIMEOUT).iter().all(|alert| text(&alert.body).contains("unable to page"))
        );
        primary.crash();
        standby.up();
        standby.promote();
    });
    // Unlike `eprintln!`, this bypasses output capture, so the measurements are shown even when the test passes.
    let _ = writeln!(std::io::stderr(), "{measurements}");
    assert_eq!(measurements.violated_guarantees(), Vec::<String>::new(), "{}", installation.output());

    // After the failover, the new primary has no standby of its own. That must be reported.
    let first = &installation.servers[0];
    let is_reported = || first.ok(&["list", "--service", "pd"]).contains("no synchronous standby");
    first.wait_until("an incident reports the missing standby", TIMEOUT, is_reported);
    let doctor = first.pd(&["doctor"]);
    assert!(
        !doctor.status.success() && text(&doctor.stdout).contains("no synchronous standby"),
        "{doctor:?}"
    );
    assert_eq!(offline(first, &["store", "check"]).0, 1);
    standby.crash();
    wait_until_rejected(first, "the store is unavailable");
}

#[test]
fn data_loss_halts_all_servers_until_recovery() {
    let (primary, standby) = Server::asynchronous_pair();
    let url = url(&[primary.address, standby.address], &primary.new_schema());
    let contact = http::Server::start();
    let extra_config = watch(&contact, "1h") + "[store.postgres]\nreplication = \"none\"\n";
    let mut installation = Installation::on_postgres(&url, &extra_config);
    let Installation { servers, hook, .. } = &mut installation;
    open_incident(&servers[0], "kept");
    hook.wait_for(1, TIMEOUT);
    primary.wait_for_standby();
    standby.crash();
    // The second server never sees the data that is about to be lost.
    servers[1].kill9();
    open_incident(&servers[0], "lost");
    hook.wait_for(2, TIMEOUT);
    primary.crash();
    standby.up();
    standby.promote();

    wait_until_rejected(&servers[0], "pd recover --apply");
    assert!(text(&contact.wait_for(1, TIMEOUT)[0].body).contains("its database has lost data"));
    servers[1].spawn();
    contact.wait_for(2, TIMEOUT);
    for command in [&["recover"][..], &["store", "check"]] {
        let (code, output) = offline(&servers[0], command);
        assert!(code == 1 && output.contains("journal "), "{output}");
    }
    assert_eq!(hook.requests().len(), 2);

    let (code, apply_output) = offline(&servers[0], &["recover", "--apply"]);
    assert_eq!(code, 0, "{apply_output}");
    for server in servers.iter_mut() {
        // Each server exits. Restart it, as a supervisor would.
        assert_eq!(
            server.wait_for_exit(TIMEOUT).and_then(|status| status.code()),
            Some(1),
            "{}",
            server.output()
        );
        server.up();
    }
    open_incident(&servers[1], "later");
    assert!(triggered(&servers[1]).contains("kept") && !triggered(&servers[1]).contains("lost"));
    let pages = hook.wait_for(3, TIMEOUT);
    assert!(pages.len() == 3 && text(&pages[2].body).contains("later"), "{pages:?}");
    assert_eq!(offline(&servers[0], &["recover"]).0, 0);
    let report = servers[0].ok(&["report", "promise"]);
    assert!(report.contains("accepted events may have been lost"), "{report}");
}

/// This test starts the servers in the same way as the Helm chart and the Compose file.
#[test]
fn two_servers_start_concurrently_with_pregenerated_key() {
    let server = pd_kit::postgres::shared();
    let settings = super::configuration(&server.new_url());
    let mut rigs = ["one", "two"].map(|node| Rig::prepare(&format!("node = {node:?}\n{settings}")));
    let key = rigs[0].secret_file("key", &format!("{}A=\n", "5a".repeat(21)));
    std::thread::scope(|scope| {
        for rig in &mut rigs {
            let settings = &settings;
            let key = &key;
            scope.spawn(move || {
                std::fs::write(rig.home().join("pd.toml"), settings).unwrap();
                let (code, init_output) = offline(rig, &["store", "init", "--key-file", key]);
                assert_eq!(code, 0, "{init_output}");
                rig.spawn();
            });
        }
    });
    let bootstrap_count = || rigs.iter().filter(|rig| rig.output().contains("first start")).count();
    rigs[0].wait_until("one server bootstraps the installation", TIMEOUT, || bootstrap_count() > 0);
    for rig in &rigs {
        rig.wait_until("`pd admin token` succeeds", TIMEOUT, || offline(rig, &["admin", "token"]).0 == 0);
        assert!(
            !rig.output().contains("wrong key") && !rig.output().contains("readable by other users"),
            "{}",
            rig.output()
        );
    }
    assert_eq!(bootstrap_count(), 1);

    let other = rigs[0].secret_file("other", &"A".repeat(43));
    let (code, output) = offline(&rigs[0], &["store", "init", "--key-file", &other]);
    assert!(code == 1 && output.contains("wrong key"), "{output}");
    let kept = std::fs::read(rigs[0].data().join("key")).unwrap();
    assert_eq!(kept, std::fs::read(key).unwrap());
}
