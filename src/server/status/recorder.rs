//! Stores this process's activity, by a command once a minute if there was any.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use pd_api::TokenUses;
use pd_api::deps::ActivityRecorder;
use pd_base::clock::{SharedClock, within};
use pd_base::ids::SharedIds;
use pd_base::time::Timestamp;
use pd_domain::activity::{Activity, AwayCause, Lapse, LapseKind};
use pd_domain::command::{Actor, Operation};
use pd_domain::incidents::state::State;
use pd_domain::schedule::Span;
use pd_pipeline::ingest::{CommandIntake, Tally};
use tokio::sync::{mpsc, oneshot, watch};
use tokio_util::sync::CancellationToken;

use super::sign_of_life::SignOfLife;

const EVERY: Duration = Duration::from_secs(60);
/// How long a report, or the shutdown, waits for the last record.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(2);
const WAITING_MAX: usize = 64;

/// How a process learns that the installation was away before it started.
pub(crate) enum Predecessor {
    File(SignOfLife),
    /// The last report of any process of a cluster, if none was running.
    Reports(oneshot::Receiver<Timestamp>),
}

pub(crate) struct Recorder {
    pub(crate) commands: CommandIntake,
    pub(crate) incidents: watch::Receiver<Arc<State>>,
    pub(crate) tally: Arc<Tally>,
    pub(crate) token_uses: Arc<TokenUses>,
    pub(crate) node: String,
    pub(crate) clock: SharedClock,
    pub(crate) ids: SharedIds,
}

/// Asks for a record now.
pub(crate) struct Handle {
    requests: mpsc::Sender<oneshot::Sender<()>>,
    clock: SharedClock,
}

impl ActivityRecorder for Handle {
    fn catch_up(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let (done, recorded) = oneshot::channel();
            if self.requests.try_send(done).is_ok() {
                within(&*self.clock, CATCH_UP_TIMEOUT, recorded).await;
            }
        })
    }
}

struct Task {
    deps: Recorder,
    /// Accepted events that are in a record.
    accepted: u64,
    /// A record without a result, and its idempotency key: it may be stored already.
    unconfirmed: Option<(Arc<str>, Activity)>,
    /// Set once the time away is stored, so that a start that fails soon does not hide it.
    sign_of_life: Option<SignOfLife>,
}

impl Recorder {
    /// The task ends with a last record, after `stop`.
    pub(crate) fn start(
        self,
        predecessor: Predecessor,
        stop: CancellationToken,
    ) -> (Handle, impl Future<Output = ()> + Send + use<>) {
        let (requests, asked) = mpsc::channel(WAITING_MAX);
        let handle = Handle { requests, clock: Arc::clone(&self.clock) };
        let started_at = self.clock.now();
        let mut task = Task { deps: self, accepted: 0, unconfirmed: None, sign_of_life: None };
        let run = async move {
            stop.run_until_cancelled(task.run(predecessor, started_at, asked)).await;
            let clock = Arc::clone(&task.deps.clock);
            within(&*clock, CATCH_UP_TIMEOUT, task.record()).await;
            task.sign_of_life.iter().for_each(|sign| sign.end(clock.now()));
        };
        (handle, run)
    }
}

impl Task {
    async fn run(
        &mut self,
        predecessor: Predecessor,
        started_at: Timestamp,
        mut asked: mpsc::Receiver<oneshot::Sender<()>>,
    ) {
        let Ok(state) =
            self.deps.incidents.wait_for(|state| state.account.is_some()).await.map(|it| it.clone())
        else {
            return;
        };
        let recorded_until = state.ledger.covered.map(|covered| covered.end);
        drop(state);
        let (last_sign, mut sign_of_life) = match predecessor {
            Predecessor::File(file) => {
                (file.last().or(recorded_until.map(|at| (at, AwayCause::Unknown))), Some(file))
            }
            Predecessor::Reports(latest) => (latest.await.ok().map(|at| (at, AwayCause::Unknown)), None),
        };
        let away = last_sign.map(|(at, cause)| Lapse {
            span: Span { start: at.max(recorded_until.unwrap_or(at)).min(started_at), end: started_at },
            node: self.deps.node.as_str().into(),
            kind: LapseKind::Away(cause),
        });
        if away.is_some() || recorded_until.is_none() {
            self.prepare(Activity {
                at: started_at,
                lapses: away.into_iter().collect(),
                ..Activity::default()
            });
        }
        let mut waiting: Option<oneshot::Sender<()>> = None;
        let mut is_confirmed = self.confirm().await;
        loop {
            if is_confirmed && let Some(sign) = sign_of_life.take() {
                sign.begin(self.deps.clock.now());
                self.sign_of_life = Some(sign);
            }
            drop(waiting.take());
            waiting = within(&*self.deps.clock, EVERY, asked.recv()).await.flatten();
            if asked.is_closed() {
                return;
            }
            self.sign_of_life.iter().for_each(|sign| sign.renew(self.deps.clock.now()));
            is_confirmed = self.record().await;
        }
    }

    /// Returns whether nothing is left to store.
    async fn record(&mut self) -> bool {
        let state = Arc::clone(&self.deps.incidents.borrow());
        if state.account.is_none() || !self.confirm().await {
            return false;
        }
        let accepted = self.deps.tally.accepted();
        let activity = Activity {
            at: self.deps.clock.now(),
            accepted: accepted - std::mem::replace(&mut self.accepted, accepted),
            lapses: self.deps.tally.take_lapses(&self.deps.node),
            token_uses: self.deps.token_uses.unrecorded(&state),
        };
        if activity != (Activity { at: activity.at, ..Activity::default() }) {
            self.prepare(activity);
        }
        self.confirm().await
    }

    fn prepare(&mut self, activity: Activity) {
        self.unconfirmed = Some((self.deps.ids.uuid(activity.at).to_string().into(), activity));
    }

    /// Submits the record that has no result yet; returns whether none is left.
    async fn confirm(&mut self) -> bool {
        let Some((key, activity)) = self.unconfirmed.clone() else { return true };
        let operation = Operation::RecordActivity(Box::new(activity));
        match self.deps.commands.submit(Actor::SERVER, Some(key), operation).await {
            Ok(_) => self.unconfirmed = None,
            Err(error) => tracing::debug!(%error, "activity not recorded yet"),
        }
        self.unconfirmed.is_none()
    }
}
