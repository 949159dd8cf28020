//! The filtered and sorted incident list, with a cursor that follows its incident as rows move.
//!
//! Changed incidents are repositioned individually. The list is rebuilt only when the filter or the sort order
//! changes.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};

use pd_base::triage::Rank;
use strum::{IntoStaticStr, VariantArray};

use super::filter::Filter;
use super::incident::{Incident, Status};
use super::read::Reference;

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, IntoStaticStr, VariantArray)]
#[strum(serialize_all = "lowercase")]
pub enum Sort {
    /// The order defined by [`pd_base::triage`], which all clients share.
    #[default]
    Priority,
    Newest,
    Oldest,
    Service,
    Assignee,
}

impl Sort {
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    /// Compares two incidents. Ties go to the newer incident, which makes this a total order.
    pub fn compare(self, a: &Incident, b: &Incident) -> Ordering {
        self.key(a).cmp(&self.key(b)).then(b.number.cmp(&a.number))
    }

    fn key(self, incident: &Incident) -> SortKey<'_> {
        match self {
            Self::Priority => SortKey::Rank(incident.rank),
            Self::Newest => SortKey::Name(None),
            Self::Oldest => SortKey::Number(incident.number),
            Self::Service => SortKey::Name(Some(&incident.service.name)),
            // Unassigned incidents come first: they need attention.
            Self::Assignee => SortKey::Name(incident.assignees.first().map(|assignee| &*assignee.name)),
        }
    }
}

/// A compact sort key. Sorting these keys is several times faster than comparing the incidents themselves, which
/// are scattered over megabytes of memory.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum SortKey<'a> {
    Rank(Rank),
    Number(u64),
    Name(Option<&'a str>),
}

/// All known incidents, by number.
pub(crate) type Incidents = BTreeMap<u64, Incident>;

#[derive(Clone, Debug, Default)]
pub struct List {
    pub filter: Filter,
    pub sort: Sort,
    pub show_resolved: bool,
    pub only_mine: bool,
    /// The selected team, or `None` for all teams.
    pub team: Option<Reference>,
    /// Numbers of the shown incidents, in order.
    pub rows: Vec<u64>,
    /// The number of the incident under the cursor.
    pub cursor: Option<u64>,
    /// The index of the row under the cursor.
    pub at: usize,
    /// The first visible row.
    pub offset: usize,
    pub selected: BTreeSet<u64>,
    /// The state of a range selection that is in progress: the number of the incident where the range started, and
    /// the incidents that were already selected at that point.
    pub range: Option<(u64, BTreeSet<u64>)>,
    /// The changes held back while the list is frozen, or `None` if it is not frozen.
    pub frozen: Option<HiddenChanges>,
}

/// Changes that a frozen list does not show.
#[derive(Clone, Debug, Default)]
pub struct HiddenChanges {
    pub added: BTreeSet<u64>,
    pub changed: BTreeSet<u64>,
}

impl List {
    /// Whether the incident belongs to the selected team or to the user, whose own pages are never hidden.
    pub(crate) fn is_in_scope(&self, incident: &Incident) -> bool {
        self.includes_team(&incident.teams) || incident.is_mine()
    }

    pub(crate) fn includes_team(&self, owners: &[Reference]) -> bool {
        self.team.as_ref().is_none_or(|team| owners.iter().any(|owner| owner.id == team.id))
    }

    fn shows(&self, incident: &Incident) -> bool {
        (incident.status != Status::Resolved || self.show_resolved)
            && (incident.is_mine() || !self.only_mine)
            && self.is_in_scope(incident)
            && self.filter.matches(incident)
    }

    /// Updates the list for a new or changed incident. `before` is its previous state, if any, and `all` must
    /// already contain its new state.
    pub fn update(&mut self, all: &Incidents, before: Option<&Incident>, after: &Incident) {
        let shown = self.shows(after);
        let old_row = before.and_then(|before| self.find(all, before));
        if let Some(hidden) = &mut self.frozen {
            match (old_row, shown) {
                (Some(_), _) => {
                    hidden.changed.insert(after.number);
                }
                (None, true) => {
                    hidden.added.insert(after.number);
                }
                (None, false) => {
                    hidden.added.remove(&after.number);
                }
            }
            return;
        }
        if let Some(row) = old_row {
            self.rows.remove(row);
        }
        if shown {
            let row = self.sorted_position(all, after);
            self.rows.insert(row.min(self.rows.len()), after.number);
        } else {
            self.deselect(after.number);
        }
        self.restore_cursor(all, old_row);
    }

    /// Removes an incident from the list. It must already have been removed from `all`.
    pub fn remove(&mut self, all: &Incidents, before: &Incident) {
        if let Some(hidden) = &mut self.frozen {
            hidden.added.remove(&before.number);
            hidden.changed.insert(before.number);
            return;
        }
        let old_row = self.find(all, before);
        if let Some(row) = old_row {
            self.rows.remove(row);
        }
        self.deselect(before.number);
        self.restore_cursor(all, old_row);
    }

