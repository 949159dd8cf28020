//! Validation helpers shared by commands. They check that objects exist, and that text and times are within their
//! limits.

use std::fmt::Display;
use std::sync::Arc;

use pd_base::error_text::excerpt;
use pd_base::zone::Zone;

use crate::access::actor::Agent;
use crate::command::Rejection;
use crate::decide::draft::Draft;
use crate::id::{IncidentNumber, ObjectId, UserId};
use crate::incident::Incident;
use crate::object::fold_name;
use crate::state::tables::InState;

pub(super) use crate::object::validation::{Errors, LABEL_MAX, TEXT_MAX};

const OBJECTS_MAX: usize = 100_000;

impl Errors {
    /// Checks that an object exists. `path` is the request field that refers to it.
    pub(super) fn exists<T: InState>(&mut self, draft: &Draft, path: impl Display, id: T::Id) {
        self.unless(T::table(&draft.state).contains_key(&id), || {
            format!("{path}: no {} with ID {}", T::KIND.names().label, Into::<ObjectId>::into(id))
        });
    }

    /// Checks that `name` is valid and unique among objects of this kind. `id` is the object being named, or `None`
    /// for a new one.
    pub(super) fn unique_name<T: InState>(
        &mut self,
        draft: &Draft,
        id: Option<T::Id>,
        name: &str,
        max: usize,
    ) {
        self.required_text("name", name, max);
        let label = T::KIND.names().label;
        let article = if label.starts_with(['a', 'e', 'i', 'o']) { "an" } else { "a" };
        self.unless(T::table(&draft.state).with_name(name).all(|other| Some(other.id()) == id), || {
            format!("Name has already been taken: {article} {label} named `{}` already exists", name.trim())
        });
    }

    /// Checks that the hash of a new secret is well formed and not already in use.
    pub(super) fn new_secret<T: InState>(&mut self, draft: &Draft, sha256: &str) {
        self.unless(sha256.len() == 64 && sha256.bytes().all(|byte| byte.is_ascii_hexdigit()), || {
            "sha256 must be 64 hex digits".to_owned()
        });
        self.unless(T::table(&draft.state).with_unique_key(sha256).is_none(), || {
            format!("this {} already exists: generate a new one", T::KIND.names().singular)
        });
    }

    /// Checks that the limit on objects of this kind has not been reached.
    pub(super) fn below_limit<T: InState>(&mut self, draft: &Draft, max: usize) {
        self.unless(T::table(&draft.state).len() < max, || {
            format!("the limit of {max} {} has been reached: delete some first", T::KIND.names().plural)
        });
    }
}

/// Checks that the limit on users, services or escalation policies has not been reached.
pub(super) fn below_limit<T: InState>(draft: &Draft) -> Result<(), Rejection> {
    let mut errors = Errors::default();
    errors.below_limit::<T>(draft, OBJECTS_MAX);
    errors.into_invalid()
}

pub(super) fn invalid(error: impl Into<String>) -> Rejection {
    Rejection::Invalid { errors: vec![excerpt(&error.into())] }
}

pub(super) fn not_found(what: &str, id: impl Display) -> Rejection {
    Rejection::NotFound { what: what.into(), id: id.to_string().into() }
}

pub(super) fn find<T: InState>(draft: &Draft, id: T::Id) -> Result<Arc<T>, Rejection> {
    let found = T::table(&draft.state).get(&id).cloned();
    found.ok_or_else(|| not_found(T::KIND.names().label, Into::<ObjectId>::into(id)))
}

/// Returns the acting user, for a command that requires one. `what` completes the sentence "only a user can …".
pub(super) fn requester(by: Agent, what: &str) -> Result<UserId, Rejection> {
    let Agent::User(user) = by else {
        let reason = format!("only a user can {what}: use a user token, or identify the user with From");
        return Err(Rejection::NoRequester { reason: reason.into() });
    };
    Ok(user)
}

pub(super) fn incident(draft: &Draft, number: IncidentNumber) -> Result<Arc<Incident>, Rejection> {
    draft.incident(number).cloned().ok_or_else(|| not_found("incident", number))
}

/// Validates a time zone against the bundled database, so that all replicas agree.
pub(super) fn time_zone(zone: &str, errors: &mut Errors) {
    errors.unless(Zone::named(zone).is_some(), || {
        format!("unknown time_zone `{zone}`: use an IANA time zone such as Europe/Berlin")
    });
}

/// Compares names, ignoring case and surrounding whitespace.
pub(super) fn same_name(a: &str, b: &str) -> bool {
    fold_name(a) == fold_name(b)
}

pub(super) fn next_object_id(draft: &Draft) -> Result<ObjectId, Rejection> {
    draft.next_object_ids().next().ok_or_else(|| invalid("this installation has not been set up yet"))
}
