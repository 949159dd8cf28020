//! Serde helpers for omitting default fields and for distinguishing null from absent.

use serde::{Deserialize, Deserializer};

/// Whether `value` equals its default. Use this with `skip_serializing_if` to omit such fields.
pub fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// Deserializes a field of type `Option<Option<T>>`, distinguishing null from an omitted field.
pub fn present<'de, D: Deserializer<'de>, T: Deserialize<'de>>(
    deserializer: D,
) -> Result<Option<T>, D::Error> {
    T::deserialize(deserializer).map(Some)
}
