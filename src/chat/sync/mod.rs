//! Keeps a workspace's incident channels, topics and user groups up to date.
//!
//! One server does this, in rounds. Each round compares the state with what the workspace is known to show, and makes
//! the calls that are missing. A server that takes over thus needs no queue, and an idle round makes no call.

mod attempts;
mod incident_channels;
mod on_call;
mod summary;

use std::time::Duration;

use futures_util::future::BoxFuture;
use pd_api::replies::Polling;
use pd_base::backoff::Backoff;
use pd_base::clock::within;
use pd_channels::chat::{Error, Member, Workspace};
use pd_channels::replies::{Awaited, Poll, Polled, Received};
use pd_domain::notification::reply::poll::Owner;
use pd_domain::user::User;
use tokio::sync::Mutex;

use self::incident_channels::IncidentChannels;
use self::on_call::OnCallDisplays;
use crate::service::Service;

/// The name under which the state records which server does this work.
const OWNERSHIP: &str = "chat-sync";
const ROUND_PAUSE: Duration = Duration::from_millis(500);
/// A round starts no more work after this time, so that incident channels do not wait for hundreds of topics.
const ROUND_MAX: Duration = Duration::from_secs(2);
const OUTAGE_BACKOFF: Backoff = Backoff::new(Duration::from_secs(2), Duration::from_secs(30));
const STANDBY_INTERVAL: Duration = Duration::from_secs(2);

pub(crate) async fn run(service: &Service, polling: &Polling) {
    let Some(workspace) = service.app.workspace.as_deref() else { return };
    let worker = Worker { context: Context { service, workspace }, memory: Mutex::default() };
    let stand_by = async {
        // The result tells the app which permissions it has, and so which buttons to offer.
        let _ = service.app.platform.check().await;
        let Some(peers) = &polling.peers else { return };
        let mut incidents = service.deps.incidents.clone();
        loop {
            let known = incidents.borrow().team_channels.clone();
            if worker.context.owner().is_some_and(|owner| owner.process != peers.process) {
                *service.app.sync_problem.lock() = None;
                worker.memory.lock().await.displays.refresh(worker.context);
            }
            // A setting can be removed within one interval, and this server must have seen it in order to clear it.
            let changed =
                async { incidents.wait_for(|state| !state.team_channels.ptr_eq(&known)).await.is_ok() };
            if within(&*service.deps.clock, STANDBY_INTERVAL, changed).await == Some(false) {
                return;
            }
        }
    };
    tokio::join!(polling.run(&worker), stand_by);
}

#[derive(Clone, Copy)]
struct Context<'a> {
    service: &'a Service,
    workspace: &'a dyn Workspace,
}

impl Context<'_> {
    fn monotonic(self) -> Duration {
        self.service.deps.clock.monotonic()
    }

    fn owner(self) -> Option<Owner> {
        self.service.state().polls.get(OWNERSHIP)?.owner
    }

    async fn member_of(self, user: &User) -> Result<Option<Member>, Error> {
        self.workspace.find_member(&self.service.email_of(user)).await
    }
}

/// The platform did not respond, so the rest of the round would only time out as well.
struct PlatformDown;

struct Worker<'a> {
    context: Context<'a>,
    memory: Mutex<Memory>,
}

#[derive(Default)]
struct Memory {
    owner: Option<Owner>,
    channels: IncidentChannels,
    displays: OnCallDisplays,
    outage: Option<Backoff>,
}

impl Worker<'_> {
    async fn round(&self) -> Poll {
        let context = self.context;
        let deps = &context.service.deps;
        let memory = &mut *self.memory.lock().await;
        // Another server may have changed the workspace since this one last had the job.
        if memory.owner != context.owner() {
            memory.owner = context.owner();
            memory.channels = IncidentChannels::default();
            memory.displays.forget_attempts();
        }
        let result = match memory.channels.round(context).await {
            Ok(()) => memory.displays.round(context).await,
            down => down,
        };
        let problems: Vec<_> = memory.channels.problems().chain(memory.displays.problems()).collect();
        *context.service.app.sync_problem.lock() = problems.first().map(|first| match problems.len() {
            1 => first.clone(),
            count => format!("{first} (and {} more in the server's log)", count - 1),
        });
        if result.is_ok() {
            memory.outage = None;
            deps.clock.sleep(ROUND_PAUSE).await;
            return Poll::default();
        }
        let pause = memory.outage.get_or_insert(OUTAGE_BACKOFF).next_pause(&*deps.ids);
        deps.clock.sleep(ROUND_PAUSE + pause).await;
        Poll::failed()
    }
}

/// Polling already has what this work needs: one owner, and a takeover when the owner stops or keeps failing.
impl Polled for Worker<'_> {
    fn name(&self) -> Option<&'static str> {
        Some(OWNERSHIP)
    }

    fn next<'a>(&'a self, _: &'a Awaited<'_>) -> BoxFuture<'a, Poll> {
        Box::pin(self.round())
    }

    fn respond<'a>(&'a self, _: &'a Received, _: &'a str) -> BoxFuture<'a, ()> {
        Box::pin(async {})
    }
}
