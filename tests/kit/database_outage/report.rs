//! Compares what the alert source, the responder and the mock receiver saw with the incidents after recovery.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use pd_base::time::Timestamp;
use serde_json::Value;

use super::scenario::{Action, Alert, Page, Scenario};
use super::{LEVELS, Variant};

/// A webhook this close to a failure may not have been recorded as sent, and is redelivered with the same ID.
const IN_FLIGHT: Duration = Duration::from_secs(3);
/// How long paging may pause when the database or the paging server fails, or when the database returns.
const TRANSITION_MAX: Duration = Duration::from_secs(20);
/// How long a page or an acknowledgment may take at any other time.
const DELAY_MAX: Duration = Duration::from_secs(5);

#[derive(Default)]
pub struct Report {
    summary: String,
    /// Guarantees must hold no matter how slow the machine is.
    violated_guarantees: Vec<String>,
    redelivered: usize,
    copies_max: usize,
    delays: BTreeMap<(Phase, String), Vec<Duration>>,
    pub server_output: String,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Phase {
    Healthy,
    Onset,
    Outage,
    Takeover,
    Recovery,
}

impl Phase {
    fn at(time: Timestamp, scenario: &Scenario) -> Self {
        let is_near = |start: Timestamp| (start.minus(IN_FLIGHT)..start.plus(TRANSITION_MAX)).contains(&time);
        if (scenario.restored_at.minus(IN_FLIGHT)..scenario.recovered_at).contains(&time) {
            Self::Recovery
        } else if !(scenario.cut_at..scenario.restored_at).contains(&time) {
            Self::Healthy
        } else if scenario.killed_at.is_some_and(is_near) {
            Self::Takeover
        } else if is_near(scenario.cut_at) {
            Self::Onset
        } else {
            Self::Outage
        }
    }

    fn name(self) -> &'static str {
        match self {
            Self::Healthy => "with the database",
            Self::Onset => "as the outage began",
            Self::Outage => "during the outage",
            Self::Takeover => "after the kill",
            Self::Recovery => "during recovery",
        }
    }
}

impl Report {
    pub(super) fn of(scenario: &Scenario) -> Self {
        let Scenario { alerts, cut_at, restored_at, .. } = scenario;
        let mut report = Self {
            summary: format!(
                "{}: down for {:.0?} from {}, recovered in {:.1?}; {} alerts, {} actions, {} pages",
                scenario.variant.name(),
                restored_at.since(*cut_at),
                cut_at.to_iso_millis(),
                scenario.recovered_at.since(*restored_at),
                alerts.len(),
                alerts.iter().filter(|alert| alert.confirmed_at.is_some()).count(),
                alerts.iter().map(|alert| alert.pages.len()).sum::<usize>(),
            ),
            violated_guarantees: scenario.violations.clone(),
            server_output: format!("{}{}", scenario.killed_output, scenario.servers.output()),
            ..Self::default()
        };
        for alert in alerts {
            let mut problems = check_incident(scenario, alert);
            for level in 1..=LEVELS {
                problems.extend(report.check_level(scenario, alert, level));
            }
            let label = format!("{} (sent at {})", alert.key, alert.sent_at.to_iso_millis());
            report.violated_guarantees.extend(problems.iter().map(|problem| format!("{label}: {problem}")));
            report.measure(scenario, alert);
        }
        report
    }

    #[track_caller]
    pub fn assert_guarantees(&self) {
        let violations = self.violated_guarantees.join("\n");
        assert!(violations.is_empty(), "{violations}\n{self}\n{}", self.server_output);
    }

    /// Returns the violated guarantees and the time bounds that were exceeded.
    pub fn violations(&self) -> Vec<String> {
        let mut violations = self.violated_guarantees.clone();
        for ((phase, what), delays) in &self.delays {
            let bound =
                if matches!(phase, Phase::Healthy | Phase::Outage) { DELAY_MAX } else { TRANSITION_MAX };
            if delays.iter().any(|delay| *delay > bound) {
                violations.push(format!("{}, {what} more than {bound:?}", phase.name()));
            }
        }
        violations
    }

