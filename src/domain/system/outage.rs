//! What the state keeps for database outages. See `docs/design/buffer.md`.

use std::sync::Arc;
use std::time::Duration;

use imbl::{OrdMap, Vector};
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::event::DedupKey;
use crate::event::orchestration::Orchestration;
use crate::event::rule::{Rule, RuleScope};
use crate::id::{AlertPosition, IncidentNumber, IntegrationId};
use crate::span::Span;

/// How long [`Outages::triggers`] is kept after the latest merge.
const TRIGGERS_KEPT_FOR: Duration = Duration::from_hours(7 * 24);

#[derive(Clone, PartialEq, Debug, Default)]
pub struct Outages {
    /// The incident numbers that each server may use without the database, by node name.
    pub reservations: OrdMap<Arc<str>, Reservation>,
    /// How many numbers below the highest one belong to no incident.
    pub skipped_numbers: u64,
    pub triggers: OrdMap<(IntegrationId, DedupKey, IncidentNumber, u32), HandledTriggers>,
    /// Oldest first.
    pub(crate) rule_versions: Vector<RuleVersion>,
    /// The latest [`HandledTriggers::merged_at`].
    merged_at: Timestamp,
    /// The numbers for new incidents. Set only in a server's local state during an outage, and never stored.
    pub local: Option<Reservation>,
    /// From the loss of the database until this process began its local state. The last messages from then may be
    /// missing. Never stored.
    pub(crate) message_gap: Option<Span>,
}

/// All incident numbers from `from` on that end in `digit`. Unlike a block of numbers, these never run out, and
/// stay short enough to type.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Reservation {
    pub from: u64,
    pub digit: u8,
    pub at: Timestamp,
}

impl Reservation {
    /// Returns where reservations should start, so that normal numbering does not reach them before they are moved.
    pub fn start_after(highest: u64) -> u64 {
        (highest + 50).next_multiple_of(100)
    }

    pub(crate) fn contains(&self, number: u64) -> bool {
        number >= self.from && number % 10 == u64::from(self.digit)
    }
}

/// The triggers of an alert that a server processed during an outage. Replaying them must not page again.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct HandledTriggers {
    pub integration: IntegrationId,
    pub dedup_key: DedupKey,
    pub alert: AlertPosition,
    pub first_at: Timestamp,
    pub latest_at: Timestamp,
    /// How many of the triggers that the alert has counted are still to be replayed.
    pub pending: u64,
    pub merged_at: Timestamp,
}

/// What decided a scope's events until someone changed it.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct RuleVersion {
    pub(crate) scope: RuleScope,
    pub(crate) until: Timestamp,
    pub(crate) rules: Option<Arc<Vec<Rule>>>,
    pub(crate) orchestration: Option<Arc<Orchestration>>,
    pub(crate) is_service_disabled: bool,
}

impl Outages {
    pub fn is_local(&self) -> bool {
        self.local.is_some()
    }

    /// Whether some server may change incidents without the database.
    pub(crate) fn can_diverge(&self) -> bool {
        self.is_local() || !self.reservations.is_empty()
    }

    /// Whether a server may have used this number without the database.
    pub fn is_reserved(&self, number: IncidentNumber) -> bool {
        self.reservations.values().any(|reserved| reserved.contains(number.get()))
    }

    pub(crate) fn next_number(&self, highest: u64) -> IncidentNumber {
        let is_available = |number: u64| match &self.local {
            Some(own) => own.contains(number),
            None => !self.is_reserved(IncidentNumber::new(number)),
        };
        let mut number = self.local.map_or(0, |own| own.from).max(highest + 1);
        while !is_available(number) {
            number += 1;
        }
        IncidentNumber::new(number)
    }

    pub fn needs_reservation(&self, node: &str, highest: u64) -> bool {
        self.reservations.get(node).is_none_or(|reserved| reserved.from < Reservation::start_after(highest))
    }

    pub(crate) fn triggers_of(
        &self,
        integration: IntegrationId,
        dedup_key: &DedupKey,
    ) -> impl DoubleEndedIterator<Item = &HandledTriggers> + use<'_> {
        let bound = |number| (integration, dedup_key.clone(), IncidentNumber::new(number), 0);
        self.triggers.range(bound(0)..=bound(u64::MAX)).map(|(_, handled)| handled)
    }

    pub(crate) fn insert_triggers(&mut self, handled: HandledTriggers) {
        self.merged_at = self.merged_at.max(handled.merged_at);
        let AlertPosition { number, index } = handled.alert;
        self.triggers.insert((handled.integration, handled.dedup_key.clone(), number, index), handled);
    }

    /// Forgets the triggers of old outages. To keep a merge fast, only its first call scans them.
    pub(crate) fn expire_triggers(&mut self, now: Timestamp) {
        if now.since(self.merged_at) > Duration::from_mins(1) {
            let all = std::mem::take(&mut self.triggers).into_iter();
            // While a number is reserved, the server that used it has not returned.
            let is_needed = |old: &HandledTriggers| {
                now.since(old.merged_at) < TRIGGERS_KEPT_FOR || self.is_reserved(old.alert.number)
            };
            self.triggers = all.filter(|(_, old)| is_needed(old)).collect();
        }
    }
}
