//! What a form contains, as typed. It is read from an object or from a submission, and written back over the object.
//!
//! Only changed fields are written, so whatever a form does not show, or shows less precisely, stays as it is.

use std::collections::BTreeMap;

use pd_api::rest::auth::sha256_hex;
use pd_api::rest::error::Error;
use pd_base::details::capitalized;
use serde_json::{Value, json};

use super::field::{Control, Field, items, set};
use super::problem::Problem;
use crate::context::AppContext;

/// Maximum number of inputs in a form, which bounds the size of the page that shows it again.
const INPUTS_MAX: usize = 10_000;
const VERSION_CHARS: usize = 12;

/// A whole form, or one item of a list in it.
#[derive(Clone)]
pub(super) struct Row {
    /// The index that this item had in the stored list, or `None` if it was added.
    pub(super) origin: Option<usize>,
    pub(super) inputs: Vec<Input>,
}

#[derive(Clone)]
pub(super) struct Input {
    pub(super) field: Field,
    pub(super) text: String,
    pub(super) rows: Vec<Row>,
}

/// A submitted form. Inputs have names such as `layers.0.users.2`.
pub(super) struct Submission(BTreeMap<String, String>);

impl Submission {
    pub(super) fn parse(body: &str) -> Self {
        let mut values: BTreeMap<String, String> = BTreeMap::new();
        for (name, value) in url::form_urlencoded::parse(body.as_bytes()) {
            // Checkboxes for weekdays share a name.
            let joined = values.entry(name.into_owned()).and_modify(|earlier| earlier.push(',')).or_default();
            *joined += &value.trim().replace("\r\n", "\n");
        }
        Self(values)
    }

    pub(super) fn get(&self, name: &str) -> &str {
        self.0.get(name).map_or("", String::as_str)
    }

    pub(super) fn read(&self, fields: &[Field]) -> Result<Row, Error> {
        let mut budget = INPUTS_MAX;
        self.row(fields, "", &mut budget)
            .ok_or_else(|| Error::too_large("this form has too many rows; use `pd apply` instead"))
    }

    fn row(&self, fields: &[Field], path: &str, budget: &mut usize) -> Option<Row> {
        *budget = budget.checked_sub(fields.len())?;
        let mut inputs = Vec::new();
        for &field in fields {
            let name = join(path, field.key);
            let mut rows = Vec::new();
            while let Control::List { fields, .. } = field.control
                && let row_path = join(&name, rows.len())
                && self.0.contains_key(&join(&row_path, "origin"))
            {
                rows.push(self.row(fields, &row_path, budget)?);
            }
            inputs.push(Input { field, text: self.get(&name).to_owned(), rows });
        }
        Some(Row { origin: self.get(&join(path, "origin")).parse().ok(), inputs })
    }
}

pub(super) fn join(path: &str, key: impl std::fmt::Display) -> String {
    format!("{path}.{key}").trim_matches('.').to_owned()
}

impl Row {
    pub(super) fn of(cx: &AppContext, fields: &[Field], object: &Value) -> Self {
        Self {
            origin: None,
            inputs: fields.iter().map(|field| Input::of(cx, *field, field.value_in(object))).collect(),
        }
    }

    pub(super) fn input(&self, key: &str) -> Option<&Input> {
        self.inputs.iter().find(|input| input.field.key == key)
    }

    /// Returns the input with this name, at any depth.
    pub(super) fn input_mut(&mut self, name: &str) -> Option<&mut Input> {
        self.inputs.iter_mut().find_map(|input| {
            let rest = name.strip_prefix(input.field.key)?;
            if rest.is_empty() {
                return Some(input);
            }
            let (index, rest) = rest.strip_prefix('.')?.split_once('.')?;
            input.rows.get_mut(index.parse::<usize>().ok()?)?.input_mut(rest)
        })
    }

    pub(super) fn applies(&self, field: &Field) -> bool {
        field.condition.is_none_or(|(key, values)| {
            self.input(key).is_some_and(|input| values.contains(&input.text.as_str()))
        })
    }

    pub(super) fn remove_empty_rows(&mut self) {
        for input in &mut self.inputs {
            input.rows.retain(|row| !row.is_empty_in(&input.field));
            input.rows.iter_mut().for_each(Self::remove_empty_rows);
        }
    }

    fn is_empty_in(&self, list: &Field) -> bool {
        list.is_name_list() && self.inputs[0].text.is_empty()
    }

