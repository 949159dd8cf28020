//! The scenario for [`Mode::Holds`](super::Mode::Holds). Rules pause events by severity, alerts change severity when
//! they repeat, and an administrator merges paused incidents.

use std::time::Duration;

use pd_base::time::Timestamp;
use pd_domain::command::{Operation, ServiceChange};
use pd_domain::event::expression::Condition;
use pd_domain::event::rule::{Actions, Rule, RuleScope};
use pd_domain::state::State;

use super::rng::Rng;

/// The timeout of every service. One pause is shorter, and one is longer.
pub(super) const AUTO_RESOLVE_TIMEOUT: Duration = Duration::from_secs(60);

/// A severity, and how long its events are paused.
#[derive(Clone, Copy)]
pub(super) struct Pause {
    pub(super) severity: &'static str,
    pub(super) duration: Duration,
}

const PAUSES: [Pause; 3] = [
    Pause { severity: "critical", duration: Duration::ZERO },
    Pause { severity: "warning", duration: Duration::from_secs(40) },
    Pause { severity: "info", duration: Duration::from_secs(100) },
];

impl Pause {
    /// Derives an event's severity from its marker, which both the alert source and the checker know.
    pub(super) fn of_event(marker: &str) -> Self {
        PAUSES[marker.bytes().map(usize::from).sum::<usize>() % PAUSES.len()]
    }

    fn rule(self) -> Rule {
        Rule {
            name: self.severity.into(),
            condition: Some(Condition::new(format!("severity == '{}'", self.severity).as_str())),
            actions: Actions { pause: Some(self.duration), ..Actions::default() },
            disabled: false,
            stop: false,
            shadow: false,
            include_protected_teams: false,
        }
    }
}

/// Returns the commands that add the rules and the auto-resolve timeouts.
pub(super) fn setup(state: &State) -> Vec<Operation> {
    let rules = PAUSES.into_iter().filter(|pause| !pause.duration.is_zero()).map(Pause::rule).collect();
    let mut operations = vec![Operation::SetRules { scope: RuleScope::Global, rules }];
    for service in state.services.values() {
        let change = ServiceChange {
            auto_resolve_timeout: Some(Some(AUTO_RESOLVE_TIMEOUT)),
            ..ServiceChange::default()
        };
        operations.push(Operation::UpdateService { id: service.id, change: Box::new(change) });
    }
    operations
}

/// Merges a random open incident into the newest paused one.
pub(super) fn merge_into_paused(state: &State, _: Timestamp, rng: &Rng) -> Option<Vec<Operation>> {
    let open: Vec<_> = state.incidents.values().filter(|incident| incident.is_open()).collect();
    let into = open.iter().rfind(|incident| incident.hold.is_some())?.number;
    let source = rng.pick(&open).number;
    (source != into).then(|| vec![Operation::Merge { into, sources: vec![source] }])
}
