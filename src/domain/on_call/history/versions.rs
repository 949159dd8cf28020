//! The earlier versions of one object.

use std::sync::Arc;

use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::span::Span;

/// Maximum number of earlier versions kept per object. Beyond this limit, the oldest ones expire early.
const VERSIONS_MAX: usize = 5_000;

/// An object's value from the end of the previous version until `until`.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Version<T> {
    pub until: Timestamp,
    /// The object's value, or `None` if this is the placeholder for all expired versions. Without the placeholder,
    /// the oldest remaining version would also apply to the expired period.
    pub value: Option<Arc<T>>,
}

/// An object's earlier versions, oldest first. The current object applies from the end of the last one.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Versions<T>(Arc<Vec<Version<T>>>);

impl<T> Default for Versions<T> {
    fn default() -> Self {
        Self(Arc::default())
    }
}

impl<T: Clone> Versions<T> {
    pub(crate) fn iter(&self) -> impl Iterator<Item = &Version<T>> {
        self.0.iter()
    }

    /// Returns the time at which the last version ended.
    pub(crate) fn end(&self) -> Timestamp {
        self.0.last().map_or(Timestamp::MIN, |version| version.until)
    }

    pub(crate) fn latest(&self) -> Option<&T> {
        self.0.last()?.value.as_deref()
    }

    /// Returns the version in effect at `at`, along with its full span. Returns `None` if `at` is at or after
    /// [`Self::end`].
    pub(crate) fn at(&self, at: Timestamp) -> Option<(Span, Option<&T>)> {
        self.starting_at(at).next()
    }

    /// Returns the unexpired versions that overlap `range`, along with their full spans. An empty range is treated
    /// as a point-in-time query.
    pub(crate) fn during(&self, range: Span) -> impl Iterator<Item = (Span, &T)> {
        self.starting_at(range.start)
            .take_while(move |(span, _)| span.start < range.end || span.contains(range.start))
            .filter_map(|(span, value)| Some((span, value?)))
    }

    fn starting_at(&self, at: Timestamp) -> impl Iterator<Item = (Span, Option<&T>)> {
        let first = self.0.partition_point(|version| version.until <= at);
        (first..self.0.len()).map(|index| {
            let start = index.checked_sub(1).map_or(Timestamp::MIN, |previous| self.0[previous].until);
            (Span { start, end: self.0[index].until }, self.0[index].value.as_deref())
        })
    }

    pub(super) fn push(&mut self, version: Version<T>) {
        let versions = Arc::make_mut(&mut self.0);
        versions.push(version);
        // The extra entry is the placeholder for expired versions.
        if let Some(index) = versions.len().checked_sub(VERSIONS_MAX + 1) {
            let until = versions[index].until;
            self.expire(until);
        }
    }

    /// Whether [`Self::expire`] would change anything.
    pub(crate) fn has_versions_before(&self, before: Timestamp) -> bool {
        self.0.iter().find(|version| version.value.is_some()).is_some_and(|version| version.until <= before)
    }

    /// Drops the versions that ended at or before `before`.
    pub(crate) fn expire(&mut self, before: Timestamp) {
        let versions = Arc::make_mut(&mut self.0);
        if let Some(last) = versions.partition_point(|version| version.until <= before).checked_sub(1) {
            versions.drain(..last);
            versions[0].value = None;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn second(second: usize) -> Timestamp {
        Timestamp::from_millis(i64::try_from(second).expect("a small number") * 1000)
    }

    #[test]
    fn oldest_versions_expire_and_leave_a_placeholder() {
        let mut versions = Versions::default();
        for number in 1..=VERSIONS_MAX + 10 {
            versions.push(Version { until: second(number), value: Some(Arc::new(number)) });
        }
        let value_at =
            |versions: &Versions<usize>, at| versions.at(second(at)).map(|(_, value)| value.copied());
        assert_eq!(versions.during(Span::ALWAYS).count(), VERSIONS_MAX);
        assert_eq!(
            [9, 10, VERSIONS_MAX + 10].map(|at| value_at(&versions, at)),
            [Some(None), Some(Some(11)), None]
        );

        versions.expire(second(20));
        assert_eq!([19, 20].map(|at| value_at(&versions, at)), [Some(None), Some(Some(21))]);
        assert!(!versions.has_versions_before(second(20)));
    }
}
