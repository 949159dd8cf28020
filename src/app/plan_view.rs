//! Shows what a change would do, before it is saved.

use askama::Template;
use pd_base::details::capitalized;
use pd_base::text::count_of;
use pd_wire::configuration::{Change, ShiftChange};

use crate::context::AppContext;
use crate::on_call::{parse_span, span_text};
use crate::prose::Prose;

/// Maximum number of lines in each section.
const LINES_MAX: usize = 300;

#[derive(Default, Template)]
#[template(path = "plan.html")]
pub(crate) struct PlanView {
    pub(crate) warnings: Vec<Prose>,
    pub(crate) differences: Vec<Difference>,
    /// Lists with their headings. Each line has a text and a detail.
    sections: Vec<(String, Vec<(String, String)>)>,
}

pub(crate) struct Difference {
    pub(crate) label: &'static str,
    pub(crate) removed: Vec<String>,
    pub(crate) added: Vec<String>,
}

impl PlanView {
    pub(crate) fn warn(&mut self, text: impl AsRef<str>) {
        self.warnings.push(Prose::new(text));
    }

    pub(crate) fn add_section(&mut self, heading: &str, lines: impl IntoIterator<Item = (String, String)>) {
        let lines = Vec::from_iter(lines);
        if !lines.is_empty() {
            self.sections.push((heading.to_owned(), lines));
        }
    }

    pub(crate) fn add_changes<'a>(&mut self, heading: &str, changes: impl Iterator<Item = &'a Change>) {
        let line = |change: &Change| {
            let fields = change.fields.iter().map(|field| {
                let [before, after] =
                    [&field.before, &field.after].map(|side| side.as_deref().unwrap_or("none"));
                format!("{}: {before} → {after}", field.path)
            });
            (
                format!("{} {} {}", capitalized(&change.action), change.kind, change.name),
                Vec::from_iter(fields).join("\n"),
            )
        };
        self.add_section(heading, changes.map(line));
    }

    pub(crate) fn add_shifts(&mut self, cx: &AppContext, changes: &[ShiftChange]) {
        let mut lines = Vec::new();
        for change in changes {
            let from =
                change.from.as_ref().map(|name| cx.person_in_response(change.from_id.as_deref(), name));
            let to = change.to.as_ref().map(|name| cx.person_in_response(change.to_id.as_deref(), name));
            let who = match (from, to) {
                (Some(from), Some(to)) => format!("{to} instead of {from}"),
                (None, Some(to)) => format!("{to} instead of nobody"),
                (Some(from), None) => format!("✕ Nobody instead of {from}"),
                (None, None) => "✕ Nobody".to_owned(),
            };
            lines.push((
                who,
                format!(
                    "{} · {}",
                    span_text(cx, parse_span(&change.start, Some(&change.end))),
                    change.schedule
                ),
            ));
            if change.more > 0 {
                lines.push((format!("And {}", count_of(change.more, "later change")), String::new()));
            }
        }
        self.add_section(&format!("Who is on call ({})", cx.reader.zone.name()), lines);
    }

    /// Plans compare only the coming weeks, but a rotation repeats for good.
    pub(crate) fn add_rotation_shifts(&mut self, cx: &AppContext, changes: &[ShiftChange]) {
        self.add_shifts(cx, changes);
        if let Some((_, lines)) = self.sections.last_mut().filter(|_| !changes.is_empty()) {
            lines.push((
                "Only the coming weeks are compared. A change to a rotation also moves later shifts."
                    .to_owned(),
                String::new(),
            ));
        }
    }
}
