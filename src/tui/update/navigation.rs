//! Moves the cursor, or scrolls.

use crate::model::{Focus, Model, Screen};
use crate::view::{self, layout};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Move {
    By(isize),
    /// Pages, and a divisor.
    Pages(isize, isize),
    First,
    Last,
}

impl Move {
    /// The position after the move, given the number of positions, of which `page` are visible.
    fn apply(self, at: usize, places: usize, page: usize) -> usize {
        let last = places.saturating_sub(1);
        let page = isize::try_from(page.max(1)).unwrap_or(1);
        match self {
            Self::By(by) => at.saturating_add_signed(by).min(last),
            Self::Pages(pages, divided) => {
                at.saturating_add_signed(pages * (page / divided).max(1)).min(last)
            }
            Self::First => 0,
            Self::Last => last,
        }
    }
}

/// Moves within the pane that has the focus.
pub(super) fn navigate(model: &mut Model, to: Move) {
    let layout = layout::of(model);
    if model.detail.is_some() {
        let (places, page) = (detail_scroll_positions(model), usize::from(layout.body.height));
        if let Some(detail) = &mut model.detail {
            detail.offset = to.apply(detail.offset.min(places - 1), places, page);
            detail.at_end = places > 1 && detail.offset + 1 == places;
        }
        return;
    }
    if model.screen != Screen::Incidents {
        let (rows, page) = (view::rows(model), usize::from(layout.pane_rows()));
        if let Some(pane) = model.pane_mut() {
            pane.at = to.apply(pane.at, rows, page);
        }
        return;
    }
    match layout.timeline {
        Some(area) if model.focus == Focus::Timeline => {
            let page = view::timeline::page_height(model, area);
            let places = (view::timeline::lines(model, area.width).len() + 1).saturating_sub(page).max(1);
            let at = (places - 1).saturating_sub(model.timelines.scrolled);
            model.timelines.scrolled = places - 1 - to.apply(at, places, page);
        }
        _ => {
            let was = model.list.cursor;
            let row = to.apply(model.list.at, model.list.rows.len(), usize::from(layout.rows()));
            model.list.move_to(row);
            if model.list.cursor != was {
                model.timelines.scrolled = 0;
                if let Some(number) = model.list.cursor {
                    model.timelines.retry(number);
                }
            }
        }
    }
}

/// Number of scroll positions of the details: the last line is not scrolled past the bottom.
fn detail_scroll_positions(model: &Model) -> usize {
    let body = layout::of(model).body;
    let lines = view::detail::lines(model, body.width).len();
    (lines + 1).saturating_sub(usize::from(body.height)).max(1)
}

/// Keeps the end of the details visible when lines are added, if it was visible before.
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
