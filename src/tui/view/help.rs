//! The help: the table of keys, with the user's configuration.

use ratatui::text::{Line, Span};

use crate::keys::{self, HelpLine};
use crate::model::Model;

pub(crate) fn lines(model: &Model) -> Vec<Line<'static>> {
    let theme = &model.settings.theme;
    let mut lines = Vec::new();
    for (title, keys) in keys::help(&model.settings.keymap) {
        lines.push(Line::from(Span::styled(title, theme.title)));
        for HelpLine { keys, name, help } in keys {
            let keys = if keys.is_empty() && !name.is_empty() { format!(":{name}") } else { keys };
            lines.push(Line::from(vec![Span::styled(format!("  {keys:<16} "), theme.key), Span::raw(help)]));
        }
        lines.push(Line::default());
    }
    lines.push(Line::from(Span::styled("Filters", theme.title)));
    for (what, means) in [
        ("/disk", "has the text; a|b either, a.*b one after the other, ^a at the start, a$ at the end"),
        ("/!disk", "has it not"),
        ("/-f dsk", "has these letters in this order"),
        ("/-l service=db", "service, urgency, status, assignee (me), policy, priority; several with commas"),
    ] {
        lines.push(Line::from(vec![Span::styled(format!("  {what:<16} "), theme.key), Span::raw(means)]));
    }
    lines
}
