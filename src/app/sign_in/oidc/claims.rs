//! Validates an ID token and extracts the user's details from it. Nearly every claim varies between identity
//! providers.

use std::collections::BTreeMap;
use std::time::Duration;

use jsonwebtoken::jwk::Jwk;
use jsonwebtoken::{Algorithm, DecodingKey, Header, Validation};
use pd_api::rest::auth::sha256_hex;
use pd_base::time::Timestamp;
use pd_domain::access::credential::RECENT_SIGN_IN;
use pd_domain::access::sign_in::Identity;
use pd_domain::user::Role;
use serde::Deserialize;
use serde_json::Value;

use super::settings::{GOOGLE, Settings};

const CLOCK_SKEW_MAX: Duration = Duration::from_secs(2 * 60);

/// The claims of an ID token or a userinfo response.
#[derive(Clone, Debug, Deserialize)]
pub(super) struct Claims {
    sub: String,
    iss: Option<String>,
    aud: Option<OneOrMany>,
    azp: Option<String>,
    exp: Option<f64>,
    iat: Option<f64>,
    nbf: Option<f64>,
    auth_time: Option<f64>,
    nonce: Option<String>,
    /// Microsoft Entra's account ID. Unlike `sub`, it is the same for all applications.
    oid: Option<String>,
    hd: Option<String>,
    email: Option<String>,
    /// Whether the provider has verified the email address. Some providers send this boolean as a string.
    email_verified: Option<Value>,
    preferred_username: Option<String>,
    pub(super) name: Option<String>,
    pub(super) zoneinfo: Option<String>,
    /// Claims that the provider left out because they did not fit in the token.
    #[serde(rename = "_claim_names", default)]
    elsewhere: BTreeMap<String, Value>,
    /// All other claims, including the groups claim, whose name is configurable.
    #[serde(flatten)]
    others: BTreeMap<String, Value>,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(untagged)]
enum OneOrMany {
    One(String),
    Many(Vec<String>),
}

impl OneOrMany {
    fn all(&self) -> &[String] {
        match self {
            Self::One(text) => std::slice::from_ref(text),
            Self::Many(texts) => texts,
        }
    }
}

/// Converts a time claim to a timestamp. The value is clamped so that arithmetic and formatting cannot fail on
/// extreme values.
fn time(seconds: f64) -> Timestamp {
    const YEAR_9999: f64 = 253_370_764_800.0;
    Timestamp::from_millis((seconds.clamp(0.0, YEAR_9999) * 1000.0) as i64)
}

/// Decodes the token's header. Fails if the token is encrypted, unsigned, or signed with the client secret.
pub(super) fn header(token: &str) -> Result<Header, String> {
    if token.split('.').count() == 5 {
        return Err(
            "the ID token is encrypted; remove the application's encryption key in your identity provider"
                .to_owned(),
        );
    }
    let header =
        jsonwebtoken::decode_header(token).map_err(|_| "the ID token is malformed or unsigned".to_owned())?;
    if matches!(header.alg, Algorithm::HS256 | Algorithm::HS384 | Algorithm::HS512) {
        return Err("the ID token is signed with the client secret; select a signing key for the \
         application in your identity provider"
            .to_owned());
    }
    Ok(header)
}

impl Claims {
    /// Verifies that the token was signed with one of `keys`, and returns its claims.
    pub(super) fn verified(token: &str, header: &Header, keys: &[Jwk]) -> Result<Self, String> {
        // Leave claim validation to `check`. The library would use the system clock, and its errors omit the
        // offending values.
        let mut validation = Validation::new(header.alg);
        validation.required_spec_claims.clear();
        validation.validate_exp = false;
        validation.validate_nbf = false;
        validation.validate_aud = false;
        let mut candidates =
            keys.iter().filter(|key| header.kid.is_none() || key.common.key_id == header.kid);
        let decode = |key: &Jwk| {
            jsonwebtoken::decode::<Value>(token, &DecodingKey::from_jwk(key).ok()?, &validation).ok()
        };
        let signed = candidates
            .find_map(decode)
            .ok_or("the ID token is not signed by any of the identity provider's keys")?;
        serde_json::from_value(signed.claims).map_err(|error| format!("cannot parse the ID token: {error}"))
    }

