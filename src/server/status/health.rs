//! Decides whether this server can page. `/health`, the metrics, the `[watch]` heartbeat, `pd status`, `pd doctor` and
//! both UIs report this one result.

use std::time::Duration;

use pd_wire::status::Health;

use super::StatusSources;
use crate::stores::clusters::Cluster;

/// A failed request or a backlog after a restart is normal, unless it lasts this long.
const GRACE: Duration = Duration::from_secs(5);

/// The stages poll a shared store five times per second, so this much silence means that reads fail or hang.
const SYNC_AGE_MAX: Duration = Duration::from_secs(5);

/// The possible reasons why a server cannot page. Each may cause those after it.
#[derive(Clone, Debug, Default)]
struct Observations {
    /// Why events are rejected.
    intake: Option<String>,
    stopped_stage: Option<String>,
    /// Why sending has not started, such as a wrong key.
    startup: Option<String>,
    /// Store errors or overdue work, and how long they have lasted.
    stall: Option<(String, Duration)>,
}

/// Reports only the root cause, so that the reader gets one thing to fix.
fn evaluate(observed: Observations) -> Health {
    let stall = observed.stall.filter(|(_, lasted)| *lasted >= GRACE).map(|(reason, _)| reason);
    let cause = observed.intake.or(observed.stopped_stage).or(observed.startup).or(stall);
    Health { ready: cause.is_none(), why_not: cause.into_iter().collect() }
}

impl StatusSources {
    pub(super) fn health(&self) -> Health {
        evaluate(Observations {
            intake: self.intake_blocker(),
            stopped_stage: self.stopped_stage(),
            startup: self.startup_blocker(),
            stall: self.stall(),
        })
    }

    /// A server that cannot page may still store events for the other servers to process.
    pub(super) fn accepts_events(&self) -> bool {
        let failing_since = self.load.appends.failing_since("doors");
        self.intake_blocker().is_none()
            && failing_since.is_none_or(|since| self.clock.monotonic() < since + GRACE)
    }

    fn intake_blocker(&self) -> Option<String> {
        if self.shutdown.is_cancelled() {
            return Some("the server is shutting down".to_owned());
        }
        self.intake_problem.borrow().clone()
    }

    fn stopped_stage(&self) -> Option<String> {
        [("incidents", &self.incidents.status), ("notify", &self.notify.status)].into_iter().find_map(
            |(name, status)| {
                let status = status.borrow();
                let reason = status.blocked.as_ref().filter(|_| status.stopped)?;
                Some(format!("the stage {name} has stopped: {reason}"))
            },
        )
    }

    fn startup_blocker(&self) -> Option<String> {
        if self.epoch.borrow().is_some() && !self.notify.status.borrow().loading {
            return None;
        }
        let blocker = self.incidents.status.borrow().start_blocker.clone();
        let reason = self.problem.borrow().clone().or(blocker).or_else(|| self.stage_error());
        Some(reason.unwrap_or_else(|| "the server is starting".to_owned()))
    }

    /// A problem that stops this server from paging until an operator fixes it.
    pub(super) fn permanent_problem(&self) -> Option<String> {
        let is_sending = self.epoch.borrow().is_some();
        self.stopped_stage().or_else(|| self.problem.borrow().clone().filter(|_| !is_sending))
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

    /// Why a journal cannot be written or read right now. Paging does not need the archive.
    pub(super) fn store_problem(&self) -> Option<String> {
        let mut journals = self.kind.clusters().iter().filter(|cluster| cluster.uses != ["archive"]);
        let known = self.intake_problem.borrow().clone().or_else(|| journals.find_map(Cluster::problem));
        if known.is_some() {
            return known;
        }
        let fallback = match self.load.appends.failing() {
            Some((store, _)) => format!("writes to the {store} store are failing"),
            None if self.is_out_of_sync() => "the database is not responding".to_owned(),
            None => return None,
        };
        Some(self.stage_error().unwrap_or(fallback))
    }

    /// An idle server writes nothing, so only its reads can show that the store is down.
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
        [("incidents", &self.incidents.status), ("notify", &self.notify.status)].into_iter().find_map(
            |(name, status)| {
                let age = self.clock.now().since(status.borrow().oldest_pending?);
                (age >= limit).then(|| format!("the stage {name} is {} s behind", age.as_secs()))
            },
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reports_the_root_cause_and_ignores_a_brief_stall() {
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
