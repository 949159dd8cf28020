//! Verifies webhook signatures made with a shared secret. Grafana, Sentry and GitHub all send a hex-encoded
//! HMAC-SHA256 of the raw body.

use std::time::Duration;

use aws_lc_rs::hmac::{HMAC_SHA256, Key, verify};
use data_encoding::HEXLOWER_PERMISSIVE;
use http::HeaderMap;
use pd_base::time::Timestamp;

const HEADERS: [&str; 3] = ["x-grafana-alerting-signature", "sentry-hook-signature", "x-hub-signature-256"];
/// The header that carries a timestamp. Grafana can be configured to include this timestamp in the signature.
pub(super) const TIME_HEADER: &str = "X-Grafana-Alerting-Timestamp";
const AGE_MAX: Duration = Duration::from_secs(5 * 60);

/// Verifies the signature of a webhook request.
///
/// # Errors
/// Returns an error if the signature is missing or invalid, or if its timestamp is too far from `now`.
pub fn check(secret: &[u8], headers: &HeaderMap, body: &[u8], now: Timestamp) -> Result<(), &'static str> {
    let header = |name: &str| headers.get(name)?.to_str().ok().map(str::trim);
    let encoded = HEADERS
        .into_iter()
        .find_map(header)
        .ok_or("the request is not signed: configure the secret in the alert source")?;
    let signature =
        HEXLOWER_PERMISSIVE.decode(encoded.trim_start_matches("sha256=").as_bytes()).unwrap_or_default();
    let time = header(TIME_HEADER);
    let signed = [time.map(|time| format!("{time}:")).unwrap_or_default().as_bytes(), body].concat();
    verify(&Key::new(HMAC_SHA256, secret), &signed, &signature)
        .map_err(|_| "invalid signature: the alert source and the integration must use the same secret")?;
    let at =
        time.map(|time| Timestamp::from_millis(i64::from(time.parse::<u32>().unwrap_or_default()) * 1000));
    if at.is_some_and(|at| now.since(at).max(at.since(now)) > AGE_MAX) {
        return Err("the signature timestamp is off by more than 5 minutes: check the alert source's clock");
    }
    Ok(())
}
