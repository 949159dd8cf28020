//! Parsers for request fields that several resources share.

use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use pd_base::address;
use pd_base::time::Timestamp;
use pd_domain::user::Urgency;
use pd_wire::rest::incident;
use pd_wire::rest::reference::ReferenceInput;
use strum::VariantArray;

use super::error::Error;

/// Maximum length of a list of references. No object can hold more references than this, so longer lists are
/// rejected before a command is stored.
const REFERENCES_MAX: usize = 10_000;

/// Parses the ID of a reference. `path` identifies the field in error messages.
pub(crate) fn id_of<T: FromStr<Err: std::fmt::Display>>(
    path: &str,
    reference: &ReferenceInput,
) -> Result<T, Error> {
    reference.id.parse().map_err(|error| Error::invalid(format!("{path}.id: {error}")))
}

/// Parses the IDs in a list of references. `path` identifies the list in error messages.
pub(crate) fn ids_of<'a, T: FromStr<Err: std::fmt::Display>>(
    path: &str,
    references: impl Iterator<Item = &'a ReferenceInput>,
) -> Result<Vec<T>, Error> {
    if references.size_hint().0 > REFERENCES_MAX {
        return Err(Error::invalid(format!("{path}: at most {REFERENCES_MAX} are allowed")));
    }
    references.enumerate().map(|(index, reference)| id_of(&format!("{path}[{index}]"), reference)).collect()
}

/// Parses an ID from the URL path. `what` is the kind of object. A malformed ID yields 404, just as an unknown ID
/// does.
pub(crate) fn id_in_path<T: FromStr>(what: &str, id: &str) -> Result<T, Error> {
    id.parse().map_err(|_| Error::unknown_id(what, id))
}

/// Parses an enum variant by name. `path` identifies the field in error messages.
pub(crate) fn variant_of<T: VariantArray + Copy>(
    path: &str,
    text: &str,
    name: impl Fn(T) -> &'static str,
) -> Result<T, Error> {
    T::VARIANTS.iter().copied().find(|variant| name(*variant) == text).ok_or_else(|| {
        let known: Vec<&str> = T::VARIANTS.iter().map(|variant| name(*variant)).collect();
        Error::invalid(format!("{path}: `{text}` is not one of {}", known.join(", ")))
    })
}

pub(crate) fn urgency_of(urgency: incident::Urgency) -> Urgency {
    match urgency {
        incident::Urgency::High => Urgency::High,
        incident::Urgency::Low => Urgency::Low,
    }
}

/// Parses a timeout in seconds. Null and 0 disable the timeout.
pub(crate) fn timeout(seconds: Option<Option<u64>>) -> Option<Option<Duration>> {
    seconds.map(|seconds| seconds.filter(|seconds| *seconds > 0).map(Duration::from_secs))
}

/// Parses a timestamp, assuming UTC if it has no offset. `path` identifies the field in error messages.
pub(crate) fn timestamp(path: &str, text: &str) -> Result<Timestamp, Error> {
    Timestamp::parse(text).ok_or_else(|| invalid_timestamp(path, text))
}

pub(crate) fn invalid_timestamp(path: &str, text: &str) -> Error {
    Error::invalid(format!(
        "{path}: `{text}` is not a valid timestamp; expected ISO 8601 such as 2026-01-05T07:00:00Z"
    ))
}

/// Parses a time zone and returns its IANA name. `path` identifies the field in error messages.
pub(crate) fn time_zone(path: &str, name: &str) -> Result<Arc<str>, Error> {
    let known = address::time_zone(name);
    known.map(Into::into).map_err(|error| Error::invalid(format!("{path}: {error}")))
}

/// Whether `text` contains `query`, ignoring case.
pub(crate) fn contains(text: &str, query: &str) -> bool {
    query.is_empty() || text.to_lowercase().contains(&query.to_lowercase())
}

pub(crate) fn minutes(count: u64) -> Duration {
    Duration::from_secs(count.saturating_mul(60))
}
