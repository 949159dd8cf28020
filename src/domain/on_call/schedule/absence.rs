//! Users' absences, derived from their calendars.

use std::sync::Arc;

use imbl::OrdMap;
use pd_base::time::Timestamp;

use crate::id::UserId;
use crate::map_diff::changed_keys;
use crate::span::{Span, merge_spans};

/// When each user is absent.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Absences(OrdMap<UserId, Arc<[Span]>>);

impl Absences {
    /// Replaces a user's absences. The spans may be in any order and may overlap.
    pub fn set(&mut self, user: UserId, spans: Vec<Span>) {
        let joined = merge_spans(spans);
        if joined.is_empty() {
            self.0.remove(&user);
        } else {
            self.0.insert(user, joined.into());
        }
    }

    /// Returns whether the user is absent at `at`, along with the longest span around `at` in which that status
    /// does not change.
    pub fn around(&self, user: UserId, at: Timestamp) -> (bool, Span) {
        let Some(spans) = self.0.get(&user) else { return (false, Span::ALWAYS) };
        let next = spans.partition_point(|span| span.end <= at);
        if let Some(span) = spans.get(next).filter(|span| span.contains(at)) {
            return (true, *span);
        }
        let start = next.checked_sub(1).map_or(Timestamp::MIN, |before| spans[before].end);
        (false, Span { start, end: spans.get(next).map_or(Timestamp::MAX, |span| span.start) })
    }

    pub fn is_absent(&self, user: UserId, at: Timestamp) -> bool {
        self.around(user, at).0
    }

    /// Whether no user has any absences.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether `self` and `other` share the same data, as an unmodified clone does.
    pub fn ptr_eq(&self, other: &Self) -> bool {
        self.0.ptr_eq(&other.0)
    }

    /// Returns the users whose absences differ from those in `old`.
    pub fn changed_since<'a>(&'a self, old: &'a Self) -> impl Iterator<Item = UserId> {
        changed_keys(&old.0, &self.0)
    }

    /// Returns the user's absences in order, with adjacent spans merged.
    pub fn of(&self, user: UserId) -> &[Span] {
        self.0.get(&user).map_or(&[], |spans| spans)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lookup_returns_merged_span_around_given_time() {
        let at = Timestamp::from_millis;
        let span = |start, end| Span { start: at(start), end: at(end) };
        let user = "PUSER01".parse::<UserId>().expect("an id");
        let mut absences = Absences::default();
        absences.set(user, vec![span(50, 60), span(10, 20), span(20, 30), span(15, 18), span(5, 5)]);
        assert_eq!(absences.of(user), [span(10, 30), span(50, 60)]);
        for (when, is_absent, from, to) in [
            (0, false, i64::MIN, 10),
            (10, true, 10, 30),
            (29, true, 10, 30),
            (30, false, 30, 50),
            (59, true, 50, 60),
            (60, false, 60, i64::MAX),
        ] {
            assert_eq!(absences.around(user, at(when)), (is_absent, span(from, to)), "{when}");
        }
        absences.set(user, Vec::new());
        assert_eq!(absences, Absences::default());
    }
}
