//! The routing key, which identifies the integration or heartbeat that an event is for.

use std::fmt;
use std::str::FromStr;

use data_encoding::HEXLOWER;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A routing key of 32 letters or digits. Generated keys are lowercase hex. A key only grants permission to send
/// events.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RoutingKey([u8; 32]);

impl RoutingKey {
    /// Creates a key from 16 random bytes.
    pub fn from_random(random: [u8; 16]) -> Self {
        let mut text = [0; 32];
        HEXLOWER.encode_mut(&random, &mut text);
        Self(text)
    }

    pub fn as_str(&self) -> &str {
        std::str::from_utf8(&self.0).expect("made of ASCII only")
    }
}

/// Why a routing key is invalid. The messages match PagerDuty's, because its clients recognize them.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum InvalidRoutingKey {
    #[error("Length of 'routing_key' is incorrect (should be 32 characters)")]
    Length,
    #[error("'routing_key' cannot contain non-alphanumeric characters.")]
    Alphabet,
}

impl FromStr for RoutingKey {
    type Err = InvalidRoutingKey;

    fn from_str(text: &str) -> Result<Self, InvalidRoutingKey> {
        match <[u8; 32]>::try_from(text.as_bytes()) {
            Ok(bytes) if bytes.iter().all(u8::is_ascii_alphanumeric) => Ok(Self(bytes)),
            _ if text.chars().count() == 32 => Err(InvalidRoutingKey::Alphabet),
            _ => Err(InvalidRoutingKey::Length),
        }
    }
}

impl fmt::Display for RoutingKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl fmt::Debug for RoutingKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "RoutingKey({}…)", &self.as_str()[..4])
    }
}

impl Serialize for RoutingKey {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.as_str())
    }
}

impl<'de> Deserialize<'de> for RoutingKey {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = std::borrow::Cow::<'de, str>::deserialize(deserializer)?;
        text.parse().map_err(serde::de::Error::custom)
    }
}
