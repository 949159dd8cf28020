//! Detects that a process cannot store anything, which it can report only outside of incidents, and writes the alert.

use std::time::Duration;

use pd_base::time::Timestamp;

/// How long the server must be healthy before the all-clear, so that a flapping store does not send one.
const ALL_CLEAR_DELAY: Duration = Duration::from_secs(5);

/// A message to the configured contacts, outside of all incidents.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct OutageAlert {
    /// The `event` field of the webhook.
    pub event: &'static str,
    pub subject: String,
    pub text: String,
    pub node: String,
    pub at: Timestamp,
}

/// Detects that nothing can be stored. Reports each outage once.
#[derive(Clone, Debug)]
pub(crate) struct OutageDetector {
    after: Duration,
    /// Random addition to `after`: an outage affects several processes, which should not all send an alert at once.
    delay: Duration,
    since: Option<Duration>,
    reported: bool,
    owes_all_clear: bool,
    healthy_since: Option<Duration>,
}

impl OutageDetector {
    /// Reports an outage after `after`, and up to a quarter more, as the random number `chance` decides.
    pub(crate) fn new(after: Duration, chance: u64) -> Self {
        let quarter = u64::try_from(after.as_millis() / 4).unwrap_or(u64::MAX - 1);
        Self {
            after,
            delay: Duration::from_millis(chance % (quarter + 1)),
            since: None,
            reported: false,
            owes_all_clear: false,
            healthy_since: None,
        }
    }

    /// Takes whether storing fails at present. Returns how long the outage has lasted when it is to be reported.
    pub(crate) fn update(&mut self, now: Duration, failing: bool) -> Option<Duration> {
        if !failing {
            (self.since, self.reported) = (None, false);
            return None;
        }
        let lasted = now.saturating_sub(*self.since.get_or_insert(now));
        if self.reported || lasted < self.after + self.delay {
            return None;
        }
        self.reported = true;
        self.owes_all_clear = true;
        Some(lasted)
    }

    /// Returns true once, when a reported outage is over.
    pub(crate) fn take_recovery(&mut self, now: Duration, is_ready: bool) -> bool {
        if !is_ready || self.since.is_some() {
            self.healthy_since = None;
            return false;
        }
        now >= *self.healthy_since.get_or_insert(now) + ALL_CLEAR_DELAY
            && std::mem::take(&mut self.owes_all_clear)
    }
}

pub(crate) fn outage_alert(node: &str, reason: &str, lasted: Duration, at: Timestamp) -> OutageAlert {
    let seconds = lasted.as_secs();
    let text = format!(
        "pd is blind on {node}: for {seconds} s it has not been able to page.\n\
         \n\
         The reason: {reason}\n\
         \n\
         Events that are sent to this process may be delayed or rejected. What it had accepted before is safe. \
         While this lasts, this process pages nobody: check it now.\n\
         \n\
         Run `pd status` against it for details.\n\
         \n\
         The process itself sends this message, outside of all incidents, to the contact in its configuration. Each \
         process that is blind sends one, after a random delay: several such messages are about several processes. It \
         is not repeated while this lasts.\n"
    );
    OutageAlert {
        event: "pd.blind",
        subject: format!("pd is blind on {node}"),
        text,
        node: node.to_owned(),
        at,
    }
}

pub(crate) fn all_clear(node: &str, at: Timestamp) -> OutageAlert {
    let text = format!(
        "pd on {node} is accepting events and paging again.\n\
         \n\
         Check alert sources that do not retry: events that were rejected during the outage were not stored.\n"
    );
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
         Until then nobody is paged, and senders get an error. What pd had accepted just before the database's failover \
         or restore may be gone.\n\
         \n\
         If a server with the missing data still exists, make that the primary first.\n\
         \n\
         Each process sends this message once, outside of all incidents, to the contact in its configuration.\n"
    );
    OutageAlert {
        event: "pd.blind",
        subject: format!("pd has stopped on {node}: its database has lost entries"),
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
    fn each_spell_is_told_once_and_only_when_it_lasts() {
        let mut blind = OutageDetector::new(secs(120), 0);
        let spells = [(0, 119), (200, 500), (600, 610), (700, 1000)];
        let mut told = Vec::new();
        for now in 0..1200 {
            let failing = spells.iter().any(|(from, to)| (*from..*to).contains(&now));
            if let Some(lasted) = blind.update(secs(now), failing) {
                told.push((now, lasted.as_secs()));
            }
        }
        assert_eq!(told, [(320, 120), (820, 120)]);
    }

    #[test]
    fn several_processes_do_not_call_at_once() {
        let told = |chance| {
            let mut blind = OutageDetector::new(secs(120), chance);
            (0..1000).find(|now| blind.update(secs(*now), true).is_some())
        };
        assert_eq!(told(0), Some(120));
        assert_eq!(told(15_000), Some(135));
        assert_eq!(told(30_000), Some(150));
        assert_eq!(told(30_001), Some(120));
    }

    #[test]
    fn it_says_who_why_and_that_there_may_be_several() {
        let call = outage_alert("pd-1", "the disk is read-only", secs(125), Timestamp::from_millis(0));
        assert_eq!(call.subject, "pd is blind on pd-1");
        for part in ["for 125 s", "the disk is read-only", "random delay", "several processes"] {
            assert!(call.text.contains(part), "{part}: {}", call.text);
        }
    }
}