    /// Writes the changed inputs over `object`.
    pub(super) fn write(&self, cx: &AppContext, path: &str, object: &mut Value, problems: &mut Vec<Problem>) {
        let stored = Self::of(cx, &Vec::from_iter(self.inputs.iter().map(|input| input.field)), object);
        for (input, stored_input) in self.inputs.iter().zip(&stored.inputs) {
            let field = &input.field;
            let name = join(path, field.key);
            let old = field.value_in(object);
            let new = match field.control {
                // The user has just turned off the setting that this field belongs to.
                _ if !self.applies(field) && stored.applies(field) => Ok(Value::Null),
                _ if !self.applies(field) => continue,
                Control::List { .. } => input.write_list(cx, &name, old, problems),
                _ if input.text == stored_input.text && !old.is_null() => continue,
                _ => field.parse(cx, &input.text),
            };
            match new {
                Ok(value) => set(object, field.key, value),
                Err(error) => problems.push(Problem { input: name, text: error }),
            }
        }
    }

    /// Returns a hash of each input. A form carries the version that it started from.
    pub(super) fn version(&self) -> String {
        Vec::from_iter(self.inputs.iter().map(Input::hash)).join("-")
    }

    /// Takes over the fields that others have changed since `version`, unless the user has changed them as well.
    /// Returns the current state of those conflicting fields.
    pub(super) fn merge<'a>(&mut self, version: &str, current: &'a Self) -> Vec<&'a Input> {
        let mut conflicts = Vec::new();
        for ((own, theirs), base) in self.inputs.iter_mut().zip(&current.inputs).zip(version.split('-')) {
            if own.hash() == base {
                *own = theirs.clone();
            } else if theirs.hash() != base && theirs.hash() != own.hash() {
                conflicts.push(theirs);
            }
        }
        conflicts
    }
}

impl Input {
    pub(super) fn of(cx: &AppContext, field: Field, value: &Value) -> Self {
        let mut rows = Vec::new();
        if let Control::List { fields, .. } = field.control {
            for (index, item) in items(value).iter().enumerate() {
                rows.push(Row { origin: Some(index), ..Row::of(cx, fields, item) });
            }
        }
        Self { field, text: field.show(cx, value), rows }
    }

    pub(super) fn add_row(&mut self, cx: &AppContext) {
        if let Control::List { fields, .. } = self.field.control {
            self.rows.push(Row::of(cx, fields, &Value::Null));
        }
    }

    fn write_list(
        &self,
        cx: &AppContext,
        name: &str,
        old: &Value,
        problems: &mut Vec<Problem>,
    ) -> Result<Value, String> {
        if self.rows.is_empty() && self.field.is_required {
            return Err("add at least one".to_owned());
        }
        let write = |(index, row): (usize, &Row)| {
            let mut item = row.origin.map(|origin| old[origin].clone()).unwrap_or_default();
            row.write(cx, &join(name, index), &mut item, problems);
            item
        };
        Ok(self.rows.iter().enumerate().map(write).collect())
    }

    fn hash(&self) -> String {
        sha256_hex(&self.content().to_string())[..VERSION_CHARS].to_owned()
    }

    fn content(&self) -> Value {
        let rows = self.rows.iter().filter(|row| !row.is_empty_in(&self.field));
        json!([
            self.text,
            Value::from_iter(rows.map(|row| Value::from_iter(row.inputs.iter().map(Self::content))))
        ])
    }

    /// Describes the value for a review, in lines that can be compared one by one.
    pub(super) fn describe(&self) -> Vec<String> {
        let line = match self.field.control {
            Control::List { fields: [_], .. } => {
                Vec::from_iter(self.rows.iter().map(|row| row.inputs[0].text.as_str())).join(", ")
            }
            Control::List { is_ordered: false, .. } => return self.rows.iter().map(describe_row).collect(),
            Control::List { noun, .. } => {
                let mut lines = Vec::new();
                for (number, row) in (1..).zip(&self.rows) {
                    lines.extend(
                        labeled(&row.inputs).map(|line| format!("{} {number}, {line}", capitalized(noun))),
                    );
                }
                return lines;
            }
            Control::Choice(options) => options
                .iter()
                .find(|(value, _)| *value == self.text)
                .map_or(&*self.text, |(_, label)| label)
                .to_owned(),
            Control::Checkbox if !self.text.is_empty() => "Yes".to_owned(),
            Control::DateTime => self.text.replace('T', " "),
            Control::Weekdays => {
                Vec::from_iter(self.text.split(',').filter_map(|day| day.get(..3)).map(capitalized)).join(" ")
            }
            _ => self.text.clone(),
        };
        if line.is_empty() { Vec::new() } else { vec![line] }
    }
}

fn describe_row(row: &Row) -> String {
    let mut parts = row.inputs[0].describe();
    parts.extend(labeled(&row.inputs[1..]));
    parts.join(" · ")
}

fn labeled(inputs: &[Input]) -> impl Iterator<Item = String> {
    inputs
        .iter()
        .flat_map(|input| input.describe().into_iter().map(|line| format!("{}: {line}", input.field.label)))
}
