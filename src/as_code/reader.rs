//! Converts a configuration file into the desired objects that the domain applies. All errors are reported
//! together, and each one names the object and the field.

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

/// The contents of a configuration file, converted into objects that the domain can apply.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct DesiredConfig {
    /// The desired objects, ordered so that each comes after the objects that it refers to.
    pub desired: Vec<Desired>,
    /// The path of each object for error messages, such as `schedules["primary"]`, in the same order.
    pub names: Vec<String>,
    /// Notes about parts of the file that have no effect.
    pub notes: Vec<String>,
    /// The keys that were generated for integrations and heartbeats that have no key in the file. A generated key
    /// is used only if its object turns out to be new.
    pub generated_keys: BTreeSet<String>,
    /// The existing objects that the file omits, in a safe order for removal: dependents come before the objects
    /// that they use.
    pub unmanaged: Vec<Unmanaged>,
}

pub(super) struct Reader<'a> {
    pub(super) cx: ConfigContext<'a>,
    /// The fingerprints of the email addresses of the users in the file.
    users: BTreeSet<Arc<str>>,
    pub(super) config: DesiredConfig,
    /// For each kind in the file, maps object keys to their indexes in `config.desired`.
    pub(super) positions: BTreeMap<Kind, BTreeMap<String, Vec<usize>>>,
    /// The existing objects that have already been matched to an object in the file. Used only for kinds that allow
    /// duplicate names.
    pub(super) matched: BTreeSet<ObjectId>,
    /// Entries that are applied after all objects, each with its path. They are deferred because they may refer to
    /// objects that come later in the file.
    pub(super) deferred: Vec<(String, Desired)>,
    errors: Vec<String>,
    /// The paths of objects that appear in the file more than once.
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

    /// Returns the existing user whose email address has this fingerprint.
    pub(super) fn known_user(&self, fingerprint: &str) -> Option<&'a User> {
        self.cx.state.users.with_unique_key(fingerprint).map(|user| &**user)
    }

    /// Normalizes the email address that identifies a user. An existing user's address is accepted even if it is
    /// invalid, because older releases allowed such addresses.
    pub(super) fn email<'t>(&self, text: &'t str) -> Result<Cow<'t, str>, AddressError> {
        if self.known_user(&self.cx.keyring.fingerprint(text)).is_some() {
            return Ok(Cow::Borrowed(text.trim()));
        }
        address::email(text).map(Cow::Owned)
    }

    /// Returns the fingerprint of a user's email address, whether or not the address is valid.
    pub(super) fn fingerprint(&self, email: &str) -> Arc<str> {
        self.cx.keyring.fingerprint(&self.email(email).unwrap_or(Cow::Borrowed(email)))
    }

    /// Returns the fingerprint of a user's email address. Reports an error if the user neither exists nor is in the
    /// file.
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

    /// Matches an object in the file to an existing object with the same name, preferring one that satisfies
    /// `is_same`. Position is only a tiebreaker, because existing objects have no meaningful order.
    ///
    /// Returns the index of the match among the existing objects with that name. An index past the end means that a
    /// new object is created.
    pub(super) fn match_existing<T: ConfigObject>(
        &mut self,
        in_file: &T::File,
        is_same: impl Fn(&T) -> bool,
    ) -> usize {
        let existing = T::table(self.cx.state).with_name(T::NAME(in_file));
        let existing = existing.filter(|object| !object.has_ended(self.cx.now)).enumerate();
        // Another team may use the same name.
        let (existing, foreign): (Vec<_>, Vec<_>) =
            existing.partition(|(_, object)| self.cx.includes(T::KIND, object.id().into()));
        let unmatched =
            existing.into_iter().filter(|(_, object)| !self.matched.contains(&object.id().into()));
        if let Some((index, object)) = unmatched.min_by_key(|(_, object)| !is_same(object)) {
            self.matched.insert(object.id().into());
            return index;
        }
        let indexes = self.positions.get(&T::KIND).and_then(|by_key| by_key.get(&T::file_key(self, in_file)));
        foreign.len() + indexes.map_or(0, Vec::len)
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

    /// Returns the value, or reports the error and returns `None`.
    pub(super) fn check<T>(&mut self, path: &str, result: Result<T, String>) -> Option<T> {
        result.map_err(|error| self.report(path, error)).ok()
    }

    /// Parses an optional field. Returns `None` if the field is absent. If it is invalid, reports the error and
    /// returns `None`.
    pub(super) fn field<I, T>(
        &mut self,
        path: &str,
        name: &str,
        input: Option<I>,
        parse: impl FnOnce(I) -> Result<T, String>,
    ) -> Option<T> {
        input.and_then(|value| self.check(&format!("{path}.{name}"), parse(value)))
    }

    pub(super) fn duration(
        &mut self,
        path: &str,
        name: &str,
        input: Option<&file::DurationValue>,
    ) -> Option<Duration> {
        self.field(path, name, input, text::duration)
    }

    /// Returns the key from the file, or generates a key if the file has none. The boolean is true if the key was
    /// generated.
    pub(super) fn key(&mut self, path: &str, input: Option<&str>) -> Option<(RoutingKey, bool)> {
        if let Some(input) = input {
            let key = match placeholder_id(input) {
                Some(id) => key_of(self.cx.state, id).ok_or_else(|| {
                    "the key is redacted in this file and unknown to this server; provide the actual key, \
                     or omit it to generate a new one"
                        .to_owned()
                }),
                None => input.trim().parse::<RoutingKey>().map_err(|error| error.to_string()),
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

/// Returns an object's path for error messages, such as `schedules["primary"]`.
pub(super) fn path_of(kind: Kind, name: &str) -> String {
    format!("{}[\"{}\"]", kind.names().plural, name.trim())
}

/// Trims each name in a list.
pub(super) fn names(input: &[String]) -> Vec<Arc<str>> {
    input.iter().map(|name| name.trim().into()).collect()
}

/// Calls `read` with each item of a list and its path, and collects the results.
pub(super) fn each<I, T>(path: &str, list: &[I], mut read: impl FnMut(&str, &I) -> Option<T>) -> Vec<T> {
    let items = list.iter().enumerate();
    items.filter_map(|(n, item)| read(&format!("{path}[{n}]"), item)).collect()
}
