//! Computes webhook signatures the way a receiver would to verify a request.

use hmac::{Hmac, KeyInit as _, Mac as _};
use sha2::Sha256;

/// Computes a webhook signature in PagerDuty's format.
pub(crate) fn signature(secret: &str, body: &[u8]) -> String {
    let mut mac = Hmac::<Sha256>::new_from_slice(secret.as_bytes()).unwrap();
    mac.update(body);
    let hex: String = mac.finalize().into_bytes().iter().map(|byte| format!("{byte:02x}")).collect();
    format!("v1={hex}")
}
