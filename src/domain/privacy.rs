//! Who can see keys and private data, and what others see instead.
//!
//! A hidden value is shown as `(hidden PXXXXXX)`, with the id of the object that it belongs to. Sending that text back
//! leaves the value unchanged.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::OnceLock;

use pd_base::integration::key_of_grafana_oncall;
use pd_base::time::Timestamp;
use url::Url;

use super::access::Access;
use super::id::{HeartbeatId, IntegrationId, ObjectId, UserId};
use super::incidents::oncall::{OnCallQuery, on_call_entries};
use super::incidents::state::State;
use super::schedule::Span;
use super::service::RoutingKey;
use super::user::{ContactMethod, User};

/// Kinds of data that not everybody can see.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PrivateData {
    /// The key of an integration or a heartbeat, or the mail address of an integration: whoever has it can resolve incidents.
    Key,
    /// The address of a webhook or a device, which is often a credential.
    Credential,
    /// A telephone number, or an e-mail address other than the user's main one.
    Contact,
}

/// Relation of a viewer to the owner of the data.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Relation {
    SameUser,
    /// On call together now, in an account that shows such users each other's contact data.
    Colleague,
    Other,
}

/// Whether a viewer with this access can see the data. There are no other conditions.
pub fn is_visible(what: PrivateData, access: Access, relation: Relation) -> bool {
    match what {
        PrivateData::Key => access >= Access::Configure,
        PrivateData::Credential => access >= Access::Administer || relation == Relation::SameUser,
        PrivateData::Contact => access >= Access::Administer || relation != Relation::Other,
    }
}

/// How the address of a contact method is protected; `None`: it is public.
pub(crate) fn contact_privacy(user: &User, method: &ContactMethod) -> Option<PrivateData> {
    // Everybody sees a user's main e-mail address.
    method.channel.spec().privacy.filter(|_| method.address.fingerprint != user.email.fingerprint)
}

/// A user or token that views other users' data.
#[derive(Debug)]
pub struct Viewer<'a> {
    access: Access,
    user: Option<UserId>,
    /// State and time for finding colleagues, if they can see each other's contact data.
    on_call: Option<(&'a State, Timestamp)>,
    colleagues: OnceLock<BTreeSet<UserId>>,
}

