//! Controls access to the one cluster that a test run uses. Tests can either share the cluster or hold it
//! exclusively.

use std::ops::Deref;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::{Condvar, Mutex, MutexGuard, OnceLock, PoisonError};

use super::{Access, Cluster, Speed};

/// A guard for shared access. Take it only once per test, because taking it again deadlocks if another test is
/// waiting for exclusive access.
pub struct Shared(&'static Cluster);

/// A guard for exclusive access. Dropping it repairs the cluster.
pub struct Alone(&'static Cluster);

/// Tracks the tests that are using or waiting for the cluster.
struct AccessState {
    sharing: u32,
    alone: bool,
    /// The number of tests waiting for exclusive access. They have priority, so shared access is granted only when
    /// no test is waiting.
    waiting: u32,
}

static STATE: Mutex<AccessState> = Mutex::new(AccessState { sharing: 0, alone: false, waiting: 0 });
static CHANGED: Condvar = Condvar::new();

/// Waits for shared access.
pub fn shared() -> Shared {
    let cluster = cluster();
    let mut state = lock_state();
    while state.alone || state.waiting > 0 {
        state = wait(state);
    }
    state.sharing += 1;
    Shared(cluster)
}

/// Waits for exclusive access, which a test needs in order to inject faults.
pub fn alone() -> Alone {
    let cluster = cluster();
    let mut state = lock_state();
    state.waiting += 1;
    while state.alone || state.sharing > 0 {
        state = wait(state);
    }
    state.waiting -= 1;
    state.alone = true;
    Alone(cluster)
}

/// Like [`alone`], but also asserts that this machine can drop packets.
pub fn alone_with_partitions() -> Alone {
    assert!(cluster().network.can_partition(), "network partitions need root and iproute2");
    alone()
}

/// Returns this process's cluster, starting it on first use. Panics if a required tool is missing.
fn cluster() -> &'static Cluster {
    static CLUSTER: OnceLock<Result<Cluster, String>> = OnceLock::new();
    let started = CLUSTER.get_or_init(|| Cluster::start(Speed::Start));
    started.as_ref().unwrap_or_else(|reason| panic!("cannot start Cassandra: {reason}"))
}

fn lock_state() -> MutexGuard<'static, AccessState> {
    STATE.lock().unwrap_or_else(PoisonError::into_inner)
}

fn wait(state: MutexGuard<'static, AccessState>) -> MutexGuard<'static, AccessState> {
    CHANGED.wait(state).unwrap_or_else(PoisonError::into_inner)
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
        // Release access even if the repair panics, so that a broken cluster fails the next test instead of
        // deadlocking it.
        let repaired = catch_unwind(AssertUnwindSafe(|| self.0.repair()));
        lock_state().alone = false;
        CHANGED.notify_all();
        if let Err(panic) = repaired
            && !std::thread::panicking()
        {
            resume_unwind(panic);
        }
    }
}
