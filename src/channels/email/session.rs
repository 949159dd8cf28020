//! Sends one email to one relay, and reports precisely whether the relay may have accepted it.
//!
//! A relay accepts an email when it reads the terminating dot. A failure before that dot is written means that the
//! email was not sent. If the dot may have been written and no reply arrived, the outcome is unknown.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU8, Ordering};
use std::time::Duration;

use lettre::address::Envelope;
use pd_base::clock::{Clock, within};
use pd_base::config::Security;
use rustls_pki_types::CertificateDer;
use strum::VariantArray;

use super::auth::{self, is_loopback};
use super::connection::{Connection, Extensions, Failure, Reply};
use super::ehlo_name::EhloName;
use super::oauth::TokenError;
use super::rejection::{self, RejectionCause, Remedy};
use super::relay::{Login, Relay};
use super::tls::Tls;
use crate::text;

/// Number of bytes of an email that are sent per write.
const CHUNK_BYTES: usize = 16 * 1024;
/// Timeout for the reply to `QUIT`. It is short because nothing depends on that reply.
pub(super) const QUIT_TIMEOUT: Duration = Duration::from_millis(200);

/// The phase that an SMTP session has reached.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, VariantArray)]
#[repr(u8)]
pub(super) enum Phase {
    /// Waiting for an OAuth access token, before there is a connection.
    Token,
    /// Connecting and waiting for the relay's greeting.
    Connect,
    Hello,
    StartTls,
    Auth,
    Email,
    Rcpt,
    Data,
    Body,
    /// The final dot may have been written.
    End,
}

impl Phase {
    /// Returns a description of the phase, worded to follow "while" in a timeline entry.
    fn description(self) -> &'static str {
        match self {
            Self::Token => "requesting an OAuth token",
            Self::Connect => "connecting",
            Self::Hello => "sending EHLO",
            Self::StartTls => "starting TLS",
            Self::Auth => "authenticating",
            Self::Email => "sending MAIL FROM",
            Self::Rcpt => "sending RCPT TO",
            Self::Data => "sending DATA",
            Self::Body => "sending the message",
            Self::End => "waiting for the message to be accepted",
        }
    }
}

/// The current phase of a session. It is shared so that the caller can read it after a timeout.
struct Progress(AtomicU8);

impl Progress {
    fn new() -> Self {
        Self(AtomicU8::new(Phase::Connect as u8))
    }

    fn enter(&self, phase: Phase) {
        self.0.store(phase as u8, Ordering::Relaxed);
    }

    fn phase(&self) -> Phase {
        Phase::VARIANTS[usize::from(self.0.load(Ordering::Relaxed))]
    }
}

/// Timeouts of a session.
#[derive(Clone, Copy, Debug)]
pub(super) struct Timeouts {
    /// Timeout for each phase before the final dot.
    pub phase: Duration,
    /// Combined timeout for all phases before the final dot.
    pub opening: Duration,
    /// Timeout for the whole session.
    pub all: Duration,
}

pub(super) struct EncodedEmail {
    pub envelope: Envelope,
    pub bytes: Vec<u8>,
}

/// The result of sending an email to one relay. All text in it is safe to show in a timeline.
pub(super) enum RelayResult {
    /// The relay accepted the email with this reply.
    Accepted(Arc<str>),
    Rejected(RelayRejection),
    /// The relay may have accepted the email.
    Unknown(RelayRejection),
}

pub(super) struct RelayRejection {
    pub cause: RejectionCause,
    /// Whether the failure occurred before any email was submitted.
    pub before_email: bool,
    pub reason: Arc<str>,
}

impl RelayRejection {
    /// Returns what an administrator must change, or `None` if the cause is not a misconfiguration.
    pub(super) fn advice(&self) -> Option<&'static str> {
        if let RejectionCause::Configuration(remedy) = self.cause { Some(remedy.advice()) } else { None }
    }
}

pub(super) struct Session {
    relay: Relay,
    hello: Arc<EhloName>,
    /// The TLS settings, or the error from building them. The error is deferred until TLS is used, so that a relay
    /// that does not need TLS keeps working.
    tls: Result<Tls, String>,
    has_logged_tls_fallback: AtomicBool,
}

impl fmt::Debug for Session {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Session").field("relay", &self.relay).finish_non_exhaustive()
    }
}

