//! JSON envelopes. Every body is an object with one key that names its content. Paged lists add pagination fields.

use std::borrow::Cow;
use std::fmt;
use std::marker::PhantomData;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::de::{IgnoredAny, MapAccess, Visitor};
use serde::ser::SerializeMap as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

/// The keys that envelopes use for a type.
pub trait Named {
    /// The key for a single object, such as `incident`.
    const ONE: &'static str;
    /// The key for a list, such as `incidents`.
    const MANY: &'static str;
    /// Whether a page of this type can include a [`Continuation`].
    const HAS_CURSOR: bool = false;
}

/// Implements [`Named`] for the listed types, using either explicit keys or the names of an object kind.
macro_rules! named {
    (Kind::$kind:ident: $($type:ty),+;) => {$(
        impl $crate::rest::envelope::Named for $type {
            const ONE: &'static str = pd_base::kind::Kind::$kind.names().singular;
            const MANY: &'static str = pd_base::kind::Kind::$kind.names().plural;
        }
    )+};
    ($($type:ty: $one:literal, $many:literal;)+) => {$(
        impl $crate::rest::envelope::Named for $type {
            const ONE: &'static str = $one;
            const MANY: &'static str = $many;
        }
    )+};
}
pub(crate) use named;

/// A single object: `{"incident": …}`. The envelope has exactly one key, because some clients parse the body as a
/// map whose values all have the same type.
#[derive(Clone, PartialEq, Debug)]
pub struct One<T>(pub T);

/// A list without pagination: `{"notes": […]}`.
#[derive(Clone, PartialEq, Debug)]
pub struct Many<T>(pub Vec<T>);

/// One page of a list: `{"incidents": […], "limit": …, …}`.
#[derive(Clone, PartialEq, Debug)]
pub struct Paged<T> {
    /// The items, in the requested order.
    pub items: Vec<T>,
    pub page: Page,
    pub continuation: Continuation,
}

impl<T> Paged<T> {
    pub fn new(items: Vec<T>, page: Page) -> Self {
        Self { items, page, continuation: Continuation::default() }
    }
}

/// Where to continue a list that supports cursors as well as offsets.
#[derive(Clone, PartialEq, Eq, Debug, Default, Deserialize, JsonSchema)]
pub struct Continuation {
    /// Pass this value as `cursor` to get the next page. Omitted on the last page.
    pub next_cursor: Option<String>,
    /// True if the search reached its limit, so that this page or `total` may be missing items. Follow
    /// `next_cursor`, if there is one, to get them. Omitted otherwise.
    pub incomplete: bool,
}

/// Position of a page in its list.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct Page {
    /// The page size that was applied, at most 100.
    pub limit: u32,
    /// Number of items before this page.
    pub offset: u32,
    /// Whether there are items after this page.
    pub more: bool,
    /// The total number of items. Null unless requested with `total=true`.
    #[serde(default)]
    pub total: Option<u64>,
}

impl<T: Named + Serialize> Serialize for One<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(Some(1))?;
        map.serialize_entry(T::ONE, &self.0)?;
        map.end()
    }
}

impl<T: Named + Serialize> Serialize for Many<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(Some(1))?;
        map.serialize_entry(T::MANY, &self.0)?;
        map.end()
    }
}

impl<T: Named + Serialize> Serialize for Paged<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(None)?;
        map.serialize_entry(T::MANY, &self.items)?;
        map.serialize_entry("limit", &self.page.limit)?;
        map.serialize_entry("offset", &self.page.offset)?;
        map.serialize_entry("more", &self.page.more)?;
        map.serialize_entry("total", &self.page.total)?;
        if let Some(cursor) = &self.continuation.next_cursor {
            map.serialize_entry("next_cursor", cursor)?;
        }
        if self.continuation.incomplete {
            map.serialize_entry("incomplete", &true)?;
        }
        map.end()
    }
}

impl<'de, T: Named + Deserialize<'de>> Deserialize<'de> for One<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(Wrapped { key: T::ONE, item: PhantomData }).map(|(item, ..)| Self(item))
    }
}

impl<'de, T: Named + Deserialize<'de>> Deserialize<'de> for Many<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer
            .deserialize_map(Wrapped { key: T::MANY, item: PhantomData })
            .map(|(items, ..)| Self(items))
    }
}

impl<'de, T: Named + Deserialize<'de>> Deserialize<'de> for Paged<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let wrapped = Wrapped { key: T::MANY, item: PhantomData };
        deserializer.deserialize_map(wrapped).map(|(items, page, continuation)| Self {
            items,
            page,
            continuation,
        })
    }
}

impl<T: Named + JsonSchema> JsonSchema for One<T> {
    fn schema_name() -> Cow<'static, str> {
        format!("{}Envelope", T::schema_name()).into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        json_schema!({"type": "object", "properties": {T::ONE: generator.subschema_for::<T>()}, "required": [T::ONE]})
    }
}

