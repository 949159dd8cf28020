//! Reads the JSON of all sources. A field that is missing or of another type is empty: an import takes what it can.

use pd_base::time::Timestamp;
pub(crate) use pd_domain::event::expression::pcl::literal;
use serde_json::Value;

pub(crate) fn time(value: &Value) -> Option<Timestamp> {
    Timestamp::parse(value.as_str()?)
}

pub(crate) fn number(value: &Value) -> u64 {
    value.as_u64().unwrap_or_default()
}

/// A text that is not blank, without the spaces around it.
pub(crate) fn non_blank(value: &Value) -> Option<String> {
    Some(text(value).trim().to_owned()).filter(|it| !it.is_empty())
}

/// A text; empty if it is none.
pub(crate) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

pub(crate) fn id(value: &Value) -> String {
    text(&value["id"]).to_owned()
}

/// The items of a list; none if it is none.
pub(crate) fn items(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}