    /// Rebuilds all rows after the filter or the sort order has changed.
    pub fn rebuild(&mut self, all: &Incidents) {
        // Start with the newest first. The stable sort preserves that order among equal keys.
        let shown = all.values().rev().filter(|incident| self.shows(incident));
        let mut shown: Vec<_> = shown.map(|incident| (self.sort.key(incident), incident.number)).collect();
        shown.sort_by(|(first, _), (second, _)| first.cmp(second));
        self.rows = shown.into_iter().map(|(_, number)| number).collect();
        if !self.selected.is_empty() || self.range.is_some() {
            let numbers: BTreeSet<u64> = self.rows.iter().copied().collect();
            self.selected.retain(|number| numbers.contains(number));
            if let Some((_, before)) = &mut self.range {
                before.retain(|number| numbers.contains(number));
            }
        }
        if let Some(hidden) = &mut self.frozen {
            *hidden = HiddenChanges::default();
        }
        let cursor_row = self.cursor.and_then(|number| self.rows.iter().position(|listed| *listed == number));
        self.at = cursor_row.unwrap_or(self.at);
        self.clamp_cursor();
    }

    fn deselect(&mut self, number: u64) {
        self.selected.remove(&number);
        if let Some((_, before)) = &mut self.range {
            before.remove(&number);
        }
    }

    /// Returns the row of `incident`. If the incident has changed, pass its previous state, because that determines
    /// its current row.
    fn find(&self, all: &Incidents, incident: &Incident) -> Option<usize> {
        if self.frozen.is_some() {
            // Frozen rows may be out of order.
            return self.rows.iter().position(|number| *number == incident.number);
        }
        let expected_row = self.sorted_position(all, incident);
        let near = expected_row.saturating_sub(1)..(expected_row + 2).min(self.rows.len());
        near.into_iter().find(|row| self.rows[*row] == incident.number)
    }

    /// Returns the row where `incident` belongs in sort order. Its old row may still be in the list.
    fn sorted_position(&self, all: &Incidents, incident: &Incident) -> usize {
        self.rows.partition_point(|number| {
            // For the incident's own row, use the given state, because `all` may already hold a newer one.
            let other = if *number == incident.number { Some(incident) } else { all.get(number) };
            other.is_none_or(|other| self.sort.compare(other, incident) == Ordering::Less)
        })
    }

    /// Moves the cursor back to its incident after the rows have changed. If that incident is no longer listed, the
    /// cursor moves to the row that took its place.
    fn restore_cursor(&mut self, all: &Incidents, removed: Option<usize>) {
        let known = self.cursor.and_then(|number| all.get(&number));
        let cursor_row = known.and_then(|incident| self.find(all, incident));
        match (cursor_row, removed) {
            (Some(row), _) => self.at = row,
            // A row above the cursor was removed, so the row that took the incident's place has moved up by one.
            (None, Some(removed)) if removed < self.at => self.at -= 1,
            _ => {}
        }
        self.clamp_cursor();
    }

    /// Keeps the cursor within the list.
    fn clamp_cursor(&mut self) {
        self.at = self.at.min(self.rows.len().saturating_sub(1));
        self.cursor = self.rows.get(self.at).copied();
    }

    /// Moves the cursor by a number of rows.
    pub fn move_by(&mut self, delta: isize) {
        self.move_to(self.at.saturating_add_signed(delta));
    }

    /// Moves the cursor to `row`, or to the last row if `row` is out of range.
    pub(crate) fn move_to(&mut self, row: usize) {
        self.at = row;
        self.clamp_cursor();
        self.extend_range();
    }

    /// Scrolls so that the cursor is visible in a viewport of `height` rows.
    pub(crate) fn scroll(&mut self, height: usize) {
        self.offset = super::pane::scroll(self.offset, self.at, height, self.rows.len());
    }

    /// Selects or deselects the row under the cursor.
    pub(crate) fn toggle(&mut self) {
        self.range = None;
        if let Some(number) = self.cursor
            && !self.selected.remove(&number)
        {
            self.selected.insert(number);
        }
    }

    /// Starts a range selection at the cursor, or ends it.
    pub(crate) fn toggle_range(&mut self) {
        self.range = match (self.range.take(), self.cursor) {
            (None, Some(number)) => Some((number, self.selected.clone())),
            _ => None,
        };
        self.extend_range();
    }

    fn extend_range(&mut self) {
        let Some((start, before)) = &self.range else { return };
        let Some(start) = self.rows.iter().position(|number| number == start) else { return };
        let from = start.min(self.at);
        let to = start.max(self.at);
        self.selected =
            before.iter().chain(self.rows.iter().skip(from).take(to + 1 - from)).copied().collect();
    }

    /// Selects all rows. If all rows are already selected, clears the selection instead.
    pub(crate) fn toggle_all(&mut self) {
        self.range = None;
        if self.selected.len() == self.rows.len() {
            self.selected.clear();
        } else {
            self.selected = self.rows.iter().copied().collect();
        }
    }

    /// Returns the incidents that an action applies to: the selected ones, or else the one under the cursor.
    pub fn targets(&self) -> Vec<u64> {
        if self.selected.is_empty() {
            return self.cursor.into_iter().collect();
        }
        self.rows.iter().filter(|number| self.selected.contains(number)).copied().collect()
    }
}
