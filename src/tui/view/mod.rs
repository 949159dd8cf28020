//! Draws the model, rendering only the visible parts.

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
    let frame_area = frame.area();
    // The terminal may have shrunk since its size was read. A resize message will follow.
    if layout.area.is_empty()
        || frame_area.width < layout.area.width
        || frame_area.height < layout.area.height
    {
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

/// Returns the number of rows on the current screen, or 0 on the incidents and rate screens.
pub fn rows(model: &Model) -> usize {
    ids(model).len()
}

/// Returns the IDs of the rows on the current screen, or an empty list on the incidents and rate screens.
pub fn ids(model: &Model) -> Vec<String> {
    match model.screen {
        Screen::Incidents | Screen::Rate => Vec::new(),
        Screen::Oncall => oncall::ids(model),
        Screen::Services => services::sorted(model).into_iter().map(|service| service.id.clone()).collect(),
        Screen::Notifications => {
            notifications::lines(model).into_iter().map(|line| line.id.clone()).collect()
        }
        Screen::Nodes => nodes::ids(model),
        Screen::Me => me::rows(model).into_iter().map(|row| row.id).collect(),
    }
}

/// Returns the current screen's status text, if it has any. The incidents screen has none here, because the footer
/// builds that text.
fn status_text(model: &Model) -> Option<String> {
    match model.screen {
        Screen::Oncall => Some(oncall::status_text(model)),
        Screen::Services => services::status_text(model),
        Screen::Notifications => notifications::status_text(model),
        Screen::Incidents | Screen::Rate | Screen::Nodes | Screen::Me => None,
    }
}
