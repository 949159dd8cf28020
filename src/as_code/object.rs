//! Logic shared by every kind of object in configuration files: collecting, sorting and matching objects, and
//! finding existing objects that a file omits.

use std::collections::{BTreeMap, BTreeSet};

use pd_base::time::Timestamp;
use pd_domain::command::desired::{Deletion, Desired};
use pd_domain::object::fold_name;
use pd_domain::state::tables::InState;
use pd_domain::system::config_source::ConfigItem;
use pd_wire::configuration::Configuration;

use super::reader::{Reader, path_of};
use super::{ConfigContext, Secrets};

/// An object that can appear in configuration files. Defines how it is exported, read, matched and deleted.
pub(super) trait ConfigObject: InState {
    /// The object's representation in files.
    type File;
    const LIST: List<Self::File>;
    /// Returns the name that identifies an object in a file.
    const NAME: fn(&Self::File) -> &str;
    const DELETION: fn(Self::Id) -> Deletion;
    /// Whether several objects may have the same name. Such objects are matched with [`Reader::match_existing`].
    const ALLOWS_DUPLICATE_NAMES: bool = false;
    /// Whether exports omit the list if it is empty. This keeps exports readable by older clients that do not know
    /// this kind of object.
    const OMIT_IF_EMPTY: bool = false;

    fn export(&self, cx: ConfigContext<'_>, secrets: Secrets<'_>) -> Self::File;

    /// Adds the desired object to the reader, or reports its errors. `index` is its position in the file.
    fn read(reader: &mut Reader<'_>, index: usize, object: &Self::File);

    /// Returns the key by which an existing object is matched.
    fn key(&self) -> String {
        fold_name(self.name())
    }

    /// Returns the key by which an object in a file is matched.
    fn file_key(_: &Reader<'_>, object: &Self::File) -> String {
        fold_name(Self::NAME(object))
    }

    /// Returns the name under which the object appears in plans.
    fn title(&self, _: ConfigContext<'_>) -> String {
        self.name().to_owned()
    }

    fn has_ended(&self, _now: Timestamp) -> bool {
        false
    }

    /// Returns the existing parts of this object that are missing from its definition in the file.
    fn unmanaged_parts(&self, _: &Desired) -> Vec<Unmanaged> {
        Vec::new()
    }
}

/// A function that returns a file's list of objects of one kind.
pub(super) type List<T> = fn(&mut Configuration) -> &mut Option<Vec<T>>;

/// An existing object that a file omits, although the file has a section for that kind of object. Pruning deletes
/// the object.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Unmanaged {
    /// The kind's label, such as `user` or `contact method`.
    pub kind: &'static str,
    pub name: String,
    pub deletion: Deletion,
}

/// The functions that export and read one kind of object.
pub(super) struct Section {
    pub(super) export: fn(ConfigContext<'_>, Secrets<'_>, &mut Configuration),
    pub(super) read: fn(&mut Reader<'_>, &mut Configuration),
    pub(super) unmanaged: fn(&Reader<'_>) -> Vec<Unmanaged>,
    pub(super) items: fn(ConfigContext<'_>, &mut Configuration) -> Vec<ConfigItem>,
}

impl Section {
    pub(super) fn of<T: ConfigObject>() -> Self {
        Self { export: export::<T>, read: read::<T>, unmanaged: unmanaged::<T>, items: items::<T> }
    }
}

fn export<T: ConfigObject>(cx: ConfigContext<'_>, secrets: Secrets<'_>, file: &mut Configuration) {
    let present = T::table(cx.state)
        .values()
        .filter(|object| !object.has_ended(cx.now) && cx.includes(T::KIND, object.id().into()));
    let mut all: Vec<_> = present.map(|object| object.export(cx, secrets)).collect();
    // The sort is stable: objects with the same name stay in order of ID.
    all.sort_by_cached_key(|object| T::NAME(object).to_lowercase());
    *T::LIST(file) = Some(all).filter(|all| !(T::OMIT_IF_EMPTY && all.is_empty()));
}

fn read<T: ConfigObject>(reader: &mut Reader<'_>, file: &mut Configuration) {
    let Some(all) = T::LIST(file).take() else { return };
    reader.positions.insert(T::KIND, BTreeMap::new());
    let mut seen = BTreeSet::new();
    for (index, object) in all.iter().enumerate() {
        let key = T::file_key(reader, object);
        if !T::ALLOWS_DUPLICATE_NAMES && !seen.insert(key.clone()) {
            reader.duplicates.push(path_of(T::KIND, T::NAME(object)));
        }
        let before = reader.config.desired.len();
        T::read(reader, index, object);
        let added = before..reader.config.desired.len();
        reader.positions.entry(T::KIND).or_default().entry(key).or_default().extend(added);
    }
}

fn unmanaged<T: ConfigObject>(reader: &Reader<'_>) -> Vec<Unmanaged> {
    let Some(positions) = reader.positions.get(&T::KIND) else { return Vec::new() };
    let mut found = Vec::new();
    for object in T::table(reader.cx.state).values().filter(|object| !object.has_ended(reader.cx.now)) {
        let is_in_file = !T::ALLOWS_DUPLICATE_NAMES || reader.matched.contains(&object.id().into());
        let position =
            positions.get(&object.key()).and_then(|matches| matches.first().copied()).filter(|_| is_in_file);
        match position {
            Some(position) => found.extend(object.unmanaged_parts(&reader.config.desired[position])),
            None if !reader.cx.may_prune(T::KIND, object.id().into()) => {}
            None => found.push(Unmanaged {
                kind: T::KIND.names().label,
                name: object.title(reader.cx),
                deletion: T::DELETION(object.id()),
            }),
        }
    }
    found
}

fn items<T: ConfigObject>(cx: ConfigContext<'_>, file: &mut Configuration) -> Vec<ConfigItem> {
    let named =
        T::LIST(file).iter().flatten().flat_map(|object| T::table(cx.state).with_name(T::NAME(object)));
    let ids = named.filter(|object| !object.has_ended(cx.now)).map(|object| object.id().into());
    ids.filter(|id| cx.includes(T::KIND, *id)).map(|id| ConfigItem::Object(T::KIND, id)).collect()
}
