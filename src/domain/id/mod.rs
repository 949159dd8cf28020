//! The IDs that clients see. A configuration object's ID is `P` followed by 6 characters. The ID of an incident,
//! alert, log entry or note is `Q` followed by 13 characters. These are PagerDuty's formats, and PagerDuty's CLI
//! accepts no others.
//!
//! Both kinds are derived from counters with a keyed permutation. They are therefore unique without a lookup, do
//! not reveal how many objects exist, and are the same on every replica. A `Q` ID can be decoded back into its
//! incident number, so no index is needed for that lookup.

pub mod long_ids;

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

const ALPHABET: &[u8; 36] = b"0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ";
/// Maximum number of configuration objects over the lifetime of an account (36^6).
const OBJECTS_MAX: u64 = 2_176_782_336;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("`{0}` is not a valid ID: expected P followed by six letters or digits")]
pub struct InvalidId(String);

/// The ID of a configuration object: `P` followed by six characters from `0-9A-Z`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ObjectId([u8; 7]);

impl ObjectId {
    /// Sorts before all other IDs.
    pub const FIRST: Self = Self(*b"P000000");

    pub fn as_str(&self) -> &str {
        std::str::from_utf8(&self.0).expect("made of ASCII only")
    }
}

impl FromStr for ObjectId {
    type Err = InvalidId;

    fn from_str(text: &str) -> Result<Self, InvalidId> {
        let bytes: [u8; 7] = text.as_bytes().try_into().map_err(|_| InvalidId(text.to_owned()))?;
        let valid = bytes[0] == b'P' && bytes[1..].iter().all(|b| ALPHABET.contains(b));
        if valid { Ok(Self(bytes)) } else { Err(InvalidId(text.to_owned())) }
    }
}

impl fmt::Display for ObjectId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl fmt::Debug for ObjectId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl Serialize for ObjectId {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.as_str())
    }
}

impl<'de> Deserialize<'de> for ObjectId {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Text;
        impl de::Visitor<'_> for Text {
            type Value = ObjectId;
            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("an ID such as P1A2B3C")
            }
            fn visit_str<E: de::Error>(self, text: &str) -> Result<ObjectId, E> {
                text.parse().map_err(E::custom)
            }
        }
        deserializer.deserialize_str(Text)
    }
}

macro_rules! object_ids {
    ($($(#[$doc:meta])* $name:ident),+ $(,)?) => {$(
        $(#[$doc])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        #[serde(transparent)]
        pub struct $name(ObjectId);

        impl $name {
            /// Returns the untyped ID, for places that hold objects of any kind.
            pub fn object_id(self) -> ObjectId { self.0 }
            pub fn as_str(&self) -> &str { self.0.as_str() }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result { self.0.fmt(f) }
        }
        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result { self.0.fmt(f) }
        }
        impl From<ObjectId> for $name {
            fn from(id: ObjectId) -> Self { Self(id) }
        }
        impl From<$name> for ObjectId {
            fn from(id: $name) -> Self { id.0 }
        }
        impl FromStr for $name {
            type Err = InvalidId;
            fn from_str(text: &str) -> Result<Self, InvalidId> { text.parse().map(Self) }
        }
    )+};
}

object_ids! {
    UserId,
    ContactMethodId,
    NotificationRuleId,
    ServiceId,
    IntegrationId,
    PolicyId,
    /// A level of an escalation policy.
    EscalationRuleId,
    ScheduleId,
    LayerId,
    OverrideId,
    CalendarId,
    /// A calendar feed with a secret subscription URL.
    FeedId,
    PriorityId,
    TokenId,
    MaintenanceWindowId,
    HeartbeatId,
    TeamId,
    /// A user, a team channel or a subscription, as stored in journals. See [`crate::notification::recipient`].
    RecipientId,
    /// The source of a page: the incident's service, or the recipient if there is no incident. This ID is used to
    /// detect whether a page is the first that a recipient has received from that source in a while.
    PageSourceId,
}

/// An incident's sequential number, starting at 1 and assigned in order of opening.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct IncidentNumber(u64);

impl IncidentNumber {
    pub const fn new(number: u64) -> Self {
        Self(number)
    }

    pub const fn get(self) -> u64 {
        self.0
    }
}

impl fmt::Display for IncidentNumber {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl fmt::Debug for IncidentNumber {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "#{}", self.0)
    }
}

/// For `serde(with)`: journals and snapshots store "no incident" as 0.
pub(crate) mod zero_if_none {
    use serde::{Deserialize as _, Deserializer, Serializer};

    use super::IncidentNumber;

    pub(crate) fn serialize<S: Serializer>(
        number: &Option<IncidentNumber>,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        serializer.serialize_u64(number.map_or(0, IncidentNumber::get))
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<Option<IncidentNumber>, D::Error> {
        u64::deserialize(deserializer).map(|number| (number > 0).then_some(IncidentNumber(number)))
    }
}

/// The entity that a `Q` ID refers to.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum LongId {
    Incident(IncidentNumber),
    /// An incident's alert, by zero-based index.
    Alert(IncidentNumber, u32),
    /// An incident's log entry, by zero-based index. A note has the ID of its log entry.
    LogEntry(IncidentNumber, u32),
}

/// Number of bits for the index of an alert or log entry. The layout allows 2^38 incidents, each with 2^24 alerts
/// and 2^24 log entries.
const INDEX_BITS: u32 = 24;
pub(crate) const NUMBER_BITS: u32 = 38;

/// The key for the ID permutations. It is generated once, when the installation is set up.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(transparent)]
pub struct IdKey([u64; 2]);

impl IdKey {
    pub const fn new(random: [u64; 2]) -> Self {
        Self(random)
    }

