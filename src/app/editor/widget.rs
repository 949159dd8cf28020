//! Renders a form's inputs.

use std::collections::BTreeSet;

use askama::Template;
use pd_base::details::capitalized;
use pd_wire::configuration::DAYS;

use super::field::{Control, Field};
use super::input::{Input, Row, join};
use super::problem::Problem;
use crate::context::AppContext;
use crate::picker::{Picker, Suggestions};
use crate::prose::Prose;

#[derive(Template)]
#[template(path = "editor_fields.html")]
pub(super) struct Widgets {
    basic: Vec<Widget>,
    advanced: Vec<Widget>,
    is_expanded: bool,
}

#[derive(Template)]
#[template(path = "editor_field.html")]
struct Widget {
    field: Field,
    name: String,
    text: String,
    help: Option<Prose>,
    problem: Option<Prose>,
    has_focus: bool,
    /// Each row of a list, with its origin.
    rows: Vec<(String, Widgets)>,
}

pub(super) struct Renderer<'a> {
    cx: &'a AppContext,
    problems: &'a [Problem],
    /// The name of the list or row that gets the keyboard focus.
    focus: Option<String>,
    pickers: BTreeSet<Picker>,
    has_zones: bool,
}

impl<'a> Renderer<'a> {
    pub(super) fn render(
        cx: &'a AppContext,
        form: &Row,
        problems: &'a [Problem],
        focus: Option<String>,
    ) -> (Widgets, Vec<Suggestions>) {
        let mut renderer = Self { cx, problems, focus, pickers: BTreeSet::new(), has_zones: false };
        let widgets = renderer.row(form, "");
        let mut suggestions = Vec::from_iter(renderer.pickers.iter().map(|picker| picker.suggestions(cx)));
        if renderer.has_zones {
            suggestions.push(Suggestions::time_zones());
        }
        (widgets, suggestions)
    }

    fn row(&mut self, row: &Row, path: &str) -> Widgets {
        let widgets = row.inputs.iter().map(|input| self.widget(input.clone(), path));
        let (advanced, basic): (Vec<_>, Vec<_>) = widgets.partition(|widget| widget.field.is_advanced);
        Widgets { is_expanded: advanced.iter().any(Widget::needs_attention), basic, advanced }
    }

    fn widget(&mut self, mut input: Input, path: &str) -> Widget {
        let field = input.field;
        let name = join(path, field.key);
        if let Control::Pick(picker) = field.control {
            self.pickers.insert(picker);
        }
        self.has_zones |= matches!(field.control, Control::Zone);
        if field.is_name_list() && input.rows.is_empty() {
            input.add_row(self.cx);
        }
        let is_list = matches!(field.control, Control::List { .. });
        let is_focused =
            |focus: &mut String| name == *focus || (!is_list && name.starts_with(&format!("{focus}.")));
        let has_focus = self.focus.take_if(is_focused).is_some();
        let mut rows = Vec::new();
        for (index, row) in input.rows.iter().enumerate() {
            rows.push((
                row.origin.map(|origin| origin.to_string()).unwrap_or_default(),
                self.row(row, &join(&name, index)),
            ));
        }
        Widget {
            help: (!field.help.is_empty())
                .then(|| Prose(field.help.replace("{zone}", self.cx.reader.zone.name()))),
            problem: self
                .problems
                .iter()
                .find(|problem| problem.input == name)
                .map(|problem| Prose::new(&problem.text)),
            field,
            name,
            text: input.text,
            has_focus,
            rows,
        }
    }
}

impl Widget {
    fn needs_attention(&self) -> bool {
        self.has_focus
            || self.problem.is_some()
            || self.rows.iter().any(|(_, row)| row.basic.iter().any(Self::needs_attention))
    }

    /// Returns the value and label of each option, and whether it is selected.
    fn options(&self) -> Vec<(&str, String, bool)> {
        let Control::Choice(known) = self.field.control else {
            return DAYS.map(|day| (day, capitalized(&day[..3]), self.text.contains(day))).into();
        };
        let mut options = Vec::from_iter(
            known.iter().map(|(value, label)| (*value, (*label).to_owned(), *value == self.text)),
        );
        // A file can have a value that the form does not offer, and saving the form must not change it.
        if !options.iter().any(|(.., is_selected)| *is_selected) {
            options.push((&self.text, self.text.clone(), true));
        }
        options
    }
}
