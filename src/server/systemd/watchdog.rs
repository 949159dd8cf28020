//! Feeds systemd's watchdog while all loops of the server turn.
//!
//! A loop that waits for its store turns: a restart would not bring the store back. One that blocks its thread, or has
//! panicked, does not.

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use pd_base::clock::SharedClock;
use pd_base::mutex::Mutex;

use super::NotifyState;

#[derive(Clone)]
pub(crate) struct Loops {
    /// Interval of turns and of feeding; `None`: there is no watchdog.
    interval: Option<Duration>,
    /// Whether each has turned since the last feeding.
    checked_in: Arc<Mutex<BTreeMap<&'static str, bool>>>,
    clock: SharedClock,
}

impl Loops {
    pub(crate) fn new(timeout: Option<Duration>, clock: SharedClock) -> Self {
        Self { interval: timeout.map(|timeout| timeout / 8), checked_in: Arc::default(), clock }
    }

    /// The same work, watched until it returns.
    pub(crate) fn watch<F: Future>(
        &self,
        name: &'static str,
        work: F,
    ) -> impl Future<Output = F::Output> + use<F> {
        let loops = self.clone();
        async move {
            let mut work = pin!(work);
            let Some(every) = loops.interval else { return work.await };
            // In the task of the work, so that it stands still with it.
            loop {
                loops.checked_in.lock().insert(name, true);
                tokio::select! {
                    biased;
                    () = loops.clock.sleep(every) => {}
                    output = &mut work => {
                        loops.checked_in.lock().remove(name);
                        return output;
                    }
                }
            }
        }
    }

    pub(crate) async fn feed_watchdog(self) {
        let Some(every) = self.interval else { return };
        loop {
            self.clock.sleep(every * 2).await;
            match self.take_stalled().as_slice() {
                [] => super::notify(NotifyState::Watchdog),
                stalled => tracing::error!(?stalled, "event loop stalled; skipping watchdog ping"),
            }
        }
    }

    fn take_stalled(&self) -> Vec<&'static str> {
        self.checked_in
            .lock()
            .iter_mut()
            .filter_map(|(name, turned)| (!std::mem::take(turned)).then_some(*name))
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use pd_base::clock::SystemClock;

    use super::*;

    #[tokio::test]
    async fn a_loop_that_waits_or_has_ended_is_fine_and_one_that_panicked_is_not() {
        let loops = Loops::new(Some(Duration::from_millis(8)), Arc::new(SystemClock::new()));
        tokio::spawn(loops.watch("waits for its store", std::future::pending::<()>()));
        assert!(tokio::spawn(loops.watch("ends", async {})).await.is_ok());
        assert!(tokio::spawn(loops.watch("panics", async { panic!("a defect") })).await.is_err());
        loops.take_stalled();
        loops.clock.sleep(Duration::from_millis(50)).await;
        assert_eq!(loops.take_stalled(), ["panics"]);
    }
}
