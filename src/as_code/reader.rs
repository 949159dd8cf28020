//! Reads a configuration file for the rules. All errors are reported at once, each with the object and the field.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

use pd_base::address::{self, AddressError};
use pd_base::kind::Kind;
use pd_domain::command::desired::Desired;
use pd_domain::event::routing_key::RoutingKey;
use pd_domain::id::ObjectId;
use pd_domain::query::privacy::{key_of, placeholder_id};
use pd_domain::user::User;
use pd_wire::configuration as file;

use super::object::{ConfigObject, Unmanaged};
use super::{ConfigContext, text};

/// The content of a file, as the rules need it.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct DesiredConfig {
    /// In an order in which each finds what it refers to.
    pub desired: Vec<Desired>,
    /// Their names in errors, in the same order: `schedules["primary"]`.
    pub names: Vec<String>,
    /// Parts of the file that have no effect.
    pub notes: Vec<String>,
    /// Keys that were generated, in case that an integration is new.
    pub generated_keys: BTreeSet<String>,
    /// In an order in which they can be removed: users of an object come before it.
    pub unmanaged: Vec<Unmanaged>,
}

pub(super) struct Reader<'a> {
    pub(super) cx: ConfigContext<'a>,
    /// The fingerprints of the users in the file.
    users: BTreeSet<Arc<str>>,
    pub(super) config: DesiredConfig,
    /// The kinds in the file, and the places of their objects in `read.desired`, by key.
    pub(super) positions: BTreeMap<Kind, BTreeMap<String, Vec<usize>>>,
    /// Of the kinds whose names may repeat, the existing objects that the file has.
    pub(super) matched: BTreeSet<ObjectId>,
    /// Applied after all objects, because they may refer to objects that come later in the file. Each has its path.
    pub(super) deferred: Vec<(String, Desired)>,
    errors: Vec<String>,
    /// Paths of objects that are in the file twice.
    pub(super) duplicates: Vec<String>,
}

impl<'a> Reader<'a> {
    pub(super) fn new(cx: ConfigContext<'a>, file: &file::Configuration) -> Self {
        let mut reader = Self {
            cx,
            users: BTreeSet::new(),
            config: DesiredConfig::default(),
            positions: BTreeMap::new(),
            matched: BTreeSet::new(),
            deferred: Vec::new(),
            errors: Vec::new(),
            duplicates: Vec::new(),
        };
        reader.users = file.users.iter().flatten().map(|user| reader.fingerprint(&user.email)).collect();
        reader
    }

    pub(super) fn finish(mut self, unmanaged: Vec<Unmanaged>) -> Result<DesiredConfig, Vec<String>> {
        for (path, desired) in std::mem::take(&mut self.deferred) {
            self.push(path, desired);
        }
        for path in std::mem::take(&mut self.duplicates) {
            self.report(&path, "duplicate entry; remove one");
        }
        if self.errors.is_empty() { Ok(DesiredConfig { unmanaged, ..self.config }) } else { Err(self.errors) }
    }

