//! Finds the newest log entries across live and archived incidents, reading a bounded number of incidents.
//!
//! The archive indexes only when each incident was opened and resolved, and who took part in it. A search therefore
//! reads incidents, most recently resolved first, until the remaining ones are too old to contribute an entry.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::try_join_all;
use pd_base::time::Timestamp;
use pd_domain::id::IncidentNumber;
use pd_domain::incident::ClosedIncident;
use pd_domain::state::State;
use pd_store::archive::{Archive, Filter, Row, Sort, SortBy};

use super::LoadedIncident;
use super::log_entries::EntryFilter;
use crate::rest::error::Error;

/// Maximum number of archived incidents that one pass reads, in addition to those that were open at the time where
/// the search starts.
const INCIDENTS_MAX: usize = 10_000;
const CONCURRENT_READS: usize = 8;
const LAST_RESOLVED_FIRST: Sort = Sort { by: SortBy::ResolvedAt, descending: true, then: None };

/// An entry's place in the list, which runs from the highest position to the lowest. Its text form is the cursor.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Position {
    /// The entry's time, clamped to the period that the index has for its incident. Otherwise, a note that was added
    /// after the resolution would belong on a page that never reads its incident, and would be skipped.
    at: Timestamp,
    number: IncidentNumber,
    pub(super) index: u32,
}

impl Position {
    pub(super) fn parse(cursor: &str) -> Result<Self, Error> {
        let parse = || {
            let (at, rest) = cursor.split_once('_')?;
            let (number, index) = rest.split_once('_')?;
            Some(Self {
                at: Timestamp::from_millis(at.parse().ok()?),
                number: IncidentNumber::new(number.parse().ok()?),
                index: index.parse().ok()?,
            })
        };
        parse().ok_or_else(|| Error::invalid("cursor: expected the `next_cursor` of a previous response"))
    }

    /// Returns a position above every entry of this incident, and of all incidents that sort after it.
    fn above(row: &Row) -> Self {
        Self { at: row.resolved_at, number: row.number, index: u32::MAX }
    }
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}_{}_{}", self.at.as_millis(), self.number, self.index)
    }
}

/// Collects the first `max` matching entries after a cursor.
pub(super) struct Search<'a> {
    state: &'a State,
    archive: &'a dyn Archive,
    filter: &'a EntryFilter,
    cursor: Option<Position>,
    max: usize,
    found: BTreeMap<Position, Arc<LoadedIncident>>,
}

impl<'a> Search<'a> {
    pub(super) fn new(
        state: &'a State,
        archive: &'a dyn Archive,
        filter: &'a EntryFilter,
        cursor: Option<Position>,
        max: usize,
    ) -> Self {
        Self { state, archive, filter, cursor, max, found: BTreeMap::new() }
    }

    pub(super) fn add_live(&mut self) {
        let state = self.state;
        // Start with the newest incidents, so that most older ones can be skipped immediately.
        for incident in state.incidents.values().rev() {
            let at = incident.updated_at.max(incident.created_at);
            let is_on_earlier_page = self.cursor.is_some_and(|cursor| cursor.at < incident.created_at);
            if !is_on_earlier_page
                && self.has_room_for(Position { at, number: incident.number, index: u32::MAX })
            {
                self.add(LoadedIncident::Live(Arc::clone(incident)), Timestamp::MAX);
            }
        }
    }

    /// Adds entries from the archive. If the search reaches its limit first, returns the position where it stopped.
    /// Entries below that position may be missing.
    pub(super) async fn add_archived(&mut self) -> Result<Option<Position>, Error> {
        let until = self.filter.until.map(|at| Position { at, number: IncidentNumber::new(0), index: 0 });
        let start = self.cursor.into_iter().chain(until).min();
        let opened_before = self.cursor.map(|cursor| cursor.at.plus(Duration::from_millis(1)));
        // The index has no policies, so only the incidents on a team's own services are found.
        let services: Vec<_> = self.filter.teams.services(self.state).collect();
        if self.filter.teams.is_set() && services.is_empty() {
            return Ok(None);
        }
        let filter = Filter {
            services,
            until: opened_before.into_iter().chain(self.filter.until).min(),
            ..Filter::default()
        };
        // Any incident that was open at the start may hold the very next entry. Those incidents do not count toward
        // the limit, or a search could never get past an alert storm.
        let (rows, open_at_start) = self.rows(&filter, start).await?;
        let (searched, remaining) = rows.split_at(rows.len().min(open_at_start + INCIDENTS_MAX));
        self.read(searched).await?;
        Ok(remaining.first().filter(|row| self.may_contribute(row)).map(Position::above))
    }