    /// Returns the ID of a built-in object that every account has. Built-in objects are numbered downward from the
    /// end of the range. The counter for created objects never gets that high.
    pub fn built_in(self, n: u64) -> ObjectId {
        self.object_id(OBJECTS_MAX - 1 - n)
    }

    /// Returns the ID of a built-in priority, from P1 (`n` = 0) to P5.
    pub fn priority(self, n: u64) -> PriorityId {
        PriorityId::from(self.built_in(10 + n))
    }

    /// Returns the ID of the `n`-th configuration object ever created, counting from 0.
    ///
    /// # Panics
    /// Panics if `n` is 36^6 or greater.
    pub fn object_id(self, n: u64) -> ObjectId {
        assert!(n < OBJECTS_MAX, "an account has at most {OBJECTS_MAX} objects");
        // Cycle walking: permute 32 bits until the result is in range, which takes two steps on average.
        let mut value = n;
        loop {
            value = self.permute(value, 16);
            if value < OBJECTS_MAX {
                break;
            }
        }
        let mut text = [b'P'; 7];
        base36(value, &mut text[1..]);
        ObjectId(text)
    }

    /// Encodes a `Q` ID, ignoring the offsets that are added after a restore. Use [`self::long_ids::LongIds`] to
    /// apply those offsets.
    pub fn encode(self, id: LongId) -> String {
        let (kind, number, index) = match id {
            LongId::Incident(number) => (0, number, 0),
            LongId::Alert(number, index) => (1, number, index),
            LongId::LogEntry(number, index) => (2, number, index),
        };
        let number = number.0 & ((1 << NUMBER_BITS) - 1);
        let index = u64::from(index) & ((1 << INDEX_BITS) - 1);
        let plain = (kind << (NUMBER_BITS + INDEX_BITS)) | (number << INDEX_BITS) | index;
        let mut text = [b'Q'; 14];
        base36(self.permute(plain, 32), &mut text[1..]);
        String::from_utf8(text.to_vec()).expect("made of ASCII only")
    }

    /// Decodes a `Q` ID. Returns `None` if it was not created with this key.
    pub fn decode(self, text: &str) -> Option<LongId> {
        let digits = text.strip_prefix('Q').filter(|d| d.len() == 13)?;
        let value = u64::from_str_radix(digits, 36).ok()?;
        let plain = self.unpermute(value, 32);
        let number = IncidentNumber::new((plain >> INDEX_BITS) & ((1 << NUMBER_BITS) - 1));
        let index = u32::try_from(plain & ((1 << INDEX_BITS) - 1)).ok()?;
        let id = match (plain >> (NUMBER_BITS + INDEX_BITS), index) {
            (0, 0) => LongId::Incident(number),
            (1, index) => LongId::Alert(number, index),
            (2, index) => LongId::LogEntry(number, index),
            _ => return None,
        };
        // Only the canonical spelling is valid. For example, a lowercase ID is rejected.
        (number.0 > 0 && self.encode(id) == text).then_some(id)
    }

    /// A six-round Feistel network over two halves of `half` bits each.
    fn permute(self, value: u64, half: u32) -> u64 {
        let mask = (1u64 << half) - 1;
        let mut left = value >> half;
        let mut right = value & mask;
        for round in 0..6 {
            (left, right) = (right, left ^ (self.round(right, round) & mask));
        }
        (left << half) | right
    }

    fn unpermute(self, value: u64, half: u32) -> u64 {
        let mask = (1u64 << half) - 1;
        let mut left = value >> half;
        let mut right = value & mask;
        for round in (0..6).rev() {
            (left, right) = (right ^ (self.round(left, round) & mask), left);
        }
        (left << half) | right
    }

    fn round(self, value: u64, round: u64) -> u64 {
        // Mix the half block with the round number and the key, using the splitmix64 finalizer.
        let mut x = value ^ self.0[(round & 1) as usize] ^ round.wrapping_mul(0x9E37_79B9_7F4A_7C15);
        x = (x ^ (x >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        x = (x ^ (x >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        x ^ (x >> 31)
    }
}

fn base36(mut value: u64, digits: &mut [u8]) {
    for digit in digits.iter_mut().rev() {
        *digit = ALPHABET[(value % 36) as usize];
        value /= 36;
    }
}

/// The position of an alert within an incident.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct AlertPosition {
    pub number: IncidentNumber,
    /// The alert's index in that incident.
    pub index: u32,
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const KEY: IdKey = IdKey::new([0x0123_4567_89AB_CDEF, 0xFEDC_BA98_7654_3210]);

    #[test]
    fn object_ids_never_collide() {
        let ids: std::collections::BTreeSet<_> = (0..100_000).map(|n| KEY.object_id(n)).collect();
        assert_eq!(ids.len(), 100_000);
        for id in ids.iter().take(100) {
            assert_eq!(id.as_str().parse(), Ok(*id));
        }
    }

    proptest! {
        #[test]
        fn long_ids_round_trip(number in 1u64..1 << NUMBER_BITS, index in 0u32..1 << INDEX_BITS) {
            let number = IncidentNumber::new(number);
            for id in [LongId::Incident(number), LongId::Alert(number, index), LongId::LogEntry(number, index)] {
                let text = KEY.encode(id);
                prop_assert_eq!(text.len(), 14);
                prop_assert_eq!(KEY.decode(&text), Some(id));
            }
        }

        #[test]
        fn only_canonical_ids_are_decoded(text in "Q[0-9A-Za-z]{12,14}|P[0-9A-Z]{6}|[a-z]{14}") {
            if let Some(id) = KEY.decode(&text) {
                prop_assert_eq!(KEY.encode(id), text);
            }
        }
    }
}
