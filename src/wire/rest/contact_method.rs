//! Contact methods: how to reach a user.

use std::fmt;

use pd_base::fields::present;
use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize, de};

use super::envelope::named;
use super::reference::{Reference, headed};

/// A contact method. `type` is either a PagerDuty type, such as `email_contact_method`, or a `pd` extension,
/// such as `webhook_contact_method`. The address of a webhook is its URL.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct ContactMethod {
    #[serde(flatten)]
    pub head: Reference,
    pub label: String,
    pub address: String,
    pub blacklisted: bool,
    /// Whether a provider is configured for this type of contact method. Always true for email, webhook and
    /// console contact methods. Servers other than `pd` may omit this field.
    pub enabled: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub country_code: Option<u16>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub send_short_email: Option<bool>,
    #[serde(flatten)]
    pub health: ContactHealth,
}

/// The delivery status of a contact method or team channel. These fields are `pd` extensions.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct ContactHealth {
    /// True if the owner has not yet confirmed the verification code that was sent to this address.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub unverified: bool,
    /// True if this address receives pages but not sign-in codes. To unblock it, verify it shortly after
    /// signing in.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub sign_in_blocked: bool,
    /// Why the server's configuration does not allow requests to this URL.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub blocked_reason: Option<String>,
    /// Why this address will probably not work, such as a URL that its provider has retired.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub address_warning: Option<String>,
    /// The result of the most recent notification: `sent`, `failed` or `unconfirmed`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_result: Option<String>,
    /// Why the most recent notification failed or is unconfirmed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_failure: Option<String>,
    /// When a provider last accepted a notification for this address, in ISO 8601 format. After a success, further
    /// successes update this at most once an hour, except for test pages.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_sent_at: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_failed_at: Option<String>,
    /// When the owner last replied to a test page that was sent to this address.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub test_answered_at: Option<String>,
    /// When the recipient opted out by texting STOP. The provider blocks messages while this is set.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub opted_out_at: Option<String>,
}

/// The verification code that was sent to a new contact method.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Verification {
    pub code: String,
}

named! { ContactMethod: "contact_method", "contact_methods"; Verification: "verification", "verifications"; }
headed!(ContactMethod);

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct ContactMethodUpdate {
    #[serde(rename = "type", default, skip_serializing_if = "Option::is_none")]
    pub kind: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub label: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub address: Option<String>,
    /// The country calling code, as a number or a numeric string. In an update, 0 removes it.
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "number_or_text")]
    pub country_code: Option<u16>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub send_short_email: Option<bool>,
    /// A secret that authenticates `pd` to the receiver, for example by signing webhook payloads. It is never
    /// returned. A `pd` extension.
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub secret: Option<Option<String>>,
}

impl ContactMethodUpdate {
    /// Builds an update that replaces the address with user input. A new phone number does not inherit the old
    /// number's country code.
    pub fn replacing_address(address: String) -> Self {
        let country_code = (!address.trim_start().starts_with('+')).then_some(0);
        Self { address: Some(address), country_code, ..Self::default() }
    }
}

named! { ContactMethodUpdate: "contact_method", "contact_methods"; }

fn number_or_text<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<u16>, D::Error> {
    struct Code;
    impl<'de> de::Visitor<'de> for Code {
        type Value = Option<u16>;
        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("a country code such as 49")
        }
        fn visit_u64<E: de::Error>(self, code: u64) -> Result<Self::Value, E> {
            u16::try_from(code).map(Some).map_err(|_| E::invalid_value(de::Unexpected::Unsigned(code), &self))
        }
        fn visit_str<E: de::Error>(self, text: &str) -> Result<Self::Value, E> {
            match text.trim().trim_start_matches('+') {
                "" => Ok(None),
                digits => {
                    digits.parse().map(Some).map_err(|_| E::invalid_value(de::Unexpected::Str(text), &self))
                }
            }
        }
        fn visit_none<E: de::Error>(self) -> Result<Self::Value, E> {
            Ok(None)
        }
        fn visit_unit<E: de::Error>(self) -> Result<Self::Value, E> {
            Ok(None)
        }
        fn visit_some<D: Deserializer<'de>>(self, deserializer: D) -> Result<Self::Value, D::Error> {
            deserializer.deserialize_any(self)
        }
    }
    deserializer.deserialize_any(Code)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test may fail")]

    use super::ContactMethodUpdate;

    #[test]
    fn country_code_accepts_number_or_string() {
        for (text, code) in
            [(r#""1""#, Some(1)), ("49", Some(49)), (r#""+44""#, Some(44)), ("null", None), (r#""""#, None)]
        {
            let body = format!(r#"{{"country_code":{text}}}"#);
            assert_eq!(
                serde_json::from_str::<ContactMethodUpdate>(&body).unwrap().country_code,
                code,
                "{text}"
            );
        }
        assert!(serde_json::from_str::<ContactMethodUpdate>(r#"{"country_code":"x"}"#).is_err());
    }
}
