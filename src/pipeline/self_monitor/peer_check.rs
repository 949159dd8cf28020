//! Decides when to open an incident about a server that cannot page. The other servers then send the pages for that
//! incident.

use std::time::Duration;

use pd_domain::event::Severity;

use super::resource_health::Condition;
use super::rules::HealthSample;

/// How long to wait after a store outage before checking the other servers. Their status reports go stale during an
/// outage, so they need time to write fresh ones.
const SETTLE_TIME: Duration = Duration::from_secs(30);

/// Minimum downtime before a server is reported. This is long enough for a supervisor to restart a crashed server.
const DOWNTIME_MIN: Duration = Duration::from_secs(90);

/// Downtime after which a server is no longer reported, because it may never come back. Its incident stays open,
/// but is not reopened if someone resolves it.
const DOWNTIME_MAX: Duration = Duration::from_mins(30);

#[derive(Debug, Default)]
pub(super) struct PeerCheck {
    ready_since: Option<Duration>,
}

impl PeerCheck {
    /// Returns the dedup key and condition of each server. `node` is the name of this server.
    pub(super) fn conditions(
        &mut self,
        now: Duration,
        node: &str,
        sample: &HealthSample,
    ) -> Vec<(String, Condition)> {
        let own = match &sample.permanent_problem {
            Some(problem) => {
                Condition::Problem(Severity::Critical, format!("server {node} cannot page: {problem}"))
            }
            None => Condition::Good,
        };
        let mut conditions = vec![(format!("pd/server-not-ready/{node}"), own)];
        if sample.not_ready.is_some() {
            self.ready_since = None;
        } else if now >= *self.ready_since.get_or_insert(now) + SETTLE_TIME {
            for (peer, downtime) in &sample.peers {
                conditions.push((format!("pd/server-down/{peer}"), peer_condition(peer, *downtime)));
            }
        }
        conditions
    }
}

fn peer_condition(node: &str, downtime: Option<Duration>) -> Condition {
    match downtime {
        None => Condition::Good,
        Some(downtime) if (DOWNTIME_MIN..DOWNTIME_MAX).contains(&downtime) => Condition::Problem(
            Severity::Critical,
            format!("server {node} is down or cannot reach the database"),
        ),
        Some(_) => Condition::Marginal,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn silent_peer_is_reported_only_after_grace_period() {
        let mut check = PeerCheck::default();
        for (second, is_ready, downtime, is_reported) in [
            (0, false, 300, false),
            (1, true, 301, false),
            (30, true, 330, false),
            (31, true, 331, true),
            (200, true, 70, false),
            (4000, true, 3870, false),
        ] {
            let sample = HealthSample {
                not_ready: (!is_ready).then(|| "the database is down".to_owned()),
                peers: vec![("pd-2".to_owned(), Some(Duration::from_secs(downtime)))],
                ..HealthSample::default()
            };
            let conditions = check.conditions(Duration::from_secs(second), "pd-1", &sample);
            let has_problem =
                conditions.iter().any(|(_, condition)| matches!(condition, Condition::Problem(..)));
            assert_eq!(has_problem, is_reported, "at {second} s");
        }
    }
}