    fn check_level(&mut self, scenario: &Scenario, alert: &Alert, level: u32) -> Option<String> {
        let pages: Vec<&Page> = alert.pages.iter().filter(|page| page.level == level).collect();
        let Some((first, repeats)) = pages.split_first() else {
            return (level == 1 || alert.keeps_escalating()).then(|| format!("level {level} was not paged"));
        };
        let times: Vec<_> = pages.iter().map(|page| page.at.to_iso_millis()).collect();
        let problem = |what: &str| Some(format!("level {level} was paged {what}, at {times:?}"));
        // Isolated servers all know the incidents from before the outage, but not each other's pages and responses.
        let every_server_pages = scenario.variant == Variant::Isolated && alert.sent_at < scenario.cut_at;
        let mut failures = scenario.killed_at.into_iter().chain([scenario.cut_at]);
        let was_in_flight = failures.any(|at| at.since(first.at).max(first.at.since(at)) < IN_FLIGHT);
        let redelivered =
            usize::from(was_in_flight && repeats.iter().any(|page| page.webhook_id == first.webhook_id));
        let copies = pages.len() - redelivered;
        self.redelivered += redelivered;
        self.copies_max = self.copies_max.max(copies);

        let earliest = alert.sent_at.plus(scenario.timing.level_delay * (level - 1));
        let was_stopped = !alert.keeps_escalating() && alert.confirmed_at.is_some_and(|at| at < earliest);
        if repeats.iter().any(|page| page.at > scenario.restored_at) {
            problem("again after the outage")
        } else if copies > if every_server_pages { scenario.servers.rigs.len() } else { 1 } {
            problem("too often")
        } else if first.at < earliest {
            problem("early")
        } else if was_stopped && (!every_server_pages || copies == scenario.servers.rigs.len()) {
            problem("despite the response")
        } else {
            None
        }
    }

    /// Level 1 is due when the alert is sent, and each further level one delay after the previous page.
    fn measure(&mut self, scenario: &Scenario, alert: &Alert) {
        let mut record = |what: String, from: Timestamp, to: Timestamp| {
            self.delays.entry((Phase::at(from, scenario), what)).or_default().push(to.since(from));
        };
        let mut due = alert.sent_at;
        for level in 1..=LEVELS {
            let Some(page) = alert.pages.iter().find(|page| page.level == level) else { break };
            record(format!("level {level} was late by"), due, page.at);
            due = page.at.plus(scenario.timing.level_delay);
        }
        if let (Some(Action::Acknowledge), Some(from), Some(to)) =
            (alert.action, alert.attempted_at, alert.confirmed_at)
        {
            record("an acknowledgment took".to_owned(), from, to);
        }
    }
}

/// Checks that the alert has one incident, which matches its pages and the responder's action.
fn check_incident(scenario: &Scenario, alert: &Alert) -> Vec<String> {
    let incidents =
        scenario.servers.rigs[1].list(&format!("/incidents?incident_key={}", alert.key), "incidents");
    let [incident] = &incidents[..] else { return vec![format!("{} incidents", incidents.len())] };
    let mut problems = Vec::new();
    for page in &alert.pages {
        for (stored, paged) in [("id", "id"), ("incident_number", "number"), ("created_at", "created_at")] {
            if incident[stored] != page.incident[paged] {
                problems
                    .push(format!("{stored} changed from {} to {}", page.incident[paged], incident[stored]));
            }
        }
    }
    let status = match alert.action {
        Some(Action::Acknowledge) => "acknowledged",
        Some(Action::Resolve) => "resolved",
        Some(Action::Note) | None => "triggered",
    };
    if incident["status"] != status {
        problems.push(format!("is {} instead of {status}", incident["status"]));
    }
    problems.extend(check_action(scenario, alert, incident));
    problems
}

/// Checks that the timeline has the action once, with its author and time.
fn check_action(scenario: &Scenario, alert: &Alert, incident: &Value) -> Option<String> {
    let kind = match alert.action? {
        Action::Acknowledge => "acknowledge_log_entry",
        Action::Resolve => "resolve_log_entry",
        Action::Note => "annotate_log_entry",
    };
    let Some((from, to)) = alert.attempted_at.zip(alert.confirmed_at) else {
        return Some(format!("no server accepted the action: {}", alert.last_error));
    };
    let rig = &scenario.servers.rigs[2];
    let mut entries =
        rig.list(&format!("/incidents/{}/log_entries", incident["incident_number"]), "log_entries");
    entries.retain(|entry| entry["type"] == kind);
    let period = format!("from {} to {}", from.to_iso_millis(), to.to_iso_millis());
    let [entry] = &entries[..] else {
        return Some(format!("{} of {kind} for the action {period}", entries.len()));
    };
    let at = Timestamp::parse(entry["created_at"].as_str().unwrap()).unwrap();
    // The API rounds times down to the second.
    let has_time = (from.minus(Duration::from_secs(1))..=to).contains(&at);
    let has_author = entry["agent"]["id"] == rig.rest("GET", "/users/me", None)["user"]["id"];
    (!has_time || !has_author).then(|| format!("wrong author or time for the action {period}: {entry}"))
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { summary, copies_max, redelivered, .. } = self;
        write!(f, "{summary}, at most {copies_max} per level, {redelivered} redelivered with the same ID")?;
        for ((phase, what), delays) in &self.delays {
            let mut sorted = delays.clone();
            sorted.sort_unstable();
            let count = sorted.len();
            let [median, worst] = [count / 2, count - 1].map(|index| sorted[index].as_secs_f64());
            write!(
                f,
                "\n  {}, {what} {median:.2} s (median of {count}), at worst {worst:.2} s",
                phase.name()
            )?;
        }
        Ok(())
    }
}
