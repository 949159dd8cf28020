//! The incident picker's state and key handling. This module does no I/O.

use std::collections::BTreeSet;

use crossterm::event::{KeyCode, KeyEvent, KeyModifiers};
use pd_tui::model::picker::Picker;
use pd_tui::text::clean;
use pd_wire::rest::incident::Incident;

#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Row {
    pub(super) id: String,
    pub(super) number: u64,
    pub(super) status: String,
    pub(super) service: String,
    pub(super) title: String,
}

impl Row {
    /// Builds the row for an incident, and returns it with its searchable text.
    pub(super) fn read(incident: &Incident) -> (String, Self) {
        let row = Self {
            id: clean(&incident.head.id),
            number: incident.incident_number,
            status: clean(incident.status.as_str()),
            service: clean(incident.service.name()),
            title: clean(&match &incident.priority {
                Some(priority) => format!("[{}] {}", priority.name, incident.title),
                None => incident.title.clone(),
            }),
        };
        let key = clean(incident.incident_key.as_deref().unwrap_or_default());
        (format!("#{} {} {} {} {key}", row.number, row.status, row.service, row.title), row)
    }
}

#[derive(Clone, Debug)]
pub(super) struct Model {
    pub(super) title: String,
    pub(super) picker: Picker<Row>,
    /// Indices of the marked choices, or `None` if only one incident can be picked.
    pub(super) marked: Option<BTreeSet<usize>>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Outcome {
    /// The IDs of the picked incidents. There is exactly one unless multiple selection is enabled.
    Picked(Vec<String>),
    Cancelled,
}

impl Model {
    pub(super) fn new(title: String, rows: Vec<(String, Row)>, many: bool) -> Self {
        Self { title, picker: Picker::new(rows), marked: many.then(BTreeSet::new) }
    }

    /// Handles a keypress. Returns the outcome if the key ends the prompt.
    pub(super) fn press(&mut self, key: &KeyEvent) -> Option<Outcome> {
        let control = key.modifiers.contains(KeyModifiers::CONTROL);
        match key.code {
            KeyCode::Esc => return Some(Outcome::Cancelled),
            KeyCode::Char('c' | 'd' | 'g') if control => return Some(Outcome::Cancelled),
            KeyCode::Enter => return self.picked(),
            KeyCode::Char('m') if control => return self.picked(),
            KeyCode::Char('a') if control => self.mark_all(),
            KeyCode::Char('j') if control => self.picker.move_by(1),
            KeyCode::Char('k') if control => self.picker.move_by(-1),
            KeyCode::Char(' ') if self.marked.is_some() => self.mark(),
            KeyCode::Tab => self.mark(),
            KeyCode::Home => self.picker.move_by(isize::MIN),
            KeyCode::End => self.picker.move_by(isize::MAX),
            _ => self.picker.press(key),
        }
        None
    }

    /// Toggles the mark on the row at the cursor, and moves down.
    fn mark(&mut self) {
        if let (Some(marked), Some(row)) = (&mut self.marked, self.picker.shown.get(self.picker.at))
            && !marked.remove(row)
        {
            marked.insert(*row);
        }
        self.picker.move_by(1);
    }

    /// Marks all rows that match the search, or unmarks them if they are all marked already.
    fn mark_all(&mut self) {
        let (Some(marked), shown) = (&mut self.marked, &self.picker.shown) else { return };
        if shown.iter().all(|row| marked.contains(row)) {
            marked.retain(|row| !shown.contains(row));
        } else {
            marked.extend(shown);
        }
    }

    /// Returns the marked rows, or the row at the cursor if no rows are marked. Returns `None` if nothing is marked
    /// and there is no row at the cursor.
    fn picked(&self) -> Option<Outcome> {
        let marked = self.marked.iter().flatten().filter_map(|row| self.picker.choices.get(*row));
        let mut rows: Vec<_> = marked.collect();
        if rows.is_empty() {
            rows.extend(self.picker.current());
        }
        let ids: Vec<_> = rows.into_iter().map(|(_, row)| row.id.clone()).collect();
        (!ids.is_empty()).then_some(Outcome::Picked(ids))
    }
}

#[cfg(test)]
pub(super) mod tests {
    use pd_tui::testing::script;
    use proptest::prelude::*;
    use serde_json::json;

