//! A small cache of the most recently inserted values, bounded by count and by total size.

use std::collections::VecDeque;

/// Maximum number of values. It is small enough for a linear search to be fast.
const VALUES_MAX: usize = 128;

#[derive(Debug)]
pub struct Recent<K, V> {
    /// The entries, oldest first, each with its size in bytes.
    values: VecDeque<(K, V, usize)>,
    bytes: usize,
    bytes_max: usize,
}

impl<K: PartialEq, V> Recent<K, V> {
    pub const fn new(bytes_max: usize) -> Self {
        Self { values: VecDeque::new(), bytes: 0, bytes_max }
    }

    pub fn get(&self, key: &K) -> Option<&V> {
        self.values.iter().rfind(|(known, ..)| known == key).map(|(_, value, _)| value)
    }

    /// Removes a value and returns it.
    pub fn take(&mut self, key: &K) -> Option<V> {
        let index = self.values.iter().rposition(|(known, ..)| known == key)?;
        self.remove(index)
    }

    /// Adds or replaces a value, and evicts the oldest values until the cache is within its limits.
    pub fn insert(&mut self, key: K, value: V, bytes: usize) {
        self.take(&key);
        self.values.push_back((key, value, bytes));
        self.bytes += bytes;
        while self.bytes > self.bytes_max || self.values.len() > VALUES_MAX {
            self.remove(0);
        }
    }

    fn remove(&mut self, index: usize) -> Option<V> {
        let (_, value, bytes) = self.values.remove(index)?;
        self.bytes -= bytes;
        Some(value)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn oldest_values_are_evicted_first() {
        let mut recent = Recent::new(10);
        let kept = |recent: &Recent<char, ()>| -> String {
            ('a'..='z').filter(|key| recent.get(key).is_some()).collect()
        };
        for (key, bytes, expected) in
            [('a', 4, "a"), ('b', 4, "ab"), ('a', 6, "ab"), ('c', 1, "ac"), ('d', 11, "")]
        {
            recent.insert(key, (), bytes);
            assert_eq!(kept(&recent), expected, "after {key}");
        }
        let mut empty = Recent::new(10);
        (0..=VALUES_MAX).for_each(|key| empty.insert(key, (), 0));
        assert!(empty.get(&0).is_none() && empty.get(&1).is_some());
    }
}
