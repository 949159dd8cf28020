//! A value that tasks can wait on. Unlike a `watch` channel, it wakes them in a repeatable order, which keeps the
//! simulation deterministic.

use pd_base::mutex::Mutex;
use tokio::sync::Notify;

#[derive(Default)]
pub(crate) struct OrderedWatch<T> {
    value: Mutex<T>,
    changed: Notify,
}

impl<T: Clone> OrderedWatch<T> {
    pub(crate) fn get(&self) -> T {
        self.value.lock().clone()
    }

    pub(crate) fn set(&self, value: T) {
        *self.value.lock() = value;
        self.changed.notify_waiters();
    }

    pub(crate) async fn wait_for(&self, condition: impl Fn(&T) -> bool) {
        loop {
            // Register first, so that a change right after the check is not missed.
            let changed = self.changed.notified();
            if condition(&self.value.lock()) {
                return;
            }
            changed.await;
        }
    }
}
