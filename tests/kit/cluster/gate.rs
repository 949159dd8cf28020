//! Access to the one cluster of a test run: shared by many tests, or exclusive to one.

use std::io::Write as _;
use std::ops::Deref;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::{Condvar, Mutex, MutexGuard, OnceLock, PoisonError};

use super::{Access, Cluster, Speed};

/// Shared access. Take it once per test: a second one in the same test deadlocks with a test that waits for exclusive
/// access.
pub struct Shared(&'static Cluster);

/// Exclusive access. Dropping it repairs the cluster.
pub struct Alone(&'static Cluster);

/// The tests that use the cluster.
struct AccessState {
    sharing: u32,
    alone: bool,
    /// Tests that wait for exclusive access. They have priority: shared access is given only when there are none.
    waiting: u32,
}

static STATE: Mutex<AccessState> = Mutex::new(AccessState { sharing: 0, alone: false, waiting: 0 });
static CHANGED: Condvar = Condvar::new();

/// Waits for shared access; `None` if there is no cluster, after a line on standard error.
pub fn shared() -> Option<Shared> {
    let cluster = cluster()?;
    let mut inside = lock_state();
    while inside.alone || inside.waiting > 0 {
        inside = wait(inside);
    }
    inside.sharing += 1;
    Some(Shared(cluster))
}

/// Waits for exclusive access, to break the cluster; `None` if there is none, after a line on standard error.
pub fn alone() -> Option<Alone> {
    let cluster = cluster()?;
    let mut inside = lock_state();
    inside.waiting += 1;
    while inside.alone || inside.sharing > 0 {
        inside = wait(inside);
    }
    inside.waiting -= 1;
    inside.alone = true;
    Some(Alone(cluster))
}

/// As [`alone`], but only where packets can be dropped; `None` elsewhere, after a line on standard error.
pub fn alone_with_partitions() -> Option<Alone> {
    static SAID: OnceLock<()> = OnceLock::new();
    let cluster = cluster()?;
    if !cluster.network.can_part() {
        let text = "tests of partitions: network namespaces need root and iproute2";
        SAID.get_or_init(|| report_skipped(text, rustix::process::geteuid().is_root()));
        return None;
    }
    alone()
}

/// The cluster of this process, started by the first test that needs it.
fn cluster() -> Option<&'static Cluster> {
    static CLUSTER: OnceLock<Option<Cluster>> = OnceLock::new();
    let started = CLUSTER.get_or_init(|| {
        if !is_enabled() {
            return None;
        }
        match Cluster::start(Speed::Start) {
            Ok(cluster) => Some(cluster),
            Err(text) => {
                report_skipped(&format!("tests on Cassandra nodes: {text}"), true);
                None
            }
        }
    });
    started.as_ref()
}

/// Whether tests on nodes run. `PD_TEST_CLUSTER=off` skips them, with one line on standard error.
pub fn is_enabled() -> bool {
    static WANTED: OnceLock<bool> = OnceLock::new();
    *WANTED.get_or_init(|| {
        let wanted = std::env::var("PD_TEST_CLUSTER").as_deref() != Ok("off");
        if !wanted {
            report_skipped("tests on Cassandra nodes, because PD_TEST_CLUSTER is off", false);
        }
        wanted
    })
}

/// Prints one line about what is not run.
///
/// # Panics
/// With `CI` in the environment, if `required`.
pub fn report_skipped(text: &str, required: bool) {
    assert!(!required || std::env::var_os("CI").is_none(), "{text}; with CI set they are required");
    // Not by a macro: what a test prints with those is only shown when it fails.
    let _ = writeln!(std::io::stderr(), "not run: {text}");
}

fn lock_state() -> MutexGuard<'static, AccessState> {
    STATE.lock().unwrap_or_else(PoisonError::into_inner)
}

fn wait(inside: MutexGuard<'static, AccessState>) -> MutexGuard<'static, AccessState> {
    CHANGED.wait(inside).unwrap_or_else(PoisonError::into_inner)
}

impl Deref for Shared {
    type Target = Access;

    fn deref(&self) -> &Access {
        self.0
    }
}

impl Drop for Shared {
    fn drop(&mut self) {
        lock_state().sharing -= 1;
        CHANGED.notify_all();
    }
}

impl Deref for Alone {
    type Target = Cluster;

    fn deref(&self) -> &Cluster {
        self.0
    }
}

impl Drop for Alone {
    fn drop(&mut self) {
        // The next test gets access in any case: a broken cluster shows as its failure rather than as a deadlock.
        let mended = catch_unwind(AssertUnwindSafe(|| self.0.repair()));
        lock_state().alone = false;
        CHANGED.notify_all();
        if let Err(panic) = mended
            && !std::thread::panicking()
        {
            resume_unwind(panic);
        }
    }
}
