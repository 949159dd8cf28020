//! Sends one mail to one relay, and reports exactly whether the relay may have accepted it.
//!
//! A relay accepts a mail when it reads the dot that ends it. A failure before the dot was written is certain; if the
//! dot may have been written and no reply came, the outcome is unknown.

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

/// Bytes of a mail that are written at once.
const CHUNK_BYTES: usize = 16 * 1024;
/// Timeout for the reply to `QUIT`, on which nothing depends.
pub(super) const QUIT_TIMEOUT: Duration = Duration::from_millis(200);

/// How far a session got.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, VariantArray)]
#[repr(u8)]
pub(super) enum Phase {
    /// Waiting for an OAuth access token, before there is a connection.
    Token,
    /// Up to the relay's greeting.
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
    /// Follows "while" in a timeline.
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

/// The current phase of a session, read from outside when it times out.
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
    /// Each phase before the end of the mail.
    pub phase: Duration,
    /// Everything before the end of the mail.
    pub opening: Duration,
    /// Everything.
    pub all: Duration,
}

pub(super) struct EncodedEmail {
    pub envelope: Envelope,
    pub bytes: Vec<u8>,
}

/// The result of sending a mail to one relay. The texts are fit for a timeline.
pub(super) enum RelayResult {
    /// The relay's reply.
    Accepted(Arc<str>),
    Rejected(RelayRejection),
    /// The relay may have accepted the mail.
    Unknown(RelayRejection),
}

pub(super) struct RelayRejection {
    pub cause: RejectionCause,
    /// Whether that was before any mail was offered.
    pub beforemail: bool,
    pub reason: Arc<str>,
}

impl RelayRejection {
    /// What an administrator has to change, if waiting does not help.
    pub(super) fn advice(&self) -> Option<&'static str> {
        if let RejectionCause::Configuration(remedy) = self.cause { Some(remedy.advice()) } else { None }
    }
}

