//! Tests upgrading a shared store from the first storage format while servers on older releases are still
//! publishing their status to the store.

use pd_base::clock::{Clock as _, SystemClock};
use pd_domain::format::{NEWEST, PREVIOUS};
use pd_kit::office::assert_contains_all;
use pd_kit::postgres::shared;
use pd_kit::rig::Rig;
use pd_store::shared::ProcessReport;
use serde_json::json;

use crate::{TIMEOUT, configuration, open, triggered};

/// Publishes the status of a server named `old`. The report is dated in the future, so that it stays recent even if
/// the test is slow.
fn report_peer(url: &str, version: &str, newest_format: u16) {
    let text = json!({"node": "old", "version": version, "newest_format": newest_format}).to_string();
    let report = ProcessReport { at: SystemClock::new().now().plus(TIMEOUT), text };
    tokio::runtime::Runtime::new().unwrap().block_on(async {
        open(url).await.presence().await.unwrap().report("old", report).await.unwrap();
    });
}

#[test]
fn new_storage_format_is_enabled_only_when_all_servers_support_it() {
    let url = shared().new_url();
    let mut rig = Rig::prepare(&configuration(&url));
    rig.use_released_data("15bf717");
    rig.ok(&["store", "init", &url]);
    rig.ok(&["store", "copy", "sqlite:pd.db", &url, "--data", "data"]);

    report_peer(&url, "0.2.0", 5);
    rig.listen().unwrap();
    let advice = "old (0.2.0). Upgrade every server to 0.3.0 first";
    rig.wait_until("the server reports which peer to upgrade", TIMEOUT, || {
        let health = rig.get("/health");
        health.status == 503 && health.json().to_string().contains(advice) && rig.output().contains(advice)
    });
    assert_eq!(rig.trigger("meanwhile").status, 202);

    report_peer(&url, "0.3.0", PREVIOUS);
    let format = || rig.get("/status").json()["status"]["format"].take();
    rig.wait_until("the data is migrated", TIMEOUT, || format() == PREVIOUS);
    rig.wait_until("the event opens an incident", TIMEOUT, || triggered(&rig).contains("meanwhile"));
    rig.ok(&["user", "invite", "hana@example.org", "--print"]);
    let output = |command: &str| {
        String::from_utf8(
            rig.shell(&format!("PD_URL={} PD_TOKEN={} pd {command} 2>&1", rig.url(), rig.context().token))
                .stdout,
        )
        .unwrap()
    };
    for command in ["store upgrade", "store upgrade --dry-run", "status", "doctor"] {
        assert_contains_all(&output(command), &["cannot read storage format 8: old"]);
    }
    assert_eq!(format(), PREVIOUS);

    let upgrade_peer = || {
        report_peer(&url, "0.5.0", NEWEST);
        rig.wait_until("the status suggests `pd store upgrade`", TIMEOUT, || {
            output("status").contains("run `pd store upgrade` to enable storage format")
        });
    };
    upgrade_peer();
    // The peer is rolled back just before the command runs, and the server has not noticed yet.
    report_peer(&url, "0.3.0", PREVIOUS);
    assert_contains_all(&output("store upgrade"), &["cannot read storage format 8: old"]);
    assert_eq!(format(), PREVIOUS);

    upgrade_peer();
    rig.ok(&["store", "upgrade"]);
    assert_eq!(format(), NEWEST);

    report_peer(&url, "0.3.0", PREVIOUS);
    rig.wait_until("the doctor reports the stopped server", TIMEOUT, || {
        output("doctor").contains("outdated servers have stopped paging")
    });
    assert_contains_all(&output("store upgrade"), &["cannot read storage format 8: old (0.3.0)"]);
}
