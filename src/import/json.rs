//! Lenient JSON accessors for all import sources. A field that is missing or has the wrong type is treated as
//! empty, so that an import salvages as much as it can.

use pd_base::time::Timestamp;
pub(crate) use pd_domain::event::expression::pcl::literal;
use serde_json::Value;

pub(crate) fn time(value: &Value) -> Option<Timestamp> {
    Timestamp::parse(value.as_str()?)
}

pub(crate) fn number(value: &Value) -> u64 {
    value.as_u64().unwrap_or_default()
}

/// Returns the trimmed string, or `None` if it is blank.
pub(crate) fn non_blank(value: &Value) -> Option<String> {
    Some(text(value).trim().to_owned()).filter(|trimmed| !trimmed.is_empty())
}

/// Returns the string, or an empty string if `value` is not one.
pub(crate) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

pub(crate) fn id(value: &Value) -> String {
    text(&value["id"]).to_owned()
}

/// Returns the items of a list, or nothing if `value` is not a list.
pub(crate) fn items(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}
