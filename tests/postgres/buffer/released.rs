//! Replays a buffer that 0.4.0 wrote. `tests/golden/buffer/make.sh` shows how it was written.

use pd_kit::database_outage::wait_for_recovery;
use pd_kit::mocks::smtp;
use pd_kit::office::assert_contains_all;
use pd_kit::postgres::shared;
use pd_kit::rig::Rig;

use super::BUFFER;
use crate::{TIMEOUT, configuration, triggered};

#[test]
fn buffer_from_0_4_0_is_replayed_with_its_pages() {
    let url = shared().new_url();
    let relay = smtp::Server::start();
    let mut rig = Rig::prepare(&format!("node = 'one'\n{}{}\n{BUFFER}", configuration(&url), relay.config()));
    rig.use_released_data("buffer");
    rig.ok(&["store", "init", &url]);
    rig.ok(&["store", "copy", "sqlite:pd.db", &url, "--data", "data"]);
    // The copy does not start while the data directory has a buffer with events.
    std::fs::rename(rig.data().join("unreplayed.db"), rig.data().join("buffer.db")).unwrap();
    let written_at: u64 = std::fs::read_to_string(rig.data().join("at")).unwrap().trim().parse().unwrap();
    rig.stop_clock_at(&written_at.to_string());
    rig.up();
    wait_for_recovery(&rig);

    let timeline = || String::from_utf8(rig.pd(&["show", "db1"]).stdout).unwrap();
    rig.wait_until("the timeline shows the page", TIMEOUT, || {
        timeline().contains("Outage page sent to Dana by email")
    });
    assert_contains_all(&timeline(), &["Triggered 2 more times"]);
    let open = triggered(&rig);
    assert_eq!(["db1", "db2"].map(|host| open.matches(host).count()), [1, 0], "{open}");
    // Nobody could acknowledge such a page, so the incident must still page, after waiting for a replayed resolve.
    rig.stop_clock_at(&(written_at + 60).to_string());
    rig.restart();
    rig.wait_until("the incident pages", TIMEOUT, || {
        relay.emails().iter().any(|email| email.text().contains("db1"))
    });
}
