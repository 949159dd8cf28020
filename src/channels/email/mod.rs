//! The email channel. It tries the configured SMTP relays in order.

mod auth;
mod connection;
mod content;
mod ehlo_name;
mod encode;
mod header;
mod oauth;
mod rejection;
mod relay;
mod relay_problems;
mod reply_address;
mod session;
mod settings;
mod tls;

use std::sync::Arc;
use std::time::Duration;

use askama::Template as _;
use futures_util::future::BoxFuture;
use lettre::message::Mailbox;
use pd_base::address;
use pd_base::clock::SharedClock;
use pd_domain::user::channel::Channel;
use pd_pipeline::notify::transport::{Message, Outcome, Transport};

use self::content::EmailContent;
use self::ehlo_name::EhloName;
use self::rejection::RejectionCause;
use self::relay_problems::RelayProblems;
use self::session::{EncodedEmail, QUIT_TIMEOUT, RelayRejection, RelayResult, Session, Timeouts};
use super::content::Content;
use super::driver::{Addresses, Connection, Driver, Route, Setup};
use super::preview::Preview;
use super::{Proxy, text};

pub use self::encode::PlainEmail;
pub use self::oauth::{OAuthSettings, TokenSource};
pub use self::relay::{Login, Password, Relay};
pub use self::relay_problems::RelayProblem;
pub use self::reply_address::ReplyAddress;
pub use self::settings::{Credentials, Settings};

pub(crate) const DRIVER: Driver = Driver {
    channel: Channel::Email,
    addresses: Addresses::Text(address::email),
    preview,
    setup: Setup::Shared(|deps| {
        // The email transport handles failover between relays itself.
        let route = deps.email.map(|email| Route::Direct(Arc::<Email>::clone(email)));
        Ok(Connection::with_route(route.unwrap_or(Route::Providers(Vec::new()))))
    }),
};

fn preview(message: &Message) -> Preview {
    if message.to.wants_short {
        return Preview::titled(message, Content::short_email);
    }
    let encode = EmailContent::of(message);
    Preview { body: Some(encode.render().unwrap_or_default()), ..Preview::titled(message, |_| encode.text()) }
}

#[derive(Clone, Debug)]
pub struct EmailConfig {
    /// The relays, in the order in which they are tried. Must not be empty.
    pub relays: Vec<Relay>,
    /// The `From` address of all emails.
    pub from: Mailbox,
    pub reply_to: Option<ReplyAddress>,
    /// The name to send in `EHLO`. Defaults to this machine's fully qualified name, with its IP address as a
    /// fallback.
    pub helo: Option<String>,
    /// Timeout for one delivery attempt across all relays.
    pub timeout: Duration,
    /// PEM certificates of CAs to trust in addition to the system's.
    pub ca_pem: Option<Vec<u8>>,
}

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("no SMTP relay is configured: add at least one to `relays` in [deliver.email]")]
    NoRelay,
    #[error("cannot read the certificates in `ca_file`: expected PEM")]
    Authorities,
}

/// Delay before resending an email that the relays deferred. Retrying sooner would not help: a greylisting relay
/// would defer the email again, and an administrator would not have had time to fix anything.
const DEFER_TIME: Duration = Duration::from_secs(60);

/// Timeout for probing the relays. It is short because a user is waiting for the result.
const PROBE_MAX: Duration = Duration::from_secs(8);

#[derive(Debug)]
pub struct Email {
    sessions: Vec<Session>,
    relay_problems: RelayProblems,
    from: Mailbox,
    timeout: Duration,
    clock: SharedClock,
    reply_to: Option<ReplyAddress>,
}

/// The status of a relay.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RelayStatus {
    /// The relay's URL, as written in the configuration.
    pub relay: String,
    /// Why the relay is not accepting email, or `None` if no problem is known.
    pub problem: Option<RelayProblem>,
}

impl Email {
    /// Creates the transport. It opens a new connection for each email, so that it never uses a stale connection.
    pub fn new(config: EmailConfig, clock: SharedClock) -> Result<Self, Error> {
        if config.relays.is_empty() {
            return Err(Error::NoRelay);
        }
        let roots = match &config.ca_pem {
            Some(pem) => tls::certificates(pem).ok_or(Error::Authorities)?,
            None => Vec::new(),
        };
        let hello = Arc::new(EhloName::new(config.helo));
        let session = |relay| Session::new(relay, Arc::clone(&hello), &roots);
        let sessions: Vec<_> = config.relays.into_iter().map(session).collect();
        let problems = RelayProblems::new(sessions.len());
        Ok(Self {
            sessions,
            relay_problems: problems,
            from: config.from,
            reply_to: config.reply_to,
            timeout: config.timeout,
            clock,
        })
    }

    /// Creates the transport from its settings. Fails if a file named in the settings cannot be loaded.
    pub(super) fn from_settings(
        settings: &Settings,
        proxy: &Proxy,
        clock: SharedClock,
    ) -> Result<Self, String> {
        Self::new(settings.with_secrets(proxy, &clock)?, clock).map_err(|error| error.to_string())
    }

    pub async fn send_plain(&self, plain: &PlainEmail<'_>) -> Outcome {
        match encode::encode_plain(plain, &self.from, None) {
            Ok(encoded) => self.submit(&encoded).await,
            Err(error) => {
                Outcome::Permanent { reason: text::reason(&error.to_string(), plain.to).to_string() }
            }
        }
    }

