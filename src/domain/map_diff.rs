//! Compares two versions of a persistent map. The parts that they share are skipped.

use imbl::OrdMap;
use imbl::ordmap::DiffItem;

/// Returns the keys that were added, changed or removed, in order.
pub(crate) fn changed_keys<K: Ord + Copy, V: PartialEq>(
    old: &OrdMap<K, V>,
    new: &OrdMap<K, V>,
) -> impl Iterator<Item = K> {
    old.diff(new).map(|item| match item {
        DiffItem::Add(key, _) | DiffItem::Remove(key, _) | DiffItem::Update { new: (key, _), .. } => *key,
    })
}
