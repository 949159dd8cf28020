//! Encrypted text. Facts store contact details and secrets in this form, and decrypting them requires the
//! installation's key file.
//!
//! Sealed text is opaque to this crate. `pd_pipeline::keyring` encrypts (seals) and decrypts (opens) it.

use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

/// Encrypted text and its fingerprint. The fingerprint makes it possible to compare two values without decrypting
/// them.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sealed {
    /// `<key id>.<base64 of nonce and ciphertext>`.
    pub text: Arc<str>,
    /// A keyed hash of the trimmed, case-folded plain text, as 32 hex digits.
    pub fingerprint: Arc<str>,
}

impl fmt::Debug for Sealed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Sealed(…)")
    }
}

/// A per-user key that is sealed with the installation's key. None of the user's data can be decrypted without the
/// per-user key.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct SealedKey(Arc<str>);

impl SealedKey {
    pub fn new(text: impl Into<Arc<str>>) -> Self {
        Self(text.into())
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for SealedKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SealedKey(…)")
    }
}

/// Computes [`Sealed::fingerprint`], so that sealed text can be looked up without decrypting it.
pub trait Fingerprinter: Sync {
    fn fingerprint(&self, plain: &str) -> Arc<str>;
}
