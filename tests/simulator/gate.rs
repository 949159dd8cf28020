//! A gate that a process passes through at every point where it could be stopped. A frozen process waits at the
//! gate, and a dead one never passes it again.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll};

use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

/// The gate of one process.
#[derive(Clone, Debug)]
pub(super) struct Gate(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    frozen: AtomicBool,
    /// Notifies waiting tasks when the process thaws. `Notify` wakes them in FIFO order, whereas a `watch` channel
    /// would make runs nondeterministic.
    thawed: Notify,
    dead: CancellationToken,
}

impl Gate {
    pub(super) fn new() -> Self {
        let thawed = Notify::new();
        Self(Arc::new(Inner { frozen: AtomicBool::new(false), thawed, dead: CancellationToken::new() }))
    }

    pub(super) fn freeze(&self, frozen: bool) {
        self.0.frozen.store(frozen, Ordering::Relaxed);
        if !frozen {
            self.0.thawed.notify_waiters();
        }
    }

    pub(super) fn is_frozen(&self) -> bool {
        self.0.frozen.load(Ordering::Relaxed)
    }

    pub(super) fn kill(&self) {
        self.0.dead.cancel();
    }

    pub(super) async fn wait_while_frozen(&self) {
        while self.is_frozen() {
            self.0.thawed.notified().await;
        }
    }

    /// Runs `work` as part of the process, pausing while the process is frozen. Returns `None` if the process dies
    /// first.
    pub(super) async fn within<F: Future + Send>(&self, work: F) -> Option<F::Output> {
        tokio::select! {
            biased;
            () = self.0.dead.cancelled() => None,
            done = self.gated(work) => Some(done),
        }
    }

    /// Runs `work`, pausing while the process is frozen.
    pub(super) fn gated<F: Future + Send>(&self, work: F) -> Gated<F> {
        Gated { gate: self.clone(), work: Box::pin(work), thawed: None }
    }
}

/// See [`Gate::gated`].
pub(super) struct Gated<F> {
    gate: Gate,
    work: Pin<Box<F>>,
    thawed: Option<Pin<Box<dyn Future<Output = ()> + Send>>>,
}

impl<F: Future> Future for Gated<F> {
    type Output = F::Output;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<F::Output> {
        if self.gate.is_frozen() {
            let gate = self.gate.clone();
            let thawed =
                self.thawed.get_or_insert_with(|| Box::pin(async move { gate.wait_while_frozen().await }));
            if thawed.as_mut().poll(context).is_pending() {
                return Poll::Pending;
            }
        }
        self.thawed = None;
        self.work.as_mut().poll(context)
    }
}
