//! Finds keys and integration addresses in any text, and replaces them with placeholders.

use std::borrow::Cow;
use std::ops::Range;

use pd_base::integration::key_from_grafana_oncall;
use pd_base::kind::Kind;

use super::placeholder;
use crate::access::Access;
use crate::event::routing_key::RoutingKey;
use crate::id::{HeartbeatId, IntegrationId, ObjectId, ServiceId};
use crate::query::access::authorization::{Principal, authorize};
use crate::state::State;

const KEY_LEN: usize = 32;
/// The length of a Grafana OnCall key. These keys are shorter than pd's, and migrated alert sources keep using them
/// unchanged.
const SHORT_KEY_LEN: usize = 25;
/// The minimum length at which a truncated key is hidden. A shorter prefix is useless to an attacker, and the end
/// of an ordinary word could match such a prefix by accident.
const TRUNCATED_KEY_LEN_MIN: usize = 12;
/// The maximum length of a match. It applies both to an email address's local part and to a key with its hyphens.
const MATCH_LEN_MAX: usize = 64;
/// Adding this many keys to a [`KeyFilter`] costs about as much as looking up one candidate without it.
const FILTERED_KEYS_PER_LOOKUP: usize = 10;

/// The byte ranges of the secrets found in a text, in order. Each range is paired with the object that owns the
/// secret.
type Matches = Vec<(Range<usize>, Owner)>;

#[derive(Clone, Copy)]
enum Owner {
    Integration(ServiceId, IntegrationId),
    Heartbeat(HeartbeatId),
}

impl Owner {
    fn id(self) -> ObjectId {
        match self {
            Self::Integration(_, id) => id.object_id(),
            Self::Heartbeat(id) => id.object_id(),
        }
    }
}

/// Hides all of the account's keys and integration email addresses in `text`, in every form that pd accepts. The
/// whole text is searched, because monitoring tools also include keys and addresses in event details. Returns
/// `None` if there is nothing to hide.
pub fn hide_keys(state: &State, text: &[u8]) -> Option<Vec<u8>> {
    hide_keys_except(state, text, &|_| false)
}

/// Like [`hide_keys`], but shows the keys of the services that the principal may configure. Whoever has a key can
/// resolve its alerts or ping its heartbeat.
pub fn hide_keys_from(state: &State, principal: Principal, text: &[u8]) -> Option<Vec<u8>> {
    hide_keys_except(state, text, &|owner| {
        let teams = match owner {
            Owner::Integration(service, _) => state.service_teams(service),
            Owner::Heartbeat(id) => state.owners(Kind::Heartbeat, id.object_id()),
        };
        authorize(state, principal, Access::Configure, &teams).is_ok()
    })
}

fn hide_keys_except(state: &State, text: &[u8], is_shown: &dyn Fn(Owner) -> bool) -> Option<Vec<u8>> {
    let hide = |text: &[u8], mut found: Matches| {
        found.retain(|(_, owner)| !is_shown(*owner));
        with_placeholders(text, found)
    };
    // Hide addresses first, because an address may contain a key.
    let without_addresses = hide(text, find_addresses(state, text));
    let text = without_addresses.as_deref().unwrap_or(text);
    let without_whole_keys = hide(text, find_keys(state, text));
    let text = without_whole_keys.as_deref().unwrap_or(text);
    hide(text, find_truncated_keys(state, text)).or(without_whole_keys).or(without_addresses)
}

/// Like [`hide_keys`], but for a string.
pub fn without_keys<'t>(state: &State, text: &'t str) -> Cow<'t, str> {
    hide_keys(state, text.as_bytes())
        .map_or(Cow::Borrowed(text), |hidden| String::from_utf8_lossy(&hidden).into_owned().into())
}

fn with_placeholders(text: &[u8], found: Matches) -> Option<Vec<u8>> {
    if found.is_empty() {
        return None;
    }
    let mut shown = Vec::with_capacity(text.len());
    let mut copied = 0;
    for (range, owner) in found {
        shown.extend_from_slice(&text[copied..range.start]);
        shown.extend_from_slice(placeholder(owner.id()).as_bytes());
        copied = range.end;
    }
    shown.extend_from_slice(&text[copied..]);
    Some(shown)
}

