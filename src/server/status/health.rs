//! Decides whether this server can page. `/health`, the metrics, the `[watch]` heartbeat, `pd status`, `pd doctor`
//! and both UIs all report this same result.

use std::time::Duration;

use pd_base::time::Timestamp;
use pd_domain::user::channel::{Channel, Provider};
use pd_pipeline::buffer::Buffer;
use pd_pipeline::stage;
use pd_wire::buffer::Mode;
use pd_wire::status::Health;

use super::{StatusSources, failing_channels};
use crate::stores::clusters::Cluster;

/// How long a failure or backlog must last to count as a problem. Brief failures and backlogs are normal, for
/// example after a restart.
const GRACE: Duration = Duration::from_secs(5);

/// Maximum time since a stage last synced with a shared store. The stages poll five times per second, so a longer
/// gap means that reads are failing or hanging.
const SYNC_AGE_MAX: Duration = Duration::from_secs(5);

/// The possible reasons that a server cannot page, in causal order: each one may cause those below it.
#[derive(Clone, Debug, Default)]
struct Observations {
    /// Why events are being rejected or written to the outage buffer.
    intake: Option<String>,
    stopped_stage: Option<String>,
    /// Why sending has not started, such as a wrong key.
    startup: Option<String>,
    /// Store errors or overdue work, and how long they have lasted.
    stall: Option<(String, Duration)>,
    /// Why no notifications are being delivered.
    delivery: Option<String>,
}

/// Determines the server's health. Only the root cause is reported, so that the operator has one thing to fix.
fn evaluate(observed: Observations) -> Health {
    let stall = observed.stall.filter(|(_, lasted)| *lasted >= GRACE).map(|(reason, _)| reason);
    let cause =
        observed.intake.or(observed.stopped_stage).or(observed.startup).or(stall).or(observed.delivery);
    Health { ready: cause.is_none(), why_not: cause.into_iter().collect() }
}

impl StatusSources {
    pub(super) fn health(&self) -> Health {
        evaluate(Observations {
            intake: self.intake_blocker().or_else(|| self.buffer_problem()),
            stopped_stage: self.stopped_stage().or_else(|| self.stuck_stage()),
            startup: self.startup_blocker(),
            stall: self.stall(),
            delivery: self.delivery_problem(),
        })
    }

    pub(super) fn delivery_problem(&self) -> Option<String> {
        let mut channels = self.failing_channels.lock();
        for (channel, sent, failed) in self.provider_counts() {
            channels.observe(channel, sent, failed, self.clock.monotonic());
        }
        let failing = channels.failing(self.config.borrow().watch.provider_failures);
        failing_channels::delivery_problem(&failing, &self.incidents.state.borrow())
    }

    /// Returns the number of successful attempts and provider errors for each channel whose provider is shared by
    /// all users.
    pub(super) fn provider_counts(&self) -> Vec<(Channel, u64, u64)> {
        let shared =
            self.messages.counts().filter(|(channel, _)| channel.spec().provider == Provider::Shared);
        shared.map(|(channel, counts)| (channel, counts.sent, counts.provider_errors)).collect()
    }

    /// Returns the time since which this server has been accepting events, or `None` if it is not accepting them.
    pub(super) fn accepting_since(&self, now: Timestamp) -> Option<Timestamp> {
        let accepts_events = self.intake_outage().is_none();
        let mut since = self.accepting_since.lock();
        *since = accepts_events.then(|| since.unwrap_or(now));
        *since
    }

    /// Returns why events cannot be stored, if they cannot. This is separate from readiness, because a server that
    /// cannot page may still store events for the other servers to process.
    pub(super) fn intake_outage(&self) -> Option<String> {
        if let Some(reason) = self.unsupported_data() {
            return Some(reason);
        }
        if self.can_buffer() && !self.shutdown.is_cancelled() {
            return None;
        }
        self.store_intake_outage()
    }

