//! Seals the secrets that alert sources use to sign their requests.

use data_encoding::HEXLOWER;
use pd_base::ids::Ids;
use pd_domain::service::SigningSecret;

use super::{Error, Keyring, hex};

const SECRET_BYTES_MAX: usize = 256;

impl Keyring {
    /// Seals a signing secret. Returns `None` if it is empty.
    ///
    /// # Errors
    /// Returns an error if the secret is too long.
    pub fn seal_signing_secret(&self, plain: &str, ids: &dyn Ids) -> Result<Option<SigningSecret>, String> {
        let plain = plain.trim();
        if plain.len() > SECRET_BYTES_MAX {
            return Err(format!("the secret must be at most {SECRET_BYTES_MAX} bytes"));
        }
        let key = self.new_user_key(ids);
        // Hex-encode the secret first. Fingerprints ignore case, so secrets that differ only in case would
        // otherwise look identical.
        let text = self.seal(&key, &hex(plain.as_bytes()), ids).map_err(|error| error.to_string())?;
        Ok((!plain.is_empty()).then_some(SigningSecret { key, text }))
    }

    pub fn open_signing_secret(&self, secret: &SigningSecret) -> Result<Vec<u8>, Error> {
        HEXLOWER.decode(self.open(&secret.key, &secret.text)?.as_bytes()).map_err(|_| Error::Damaged)
    }
}
