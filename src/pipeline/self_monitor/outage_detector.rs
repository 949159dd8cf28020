//! Detects that a process cannot store anything, and composes the alert. Such an outage cannot be reported as an
//! incident.

use std::time::Duration;

use pd_base::time::Timestamp;

/// How long the server must be healthy before the all-clear is sent, so that a flapping store does not cause a
/// premature all-clear.
const ALL_CLEAR_DELAY: Duration = Duration::from_secs(5);

/// A message sent directly to the configured contacts, without opening an incident.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct OutageAlert {
    /// The `event` field of the webhook.
    pub event: &'static str,
    pub subject: String,
    pub text: String,
    pub node: String,
    pub at: Timestamp,
}

/// Detects that writes to the store keep failing, and reports each outage once.
#[derive(Clone, Debug)]
pub(crate) struct OutageDetector {
    after: Duration,
    /// Jitter added to `after`, so that the processes affected by an outage do not all send an alert at the same
    /// time.
    delay: Duration,
    since: Option<Duration>,
    reported: bool,
    all_clear_pending: bool,
    healthy_since: Option<Duration>,
}

impl OutageDetector {
    /// Creates a detector that reports an outage once it has lasted for `after`, plus up to 25% jitter. The jitter
    /// is derived from `random`.
    pub(crate) fn new(after: Duration, random: u64) -> Self {
        let quarter = u64::try_from(after.as_millis() / 4).unwrap_or(u64::MAX - 1);
        Self {
            after,
            delay: Duration::from_millis(random % (quarter + 1)),
            since: None,
            reported: false,
            all_clear_pending: false,
            healthy_since: None,
        }
    }

    /// Schedules the all-clear for an outage that was reported before a restart.
    pub(crate) fn resume_reported_outage(&mut self) {
        self.all_clear_pending = true;
    }

    /// Records whether writes are currently failing. Returns the duration of the outage if it should be reported
    /// now.
    pub(crate) fn update(&mut self, now: Duration, failing: bool) -> Option<Duration> {
        if !failing {
            self.since = None;
            self.reported = false;
            return None;
        }
        let lasted = now.saturating_sub(*self.since.get_or_insert(now));
        if self.reported || lasted < self.after + self.delay {
            return None;
        }
        self.reported = true;
        self.all_clear_pending = true;
        Some(lasted)
    }

    /// Returns whether the all-clear is due. This is `true` exactly once after each reported outage has ended.
    pub(crate) fn take_recovery(&mut self, now: Duration, is_ready: bool) -> bool {
        if !is_ready || self.since.is_some() {
            self.healthy_since = None;
            return false;
        }
        now >= *self.healthy_since.get_or_insert(now) + ALL_CLEAR_DELAY
            && std::mem::take(&mut self.all_clear_pending)
    }
}

pub(crate) fn outage_alert(
    node: &str,
    reason: &str,
    lasted: Duration,
    is_buffering: bool,
    at: Timestamp,
) -> OutageAlert {
    let impact = if is_buffering {
        "Paging continues, and responders can act on incidents. However, new events may be stored only on this \
         server's disk, and nobody may be able to sign in or change the configuration, so investigate now."
    } else {
        "Events sent to this server may be delayed or rejected. Events that it already accepted are safe. \
         It will not page anyone until the problem is fixed, so investigate now."
    };
    let failure = if is_buffering { "reach its database" } else { "page" };
    let seconds = lasted.as_secs();
    let text = format!(
        "pd on {node} has been unable to {failure} for {seconds} s.\n\
         \n\
         Reason: {reason}\n\
         \n\
         {impact}\n\
         \n\
         Run `pd status` against it for details.\n\
         \n\
         The server sent this message directly to its [watch] contact; no incident was opened. Each \
         affected server sends one message after a random delay, so multiple messages mean multiple servers. \
         This message will not be repeated during the outage.\n"
    );
    OutageAlert {
        event: "pd.blind",
        subject: format!("pd on {node} cannot {failure}"),
        text,
        node: node.to_owned(),
        at,
    }
}

pub(crate) fn all_clear(node: &str, has_buffer: bool, at: Timestamp) -> OutageAlert {
    let advice = if has_buffer {
        "It replays any events that it buffered. Run `pd report slo` to check whether it rejected any."
    } else {
        "Check alert sources that do not retry: events that were rejected during the outage were not stored."
    };
    let text = format!("pd on {node} is accepting events and paging again.\n\n{advice}\n");
    OutageAlert {
        event: "pd.recovered",
        subject: format!("pd has recovered on {node}"),
        text,
        node: node.to_owned(),
        at,
    }
}

pub(crate) fn loss_alert(node: &str, loss: &str, at: Timestamp) -> OutageAlert {
    let text = format!(
        "pd has stopped on {node}: {loss}.\n\
         \n\
         Until this is fixed, nobody is paged and alert sources get errors. Data accepted just before the \
         database failover or restore may have been lost.\n\
         \n\
         If a database server that has the missing data still exists, promote it to primary first.\n\
         \n\
         Each server sends this message once, directly to its [watch] contact; no incident was opened.\n"
    );
    OutageAlert {
        event: "pd.blind",
        subject: format!("pd has stopped on {node}: its database has lost data"),
        text,
        node: node.to_owned(),
        at,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn secs(secs: u64) -> Duration {
        Duration::from_secs(secs)
    }

    #[test]
    fn sustained_outage_is_reported_exactly_once() {
        let mut detector = OutageDetector::new(secs(120), 0);
        let outages = [(0, 119), (200, 500), (600, 610), (700, 1000)];
        let mut reports = Vec::new();
        for now in 0..1200 {
            let failing = outages.iter().any(|(from, to)| (*from..*to).contains(&now));
            if let Some(lasted) = detector.update(secs(now), failing) {
                reports.push((now, lasted.as_secs()));
            }
        }
        assert_eq!(reports, [(320, 120), (820, 120)]);
    }

    #[test]
    fn jitter_staggers_alerts_from_several_processes() {
        let reported_at = |random| {
            let mut detector = OutageDetector::new(secs(120), random);
            (0..1000).find(|now| detector.update(secs(*now), true).is_some())
        };
        assert_eq!(reported_at(0), Some(120));
        assert_eq!(reported_at(15_000), Some(135));
        assert_eq!(reported_at(30_000), Some(150));
        assert_eq!(reported_at(30_001), Some(120));
    }

    #[test]
    fn outage_alert_mentions_node_cause_and_possible_duplicates() {
        let alert =
            outage_alert("pd-1", "the disk is read-only", secs(125), false, Timestamp::from_millis(0));
        assert_eq!(alert.subject, "pd on pd-1 cannot page");
        for part in ["for 125 s", "the disk is read-only", "random delay", "multiple servers"] {
            assert!(alert.text.contains(part), "{part}: {}", alert.text);
        }
    }
}