    /// Checks that the token was issued by this provider, for this client and this sign-in, and that it is
    /// currently valid.
    pub(super) fn check(&self, settings: &Settings, nonce: &str, now: Timestamp) -> Result<(), String> {
        let issuer = self.iss.as_deref().unwrap_or_default();
        let client_id = &settings.client_id;
        if issuer != settings.issuer && !(settings.issuer == GOOGLE && format!("https://{issuer}") == GOOGLE)
        {
            return Err(format!(
                "the ID token was issued by `{issuer}`, but `issuer` in [oidc] is `{}`",
                settings.issuer
            ));
        }
        let audience = self.aud.as_ref().map_or(&[][..], OneOrMany::all);
        // OpenID Connect Core 3.1.3.7: with several audiences, `azp` must say that the token was issued to us.
        let is_issued_to_us = match &self.azp {
            Some(party) => party == client_id,
            None => audience.iter().all(|audience| audience == client_id),
        };
        if !audience.contains(client_id) || !is_issued_to_us {
            return Err("the ID token's audience does not match `client_id` in [oidc]".to_owned());
        }
        if self.nonce.as_deref() != Some(nonce) {
            return Err("the ID token's nonce does not match this sign-in".to_owned());
        }
        let (start, end) =
            self.iat.zip(self.exp).ok_or("the ID token is missing the `iat` or `exp` claim")?;
        let start = time(start.max(self.nbf.unwrap_or(start)));
        let end = time(end);
        if now.plus(CLOCK_SKEW_MAX) < start || now >= end.plus(CLOCK_SKEW_MAX) {
            let [start, end, now] = [start, end, now].map(Timestamp::to_iso);
            return Err(format!(
                "the ID token is valid from {start} to {end}, but this server's clock shows {now}"
            ));
        }
        match &settings.domain {
            Some(domain) if !self.hd.as_ref().is_some_and(|hd| hd.eq_ignore_ascii_case(domain)) => {
                Err(format!("this account does not belong to {domain}"))
            }
            _ if self.sub.is_empty() => Err("the ID token has no `sub` claim".to_owned()),
            _ => Ok(()),
        }
    }

    /// Returns when the user last entered their credentials. Google, GitLab and Dex do not report this time, even
    /// if the request includes `max_age`.
    pub(super) fn authenticated_at(&self) -> Option<Timestamp> {
        self.auth_time.map(time)
    }

    /// Checks that the provider has honored `max_age`.
    pub(super) fn check_recent(&self, now: Timestamp) -> Result<(), String> {
        match self.authenticated_at().filter(|at| now.since(*at) >= RECENT_SIGN_IN) {
            Some(at) => Err(format!(
                "the identity provider last authenticated you at {}; sign out there and try again, or use a code",
                at.to_iso()
            )),
            None => Ok(()),
        }
    }

    /// Whether `email_verified` is needed but missing. Okta includes `email` in the ID token, but `email_verified`
    /// only in the userinfo response.
    pub(super) fn lacks_email_verified(&self, settings: &Settings) -> bool {
        self.email_verified.is_none() && !settings.trust_email
    }

    /// Whether required claims are missing and must be fetched from the userinfo endpoint. The authorization code
    /// flow allows a provider to leave them out of the ID token.
    pub(super) fn needs_user_info(&self, settings: &Settings) -> bool {
        self.email.is_none() || (!settings.roles.is_empty() && self.lacks_groups(settings))
    }

    /// Whether groups are mapped, but the claims neither list them nor say that there are too many.
    pub(super) fn lacks_groups(&self, settings: &Settings) -> bool {
        settings.uses_groups()
            && self.groups(settings).is_none()
            && !self.elsewhere.contains_key(&settings.groups_claim)
    }

    /// Fills in missing claims from the userinfo response.
    pub(super) fn complete(&mut self, user_info: Self) -> Result<(), String> {
        if user_info.sub != self.sub {
            return Err("the userinfo response is for a different account than the ID token".to_owned());
        }
        if self.email.is_none() {
            self.email = user_info.email;
            self.email_verified = user_info.email_verified;
        } else if self.email_verified.is_none() && user_info.email == self.email {
            self.email_verified = user_info.email_verified;
        }
        self.preferred_username = self.preferred_username.take().or(user_info.preferred_username);
        self.name = self.name.take().or(user_info.name);
        self.zoneinfo = self.zoneinfo.take().or(user_info.zoneinfo);
        for (name, value) in user_info.others {
            self.others.entry(name).or_insert(value);
        }
        Ok(())
    }