    use super::*;

    pub(in crate::pick) fn rows() -> Vec<(String, Row)> {
        [
            (14, "triggered", "database", "disk full on db-1"),
            (13, "acknowledged", "checkout", "31 % of payments are declined"),
            (12, "triggered", "search", "index is behind"),
        ]
        .iter()
        .map(|(number, status, service, title)| {
            let json = json!({"id": format!("Q{number}"), "incident_number": number, "status": status,
                "service": {"summary": service}, "title": title, "incident_key": format!("key-{number}")});
            Row::read(&pd_wire::tolerant::read(&json).unwrap_or_default())
        })
        .collect()
    }

    pub(in crate::pick) fn after_keys(many: bool, keys: &str) -> (Model, Option<Outcome>) {
        let mut model = Model::new("ack which?".to_owned(), rows(), many);
        let outcome = script(keys).iter().fold(None, |_, key| model.press(key));
        (model, outcome)
    }

    fn picked(ids: &[&str]) -> Option<Outcome> {
        Some(Outcome::Picked(ids.iter().map(ToString::to_string).collect()))
    }

    #[test]
    fn enter_selects_marked_rows_and_falls_back_to_the_current_row() {
        for (many, keys, expected) in [
            (true, "<enter>", picked(&["Q14"])),
            (true, "<down><enter>", picked(&["Q13"])),
            (true, "<up><down><down><down><down><enter>", picked(&["Q12"])),
            (true, "<end><enter>", picked(&["Q12"])),
            (true, "  <enter>", picked(&["Q14", "Q13"])),
            (true, "<tab><up><tab><enter>", picked(&["Q13"])),
            (true, "<ctrl-a><enter>", picked(&["Q14", "Q13", "Q12"])),
            (true, "<ctrl-a><ctrl-a><enter>", picked(&["Q14"])),
            (false, "<tab><ctrl-a><enter>", picked(&["Q13"])),
            (true, "<down><esc>", Some(Outcome::Cancelled)),
            (true, "nothing<enter>", None),
        ] {
            assert_eq!(after_keys(many, keys).1, expected, "{many} {keys}");
        }
    }

    #[test]
    fn search_query_matches_any_incident_field() {
        let shown = |keys: &str| {
            let picker = after_keys(false, keys).0.picker;
            picker.shown.iter().map(|row| picker.choices[*row].1.number).collect::<Vec<_>>()
        };
        assert_eq!(shown("payments"), [13]);
        assert_eq!(
            shown("dbdisk"),
            [14],
            "the filter should match letters in order even if they are not adjacent"
        );
        assert_eq!(shown("key-12"), [12]);
        assert_eq!(shown("trig"), [14, 12]);
        assert_eq!(shown("disk checkout"), [0; 0], "every word in the filter should have to match");
        assert_eq!(after_keys(true, "<tab>index<tab><enter>").1, picked(&["Q14", "Q12"]));
        assert_eq!(after_keys(false, "disk full<ctrl-w><backspace>").0.picker.input.value(), "disk");
    }

    proptest! {
        #[test]
        fn arbitrary_keystrokes_leave_cursor_and_selection_valid(many: bool, keys in prop::collection::vec((0..12_usize, any::<char>(), any::<bool>()), 0..60)) {
            use KeyCode::{Backspace, Char, Delete, Down, End, Enter, Home, PageDown, PageUp, Tab, Up};
            let mut model = Model::new(String::new(), rows(), many);
            for (key, c, control) in keys {
                let all = [Char(c), Char('a'), Backspace, Delete, Up, Down, PageUp, PageDown, Home, End, Tab, Enter];
                let modifiers = if control { KeyModifiers::CONTROL } else { KeyModifiers::NONE };
                if let Some(Outcome::Picked(ids)) = model.press(&KeyEvent::new(all[key], modifiers)) {
                    prop_assert!(!ids.is_empty() && (many || ids.len() == 1));
                }
                let picker = &model.picker;
                prop_assert!(picker.shown.is_empty() || picker.at < picker.shown.len());
            }
        }
    }
}
