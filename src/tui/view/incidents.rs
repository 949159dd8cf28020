//! The list of incidents. Only visible rows are drawn.

use ratatui::Frame;
use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use ratatui::style::{Modifier, Style};
use ratatui::text::{Line, Span};

use super::cells::{key_hint, link, marks, priority, put, spinner};
use super::layout::Layout;
use crate::keys::Action;
use crate::model::{ConnectionState, Focus, Incident, Model};
use crate::text::{age, cut, fit, fit_right, width as text_width};

/// Column widths. A column with a width of 0 is omitted.
struct Columns {
    number: usize,
    title: usize,
    service: usize,
    age: usize,
    assignee: usize,
}

/// Width of the cursor, selection, status and urgency markers, including the spaces after them.
const BEFORE_PRIORITY: u16 = 3 + 3 + 2;
/// Width of all the markers, including the priority.
const MARKS_WIDTH: usize = BEFORE_PRIORITY as usize + 4;

/// Number of rows measured to determine the column widths. Measuring only the visible rows would make the widths
/// change while scrolling.
const MEASURED_ROWS: usize = 500;

/// The width of the longest text in each column.
#[derive(Default)]
struct Longest {
    title: usize,
    service: usize,
    assignee: usize,
}

impl Longest {
    fn of(model: &Model) -> Self {
        let mut longest = Self::default();
        let rows = model.list.rows.iter().take(MEASURED_ROWS);
        for incident in rows.filter_map(|number| model.data.incidents.get(number)) {
            longest.title =
                longest.title.max(text_width(&incident.title) + text_width(&remarks(model, incident)));
            longest.service = longest.service.max(text_width(&incident.service.name));
            longest.assignee = longest.assignee.max(text_width(&assigned(incident)));
        }
        longest
    }
}

impl Columns {
    /// Computes the column widths. Titles have priority: the service and assignee columns are capped at a fraction
    /// of the available width, and grow beyond it only if the longest title already fits.
    fn of(model: &Model, width: usize) -> Self {
        let largest = model.data.incidents.keys().next_back().copied().unwrap_or(0);
        let number = largest.to_string().len() + 1;
        let longest = Longest::of(model);
        // An empty column needs no room. Any other column needs at least the width of its heading.
        let desired_width = |longest: usize, heading: &str, min_screen_width: usize| {
            if longest == 0 || width < min_screen_width { 0 } else { longest.max(heading.len()) }
        };
        let desired =
            (desired_width(longest.service, SERVICE, 56), desired_width(longest.assignee, ASSIGNED, 72));
        let age = 4;
        let others = [number, age, desired.0, desired.1];
        let gaps = others.iter().filter(|column_width| **column_width > 0).count();
        let room = width.saturating_sub(MARKS_WIDTH + number + age + gaps);
        let mut service = desired.0.min((room / 4).max(SERVICE.len()));
        let mut assignee = desired.1.min((room / 6).max(ASSIGNED.len()));
        let mut remaining = room.saturating_sub(service + assignee + longest.title);
        for (column, desired_max) in [(&mut service, desired.0), (&mut assignee, desired.1)] {
            let more = remaining.min(desired_max - *column);
            *column += more;
            remaining -= more;
        }
        let title = room.saturating_sub(service + assignee);
        Self { number, title, service, age, assignee }
    }
}

const TITLE_MIN: usize = 14;
const SERVICE: &str = "SERVICE";
const ASSIGNED: &str = "ASSIGNED";

/// Returns the assignees' names, or `nobody` for an open incident that has none.
fn assigned(incident: &Incident) -> String {
    match (incident.assignees.is_empty(), incident.status.is_open()) {
        (true, true) => "nobody".to_owned(),
        _ => incident.assignee_names(),
    }
}

/// Returns the suffix for the title, such as ` (until 14:30, 40 alerts)`, or an empty string if there is nothing to
/// add.
fn remarks(model: &Model, incident: &Incident) -> String {
    let mut remarks = Vec::new();
    if let Some(until) = incident.snoozed_until {
        remarks.push(format!("until {}", model.settings.clock(until, model.now)));
    }
    if incident.alerts > 1 {
        remarks.push(format!("{} alerts", incident.alerts));
    }
    if remarks.is_empty() { String::new() } else { format!(" ({})", remarks.join(", ")) }
}

/// Returns the title and its remarks, fitted to `columns`. The title is truncated first, and the remarks are
/// dropped only if too little of the title would remain.
pub(super) fn title(model: &Model, incident: &Incident, columns: usize, style: Style) -> [Span<'static>; 2] {
    let mut remarks = remarks(model, incident);
    if text_width(&remarks) + text_width(&incident.title).min(TITLE_MIN) > columns {
        remarks.clear();
    }
    let title = cut(&incident.title, columns - text_width(&remarks));
    let rest = fit(&remarks, columns - text_width(&title));
    [Span::styled(title, style), Span::styled(rest + " ", model.settings.theme.faint)]
}

pub(super) fn draw(model: &Model, frame: &mut Frame<'_>, layout: &Layout) {
    if layout.list.is_empty() {
        return;
    }
    let buffer = frame.buffer_mut();
    let columns = Columns::of(model, usize::from(layout.list.width));
    if layout.has_headings() {
        put(buffer, layout.list, 0, &headings(model, &columns));
    }
    let area = layout.list_area();
    if model.list.rows.is_empty() {
        return empty(model, buffer, area);
    }
    let rows = model.list.rows.iter().enumerate().skip(model.list.offset).take(usize::from(area.height));
    for (visible_index, (at, number)) in rows.enumerate() {
        let Ok(row) = u16::try_from(visible_index) else { break };
        draw_row(model, buffer, area, row, at, *number, &columns);
    }
}