fn find_keys(state: &State, text: &[u8]) -> Matches {
    let mut found = Vec::new();
    let mut at = 0;
    let mut looked_up = 0;
    let mut filter = None;
    // Building the filter reads every key in the account, so it pays off only after this many lookups.
    let lookups_max = (state.routing_keys.len() + state.heartbeat_keys.len()) / FILTERED_KEYS_PER_LOOKUP;
    // The bytes from `at` up to this position can all be part of a key.
    let mut checked_until = 0;
    while at + SHORT_KEY_LEN <= text.len() {
        let unchecked_from = checked_until.max(at);
        checked_until = at + SHORT_KEY_LEN;
        // Search backward for a byte that cannot be part of a key, and continue after it. Most words are too short
        // to be keys, so this usually skips several words in one step.
        let unchecked = &text[unchecked_from..checked_until];
        if let Some(gap) = unchecked.iter().rposition(|byte| !byte.is_ascii_alphanumeric() && *byte != b'-') {
            at = unchecked_from + gap + 1;
            continue;
        }
        looked_up += 1;
        let may_be_key = looked_up <= lookups_max
            || filter.get_or_insert_with(|| KeyFilter::of(state)).may_contain(&text[at..]);
        match may_be_key.then(|| leading_key(state, &text[at..])).flatten() {
            Some((length, owner)) => {
                found.push((at..at + length, owner));
                at += length;
            }
            // Advance by one byte rather than one word, because a key may directly follow an escape such as `\n` or
            // `%2F`.
            None => at += 1,
        }
    }
    found
}

/// Returns the length and owner of the key that `text` starts with. Hyphens are ignored, because Opsgenie's keys
/// contain them.
fn leading_key(state: &State, text: &[u8]) -> Option<(usize, Owner)> {
    let mut key = String::with_capacity(KEY_LEN);
    for (length, byte) in (1..=MATCH_LEN_MAX).zip(text) {
        match byte {
            b'-' if !key.is_empty() => continue,
            _ if byte.is_ascii_alphanumeric() => key.push(char::from(*byte)),
            _ => return None,
        }
        if [SHORT_KEY_LEN, KEY_LEN].contains(&key.len()) {
            let owner_of = |key: &str| key_owner(state, key_from_grafana_oncall(key).parse().ok()?);
            let mut owner = owner_of(&key);
            if owner.is_none() && key.bytes().any(|byte| byte.is_ascii_uppercase()) {
                owner = owner_of(&key.to_ascii_lowercase());
            }
            if owner.is_some() || key.len() == KEY_LEN {
                return owner.map(|owner| (length, owner));
            }
        }
    }
    None
}

/// Finds truncated keys. A long title is truncated with an ellipsis, which can leave most of a key visible.
fn find_truncated_keys(state: &State, text: &[u8]) -> Matches {
    // This rules out an ellipsis much faster than decoding and searching the text.
    if text.is_ascii() {
        return Matches::new();
    }
    let Ok(text) = std::str::from_utf8(text) else { return Matches::new() };
    let truncated_key = |(end, _): (usize, &str)| {
        let word = text.as_bytes()[..end]
            .iter()
            .rev()
            .take(KEY_LEN - 1)
            .take_while(|byte| byte.is_ascii_alphanumeric());
        (TRUNCATED_KEY_LEN_MIN..=word.count()).rev().find_map(|length| {
            let start = &text[end - length..end];
            let key = key_starting_with(state, start)
                .or_else(|| key_starting_with(state, &start.to_ascii_lowercase()))?;
            Some((end - length..end, key_owner(state, key)?))
        })
    };
    text.match_indices('…').filter_map(truncated_key).collect()
}

fn key_starting_with(state: &State, start: &str) -> Option<RoutingKey> {
    // `0` sorts before all other characters of a key.
    let lowest: RoutingKey = format!("{start:0<KEY_LEN$}").parse().ok()?;
    let routing_key = state.routing_keys.range(lowest..).next().map(|(key, _)| *key);
    let heartbeat_key = state.heartbeat_keys.range(lowest..).next().map(|(key, _)| *key);
    routing_key.into_iter().chain(heartbeat_key).find(|key| key.as_str().starts_with(start))
}

fn key_owner(state: &State, key: RoutingKey) -> Option<Owner> {
    let integration = state.routing_keys.get(&key).map(|(service, id)| Owner::Integration(*service, *id));
    integration.or_else(|| state.heartbeat_keys.get(&key).copied().map(Owner::Heartbeat))
}

