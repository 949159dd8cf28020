//! Looks up users by the names and email addresses in calendar events.

use std::collections::{BTreeMap, BTreeSet};

use super::title::{mailbox_words, words};
use crate::id::UserId;

/// An index of all users in the account.
#[derive(Clone, Debug, Default)]
pub struct Directory {
    by_name: BTreeMap<String, BTreeSet<UserId>>,
    by_email: BTreeMap<String, UserId>,
}

impl Directory {
    /// Indexes a user by their full name, their first name, and the name in their email address, as in
    /// `ann.lee@example.org`.
    pub fn add(&mut self, user: UserId, name: &str, email: &str) {
        let name = words(name);
        let mailbox = mailbox_words(email);
        for spelling in [&name[..], &mailbox[..], name.get(..1).unwrap_or_default()] {
            self.by_name.entry(key(spelling)).or_default().insert(user);
        }
        self.by_email.insert(email.to_lowercase(), user);
    }

    /// Returns a copy with the aliases added. An alias overrides any other match for the same name.
    pub(super) fn with_aliases(&self, aliases: &BTreeMap<String, UserId>) -> Self {
        let mut directory = self.clone();
        for (alias, user) in aliases {
            if alias.contains('@') {
                directory.by_email.insert(alias.to_lowercase(), *user);
            } else {
                directory.by_name.insert(key(&words(alias)), BTreeSet::from([*user]));
            }
        }
        directory
    }

    /// Returns all users that this name could refer to.
    pub(super) fn named<W: AsRef<str>>(&self, name: &[W]) -> Vec<UserId> {
        self.by_name.get(&key(name)).into_iter().flatten().copied().collect()
    }

    pub(super) fn with_email(&self, email: &str) -> Option<UserId> {
        self.by_email.get(&email.to_lowercase()).copied()
    }
}

/// Builds the lookup key for a name. The words are sorted so that `Lee, Ann` finds Ann Lee.
fn key<W: AsRef<str>>(name: &[W]) -> String {
    let mut words: Vec<&str> = name.iter().map(AsRef::as_ref).collect();
    words.sort_unstable();
    words.join(" ")
}
