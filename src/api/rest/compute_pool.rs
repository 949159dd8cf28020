//! Runs requests that may compute long on threads of their own, so that they delay neither events nor acknowledgements.
//!
//! A request has a thread only while it computes, not while it waits for its body or a store. Requests take turns wherever
//! their handlers wait or call `yield_now`; there, too, one ends that has used its budget or lost its client.

use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;

use axum::response::{IntoResponse as _, Response};
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use pd_base::clock::SharedClock;
use tokio::sync::{Notify, Semaphore};

use super::error::Error;

/// Requests that compute at the same time.
const THREADS_MAX: usize = 4;
/// After this time, a request lets those that wait go first.
const TIME_SLICE: Duration = Duration::from_millis(10);

#[derive(Debug)]
pub struct ComputePool {
    threads: Arc<Semaphore>,
    clock: SharedClock,
}

/// Says that a request can go on.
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
        let (wakeup, mut spent) = (Arc::new(Wakeup::default()), Duration::ZERO);
        loop {
            let thread = Arc::clone(&self.threads).acquire_owned().await;
            let (clock, woken) = (Arc::clone(&self.clock), Arc::clone(&wakeup));
            let turn = tokio::task::spawn_blocking(move || {
                let (_thread, began, waker) = (thread, clock.monotonic(), Waker::from(Arc::clone(&woken)));
                loop {
                    let result = work.poll_unpin(&mut Context::from_waker(&waker));
                    let took = clock.monotonic().saturating_sub(began);
                    if result.is_ready() || took >= TIME_SLICE || woken.0.notified().now_or_never().is_none()
                    {
                        return (work, result, took);
                    }
                }
            });
            match turn.await {
                Ok((_, Poll::Ready(response), _)) => return response,
                Ok((rest, Poll::Pending, took)) => (work, spent) = (rest, spent + took),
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

    /// In seconds, which pass only when a test says so.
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
    async fn the_steps_of_a_request_share_one_budget() {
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

    /// The runtime has one thread, which must stay free to end the computation.
    #[tokio::test]
    async fn other_tasks_go_on_while_a_request_computes() {
        let computing = ComputePool::new(Arc::new(ManualClock::default()));
        let ((begin, begun), (end, ended)) = (oneshot::channel(), mpsc::channel());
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
    async fn a_request_that_waits_needs_no_thread() {
        let computing = ComputePool::new(Arc::new(ManualClock::default()));
        let all_here = Arc::new(tokio::sync::Barrier::new(3 * THREADS_MAX));
        let requests = (0..3 * THREADS_MAX).map(|_| {
            let all_here = Arc::clone(&all_here);
            computing.run(
                COMPUTE_BUDGET,
                async move { all_here.wait().map(|_| Response::default()).await }.boxed(),
            )
        });
        assert!(join_all(requests).await.iter().all(|response| response.status() == StatusCode::OK));
    }
}
