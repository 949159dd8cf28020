//! In-memory index for listing archived incidents. It uses 32 bytes per incident and is loaded from the store at
//! startup.
//!
//! Fetching a page with any filter and sort order takes one scan, which lasts a few milliseconds for a million
//! incidents. Running these queries in the database instead would require an index for each filter and sort order.
//! Maintaining those indexes would take more writes than the incident document itself, and unanticipated
//! combinations would still be slow.

use std::sync::Arc;

use imbl::{OrdMap, Vector};
use pd_domain::id::{IncidentNumber, ServiceId, UserId};
use pd_domain::user::Urgency;

use crate::archive::facets::Facets;

/// Number of incidents per chunk. A chunk is copied when one of its incidents changes while the index is being
/// read.
const CHUNK: u64 = 1024;

/// Index of all archived incidents. Cloning is O(1), and a clone is unaffected by later changes.
#[derive(Clone, Debug, Default)]
pub(crate) struct Index {
    /// Keyed by the incident number divided by [`CHUNK`]. Each chunk is sorted by incident number.
    chunks: OrdMap<u64, Arc<Vec<Entry>>>,
    user_sets: UserSets,
    len: usize,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Entry {
    pub(super) created_at: i64,
    pub(super) resolved_at: i64,
    pub(super) service: u32,
    /// The number that [`UserSets`] assigned to the set of users involved in the incident.
    pub(super) user_set: u32,
    /// The incident number modulo [`CHUNK`].
    offset: u16,
    pub(super) urgency: Urgency,
}

/// Interns the sets of users involved in incidents, assigning each a number. There are few distinct sets, because
/// the same users tend to be on call together. A set that is no longer used remains until the next restart.
#[derive(Clone, Debug, Default)]
pub(super) struct UserSets {
    sets: Vector<Arc<[UserId]>>,
    numbers: OrdMap<Arc<[UserId]>, u32>,
}

impl UserSets {
    fn intern(&mut self, users: Vec<UserId>) -> u32 {
        let users: Arc<[UserId]> = users.into();
        if let Some(number) = self.numbers.get(&users) {
            return *number;
        }
        let number = u32::try_from(self.sets.len()).expect("there are fewer sets than incidents in 32 bits");
        self.sets.push_back(users.clone());
        self.numbers.insert(users, number);
        number
    }

    /// Returns one flag per set, indexed by set number, that is `true` if the set contains any of `users`.
    pub(super) fn with_any(&self, users: &[UserId]) -> Vec<bool> {
        self.sets.iter().map(|set| users.iter().any(|user| set.binary_search(user).is_ok())).collect()
    }
}

/// Encodes a service ID as a number. Its six base-36 digits fit in 32 bits.
pub(super) fn service_code(service: ServiceId) -> u32 {
    u32::from_str_radix(&service.as_str()[1..], 36).expect("the alphabet of ids is base 36")
}

impl Index {
    pub(crate) fn len(&self) -> usize {
        self.len
    }

    pub(super) fn user_sets(&self) -> &UserSets {
        &self.user_sets
    }

    /// Inserts an incident, replacing any with the same number.
    pub(crate) fn insert(&mut self, facets: Facets) {
        let (chunk, offset) = chunk_and_offset(facets.number);
        let entry = Entry {
            created_at: facets.created_at.as_millis(),
            resolved_at: facets.resolved_at.as_millis(),
            service: service_code(facets.service),
            user_set: self.user_sets.intern(facets.users),
            offset,
            urgency: facets.urgency,
        };
        let entries = Arc::make_mut(self.chunks.entry(chunk).or_default());
        match entries.binary_search_by_key(&offset, |entry| entry.offset) {
            Ok(at) => entries[at] = entry,
            Err(at) => {
                entries.insert(at, entry);
                self.len += 1;
            }
        }
    }

    pub(crate) fn remove(&mut self, number: IncidentNumber) {
        let (chunk, offset) = chunk_and_offset(number);
        let Some(entries) = self.chunks.get_mut(&chunk) else { return };
        if let Ok(at) = entries.binary_search_by_key(&offset, |entry| entry.offset) {
            let entries = Arc::make_mut(entries);
            entries.remove(at);
            self.len -= 1;
            if entries.is_empty() {
                self.chunks.remove(&chunk);
            }
        }
    }

    /// Returns the entries for `numbers` in the given order, skipping any that do not exist. Fastest if `numbers`
    /// is sorted.
    pub(super) fn select<'a>(
        &'a self,
        numbers: &'a [IncidentNumber],
    ) -> impl DoubleEndedIterator<Item = (IncidentNumber, &'a Entry)> {
        let groups = numbers.chunk_by(|a, b| chunk_and_offset(*a).0 == chunk_and_offset(*b).0);
        groups.flat_map(|numbers| {
            let entries = self.chunks.get(&chunk_and_offset(numbers[0]).0).map_or(&[][..], |entries| entries);
            numbers.iter().filter_map(|number| {
                let offset = chunk_and_offset(*number).1;
                let at = entries.binary_search_by_key(&offset, |entry| entry.offset).ok()?;
                Some((*number, &entries[at]))
            })
        })
    }

    /// Iterates over all entries in order of incident number.
    pub(super) fn iter(&self) -> impl DoubleEndedIterator<Item = (IncidentNumber, &Entry)> {
        self.chunks.iter().flat_map(|(chunk, entries)| {
            let first = chunk * CHUNK;
            entries.iter().map(move |entry| (IncidentNumber::new(first + u64::from(entry.offset)), entry))
        })
    }
}

fn chunk_and_offset(number: IncidentNumber) -> (u64, u16) {
    (number.get() / CHUNK, u16::try_from(number.get() % CHUNK).expect("a chapter is smaller than 2^16"))
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "a test")]
mod tests {
    use super::*;

    #[test]
    fn index_entry_encoding_is_stable() {
        assert_eq!(size_of::<Entry>(), 32);
        let code = |text: &str| service_code(text.parse().unwrap());
        assert_eq!(code("P00000A"), 10);
        assert_eq!(code("PZZZZZZ"), 2_176_782_335);
    }
}