impl<'a> Viewer<'a> {
    /// A viewer with this access, as this user. With `on_call`, users who are on call together at that time can see
    /// each other's contact data.
    pub fn new(access: Access, user: Option<UserId>, on_call: Option<(&'a State, Timestamp)>) -> Self {
        Self { access, user, on_call, colleagues: OnceLock::new() }
    }

    /// A viewer without a user, who can only read.
    pub fn anonymous() -> Self {
        Self::new(Access::Observe, None, None)
    }

    /// The address of a contact method as the viewer may see it; `plain` is the unsealed address.
    pub fn address(&self, user: &User, method: &ContactMethod, plain: String) -> String {
        match contact_privacy(user, method) {
            Some(what) if !self.sees(what, user.id) => address_placeholder(method, &plain),
            _ => plain,
        }
    }

    /// The address of an object that subscribes to events, as the viewer may see it.
    pub fn subscriber_address(&self, id: ObjectId, plain: String) -> String {
        let is_visible = is_visible(PrivateData::Key, self.access, Relation::Other);
        if is_visible { plain } else { url_placeholder(&plain, id) }
    }

    fn sees(&self, what: PrivateData, owner: UserId) -> bool {
        let relation = if self.user == Some(owner) { Relation::SameUser } else { Relation::Other };
        // Who is on call is computed only where it makes a difference.
        is_visible(what, self.access, relation)
            || is_visible(what, self.access, Relation::Colleague) && self.colleagues().contains(&owner)
    }

    fn colleagues(&self) -> &BTreeSet<UserId> {
        self.colleagues.get_or_init(|| match (self.user, self.on_call) {
            (Some(user), Some((state, now))) => colleagues(state, user, now),
            _ => BTreeSet::new(),
        })
    }
}

/// Users who are on call by the same escalation policies as this user at this time.
fn colleagues(state: &State, user: UserId, now: Timestamp) -> BTreeSet<UserId> {
    let range = Span { start: now, end: now };
    let wanted =
        |users, policies| OnCallQuery { users, policies, schedules: Vec::new(), range, first_only: false };
    let policies: BTreeSet<_> =
        on_call_entries(state, &wanted(vec![user], Vec::new())).into_iter().map(|it| it.policy).collect();
    if policies.is_empty() {
        // An empty list would match all policies.
        return BTreeSet::new();
    }
    let all = on_call_entries(state, &wanted(Vec::new(), policies.into_iter().collect()));
    all.into_iter().map(|it| it.user).collect()
}

/// Shown instead of a value that belongs to the object with this id.
pub fn placeholder(id: ObjectId) -> String {
    format!("{PLACEHOLDER_START}{id})")
}

const PLACEHOLDER_START: &str = "(hidden ";

/// Shown instead of the address of a contact method: the origin of a URL, without the parts that may be credentials.
pub fn address_placeholder(method: &ContactMethod, plain: &str) -> String {
    url_placeholder(plain, method.id.object_id())
}

fn url_placeholder(plain: &str, id: ObjectId) -> String {
    let url = Url::parse(plain.trim()).ok();
    let origin = url.map(|url| url.origin()).filter(url::Origin::is_tuple);
    origin.map_or_else(
        || placeholder(id),
        |origin| format!("{}/{}", origin.ascii_serialization(), placeholder(id)),
    )
}

/// The object whose value a placeholder stands for; `None`: the text is no placeholder.
pub fn placeholder_id(text: &str) -> Option<ObjectId> {
    let (_, id) = text.trim().strip_suffix(')')?.rsplit_once(PLACEHOLDER_START)?;
    id.parse().ok()
}

pub fn key_of(state: &State, id: ObjectId) -> Option<RoutingKey> {
    let integration = state.integration(IntegrationId::from(id));
    let heartbeat = || state.heartbeats.get(&HeartbeatId::from(id)).map(|it| it.key);
    integration.map(|(_, it)| it.routing_key).or_else(heartbeat)
}

const KEY_LEN: usize = 32;
/// Grafana OnCall's keys are shorter, and senders go on using them as they are.
const SHORT_KEY_LEN: usize = 25;
/// Of the part of a mail address before the `@`, and of a key with hyphens in it.
const SPELLING_MAX: usize = 64;
/// Number of texts in one answer that are looked up directly. Only for more is a filter built, which reads every key of
/// the account. Most answers, and the parts of a stream, have few.
const DIRECT_LOOKUPS_MAX: usize = 100;

/// Places in a text, in order, each with the object whose secret is there.
type Found = Vec<(Range<usize>, ObjectId)>;

/// The text with every key of the account and every mail address of an integration hidden, wherever it occurs and in
/// each spelling that is accepted: monitoring sends them in details, too. `None`: it contains none.
pub fn hide_keys(state: &State, text: &[u8]) -> Option<Vec<u8>> {
    // Addresses come first, since one may contain a key.
    let without_addresses = with_placeholders(text, find_addresses(state, text));
    let text = without_addresses.as_deref().unwrap_or(text);
    with_placeholders(text, find_keys(state, text)).or(without_addresses)
}

fn with_placeholders(text: &[u8], found: Found) -> Option<Vec<u8>> {
    if found.is_empty() {
        return None;
    }
    let (mut shown, mut copied) = (Vec::new(), 0);
    for (place, id) in found {
        shown.extend_from_slice(&text[copied..place.start]);
        shown.extend_from_slice(placeholder(id).as_bytes());
        copied = place.end;
    }
    shown.extend_from_slice(&text[copied..]);
    Some(shown)
}

fn find_keys(state: &State, text: &[u8]) -> Found {
    let (mut found, mut at) = (Vec::new(), 0);
    let (mut looked_up, mut sieve) = (0, None);
    while let Some(window) = text.get(at..at + SHORT_KEY_LEN) {
        // Searched from the end: most words are too short, and are skipped in one step.
        if let Some(gap) = window.iter().rposition(|byte| !byte.is_ascii_alphanumeric() && *byte != b'-') {
            at += gap + 1;
            continue;
        }
        looked_up += 1;
        let may_be = looked_up <= DIRECT_LOOKUPS_MAX
            || sieve.get_or_insert_with(|| KeyFilter::of(state)).may_have(window);
        match may_be.then(|| leading_key(state, &text[at..])).flatten() {
            Some((length, id)) => {
                found.push((at..at + length, id));
                at += length;
            }
            // A key may follow `\n` or `%2F` without a gap.
            None => at += 1,
        }
    }
    found
}

/// The length and the owner of the key that this text begins with. Hyphens in it do not count: Opsgenie's have some.
fn leading_key(state: &State, text: &[u8]) -> Option<(usize, ObjectId)> {
    let mut key = String::with_capacity(KEY_LEN);
    for (length, byte) in (1..=SPELLING_MAX).zip(text) {
        match byte {
            b'-' if !key.is_empty() => continue,
            _ if byte.is_ascii_alphanumeric() => key.push(char::from(*byte)),
            _ => return None,
        }
        if [SHORT_KEY_LEN, KEY_LEN].contains(&key.len()) {
            let owner = key_owner(state, key_of_grafana_oncall(&key).parse().ok()?);
            if owner.is_some() || key.len() == KEY_LEN {
                return owner.map(|id| (length, id));
            }
        }
    }
    None
}

fn key_owner(state: &State, key: RoutingKey) -> Option<ObjectId> {
    let integration = state.routing_keys.get(&key).map(|(_, integration)| integration.object_id());
    integration.or_else(|| state.heartbeat_keys.get(&key).map(|id| id.object_id()))
}

fn find_addresses(state: &State, text: &[u8]) -> Found {
    let mut found = Found::new();
    if state.mail_addresses.is_empty() {
        return found;
    }
    // What comes before the last sign or address is no part of the next.
    let mut searched = 0;
    for at in 0..text.len() {
        let domain_at = match text[at..] {
            _ if at < searched => continue,
            [b'@', ..] => at + 1,
            [b'%', b'4', b'0', ..] => at + 3,
            _ => continue,
        };
        let from = searched.max(at.saturating_sub(SPELLING_MAX));
        let from = text[from..at]
            .iter()
            .rposition(|byte| b" \"<>,".contains(byte))
            .map_or(from, |gap| from + gap + 1);
        let address = (from..at).filter(|start| begins_word(&text[..*start])).find_map(|start| {
            let (length, id) = address_owner(state, &text[start..at], &text[domain_at..])?;
            Some((start..domain_at + length, id))
        });
        searched = address.as_ref().map_or(domain_at, |(place, _)| place.end);
        found.extend(address);
    }
    found
}

/// Whether a word can begin after this text, which may end in an escape of JSON or of a URL.
fn begins_word(before: &[u8]) -> bool {
    match before {
        [.., b'\\', _] | [.., b'%', _, _] | [.., b'\\', b'u', _, _, _, _] | [] => true,
        [.., last] => !last.is_ascii_alphanumeric(),
    }
}

/// The length of the domain that `rest` begins with, and the integration that gets mail for this name there. Like a
/// mail's recipient, the name may be in any case and have a `+tag`.
fn address_owner(state: &State, name: &[u8], rest: &[u8]) -> Option<(usize, ObjectId)> {
    let lower = |text: &[u8]| std::str::from_utf8(text).ok().map(str::to_lowercase);
    let name = lower(name)?.replace("%2b", "+");
    let untagged = name.split_once('+').map(|(untagged, _)| untagged);
    [name.as_str()].into_iter().chain(untagged).find_map(|name| {
        let start = format!("{name}@");
        let all = state.mail_addresses.range(start.clone()..);
        let (domain, key) = all
            .map_while(|(address, key)| Some((address.strip_prefix(&start)?, key)))
            .filter(|(domain, _)| rest.get(..domain.len()).and_then(lower).as_deref() == Some(*domain))
            .last()?;
        Some((domain.len(), key_owner(state, *key)?))
    })
}

/// Rules out most texts that are no keys by their first bytes, because a long text is checked at each position.
struct KeyFilter(Vec<u64>);

impl KeyFilter {
    /// With ten thousand keys, one text in seven still has to be looked up.
    const BITS: usize = 1 << 16;

