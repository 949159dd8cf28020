//! Explains why a server's certificate was rejected, and what to do about it.

use std::error::Error;
use std::io;
use std::net::IpAddr;

use pd_base::platform::TRUST_CERTIFICATE_HINT;
use pd_base::time::Timestamp;
use rustls::CertificateError;

#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct CertificateProblem {
    pub(super) reason: String,
    pub(super) remedy: String,
}

/// Returns the certificate problem that caused a connection to `host` to fail, or `None` if the cause was something
/// else.
pub(super) fn diagnose(error: &(dyn Error + 'static), host: &str) -> Option<CertificateProblem> {
    let mut causes = std::iter::successors(Some(error), |error| (*error).source());
    let rustls::Error::InvalidCertificate(certificate_error) = causes.find_map(tls_error)? else {
        return None;
    };
    Some(explain(certificate_error, host))
}

/// Whether the server responded to the TLS handshake with a different protocol, such as plain HTTP.
pub(super) fn is_not_tls(error: &(dyn Error + 'static)) -> bool {
    let mut causes = std::iter::successors(Some(error), |error| (*error).source());
    matches!(
        causes.find_map(tls_error),
        Some(rustls::Error::InvalidMessage(rustls::InvalidMessage::InvalidContentType))
    )
}

/// Finds the TLS error in `error`. I/O errors are unwrapped explicitly, because they do not expose a wrapped TLS
/// error as their `source`.
fn tls_error<'e>(error: &'e (dyn Error + 'static)) -> Option<&'e rustls::Error> {
    let nested = || tls_error(error.downcast_ref::<io::Error>()?.get_ref()?);
    error.downcast_ref().or_else(nested)
}

fn explain(certificate_error: &CertificateError, host: &str) -> CertificateProblem {
    let kind = if host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok() { "IP" } else { "DNS" };
    let san_option = format!("`-addext subjectAltName={kind}:{}`", host.trim_matches(['[', ']']));
    let trust = TRUST_CERTIFICATE_HINT;
    let format_time = |seconds: u64| {
        let millis = i64::try_from(seconds).unwrap_or(i64::MAX).saturating_mul(1000);
        Timestamp::from_millis(millis).to_iso()
    };
    let renew = || "install a new certificate on the server and send it SIGHUP to reload".to_owned();
    let clock = || "wait until it becomes valid, or fix this machine's clock".to_owned();
    let (reason, remedy) = match certificate_error {
        CertificateError::UnknownIssuer | CertificateError::BadSignature => (
            "the certificate is self-signed or issued by an unknown CA".to_owned(),
            format!(
                "if you trust the certificate, {trust}; if a private CA issued it, use the CA certificate \
                 instead"
            ),
        ),
        CertificateError::NotValidForNameContext { presented, .. } => {
            // Each name is formatted like `DnsName("example.org")`.
            let names: Vec<&str> =
                presented.iter().map(|name| name.split('"').nth(1).unwrap_or(name)).collect();
            let names = if names.is_empty() { "no hostnames".to_owned() } else { names.join(", ") };
            (
                format!("the certificate is valid for {names}, not {host}"),
                format!("use a hostname listed in the certificate, or issue a new one with {san_option}"),
            )
        }
        CertificateError::NotValidForName => (
            format!("the certificate is not valid for {host}"),
            format!("use a hostname listed in the certificate, or issue a new one with {san_option}"),
        ),
        CertificateError::ExpiredContext { not_after, .. } => {
            (format!("the certificate expired at {}", format_time(not_after.as_secs())), renew())
        }
        CertificateError::Expired => ("the certificate has expired".to_owned(), renew()),
        CertificateError::NotValidYetContext { not_before, .. } => {
            (format!("the certificate is not valid until {}", format_time(not_before.as_secs())), clock())
        }
        CertificateError::NotValidYet => ("the certificate is not valid yet".to_owned(), clock()),
        CertificateError::Revoked => ("the certificate has been revoked".to_owned(), renew()),
        // `openssl req -x509` creates a CA certificate by default.
        CertificateError::Other(other)
            if other.0.downcast_ref() == Some(&webpki::Error::CaUsedAsEndEntity) =>
        {
            (
                "a self-signed CA certificate cannot be used as a server certificate".to_owned(),
                format!(
                    "issue a new one with `-addext basicConstraints=critical,CA:FALSE` and {san_option}, then \
                     {trust}"
                ),
            )
        }
        other => (
            format!("invalid certificate: {other}"),
            "inspect it with `openssl s_client -connect HOST:PORT`".to_owned(),
        ),
    };
    CertificateProblem { reason, remedy }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use std::time::Duration;

    use rustls::pki_types::{ServerName, UnixTime};

    use super::*;

    #[test]
    fn each_certificate_error_has_reason_and_remedy() {
        let second = |n| UnixTime::since_unix_epoch(Duration::from_secs(n));
        let expected = ServerName::try_from("a.example").unwrap();
        let check = |certificate_error: CertificateError, reason: &str, remedy: &str| {
            let error =
                io::Error::other(io::Error::other(rustls::Error::InvalidCertificate(certificate_error)));
            let found = diagnose(&error, "a.example");
            let found =
                found.map(|problem| (problem.reason.contains(reason), problem.remedy.contains(remedy)));
            assert_eq!(found, Some((true, true)), "{error}");
        };
        check(CertificateError::UnknownIssuer, "self-signed", TRUST_CERTIFICATE_HINT);
        check(CertificateError::BadSignature, "self-signed", TRUST_CERTIFICATE_HINT);
        for (presented, reason) in [
            (vec!["DnsName(\"b.example\")".to_owned()], "is valid for b.example, not a.example"),
            (Vec::new(), "no hostnames"),
        ] {
            let certificate_error =
                CertificateError::NotValidForNameContext { expected: expected.clone(), presented };
            check(certificate_error, reason, "subjectAltName=DNS:a.example");
        }
        let expired = CertificateError::ExpiredContext { time: second(90_000), not_after: second(86_400) };
        check(expired, "expired at 1970-01-02", "SIGHUP");
        let early = CertificateError::NotValidYetContext { time: second(1), not_before: second(86_400) };
        check(early, "not valid until 1970-01-02", "clock");
        let other = diagnose(&io::Error::other("refused"), "a.example");
        assert_eq!(other, None);
    }

    #[test]
    fn name_mismatch_hint_suggests_ip_san_when_host_is_an_ip() {
        let remedy_for = |host: &str| explain(&CertificateError::NotValidForName, host).remedy;
        assert!(remedy_for("127.0.0.1").contains("IP:127.0.0.1`"), "{}", remedy_for("127.0.0.1"));
        assert!(remedy_for("[::1]").contains("IP:::1`"), "{}", remedy_for("[::1]"));
    }
}
