//! Cursor, scroll position and filter of a simple screen.

use super::data::LogLine;
use super::filter::Filter;

#[derive(Clone, Debug, Default)]
pub struct Pane {
    pub at: usize,
    /// The first visible row.
    pub offset: usize,
    pub filter: Filter,
    /// Id and row of the entry under the cursor, so that the cursor stays on it while rows change.
    anchor: Option<(String, usize)>,
    /// While the screen is frozen, what it shows.
    pub frozen: Option<Frozen>,
}

/// Log entries of a frozen screen.
#[derive(Clone, Debug, Default)]
pub struct Frozen {
    pub lines: Vec<LogLine>,
    /// Number of entries that have arrived since.
    pub new: usize,
}

impl Pane {
    /// Keeps the cursor on its entry after a change of rows, unless the user has moved it. With `newest`, a cursor at
    /// the top stays there.
    pub(crate) fn restore_cursor(&mut self, ids: &[String], newest: bool) {
        if let Some((id, at)) = &self.anchor
            && *at == self.at
            && !(newest && self.at == 0)
            && let Some(place) = ids.iter().position(|it| it == id)
        {
            self.at = place;
        }
        self.at = self.at.min(ids.len().saturating_sub(1));
        self.anchor = ids.get(self.at).map(|id| (id.clone(), self.at));
    }

    /// Scrolls until the cursor is within `height` of `rows` rows.
    pub(crate) fn scroll(&mut self, height: usize, rows: usize) {
        self.at = self.at.min(rows.saturating_sub(1));
        self.offset = scroll(self.offset, self.at, height, rows);
    }
}

/// The first visible row, so that row `at` is within `height` of `rows`; as close to `offset` as possible.
pub(crate) fn scroll(offset: usize, at: usize, height: usize, rows: usize) -> usize {
    let height = height.max(1);
    let first = (at + 1).saturating_sub(height);
    // Without empty rows below the last one.
    offset.clamp(first, at).min(rows.saturating_sub(height))
}
