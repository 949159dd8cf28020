//! What serde calls for fields that are left out, or that tell null from absent.

use serde::{Deserialize, Deserializer};

/// For `skip_serializing_if`: a field that has its default value is left out.
pub fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// For a field of type `Option<Option<T>>`: distinguishes null from an omitted field.
pub fn present<'de, D: Deserializer<'de>, T: Deserialize<'de>>(
    deserializer: D,
) -> Result<Option<T>, D::Error> {
    T::deserialize(deserializer).map(Some)
}
