//! Measures ingest latency while a snapshot is being written. A read-only connection to the store tracks the
//! snapshot's progress.

use std::time::Duration;

use pd_base::clock::{Clock as _, SystemClock};
use pd_kit::bench::load::{self, End, Load, Plan};
use pd_kit::rig::Rig;
use rusqlite::{Connection, OpenFlags};

use crate::{figure, millis, plan};

/// The length of one measurement window. Each window is a separate load run.
const WINDOW: Duration = Duration::from_millis(500);
/// The time between events on each connection, chosen to keep the machine busy without saturating it.
const SEND_INTERVAL: Duration = Duration::from_millis(50);
/// Minimum number of windows without snapshot activity. These windows serve as the baseline.
const QUIET_WINDOWS: usize = 10;

/// Keeps the server under load until it has written a snapshot of the incidents, or until `limit` has elapsed.
pub(crate) fn measure(rig: &Rig, limit: Duration) {
    let path = rig.data().join("pd.db");
    let store = Connection::open_with_flags(path, OpenFlags::SQLITE_OPEN_READ_ONLY).unwrap();
    let progress = || -> (i64, i64) {
        let count = |sql: &str| store.query_row(sql, [], |row| row.get(0)).unwrap();
        (
            count("SELECT count(*) FROM snapshot_part JOIN log ON log.id = log WHERE name = 'incidents'"),
            count("SELECT count(*) FROM snapshot JOIN log ON log.id = log WHERE name = 'incidents'"),
        )
    };
    let mut quiet = Load::default();
    let mut busy = Load::default();
    let clock = SystemClock::new();
    let paced = Plan { keys_from: None, every: SEND_INTERVAL, ..plan(rig, End::After(WINDOW)) };
    let mut windows = 0;
    let mut began = None;
    let mut took = None;
    let mut before = progress();
    while clock.monotonic() < limit && (took.is_none() || windows < QUIET_WINDOWS) {
        let load = load::run(&paced);
        let after = progress();
        if after.0 == before.0 {
            quiet.add(load);
            windows += 1;
        } else {
            began.get_or_insert(clock.monotonic().saturating_sub(WINDOW));
            busy.add(load);
        }
        if after.1 > before.1 {
            took = began.map(|began| clock.monotonic() - began);
        }
        before = after;
    }
    match took {
        Some(took) => {
            figure("a snapshot of the incidents, written in", format!("{:.1} s", took.as_secs_f64()))
        }
        None => figure("a snapshot of the incidents was not finished; parts that were written", before.0),
    }
    if busy.accepted == 0 {
        return;
    }
    figure("p99 while no snapshot is written", millis(quiet.latency(0.99)));
    figure("p99 while a snapshot is written", millis(busy.latency(0.99)));
    let ratio = busy.latency(0.99).as_secs_f64() / quiet.latency(0.99).as_secs_f64();
    figure("p99 with a snapshot against without (aim: at most 2)", format!("{ratio:.2}"));
}
