//! Pings systemd's watchdog as long as all of the server's loops are alive.
//!
//! A loop that is waiting for its store counts as alive, because a restart would not fix a store outage. A loop
//! that blocks its thread or has panicked counts as stalled.

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use pd_base::clock::SharedClock;
use pd_base::mutex::Mutex;

use super::NotifyState;

#[derive(Clone)]
pub(crate) struct Loops {
    /// How often each loop checks in, or `None` if there is no watchdog. The watchdog is pinged once every two
    /// intervals.
    interval: Option<Duration>,
    /// Whether each loop has checked in since the last watchdog check.
    checked_in: Arc<Mutex<BTreeMap<&'static str, bool>>>,
    clock: SharedClock,
}

impl Loops {
    pub(crate) fn new(timeout: Option<Duration>, clock: SharedClock) -> Self {
        Self { interval: timeout.map(|timeout| timeout / 8), checked_in: Arc::default(), clock }
    }

    /// Wraps `work` so that it is monitored until it returns.
    pub(crate) fn watch<F: Future>(
        &self,
        name: &'static str,
        work: F,
    ) -> impl Future<Output = F::Output> + use<F> {
        let loops = self.clone();
        async move {
            let mut work = pin!(work);
            let Some(interval) = loops.interval else { return work.await };
            // Check in from the same task as the work, so that check-ins stop when the work blocks.
            loop {
                loops.checked_in.lock().insert(name, true);
                tokio::select! {
                    biased;
                    () = loops.clock.sleep(interval) => {}
                    output = &mut work => {
                        loops.checked_in.lock().remove(name);
                        return output;
                    }
                }
            }
        }
    }

    pub(crate) async fn feed_watchdog(self) {
        let Some(interval) = self.interval else { return };
        loop {
            self.clock.sleep(interval * 2).await;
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
            .filter_map(|(name, checked_in)| (!std::mem::take(checked_in)).then_some(*name))
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use pd_base::clock::SystemClock;

    use super::*;

    #[tokio::test]
    async fn panicked_loop_is_reported_as_stalled_but_waiting_loop_is_not() {
        let loops = Loops::new(Some(Duration::from_millis(8)), Arc::new(SystemClock::new()));
        tokio::spawn(loops.watch("waits for its store", std::future::pending::<()>()));
        assert!(tokio::spawn(loops.watch("ends", async {})).await.is_ok());
        assert!(tokio::spawn(loops.watch("panics", async { panic!("a defect") })).await.is_err());
        loops.take_stalled();
        loops.clock.sleep(Duration::from_millis(50)).await;
        assert_eq!(loops.take_stalled(), ["panics"]);
    }
}
