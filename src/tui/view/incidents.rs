//! The list of incidents. Only visible rows are drawn.

use ratatui::Frame;
use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use ratatui::text::{Line, Span};

use super::cells::{link, put, spinner, status, urgency};
use super::layout::Layout;
use crate::model::{ConnectionState, Focus, Incident, Model};
use crate::text::{age, fit, fit_right, width as text_width};

/// Widths of the columns; those of width 0 are left out.
struct Columns {
    number: usize,
    title: usize,
    service: usize,
    age: usize,
    assignee: usize,
    alerts: usize,
}

/// Cursor, selection, status and urgency, with the spaces after them.
const MARKS: usize = 3 + 3 + 3;

/// Number of rows that determine the widths. Not only the visible ones, or the widths would change while scrolling.
const MEASURED: usize = 500;

/// Widths of the longest texts.
#[derive(Default)]
struct Longest {
    title: usize,
    service: usize,
    assignee: usize,
}

impl Longest {
    fn of(model: &Model) -> Self {
        let mut longest = Self::default();
        let rows = model.list.rows.iter().take(MEASURED);
        for incident in rows.filter_map(|number| model.data.incidents.get(number)) {
            longest.title = longest.title.max(text_width(&incident.title));
            longest.service = longest.service.max(text_width(&incident.service.name));
            longest.assignee = longest.assignee.max(text_width(&assigned(incident)));
        }
        longest
    }
}

impl Columns {
    /// The title is the most important: until it fits completely, other columns are limited to their share.
    fn of(model: &Model, width: usize) -> Self {
        let largest = model.data.incidents.keys().next_back().copied().unwrap_or(0);
        let number = largest.to_string().len() + 1;
        let longest = Longest::of(model);
        let alerts = match width {
            0..72 => 0,
            72..90 => 3,
            _ => 4,
        };
        // An empty column needs no room, and others at least that of their heading.
        let wanted = |longest: usize, heading: &str, from: usize| {
            if longest == 0 || width < from { 0 } else { longest.max(heading.len()) }
        };
        let most = (wanted(longest.service, SERVICE, 56), wanted(longest.assignee, ASSIGNED, 72));
        let age = 4;
        let others = [number, age, alerts, most.0, most.1];
        let gaps = others.iter().filter(|it| **it > 0).count();
        let room = width.saturating_sub(MARKS + number + age + alerts + gaps);
        let (mut service, mut assignee) =
            (most.0.min((room / 4).max(SERVICE.len())), most.1.min((room / 6).max(ASSIGNED.len())));
        let mut left = room.saturating_sub(service + assignee + longest.title);
        for (column, most) in [(&mut service, most.0), (&mut assignee, most.1)] {
            let more = left.min(most - *column);
            *column += more;
            left -= more;
        }
        let title = room.saturating_sub(service + assignee);
        Self { number, title, service, age, assignee, alerts }
    }
}

const SERVICE: &str = "SERVICE";
const ASSIGNED: &str = "ASSIGNED";

/// The assignees; `nobody` for an open incident without any.
fn assigned(incident: &Incident) -> String {
    match (incident.assignees.is_empty(), incident.status.is_open()) {
        (true, true) => "nobody".to_owned(),
        _ => incident.assigned(),
    }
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
    for (place, (at, number)) in rows.enumerate() {
        let Ok(row) = u16::try_from(place) else { break };
        draw_row(model, buffer, area, row, at, *number, &columns);
    }
}

fn headings(model: &Model, columns: &Columns) -> Line<'static> {
    let mut text = format!("   {:<3}{:<3}", "S", "U");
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
    add(if columns.alerts > 3 { "ALRT" } else { "ALR" }, columns.alerts, true);
    Line::from(Span::styled(text, model.settings.theme.title))
}

fn empty(model: &Model, buffer: &mut Buffer, area: Rect) {
    let theme = &model.settings.theme;
    let (text, style) = match (&model.connection, model.list.filter.is_empty()) {
        (ConnectionState::Connecting { .. }, _) => ("connecting ...".to_owned(), theme.faint),
        (_, false) if !model.data.incidents.is_empty() => (
            format!("no incident matches the filter `{}`; esc clears it", model.list.filter.text()),
            theme.faint,
        ),
        (ConnectionState::Live, _) => ("nothing is open: all is well".to_owned(), theme.good),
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
        None => Line::from(Span::styled(format!("   #{number} is in the archive"), theme.faint)),
    };
    let place = Rect { y: area.y + row, height: 1, ..area };
    put(buffer, area, row, &line);
    if let Some(incident) = model.data.incidents.get(&number).filter(|_| model.settings.links) {
        let (before, width) = (MARKS as u16, format!("#{number}").len() as u16);
        let words = Rect { x: place.x + before, width, ..place };
        link(buffer, words.intersection(place), &incident.html_url);
    }
    if selected {
        buffer.set_style(place, theme.selected);
    }
    if under_cursor {
        let style =
            if model.focus == Focus::List && model.has_focus { theme.cursor } else { theme.cursor_elsewhere };
        buffer.set_style(place, style);
    }
}

fn cells(
    model: &Model,
    incident: &Incident,
    under_cursor: bool,
    selected: bool,
    columns: &Columns,
) -> Line<'static> {
    let (settings, theme) = (&model.settings, &model.settings.theme);
    let mark = match (under_cursor, settings.icons) {
        (true, true) => "▸",
        (true, false) => ">",
        _ => " ",
    };
    let chosen = if selected { "*" } else { " " };
    let body = if incident.status.is_open() { theme.plain } else { theme.faint };
    let mut spans = vec![
        Span::styled(mark, theme.key),
        Span::styled(chosen, theme.key),
        under_way(model, incident.number),
        status(settings, incident.status),
        Span::raw(" "),
        urgency(settings, incident.high),
        Span::raw(" "),
    ];
    let mut add = |text: String, width: usize, right: bool, style| {
        if width > 0 {
            let text = if right { fit_right(&text, width) } else { fit(&text, width) };
            spans.push(Span::styled(text + " ", style));
        }
    };
    add(format!("#{}", incident.number), columns.number, false, theme.faint);
    add(incident.title.clone(), columns.title, false, body);
    add(incident.service.name.clone(), columns.service, false, body);
    add(age(model.now, incident.created_at), columns.age, true, body);
    let assigned = assigned(incident);
    let style = if assigned == "nobody" { theme.bad } else { body };
    add(assigned, columns.assignee, false, style);
    add(incident.alerts.to_string(), columns.alerts, true, theme.faint);
    Line::from(spans)
}

/// A mark for an action in progress: a spinner if it was sent, `…` if it is queued.
fn under_way(model: &Model, number: u64) -> Span<'static> {
    let theme = &model.settings.theme;
    let Some(act) = model.actions.latest_for(number) else { return Span::raw(" ") };
    let sent =
        model.actions.sent && model.actions.queue.front().is_some_and(|first| first.ticket == act.ticket);
    let waits = if model.settings.icons { "…" } else { "." };
    let mark = if sent { spinner(model.now.as_millis() / 1000, model.settings.icons) } else { waits };
    Span::styled(mark, theme.key)
}
