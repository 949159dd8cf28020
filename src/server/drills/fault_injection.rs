//! Injects drill faults into this process.

use std::sync::Arc;
use std::time::Duration;

use pd_base::clock::Offset;
use pd_domain::user::channel::Channel;
use pd_pipeline::drill::Guard;
use pd_pipeline::drill::plan::InjectedFault;
use pd_store::shared::Database;
use tokio::sync::watch;

use crate::stores::append_timings::StoreFaults;

/// Fault switches that the process's components read. Initially, all are off.
#[derive(Clone, Debug)]
pub(crate) struct FaultInjector {
    pub(crate) clock: Offset,
    pub(crate) store: StoreFaults,
    /// Whether the stages are paused.
    pub(crate) stages_paused: watch::Sender<bool>,
    /// The channel whose provider is treated as down.
    pub(crate) failed_provider: watch::Sender<Option<Channel>>,
    /// Whether every event is stored twice.
    pub(crate) duplicate_events: watch::Sender<bool>,
    /// The fault that is active.
    pub(crate) active: watch::Sender<Option<InjectedFault>>,
}

impl FaultInjector {
    pub(crate) fn new(clock: Offset) -> Self {
        Self {
            clock,
            store: StoreFaults::default(),
            stages_paused: watch::Sender::new(false),
            failed_provider: watch::Sender::new(None),
            duplicate_events: watch::Sender::new(false),
            active: watch::Sender::new(None),
        }
    }

    /// Injects a fault until the guard is dropped.
    pub(crate) fn inject(&self, effect: &InjectedFault, stores: Vec<Database>) -> Guard {
        let fault =
            ActiveFault { effect: effect.clone(), faults: self.clone(), offset: self.clock.get(), stores };
        fault.apply(true);
        Box::new(fault)
    }
}

struct ActiveFault {
    effect: InjectedFault,
    faults: FaultInjector,
    /// The clock's offset before the fault, in milliseconds.
    offset: i64,
    stores: Vec<Database>,
}

impl ActiveFault {
    fn apply(&self, on: bool) {
        let faults = &self.faults;
        match &self.effect {
            InjectedFault::Datacenter(name) => {
                for store in self.stores.iter().filter_map(Database::cassandra) {
                    store.isolate_datacenter(on.then_some(name));
                }
            }
            InjectedFault::SlowStore(latency) => {
                faults.store.set_latency(if on { *latency } else { Duration::ZERO })
            }
            InjectedFault::Database => faults.store.set_down(on),
            InjectedFault::Node => _ = faults.stages_paused.send_replace(on),
            InjectedFault::Provider(channel) => {
                _ = faults.failed_provider.send_replace(on.then_some(*channel))
            }
            InjectedFault::DuplicateInput => _ = faults.duplicate_events.send_replace(on),
            InjectedFault::Clock(skew) => {
                faults.clock.set(if on { self.offset.saturating_add(*skew) } else { self.offset });
                for store in self.stores.iter().filter_map(Database::cassandra).map(Arc::clone) {
                    // Refresh the store's report now. Otherwise the reported clock skew could be half a minute out
                    // of date.
                    tokio::spawn(async move { store.refresh_report().await });
                }
            }
        }
        faults.active.send_replace(on.then(|| self.effect.clone()));
    }
}

impl Drop for ActiveFault {
    fn drop(&mut self) {
        self.apply(false);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dropping_the_guard_reverts_the_fault() {
        let offset = Offset::default();
        offset.set(700);
        let faults = FaultInjector::new(offset.clone());
        let observe = || {
            let down = *faults.failed_provider.borrow();
            (
                *faults.stages_paused.borrow(),
                down,
                *faults.duplicate_events.borrow(),
                offset.get(),
                faults.store.latency(),
            )
        };
        let no_fault = (false, None, false, 700, Duration::ZERO);
        let latency = Duration::from_millis(300);
        for (effect, expected) in [
            (InjectedFault::Node, (true, None, false, 700, Duration::ZERO)),
            (
                InjectedFault::Provider(Channel::Email),
                (false, Some(Channel::Email), false, 700, Duration::ZERO),
            ),
            (InjectedFault::DuplicateInput, (false, None, true, 700, Duration::ZERO)),
            (InjectedFault::Clock(-2000), (false, None, false, -1300, Duration::ZERO)),
            (InjectedFault::SlowStore(latency), (false, None, false, 700, latency)),
        ] {
            let guard = faults.inject(&effect, Vec::new());
            assert_eq!(observe(), expected);
            assert_eq!(faults.active.borrow().as_ref(), Some(&effect));
            drop(guard);
            assert_eq!(observe(), no_fault);
            assert!(faults.active.borrow().is_none());
        }
    }
}