fn headings(model: &Model, columns: &Columns) -> Line<'static> {
    let mut text = "   S  U PRI ".to_owned();
    let mut add = |title: &str, width: usize, right: bool| {
        if width > 0 {
            text.push_str(&if right { fit_right(title, width) } else { fit(title, width) });
            text.push(' ');
        }
    };
    add("#", columns.number, false);
    add("TITLE", columns.title, false);
    add(SERVICE, columns.service, false);
    add("AGE", columns.age, true);
    add(ASSIGNED, columns.assignee, false);
    Line::from(Span::styled(text, model.settings.theme.title))
}

fn empty(model: &Model, buffer: &mut Buffer, area: Rect) {
    let theme = &model.settings.theme;
    let (text, style) = match (&model.connection, model.list.filter.is_empty()) {
        (ConnectionState::Connecting { .. }, _) => ("connecting ...".to_owned(), theme.faint),
        (_, false) if !model.data.incidents.is_empty() => (
            format!("no incident matches the filter `{}`; esc to clear", model.list.filter.text()),
            theme.faint,
        ),
        (ConnectionState::Live, _) if model.list.only_mine => {
            let hint = key_hint(&model.settings, Action::Mine, "to show all");
            (format!("none of the open incidents are yours; {hint}"), theme.faint)
        }
        (ConnectionState::Live, _) if model.list.team.is_some() => {
            let hint = key_hint(&model.settings, Action::Team, "to switch teams");
            (format!("no open incidents for this team; {hint}"), theme.good)
        }
        (ConnectionState::Live, _) => ("no open incidents".to_owned(), theme.good),
        (ConnectionState::Offline { .. } | ConnectionState::TokenRejected { .. }, _) => {
            ("no data yet".to_owned(), theme.faint)
        }
    };
    put(buffer, area, area.height.min(2) / 2, &Line::from(Span::styled(format!("   {text}"), style)));
}

fn draw_row(
    model: &Model,
    buffer: &mut Buffer,
    area: Rect,
    row: u16,
    at: usize,
    number: u64,
    columns: &Columns,
) {
    let theme = &model.settings.theme;
    let under_cursor = at == model.list.at;
    let selected = model.list.selected.contains(&number);
    let line = match model.data.incidents.get(&number) {
        Some(incident) => cells(model, incident, under_cursor, selected, columns),
        None => Line::from(Span::styled(format!("   #{number} has been archived"), theme.faint)),
    };
    let row_area = Rect { y: area.y + row, height: 1, ..area };
    put(buffer, area, row, &line);
    if let Some(incident) = model.data.incidents.get(&number).filter(|_| model.settings.links) {
        let before = MARKS_WIDTH as u16;
        let width = format!("#{number}").len() as u16;
        let link_area = Rect { x: row_area.x + before, width, ..row_area };
        link(buffer, link_area.intersection(row_area), &incident.html_url);
    }
    if selected {
        buffer.set_style(row_area, theme.selected);
    }
    if under_cursor {
        let style =
            if model.focus == Focus::List && model.has_focus { theme.cursor } else { theme.cursor_unfocused };
        buffer.set_style(row_area, style);
    }
    // Reapply the priority style. Otherwise, the cursor or selection highlight would hide the background color of a
    // P1.
    if let Some(incident) = model.data.incidents.get(&number) {
        let cell = Rect { x: row_area.x + BEFORE_PRIORITY, width: 3, ..row_area };
        buffer.set_style(cell.intersection(row_area), priority(theme, incident).style);
    }
}

fn cells(
    model: &Model,
    incident: &Incident,
    under_cursor: bool,
    selected: bool,
    columns: &Columns,
) -> Line<'static> {
    let settings = &model.settings;
    let theme = &model.settings.theme;
    let mark = match (under_cursor, settings.icons) {
        (true, true) => "▸",
        (true, false) => ">",
        _ => " ",
    };
    let selection_mark = if selected { "*" } else { " " };
    let body = if incident.status.is_open() { theme.plain } else { theme.faint };
    let mut spans = vec![
        Span::styled(mark, theme.key),
        Span::styled(selection_mark, theme.key),
        pending_action_mark(model, incident.number),
    ];
    spans.extend(marks(settings, incident));
    spans.push(Span::styled(fit(&format!("#{}", incident.number), columns.number) + " ", theme.faint));
    let is_major = incident.is_p1() && incident.status.is_open();
    spans.extend(title(
        model,
        incident,
        columns.title,
        if is_major { body.add_modifier(Modifier::BOLD) } else { body },
    ));
    if columns.service > 0 {
        spans.push(Span::styled(fit(&incident.service.name, columns.service) + " ", body));
    }
    spans.push(Span::styled(fit_right(&age(model.now, incident.created_at), columns.age) + " ", body));
    let style = if !incident.status.is_open() {
        body
    } else if incident.assignees.is_empty() {
        theme.bad
    } else if incident.is_mine() {
        theme.key
    } else {
        body
    };
    spans.push(Span::styled(fit(&assigned(incident), columns.assignee), style));
    Line::from(spans)
}

/// Returns the marker for a pending action: a spinner if it is in flight, or `…` if it is queued.
fn pending_action_mark(model: &Model, number: u64) -> Span<'static> {
    let theme = &model.settings.theme;
    let Some(queued) = model.actions.latest_for(number) else { return Span::raw(" ") };
    let sent =
        model.actions.sent && model.actions.queue.front().is_some_and(|first| first.ticket == queued.ticket);
    let queued_mark = if model.settings.icons { "…" } else { "." };
    let mark = if sent { spinner(model.now.as_millis() / 1000, model.settings.icons) } else { queued_mark };
    Span::styled(mark, theme.key)
}
