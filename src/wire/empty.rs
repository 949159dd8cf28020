//! Lenient deserializers for request fields that earlier releases ignored.
//!
//! Many clients send every field of an object, with `""`, `{}` or `[]` for the ones that they do not use. Such a
//! request must not start failing when `pd` adds support for a field, so an empty value is treated as an omitted
//! field.

use serde::de::{DeserializeOwned, Error};
use serde::{Deserialize, Deserializer};
use serde_json::Value;

/// Whether the value is recursively empty, ignoring any `type` field.
fn is_empty(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::String(text) => text.is_empty(),
        Value::Array(items) => items.iter().all(is_empty),
        Value::Object(fields) => fields.iter().all(|(name, value)| name == "type" || is_empty(value)),
        Value::Bool(_) | Value::Number(_) => false,
    }
}

fn is_empty_reference(value: &Value) -> bool {
    is_empty(if value.is_object() { &value["id"] } else { value })
}

fn parse_unless<T: DeserializeOwned, E: Error>(is_omitted: bool, value: &Value) -> Result<Option<T>, E> {
    if is_omitted {
        return Ok(None);
    }
    T::deserialize(value).map(Some).map_err(E::custom)
}

/// Treats any empty value as an omitted field.
pub(crate) fn omitted<'de, D: Deserializer<'de>, T: DeserializeOwned>(
    deserializer: D,
) -> Result<Option<T>, D::Error> {
    let value = Value::deserialize(deserializer)?;
    parse_unless(is_empty(&value), &value)
}

/// Treats an empty value as omitted only if it is not a valid `T`. Use this for fields where a valid empty value is
/// meaningful, for example because it clears a setting.
pub(crate) fn omitted_if_invalid<'de, D: Deserializer<'de>, T: DeserializeOwned>(
    deserializer: D,
) -> Result<Option<T>, D::Error> {
    let value = Value::deserialize(deserializer)?;
    parse_unless(is_empty(&value) && T::deserialize(&value).is_err(), &value)
}

/// Treats a reference without an ID as omitted.
pub(crate) fn reference<'de, D: Deserializer<'de>, T: DeserializeOwned>(
    deserializer: D,
) -> Result<Option<T>, D::Error> {
    let value = Value::deserialize(deserializer)?;
    parse_unless(is_empty_reference(&value), &value)
}

/// Treats a reference without an ID as omitted. An explicit null is preserved, because it means "remove the
/// reference".
pub(crate) fn nullable_reference<'de, D: Deserializer<'de>, T: DeserializeOwned>(
    deserializer: D,
) -> Result<Option<T>, D::Error> {
    let value = Value::deserialize(deserializer)?;
    parse_unless(!value.is_null() && is_empty_reference(&value), &value)
}

/// Treats a list as omitted if none of its references has an ID. An explicit `[]` is preserved, because it means
/// "clear the list".
pub(crate) fn references<'de, D: Deserializer<'de>, T: DeserializeOwned>(
    deserializer: D,
) -> Result<Option<T>, D::Error> {
    let value = Value::deserialize(deserializer)?;
    let is_omitted = match value.as_array() {
        Some(items) => !items.is_empty() && items.iter().all(is_empty_reference),
        None => is_empty(&value),
    };
    parse_unless(is_omitted, &value)
}
