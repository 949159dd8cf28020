//! Leniently deserializes responses from any server, including PagerDuty and older or newer releases of `pd`.
//!
//! Requests use the same types but are parsed strictly, so the leniency lives in the deserializer rather than in
//! the types. There is one exception: a struct that uses `#[serde(flatten)]` also needs `#[serde(default)]`,
//! because it does not pass its field names to the deserializer.

use std::fmt;

use schemars::JsonSchema;
use serde::de::value::{MapDeserializer, SeqDeserializer, StrDeserializer};
use serde::de::{DeserializeOwned, IntoDeserializer, Visitor};
use serde::{Deserialize, Deserializer, Serialize, forward_to_deserialize_any};
use serde_json::{Error, Value};

/// Deserializes a response. A field that is missing, null or of the wrong type gets an empty value. Unknown fields
/// are ignored.
///
/// # Errors
/// Returns an error if an enum has an unknown value and is not wrapped in [`OrUnknown`].
pub fn read<T: DeserializeOwned>(json: &Value) -> Result<T, Error> {
    T::deserialize(Reader(json))
}

/// Deserializes a field leniently, falling back to its default.
///
/// Use this for flattened fields, because they bypass [`read`]. Also use it for fields that contain an enum that
/// requests also use, because such an enum rejects unknown values.
pub(crate) fn or_default<'de, D: Deserializer<'de>, T: DeserializeOwned + Default>(
    deserializer: D,
) -> Result<T, D::Error> {
    let json = Value::deserialize(deserializer)?;
    // Try strict parsing first, because the lenient reader does not apply the type's own serde defaults.
    Ok(T::deserialize(&json).or_else(|_| read(&json)).unwrap_or_default())
}

/// An enum value in a response. Other servers or versions may return values that are not listed here.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, JsonSchema)]
#[serde(untagged)]
#[schemars(rename = "{E}OrUnknown")]
pub enum OrUnknown<E> {
    Known(E),
    /// A value that is not listed. Empty if the field is missing.
    Unknown(String),
}

impl<E: Copy + Into<&'static str>> OrUnknown<E> {
    pub fn known(&self) -> Option<E> {
        match self {
            Self::Known(value) => Some(*value),
            Self::Unknown(_) => None,
        }
    }

    /// Returns the value as the server sent it.
    pub fn as_str(&self) -> &str {
        match self {
            Self::Known(value) => (*value).into(),
            Self::Unknown(text) => text,
        }
    }
}

impl<E: Copy + Into<&'static str>> fmt::Display for OrUnknown<E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

impl<E> Default for OrUnknown<E> {
    fn default() -> Self {
        Self::Unknown(String::new())
    }
}

impl<E> From<E> for OrUnknown<E> {
    fn from(value: E) -> Self {
        Self::Known(value)
    }
}

impl<E: PartialEq> PartialEq<E> for OrUnknown<E> {
    fn eq(&self, other: &E) -> bool {
        matches!(self, Self::Known(value) if value == other)
    }
}

impl<'de, E: DeserializeOwned> Deserialize<'de> for OrUnknown<E> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        let known = E::deserialize(StrDeserializer::<Error>::new(&text));
        Ok(known.map_or(Self::Unknown(text), Self::Known))
    }
}

/// A deserializer that yields whichever type is requested: the JSON value if it has that type, or an empty value
/// otherwise.
struct Reader<'j>(&'j Value);

impl<'j> IntoDeserializer<'j, Error> for Reader<'j> {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}

macro_rules! integers {
    ($($method:ident $visit:ident),+) => {$(
        fn $method<V: Visitor<'j>>(self, visitor: V) -> Result<V::Value, Error> {
            visitor.$visit(Deserialize::deserialize(self.0).unwrap_or_default())
        }
    )+};
}

impl<'j> Deserializer<'j> for Reader<'j> {
    type Error = Error;

    integers!(
        deserialize_u8 visit_u8, deserialize_u16 visit_u16, deserialize_u32 visit_u32, deserialize_u64 visit_u64,
        deserialize_i32 visit_i32, deserialize_i64 visit_i64
    );

    fn deserialize_f64<V: Visitor<'j>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_f64(self.0.as_f64().unwrap_or_default())
    }

    fn deserialize_bool<V: Visitor<'j>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_bool(self.0.as_bool().unwrap_or_default())
    }

    fn deserialize_string<V: Visitor<'j>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_str(self.0.as_str().unwrap_or_default())
    }

    fn deserialize_option<V: Visitor<'j>>(self, visitor: V) -> Result<V::Value, Error> {
        if self.0.is_null() { visitor.visit_none() } else { visitor.visit_some(self) }
    }

    fn deserialize_seq<V: Visitor<'j>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_seq(SeqDeserializer::new(self.0.as_array().into_iter().flatten().map(Reader)))
    }

    fn deserialize_map<V: Visitor<'j>>(self, visitor: V) -> Result<V::Value, Error> {
        // Drop null entries. Serde deserializes flattened fields from a buffered copy, bypassing this reader, so a
        // null could make those fields fail to parse.
        let present = self.0.as_object().into_iter().flatten().filter(|(_, value)| !value.is_null());
        visitor.visit_map(MapDeserializer::new(present.map(|(key, value)| (key.as_str(), Reader(value)))))
    }

    fn deserialize_struct<V: Visitor<'j>>(
        self,
        _: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        let json = self.0;
        visitor.visit_map(MapDeserializer::new(fields.iter().map(|field| (*field, Reader(&json[field])))))
    }

    fn deserialize_enum<V: Visitor<'j>>(
        self,
        name: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.0.deserialize_enum(name, variants, visitor)
    }

    fn deserialize_newtype_struct<V: Visitor<'j>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_any<V: Visitor<'j>>(self, visitor: V) -> Result<V::Value, Error> {
        self.0.deserialize_any(visitor)
    }

    forward_to_deserialize_any! {
        <V: Visitor<'j>>
        i8 i16 f32 char str bytes byte_buf unit unit_struct tuple tuple_struct identifier ignored_any
    }
}

#[cfg(test)]
mod tests;
