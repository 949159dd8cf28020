//! Draws the model. Only what is visible is drawn.

mod attention;
mod cells;
pub(crate) mod detail;
pub(crate) mod document;
mod footer;
mod header;
pub(crate) mod help;
mod incidents;
pub(crate) mod layout;
pub(crate) mod me;
mod nodes;
pub(crate) mod notifications;
pub(crate) mod oncall;
mod overlay;
mod prompt;
mod rate;
mod rows;
#[cfg(test)]
mod screens_tests;
pub(crate) mod services;
mod story;
mod summary;
pub(crate) mod timeline;

use ratatui::Frame;

use super::model::{Model, Screen};
use layout::{Layout, SizeClass};

pub fn view(model: &Model, frame: &mut Frame<'_>) {
    let layout = layout::of(model);
    let there = frame.area();
    // The terminal may have shrunk since its size was read; a resize message will follow.
    if layout.area.is_empty() || there.width < layout.area.width || there.height < layout.area.height {
        return;
    }
    frame.buffer_mut().set_style(layout.area, model.settings.theme.plain);
    if layout.class == SizeClass::Line {
        return header::one_line(model, frame, layout.area);
    }
    header::draw(model, frame, &layout);
    attention::draw(model, frame, layout.attention);
    body(model, frame, &layout);
    if model.is_stale() {
        frame.buffer_mut().set_style(layout.body, model.settings.theme.stale);
    }
    overlay::draw(model, frame, &layout);
    footer::draw(model, frame, &layout);
}

fn body(model: &Model, frame: &mut Frame<'_>, layout: &Layout) {
    if model.detail.is_some() {
        return detail::draw(model, frame, layout.body);
    }
    match model.screen {
        Screen::Incidents => {
            incidents::draw(model, frame, layout);
            if let Some(area) = layout.story {
                story::draw(model, frame, area);
            }
            if let Some(area) = layout.timeline {
                timeline::draw(model, frame, area);
            }
            if let Some(area) = layout.side {
                oncall::draw_side_pane(model, frame, area);
            }
        }
        Screen::Oncall => oncall::draw(model, frame, layout),
        Screen::Services => services::draw(model, frame, layout),
        Screen::Notifications => notifications::draw(model, frame, layout),
        Screen::Rate => rate::draw(model, frame, layout),
        Screen::Nodes => nodes::draw(model, frame, layout),
        Screen::Me => me::draw(model, frame, layout),
    }
}

/// Number of rows of the current screen; 0 on the incidents screen.
pub fn rows(model: &Model) -> usize {
    ids(model).len()
}

/// Ids of the rows of the current screen; none on the incidents screen.
pub fn ids(model: &Model) -> Vec<String> {
    match model.screen {
        Screen::Incidents | Screen::Rate => Vec::new(),
        Screen::Oncall => oncall::ids(model),
        Screen::Services => services::sorted(model).into_iter().map(|it| it.id.clone()).collect(),
        Screen::Notifications => notifications::lines(model).into_iter().map(|it| it.id.clone()).collect(),
        Screen::Nodes => nodes::ids(model),
        Screen::Me => me::rows(model).into_iter().map(|row| row.id).collect(),
    }
}

/// Status line of the current screen; the incidents screen has its own.
fn status_text(model: &Model) -> Option<String> {
    match model.screen {
        Screen::Oncall => Some(oncall::status_text(model)),
        Screen::Services => services::status_text(model),
        Screen::Notifications => notifications::status_text(model),
        Screen::Incidents | Screen::Rate | Screen::Nodes | Screen::Me => None,
    }
}
