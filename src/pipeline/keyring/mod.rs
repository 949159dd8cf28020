//! The keyring, which uses the installation's key file to seal (encrypt) and open (decrypt) contact data and
//! secrets, and to sign links.
//!
//! The key file holds one random key, from which all other installation keys are derived. Each user's data is
//! sealed with a per-user key, which is itself sealed. Removing a user also removes the per-user key, which makes
//! the user's data unrecoverable.
//!
//! After a rotation, the file also holds the old keys. They can still open existing data, but are never used for
//! sealing.

pub(crate) mod codes;
pub mod endpoint;
mod file;
pub mod links;
pub mod reply_tokens;
mod signing;
pub mod user_tokens;

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use aws_lc_rs::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD_NO_PAD, URL_SAFE_NO_PAD};
use data_encoding::HEXLOWER;
use hmac::{Hmac, KeyInit as _, Mac as _};
use pd_base::ids::Ids;
use pd_base::time::Timestamp;
use pd_domain::object::sealed::{Fingerprinter, Sealed, SealedKey};
use sha2::Sha256;

pub use self::file::{RotationResult, rotate};

const KEY_BYTES: usize = 32;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("cannot use the key file {}: {reason}", path.display())]
    File { path: PathBuf, reason: io::Error },
    #[error("the key file {} does not contain a key: expected 43 base64 characters on the first line", .0.display())]
    Malformed(PathBuf),
    /// A rotation is already in progress, or there is none to finish.
    #[error("{0}")]
    Rotation(&'static str),
    /// The data was sealed with another installation's key, or is corrupt.
    #[error("encrypted with key {sealed}, but this installation's key is {ours}: was the key file replaced?")]
    OtherKey { sealed: String, ours: String },
    #[error("the encrypted data is corrupt")]
    Damaged,
}

pub struct Keyring {
    /// The keys used for sealing and signing.
    current: Keys,
    /// The old keys and the next key, which are only used to open data and verify signatures.
    others: Vec<Keys>,
    fingerprints: [u8; KEY_BYTES],
}

/// The keys that are derived from one key in the key file.
struct Keys {
    id: String,
    wrapping: LessSafeKey,
    /// Every page has a signed link and a reply token, so these two keys are prepared in advance.
    links: MacKey,
    reply_tokens: MacKey,
    codes: [u8; KEY_BYTES],
    peers: [u8; KEY_BYTES],
    /// When this key was replaced by a rotation.
    retired_at: Option<Timestamp>,
}

impl Keys {
    fn new(key: &[u8; KEY_BYTES], retired_at: Option<Timestamp>) -> Self {
        Self {
            id: hex(&mac(key, b"pd key id")[..4]),
            wrapping: cipher(&mac(key, b"pd wrapping key")),
            links: MacKey::new(&mac(key, b"pd link key")),
            reply_tokens: MacKey::new(&mac(key, b"pd answer key")),
            codes: mac(key, b"pd code key"),
            peers: mac(key, b"pd peer key"),
            retired_at,
        }
    }
}

impl std::fmt::Debug for Keyring {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Keyring({})", self.current.id)
    }
}

impl Keyring {
    pub fn new(key: [u8; KEY_BYTES]) -> Self {
        Self {
            current: Keys::new(&key, None),
            others: Vec::new(),
            fingerprints: mac(&key, b"pd fingerprint key"),
        }
    }

    pub fn load(path: &Path) -> Result<Self, Error> {
        Ok(file::KeyFile::read(path)?.keyring())
    }

    /// Durably creates a new key file. Fails if the file already exists.
    pub fn create(path: &Path, ids: &dyn Ids) -> Result<Self, Error> {
        if path.try_exists().map_err(|reason| Error::File { path: path.to_owned(), reason })? {
            let reason = io::ErrorKind::AlreadyExists.into();
            return Err(Error::File { path: path.to_owned(), reason });
        }
        let key_file = file::KeyFile::new(ids);
        key_file.write(path)?;
        Ok(key_file.keyring())
    }

    pub fn new_user_key(&self, ids: &dyn Ids) -> SealedKey {
        let mut key = [0; KEY_BYTES];
        ids.fill(&mut key);
        SealedKey::new(self.envelope(&self.current.wrapping, &key, ids))
    }

    /// Seals a user's data. Fails if the user's key was sealed by another installation.
    pub fn seal(&self, user: &SealedKey, plain: &str, ids: &dyn Ids) -> Result<Sealed, Error> {
        let key = self.user_cipher(user)?;
        Ok(Sealed {
            text: Arc::from(self.envelope(&key, plain.as_bytes(), ids)),
            fingerprint: self.fingerprint(plain),
        })
    }

    /// Opens a user's data. Fails if it was sealed by another installation, or is corrupt.
    pub fn open(&self, user: &SealedKey, sealed: &Sealed) -> Result<String, Error> {
        let key = self.user_cipher(user)?;
        String::from_utf8(unseal(&key, &sealed.text)?).map_err(|_| Error::Damaged)
    }

    /// Seals a message to another server. It opens only with the same `context`.
    pub fn seal_for_peer(&self, context: &str, plain: &[u8], ids: &dyn Ids) -> String {
        self.envelope(&cipher(&mac(&self.current.peers, context.as_bytes())), plain, ids)
    }

    /// Opens a message from another server. Returns `None` unless this installation sealed it.
    pub fn open_from_peer(&self, context: &str, sealed: &str) -> Option<Vec<u8>> {
        let (id, _) = sealed.split_once('.')?;
        let keys = std::iter::once(&self.current).chain(&self.others).find(|keys| keys.id == id)?;
        unseal(&cipher(&mac(&keys.peers, context.as_bytes())), sealed).ok()
    }

