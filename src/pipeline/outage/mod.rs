//! Keeps a server paging while the shared store is down, and brings the store up to date afterward. The design and
//! its invariants are described in `docs/design/buffer.md`.
//!
//! Suggested reading order:
//!
//! 1. `controller` follows an outage from start to end, using `detector` and `election`.
//! 2. `local` runs the rules, and records what they change in `change_log` and `checkpoints`. It starts from the
//!    stages' states and `notify_backlog`, or after a restart from `saved_incidents`.
//! 3. `service` and `routing` deal with the other servers.
//! 4. `recovery`, `replay` and `report` run once the store is back.

mod change_log;
mod checkpoints;
mod controller;
mod detector;
mod election;
mod local;
mod notify_backlog;
mod outcomes;
mod recovery;
mod replay;
mod report;
mod routing;
mod saved_incidents;
mod service;

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{BoxFuture, join, join4};
use pd_base::backoff::Backoff;
use pd_base::mutex::Mutex;
use pd_domain::access::actor::Actor;
use pd_domain::command::Operation;
use pd_store::archive::Archive;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

use self::change_log::ChangeLog;
use self::controller::Controller;
use self::outcomes::{OUTCOMES_MAX, RecentOutcomes};
use self::saved_incidents::Saver;
use crate::buffer::Buffer;
use crate::incidents::Incidents;
use crate::ingest::{self, CommandIntake};
use crate::notify::dispatcher::{self, Dispatcher, Outcome};
use crate::notify::stage::Notify;
use crate::peers::PeerStatus;
use crate::stage::{Handle, ProcessEnv};

/// How often the tasks look for work.
const TICK: Duration = Duration::from_millis(250);

const RESERVE_BACKOFF: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(10));

pub struct Deps {
    pub node: String,
    pub buffer: Buffer,
    /// Has the stores that the stages use, which may go through a peer.
    pub env: ProcessEnv,
    /// Has the stores without that detour.
    pub direct: ProcessEnv,
    /// False if the installation has been moved to SQLite, and the buffer is only left over.
    pub is_store_shared: bool,
    pub archive: Arc<dyn Archive>,
    /// How long a resolved incident stays in the state.
    pub archive_after: Duration,
    pub incidents: Handle<Incidents>,
    pub notify: Handle<Notify>,
    pub dispatcher: Dispatcher,
    /// Canceled when the server begins to shut down. It then leaves paging to its peers.
    pub stopping: CancellationToken,
}

/// What the tasks of this module share.
pub struct Outage {
    deps: Deps,
    changes: Mutex<ChangeLog>,
    /// What peers are told, and the monotonic time at which the controller last confirmed it.
    status: Mutex<(PeerStatus, Duration)>,
    /// When the latest finished survey of the peers began, in monotonic time.
    surveyed_at: Mutex<Duration>,
    outcomes: Mutex<RecentOutcomes>,
}

impl Outage {
    /// Resumes the outage that an earlier process left on the disk, if any. Call this before the stages run. The
    /// returned task finishes with them.
    pub async fn open(deps: Deps) -> (Arc<Self>, BoxFuture<'static, ()>) {
        let outage = Arc::new(Self {
            deps,
            changes: Mutex::default(),
            status: Mutex::default(),
            surveyed_at: Mutex::default(),
            outcomes: Mutex::default(),
        });
        let controller = Controller::open(Arc::clone(&outage)).await;
        let shared = Arc::clone(&outage);
        let task = async move {
            let background = join4(
                routing::run(&shared),
                shared.deps.buffer.keep_configuration_saved(),
                notify_backlog::keep(&shared.deps),
                Saver::new(&shared.deps).run(),
            );
            tokio::select! {
                biased;
                () = controller.run() => {}
                _ = background => {}
            }
            let _ = Saver::new(&shared.deps).save().await;
        };
        (outage, Box::pin(task))
    }

    /// Replays buffered events, and keeps this server's incident numbers reserved. Never returns.
    pub async fn write_to_store(self: Arc<Self>, intake: ingest::Deps, commands: CommandIntake) {
        let replay = replay::Replay::new(&self.deps.buffer, &intake, &commands);
        join(replay.run(), self.keep_numbers_reserved(&commands)).await;
    }

    /// Runs the dispatcher, and keeps a copy of each outcome. The local state also needs the outcomes of the
    /// messages that were being sent when the store failed.
    pub async fn send(self: Arc<Self>, task: dispatcher::Task, shutdown: CancellationToken) {
        let (sender, mut receiver) = mpsc::channel::<Outcome>(OUTCOMES_MAX);
        let distribute = async {
            while let Some(outcome) = receiver.recv().await {
                self.outcomes.lock().keep(Outcome::clone(&outcome));
                // The stage takes no inputs during an outage, so waiting for its queue would stop all sending.
                let stage = &self.deps.notify.local;
                if self.deps.buffer.local().is_none() {
                    let _ = stage.send(outcome.into()).await;
                } else if self.is_claim_in_store(&outcome) {
                    let _ = stage.try_send(outcome.into());
                }
            }
        };
        join(task.run(sender, shutdown), distribute).await;
    }

    fn is_claim_in_store(&self, outcome: &Outcome) -> bool {
        let state = self.deps.notify.state.borrow();
        let is_claimed =
            |id| state.notifications.get(id).is_some_and(|notification| !notification.is_planned());
        outcome.ids.iter().any(is_claimed)
    }

    /// Records the outcomes of messages that were still being sent when the last outage ended.
    fn report_late_outcomes(&self) {
        let stored = Arc::clone(&self.deps.notify.state.borrow());
        for outcome in self.outcomes.lock().take_renumbered(&stored) {
            // If the stage's queue is full, the claim expires instead.
            let _ = self.deps.notify.local.try_send(outcome);
        }
    }

    async fn keep_numbers_reserved(&self, commands: &CommandIntake) {
        let Deps { node, buffer, env, incidents, .. } = &self.deps;
        let is_due = || {
            let state = incidents.state.borrow();
            state.has_format_8() && state.outages.needs_reservation(node, state.incidents_total)
        };
        let mut backoff = RESERVE_BACKOFF;
        loop {
            let mut pause = TICK;
            if buffer.is_usable() && buffer.local().is_none() && is_due() {
                pause += backoff.next_pause(&*env.ids);
                let highest = Some(incidents.state.borrow().incidents_total);
                let operation = Operation::ReserveNumbers { node: node.as_str().into(), highest };
                if let Err(error) = commands.submit(Actor::SERVER, None, operation).await {
                    tracing::debug!(%error, "cannot reserve incident numbers yet; will retry");
                }
            } else {
                backoff.reset();
            }
            env.clock.sleep(pause).await;
        }
    }

    fn monotonic(&self) -> Duration {
        self.deps.env.clock.monotonic()
    }
}