    fn of(state: &State) -> Self {
        let mut sieve = Self(vec![0; Self::BITS / 64]);
        for key in state.routing_keys.keys().chain(state.heartbeat_keys.keys()) {
            let (word, bit) = Self::place(key.as_str().as_bytes());
            sieve.0[word] |= bit;
        }
        sieve
    }

    fn may_have(&self, text: &[u8]) -> bool {
        let (word, bit) = Self::place(text);
        self.0[word] & bit != 0
    }

    fn place(text: &[u8]) -> (usize, u64) {
        let first = text.iter().filter(|byte| **byte != b'-').take(8);
        let folded = first.fold(0u32, |sum, byte| sum.wrapping_mul(131) ^ u32::from(*byte));
        let bit = folded.wrapping_mul(0x9E37_79B9) as usize >> 16;
        (bit / 64, 1 << (bit % 64))
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test may fail")]

    use super::*;
    use Access::{Administer, Configure, Observe, Respond};
    use Relation::{Colleague, Other, SameUser};

    #[test]
    fn who_sees_what() {
        for (what, access, sees) in [
            // The user, a colleague on call, anybody else.
            (PrivateData::Key, Observe, [false, false, false]),
            (PrivateData::Key, Respond, [false, false, false]),
            (PrivateData::Key, Configure, [true, true, true]),
            (PrivateData::Key, Administer, [true, true, true]),
            (PrivateData::Credential, Observe, [true, false, false]),
            (PrivateData::Credential, Respond, [true, false, false]),
            (PrivateData::Credential, Configure, [true, false, false]),
            (PrivateData::Credential, Administer, [true, true, true]),
            (PrivateData::Contact, Observe, [true, true, false]),
            (PrivateData::Contact, Respond, [true, true, false]),
            (PrivateData::Contact, Configure, [true, true, false]),
            (PrivateData::Contact, Administer, [true, true, true]),
        ] {
            let seen = [SameUser, Colleague, Other].map(|relation| is_visible(what, access, relation));
            assert_eq!(seen, sees, "{what:?} {access:?}");
        }
    }

    #[test]
    fn of_a_url_only_where_it_leads_is_shown() {
        let id: ObjectId = "PABC123".parse().unwrap();
        for (plain, shown) in [
            ("https://hooks.example.org/T0/B0/secret", "https://hooks.example.org/(hidden PABC123)"),
            ("https://ann:secret@Example.org:8443?k=secret", "https://example.org:8443/(hidden PABC123)"),
            (r"https:\\example.org\secret", "https://example.org/(hidden PABC123)"),
            ("token:secret", "(hidden PABC123)"),
            ("secret", "(hidden PABC123)"),
        ] {
            assert_eq!(url_placeholder(plain, id), shown);
            assert_eq!(placeholder_id(shown), Some(id), "{shown}");
        }
        for value in ["", "+49 151 1", "https://example.org/(hidden)", "(hidden PABC123) x", "(hidden x)"] {
            assert_eq!(placeholder_id(value), None, "{value}");
        }
    }

    #[test]
    fn keys_are_hidden_wherever_they_stand() {
        let key = RoutingKey::from_random([0xa7; 16]);
        let beat = RoutingKey::from_random([0x5c; 16]);
        let id = |text: &str| text.parse::<ObjectId>().unwrap();
        let mut state = State::default();
        let owner = (
            super::super::id::ServiceId::from(id("PSERV01")),
            super::super::id::IntegrationId::from(id("PINT001")),
        );
        state.routing_keys.insert(key, owner);
        state.heartbeat_keys.insert(beat, super::super::id::HeartbeatId::from(id("PBEAT01")));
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
        ] {
            assert_eq!(without(&text).as_deref(), Some(shown));
        }
        let late = "f".repeat(4 * DIRECT_LOOKUPS_MAX);
        assert_eq!(without(&format!("{late} {key}")), Some(format!("{late} (hidden PINT001)")));
        for text in [String::new(), "short".to_owned(), "f".repeat(500), key.as_str()[1..].to_owned() + "-0"]
        {
            assert_eq!(without(&text), None, "{text}");
        }
    }

