//! The cursor, scroll position and filter of a screen other than the incidents screen.

use super::data::LogLine;
use super::filter::Filter;

#[derive(Clone, Debug, Default)]
pub struct Pane {
    pub at: usize,
    /// The first visible row.
    pub offset: usize,
    pub filter: Filter,
    /// The ID and row of the entry under the cursor, so that the cursor can follow it when rows change.
    anchor: Option<(String, usize)>,
    /// The content shown while the screen is frozen, or `None` if it is not frozen.
    pub frozen: Option<Frozen>,
}

/// Log entries of a frozen screen.
#[derive(Clone, Debug, Default)]
pub struct Frozen {
    pub lines: Vec<LogLine>,
    /// Number of entries that have arrived since the screen was frozen.
    pub new: usize,
}

impl Pane {
    /// Keeps the cursor on the same entry after the rows have changed, unless the user has moved the cursor in the
    /// meantime. If `follow_newest` is set, a cursor on the top row stays on the top row.
    pub(crate) fn restore_cursor(&mut self, ids: &[String], follow_newest: bool) {
        if let Some((id, at)) = &self.anchor
            && *at == self.at
            && !(follow_newest && self.at == 0)
            && let Some(row) = ids.iter().position(|row_id| row_id == id)
        {
            self.at = row;
        }
        self.at = self.at.min(ids.len().saturating_sub(1));
        self.anchor = ids.get(self.at).map(|id| (id.clone(), self.at));
    }

    /// Scrolls so that the cursor is visible, given a viewport of `height` rows and `rows` rows in total.
    pub(crate) fn scroll(&mut self, height: usize, rows: usize) {
        self.at = self.at.min(rows.saturating_sub(1));
        self.offset = scroll(self.offset, self.at, height, rows);
    }
}

/// Returns the scroll offset closest to `offset` that keeps row `at` visible, given a viewport of `height` rows and
/// `rows` rows in total.
pub(crate) fn scroll(offset: usize, at: usize, height: usize, rows: usize) -> usize {
    let height = height.max(1);
    let first = (at + 1).saturating_sub(height);
    // Avoid blank rows below the last one.
    offset.clamp(first, at).min(rows.saturating_sub(height))
}