    /// Continues a stopped search for a user's entries in only the incidents that the user took part in. The index
    /// finds those regardless of how many other incidents there are.
    pub(super) async fn add_participations(&mut self, stopped_at: Position) -> Result<(), Error> {
        let Some(user) = self.filter.user else { return Ok(()) };
        let filter = Filter { users: vec![user], until: self.filter.until, ..Filter::default() };
        let (rows, already_read) = self.rows(&filter, Some(stopped_at)).await?;
        self.read(&rows[already_read..rows.len().min(already_read + INCIDENTS_MAX)]).await
    }

    /// Discards the entries at and below `position`.
    pub(super) fn discard_from(&mut self, position: Position) {
        self.found = self.found.split_off(&position);
    }

    pub(super) fn into_newest_first(self) -> Vec<(Position, Arc<LoadedIncident>)> {
        self.found.into_iter().rev().collect()
    }

    /// Lists the matching incidents that were resolved after `start`, followed by more than [`INCIDENTS_MAX`] others
    /// if there are that many. Also returns the size of the first group. This reads only the in-memory index.
    async fn rows(&self, filter: &Filter, start: Option<Position>) -> Result<(Vec<Row>, usize), Error> {
        let mut max = 2 * INCIDENTS_MAX;
        loop {
            let rows = self.archive.rows(filter, LAST_RESOLVED_FIRST, max).await?;
            let newer = start.map_or(0, |start| rows.partition_point(|row| Position::above(row) > start));
            if rows.len() < max || rows.len() > newer + INCIDENTS_MAX {
                return Ok((rows, newer));
            }
            max *= 2;
        }
    }

    /// Reads incidents in order until the remaining ones cannot contribute an entry.
    async fn read(&mut self, rows: &[Row]) -> Result<(), Error> {
        for batch in rows.chunks(CONCURRENT_READS) {
            if !self.may_contribute(&batch[0]) {
                break;
            }
            let mut resolution_times = Vec::new();
            let mut reads = Vec::new();
            for row in batch {
                // An incident remains in the state for a moment after it is written to the archive.
                if self.may_contribute(row) && !self.state.incidents.contains_key(&row.number) {
                    resolution_times.push(row.resolved_at);
                    reads.push(self.archive.get(row.number));
                }
            }
            let incidents = try_join_all(reads).await?;
            for (closed, resolved_at) in incidents.into_iter().zip(resolution_times) {
                let Some(closed) = closed else { continue };
                // Event bodies can be large, and the list does not show them.
                let closed = ClosedIncident { events: Vec::new(), ..closed };
                self.add(LoadedIncident::Archived(Box::new(closed)), resolved_at);
            }
        }
        Ok(())
    }

    /// Adds the incident's matching entries. None is positioned later than `latest`.
    fn add(&mut self, loaded: LoadedIncident, latest: Timestamp) {
        if !self.filter.teams.matches(loaded.incident().policy) {
            return;
        }
        let loaded = Arc::new(loaded);
        let incident = loaded.incident();
        for (index, entry) in incident.log_entries().rev() {
            let at = entry.at.max(incident.created_at).min(latest);
            let position = Position { at, number: incident.number, index };
            if self.cursor.is_none_or(|cursor| position < cursor) && self.filter.matches(entry) {
                self.found.insert(position, Arc::clone(&loaded));
                if self.found.len() > self.max {
                    self.found.pop_first();
                }
            }
        }
    }

    fn may_contribute(&self, row: &Row) -> bool {
        self.filter.since.is_none_or(|since| since <= row.resolved_at)
            && self.has_room_for(Position::above(row))
    }

    fn has_room_for(&self, position: Position) -> bool {
        self.found.len() < self.max
            || self.found.first_key_value().is_some_and(|(lowest, _)| *lowest < position)
    }
}
