//! E-mail, by SMTP relays that are tried in order.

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
        // It tries its relays in order by itself.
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
    /// Tried in order; not empty.
    pub relays: Vec<Relay>,
    /// The sender of all mails.
    pub from: Mailbox,
    pub reply_to: Option<ReplyAddress>,
    /// The name for `EHLO`. Default: this machine's full name or, if it has none, its address.
    pub helo: Option<String>,
    /// Timeout of one attempt, all relays together.
    pub timeout: Duration,
    /// Certificates (PEM) of authorities that are trusted besides the system's.
    pub ca_pem: Option<Vec<u8>>,
}

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("no SMTP relay is configured: add at least one to `relays` in [deliver.email]")]
    NoRelay,
    #[error("cannot read the certificates in `ca_file`: expected PEM")]
    Authorities,
}

/// Delay before a mail that relays deferred is sent again: greylisting accepts nothing sooner, and an administrator who
/// has to change something needs longer.
const DEFER_TIME: Duration = Duration::from_secs(60);

/// Timeout for checking the relays; a user waits for it.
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
    /// As in the configuration.
    pub relay: String,
    /// Why it accepts no mail; `None`: no problem is known.
    pub problem: Option<RelayProblem>,
}

impl Email {
    /// Connects anew for each mail, so that no connection can be dead before its first use.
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

    /// Fails if a file that the settings name cannot be used.
    pub(super) fn from_settings(
        settings: &Settings,
        proxy: &Proxy,
        clock: SharedClock,
    ) -> Result<Self, String> {
        Self::new(settings.with_secrets(proxy, &clock)?, clock).map_err(|error| error.to_string())
    }

    pub async fn send_plain(&self, plain: &PlainEmail<'_>) -> Outcome {
        match encode::encode_plain(plain, &self.from, None) {
            Ok(letter) => self.submit(&letter).await,
            Err(error) => {
                Outcome::Permanent { reason: text::reason(&error.to_string(), plain.to).to_string() }
            }
        }
    }

    /// The status of each relay, by its latest replies.
    pub fn relay_statuses(&self) -> Vec<RelayStatus> {
        let problems = self.relay_problems.current(self.clock.monotonic());
        let relays = self.sessions.iter().map(|session| session.relay().url.to_string());
        relays.zip(problems).map(|(relay, problem)| RelayStatus { relay, problem }).collect()
    }

    /// Checks all relays at once without sending a mail: connection, `EHLO`, TLS and login.
    pub async fn probe(&self) -> Vec<RelayStatus> {
        let all = self.timeout.min(PROBE_MAX);
        let limits = Timeouts { phase: all / 2, opening: all, all };
        let tried = self.sessions.iter().enumerate().map(|(n, session)| self.probe_one(n, session, limits));
        futures_util::future::join_all(tried).await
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

    /// Tries the relays until one accepts the mail, rejects its recipient, or may have accepted it.
    async fn submit(&self, letter: &EncodedEmail) -> Outcome {
        let began = self.clock.monotonic();
        // The last third is for the reply to the mail, so that no mail is sent without time to hear about it.
        let opening = self.timeout * 2 / 3;
        let mut rejections: Vec<RelayRejection> = Vec::new();
        for (n, session) in self.sessions.iter().enumerate() {
            let spent = self.clock.monotonic().saturating_sub(began);
            let others = u32::try_from(self.sessions.len() - n).unwrap_or(u32::MAX);
            let limits = Timeouts {
                phase: self.timeout / 3,
                opening: opening.saturating_sub(spent) / others,
                all: self.timeout.saturating_sub(spent),
            };
            match session.send(letter, limits, self.clock.as_ref()).await {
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

/// The refusals that were the relays' own fault.
fn relay_errors(rejections: &[RelayRejection]) -> Option<String> {
    let errors = rejections
        .iter()
        .filter(|rejection| !matches!(rejection.cause, RejectionCause::Temporary | RejectionCause::Message));
    let reasons: Vec<_> = errors.map(|rejection| rejection.reason.as_ref()).collect();
    (!reasons.is_empty()).then(|| text::reason(&reasons.join("; "), "").to_string())
}

/// The outcome if no relay accepted the mail, and none rejected its recipient.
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
    // A relay that is restarting is back in a moment.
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
                Ok(letter) => self.submit(&letter).await,
                Err(error) => Outcome::Permanent {
                    reason: text::reason(&error.to_string(), &message.to.address).to_string(),
                },
            }
        })
    }
}
