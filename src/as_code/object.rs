//! What is done with every kind of object in files: collecting, sorting, recognising and finding missing ones.

use std::collections::{BTreeMap, BTreeSet};

use pd_base::time::Timestamp;
use pd_domain::command::desired::{Deletion, Desired};
use pd_domain::object::fold_name;
use pd_domain::state::tables::InState;
use pd_wire::configuration::Configuration;

use super::reader::{Reader, path_of};
use super::{ConfigContext, Secrets};

/// An object in files: how it is exported, read, recognised and deleted.
pub(super) trait ConfigObject: InState {
    /// The object as files hold it.
    type File;
    const LIST: List<Self::File>;
    /// The text that identifies an object in files.
    const NAME: fn(&Self::File) -> &str;
    const DELETION: fn(Self::Id) -> Deletion;
    /// Whether several objects may have the same name. They are matched with [`Reader::match_existing`].
    const MAY_REPEAT: bool = false;
    /// Whether exports omit the list if it is empty, so that clients of releases without this kind can still read them.
    const OMIT_IF_EMPTY: bool = false;

    fn export(&self, cx: ConfigContext<'_>, secrets: Secrets<'_>) -> Self::File;

    /// Gives the reader what is desired, or the errors. `index` is the position in the file.
    fn read(reader: &mut Reader<'_>, index: usize, it: &Self::File);

    /// What an existing object is recognised by.
    fn key(&self) -> String {
        fold_name(self.name())
    }

    /// The same of an object in a file.
    fn file_key(_: &Reader<'_>, it: &Self::File) -> String {
        fold_name(Self::NAME(it))
    }

    /// What plans call it.
    fn title(&self, _: ConfigContext<'_>) -> String {
        self.name().to_owned()
    }

    fn has_ended(&self, _now: Timestamp) -> bool {
        false
    }

    /// Parts of the object that are not desired, although the object is.
    fn unmanaged_parts(&self, _: &Desired) -> Vec<Unmanaged> {
        Vec::new()
    }
}

/// Finds the objects of a kind in a file.
pub(super) type List<T> = fn(&mut Configuration) -> &mut Option<Vec<T>>;

/// An object that exists but is missing in a file that has its kind: pruning deletes it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Unmanaged {
    /// `user`, `contact method`, …
    pub kind: &'static str,
    pub name: String,
    pub deletion: Deletion,
}

/// How files hold a kind.
pub(super) struct Section {
    pub(super) export: fn(ConfigContext<'_>, Secrets<'_>, &mut Configuration),
    pub(super) read: fn(&mut Reader<'_>, &mut Configuration),
    pub(super) unmanaged: fn(&Reader<'_>) -> Vec<Unmanaged>,
}

impl Section {
    pub(super) fn of<T: ConfigObject>() -> Self {
        Self { export: export::<T>, read: read::<T>, unmanaged: unmanaged::<T> }
    }
}

fn export<T: ConfigObject>(cx: ConfigContext<'_>, secrets: Secrets<'_>, file: &mut Configuration) {
    let present = T::table(cx.state).values().filter(|it| !it.has_ended(cx.now));
    let mut all: Vec<_> = present.map(|it| it.export(cx, secrets)).collect();
    // The sort is stable: objects with the same name stay in order of ID.
    all.sort_by_cached_key(|it| T::NAME(it).to_lowercase());
    *T::LIST(file) = Some(all).filter(|all| !(T::OMIT_IF_EMPTY && all.is_empty()));
}

fn read<T: ConfigObject>(reader: &mut Reader<'_>, file: &mut Configuration) {
    let Some(all) = T::LIST(file).take() else { return };
    reader.positions.insert(T::KIND, BTreeMap::new());
    let mut seen = BTreeSet::new();
    for (index, it) in all.iter().enumerate() {
        let key = T::file_key(reader, it);
        if !T::MAY_REPEAT && !seen.insert(key.clone()) {
            reader.duplicates.push(path_of(T::KIND, T::NAME(it)));
        }
        let before = reader.config.desired.len();
        T::read(reader, index, it);
        let place = before..reader.config.desired.len();
        reader.positions.entry(T::KIND).or_default().entry(key).or_default().extend(place);
    }
}

fn unmanaged<T: ConfigObject>(reader: &Reader<'_>) -> Vec<Unmanaged> {
    let Some(places) = reader.positions.get(&T::KIND) else { return Vec::new() };
    let mut found = Vec::new();
    for it in T::table(reader.cx.state).values().filter(|it| !it.has_ended(reader.cx.now)) {
        let is_in_file = !T::MAY_REPEAT || reader.matched.contains(&it.id().into());
        let place = places.get(&it.key()).and_then(|places| places.first().copied()).filter(|_| is_in_file);
        match place {
            Some(place) => found.extend(it.unmanaged_parts(&reader.config.desired[place])),
            None => found.push(Unmanaged {
                kind: T::KIND.names().label,
                name: it.title(reader.cx),
                deletion: T::DELETION(it.id()),
            }),
        }
    }
    found
}
