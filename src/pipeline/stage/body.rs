//! The body of a stage's entry, which stores cursors and facts atomically.

use std::collections::BTreeSet;
use std::str::FromStr;

use bytes::Bytes;
use pd_base::fields::is_default;
use pd_store::journal::{Entry, JournalName, Seq};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use uuid::Uuid;

use super::Error;

/// Format version of the entries that this release writes. The body is JSON: `{"cursors":[…],"facts":[…]}`.
pub const FORMAT: u16 = 1;

const TYPICAL_FACT_BYTES: usize = 256;

/// How far a source has been consumed.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Cursor {
    /// The next entry to consume.
    pub next: Seq,
    /// Number of inputs in the `next` entry that have already been consumed.
    #[serde(default, skip_serializing_if = "is_default")]
    pub skip: u32,
    /// ID of the entry before `next`, used to detect a store that was restored from a backup. The ID is nil at slot
    /// 0, or if the entry was lost and recovery continued without it.
    pub previous: Uuid,
    /// Later inputs that were consumed ahead of a backlog, as pairs of slot and index within the entry. Used only
    /// from storage format 7 onward, because an older release would ignore this field and consume those inputs
    /// again.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub ahead: BTreeSet<(Seq, u32)>,
}

impl Cursor {
    /// Creates a cursor at the start of an entry.
    pub fn at(next: Seq, previous: Uuid) -> Self {
        Self { next, skip: 0, previous, ahead: BTreeSet::new() }
    }

    pub fn has_consumed(&self, seq: Seq, index: u32) -> bool {
        (seq, index) < (self.next, self.skip) || self.ahead.contains(&(seq, index))
    }
}

impl Default for Cursor {
    fn default() -> Self {
        Self::at(Seq::FIRST, Uuid::nil())
    }
}

#[derive(Debug, Serialize, Deserialize)]
pub struct Body<F> {
    /// The cursors that moved.
    pub cursors: Vec<(JournalName, Cursor)>,
    /// The journals that are no longer consumed.
    #[serde(default = "Vec::new", skip_serializing_if = "Vec::is_empty")]
    pub dropped: Vec<JournalName>,
    pub facts: Vec<F>,
}

impl<F: Serialize> Body<F> {
    pub fn encode(&self) -> Bytes {
        let mut bytes = Vec::with_capacity((self.facts.len() + 1) * TYPICAL_FACT_BYTES);
        serde_json::to_writer(&mut bytes, self).expect("facts have string keys and no failing serializers");
        Bytes::from(bytes)
    }
}

/// Parses an entry's facts in order, returning `None` for each fact that `filter` skips. A fact is skipped only if
/// its name is known, so that a fact from a newer release never goes unnoticed.
///
/// # Errors
/// Returns an error if this release does not recognize the format or one of the facts.
pub fn filter_facts<F: DeserializeOwned, N: FromStr>(
    log: &JournalName,
    seq: Seq,
    entry: &Entry,
    filter: impl Fn(N) -> bool,
) -> Result<Vec<Option<F>>, Error> {
    let unreadable = |reason: String| Error::Unreadable { log: log.clone(), seq, reason };
    check_format(log, seq, entry)?;
    let raw: Raw<'_> = serde_json::from_slice(&entry.body).map_err(|error| unreadable(error.to_string()))?;
    let read = |fact: &&RawValue| {
        let name = name_of(fact.get()).and_then(|name| name.parse().ok());
        if name.is_some_and(|name| !filter(name)) {
            return Ok(None);
        }
        // Parse from bytes, like `Body::decode`. Parsing from a string would add a second copy of every fact's
        // parser to the binary.
        serde_json::from_slice(fact.get().as_bytes()).map(Some).map_err(|error| unreadable(error.to_string()))
    };
    raw.facts.iter().map(read).collect()
}

#[derive(Deserialize)]
struct Raw<'a> {
    #[serde(borrow)]
    facts: Vec<&'a RawValue>,
}

/// Returns a serialized fact's name, which is the only key of its JSON object.
fn name_of(fact: &str) -> Option<&str> {
    fact.strip_prefix("{\"")?.split_once('"').map(|(name, _)| name)
}

fn check_format(log: &JournalName, seq: Seq, entry: &Entry) -> Result<(), Error> {
    if entry.format == FORMAT {
        return Ok(());
    }
    let reason =
        format!("the entry has format version {}, but this release supports version {FORMAT}", entry.format);
    Err(Error::Unreadable { log: log.clone(), seq, reason })
}

impl<F: DeserializeOwned> Body<F> {
    /// Decodes an entry's body. Fails if this release does not recognize the format or one of the facts.
    pub fn decode(log: &JournalName, seq: Seq, entry: &Entry) -> Result<Self, Error> {
        check_format(log, seq, entry)?;
        serde_json::from_slice(&entry.body).map_err(|error| Error::Unreadable {
            log: log.clone(),
            seq,
            reason: error.to_string(),
        })
    }
}