    /// Returns the status of each relay, based on its latest replies.
    pub fn relay_statuses(&self) -> Vec<RelayStatus> {
        let problems = self.relay_problems.current(self.clock.monotonic());
        let relays = self.sessions.iter().map(|session| session.relay().url.to_string());
        relays.zip(problems).map(|(relay, problem)| RelayStatus { relay, problem }).collect()
    }

    /// Probes all relays concurrently by connecting and performing `EHLO`, TLS and login, without sending an email.
    pub async fn probe(&self) -> Vec<RelayStatus> {
        let total = self.timeout.min(PROBE_MAX);
        let limits = Timeouts { phase: total / 2, opening: total, all: total };
        let probes = self.sessions.iter().enumerate().map(|(n, session)| self.probe_one(n, session, limits));
        futures_util::future::join_all(probes).await
    }

    async fn probe_one(&self, n: usize, session: &Session, limits: Timeouts) -> RelayStatus {
        let problem = match session.probe(limits, self.clock.as_ref()).await {
            Ok(()) => {
                self.relay_problems.login_accepted(n);
                self.relay_problems.current(self.clock.monotonic()).get(n).cloned().flatten()
            }
            Err(rejection) => {
                self.relay_problems.email_rejected(n, &rejection, self.clock.monotonic());
                Some(RelayProblem::of(&rejection))
            }
        };
        RelayStatus { relay: session.relay().url.to_string(), problem }
    }

    /// Tries each relay in turn, stopping when a relay accepts the email, rejects the recipient, or leaves the
    /// outcome unknown.
    async fn submit(&self, encoded: &EncodedEmail) -> Outcome {
        let began = self.clock.monotonic();
        // Reserve the last third of the timeout for the relay's final reply. Otherwise an email could be sent with
        // no time left to learn whether it was accepted.
        let opening = self.timeout * 2 / 3;
        let mut rejections: Vec<RelayRejection> = Vec::new();
        for (n, session) in self.sessions.iter().enumerate() {
            let spent = self.clock.monotonic().saturating_sub(began);
            let remaining_relays = u32::try_from(self.sessions.len() - n).unwrap_or(u32::MAX);
            let limits = Timeouts {
                phase: self.timeout / 3,
                opening: opening.saturating_sub(spent) / remaining_relays,
                all: self.timeout.saturating_sub(spent),
            };
            match session.send(encoded, limits, self.clock.as_ref()).await {
                RelayResult::Accepted(receipt) => {
                    self.relay_problems.email_accepted(n);
                    return Outcome::Sent {
                        receipt: receipt.to_string(),
                        failover: relay_errors(&rejections),
                    };
                }
                RelayResult::Unknown(failure) => {
                    self.relay_problems.email_rejected(n, &failure, self.clock.monotonic());
                    return Outcome::Unknown { reason: failure.reason.to_string() };
                }
                RelayResult::Rejected(rejection) => {
                    self.relay_problems.email_rejected(n, &rejection, self.clock.monotonic());
                    if rejection.cause == RejectionCause::Recipient {
                        return Outcome::Permanent { reason: rejection.reason.to_string() };
                    }
                    rejections.push(rejection);
                }
            }
        }
        deferred_outcome(&rejections)
    }
}

/// Describes the rejections that were caused by problems with the relays themselves, if there were any.
fn relay_errors(rejections: &[RelayRejection]) -> Option<String> {
    let errors = rejections
        .iter()
        .filter(|rejection| !matches!(rejection.cause, RejectionCause::Temporary | RejectionCause::Message));
    let reasons: Vec<_> = errors.map(|rejection| rejection.reason.as_ref()).collect();
    (!reasons.is_empty()).then(|| text::reason(&reasons.join("; "), "").to_string())
}

/// Returns the outcome when every relay failed for a reason other than the recipient.
fn deferred_outcome(rejections: &[RelayRejection]) -> Outcome {
    let reasons: Vec<_> = rejections.iter().map(|rejection| rejection.reason.as_ref()).collect();
    let reason = text::reason(&reasons.join("; "), "").to_string();
    let all = |cause| rejections.iter().all(|rejection| rejection.cause == cause);
    if all(RejectionCause::Message) {
        return Outcome::Permanent { reason };
    }
    if rejections
        .iter()
        .all(|rejection| matches!(rejection.cause, RejectionCause::Temporary | RejectionCause::Message))
    {
        return Outcome::Deferred { reason, after: DEFER_TIME };
    }
    // An unreachable relay may just be restarting, so do not impose the full delay.
    let after = (!all(RejectionCause::Unreachable)).then_some(DEFER_TIME);
    Outcome::Retry { after, reason, todo: rejections.iter().find_map(RelayRejection::advice) }
}

impl Transport for Email {
    fn timeout(&self) -> Duration {
        self.timeout + QUIT_TIMEOUT
    }

    fn senders(&self) -> Vec<String> {
        vec![self.from.email.to_string()]
    }

    fn send<'a>(&'a self, message: &'a Message) -> BoxFuture<'a, Outcome> {
        Box::pin(async move {
            match encode::encode_message(message, &self.from, self.reply_to.as_ref()) {
                Ok(encoded) => self.submit(&encoded).await,
                Err(error) => Outcome::Permanent {
                    reason: text::reason(&error.to_string(), &message.to.address).to_string(),
                },
            }
        })
    }
}
