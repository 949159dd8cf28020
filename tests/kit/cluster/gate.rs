//! Access to the one cluster of a test run: shared by many tests, or exclusive to one.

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

/// Waits for shared access.
pub fn shared() -> Shared {
    let cluster = cluster();
    let mut inside = lock_state();
    while inside.alone || inside.waiting > 0 {
        inside = wait(inside);
    }
    inside.sharing += 1;
    Shared(cluster)
}

/// Waits for exclusive access, to break the cluster.
pub fn alone() -> Alone {
    let cluster = cluster();
    let mut inside = lock_state();
    inside.waiting += 1;
    while inside.alone || inside.sharing > 0 {
        inside = wait(inside);
    }
    inside.waiting -= 1;
    inside.alone = true;
    Alone(cluster)
}

/// As [`alone`], for tests that drop packets.
pub fn alone_with_partitions() -> Alone {
    assert!(cluster().network.can_partition(), "network partitions need root and iproute2");
    alone()
}

/// The cluster of this process, started by the first test that needs it. Panics if a tool is missing.
fn cluster() -> &'static Cluster {
    static CLUSTER: OnceLock<Result<Cluster, String>> = OnceLock::new();
    let started = CLUSTER.get_or_init(|| Cluster::start(Speed::Start));
    started.as_ref().unwrap_or_else(|reason| panic!("cannot start Cassandra: {reason}"))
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
