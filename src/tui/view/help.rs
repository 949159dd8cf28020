//! The help dialog. It lists the user's key bindings for the current screen in columns, and can be expanded to show
//! all keys.

use ratatui::text::{Line, Span};

use super::cells::indented;
use super::document;
use crate::keys::{self, Action, Group, HelpLine};
use crate::model::{Model, Screen};
use crate::screen_keys::{SCREEN_KEYS, first_keys};
use crate::text::{fit, width, wrap};

/// Width of one help column. Three columns fit in an 80-column terminal.
const COLUMN_WIDTH: usize = 26;

/// A section title and its actions, each with a short label.
type Section = (&'static str, &'static [(&'static [Action], &'static str)]);

const RESPOND: Section = (
    "Respond",
    &[
        (&[Action::Acknowledge], "acknowledge"),
        (&[Action::Resolve], "resolve"),
        (&[Action::Snooze], "snooze"),
        (&[Action::Escalate], "escalate"),
        (&[Action::Assign], "assign"),
        (&[Action::Priority], "set priority"),
        (&[Action::Note], "add a note"),
        (&[Action::Undo], "undo"),
    ],
);
const COORDINATE: Section = (
    "Coordinate",
    &[
        (&[Action::Update], "post status update"),
        (&[Action::RequestResponders], "request responders"),
        (&[Action::Join], "join as responder"),
        (&[Action::Decline], "decline request"),
        (&[Action::Lead], "choose lead"),
        (&[Action::Bridge], "set bridge"),
        (&[Action::Rename], "rename"),
        (&[Action::Postmortem], "postmortem draft"),
    ],
);
const LIST: Section = (
    "List",
    &[
        (&[Action::Open], "details"),
        (&[Action::Filter], "filter, e.g. /P1"),
        (&[Action::Mine], "only mine"),
        (&[Action::ShowResolved], "show resolved"),
        (&[Action::Sort], "change order"),
        (&[Action::Freeze], "freeze rows"),
        (&[Action::Select], "select"),
        (&[Action::SelectRange], "select range"),
        (&[Action::SelectAll], "select all"),
        (&[Action::Merge], "merge selected"),
        (&[Action::NextPane], "switch pane"),
        (&[Action::Expand], "maximize pane"),
        (&[Action::Browse], "open in browser"),
        (&[Action::Copy], "copy"),
    ],
);
const DETAILS: Section = (
    "Details",
    &[
        (&[Action::Unfold], "unfold alerts"),
        (&[Action::Browse], "open in browser"),
        (&[Action::Copy], "copy"),
    ],
);
const ON_CALL: Section = (
    "On call",
    &[
        (&[Action::Page], "page someone"),
        (&[Action::Override], "take over on call"),
        (&[Action::RequestCover], "request cover"),
        (&[Action::AcceptCover], "accept cover"),
        (&[Action::HandoffNote], "write handoff note"),
        (&[Action::Me], "my shifts, handoff"),
    ],
);
const GENERAL: Section = (
    "General",
    &[
        (&[Action::Palette], "command palette"),
        (&[Action::Down, Action::Up], "down, up"),
        (&[Action::Top, Action::Bottom], "top, bottom"),
        (&[Action::Back], "back"),
        (&[Action::Reconnect], "reconnect"),
        (&[Action::Team], "switch team"),
        (&[Action::Quit], "quit"),
    ],
);

const FILTERS: [(&str, &str); 5] = [
    ("/disk", "contains the text; also supports the patterns a|b, a.*b, ^a and a$"),
    ("/P1", "has this priority"),
    ("/!disk", "does not contain the text"),
    ("/-f dsk", "fuzzy match"),
    ("/-l service=db", "service, urgency, status, assignee (me), policy, priority; comma-separated"),
];
const SYMBOLS: [(&str, &str); 2] = [
    ("T A S H R", "status: triggered, acknowledged, snoozed, held, resolved"),
    ("U column", "urgency: up is high, down is low"),
];

pub(super) fn title(model: &Model) -> String {
    format!("keys: {}", if model.detail.is_some() { "incident details" } else { model.screen.name() })
}

pub(crate) fn lines(model: &Model, is_complete: bool) -> Vec<Line<'static>> {
    if is_complete { all_keys(model) } else { current_keys(model) }
}

