//! Runs potentially CPU-heavy requests on separate threads, so that they do not delay events or acknowledgments.
//!
//! A request holds a thread only while it is computing, not while it waits for its body or a store. Requests are
//! scheduled cooperatively: they switch wherever a handler awaits or calls `yield_now`. Those are also the points
//! where a request is canceled if it has used up its budget or its client has disconnected.

use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;

use axum::response::{IntoResponse as _, Response};
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use pd_base::clock::SharedClock;
use tokio::sync::{Notify, Semaphore};

use super::error::Error;

/// Maximum number of requests that compute concurrently.
const THREADS_MAX: usize = 4;
/// How long a request may run before it yields its thread to waiting requests.
const TIME_SLICE: Duration = Duration::from_millis(10);

#[derive(Debug)]
pub struct ComputePool {
    threads: Arc<Semaphore>,
    clock: SharedClock,
}

/// Signals that a request can make progress.
#[derive(Default)]
struct Wakeup(Notify);

impl Wake for Wakeup {
    fn wake(self: Arc<Self>) {
        self.0.notify_one();
    }
}

impl ComputePool {
    pub(crate) fn new(clock: SharedClock) -> Self {
        Self { threads: Arc::new(Semaphore::new(THREADS_MAX)), clock }
    }

    pub async fn run(&self, budget: Duration, mut work: BoxFuture<'static, Response>) -> Response {
        let wakeup = Arc::new(Wakeup::default());
        let mut spent = Duration::ZERO;
        loop {
            let thread = Arc::clone(&self.threads).acquire_owned().await;
            let clock = Arc::clone(&self.clock);
            let woken = Arc::clone(&wakeup);
            let slice = tokio::task::spawn_blocking(move || {
                let _thread = thread;
                let started = clock.monotonic();
                let waker = Waker::from(Arc::clone(&woken));
                loop {
                    let result = work.poll_unpin(&mut Context::from_waker(&waker));
                    let elapsed = clock.monotonic().saturating_sub(started);
                    if result.is_ready()
                        || elapsed >= TIME_SLICE
                        || woken.0.notified().now_or_never().is_none()
                    {
                        return (work, result, elapsed);
                    }
                }
            });
            match slice.await {
                Ok((_, Poll::Ready(response), _)) => return response,
                Ok((rest, Poll::Pending, elapsed)) => (work, spent) = (rest, spent + elapsed),
                Err(error) => return Error::internal(error.to_string()).into_response(),
            }
            if spent > budget {
                let seconds = budget.as_secs();
                let error = format!(
                    "the request exceeded the {seconds} s compute limit; request less data, such as a \
                     shorter time range"
                );
                return Error::invalid(error).into_response();
            }
            wakeup.0.notified().await;
        }
    }
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "tests")]
mod tests {
    use std::sync::atomic::{AtomicU64, Ordering::SeqCst};
    use std::sync::mpsc;

    use futures_util::future::join_all;
    use http::StatusCode;
    use pd_base::clock::Clock;
    use pd_base::time::Timestamp;
    use pd_wire::endpoint::COMPUTE_BUDGET;
    use tokio::sync::oneshot;

    use super::*;

    /// A clock that counts whole seconds and advances only when a test sleeps.
    #[derive(Debug, Default)]
    struct ManualClock(AtomicU64);

    impl Clock for ManualClock {
        fn now(&self) -> Timestamp {
            Timestamp::EPOCH.plus(self.monotonic())
        }
        fn monotonic(&self) -> Duration {
            Duration::from_secs(self.0.load(SeqCst))
        }
        fn sleep(&self, duration: Duration) -> BoxFuture<'_, ()> {
            Box::pin(async move {
                self.0.fetch_add(duration.as_secs(), SeqCst);
            })
        }
    }

    #[tokio::test]
    async fn compute_time_counts_against_budget_across_yields() {
        for (steps, status, seconds) in [(20, StatusCode::OK, 20), (1_000, StatusCode::BAD_REQUEST, 21)] {
            let clock = Arc::new(ManualClock::default());
            let computing = ComputePool::new(clock.clone());
            let busy = Arc::clone(&clock);
            let work = async move {
                for _ in 0..steps {
                    busy.sleep(Duration::from_secs(1)).await;
                    tokio::task::yield_now().await;
                }
                Response::default()
            };
            assert_eq!(computing.run(COMPUTE_BUDGET, work.boxed()).await.status(), status);
            assert_eq!(clock.monotonic().as_secs(), seconds);
        }
    }

    /// The computation blocks until another task on the runtime's only thread releases it, so the test fails unless
    /// that thread stays free.
    #[tokio::test]
    async fn cpu_bound_request_does_not_block_other_tasks() {
        let computing = ComputePool::new(Arc::new(ManualClock::default()));
        let (begin, begun) = oneshot::channel();
        let (end, ended) = mpsc::channel();
        let work = async move {
            begin.send(()).unwrap();
            ended.recv_timeout(Duration::from_secs(60)).unwrap();
            Response::default()
        };
        let other = async move { begun.await.map(|()| end.send(())) };
        assert_eq!(
            tokio::join!(computing.run(COMPUTE_BUDGET, work.boxed()), other).0.status(),
            StatusCode::OK
        );
    }

    #[tokio::test]
    async fn waiting_request_does_not_hold_a_thread() {
        let computing = ComputePool::new(Arc::new(ManualClock::default()));
        let barrier = Arc::new(tokio::sync::Barrier::new(3 * THREADS_MAX));
        let requests = (0..3 * THREADS_MAX).map(|_| {
            let barrier = Arc::clone(&barrier);
            computing
                .run(COMPUTE_BUDGET, async move { barrier.wait().map(|_| Response::default()).await }.boxed())
        });
        assert!(join_all(requests).await.iter().all(|response| response.status() == StatusCode::OK));
    }
}
