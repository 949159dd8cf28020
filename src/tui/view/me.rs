//! The "me" screen: the user's shifts, handoff note, cover requests, contact methods and incidents.

use ratatui::Frame;
use ratatui::layout::Rect;
use ratatui::style::Style;
use ratatui::text::{Line, Span};

use super::cells::{draw_empty_state, key_hint, marks, put, rule};
use super::layout::Layout;
use super::{incidents, summary};
use crate::keys::Action;
use crate::model::Model;
use crate::model::detail::Loaded;
use crate::model::overview::{Overview, OwnShift};
use crate::model::read::Reference;
use crate::text::paragraphs;

const NEXT_SHIFTS_MAX: usize = 3;
const ROLE_WIDTH: usize = "help requested".len();

pub(crate) struct Row {
    pub(crate) id: String,
    /// The item that pressing Enter on this row acts on.
    pub(crate) subject: Option<Subject>,
    line: Line<'static>,
}

#[derive(Clone, Debug)]
pub(crate) enum Subject {
    Incident(u64),
    CoverRequest(Reference),
}

/// The rows that match the filter.
pub(crate) fn rows(model: &Model) -> Vec<Row> {
    let Some(overview) = model.overview.get() else { return Vec::new() };
    let mut page = Page { model, rows: Vec::new() };
    page.add_shifts(overview);
    page.add_handoff_notes(overview);
    page.add_cover_requests(overview);
    page.add_incidents(overview);
    page.rows.retain(|row| model.me.filter.matches_text(&row.line.to_string().to_lowercase()));
    page.rows
}

/// Returns the off-call status, as in `Off call; next Mon 09:00`.
pub(super) fn off_call(model: &Model, overview: &Overview) -> String {
    match overview.next_shifts.first() {
        Some(next) => {
            format!("Off call; next {}", model.settings.formatter().format_upcoming(next.start, model.now))
        }
        None => "Off call".to_owned(),
    }
}

struct Page<'a> {
    model: &'a Model,
    rows: Vec<Row>,
}

