//! Layout of the screen, used for drawing and for scrolling.

use ratatui::layout::Rect;

use super::header;
use crate::model::{Expanded, Focus, Model, Screen};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum SizeClass {
    /// At least 60x15.
    Full,
    /// Smaller than `Full`, but at least 20x5. Has room only for the list.
    Small,
    /// Smaller than 20x5. Shows a single line with the incident counts.
    Line,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Layout {
    pub class: SizeClass,
    pub area: Rect,
    pub header: Rect,
    /// One line for each active banner, such as offline, read-only or token rejected.
    pub banner: Rect,
    /// One line for each announcement, such as a database outage and its alerts, a responder request, a handoff or
    /// a cover request.
    pub attention: Rect,
    /// The line that shows who is on call.
    pub oncall: Option<Rect>,
    pub body: Rect,
    pub list: Rect,
    pub timeline: Option<Rect>,
    /// The side pane that shows who is on call.
    pub side: Option<Rect>,
    pub story: Option<Rect>,
    /// The line for messages and input. On a small screen, it covers the footer.
    pub status: Rect,
    pub footer: Rect,
    /// Whether the first row of the body is a time axis. Unlike headings, the axis is also shown on small screens.
    pub axis: bool,
}

/// Minimum width for a timeline beside the list.
const WIDE_WIDTH_MIN: u16 = 120;
/// Minimum height of the body for a timeline below the list.
const TALL_HEIGHT_MIN: u16 = 11;

pub(crate) fn of(model: &Model) -> Layout {
    let area = Rect::new(0, 0, model.width, model.height);
    let class = match (area.width, area.height) {
        (60.., 15..) => SizeClass::Full,
        (20.., 5..) => SizeClass::Small,
        _ => SizeClass::Line,
    };
    let mut rest = area;
    let mut top = |height: u16| {
        let height = height.min(rest.height);
        let taken = Rect { height, ..rest };
        rest.y += height;
        rest.height -= height;
        taken
    };
    let banners = u16::try_from(header::banners(model).len()).unwrap_or(0);
    let header = top(1);
    let banner = top(if class == SizeClass::Full { banners } else { banners.min(1) });
    let wide = area.width >= WIDE_WIDTH_MIN;
    let is_list_hidden = model.detail.is_some() || model.screen != Screen::Incidents;
    let oncall = (class == SizeClass::Full && !wide && !is_list_hidden).then(|| top(1));
    let announced = u16::try_from(super::attention::lines(model).len()).unwrap_or(0);
    let attention = top(if class == SizeClass::Full { announced } else { announced.min(area.height / 10) });
    let below = if class == SizeClass::Full { 2 } else { 1 };
    let body = Rect { height: rest.height.saturating_sub(below), ..rest };
    let line = |up: u16| Rect { y: area.height.saturating_sub(up), height: 1.min(area.height), ..area };
    let status = if class == SizeClass::Full { line(2) } else { line(1) };
    let (story, beside) = split_off_story(model, class, wide, body);
    let (list, timeline, side) = split(model, class, wide, beside, story);
    let axis = model.screen == Screen::Oncall;
    Layout {
        class,
        area,
        header,
        banner,
        attention,
        oncall,
        body,
        list,
        timeline,
        side,
        story,
        status,
        footer: line(1),
        axis,
    }
}

/// Returns the area for the demo's story and the remaining area. The story goes above the timeline if the timeline
/// is beside the list, and above the list otherwise.
fn split_off_story(model: &Model, class: SizeClass, wide: bool, body: Rect) -> (Option<Rect>, Rect) {
    let hidden = model.screen != Screen::Incidents
        || model.detail.is_some()
        || model.expanded == Expanded::Focused
        || class == SizeClass::Line;
    let area = if wide { right_of(body) } else { body };
    let desired_height = if hidden { 0 } else { super::story::rows(model, area.width) };
    // Allow enough room for the longest sentence, but never let the story take up most of the screen.
    let max_height = if wide { body.height * 2 / 5 } else { (body.height / 3).max(5).min(body.height / 2) };
    let height = u16::try_from(desired_height).unwrap_or(u16::MAX).min(max_height);
    if height < 2 {
        return (None, body);
    }
    let story = Rect { height, ..area };
    // In the wide layout, the story shortens only the right side. `split` takes care of that, so return the whole
    // body.
    let rest = Rect { y: body.y + height, height: body.height - height, ..body };
    (Some(story), if wide { body } else { rest })
}

/// Returns the area to the right of the list, leaving one column for the divider.
fn right_of(body: Rect) -> Rect {
    let left = body.width * 3 / 5;
    Rect { x: body.x + left + 1, width: body.width.saturating_sub(left + 1), ..body }
}

/// Returns the areas for the list, the timeline and the on-call pane.
fn split(
    model: &Model,
    class: SizeClass,
    wide: bool,
    body: Rect,
    story: Option<Rect>,
) -> (Rect, Option<Rect>, Option<Rect>) {
    if class != SizeClass::Full || model.screen != Screen::Incidents {
        return (body, None, None);
    }
    if model.expanded == Expanded::Focused {
        return match model.focus {
            Focus::List => (body, None, None),
            Focus::Timeline => (Rect { height: 0, ..body }, Some(body), None),
        };
    }
    if wide {
        let left = body.width * 3 / 5;
        let story_height = story.map_or(0, |story| story.height);
        let right = right_of(body);
        let right = Rect { y: right.y + story_height, height: right.height - story_height, ..right };
        let oncall_lines = super::oncall::side_pane_height(model);
        let height = u16::try_from(oncall_lines + 1).unwrap_or(u16::MAX).min(body.height / 3);
        let timeline = Rect { height: right.height - height, ..right };
        let side = Rect { y: right.y + timeline.height, height, ..right };
        return (Rect { width: left, ..body }, Some(timeline), (height > 1).then_some(side));
    }
    if body.height < TALL_HEIGHT_MIN {
        return (body, None, None);
    }
    let height = body.height * 2 / 5;
    let list = Rect { height: body.height - height, ..body };
    (list, Some(Rect { y: body.y + list.height, height, ..body }), None)
}

impl Layout {
    pub(crate) fn has_headings(&self) -> bool {
        self.class == SizeClass::Full
    }

    /// Returns the area of the incident list's rows, excluding the headings.
    pub(crate) fn list_area(&self) -> Rect {
        below_headings(self.list, self.has_headings())
    }

    /// Returns the area of the rows on any screen other than the incidents screen, excluding the headings.
    pub(crate) fn pane_area(&self) -> Rect {
        below_headings(self.body, self.has_headings() || self.axis)
    }

    /// Number of visible rows of the list.
    pub(crate) fn rows(&self) -> u16 {
        self.list_area().height
    }

    /// Number of visible rows on any screen other than the incidents screen.
    pub(crate) fn pane_rows(&self) -> u16 {
        self.pane_area().height
    }
}

fn below_headings(area: Rect, headings: bool) -> Rect {
    let taken = u16::from(headings).min(area.height);
    Rect { y: area.y + taken, height: area.height - taken, ..area }
}