    /// The existing user with the address that has this fingerprint.
    pub(super) fn known_user(&self, fingerprint: &str) -> Option<&'a User> {
        self.cx.state.users.with_unique_key(fingerprint).map(|user| &**user)
    }

    /// The address that identifies a user. An existing one stays as it is, even if invalid: older releases accepted it.
    pub(super) fn email<'t>(&self, text: &'t str) -> Result<Cow<'t, str>, AddressError> {
        if self.known_user(&self.cx.keyring.fingerprint(text)).is_some() {
            return Ok(Cow::Borrowed(text.trim()));
        }
        address::email(text).map(Cow::Owned)
    }

    /// The fingerprint of the address that identifies a user, valid or not.
    pub(super) fn fingerprint(&self, email: &str) -> Arc<str> {
        self.cx.keyring.fingerprint(&self.email(email).unwrap_or(Cow::Borrowed(email)))
    }

    /// The fingerprint of the address of a user that exists or is in the file.
    pub(super) fn user_fingerprint(&mut self, path: &str, email: &str) -> Option<Arc<str>> {
        let fingerprint = self.fingerprint(email);
        if self.users.contains(&fingerprint) || self.known_user(&fingerprint).is_some() {
            return Some(fingerprint);
        }
        self.report(
            path,
            format!("no user has the email address `{email}`; use an existing user or add one to `users`"),
        );
        None
    }

    /// Matches an object in the file with one of the existing objects of that name, and returns its index among them. An
    /// index beyond them creates an object. Existing objects are in no useful order, so one that `is_same` is preferred.
    pub(super) fn match_existing<T: ConfigObject>(
        &mut self,
        in_file: &T::File,
        is_same: impl Fn(&T) -> bool,
    ) -> usize {
        let existing = T::table(self.cx.state).with_name(T::NAME(in_file));
        let existing = existing.filter(|object| !object.has_ended(self.cx.now)).enumerate();
        let unmatched = existing.filter(|(_, object)| !self.matched.contains(&object.id().into()));
        if let Some((index, object)) = unmatched.min_by_key(|(_, object)| !is_same(object)) {
            self.matched.insert(object.id().into());
            return index;
        }
        let places = self.positions.get(&T::KIND).and_then(|places| places.get(&T::file_key(self, in_file)));
        places.map_or(0, Vec::len)
    }

    pub(super) fn zone(&mut self, path: &str, name: &str) -> Option<Arc<str>> {
        self.field(path, "time_zone", Some(name), |name| address::time_zone(name).map_err(String::from))
            .map(Into::into)
    }

    pub(super) fn push(&mut self, path: String, desired: Desired) {
        self.config.desired.push(desired);
        self.config.names.push(path);
    }

    pub(super) fn report(&mut self, path: &str, error: impl Display) {
        self.errors.push(format!("{path}: {error}"));
    }

    /// The value, or `None` after adding the error.
    pub(super) fn check<T>(&mut self, path: &str, result: Result<T, String>) -> Option<T> {
        result.map_err(|error| self.report(path, error)).ok()
    }

    /// Parses a field, if the file has it. `None` also after adding the error.
    pub(super) fn field<I, T>(
        &mut self,
        path: &str,
        name: &str,
        given: Option<I>,
        parse: impl FnOnce(I) -> Result<T, String>,
    ) -> Option<T> {
        given.and_then(|it| self.check(&format!("{path}.{name}"), parse(it)))
    }

    pub(super) fn duration(
        &mut self,
        path: &str,
        name: &str,
        given: Option<&file::DurationValue>,
    ) -> Option<Duration> {
        self.field(path, name, given, text::duration)
    }

    /// The given key, or a generated one, and whether it was generated.
    pub(super) fn key(&mut self, path: &str, given: Option<&str>) -> Option<(RoutingKey, bool)> {
        if let Some(given) = given {
            let key = match placeholder_id(given) {
                Some(id) => key_of(self.cx.state, id).ok_or_else(|| {
                    "the key is redacted in this file and unknown to this server; provide the actual key, \
                     or omit it to generate a new one"
                        .to_owned()
                }),
                None => given.trim().parse::<RoutingKey>().map_err(|error| error.to_string()),
            };
            return self.check(&format!("{path}.key"), key).map(|key| (key, false));
        }
        let mut random = [0; 16];
        self.cx.ids.fill(&mut random);
        let key = RoutingKey::from_random(random);
        self.config.generated_keys.insert(key.to_string());
        Some((key, true))
    }
}

/// `schedules["primary"]`
pub(super) fn path_of(kind: Kind, name: &str) -> String {
    format!("{}[\"{}\"]", kind.names().plural, name.trim())
}

/// A list of names.
pub(super) fn names(given: &[String]) -> Vec<Arc<str>> {
    given.iter().map(|name| name.trim().into()).collect()
}

/// Calls `read` with the path of each item of a list.
pub(super) fn each<I, T>(path: &str, list: &[I], mut read: impl FnMut(&str, &I) -> Option<T>) -> Vec<T> {
    let items = list.iter().enumerate();
    items.filter_map(|(n, it)| read(&format!("{path}[{n}]"), it)).collect()
}