    #[test]
    fn every_spelling_that_can_act_is_hidden() {
        let mut state = State::default();
        for (key, id, address) in [
            ("eb243592faa24ba2a551a1afdf565c88", "PINT001", "shop-3fa9c1@pd.example.org"),
            ("Xq3LmN8pRs2TuV5wYz7AbC9dE0oncall", "PINT002", "xq3lmn8prs2tuv5wyz7abc9de@in.example.org"),
            ("00000000000000000000000000000003", "PINT003", "b@example.org"),
        ] {
            let key = key.parse().unwrap();
            state.routing_keys.insert(key, ("PSERV01".parse().unwrap(), id.parse().unwrap()));
            state.mail_addresses.insert(address.to_owned(), key);
        }
        let table = [
            ("GenieKey eb243592-faa2-4ba2-a551-a1afdf565c88.", "GenieKey (hidden PINT001)."),
            ("key--eb24-3592faa24ba2a551a1afdf565c88-x", "key--(hidden PINT001)-x"),
            ("/v1/webhook/Xq3LmN8pRs2TuV5wYz7AbC9dE/", "/v1/webhook/(hidden PINT002)/"),
            ("Xq3LmN8pRs2TuV5wYz7AbC9dE@in.example.org", "(hidden PINT002)"),
            ("To: Shop <Shop-3FA9C1@PD.example.org>", "To: Shop <(hidden PINT001)>"),
            (r"é\nshop-3fa9c1+db@pd.example.org…", r"é\n(hidden PINT001)…"),
            ("?to%3Dshop-3fa9c1%2Bdb%40pd.example.org&a", "?to%3D(hidden PINT001)&a"),
            ("b@example.org,b@example.org;@", "(hidden PINT003),(hidden PINT003);@"),
            ("b@example.org eb243592-faa2-4ba2-a551-a1afdf565c88", "(hidden PINT003) (hidden PINT001)"),
        ];
        // After the long word, keys have to pass the filter.
        for before in [String::new(), "f".repeat(4 * DIRECT_LOOKUPS_MAX) + " "] {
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
