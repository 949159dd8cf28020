//! A Google service account, which requests tokens with a signed assertion (RFC 7523).

use std::path::Path;

use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::signature::{RSA_PKCS1_SHA256, RsaKeyPair};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use pd_base::time::Timestamp;
use rustls_pki_types::PrivatePkcs8KeyDer;
use rustls_pki_types::pem::PemObject;
use serde_json::{Value, json};

use super::OAuthSettings;
use crate::read_secret;

/// The lifetime of an assertion, in seconds. This is the maximum that Google accepts.
const ASSERTION_SECONDS: u16 = 3600;

pub(super) struct ServiceAccount {
    email: String,
    key: RsaKeyPair,
}

impl ServiceAccount {
    pub(super) fn read(key_file: &Path) -> Result<Self, String> {
        Self::parse(&read_secret(key_file)?).ok_or_else(|| {
            format!(
                "{} is not a service account key: expected the JSON file from Google Cloud, with `client_email` \
                 and `private_key`",
                key_file.display()
            )
        })
    }

    fn parse(text: &str) -> Option<Self> {
        let file: Value = serde_json::from_str(text).ok()?;
        let der = PrivatePkcs8KeyDer::from_pem_slice(file["private_key"].as_str()?.as_bytes()).ok()?;
        let key = RsaKeyPair::from_pkcs8(der.secret_pkcs8_der()).ok()?;
        Some(Self { email: file["client_email"].as_str()?.to_owned(), key })
    }

    /// Returns a signed JWT that requests access on behalf of `user`.
    pub(super) fn assertion(
        &self,
        settings: &OAuthSettings,
        user: &str,
        now: Timestamp,
    ) -> Result<String, String> {
        let issued_at = now.as_millis() / 1000;
        let claims = json!({
            "iss": self.email,
            "sub": user,
            "scope": settings.scope,
            "aud": settings.token_url.as_str(),
            "iat": issued_at,
            "exp": issued_at.saturating_add(ASSERTION_SECONDS.into()),
        });
        let header = URL_SAFE_NO_PAD.encode(r#"{"alg":"RS256","typ":"JWT"}"#);
        let signing_input = format!("{header}.{}", URL_SAFE_NO_PAD.encode(claims.to_string()));
        let mut signature = vec![0; self.key.public_modulus_len()];
        self.key
            .sign(&RSA_PKCS1_SHA256, &SystemRandom::new(), signing_input.as_bytes(), &mut signature)
            .map_err(|_| "cannot sign with the service account's key".to_owned())?;
        Ok(format!("{signing_input}.{}", URL_SAFE_NO_PAD.encode(signature)))
    }
}