impl<T: Named + JsonSchema> JsonSchema for Many<T> {
    fn schema_name() -> Cow<'static, str> {
        format!("{}List", T::schema_name()).into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        let items = generator.subschema_for::<Vec<T>>();
        json_schema!({"type": "object", "properties": {T::MANY: items}, "required": [T::MANY]})
    }
}

impl<T: Named + JsonSchema> JsonSchema for Paged<T> {
    fn schema_name() -> Cow<'static, str> {
        format!("{}Page", T::schema_name()).into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        let mut properties = Page::json_schema(generator).as_value()["properties"].clone();
        properties[T::MANY] = generator.subschema_for::<Vec<T>>().into();
        if T::HAS_CURSOR {
            let continuation = Continuation::json_schema(generator);
            for name in ["next_cursor", "incomplete"] {
                properties[name] = continuation.as_value()["properties"][name].clone();
            }
        }
        let required = [T::MANY, "limit", "offset", "more"];
        json_schema!({"type": "object", "properties": properties, "required": required})
    }
}

/// A visitor that reads the value under `key`, along with any pagination fields.
struct Wrapped<T> {
    key: &'static str,
    item: PhantomData<T>,
}

impl<'de, T: Deserialize<'de>> Visitor<'de> for Wrapped<T> {
    type Value = (T, Page, Continuation);

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "an object with the key `{}`", self.key)
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        let mut item = None;
        let mut page = Page::default();
        let mut continuation = Continuation::default();
        while let Some(key) = map.next_key::<String>()? {
            match key.as_str() {
                key if key == self.key && item.is_some() => return Err(de::Error::duplicate_field(self.key)),
                key if key == self.key => item = Some(map.next_value()?),
                "limit" => page.limit = map.next_value::<Lenient<u32>>()?.0,
                "offset" => page.offset = map.next_value::<Lenient<u32>>()?.0,
                "more" => page.more = map.next_value::<Lenient<bool>>()?.0,
                "total" => page.total = map.next_value::<Lenient<Option<u64>>>()?.0,
                "next_cursor" => continuation.next_cursor = map.next_value::<Lenient<Option<String>>>()?.0,
                "incomplete" => continuation.incomplete = map.next_value::<Lenient<bool>>()?.0,
                _ => drop(map.next_value::<IgnoredAny>()?),
            }
        }
        Ok((item.ok_or_else(|| de::Error::missing_field(self.key))?, page, continuation))
    }
}

/// Deserializes a value, falling back to its default if the type is wrong. Pagination fields are meaningless in a
/// request, so an invalid one must not cause the request to fail.
struct Lenient<T>(T);

impl<'de, T: Deserialize<'de> + Default> Deserialize<'de> for Lenient<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        #[derive(Deserialize)]
        #[serde(untagged)]
        enum Either<T> {
            Expected(T),
            Other(IgnoredAny),
        }
        Ok(match Either::deserialize(deserializer)? {
            Either::Expected(value) => Self(value),
            Either::Other(_) => Self(T::default()),
        })
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test may fail")]

    use super::*;

    #[derive(PartialEq, Debug, Serialize, Deserialize)]
    struct Thing {
        name: String,
    }
    named! { Thing: "thing", "things"; }

    #[test]
    fn single_object_is_wrapped_in_one_json_field() {
        let one = One(Thing { name: "a".into() });
        let text = serde_json::to_string(&one).unwrap();
        assert_eq!(text, r#"{"thing":{"name":"a"}}"#);
        assert_eq!(serde_json::from_str::<One<Thing>>(&text).unwrap(), one);
    }

    #[test]
    fn paged_envelope_includes_pagination_fields() {
        let paged = Paged {
            items: vec![Thing { name: "a".into() }],
            page: Page { limit: 1, offset: 2, more: true, total: None },
            continuation: Continuation::default(),
        };
        let text = serde_json::to_string(&paged).unwrap();
        assert_eq!(text, r#"{"things":[{"name":"a"}],"limit":1,"offset":2,"more":true,"total":null}"#);
        assert_eq!(serde_json::from_str::<Paged<Thing>>(&text).unwrap(), paged);
    }

    #[test]
    fn envelope_needs_only_the_resource_field_to_parse() {
        let one: One<Thing> =
            serde_json::from_str(r#"{"x":[1],"limit":"a","thing":{"name":"b","y":2}}"#).unwrap();
        assert_eq!(one.0.name, "b");
        let error = serde_json::from_str::<One<Thing>>(r#"{"name":"b"}"#).unwrap_err().to_string();
        assert!(error.starts_with("missing field `thing`"), "{error}");
    }
}