    /// Returns a keyed hash of the text, ignoring case and surrounding whitespace.
    pub fn fingerprint(&self, plain: &str) -> Arc<str> {
        let folded = plain.trim().to_lowercase();
        Arc::from(hex(&mac(&self.fingerprints, folded.as_bytes())[..16]))
    }

    /// Returns the private key that identifies this installation to push services, in URL-safe base64. Browser
    /// subscriptions are permanently tied to this key, so a rotation does not change it.
    pub fn push_key(&self) -> String {
        // The byte 0xff never occurs in UTF-8, so no string has the same MAC input as this key. Fingerprints of
        // strings therefore reveal nothing about the key.
        URL_SAFE_NO_PAD.encode(mac(&mac(&self.fingerprints, &[0xff]), b"pd push key"))
    }

    /// Reseals a user's key with the current installation key. Returns `None` if it is already sealed with the
    /// current key.
    pub fn reseal(&self, user: &SealedKey, ids: &dyn Ids) -> Result<Option<SealedKey>, Error> {
        if user.as_str().split_once('.').is_some_and(|(id, _)| id == self.current.id) {
            return Ok(None);
        }
        let key = self.user_key(user)?;
        Ok(Some(SealedKey::new(self.envelope(&self.current.wrapping, &key, ids))))
    }

    fn user_key(&self, user: &SealedKey) -> Result<Vec<u8>, Error> {
        let (id, _) = user.as_str().split_once('.').ok_or(Error::Damaged)?;
        let keys = std::iter::once(&self.current).chain(&self.others).find(|keys| keys.id == id);
        let keys =
            keys.ok_or_else(|| Error::OtherKey { sealed: id.to_owned(), ours: self.current.id.clone() })?;
        unseal(&keys.wrapping, user.as_str())
    }

    fn user_cipher(&self, user: &SealedKey) -> Result<LessSafeKey, Error> {
        let key: [u8; KEY_BYTES] = self.user_key(user)?.try_into().map_err(|_| Error::Damaged)?;
        Ok(cipher(&key))
    }

    fn envelope(&self, key: &LessSafeKey, plain: &[u8], ids: &dyn Ids) -> String {
        let mut nonce = [0; NONCE_LEN];
        ids.fill(&mut nonce);
        let mut text = plain.to_vec();
        key.seal_in_place_append_tag(Nonce::assume_unique_for_key(nonce), Aad::empty(), &mut text)
            .expect("messages are within the cipher's limit");
        format!("{}.{}", self.current.id, STANDARD_NO_PAD.encode([&nonce[..], &text].concat()))
    }
}

impl Fingerprinter for Keyring {
    fn fingerprint(&self, plain: &str) -> Arc<str> {
        Keyring::fingerprint(self, plain)
    }
}

/// Decrypts the output of [`Keyring::envelope`]. The ID before the dot identifies the key that was current when the
/// data was sealed.
fn unseal(key: &LessSafeKey, envelope: &str) -> Result<Vec<u8>, Error> {
    let (_, text) = envelope.split_once('.').ok_or(Error::Damaged)?;
    let bytes = STANDARD_NO_PAD.decode(text).map_err(|_| Error::Damaged)?;
    let (nonce, text) = bytes.split_at_checked(NONCE_LEN).ok_or(Error::Damaged)?;
    let nonce = Nonce::try_assume_unique_for_key(nonce).map_err(|_| Error::Damaged)?;
    let mut text = text.to_vec();
    let plain = key.open_in_place(nonce, Aad::empty(), &mut text).map_err(|_| Error::Damaged)?;
    Ok(plain.to_vec())
}

fn cipher(key: &[u8; KEY_BYTES]) -> LessSafeKey {
    LessSafeKey::new(UnboundKey::new(&AES_256_GCM, key).expect("the key has the cipher's length"))
}

/// An HMAC-SHA256 key that has already been hashed, which is half the work of signing a short message.
struct MacKey(Hmac<Sha256>);

impl MacKey {
    fn new(key: &[u8]) -> Self {
        Self(Hmac::new_from_slice(key).expect("a key of any length will do"))
    }

    fn sign(&self, message: &[u8]) -> [u8; 32] {
        self.0.clone().chain_update(message).finalize().into_bytes().into()
    }
}

fn mac(key: &[u8], message: &[u8]) -> [u8; 32] {
    MacKey::new(key).sign(message)
}

/// Encodes bytes as lowercase hexadecimal.
pub fn hex(bytes: &[u8]) -> String {
    HEXLOWER.encode(bytes)
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "a test")]
mod tests {
    use pd_base::ids::SystemIds;

    use super::*;

    #[test]
    fn data_can_be_decrypted_only_with_matching_user_key() {
        let ring = Keyring::new([7; 32]);
        let ann = ring.new_user_key(&SystemIds);
        let bob = ring.new_user_key(&SystemIds);
        let sealed = ring.seal(&ann, "ann@example.org", &SystemIds).unwrap();
        assert_eq!(ring.open(&ann, &sealed).unwrap(), "ann@example.org");
        assert!(matches!(ring.open(&bob, &sealed), Err(Error::Damaged)));
        assert!(matches!(Keyring::new([8; 32]).open(&ann, &sealed), Err(Error::OtherKey { .. })));
        assert_eq!(sealed.fingerprint, ring.fingerprint(" Ann@Example.org"));
        assert_ne!(sealed.fingerprint, ring.fingerprint("bob@example.org"));
    }
}
