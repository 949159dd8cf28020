//! The door's tolerance for encodings, broken JSON and other words, for bodies that are not Events v2.

use pd_base::encoding;
use pd_domain::event::{DedupKey, EventAction, Severity};
use serde_json::Value;

use super::{EVENT_BYTES_MAX, event, flat, json, long, normalize, synonyms};

/// A body with more values is shortened before it is parsed: each takes many times its size in memory.
const VALUES_MAX: usize = 200_000;

/// Parses JSON in any encoding, repaired if need be.
///
/// # Errors
/// It is not JSON.
pub fn parse(body: &[u8], charset: Option<&str>) -> Result<Value, String> {
    let text = encoding::decode(body, charset).text;
    let text = text.trim_matches(|c: char| c.is_whitespace() || c.is_control() || c == '\u{feff}');
    if text.len() > VALUES_MAX && memchr::memchr3_iter(b',', b'[', b'{', text.as_bytes()).count() > VALUES_MAX
    {
        let short = long::cut(text, EVENT_BYTES_MAX / 2).ok_or("it has too many values")?;
        return repaired(&short);
    }
    serde_json::from_str(text).or_else(|_| repaired(text))
}

fn repaired(text: &str) -> Result<Value, String> {
    let (text, _) = json::repair_json(text);
    let text = flat::flatten(&text, flat::NESTED_MAX).unwrap_or(text);
    serde_json::from_str(&text).map_err(|error| format!("JSON parse error: {error}"))
}

pub fn action(word: &str) -> Option<EventAction> {
    synonyms::action(word)?.parse().ok()
}

pub fn severity(word: &str) -> Option<Severity> {
    event::severity(synonyms::severity(word)?)
}

/// The dedup key that an event with this one gets.
pub fn dedup_key(key: &str) -> DedupKey {
    DedupKey::new(normalize::shortened(key.to_owned()))
}

/// The fields of an object that probably say what those of an event do; `null` where there is none.
#[derive(Debug)]
pub struct UsualFields<'a> {
    pub action: &'a Value,
    pub dedup_key: &'a Value,
    pub summary: &'a Value,
    pub source: &'a Value,
    pub severity: &'a Value,
}

impl<'a> UsualFields<'a> {
    pub fn of(object: &'a Value) -> Self {
        let all = object.as_object().into_iter().flatten();
        let plain =
            all.filter(|(_, it)| it.is_number() || it.as_str().is_some_and(|it| !it.trim().is_empty()));
        let fields: Vec<_> = plain.map(|(name, value)| (synonyms::folded(name), value)).collect();
        let find = |names: &[&str]| {
            let named = |name: &&str| {
                fields.iter().find(|(it, _)| it.bytes().eq(name.bytes().filter(|b| *b != b'_')))
            };
            names.iter().find_map(named).map_or(&Value::Null, |(_, value)| *value)
        };
        Self {
            action: find(synonyms::EVENT_ACTION),
            dedup_key: find(synonyms::DEDUP_KEY),
            summary: find(synonyms::SUMMARY),
            source: find(synonyms::SOURCE),
            severity: find(synonyms::SEVERITY),
        }
    }
}
