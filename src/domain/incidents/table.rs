//! A table of configuration objects, indexed by id, name, age, unique key and references.
//!
//! All changes go through [`Table`], so the indices stay consistent. A search by name or by reference takes time in
//! proportion to its matches, not to the number of objects.

use std::collections::BTreeSet;
use std::fmt;
use std::ops::Deref;
use std::sync::Arc;

use imbl::ordmap::DiffItem;
use imbl::{OrdMap, OrdSet};
use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use serde::Serialize;
use serde_json::Value;

use super::state::{State, StoredObject};
use crate::desired::fold_name;
use crate::errors::Errors;
use crate::id::ObjectId;

/// A configuration object of one kind.
pub trait Object: Clone + 'static {
    const KIND: Kind;
    type Id: Id;

    fn id(&self) -> Self::Id;

    fn name(&self) -> &str;

    fn created_at(&self) -> Timestamp;

    /// A text that is unique in the table.
    fn unique_key(&self) -> Option<&Arc<str>> {
        None
    }

    /// Ids of the objects that it refers to; may contain duplicates.
    fn references(&self) -> Vec<ObjectId>;

    fn table(state: &State) -> &Table<Self>;

    fn table_mut(state: &mut State) -> &mut Table<Self>;
}

/// The parts of an [`Object`] that only name a field: of the object, and of the state for its table.
macro_rules! object_fields {
    ($kind:expr, id: $id:ty, name: $name:ident, table: $table:ident) => {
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

        fn table(state: &$crate::incidents::state::State) -> &$crate::incidents::table::Table<Self> {
            &state.$table
        }

        fn table_mut(
            state: &mut $crate::incidents::state::State,
        ) -> &mut $crate::incidents::table::Table<Self> {
            &mut state.$table
        }
    };
}
pub(crate) use object_fields;

/// The rules of an object whose kind has no facts and operations of its own. Unique keys and references are checked for
/// all such kinds alike.
pub(crate) trait ObjectRules: AnyObject {
    /// Maximum number of objects of its kind.
    fn count_max(&self) -> usize;

    /// What is stored for this request in this state.
    fn accept(
        &self,
        state: &State,
        id: ObjectId,
        created_at: Timestamp,
        errors: &mut Errors,
    ) -> Box<StoredObject>;

    /// The same, but referring to these objects, in the order of [`AnyObject::references`].
    fn with_references(&self, ids: &[ObjectId]) -> Box<StoredObject>;
}

/// The type of an object's id.
pub trait Id: Copy + Ord + fmt::Debug + From<ObjectId> + Into<ObjectId> {}

impl<K: Copy + Ord + fmt::Debug + From<ObjectId> + Into<ObjectId>> Id for K {}

/// An object, whatever its kind.
pub trait AnyObject {
    fn kind(&self) -> Kind;

    fn name(&self) -> &str;

    fn created_at(&self) -> Timestamp;

    fn unique_key(&self) -> Option<&Arc<str>>;

    fn references(&self) -> Vec<ObjectId>;

    fn to_json(&self) -> Value;

    /// Inserts or replaces it; returns whether it is new.
    fn insert_into(&self, state: &mut State) -> bool;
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

    fn insert_into(&self, state: &mut State) -> bool {
        T::table_mut(state).insert(Arc::new(self.clone())).is_none()
    }
}

/// A table, whatever the kind of its objects.
pub trait AnyTable {
    fn object(&self, id: ObjectId) -> Option<&dyn AnyObject>;

    fn count(&self) -> usize;

    fn id_by_unique_key(&self, key: &str) -> Option<ObjectId>;

    /// In order of their ids.
    fn ids_by_name(&self, name: &str) -> Vec<ObjectId>;

    /// The names of the objects that refer to this one.
    fn referrer_names(&self, id: ObjectId) -> Vec<&str>;

    /// A function that removes an object from the state's table.
    fn remover(&self) -> fn(&mut State, ObjectId);

    /// The objects that were created, changed or deleted since, by id.
    fn changed_since(&self, old: &State) -> Vec<ObjectId>;
}

impl<T: Object + PartialEq + Serialize> AnyTable for Table<T> {
    fn object(&self, id: ObjectId) -> Option<&dyn AnyObject> {
        self.get(&T::Id::from(id)).map(|object| &**object as &dyn AnyObject)
    }

    fn count(&self) -> usize {
        self.len()
    }

    fn id_by_unique_key(&self, key: &str) -> Option<ObjectId> {
        self.with_unique_key(key).map(|object| object.id().into())
    }

    fn ids_by_name(&self, name: &str) -> Vec<ObjectId> {
        self.with_name(name).map(|object| object.id().into()).collect()
    }

    fn referrer_names(&self, id: ObjectId) -> Vec<&str> {
        self.referrers(id).map(|object| Object::name(&**object)).collect()
    }

    fn remover(&self) -> fn(&mut State, ObjectId) {
        |state, id| _ = T::table_mut(state).remove(&T::Id::from(id))
    }

    fn changed_since(&self, old: &State) -> Vec<ObjectId> {
        let changes = T::table(old).diff(self);
        let ids = changes.map(|change| match change {
            DiffItem::Add(id, _) | DiffItem::Update { new: (id, _), .. } => *id,
            DiffItem::Remove(id, _) => *id,
        });
        ids.map(Into::into).collect()
    }
}

/// Objects by id. Dereferences to the map.
#[derive(Clone, PartialEq, Debug)]
pub struct Table<T: Object> {
    objects: OrdMap<T::Id, Arc<T>>,
    indices: Indices,
}

