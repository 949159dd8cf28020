//! A table of configuration objects, indexed by ID, name, age, unique key and references.
//!
//! All changes go through [`Table`], so the indexes stay consistent. The cost of a lookup by name or by reference
//! is proportional to the number of matches, not to the number of objects.

use std::collections::BTreeSet;
use std::ops::Deref;
use std::sync::Arc;

use imbl::{OrdMap, OrdSet};
use pd_base::time::Timestamp;

use super::{Object, fold_name};
use crate::id::ObjectId;

/// A table of objects, keyed by ID. Dereferences to the underlying map.
#[derive(Clone, PartialEq, Debug)]
pub struct Table<T: Object> {
    pub(crate) objects: OrdMap<T::Id, Arc<T>>,
    indices: Indices,
}

/// Secondary indexes. They hold untyped IDs, so that the code for the sets is compiled once instead of once per
/// kind of object.
#[derive(Clone, Default, PartialEq, Debug)]
struct Indices {
    /// Keyed by name, ignoring case and surrounding whitespace.
    names: OrdSet<(Arc<str>, ObjectId)>,
    ages: OrdSet<(Timestamp, ObjectId)>,
    unique_keys: OrdSet<(Arc<str>, ObjectId)>,
    /// Pairs of a referenced object and an object that refers to it.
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
    /// Inserts or replaces an object. Returns the replaced object, if any.
    pub fn insert(&mut self, object: Arc<T>) -> Option<Arc<T>> {
        let id = object.id();
        let new = ObjectKeys::of(&*object);
        let old = self.objects.insert(id, object);
        self.indices.update(id.into(), old.as_ref().map(|old| ObjectKeys::of(&**old)), Some(new));
        old
    }

    pub fn remove(&mut self, id: &T::Id) -> Option<Arc<T>> {
        let old = self.objects.remove(id)?;
        self.indices.update((*id).into(), Some(ObjectKeys::of(&*old)), None);
        Some(old)
    }

    /// Applies `change` to an object and updates the indexes. Returns `None` if the object does not exist.
    pub fn change<R>(&mut self, id: &T::Id, change: impl FnOnce(&mut T) -> R) -> Option<R> {
        let object = Arc::make_mut(self.objects.get_mut(id)?);
        let old = ObjectKeys::of(object);
        let result = change(object);
        let new = ObjectKeys::of(object);
        self.indices.update((*id).into(), Some(old), Some(new));
        Some(result)
    }

    /// Returns the objects with this name, ignoring case and surrounding whitespace, ordered by ID.
    pub fn with_name(&self, name: &str) -> impl Iterator<Item = &Arc<T>> {
        self.lookup(&self.indices.names, fold_name(name).into())
    }

    pub fn with_unique_key(&self, key: &str) -> Option<&Arc<T>> {
        self.lookup(&self.indices.unique_keys, key.into()).next()
    }

    /// Returns the objects that refer to `object`, ordered by ID.
    pub fn referrers(&self, object: impl Into<ObjectId>) -> impl Iterator<Item = &Arc<T>> {
        self.lookup(&self.indices.referrers, object.into())
    }

    /// Returns all IDs, ordered by name (ignoring case) and then by ID.
    pub fn by_name(&self) -> impl DoubleEndedIterator<Item = T::Id> {
        self.indices.names.iter().map(|(_, id)| T::Id::from(*id))
    }

    /// Returns all IDs, oldest object first.
    pub fn by_age(&self) -> impl DoubleEndedIterator<Item = T::Id> {
        self.indices.ages.iter().map(|(_, id)| T::Id::from(*id))
    }

    fn lookup<'a, A: Ord + Clone + 'a>(
        &'a self,
        index: &'a OrdSet<(A, ObjectId)>,
        key: A,
    ) -> impl Iterator<Item = &'a Arc<T>> + use<'a, A, T> {
        let from = index.range((key.clone(), ObjectId::FIRST)..);
        from.take_while(move |(entry_key, _)| *entry_key == key)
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