fn find_addresses(state: &State, text: &[u8]) -> Matches {
    let mut found = Matches::new();
    if state.email_addresses.is_empty() {
        return found;
    }
    // An address cannot overlap the previous `@` or the previous match, so earlier text need not be searched again.
    let mut searched = 0;
    let candidates = text.iter().enumerate().filter(|(_, byte)| matches!(byte, b'@' | b'%'));
    for (at, _) in candidates {
        let domain_at = match text[at..] {
            _ if at < searched => continue,
            [b'@', ..] => at + 1,
            [b'%', b'4', b'0', ..] => at + 3,
            _ => continue,
        };
        let from = searched.max(at.saturating_sub(MATCH_LEN_MAX));
        let from = text[from..at]
            .iter()
            .rposition(|byte| b" \"<>,".contains(byte))
            .map_or(from, |gap| from + gap + 1);
        let address = (from..at).filter(|start| begins_word(&text[..*start])).find_map(|start| {
            let (length, owner) = address_owner(state, &text[start..at], &text[domain_at..])?;
            Some((start..domain_at + length, owner))
        });
        searched = address.as_ref().map_or(domain_at, |(range, _)| range.end);
        found.extend(address);
    }
    found
}

/// Whether a word can begin after `before`, which may end in a JSON or URL escape sequence.
fn begins_word(before: &[u8]) -> bool {
    match before {
        [.., b'\\', _] | [.., b'%', _, _] | [.., b'\\', b'u', _, _, _, _] | [] => true,
        [.., last] => !last.is_ascii_alphanumeric(),
    }
}

/// Returns the length of the domain that `rest` starts with, and the integration that receives email for `name` at
/// that domain. The name is matched like the recipient of an incoming email: it is case-insensitive and may have a
/// `+tag`.
fn address_owner(state: &State, name: &[u8], rest: &[u8]) -> Option<(usize, Owner)> {
    let lower = |text: &[u8]| std::str::from_utf8(text).ok().map(str::to_lowercase);
    let name = lower(name)?.replace("%2b", "+");
    let untagged = name.split_once('+').map(|(untagged, _)| untagged);
    [name.as_str()].into_iter().chain(untagged).find_map(|name| {
        let start = format!("{name}@");
        let all = state.email_addresses.range(start.clone()..);
        let (domain, key) = all
            .map_while(|(address, key)| Some((address.strip_prefix(&start)?, key)))
            .filter(|(domain, _)| rest.get(..domain.len()).and_then(lower).as_deref() == Some(*domain))
            .last()?;
        Some((domain.len(), key_owner(state, *key)?))
    })
}

/// A bitmap that rules out most candidate keys by their first bytes, without a lookup. A long text has a candidate
/// at every position, so looking up all of them would be slow.
struct KeyFilter(Vec<u64>);

impl KeyFilter {
    /// The maximum size of the bitmap, in 64-bit words. With 10,000 keys, about one candidate in seven is a false
    /// positive that must be looked up.
    const WORDS_MAX: usize = 1024;

    fn of(state: &State) -> Self {
        // Every notification builds a filter, so a small account gets a small one.
        let key_count = state.routing_keys.len() + state.heartbeat_keys.len();
        let mut filter = Self(vec![0; key_count.clamp(1, Self::WORDS_MAX)]);
        for key in state.routing_keys.keys().chain(state.heartbeat_keys.keys()) {
            let (word, bit) = filter.bit_position(key.as_str().as_bytes());
            filter.0[word] |= bit;
        }
        filter
    }

    fn may_contain(&self, text: &[u8]) -> bool {
        let (word, bit) = self.bit_position(text);
        self.0[word] & bit != 0
    }

