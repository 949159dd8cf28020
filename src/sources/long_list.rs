//! Parses a payload in parts if its list of alerts has too many values to parse in one pass.

use serde::de::IgnoredAny;
use serde_json::Value;
use serde_json::value::RawValue;

use crate::events_v2::lenient::{self, VALUES_MAX};

/// The target size of the list items in each part, in bytes. Every JSON value takes at least two bytes, so limiting
/// the size also limits the number of values.
const PART_BYTES: usize = 2 * VALUES_MAX;
/// Maximum total size of the payload's fields other than the list. These fields are copied into every part. Fields
/// beyond the limit are dropped.
const ENVELOPE_BYTES_MAX: usize = 64 << 10;

pub(super) struct LongList<'a> {
    /// The payload without the list.
    envelope: Value,
    path: &'a [&'a str],
    items: Vec<&'a RawValue>,
}

impl<'a> LongList<'a> {
    /// Finds the list at `path`. Returns `None` if the list is missing, or if it has more than `VALUES_MAX` items
    /// and is therefore too long even to parse in parts.
    pub(super) fn find(json: &'a str, path: &'a [&'a str]) -> Option<Self> {
        let Some((name, rest)) = path.split_first() else {
            serde_json::from_str::<Vec<IgnoredAny>>(json).ok().filter(|all| all.len() <= VALUES_MAX)?;
            return Some(Self { envelope: Value::Null, path, items: serde_json::from_str(json).ok()? });
        };
        let mut fields = lenient::raw_fields(json)?;
        let inner = Self::find(fields.remove(*name)?.get(), rest)?;
        let mut remaining = ENVELOPE_BYTES_MAX;
        let others = fields.into_iter().filter_map(|(name, raw)| {
            remaining = remaining.checked_sub(name.len() + raw.get().len())?;
            Some((name, parse(raw)))
        });
        let envelope = others.chain([((*name).to_owned(), inner.envelope)]).collect();
        Some(Self { envelope, path, items: inner.items })
    }

    pub(super) fn items_total(&self) -> usize {
        self.items.len()
    }

    /// Yields copies of the payload, each containing the next batch of items.
    pub(super) fn parts(&self) -> impl Iterator<Item = Value> {
        let mut items = self.items.iter().peekable();
        std::iter::from_fn(move || {
            let mut bytes = items.peek().map(|_| 0)?;
            let part = std::iter::from_fn(|| {
                let item = items.next_if(|_| bytes < PART_BYTES)?;
                bytes += item.get().len() + 1;
                Some(parse(item))
            });
            let mut body = self.envelope.clone();
            *self.path.iter().fold(&mut body, |object, name| &mut object[*name]) = part.collect();
            Some(body)
        })
    }
}

fn parse(raw: &RawValue) -> Value {
    lenient::parse(raw.get().as_bytes(), None).unwrap_or_default()
}