impl Page<'_> {
    fn push(&mut self, line: Line<'static>, subject: Option<Subject>) {
        let id = match &subject {
            Some(Subject::Incident(number)) => format!("incident {number}"),
            Some(Subject::CoverRequest(_)) | None => format!("line {}", self.rows.len()),
        };
        self.rows.push(Row { id, subject, line });
    }

    fn heading(&mut self, title: &str) {
        self.push(Line::default(), None);
        self.push(rule(&self.model.settings, title, true, usize::from(self.model.width)), None);
    }

    fn text(&mut self, text: &str, style: Style, subject: Option<&Subject>) {
        for text in paragraphs(text, usize::from(self.model.width).saturating_sub(2)) {
            self.push(Line::from(Span::styled(format!(" {text}"), style)), subject.cloned());
        }
    }

    fn add_shifts(&mut self, overview: &Overview) {
        let model = self.model;
        let theme = &model.settings.theme;
        let clock = |at| model.settings.clock(at, model.now);
        let until =
            |shift: &OwnShift| shift.end.map(|end| format!(" until {}", clock(end))).unwrap_or_default();
        for shift in &overview.current_shifts {
            let next =
                shift.next_user.as_ref().map(|user| format!(", then {}", user.name)).unwrap_or_default();
            self.text(
                &format!("on call now for {}{}{next}", shift.schedule.name, until(shift)),
                theme.good,
                None,
            );
        }
        for policy in &overview.first_level_policies {
            self.text(&format!("always on call at level 1 of policy {policy}"), theme.good, None);
        }
        if !overview.is_on_call() {
            self.text(&off_call(model, overview), theme.plain, None);
        }
        for (policy, level) in &overview.backup_levels {
            self.text(&format!("backup at level {level} of policy {policy}"), theme.faint, None);
        }
        for shift in overview.next_shifts.iter().take(NEXT_SHIFTS_MAX) {
            let text =
                format!("next shift: {}, from {}{}", shift.schedule.name, clock(shift.start), until(shift));
            self.text(&text, theme.plain, None);
        }
        if !overview.destinations.is_empty() {
            self.text(&format!("pages go to {}", overview.destinations.join(", ")), theme.plain, None);
        }
        for problem in &overview.contact_problems {
            self.text(&format!("warning: {problem}"), theme.acknowledged, None);
        }
    }

    fn add_handoff_notes(&mut self, overview: &Overview) {
        let model = self.model;
        for note in overview.handoff_notes() {
            self.heading(&format!(
                "handoff note from {}, {}",
                note.author,
                model.settings.clock(note.at, model.now)
            ));
            self.text(&note.text, model.settings.theme.plain, None);
        }
    }

    fn add_cover_requests(&mut self, overview: &Overview) {
        let model = self.model;
        if !overview.cover_requests.is_empty() {
            self.heading("cover requests");
        }
        for request in &overview.cover_requests {
            let shifts =
                format!("{}, {}", request.schedule.name, model.settings.period(request.period, model.now));
            if Some(request.user.id.as_str()) == model.data.me() {
                self.text(
                    &format!("nobody has accepted your request yet: {shifts}"),
                    model.settings.theme.plain,
                    None,
                );
                continue;
            }
            let note = if request.note.is_empty() { String::new() } else { format!(" ({})", request.note) };
            let text = format!("{} needs cover: {shifts}{note}", request.user.name);
            self.text(&text, model.settings.theme.plain, Some(&Subject::CoverRequest(request.reference())));
        }
    }

    fn add_incidents(&mut self, overview: &Overview) {
        let model = self.model;
        let theme = &model.settings.theme;
        self.heading("your incidents");
        // The overview may be slightly out of date, so use the incident data from the change stream.
        let known = overview.incidents.iter().filter_map(|number| model.data.incidents.get(number));
        let mut open: Vec<_> = known.filter(|incident| incident.status.is_open()).collect();
        open.sort_by_key(|incident| incident.rank);
        if open.is_empty() {
            self.text("none", theme.faint, None);
        }
        let number_width = open.iter().map(|incident| incident.number.to_string().len()).max().unwrap_or(0);
        for incident in open {
            let mut line = Line::from(" ");
            line.spans.extend(marks(&model.settings, incident));
            let role = summary::own_role(model, incident).unwrap_or_default();
            line.spans.push(Span::styled(format!("#{:<number_width$} ", incident.number), theme.faint));
            let room = usize::from(model.width).saturating_sub(line.width() + ROLE_WIDTH + 1);
            line.spans.extend(incidents::title(model, incident, room, theme.plain));
            line.spans.push(Span::styled(role, theme.faint));
            self.push(line, Some(Subject::Incident(incident.number)));
        }
        let more = overview.incident_count.saturating_sub(overview.incidents.len());
        if more > 0 {
            let hint = key_hint(&model.settings, Action::Mine, "on the incidents screen lists all");
            self.text(&format!("and {more} more; {hint}"), theme.faint, None);
        }
    }
}

pub(super) fn draw(model: &Model, frame: &mut Frame<'_>, layout: &Layout) {
    let buffer = frame.buffer_mut();
    let area = layout.pane_area();
    match &model.overview.latest {
        Loaded::Loading if model.data.hello.is_some() && model.data.me().is_none() => {
            return draw_empty_state(
                model,
                buffer,
                area,
                "this token does not belong to a user: run `pd login`",
            );
        }
        Loaded::Loading => return draw_empty_state(model, buffer, area, "..."),
        Loaded::Failed(reason) => {
            return draw_empty_state(model, buffer, area, &format!("cannot load your shifts: {reason}"));
        }
        Loaded::Ready(_) => {}
    }
    if layout.has_headings() {
        put(buffer, layout.body, 0, &rule(&model.settings, "your shifts", true, usize::from(area.width)));
    }
    let rows = rows(model);
    for (y, (index, row)) in (0..area.height).zip(rows.iter().enumerate().skip(model.me.offset)) {
        if index == model.me.at {
            buffer.set_style(Rect { y: area.y + y, height: 1, ..area }, model.settings.theme.cursor);
        }
        put(buffer, area, y, &row.line);
    }
}
