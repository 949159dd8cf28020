//! Cursor movement and scrolling.

use crate::model::{Focus, Model, Screen};
use crate::view::{self, layout};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Move {
    By(isize),
    /// A fraction of a page, as numerator and denominator. For example, `(-1, 2)` is half a page up.
    Pages(isize, isize),
    First,
    Last,
}

impl Move {
    /// Returns the position after moving from `at`, given the total number of positions and the page size.
    fn apply(self, at: usize, positions: usize, page: usize) -> usize {
        let last = positions.saturating_sub(1);
        let page = isize::try_from(page.max(1)).unwrap_or(1);
        match self {
            Self::By(delta) => at.saturating_add_signed(delta).min(last),
            Self::Pages(pages, divisor) => {
                at.saturating_add_signed(pages * (page / divisor).max(1)).min(last)
            }
            Self::First => 0,
            Self::Last => last,
        }
    }
}

/// Moves the cursor or scrolls in the focused pane.
pub(super) fn navigate(model: &mut Model, movement: Move) {
    let layout = layout::of(model);
    if model.detail.is_some() {
        let positions = detail_scroll_positions(model);
        let page = usize::from(layout.body.height);
        if let Some(detail) = &mut model.detail {
            detail.offset = movement.apply(detail.offset.min(positions - 1), positions, page);
            detail.at_end = positions > 1 && detail.offset + 1 == positions;
        }
        return;
    }
    if model.screen != Screen::Incidents {
        let rows = view::rows(model);
        let page = usize::from(layout.pane_rows());
        if let Some(pane) = model.pane_mut() {
            pane.at = movement.apply(pane.at, rows, page);
        }
        return;
    }
    match layout.timeline {
        Some(area) if model.focus == Focus::Timeline => {
            let page = view::timeline::page_height(model, area);
            let positions = (view::timeline::lines(model, area.width).len() + 1).saturating_sub(page).max(1);
            let at = (positions - 1).saturating_sub(model.timelines.scrolled);
            model.timelines.scrolled = positions - 1 - movement.apply(at, positions, page);
        }
        _ => {
            let previous_cursor = model.list.cursor;
            let row = movement.apply(model.list.at, model.list.rows.len(), usize::from(layout.rows()));
            model.list.move_to(row);
            if model.list.cursor != previous_cursor {
                model.timelines.scrolled = 0;
                if let Some(number) = model.list.cursor {
                    model.timelines.retry(number);
                }
            }
        }
    }
}

/// Returns the number of scroll positions in the detail view. Scrolling stops when the last line reaches the
/// bottom.
fn detail_scroll_positions(model: &Model) -> usize {
    let body = layout::of(model).body;
    let lines = view::detail::lines(model, body.width).len();
    (lines + 1).saturating_sub(usize::from(body.height)).max(1)
}

/// Keeps the detail view scrolled to the end as lines are added, if it was at the end already.
pub(super) fn stay_at_end(model: &mut Model) {
    if model.detail.as_ref().is_some_and(|detail| detail.at_end) {
        let last = detail_scroll_positions(model) - 1;
        if let Some(detail) = &mut model.detail {
            detail.offset = last;
        }
    }
}

pub(super) fn to_row(model: &mut Model, row: usize) {
    match model.pane_mut() {
        Some(pane) => pane.at = row,
        None => {
            model.list.move_to(row);
            model.timelines.scrolled = 0;
        }
    }
}