impl Session {
    pub(super) fn new(relay: Relay, hello: Arc<EhloName>, roots: &[CertificateDer<'static>]) -> Self {
        let tls = Tls::new(&relay.url.host, !relay.is_tls_optional(), roots);
        Self { relay, hello, tls, has_logged_tls_fallback: AtomicBool::new(false) }
    }

    pub(super) async fn send(
        &self,
        email: &EncodedEmail,
        timeouts: Timeouts,
        clock: &dyn Clock,
    ) -> RelayResult {
        let progress = Progress::new();
        let started_at = clock.monotonic();
        let mut work = std::pin::pin!(self.run(email, timeouts.phase, &progress, clock));
        let opened = tokio::select! {
            biased;
            result = &mut work => Some(result),
            () = clock.sleep(timeouts.opening) => None,
        };
        let result = match opened {
            Some(result) => result,
            // `work` is dropped without being polled again, which guarantees that the final dot is never written.
            None if progress.phase() < Phase::End => Err(Failure::Timeout),
            None => {
                let remaining = timeouts.all.saturating_sub(clock.monotonic().saturating_sub(started_at));
                within(clock, remaining, work).await.unwrap_or(Err(Failure::Timeout))
            }
        };
        let address = email.envelope.to().first().map(ToString::to_string).unwrap_or_default();
        match result {
            Ok((receipt, mut connection)) => {
                within(clock, QUIT_TIMEOUT, connection.command("QUIT")).await;
                RelayResult::Accepted(text::reason(&receipt.code_and_text(), &address))
            }
            Err(failure) => self.failure_result(progress.phase(), &failure, &address),
        }
    }

    /// Checks the relay without sending an email: connects, sends `EHLO`, starts TLS and authenticates.
    pub(super) async fn probe(&self, timeouts: Timeouts, clock: &dyn Clock) -> Result<(), RelayRejection> {
        let progress = Progress::new();
        let connecting = self.connect(timeouts.phase, &progress, clock);
        match within(clock, timeouts.all, connecting).await.unwrap_or(Err(Failure::Timeout)) {
            Ok(mut connection) => {
                within(clock, QUIT_TIMEOUT, connection.command("QUIT")).await;
                Ok(())
            }
            Err(failure) => Err(self.describe_failure(progress.phase(), &failure, "")),
        }
    }

    pub(super) fn relay(&self) -> &Relay {
        &self.relay
    }

    async fn run(
        &self,
        email: &EncodedEmail,
        timeout: Duration,
        progress: &Progress,
        clock: &dyn Clock,
    ) -> Result<(Reply, Connection), Failure> {
        let mut connection = self.connect(timeout, progress, clock).await?;
        progress.enter(Phase::Email);
        let from = email.envelope.from().map(ToString::to_string).unwrap_or_default();
        let mail_from = format!("MAIL FROM:<{from}>{}", parameters(email, &connection.extensions)?);
        step(clock, timeout, connection.command(&mail_from)).await?;
        for recipient in email.envelope.to() {
            progress.enter(Phase::Rcpt);
            step(clock, timeout, connection.command(&format!("RCPT TO:<{recipient}>"))).await?;
        }
        progress.enter(Phase::Data);
        let ready = step(clock, timeout, connection.command("DATA")).await?;
        if ready.code != 354 {
            return Err(Failure::InvalidReply(format!("unexpected response {} to DATA", ready.code)));
        }
        progress.enter(Phase::Body);
        for chunk in dot_stuffed(&email.bytes).chunks(CHUNK_BYTES) {
            connection.write(chunk).await?;
        }
        progress.enter(Phase::End);
        let receipt = connection.command(".").await?;
        if receipt.code >= 300 {
            return Err(Failure::InvalidReply(format!(
                "unexpected response {} to the message",
                receipt.code
            )));
        }
        Ok((receipt, connection))
    }

    /// Opens a connection that is ready to send email, with TLS and authentication as the relay's URL requires.
    async fn connect(
        &self,
        timeout: Duration,
        progress: &Progress,
        clock: &dyn Clock,
    ) -> Result<Connection, Failure> {
        match &self.relay.login {
            None => self.open_secured(timeout, progress, clock).await,
            Some(Login::Password { user, password }) => {
                let mut connection = self.open_for_login(timeout, progress, clock).await?;
                step(clock, timeout, auth::with_password(&mut connection, user, password)).await?;
                Ok(connection)
            }
            Some(Login::OAuth { user, tokens }) => {
                let mut may_renew = true;
                loop {
                    progress.enter(Phase::Token);
                    let token = tokens.access_token().await.map_err(Failure::Token)?;
                    let mut connection = self.open_for_login(timeout, progress, clock).await?;
                    let result = step(clock, timeout, auth::with_token(&mut connection, user, &token)).await;
                    // A token can be revoked before it expires, so a rejected login is retried with a new token.
                    // The retry uses a new connection, because some relays disconnect after a failed login.
                    let is_rejected = matches!(&result, Err(Failure::Rejected(reply)) if reply.code >= 500);
                    if !(is_rejected && may_renew && tokens.discard(&token).await) {
                        return result.map(|()| connection);
                    }
                    may_renew = false;
                }
            }
        }
    }

    /// Opens a connection on which credentials may be sent.
    async fn open_for_login(
        &self,
        timeout: Duration,
        progress: &Progress,
        clock: &dyn Clock,
    ) -> Result<Connection, Failure> {
        let connection = self.open_secured(timeout, progress, clock).await?;
        progress.enter(Phase::Auth);
        if !connection.encrypted && !is_loopback(&self.relay.url.host) {
            let reason = "the relay does not offer STARTTLS; refusing to send credentials unencrypted";
            return Err(Failure::LoginUnsupported(reason.to_owned(), Remedy::Tls));
        }
        Ok(connection)
    }

    /// Opens a connection, and starts TLS if the relay offers it.
    async fn open_secured(
        &self,
        timeout: Duration,
        progress: &Progress,
        clock: &dyn Clock,
    ) -> Result<Connection, Failure> {
        let (connection, name) = self.open(timeout, progress, clock).await?;
        if connection.encrypted {
            return Ok(connection);
        }
        if !connection.extensions.starttls {
            if self.relay.url.security != Security::StartTls {
                return Ok(connection);
            }
            progress.enter(Phase::StartTls);
            return Err(Failure::Unsupported("the relay does not offer STARTTLS".to_owned()));
        }
        progress.enter(Phase::StartTls);
        match step(clock, timeout, self.start_tls(connection, &name)).await {
            // TLS is optional for this relay, so fall back to plaintext (RFC 7435). The email would also have been
            // sent unencrypted if the relay had not offered TLS at all.
            Err(failure) if self.relay.is_tls_optional() => {
                if !self.has_logged_tls_fallback.swap(true, Ordering::Relaxed) {
                    let reason = self.describe_failure(Phase::StartTls, &failure, "").reason;
                    tracing::warn!(%reason, "TLS to an SMTP relay failed; sending email unencrypted");
                }
                let (connection, _) = self.open(timeout, progress, clock).await?;
                Ok(connection)
            }
            result => result,
        }
    }

    /// Connects and sends `EHLO`. Returns the connection and the host name that was sent with `EHLO`.
    async fn open(
        &self,
        timeout: Duration,
        progress: &Progress,
        clock: &dyn Clock,
    ) -> Result<(Connection, String), Failure> {
        progress.enter(Phase::Connect);
        let url = &self.relay.url;
        let opening = async {
            // Each of the host's addresses gets half of the timeout, so that there is time to try another address
            // if the first one does not respond.
            let connection = Connection::open(&url.host, url.port, timeout / 2, clock).await?;
            let mut connection = match url.security {
                Security::Tls => connection.upgrade_to_tls(self.tls()?).await?,
                Security::StartTls | Security::Opportunistic => connection,
            };
            connection.reply().await?;
            Ok::<_, Failure>(connection)
        };
        let mut connection = step(clock, timeout, opening).await?;
        progress.enter(Phase::Hello);
        let name = self.hello.name(connection.local, clock).await;
        step(clock, timeout, connection.ehlo(&name)).await?;
        Ok((connection, name))
    }

    async fn start_tls(&self, mut connection: Connection, name: &str) -> Result<Connection, Failure> {
        connection.command("STARTTLS").await?;
        let mut connection = connection.upgrade_to_tls(self.tls()?).await?;
        connection.ehlo(name).await?;
        Ok(connection)
    }

    fn tls(&self) -> Result<&Tls, Failure> {
        self.tls.as_ref().map_err(|reason| Failure::Unsupported(reason.clone()))
    }

    /// Converts a failure in `phase` into the result for the email.
    fn failure_result(&self, phase: Phase, failure: &Failure, address: &str) -> RelayResult {
        let rejection = self.describe_failure(phase, failure, address);
        if phase == Phase::End && !matches!(failure, Failure::Rejected(_)) {
            return RelayResult::Unknown(rejection);
        }
        RelayResult::Rejected(rejection)
    }

    fn describe_failure(&self, phase: Phase, failure: &Failure, address: &str) -> RelayRejection {
        let (detail, cause) = match failure {
            Failure::Rejected(reply) => {
                (format!("the relay returned {}", reply.code_and_text()), rejection::classify(phase, reply))
            }
            Failure::Timeout => ("timed out".to_owned(), RejectionCause::Timeout),
            Failure::Network(reason) => (reason.clone(), RejectionCause::Unreachable),
            Failure::Tls(reason) => (reason.clone(), RejectionCause::Configuration(Remedy::Tls)),
            Failure::InvalidReply(reason) => {
                (reason.clone(), RejectionCause::Configuration(Remedy::Settings))
            }
            Failure::LoginUnsupported(reason, remedy) => {
                (reason.clone(), RejectionCause::Configuration(*remedy))
            }
            Failure::Token(TokenError::Rejected(reason)) => {
                (reason.clone(), RejectionCause::Configuration(Remedy::OAuthClient))
            }
            Failure::Token(TokenError::Unavailable(reason)) => (reason.clone(), RejectionCause::Unreachable),
            Failure::Unsupported(reason) => {
                let cause = match phase {
                    Phase::StartTls => RejectionCause::Configuration(Remedy::Tls),
                    Phase::Email => RejectionCause::Message,
                    _ => RejectionCause::Configuration(Remedy::Settings),
                };
                (reason.clone(), cause)
            }
        };
        // Advice about passwords is useless when the relay is configured for OAuth.
        let uses_oauth = matches!(self.relay.login, Some(Login::OAuth { .. }));
        let cause = match cause {
            RejectionCause::Configuration(Remedy::Login | Remedy::UseOAuth) if uses_oauth => {
                RejectionCause::Configuration(Remedy::OAuthPermission)
            }
            other => other,
        };
        let reason =
            text::reason(&format!("{}, while {}: {detail}", self.relay.url, phase.description()), address);
        RelayRejection { cause, before_email: phase < Phase::Email, reason }
    }
}

/// Returns the `MAIL FROM` parameters that the relay supports, each preceded by a space.
fn parameters(email: &EncodedEmail, extensions: &Extensions) -> Result<String, Failure> {
    let mut parameters = String::new();
    if let Some(size_limit) = extensions.size {
        let bytes = email.bytes.len();
        if let Some(size_limit) = size_limit.filter(|size_limit| bytes > *size_limit) {
            let reason =
                format!("the message is {bytes} bytes, which exceeds the relay's limit of {size_limit}");
            return Err(Failure::Unsupported(reason));
        }
        parameters = format!(" SIZE={bytes}");
    }
    if extensions.eight_bit && !email.bytes.is_ascii() {
        parameters += " BODY=8BITMIME";
    }
    let mut addresses = email.envelope.to().iter().chain(email.envelope.from());
    if !addresses.all(|address| AsRef::<str>::as_ref(address).is_ascii()) {
        if !extensions.utf8 {
            let reason = "the relay does not support non-ASCII addresses";
            return Err(Failure::Unsupported(reason.to_owned()));
        }
        parameters += " SMTPUTF8";
    }
    Ok(parameters)
}

/// Escapes an email for `DATA`: doubles the dot at the start of any line, and makes sure that the last line ends
/// with CRLF.
fn dot_stuffed(email: &[u8]) -> Vec<u8> {
    let mut stuffed = Vec::with_capacity(email.len() + email.len() / 64 + 2);
    for line in email.split_inclusive(|byte| *byte == b'\n') {
        if line.starts_with(b".") {
            stuffed.push(b'.');
        }
        stuffed.extend_from_slice(line);
    }
    if !stuffed.ends_with(b"\r\n") {
        stuffed.extend_from_slice(b"\r\n");
    }
    stuffed
}

/// Runs one phase with its timeout.
async fn step<T>(
    clock: &dyn Clock,
    timeout: Duration,
    work: impl Future<Output = Result<T, Failure>>,
) -> Result<T, Failure> {
    within(clock, timeout, work).await.unwrap_or(Err(Failure::Timeout))
}