/// Holds untyped ids, so that its sets are compiled once instead of once per kind of object.
#[derive(Clone, Default, PartialEq, Debug)]
struct Indices {
    /// By name, regardless of case and surrounding spaces.
    names: OrdSet<(Arc<str>, ObjectId)>,
    ages: OrdSet<(Timestamp, ObjectId)>,
    unique_keys: OrdSet<(Arc<str>, ObjectId)>,
    /// Each referenced object, with the object that refers to it.
    referrers: OrdSet<(ObjectId, ObjectId)>,
}

impl Indices {
    fn update(&mut self, id: ObjectId, old: Option<ObjectKeys>, new: Option<ObjectKeys>) {
        if old == new {
            return;
        }
        if let Some(ObjectKeys { name, created_at, unique_key, references }) = old {
            self.names.remove(&(name, id));
            self.ages.remove(&(created_at, id));
            if let Some(key) = unique_key {
                self.unique_keys.remove(&(key, id));
            }
            for other in references {
                self.referrers.remove(&(other, id));
            }
        }
        if let Some(ObjectKeys { name, created_at, unique_key, references }) = new {
            self.names.insert((name, id));
            self.ages.insert((created_at, id));
            self.unique_keys.extend(unique_key.map(|key| (key, id)));
            self.referrers.extend(references.into_iter().map(|other| (other, id)));
        }
    }
}

/// An object's entries in the indices.
#[derive(PartialEq)]
struct ObjectKeys {
    name: Arc<str>,
    created_at: Timestamp,
    unique_key: Option<Arc<str>>,
    references: BTreeSet<ObjectId>,
}

impl ObjectKeys {
    fn of(object: &impl Object) -> Self {
        Self {
            name: fold_name(object.name()).into(),
            created_at: object.created_at(),
            unique_key: object.unique_key().cloned(),
            references: object.references().into_iter().collect(),
        }
    }
}

impl<T: Object> Table<T> {
    /// Inserts or replaces an object; returns the old one.
    pub fn insert(&mut self, object: Arc<T>) -> Option<Arc<T>> {
        let (id, new) = (object.id(), ObjectKeys::of(&*object));
        let old = self.objects.insert(id, object);
        self.indices.update(id.into(), old.as_ref().map(|old| ObjectKeys::of(&**old)), Some(new));
        old
    }

    pub fn remove(&mut self, id: &T::Id) -> Option<Arc<T>> {
        let old = self.objects.remove(id)?;
        self.indices.update((*id).into(), Some(ObjectKeys::of(&*old)), None);
        Some(old)
    }

    /// Changes an object, if it exists.
    pub fn change<R>(&mut self, id: &T::Id, change: impl FnOnce(&mut T) -> R) -> Option<R> {
        let object = Arc::make_mut(self.objects.get_mut(id)?);
        let old = ObjectKeys::of(object);
        let result = change(object);
        let new = ObjectKeys::of(object);
        self.indices.update((*id).into(), Some(old), Some(new));
        Some(result)
    }

    /// Objects with this name, regardless of case and surrounding spaces, by id.
    pub fn with_name(&self, name: &str) -> impl Iterator<Item = &Arc<T>> {
        self.lookup(&self.indices.names, fold_name(name).into())
    }

    pub fn with_unique_key(&self, key: &str) -> Option<&Arc<T>> {
        self.lookup(&self.indices.unique_keys, key.into()).next()
    }

    /// Objects that refer to this one, by id.
    pub fn referrers(&self, object: impl Into<ObjectId>) -> impl Iterator<Item = &Arc<T>> {
        self.lookup(&self.indices.referrers, object.into())
    }

    /// All ids, by name regardless of case, then by id.
    pub fn by_name(&self) -> impl DoubleEndedIterator<Item = T::Id> {
        self.indices.names.iter().map(|(_, id)| T::Id::from(*id))
    }

    /// All ids, oldest first.
    pub fn by_age(&self) -> impl DoubleEndedIterator<Item = T::Id> {
        self.indices.ages.iter().map(|(_, id)| T::Id::from(*id))
    }

    fn lookup<'a, A: Ord + Clone + 'a>(
        &'a self,
        index: &'a OrdSet<(A, ObjectId)>,
        key: A,
    ) -> impl Iterator<Item = &'a Arc<T>> + use<'a, A, T> {
        let from = index.range((key.clone(), ObjectId::FIRST)..);
        from.take_while(move |(known, _)| *known == key)
            .filter_map(|(_, id)| self.objects.get(&T::Id::from(*id)))
    }
}

impl<T: Object> Default for Table<T> {
    fn default() -> Self {
        Self { objects: OrdMap::new(), indices: Indices::default() }
    }
}

impl<T: Object> Deref for Table<T> {
    type Target = OrdMap<T::Id, Arc<T>>;

    fn deref(&self) -> &Self::Target {
        &self.objects
    }
}

impl<T: Object> FromIterator<Arc<T>> for Table<T> {
    fn from_iter<I: IntoIterator<Item = Arc<T>>>(objects: I) -> Self {
        let mut table = Self::default();
        for object in objects {
            table.insert(object);
        }
        table
    }
}

impl<'a, T: Object> IntoIterator for &'a Table<T> {
    type Item = (&'a T::Id, &'a Arc<T>);
    type IntoIter = <&'a OrdMap<T::Id, Arc<T>> as IntoIterator>::IntoIter;

    fn into_iter(self) -> Self::IntoIter {
        self.objects.iter()
    }
}