    /// Why this server cannot start on the store's data, typically because a newer release upgraded it. Such a
    /// server rejects every API request and reply, so it must leave the load balancer even if it can buffer.
    pub(super) fn unsupported_data(&self) -> Option<String> {
        let status = self.incidents.status.borrow();
        let unreadable = status.blocked.clone().filter(|_| status.loading && status.stopped);
        status.start_blocker.clone().or(unreadable)
    }

    pub(crate) fn buffer_mode(&self) -> Mode {
        self.buffer.as_ref().map_or(Mode::Normal, Buffer::mode)
    }

    /// Why the server is working without its own connection to the store, if it is.
    fn buffer_problem(&self) -> Option<String> {
        let reason = match self.buffer_mode() {
            Mode::Normal => return self.buffer.as_ref()?.outage(),
            Mode::Recovering => "the server is recovering from a database outage",
            Mode::Relayed | Mode::Standby | Mode::Paging => "the database is not responding",
        };
        Some(self.store_problem().unwrap_or_else(|| reason.to_owned()))
    }

    /// Whether events would go to the outage buffer if the store failed.
    pub(crate) fn can_buffer(&self) -> bool {
        self.buffer.as_ref().is_some_and(|buffer| buffer.is_usable() && buffer.disk_error().is_none())
    }

    /// Why the store is not accepting events, even if the outage buffer still accepts them.
    pub(super) fn store_intake_outage(&self) -> Option<String> {
        let failing_since = self.load.appends.intake_failing_since();
        let is_failing = failing_since.is_some_and(|since| self.clock.monotonic() >= since + GRACE);
        self.intake_blocker()
            .or_else(|| self.lost_quorum("doors"))
            .or_else(|| is_failing.then(|| "writes to the store are failing".to_owned()))
    }

    /// Whether the store is reachable and the only sign of trouble is earlier failed writes.
    pub(super) fn has_only_failed_writes(&self) -> bool {
        self.intake_blocker().is_none() && self.lost_quorum("doors").is_none() && !self.is_out_of_sync()
    }

    /// Returns the store's error if it has lost quorum. Busy nodes can miss a status query, so the error counts
    /// only if the stages' reads are failing as well.
    fn lost_quorum(&self, usage: &str) -> Option<String> {
        let store = self.cluster(usage);
        // A store with nodes reports an error only when it has no quorum.
        store.error.filter(|_| !store.nodes.is_empty() && self.is_out_of_sync())
    }

    fn intake_blocker(&self) -> Option<String> {
        if self.shutdown.is_cancelled() {
            return Some("the server is shutting down".to_owned());
        }
        self.intake_problem.borrow().clone()
    }

    /// Returns the first problem that `describe` finds in a stage, phrased as a sentence about that stage.
    fn stage_problem(&self, describe: impl Fn(&stage::Status) -> Option<String>) -> Option<String> {
        let stages = [("incidents", &self.incidents.status), ("notify", &self.notify.status)];
        stages.into_iter().find_map(|(name, status)| {
            let problem = describe(&status.borrow())?;
            Some(format!("the {name} stage {problem}"))
        })
    }

    fn stopped_stage(&self) -> Option<String> {
        self.stage_problem(|status| {
            let reason = status.blocked.as_ref().filter(|_| status.stopped)?;
            Some(format!("has stopped: {reason}"))
        })
    }

    fn stuck_stage(&self) -> Option<String> {
        self.stage_problem(|status| Some(format!("cannot make progress: {}", status.stuck.as_ref()?)))
    }

    /// Whether this process has loaded its state from the store and has the right key.
    pub(crate) fn has_started(&self) -> bool {
        self.epoch.borrow().is_some() && !self.notify.status.borrow().loading
    }

    /// Whether the server can buffer events, and needs only its database to finish starting.
    pub(crate) fn can_serve_from_buffer(&self) -> bool {
        self.can_buffer() && self.unsupported_data().is_none() && self.permanent_problem().is_none()
    }

