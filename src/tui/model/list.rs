//! The list of incidents: filtered and sorted, with a cursor that stays on its incident.
//!
//! Changed incidents are moved one by one; the list is rebuilt only when the filter or the sort order changes.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};

use pd_base::triage::Rank;
use strum::{IntoStaticStr, VariantArray};

use super::filter::Filter;
use super::incident::{Incident, Status};

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, IntoStaticStr, VariantArray)]
#[strum(serialize_all = "lowercase")]
pub enum Sort {
    /// The order of [`pd_base::triage`], which every client shares.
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

    /// A total order: the newer incident comes first if all else is equal.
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

/// Sorting these is several times faster than comparing incidents, which are spread over megabytes.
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
    /// Numbers of the shown incidents, in order.
    pub rows: Vec<u64>,
    /// Number of the incident under the cursor, and its row.
    pub cursor: Option<u64>,
    pub at: usize,
    /// The first visible row.
    pub offset: usize,
    pub selected: BTreeSet<u64>,
    /// Where a range selection begins, and what was selected before.
    pub range: Option<(u64, BTreeSet<u64>)>,
    /// While the list is frozen, the changes that it does not show.
    pub frozen: Option<HiddenChanges>,
}

/// Changes that a frozen list does not show.
#[derive(Clone, Debug, Default)]
pub struct HiddenChanges {
    pub added: BTreeSet<u64>,
    pub changed: BTreeSet<u64>,
}

impl List {
    fn shows(&self, incident: &Incident) -> bool {
        (incident.status != Status::Resolved || self.show_resolved)
            && (incident.is_mine() || !self.only_mine)
            && self.filter.matches(incident)
    }

    /// An incident has changed from `before`, or is new. `all` contains its new state.
    pub fn update(&mut self, all: &Incidents, before: Option<&Incident>, now: &Incident) {
        let shown = self.shows(now);
        let place = before.and_then(|before| self.find(all, before));
        if let Some(held) = &mut self.frozen {
            match (place, shown) {
                (Some(_), _) => {
                    held.changed.insert(now.number);
                }
                (None, true) => {
                    held.added.insert(now.number);
                }
                (None, false) => {
                    held.added.remove(&now.number);
                }
            }
            return;
        }
        if let Some(place) = place {
            self.rows.remove(place);
        }
        if shown {
            let place = self.sorted_position(all, now);
            self.rows.insert(place.min(self.rows.len()), now.number);
        } else {
            self.deselect(now.number);
        }
        self.restore_cursor(all, place);
    }

    /// An incident was removed, also from `all`.
    pub fn remove(&mut self, all: &Incidents, before: &Incident) {
        if let Some(held) = &mut self.frozen {
            held.added.remove(&before.number);
            held.changed.insert(before.number);
            return;
        }
        let place = self.find(all, before);
        if let Some(place) = place {
            self.rows.remove(place);
        }
        self.deselect(before.number);
        self.restore_cursor(all, place);
    }

    /// Rebuilds all rows, after a change of the filter or the sort order.
    pub fn rebuild(&mut self, all: &Incidents) {
        // Newest first, which the stable sort keeps among equal keys.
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
        if let Some(held) = &mut self.frozen {
            *held = HiddenChanges::default();
        }
        let was = self.cursor.and_then(|number| self.rows.iter().position(|it| *it == number));
        self.at = was.unwrap_or(self.at);
        self.clamp_cursor();
    }

    fn deselect(&mut self, number: u64) {
        self.selected.remove(&number);
        if let Some((_, before)) = &mut self.range {
            before.remove(&number);
        }
    }

    /// The row of `incident`, given its state before the change.
    fn find(&self, all: &Incidents, incident: &Incident) -> Option<usize> {
        if self.frozen.is_some() {
            // Frozen rows may be out of order.
            return self.rows.iter().position(|number| *number == incident.number);
        }
        let place = self.sorted_position(all, incident);
        let near = place.saturating_sub(1)..(place + 2).min(self.rows.len());
        near.into_iter().find(|row| self.rows[*row] == incident.number)
    }

    /// The row at which `incident` belongs. Its own old row may still be in the list.
    fn sorted_position(&self, all: &Incidents, incident: &Incident) -> usize {
        self.rows.partition_point(|number| {
            // Its old row is compared by its old state.
            let other = if *number == incident.number { Some(incident) } else { all.get(number) };
            other.is_none_or(|other| self.sort.compare(other, incident) == Ordering::Less)
        })
    }

    /// After a change of rows, moves the cursor to its incident, or to where that was.
    fn restore_cursor(&mut self, all: &Incidents, removed: Option<usize>) {
        let known = self.cursor.and_then(|number| all.get(&number));
        let place = known.and_then(|incident| self.find(all, incident));
        match (place, removed) {
            (Some(place), _) => self.at = place,
            // The row that took its place.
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
    pub fn move_by(&mut self, by: isize) {
        self.move_to(self.at.saturating_add_signed(by));
    }

    /// Moves the cursor to a row, or to the last one.
    pub(crate) fn move_to(&mut self, row: usize) {
        self.at = row;
        self.clamp_cursor();
        self.extend_range();
    }

    /// Scrolls until the cursor is within `height` rows.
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
        let (from, to) = (start.min(self.at), start.max(self.at));
        self.selected =
            before.iter().chain(self.rows.iter().skip(from).take(to + 1 - from)).copied().collect();
    }

    /// Selects all rows, or none if all are selected.
    pub(crate) fn toggle_all(&mut self) {
        self.range = None;
        if self.selected.len() == self.rows.len() {
            self.selected.clear();
        } else {
            self.selected = self.rows.iter().copied().collect();
        }
    }

    /// Incidents that an action applies to: the selected ones, or the one under the cursor.
    pub fn targets(&self) -> Vec<u64> {
        if self.selected.is_empty() {
            return self.cursor.into_iter().collect();
        }
        self.rows.iter().filter(|number| self.selected.contains(number)).copied().collect()
    }
}