    fn bit_position(&self, text: &[u8]) -> (usize, u64) {
        let first = text.iter().take(MATCH_LEN_MAX).filter(|byte| **byte != b'-').take(8);
        let folded =
            first.fold(0u32, |sum, byte| sum.wrapping_mul(131) ^ u32::from(byte.to_ascii_lowercase()));
        let bit = folded.wrapping_mul(0x9E37_79B9) as usize >> 16;
        (bit / 64 % self.0.len(), 1 << (bit % 64))
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test may fail")]

    use super::*;

    #[test]
    fn routing_and_heartbeat_keys_are_hidden_anywhere_in_text() {
        let key = RoutingKey::from_random([0xa7; 16]);
        let beat = RoutingKey::from_random([0x5c; 16]);
        let id = |text: &str| text.parse::<ObjectId>().unwrap();
        let mut state = State::default();
        let owner = (ServiceId::from(id("PSERV01")), IntegrationId::from(id("PINT001")));
        state.routing_keys.insert(key, owner);
        state.heartbeat_keys.insert(beat, HeartbeatId::from(id("PBEAT01")));
        let without =
            |text: &str| hide_keys(&state, text.as_bytes()).map(|text| String::from_utf8(text).unwrap());
        for (text, shown) in [
            (format!("{key}"), "(hidden PINT001)"),
            (format!(r#"{{"a":"x\n{key}{beat}"}}"#), r#"{"a":"x\n(hidden PINT001)(hidden PBEAT01)"}"#),
            (
                format!("curl https://pd/heartbeat/{beat}/fail"),
                "curl https://pd/heartbeat/(hidden PBEAT01)/fail",
            ),
            (format!("%2F{key}é"), "%2F(hidden PINT001)é"),
            (key.as_str().to_uppercase(), "(hidden PINT001)"),
            (key.as_str()[..31].to_uppercase() + "…", "(hidden PINT001)…"),
            (
                format!("xx {}… {}…", &key.as_str()[..31], &beat.as_str()[..12]),
                "xx (hidden PINT001)… (hidden PBEAT01)…",
            ),
        ] {
            assert_eq!(without(&text).as_deref(), Some(shown));
        }
        let late = "f".repeat(400);
        assert_eq!(without(&format!("{late} {key}")), Some(format!("{late} (hidden PINT001)")));
        for text in [String::new(), "short".to_owned(), "f".repeat(500), key.as_str()[1..].to_owned() + "-0"]
        {
            assert_eq!(without(&text), None, "{text}");
        }
    }

    #[test]
    fn routing_key_and_email_address_are_hidden_in_every_accepted_form() {
        let mut state = State::default();
        for (key, id, address) in [
            ("eb243592faa24ba2a551a1afdf565c88", "PINT001", "shop-3fa9c1@pd.example.org"),
            ("Xq3LmN8pRs2TuV5wYz7AbC9dE0oncall", "PINT002", "xq3lmn8prs2tuv5wyz7abc9de@in.example.org"),
            ("00000000000000000000000000000003", "PINT003", "b@example.org"),
        ] {
            let key = key.parse().unwrap();
            state.routing_keys.insert(key, ("PSERV01".parse().unwrap(), id.parse().unwrap()));
            state.email_addresses.insert(address.to_owned(), key);
        }
        let table = [
            ("GenieKey eb243592-faa2-4ba2-a551-a1afdf565c88.", "GenieKey (hidden PINT001)."),
            ("key--eb24-3592faa24ba2a551a1afdf565c88-x", "key--(hidden PINT001)-x"),
            ("e--------------------b243592faa24ba2a551a1afdf565c88", "(hidden PINT001)"),
            ("/v1/webhook/Xq3LmN8pRs2TuV5wYz7AbC9dE/", "/v1/webhook/(hidden PINT002)/"),
            ("Xq3LmN8pRs2TuV5wYz7AbC9dE@in.example.org", "(hidden PINT002)"),
            ("To: Shop <Shop-3FA9C1@PD.example.org>", "To: Shop <(hidden PINT001)>"),
            (r"é\nshop-3fa9c1+db@pd.example.org…", r"é\n(hidden PINT001)…"),
            ("?to%3Dshop-3fa9c1%2Bdb%40pd.example.org&a", "?to%3D(hidden PINT001)&a"),
            ("b@example.org,b@example.org;@", "(hidden PINT003),(hidden PINT003);@"),
            ("b@example.org eb243592-faa2-4ba2-a551-a1afdf565c88", "(hidden PINT003) (hidden PINT001)"),
        ];
        // An account with many keys looks up the first candidates directly. The long word uses up those lookups, so the
        // keys after it go through the filter.
        for number in 0..100 * FILTERED_KEYS_PER_LOOKUP {
            state
                .heartbeat_keys
                .insert(format!("9{number:031}").parse().unwrap(), "PBEAT01".parse().unwrap());
        }
        for before in [String::new(), "f".repeat(400) + " "] {
            for (text, shown) in table {
                let found = hide_keys(&state, format!("{before}{text}").as_bytes()).unwrap_or_default();
                assert_eq!(String::from_utf8(found).unwrap(), format!("{before}{shown}"));
            }
        }
        for text in ["bob@example.org", "b@example.net", "@", "b@", "eb243592-faa2-4ba2-a551-a1afdf565c89"] {
            assert_eq!(hide_keys(&state, text.as_bytes()), None, "{text}");
        }
    }
}