fn current_keys(model: &Model) -> Vec<Line<'static>> {
    let mut lines = Vec::new();
    for binding in SCREEN_KEYS.iter().filter(|binding| binding.screen == model.screen) {
        lines.extend(key_description(
            model,
            &first_keys(binding.actions, &model.settings.keymap),
            6,
            binding.help,
        ));
    }
    if !lines.is_empty() {
        lines.push(Line::default());
    }
    let sections: &[Section] = match model.screen {
        _ if model.detail.is_some() => &[DETAILS, RESPOND, COORDINATE, ON_CALL, GENERAL],
        Screen::Incidents => &[RESPOND, COORDINATE, LIST, ON_CALL, GENERAL],
        _ => &[ON_CALL, GENERAL],
    };
    let blocks: Vec<_> = sections.iter().map(|section| block(model, section)).collect();
    lines.extend(in_columns(&blocks, (usize::from(document::width(model)) / COLUMN_WIDTH).max(1)));
    let screens = screens(model);
    if lines.len() + screens.len() < document::height(model) {
        lines.push(Line::default());
    }
    lines.extend(screens);
    lines
}

/// Returns a section's lines, each exactly `COLUMN_WIDTH` wide.
fn block(model: &Model, (title, entries): &Section) -> Vec<Line<'static>> {
    let theme = &model.settings.theme;
    let keys: Vec<String> =
        entries.iter().map(|(actions, _)| first_keys(actions, &model.settings.keymap)).collect();
    let keys_width = keys.iter().map(|keys| width(keys)).max().unwrap_or(0).min(COLUMN_WIDTH / 2);
    let padding = " ".repeat(COLUMN_WIDTH - 1 - title.len());
    let mut lines =
        vec![Line::from(vec![Span::raw(" "), Span::styled(*title, theme.title), Span::raw(padding)])];
    for (keys, (_, label)) in keys.iter().zip(*entries) {
        lines.push(Line::from(vec![
            Span::styled(format!(" {}  ", fit(keys, keys_width)), theme.key),
            Span::raw(fit(label, COLUMN_WIDTH - keys_width - 3)),
        ]));
    }
    lines
}

/// Arranges the blocks into columns, in order, using as few lines as possible and never splitting a block.
fn in_columns(blocks: &[Vec<Line<'static>>], columns_max: usize) -> Vec<Line<'static>> {
    let blank = Line::from(" ".repeat(COLUMN_WIDTH));
    let mut height = blocks.iter().map(Vec::len).max().unwrap_or(0);
    let columns = loop {
        let mut columns: Vec<Vec<&Line<'static>>> = Vec::new();
        for block in blocks {
            match columns.last_mut().filter(|column| column.len() + 1 + block.len() <= height) {
                Some(column) => column.extend([&blank].into_iter().chain(block)),
                None => columns.push(block.iter().collect()),
            }
        }
        if columns.len() <= columns_max {
            break columns;
        }
        height += 1;
    };
    let row = |row: usize| {
        let cells = columns.iter().map(|column| column.get(row).copied().unwrap_or(&blank));
        cells.flat_map(|cell| cell.spans.clone()).collect()
    };
    (0..height).map(row).collect()
}

/// Returns the keys for switching screens: `1 incidents  2 oncall  …`.
fn screens(model: &Model) -> Vec<Line<'static>> {
    let mut lines = Vec::new();
    let mut line = Line::default();
    for action in Group::Screen.actions() {
        let key = format!(" {} ", first_keys(&[action], &model.settings.keymap));
        if line.width() + width(&key) + action.name().len() > usize::from(document::width(model)) {
            lines.push(std::mem::take(&mut line));
        }
        line.spans
            .extend([Span::styled(key, model.settings.theme.key), Span::raw(format!("{} ", action.name()))]);
    }
    lines.push(line);
    lines
}

fn all_keys(model: &Model) -> Vec<Line<'static>> {
    let heading = |title| Line::from(vec![Span::raw(" "), Span::styled(title, model.settings.theme.title)]);
    let mut lines = Vec::new();
    for (title, entries) in keys::help(&model.settings.keymap) {
        lines.push(heading(title));
        for HelpLine { keys, name, help } in entries {
            let keys = if keys.is_empty() && !name.is_empty() { format!(":{name}") } else { keys };
            lines.extend(key_description(model, &keys, 16, &help));
        }
        lines.push(Line::default());
    }
    for (title, entries) in [("Filters", FILTERS.as_slice()), ("Symbols", SYMBOLS.as_slice())] {
        lines.push(heading(title));
        lines.extend(
            entries.iter().flat_map(|(example, meaning)| key_description(model, example, 16, meaning)),
        );
        lines.push(Line::default());
    }
    lines.pop();
    lines
}

fn key_description(model: &Model, keys: &str, keys_width: usize, description: &str) -> Vec<Line<'static>> {
    let theme = &model.settings.theme;
    let keys = format!(" {keys:<keys_width$} ");
    let texts = wrap(description, usize::from(document::width(model)).saturating_sub(width(&keys)));
    indented(keys, theme.key, texts, theme.plain)
}
