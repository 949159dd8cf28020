//! The order in which incidents are listed. The server and its clients both sort by [`Rank`], so all lists agree.

use std::cmp::Reverse;

/// The priority used to rank an incident that has no priority. Such an incident has not been triaged yet, so it
/// must not sort below incidents that are known to be minor.
pub const DEFAULT_PRIORITY: u8 = 3;

/// An incident's status, with separate values for snoozed and held incidents.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Phase {
    Triggered,
    Acknowledged,
    Snoozed,
    Held,
    Resolved,
}

impl Phase {
    pub const ALL: [Self; 5] =
        [Self::Triggered, Self::Acknowledged, Self::Snoozed, Self::Held, Self::Resolved];

    pub fn as_str(self) -> &'static str {
        match self {
            Self::Triggered => "triggered",
            Self::Acknowledged => "acknowledged",
            Self::Snoozed => "snoozed",
            Self::Held => "held",
            Self::Resolved => "resolved",
        }
    }
}

/// The properties that determine an incident's position in a list.
#[derive(Clone, Copy, Debug)]
pub struct Triage {
    /// The priority level, where 1 is P1.
    pub priority: Option<u8>,
    pub is_urgent: bool,
    /// The severity of the worst open alert, where 0 is critical. This is `None` for an incident that was opened
    /// manually. Such incidents rank as critical.
    pub severity: Option<u8>,
    pub phase: Phase,
    pub number: u64,
}

/// A sort key for incidents. The most important incident has the lowest rank.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Rank {
    is_resolved: bool,
    is_held: bool,
    priority: u8,
    is_low_urgency: bool,
    severity: u8,
    phase: Phase,
    number: Reverse<u64>,
}

impl Rank {
    /// Returns a key that is equal for incidents that differ only in age.
    pub fn ignoring_age(self) -> Self {
        Self { number: Reverse(0), ..self }
    }
}

impl Triage {
    /// Returns the sort key, which orders incidents by priority, urgency, severity, phase and then age, newest
    /// first. Held incidents sort after other open incidents. Resolved incidents come last and are ordered only by
    /// age.
    pub fn rank(self) -> Rank {
        let is_resolved = self.phase == Phase::Resolved;
        let ranked =
            if is_resolved { Self { priority: None, is_urgent: true, severity: None, ..self } } else { self };
        Rank {
            is_resolved,
            is_held: self.phase == Phase::Held,
            priority: ranked.priority.unwrap_or(DEFAULT_PRIORITY),
            is_low_urgency: !ranked.is_urgent,
            severity: ranked.severity.unwrap_or(0),
            phase: self.phase,
            number: Reverse(self.number),
        }
    }
}

/// Returns the suffix for "Acknowledge all" that names the affected P1 incidents, such as
/// `, including P1 #4 and #9`. Empty if there are none.
pub fn including_p1(numbers: &[u64]) -> String {
    match numbers {
        [] => String::new(),
        [only] => format!(", including P1 #{only}"),
        [first, second] => format!(", including P1 #{first} and #{second}"),
        [first, others @ ..] => format!(", including P1 #{first} and {} more P1s", others.len()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranking_criteria_apply_in_order_of_precedence() {
        let incident = |priority, is_urgent, severity, phase, number| Triage {
            priority,
            is_urgent,
            severity,
            phase,
            number,
        };
        let expected = [
            incident(Some(1), false, Some(3), Phase::Snoozed, 1),
            incident(Some(2), true, Some(3), Phase::Snoozed, 2),
            incident(Some(2), false, None, Phase::Snoozed, 3),
            incident(Some(2), false, Some(1), Phase::Triggered, 4),
            incident(Some(2), false, Some(1), Phase::Acknowledged, 6),
            incident(Some(2), false, Some(1), Phase::Acknowledged, 5),
            incident(None, false, Some(3), Phase::Acknowledged, 7),
            incident(Some(4), true, Some(0), Phase::Triggered, 8),
            incident(Some(1), true, Some(0), Phase::Held, 9),
            incident(Some(5), false, Some(3), Phase::Resolved, 11),
            incident(Some(1), true, Some(0), Phase::Resolved, 10),
        ];
        for pair in expected.windows(2) {
            assert!(pair[0].rank() < pair[1].rank(), "{pair:?}");
        }
    }

    #[test]
    fn acknowledge_all_label_mentions_p1_incidents() {
        assert_eq!(including_p1(&[]), "");
        assert_eq!(including_p1(&[4, 9]), ", including P1 #4 and #9");
        assert_eq!(including_p1(&[4, 9, 12]), ", including P1 #4 and 2 more P1s");
    }
}