    fn startup_blocker(&self) -> Option<String> {
        if self.has_started() {
            return None;
        }
        let blocker = self.incidents.status.borrow().start_blocker.clone();
        let reason = self.problem.borrow().clone().or(blocker).or_else(|| self.stage_error());
        Some(reason.unwrap_or_else(|| "the server is starting".to_owned()))
    }

    /// A problem that stops this server from paging until an operator fixes it.
    pub(super) fn permanent_problem(&self) -> Option<String> {
        let is_sending = self.epoch.borrow().is_some();
        let startup_problem = self.problem.borrow().clone().filter(|_| !is_sending);
        self.stopped_stage().or(startup_problem)
    }

    fn stall(&self) -> Option<(String, Duration)> {
        let reason = self.store_problem().or_else(|| self.overdue_work());
        let mut since = self.stalled_since.lock();
        let Some(reason) = reason else {
            *since = None;
            return None;
        };
        let now = self.clock.monotonic();
        Some((reason, now.saturating_sub(*since.get_or_insert(now))))
    }

    /// Why a journal cannot be written or read right now. The archive is ignored, because paging does not depend on
    /// it.
    pub(super) fn store_problem(&self) -> Option<String> {
        let mut journals = self.kind.clusters().iter().filter(|cluster| cluster.uses != ["archive"]);
        let known = self.intake_problem.borrow().clone().or_else(|| journals.find_map(Cluster::problem));
        let known = known.or_else(|| self.lost_quorum("incidents"));
        if known.is_some() {
            return known;
        }
        let fallback = match self.load.failing_store() {
            Some(store) => format!("writes to the {store} store are failing"),
            None if self.is_out_of_sync() => "the database is not responding".to_owned(),
            None => return None,
        };
        Some(self.stage_error().unwrap_or(fallback))
    }

    /// Whether a stage has gone too long without a successful read of a shared store. An idle server writes
    /// nothing, so only its reads can show that the store is down.
    fn is_out_of_sync(&self) -> bool {
        let stages = [
            (&self.incidents.status, &self.incidents.synced_at),
            (&self.notify.status, &self.notify.synced_at),
        ];
        self.stores.are_shared()
            && stages.into_iter().any(|(status, synced_at)| {
                let status = status.borrow();
                !status.loading
                    && !status.stopped
                    && self.clock.monotonic() > *synced_at.borrow() + SYNC_AGE_MAX
            })
    }

    fn stage_error(&self) -> Option<String> {
        [&self.incidents.status, &self.notify.status]
            .into_iter()
            .find_map(|status| status.borrow().blocked.clone())
    }

    fn overdue_work(&self) -> Option<String> {
        let limit = self.config.borrow().watch.late;
        self.stage_problem(|status| {
            let age = self.clock.now().since(status.oldest_pending?);
            (age >= limit).then(|| format!("is {} s behind", age.as_secs()))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unready_server_reports_only_the_root_cause() {
        let mut observed =
            Observations { stall: Some(("late".to_owned(), GRACE / 2)), ..Observations::default() };
        assert_eq!(evaluate(observed.clone()), Health { ready: true, why_not: Vec::new() });

        let not_ready = |reason: &str| Health { ready: false, why_not: vec![reason.to_owned()] };
        observed.stall = Some(("late".to_owned(), GRACE));
        assert_eq!(evaluate(observed.clone()), not_ready("late"));
        observed.startup = Some("wrong key".to_owned());
        assert_eq!(evaluate(observed.clone()), not_ready("wrong key"));
        observed.stopped_stage = Some("stopped".to_owned());
        assert_eq!(evaluate(observed.clone()), not_ready("stopped"));
        observed.intake = Some("disk full".to_owned());
        assert_eq!(evaluate(observed), not_ready("disk full"));
    }
}
