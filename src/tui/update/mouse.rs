//! Handles mouse input, if enabled. The wheel scrolls, and a click selects a row.

use crossterm::event::{MouseButton, MouseEvent, MouseEventKind};
use ratatui::layout::Position;

use super::navigation::{self, Move};
use crate::model::{Focus, Model, Screen};
use crate::view::layout;

pub(super) fn event(model: &mut Model, event: MouseEvent) {
    if model.overlay.is_some() {
        return;
    }
    match event.kind {
        MouseEventKind::ScrollDown => navigation::navigate(model, Move::By(3)),
        MouseEventKind::ScrollUp => navigation::navigate(model, Move::By(-3)),
        MouseEventKind::Down(MouseButton::Left) if model.detail.is_none() => click(model, event),
        _ => {}
    }
}

fn click(model: &mut Model, event: MouseEvent) {
    let at = Position::new(event.column, event.row);
    let layout = layout::of(model);
    if model.screen == Screen::Incidents && layout.timeline.is_some_and(|area| area.contains(at)) {
        model.focus = Focus::Timeline;
        return;
    }
    let (area, offset, rows) = match model.pane() {
        Some(pane) => (layout.pane_area(), pane.offset, crate::view::rows(model)),
        None => (layout.list_area(), model.list.offset, model.list.rows.len()),
    };
    let row = offset + usize::from(event.row.saturating_sub(area.y));
    if area.contains(at) && row < rows {
        model.focus = Focus::List;
        navigation::to_row(model, row);
    }
}
