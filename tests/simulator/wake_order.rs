//! Puts tasks that are woken at the same moment into a repeatable order.
//!
//! A `watch` channel wakes its waiters in a random order that cannot be seeded. A task that waits for one passes here
//! before it does anything that others could notice: all only register, and one task lets them continue in order.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::{Notify, oneshot};

/// See the module.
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

/// The place of one task that waits again and again.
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

    /// A place in the order; to be taken before waiting for the channel.
    pub(super) fn ticket(&self) -> u64 {
        let mut inner = self.lock();
        inner.tickets += 1;
        inner.tickets
    }

    /// Waits for this ticket's turn, a moment later.
    pub(super) async fn wait_turn(&self, ticket: u64) {
        let (go, gone) = oneshot::channel();
        self.lock().waiting.insert(ticket, go);
        self.0.registered.notify_one();
        // An error means that the run is over.
        let _passed = gone.await;
    }

    /// Lets tasks continue, for ever.
    pub(super) async fn run(self) {
        loop {
            self.0.registered.notified().await;
            // By then all tasks that were woken at that moment have registered.
            tokio::time::sleep(Duration::from_millis(1)).await;
            loop {
                let Some((_, go)) = self.lock().waiting.pop_first() else { break };
                // The task may have stopped waiting.
                let _ = go.send(());
            }
        }
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.0.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
