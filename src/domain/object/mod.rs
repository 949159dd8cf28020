//! The parts that all configuration objects share: an ID, a name, references to other objects, and an indexed
//! [`Table`].

pub mod sealed;
mod table;
pub mod tag;
pub(crate) mod validation;

use std::fmt;
use std::sync::Arc;

use imbl::OrdMap;
use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use serde::Serialize;
use serde_json::Value;

use crate::id::ObjectId;

pub use self::table::Table;

/// A configuration object. Each implementing type represents one kind of object.
pub trait Object: Clone + 'static {
    const KIND: Kind;
    type Id: Id;

    fn id(&self) -> Self::Id;

    fn name(&self) -> &str;

    fn created_at(&self) -> Timestamp;

    /// Returns a key that is unique within the table, if this kind of object has one.
    fn unique_key(&self) -> Option<&Arc<str>> {
        None
    }

    /// Returns the IDs of the objects that this one refers to. May contain duplicates.
    fn references(&self) -> Vec<ObjectId>;
}

/// Implements the [`Object`] methods that simply return a field.
macro_rules! object_fields {
    ($kind:expr, id: $id:ty, name: $name:ident) => {
        const KIND: Kind = $kind;
        type Id = $id;

        fn id(&self) -> $id {
            self.id
        }

        fn name(&self) -> &str {
            &self.$name
        }

        fn created_at(&self) -> pd_base::time::Timestamp {
            self.created_at
        }
    };
}
pub(crate) use object_fields;

/// The type of an object's ID.
pub trait Id: Copy + Ord + fmt::Debug + From<ObjectId> + Into<ObjectId> {}

impl<K: Copy + Ord + fmt::Debug + From<ObjectId> + Into<ObjectId>> Id for K {}

/// A type-erased [`Object`] of any kind.
pub trait AnyObject {
    fn kind(&self) -> Kind;

    fn name(&self) -> &str;

    fn created_at(&self) -> Timestamp;

    fn unique_key(&self) -> Option<&Arc<str>>;

    fn references(&self) -> Vec<ObjectId>;

    fn to_json(&self) -> Value;
}

impl<T: Object + Serialize> AnyObject for T {
    fn kind(&self) -> Kind {
        T::KIND
    }

    fn name(&self) -> &str {
        Object::name(self)
    }

    fn created_at(&self) -> Timestamp {
        Object::created_at(self)
    }

    fn unique_key(&self) -> Option<&Arc<str>> {
        Object::unique_key(self)
    }

    fn references(&self) -> Vec<ObjectId> {
        Object::references(self)
    }

    fn to_json(&self) -> Value {
        serde_json::to_value(self).unwrap_or_default()
    }
}

impl<'a, T: Object> IntoIterator for &'a Table<T> {
    type Item = (&'a T::Id, &'a Arc<T>);
    type IntoIter = <&'a OrdMap<T::Id, Arc<T>> as IntoIterator>::IntoIter;

    fn into_iter(self) -> Self::IntoIter {
        self.objects.iter()
    }
}

/// Normalizes a name for comparison, ignoring case and surrounding whitespace.
pub fn fold_name(name: &str) -> String {
    name.trim().to_lowercase()
}
