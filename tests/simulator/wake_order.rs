//! Puts tasks that are woken at the same moment into a repeatable order.
//!
//! A `watch` channel wakes its waiters in a random order that cannot be seeded. After waiting on such a channel, a
//! task must therefore register here before it does anything that other tasks could observe. A single task then
//! releases the registered tasks in ticket order.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::{Notify, oneshot};

/// Collects tasks that were woken at the same moment, and releases them in ticket order.
#[derive(Clone, Debug, Default)]
pub(super) struct WakeOrder(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    inner: Mutex<Inner>,
    registered: Notify,
}

#[derive(Debug, Default)]
struct Inner {
    tickets: u64,
    waiting: BTreeMap<u64, oneshot::Sender<()>>,
}

/// A reusable ticket for a task that waits repeatedly.
#[derive(Clone, Debug)]
pub(super) struct Turn {
    order: WakeOrder,
    ticket: u64,
}

impl Turn {
    pub(super) async fn wait(&self) {
        self.order.wait_turn(self.ticket).await;
    }
}

impl WakeOrder {
    pub(super) fn turn(&self) -> Turn {
        Turn { order: self.clone(), ticket: self.ticket() }
    }

    /// Allocates a position in the order. Call this before waiting on the channel.
    pub(super) fn ticket(&self) -> u64 {
        let mut inner = self.lock();
        inner.tickets += 1;
        inner.tickets
    }

    /// Waits for this ticket's turn, which comes about a millisecond later.
    pub(super) async fn wait_turn(&self, ticket: u64) {
        let (release, released) = oneshot::channel();
        self.lock().waiting.insert(ticket, release);
        self.0.registered.notify_one();
        // An error means that the run is over.
        let _passed = released.await;
    }

    /// Releases waiting tasks in ticket order. Never returns.
    pub(super) async fn run(self) {
        loop {
            self.0.registered.notified().await;
            // Give all tasks that were woken at the same moment time to register.
            tokio::time::sleep(Duration::from_millis(1)).await;
            loop {
                let Some((_, release)) = self.lock().waiting.pop_first() else { break };
                // The task may have stopped waiting.
                let _ = release.send(());
            }
        }
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.0.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
