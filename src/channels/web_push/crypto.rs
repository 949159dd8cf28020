//! Web Push message encryption (RFC 8291) and VAPID sender authentication (RFC 8292).

use aws_lc_rs::aead::{AES_128_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use aws_lc_rs::agreement::{self, ECDH_P256, PrivateKey, UnparsedPublicKey};
use aws_lc_rs::rand::{SecureRandom as _, SystemRandom};
use aws_lc_rs::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::Value;

const RECORD_BYTES: u32 = 4096;
/// The delimiter that ends the plaintext of the last record.
const LAST_RECORD_DELIMITER: u8 = 2;

/// The keys that a browser provides with its subscription.
pub(super) struct ReceiverKeys {
    pub(super) public: [u8; 65],
    pub(super) auth: [u8; 16],
}

/// Encrypts a payload. Returns `None` if the receiver's key is not a point on the curve.
pub(super) fn encrypt(text: &[u8], to: &ReceiverKeys) -> Option<Vec<u8>> {
    let mut salt = [0; 16];
    SystemRandom::new().fill(&mut salt).ok()?;
    encrypt_with(text, to, &PrivateKey::generate(&ECDH_P256).ok()?, salt)
}

fn encrypt_with(text: &[u8], to: &ReceiverKeys, private_key: &PrivateKey, salt: [u8; 16]) -> Option<Vec<u8>> {
    let public = private_key.compute_public_key().ok()?;
    let info = [b"WebPush: info\0", &to.public[..], public.as_ref()].concat();
    let peer = UnparsedPublicKey::new(&ECDH_P256, to.public);
    let material: [u8; 32] =
        agreement::agree(private_key, peer, (), |shared| Ok(derive(&to.auth, shared, &info))).ok()?;
    let key: [u8; 16] = derive(&salt, &material, b"Content-Encoding: aes128gcm\0");
    let nonce = Nonce::assume_unique_for_key(derive(&salt, &material, b"Content-Encoding: nonce\0"));
    let mut record = [text, &[LAST_RECORD_DELIMITER]].concat();
    let cipher = LessSafeKey::new(UnboundKey::new(&AES_128_GCM, &key).ok()?);
    cipher.seal_in_place_append_tag(nonce, Aad::empty(), &mut record).ok()?;
    Some([&salt[..], &RECORD_BYTES.to_be_bytes(), &[65], public.as_ref(), &record].concat())
}

/// HKDF with SHA-256, limited to one block of output.
fn derive<const LENGTH: usize>(salt: &[u8], secret: &[u8], info: &[u8]) -> [u8; LENGTH] {
    use aws_lc_rs::hmac::{HMAC_SHA256, Key, sign};
    let extracted = sign(&Key::new(HMAC_SHA256, salt), secret);
    let block = sign(&Key::new(HMAC_SHA256, extracted.as_ref()), &[info, &[1]].concat());
    std::array::from_fn(|index| block.as_ref()[index])
}

/// Derives the public key from the installation's private key. Browsers use the public key to subscribe. Both keys
/// are encoded as URL-safe base64.
pub fn public_key(private: &str) -> Option<String> {
    let private = PrivateKey::from_private_key(&ECDH_P256, &URL_SAFE_NO_PAD.decode(private).ok()?).ok()?;
    Some(URL_SAFE_NO_PAD.encode(private.compute_public_key().ok()?))
}

/// Returns the value of the VAPID `Authorization` header.
pub(super) fn authorization(private: &str, claims: &Value) -> Option<String> {
    let public = public_key(private)?;
    let [private_bytes, public_bytes] = [private, &public].map(|key| URL_SAFE_NO_PAD.decode(key).ok());
    let algorithm = &ECDSA_P256_SHA256_FIXED_SIGNING;
    let pair =
        EcdsaKeyPair::from_private_key_and_public_key(algorithm, &private_bytes?, &public_bytes?).ok()?;
    let signed = [r#"{"typ":"JWT","alg":"ES256"}"#, &claims.to_string()]
        .map(|part| URL_SAFE_NO_PAD.encode(part))
        .join(".");
    let signature = URL_SAFE_NO_PAD.encode(pair.sign(&SystemRandom::new(), signed.as_bytes()).ok()?);
    Some(format!("vapid t={signed}.{signature}, k={public}"))
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "a test")]
mod tests {
    use super::*;

    #[test]
    fn encryption_matches_rfc_8291_example() {
        fn bytes<const LENGTH: usize>(text: &str) -> [u8; LENGTH] {
            URL_SAFE_NO_PAD.decode(text).unwrap().try_into().unwrap()
        }
        let to = ReceiverKeys {
            public: bytes(
                "BCVxsr7N_eNgVRqvHtD0zTZsEc6-VV-JvLexhqUzORcxaOzi6-AYWXvTBHm4bjyPjs7Vd8pZGH6SRpkNtoIAiw4",
            ),
            auth: bytes("BTBZMqHH6r4Tts7J_aSIgg"),
        };
        let key_bytes = bytes::<32>("yfWPiYE-n46HLnH0KqZOF1fJJU3MYrct3AELtAQ-oRw");
        let private_key = PrivateKey::from_private_key(&ECDH_P256, &key_bytes).unwrap();
        let salt = bytes("DGv6ra1nlYgDCS1FRnbzlw");
        let body =
            encrypt_with(b"When I grow up, I want to be a watermelon", &to, &private_key, salt).unwrap();
        assert_eq!(
            URL_SAFE_NO_PAD.encode(body),
            "DGv6ra1nlYgDCS1FRnbzlwAAEABBBP4z9KsN6nGRTbVYI_c7VJSPQTBtkgcy27mlmlMoZIIgDll6e3vCYLocInmYWAmS6TlzAC8wEqKK6PBru3jl7A_\
             yl95bQpu6cVPTpK4Mqgkf1CXztLVBSt2Ks3oZwbuwXPXLWyouBWLVWGNWQexSgSxsj_Qulcy4a-fN"
        );
    }
}