pub(super) struct Session {
    relay: Relay,
    hello: Arc<EhloName>,
    /// Created once. An error does not affect a relay that needs no TLS.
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
        letter: &EncodedEmail,
        limits: Timeouts,
        clock: &dyn Clock,
    ) -> RelayResult {
        let progress = Progress::new();
        let began = clock.monotonic();
        let mut work = std::pin::pin!(self.run(letter, limits.phase, &progress, clock));
        let opened = tokio::select! {
            biased;
            result = &mut work => Some(result),
            () = clock.sleep(limits.opening) => None,
        };
        let result = match opened {
            Some(result) => result,
            // `work` is dropped without running again, so a mail that has not reached its end by now never will.
            None if progress.phase() < Phase::End => Err(Failure::Timeout),
            None => {
                let left = limits.all.saturating_sub(clock.monotonic().saturating_sub(began));
                within(clock, left, work).await.unwrap_or(Err(Failure::Timeout))
            }
        };
        let address = letter.envelope.to().first().map(ToString::to_string).unwrap_or_default();
        match result {
            Ok((receipt, mut connection)) => {
                within(clock, QUIT_TIMEOUT, connection.command("QUIT")).await;
                RelayResult::Accepted(text::reason(&receipt.code_and_text(), &address))
            }
            Err(failure) => self.failure_result(progress.phase(), &failure, &address),
        }
    }

    /// Does all that comes before a mail: connects, sends `EHLO`, starts TLS and logs in.
    pub(super) async fn probe(&self, limits: Timeouts, clock: &dyn Clock) -> Result<(), RelayRejection> {
        let progress = Progress::new();
        let connecting = self.connect(limits.phase, &progress, clock);
        match within(clock, limits.all, connecting).await.unwrap_or(Err(Failure::Timeout)) {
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
        letter: &EncodedEmail,
        limit: Duration,
        progress: &Progress,
        clock: &dyn Clock,
    ) -> Result<(Reply, Connection), Failure> {
        let mut connection = self.connect(limit, progress, clock).await?;
        progress.enter(Phase::Email);
        let from = letter.envelope.from().map(ToString::to_string).unwrap_or_default();
        let mail_from = format!("MAIL FROM:<{from}>{}", parameters(letter, &connection.extensions)?);
        step(clock, limit, connection.command(&mail_from)).await?;
        for recipient in letter.envelope.to() {
            progress.enter(Phase::Rcpt);
            step(clock, limit, connection.command(&format!("RCPT TO:<{recipient}>"))).await?;
        }
        progress.enter(Phase::Data);
        let ready = step(clock, limit, connection.command("DATA")).await?;
        if ready.code != 354 {
            return Err(Failure::InvalidReply(format!("unexpected response {} to DATA", ready.code)));
        }
        progress.enter(Phase::Body);
        for chunk in dot_stuffed(&letter.bytes).chunks(CHUNK_BYTES) {
            connection.write(chunk).await?;
        }
        progress.enter(Phase::End);
        let taken = connection.command(".").await?;
        if taken.code >= 300 {
            return Err(Failure::InvalidReply(format!("unexpected response {} to the message", taken.code)));
        }
        Ok((taken, connection))
    }

    /// Opens a connection that is ready for mail, with TLS and login as the relay's URL requires.
    async fn connect(
        &self,
        limit: Duration,
        progress: &Progress,
        clock: &dyn Clock,
    ) -> Result<Connection, Failure> {
        match &self.relay.login {
            None => self.open_secured(limit, progress, clock).await,
            Some(Login::Password { user, password }) => {
                let mut connection = self.open_for_login(limit, progress, clock).await?;
                step(clock, limit, auth::with_password(&mut connection, user, password)).await?;
                Ok(connection)
            }
            Some(Login::OAuth { user, tokens }) => {
                let mut may_renew = true;
                loop {
                    progress.enter(Phase::Token);
                    let token = tokens.access_token().await.map_err(Failure::Token)?;
                    let mut connection = self.open_for_login(limit, progress, clock).await?;
                    let result = step(clock, limit, auth::with_token(&mut connection, user, &token)).await;
                    // A token can be revoked before it expires. Some relays disconnect after a failed login, so the
                    // new token gets a new connection.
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
        limit: Duration,
        progress: &Progress,
        clock: &dyn Clock,
    ) -> Result<Connection, Failure> {
        let connection = self.open_secured(limit, progress, clock).await?;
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
        limit: Duration,
        progress: &Progress,
        clock: &dyn Clock,
    ) -> Result<Connection, Failure> {
        let (connection, name) = self.open(limit, progress, clock).await?;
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
        match step(clock, limit, self.start_tls(connection, &name)).await {
            // The mail would be sent unencrypted to a relay without TLS, so broken TLS must not stop it (RFC 7435).
            Err(failure) if self.relay.is_tls_optional() => {
                if !self.has_logged_tls_fallback.swap(true, Ordering::Relaxed) {
                    let reason = self.describe_failure(Phase::StartTls, &failure, "").reason;
                    tracing::warn!(%reason, "TLS to an SMTP relay failed; sending email unencrypted");
                }
                let (connection, _) = self.open(limit, progress, clock).await?;
                Ok(connection)
            }
            result => result,
        }
    }

    /// Connects and sends `EHLO`. Also returns the name that was sent.
    async fn open(
        &self,
        limit: Duration,
        progress: &Progress,
        clock: &dyn Clock,
    ) -> Result<(Connection, String), Failure> {
        progress.enter(Phase::Connect);
        let url = &self.relay.url;
        let opening = async {
            // Each address of the host gets half of the time, so that a silent one leaves time for another.
            let connection = Connection::open(&url.host, url.port, limit / 2, clock).await?;
            let mut connection = match url.security {
                Security::Tls => connection.upgrade_to_tls(self.tls()?).await?,
                Security::StartTls | Security::Opportunistic => connection,
            };
            connection.reply().await?;
            Ok::<_, Failure>(connection)
        };
        let mut connection = step(clock, limit, opening).await?;
        progress.enter(Phase::Hello);
        let name = self.hello.name(connection.local, clock).await;
        step(clock, limit, connection.ehlo(&name)).await?;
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

    /// What a failure in this phase means for the mail.
    fn failure_result(&self, phase: Phase, failure: &Failure, address: &str) -> RelayResult {
        let rejection = self.describe_failure(phase, failure, address);
        if phase == Phase::End && !matches!(failure, Failure::Rejected(_)) {
            return RelayResult::Unknown(rejection);
        }
        RelayResult::Rejected(rejection)
    }

    fn describe_failure(&self, phase: Phase, failure: &Failure, address: &str) -> RelayRejection {
        let (said, cause) = match failure {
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
        // Advice about passwords does not help those who use OAuth.
        let uses_oauth = matches!(self.relay.login, Some(Login::OAuth { .. }));
        let cause = match cause {
            RejectionCause::Configuration(Remedy::Login | Remedy::UseOAuth) if uses_oauth => {
                RejectionCause::Configuration(Remedy::OAuthPermission)
            }
            other => other,
        };
        let reason =
            text::reason(&format!("{}, while {}: {said}", self.relay.url, phase.description()), address);
        RelayRejection { cause, beforemail: phase < Phase::Email, reason }
    }
}

/// The parameters of `MAIL FROM` that the relay supports, each with a space before it.
fn parameters(letter: &EncodedEmail, offers: &Extensions) -> Result<String, Failure> {
    let mut parameters = String::new();
    if let Some(bound) = offers.size {
        let bytes = letter.bytes.len();
        if let Some(bound) = bound.filter(|bound| bytes > *bound) {
            let reason = format!("the message is {bytes} bytes, which exceeds the relay's limit of {bound}");
            return Err(Failure::Unsupported(reason));
        }
        parameters = format!(" SIZE={bytes}");
    }
    if offers.eight_bit && !letter.bytes.is_ascii() {
        parameters += " BODY=8BITMIME";
    }
    let mut addresses = letter.envelope.to().iter().chain(letter.envelope.from());
    if !addresses.all(|address| AsRef::<str>::as_ref(address).is_ascii()) {
        if !offers.utf8 {
            let reason = "the relay does not support non-ASCII addresses";
            return Err(Failure::Unsupported(reason.to_owned()));
        }
        parameters += " SMTPUTF8";
    }
    Ok(parameters)
}

/// Escapes a mail for `DATA`: a line that starts with a dot gets another one, and the last line is ended.
fn dot_stuffed(email: &[u8]) -> Vec<u8> {
    let mut written = Vec::with_capacity(email.len() + email.len() / 64 + 2);
    for line in email.split_inclusive(|byte| *byte == b'\n') {
        if line.starts_with(b".") {
            written.push(b'.');
        }
        written.extend_from_slice(line);
    }
    if !written.ends_with(b"\r\n") {
        written.extend_from_slice(b"\r\n");
    }
    written
}

/// Runs one phase with its timeout.
async fn step<T>(
    clock: &dyn Clock,
    limit: Duration,
    work: impl Future<Output = Result<T, Failure>>,
) -> Result<T, Failure> {
    within(clock, limit, work).await.unwrap_or(Err(Failure::Timeout))
}