    pub(super) fn identity(&self, settings: &Settings) -> Identity {
        let ids = [format!("sub {}", self.sub)]
            .into_iter()
            .chain(self.oid.as_ref().map(|oid| format!("oid {oid}")));
        Identity {
            issuer: settings.issuer.as_str().into(),
            ids: ids.map(|id| sha256_hex(&id).into()).collect(),
        }
    }

    /// Returns the email address if the provider has verified it, or if `trust_email` is set.
    pub(super) fn trusted_email(&self, settings: &Settings) -> Option<&str> {
        if settings.trust_email {
            return self.email.as_deref().or(self.preferred_username.as_deref());
        }
        self.email.as_deref().filter(|_| {
            self.email_verified.as_ref().is_some_and(|verified| *verified == true || *verified == "true")
        })
    }

    /// Maps the user's groups to a role. Returns `None` if no roles are configured, or if the groups are unknown
    /// because there were too many to fit in the token.
    pub(super) fn role(&self, settings: &Settings) -> Result<Option<Role>, String> {
        let groups = self.groups(settings);
        if settings.roles.is_empty()
            || (groups.is_none() && self.elsewhere.contains_key(&settings.groups_claim))
        {
            return Ok(None);
        }
        // Treat a missing claim as no groups, because providers omit the claim when it is empty.
        let role = settings.role_of(groups.as_ref().map_or(&[], OneOrMany::all));
        role.map(Some).ok_or_else(|| {
            format!(
                "this account's `{}` claim contains none of the groups in [oidc.roles]",
                settings.groups_claim
            )
        })
    }

    /// Returns all of the user's groups, or `None` if the claim is missing or truncated. A missing claim does not
    /// count as empty here, because one mistake at the provider would then remove everyone from their teams.
    pub(super) fn all_groups(&self, settings: &Settings) -> Option<Vec<String>> {
        if self.elsewhere.contains_key(&settings.groups_claim) {
            return None;
        }
        Some(self.groups(settings)?.all().to_vec())
    }

    /// Looks up the groups claim by its full name, or else as a dotted path such as `realm_access.roles`.
    fn groups(&self, settings: &Settings) -> Option<OneOrMany> {
        let mut path = settings.groups_claim.split('.');
        let nested = self
            .others
            .get(path.next()?)
            .and_then(|first| path.try_fold(first, |value, name| value.get(name)));
        OneOrMany::deserialize(self.others.get(&settings.groups_claim).or(nested)?).ok()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use serde_json::json;

    use super::*;

    fn claim() -> impl Strategy<Value = (&'static str, Value)> {
        let times = prop::sample::select(vec!["exp", "iat", "nbf", "auth_time"]);
        let others = prop::sample::select(vec![
            "aud",
            "azp",
            "nonce",
            "email",
            "email_verified",
            "groups",
            "_claim_names",
        ]);
        let values = prop::sample::select(vec![
            json!(null),
            json!(true),
            json!(""),
            json!("pd"),
            json!("ops"),
            json!([]),
            json!(["pd", "other"]),
            json!([1]),
            json!({"groups": "elsewhere"}),
        ]);
        prop_oneof![(times, any::<f64>().prop_map(Value::from)), (others, values)]
    }

    proptest! {
        #[test]
        fn arbitrary_claims_never_panic_or_bypass_validation(changes in prop::collection::vec(claim(), 0..5)) {
            let settings = Settings {
                issuer: "https://id.example".to_owned(),
                client_id: "pd".to_owned(),
                client_secret_file: None,
                name: "Work".to_owned(),
                scopes: Vec::new(),
                groups_claim: "groups".to_owned(),
                trust_email: false,
                domain: None,
                roles: vec![("ops".to_owned(), Role::User)],
                teams: Vec::new(),
            };
            let mut token = json!({"sub": "1", "iss": settings.issuer, "aud": "pd", "nonce": "n", "iat": 1000, "exp": 2000});
            for (name, value) in changes {
                token[name] = value;
            }
            let Ok(claims) = serde_json::from_value::<Claims>(token.clone()) else { return Ok(()) };
            let now = Timestamp::from_millis(1_500_000);
            if claims.check(&settings, "n", now).is_ok() {
                prop_assert!(token["nonce"] == "n" && (token["aud"] == "pd" || token["azp"] == "pd"), "{token}");
            }
            prop_assert!(claims.check_recent(now).is_ok() || token["auth_time"].is_number());
            prop_assert!(claims.trusted_email(&settings).is_none() || token["email_verified"] == true);
            prop_assert!(claims.role(&settings) != Ok(Some(Role::User)) || token["groups"] == "ops");
        }
    }
}
