//! The browser side of Web Push. Holds a subscription's keys and decrypts the requests that reach its push service.

use aws_lc_rs::aead::{AES_128_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use aws_lc_rs::agreement::{self, ECDH_P256, PrivateKey, UnparsedPublicKey};
use aws_lc_rs::hmac::{HMAC_SHA256, Key, sign};
use aws_lc_rs::signature::{self, ECDSA_P256_SHA256_FIXED};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::{Value, json};

use super::http::{Request, Server};

const AUTH: [u8; 16] = [7; 16];

pub struct Subscription {
    pub service: Server,
    private: PrivateKey,
}

impl Subscription {
    pub fn start() -> Self {
        Self { service: Server::start(), private: PrivateKey::generate(&ECDH_P256).unwrap() }
    }

    /// Returns the subscription in the format of a browser's `toJSON`.
    pub fn to_json(&self) -> Value {
        let public = URL_SAFE_NO_PAD.encode(self.private.compute_public_key().unwrap());
        json!({"endpoint": self.service.url(), "keys": {"p256dh": public, "auth": URL_SAFE_NO_PAD.encode(AUTH)}})
    }

    /// Verifies that the request was signed with `server_key` for this push service, and returns the decrypted
    /// payload.
    pub fn read(&self, request: &Request, server_key: &str) -> Value {
        let decode = |text: &str| URL_SAFE_NO_PAD.decode(text).unwrap();
        let (token, key) =
            request.header("authorization").strip_prefix("vapid t=").unwrap().split_once(", k=").unwrap();
        let (signed, proof) = token.rsplit_once('.').unwrap();
        assert_eq!((key, request.header("content-encoding")), (server_key, "aes128gcm"));
        signature::UnparsedPublicKey::new(&ECDSA_P256_SHA256_FIXED, decode(key))
            .verify(signed.as_bytes(), &decode(proof))
            .unwrap();
        let claims: Value = serde_json::from_slice(&decode(signed.split_once('.').unwrap().1)).unwrap();
        assert_eq!(claims["aud"], format!("http://{}", self.service.address()));

        let derive = |salt: &[u8], secret: &[u8], info: &[u8]| {
            let extracted = sign(&Key::new(HMAC_SHA256, salt), secret);
            sign(&Key::new(HMAC_SHA256, extracted.as_ref()), &[info, &[1]].concat()).as_ref().to_vec()
        };
        let salt = &request.body[..16];
        let sender = &request.body[21..86];
        let mut record = request.body[86..].to_vec();
        let info = [b"WebPush: info\0", self.private.compute_public_key().unwrap().as_ref(), sender].concat();
        let sender = UnparsedPublicKey::new(&ECDH_P256, sender);
        let material =
            agreement::agree(&self.private, sender, (), |shared| Ok(derive(&AUTH, shared, &info))).unwrap();
        let key =
            UnboundKey::new(&AES_128_GCM, &derive(salt, &material, b"Content-Encoding: aes128gcm\0")[..16])
                .unwrap();
        let nonce =
            Nonce::try_assume_unique_for_key(&derive(salt, &material, b"Content-Encoding: nonce\0")[..12])
                .unwrap();
        let text = LessSafeKey::new(key).open_in_place(nonce, Aad::empty(), &mut record).unwrap();
        serde_json::from_slice(text.strip_suffix(&[2]).unwrap()).unwrap()
    }
}
