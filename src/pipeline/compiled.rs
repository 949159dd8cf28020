//! Non-generic wrappers for loading and running the two stages and their jobs.
//!
//! Generic and `async` functions are compiled in the crate that calls them. These wrappers ensure that the wrapped
//! functions are compiled only once, in this crate, which is optimized for speed.

use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use pd_domain::fact::Fact;
use pd_domain::notify;
use pd_domain::state::State;
use pd_store::journal::{JournalName, JournalStore};
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

use crate::incidents::{self, Incidents};
use crate::notify::dispatcher;
use crate::notify::stage::Notify;
use crate::outage::Outage;
use crate::pacer::Job;
use crate::purge;
use crate::stage::{Body, Error, Loop, Replica, Stage};

/// One of the stages that the binary runs.
pub trait CompiledStage: Stage + Sized {
    /// Calls [`Replica::load`] on the stage's journal.
    fn load(store: &dyn JournalStore) -> BoxFuture<'_, Result<Replica<Self>, Error>>;

    /// Calls [`Loop::run`].
    fn run(stage_loop: Loop<Self>) -> BoxFuture<'static, Result<(), Error>>;
}

impl CompiledStage for Incidents {
    #[inline(never)]
    fn load(store: &dyn JournalStore) -> BoxFuture<'_, Result<Replica<Self>, Error>> {
        Box::pin(async move { Replica::load(store, &JournalName::incidents()).await })
    }

    #[inline(never)]
    fn run(stage_loop: Loop<Self>) -> BoxFuture<'static, Result<(), Error>> {
        Box::pin(stage_loop.run())
    }
}

impl CompiledStage for Notify {
    #[inline(never)]
    fn load(store: &dyn JournalStore) -> BoxFuture<'_, Result<Replica<Self>, Error>> {
        Box::pin(async move { Replica::load(store, &JournalName::notify()).await })
    }

    #[inline(never)]
    fn run(stage_loop: Loop<Self>) -> BoxFuture<'static, Result<(), Error>> {
        Box::pin(stage_loop.run())
    }
}

/// Non-generic wrapper for [`incidents::load_keys`].
#[inline(never)]
pub fn load_keys(store: &dyn JournalStore) -> BoxFuture<'_, Option<State>> {
    Box::pin(incidents::load_keys(store))
}

/// Non-generic wrapper for [`dispatcher::Task::run`].
#[inline(never)]
pub fn run_dispatcher(
    task: dispatcher::Task,
    outcomes: mpsc::Sender<notify::input::Input>,
    shutdown: CancellationToken,
) -> BoxFuture<'static, ()> {
    Box::pin(task.run(outcomes, shutdown))
}

/// Like [`run_dispatcher`], for a server that has an outage buffer.
#[inline(never)]
pub fn run_buffered_dispatcher(
    task: dispatcher::Task,
    outage: Arc<Outage>,
    shutdown: CancellationToken,
) -> BoxFuture<'static, ()> {
    Box::pin(outage.send(task, shutdown))
}

/// Non-generic wrapper for [`purge::jobs`].
#[inline(never)]
pub fn purge_jobs(deps: &purge::Deps<Incidents, Notify>) -> Vec<Box<dyn Job>> {
    purge::jobs(deps)
}

/// Non-generic wrapper for [`purge::last_job`].
#[inline(never)]
pub fn last_job(deps: &purge::Deps<Incidents, Notify>) -> Box<dyn Job> {
    purge::last_job(deps)
}

/// Calls [`Body::encode`] for an incidents stage entry that has these facts and consumes no input.
#[inline(never)]
pub fn encode_facts(facts: Vec<Fact>) -> Bytes {
    Body { cursors: Vec::new(), dropped: Vec::new(), facts }.encode()
}
