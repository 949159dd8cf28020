//! Describes a form's fields, and converts each between its text and its value in a configuration file.

use pd_api::html::escape_bidi_controls;
use pd_base::kind::Kind;
use pd_domain::id::{ObjectId, UserId};
use serde_json::{Value, json};

use crate::context::AppContext;
use crate::picker::{self, Picker};

/// The length of `2027-01-04T09:00`.
const DATE_TIME_CHARS: usize = 16;

#[derive(Clone, Copy)]
pub(super) struct Field {
    /// The dotted path of the value within its object. It is empty for the items of a plain list.
    pub(super) key: &'static str,
    pub(super) label: &'static str,
    pub(super) help: &'static str,
    pub(super) control: Control,
    pub(super) is_required: bool,
    /// Whether the field is under "More settings".
    pub(super) is_advanced: bool,
    /// The field applies only while the field with this key has one of these values.
    pub(super) condition: Option<(&'static str, &'static [&'static str])>,
    default: Option<fn(&AppContext) -> String>,
}

#[derive(Clone, Copy)]
pub(super) enum Control {
    Text,
    Paragraph,
    /// A condition or template.
    Code,
    /// A value that is never exported. Leaving it empty keeps the stored one.
    Secret,
    Number,
    Duration,
    Time,
    DateTime,
    Zone,
    Checkbox,
    Weekdays,
    /// One of these (value, label) pairs. The first is the default.
    Choice(&'static [(&'static str, &'static str)]),
    Pick(Picker),
    List {
        noun: &'static str,
        fields: &'static [Field],
        is_ordered: bool,
    },
}

pub(super) const fn field(key: &'static str, label: &'static str, control: Control) -> Field {
    Field {
        key,
        label,
        help: "",
        control,
        is_required: false,
        is_advanced: false,
        condition: None,
        default: None,
    }
}

pub(super) const fn list(noun: &'static str, fields: &'static [Field]) -> Control {
    Control::List { noun, fields, is_ordered: false }
}

pub(super) const fn ordered_list(noun: &'static str, fields: &'static [Field]) -> Control {
    Control::List { noun, fields, is_ordered: true }
}

impl Field {
    pub(super) const fn help(self, help: &'static str) -> Self {
        Self { help, ..self }
    }

    pub(super) const fn required(self) -> Self {
        Self { is_required: true, ..self }
    }

    pub(super) const fn advanced(self) -> Self {
        Self { is_advanced: true, ..self }
    }

    pub(super) const fn when(self, key: &'static str, values: &'static [&'static str]) -> Self {
        Self { condition: Some((key, values)), ..self }
    }

    /// Makes the field required, and prefills it if the object has no value.
    pub(super) const fn default(self, default: fn(&AppContext) -> String) -> Self {
        Self { default: Some(default), ..self.required() }
    }

    /// Whether this is a list of names, whose rows are single lines and are ignored while they are empty.
    pub(super) fn is_name_list(&self) -> bool {
        matches!(self.control, Control::List { fields: [first, ..], .. } if first.key.is_empty() || matches!(first.control, Control::Pick(_)))
    }

    pub(super) fn value_in<'a>(&self, object: &'a Value) -> &'a Value {
        self.key.split_terminator('.').fold(object, |value, key| &value[key])
    }

    /// Returns the text that a browser submits for this value if the user leaves the field alone.
    pub(super) fn show(&self, cx: &AppContext, value: &Value) -> String {
        let text = match (self.control, value) {
            (Control::Choice(options), Value::Null) => options[0].0.to_owned(),
            (_, Value::Null) => self.default.map(|default| default(cx)).unwrap_or_default(),
            (Control::List { .. }, _) | (_, Value::Bool(false)) => String::new(),
            (Control::Pick(picker), _) => picked_label(cx, picker, value),
            (Control::DateTime, Value::String(time)) => time.chars().take(DATE_TIME_CHARS).collect(),
            (Control::Paragraph | Control::Code, Value::String(text)) => {
                text.replace("\r\n", "\n").replace('\r', "\n")
            }
            (_, Value::String(text)) => text.replace(['\r', '\n'], " "),
            (_, Value::Array(days)) => Vec::from_iter(days.iter().filter_map(Value::as_str)).join(","),
            (_, other) => other.to_string(),
        };
        escape_bidi_controls(text.trim().to_owned())
    }

    /// Converts text to a value. Checking the value is left to the validator of `pd apply`.
    pub(super) fn parse(&self, cx: &AppContext, text: &str) -> Result<Value, String> {
        Ok(match self.control {
            Control::Checkbox => json!(!text.is_empty()),
            _ if text.is_empty() && self.is_required => return Err("this field is required".to_owned()),
            _ if text.is_empty() => Value::Null,
            Control::Number => {
                json!(text.parse::<u16>().map_err(|_| format!("`{text}` is not a small whole number"))?)
            }
            // In a file, a bare number means seconds, but people who come from PagerDuty mean minutes.
            Control::Duration if text.parse::<f64>().is_ok() => {
                return Err(format!("add a unit, such as `{text}m` for minutes, `{text}h` or `{text}d`"));
            }
            Control::Weekdays => text.split(',').collect(),
            Control::Pick(picker) => {
                let (kind, id) = picker.resolve(cx, text)?;
                let name = name_in_file(cx, kind, id);
                if picker.kinds.len() == 1 { json!(name) } else { json!({ kind.names().singular: name }) }
            }
            _ => json!(text),
        })
    }
}

/// Returns the text by which a configuration file refers to an object.
pub(super) fn name_in_file(cx: &AppContext, kind: Kind, id: ObjectId) -> String {
    match cx.cx.state.users.get(&UserId::from(id)) {
        Some(user) => cx.cx.open_or_empty(user, &user.email),
        None => cx.cx.state.object(kind, id).map(|object| object.name().to_owned()).unwrap_or_default(),
    }
}

/// `value` is a name, or an object such as `{"schedule": "primary"}` if the picker has several kinds.
fn picked_label(cx: &AppContext, picker: Picker, value: &Value) -> String {
    let named = picker
        .kinds
        .iter()
        .find_map(|kind| Some((*kind, value.as_str().or(value[kind.names().singular].as_str())?)));
    let Some((kind, name)) = named else { return String::new() };
    match picker::find(cx, kind, name)[..] {
        [id] => picker.label(cx, kind, id),
        _ => name.to_owned(),
    }
}

/// Sets the value at a dotted path. Null removes it, along with any parent object that it leaves empty.
pub(super) fn set(object: &mut Value, path: &str, value: Value) {
    if path.is_empty() {
        *object = value;
        return;
    }
    let (key, rest) = path.split_once('.').unwrap_or((path, ""));
    let mut child = take(object, key);
    set(&mut child, rest, value);
    if !child.is_null() && (rest.is_empty() || child != json!({})) {
        object[key] = child;
    }
}

/// Removes a key, and returns its value or null.
pub(super) fn take(object: &mut Value, key: &str) -> Value {
    object.as_object_mut().and_then(|fields| fields.remove(key)).unwrap_or_default()
}

pub(super) fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}
