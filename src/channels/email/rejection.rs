//! Classifies SMTP rejections. A rejection that is caused by the recipient is final. If the cause is the message,
//! the relay or the settings, another relay may still accept the email.
//!
//! The enhanced status code (RFC 3463) is considered first, then the reply code, then the reply text, and finally
//! the phase of the session.

use super::connection::Reply;
use super::session::Phase;

/// Why a relay did not accept an email.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum RejectionCause {
    /// Every relay would reject this recipient.
    Recipient,
    /// This relay works but will never accept this email, for example because of its size or content. Another relay
    /// may accept it.
    Message,
    /// The relay works, but the email should be retried later, as with greylisting.
    Temporary,
    /// The relay reports an internal failure, which may be temporary.
    Unavailable,
    /// Either `pd` or the relay is misconfigured.
    Configuration(Remedy),
    /// The relay is unreachable or the connection broke. It may recover shortly.
    Unreachable,
    Timeout,
}

/// What an administrator must change for a relay to accept email.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Remedy {
    Name,
    Login,
    /// The relay no longer accepts passwords.
    UseOAuth,
    /// The authorization server does not issue a token.
    OAuthClient,
    /// The relay rejects the token.
    OAuthPermission,
    EnableSmtpAuth,
    /// The account has hit a quota or is suspended, or the relay gave no reason for the rejection.
    Account,
    Relaying,
    Sender,
    Address,
    Tls,
    Settings,
}

impl Remedy {
    /// Returns the advice, phrased to follow a semicolon in an error message.
    pub(super) fn advice(self) -> &'static str {
        match self {
            Self::Name => "set `helo` in [deliver.email] to this host's fully qualified domain name",
            Self::Login => "check `username` and `password_file` in [deliver.email]",
            Self::UseOAuth => {
                "the relay does not accept this password login: set up OAuth in [deliver.email.oauth]"
            }
            Self::OAuthClient => {
                "check the credentials in [deliver.email.oauth]; a secret or token may have expired"
            }
            Self::OAuthPermission => {
                "check that the application in [deliver.email.oauth] is allowed to send as `username` through this relay"
            }
            Self::EnableSmtpAuth => "enable Authenticated SMTP for this mailbox in Microsoft 365",
            Self::Account => {
                "check the account's status and sending limits at the relay, or add another relay"
            }
            Self::Relaying => {
                "set `username` and `password_file` to authenticate, or allow this host to send through the relay"
            }
            Self::Sender => "set `from` in [deliver.email] to a sender address that the relay allows",
            Self::Address => "allow this host's IP address on the relay, or use a different relay",
            Self::Tls => "use `smtp+starttls://` or `smtps://` in `relays`, with a trusted certificate",
            Self::Settings => "check the relay's configuration and `relays` in [deliver.email]",
        }
    }
}

/// Determines the cause of a 4xx or 5xx reply that was received in `phase`.
pub(super) fn classify(phase: Phase, reply: &Reply) -> RejectionCause {
    let words = words(&reply.text());
    let status = enhanced_status(reply);
    if reply.code < 500 {
        return classify_deferral(phase, reply.code, status, &words);
    }
    let known = remedy_by_provider_text(&words)
        .map(RejectionCause::Configuration)
        .or_else(|| by_status(phase, reply.code, status?))
        .or_else(|| by_code(phase, reply.code, &words))
        .or_else(|| by_words(&words));
    // A rejection cannot be about the recipient until `RCPT TO` has named one.
    let known = known.filter(|cause| *cause != RejectionCause::Recipient || phase >= Phase::Rcpt);
    known.unwrap_or(match phase {
        Phase::Token => RejectionCause::Configuration(Remedy::OAuthClient),
        Phase::Connect => RejectionCause::Configuration(Remedy::Address),
        Phase::Hello => RejectionCause::Configuration(Remedy::Name),
        Phase::StartTls => RejectionCause::Configuration(Remedy::Tls),
        Phase::Auth => RejectionCause::Configuration(Remedy::Login),
        Phase::Email => RejectionCause::Configuration(Remedy::Sender),
        // Routing and policy differ between relays, so another relay may accept the email.
        Phase::Rcpt if matches!(status, Some((3 | 4 | 7, _))) => RejectionCause::Message,
        Phase::Rcpt => RejectionCause::Recipient,
        Phase::Data | Phase::Body | Phase::End => RejectionCause::Configuration(Remedy::Account),
    })
}

/// Phrases that identify greylisting.
///
/// "Try again later" is deliberately missing. Some greylisting relays say only that, but so does a relay whose
/// filter is down. Treating the reply as a relay failure ensures that another relay is tried.
const GREYLISTING: &[&str] = &[
    "greylisted",
    "greylisting",
    "graylisted",
    "graylisting",
    // greylistd
    "not yet authorized to deliver",
    // Mimecast
    "internal resource temporarily unavailable",
    "internal resources are temporarily unavailable",
];

/// Determines the cause of a 4xx reply.
fn classify_deferral(phase: Phase, code: u16, status: Option<(u16, u16)>, words: &str) -> RejectionCause {
    if mentions(words, GREYLISTING) {
        return RejectionCause::Temporary;
    }
    // Rate limits are recognizable by their text. Other "temporary" errors may persist until someone changes the
    // configuration.
    let is_throttled = mentions(words, &["limit exceeded", "too many"]);
    if !is_throttled && let Some(remedy) = remedy_by_text(words) {
        return RejectionCause::Configuration(remedy);
    }
    // Without an enhanced status code, 451 means a local error in the relay (RFC 5321).
    let is_about_relay = is_throttled
        || code == 421
        || (code == 451 && status.is_none())
        || matches!(status, Some((3 | 4, _)));
    // A server that performs final delivery may notice a full mailbox only after it has received the body.
    let is_mailbox_full = phase > Phase::Rcpt && status == Some((2, 2));
    if !is_about_relay && (phase == Phase::Rcpt || is_mailbox_full) {
        RejectionCause::Temporary
    } else {
        RejectionCause::Unavailable
    }
}

/// Recognizes replies from large email providers by their text. Their status codes cannot be relied on, because
/// other servers use the same codes with different meanings.
fn remedy_by_provider_text(words: &str) -> Option<Remedy> {
    let remedies: [(Remedy, &[&str]); 4] = [
        (Remedy::UseOAuth, &["basic authentication", "application-specific password", "web browser"]),
        (Remedy::EnableSmtpAuth, &["smtpclientauthentication"]),
        (Remedy::Sender, &["address is not verified", "dkim"]),
        (Remedy::Account, &["sending limit", "sending quota", "relay limit", "sending paused"]),
    ];
    remedies.into_iter().find(|(_, phrases)| mentions(words, phrases)).map(|(remedy, _)| remedy)
}

/// Parses the subject and detail fields of an enhanced status code such as `5.7.1`.
fn enhanced_status(reply: &Reply) -> Option<(u16, u16)> {
    let first = reply.lines.first()?.split_whitespace().next()?;
    let mut parts = first.split('.').map(|part| part.parse::<u16>().ok());
    match (parts.next()??, parts.next()??, parts.next()??, parts.next()) {
        (2 | 4 | 5, subject, detail, None) => Some((subject, detail)),
        _ => None,
    }
}

/// Determines the cause from an enhanced status code. Some codes (x.1.0, x.7.0, x.7.1) are used for all kinds of
/// errors, so they yield `None`.
fn by_status(phase: Phase, code: u16, status: (u16, u16)) -> Option<RejectionCause> {
    let misconfigured = |remedy| Some(RejectionCause::Configuration(remedy));
    match status {
        // Address errors. 1.7 and 1.8 refer to the sender's address.
        (1, 7..=9) => misconfigured(Remedy::Sender),
        (1, 1..=6 | 10) => Some(RejectionCause::Recipient),
        // Exchange Online: the authenticated user is not allowed to send as `from`.
        (2, 252) => misconfigured(Remedy::Sender),
        (2, 3) | (3, 4) | (6, _) => Some(RejectionCause::Message),
        (2, _) if phase == Phase::Rcpt => Some(RejectionCause::Recipient),
        // The recipient's mailbox is full. Exchange Online uses 554 instead if the sender's mailbox is full.
        (2, 2) if phase > Phase::Rcpt && code == 552 => Some(RejectionCause::Message),
        // In other phases, a mailbox error refers to the sender's mailbox. 4.5 is Gmail's daily limit.
        (2, _) | (4, 5) => misconfigured(Remedy::Account),
        (3, 2 | 3 | 5) => misconfigured(Remedy::Settings),
        (7, 2 | 17 | 18) => Some(RejectionCause::Recipient),
        (7, 15 | 16 | 19) => Some(RejectionCause::Message),
        (7, 8 | 9 | 11..=14 | 57 | 139) => misconfigured(Remedy::Login),
        (7, 10) => misconfigured(Remedy::Tls),
        // Exchange Online uses this code to reject password logins. Officially the code is about REQUIRETLS, but
        // `pd` never requests that extension.
        (7, 30) => misconfigured(Remedy::UseOAuth),
        // The sender's domain failed an authentication check such as SPF or DKIM.
        (7, 20..=24 | 26 | 27 | 29 | 60) => misconfigured(Remedy::Sender),
        (7, 54 | 64) => misconfigured(Remedy::Relaying),
        (7, 25 | 28 | 500..) => misconfigured(Remedy::Address),
        _ => None,
    }
}

fn by_code(phase: Phase, code: u16, words: &str) -> Option<RejectionCause> {
    let misconfigured = |remedy| Some(RejectionCause::Configuration(remedy));
    match code {
        530 | 534 | 535 | 538 | 525 => {
            misconfigured(if mentions(words, &["starttls"]) { Remedy::Tls } else { Remedy::Login })
        }
        // Postfix uses 504 for any name that is not fully qualified: ours, the sender's or the recipient's.
        504 => by_words(words).or(misconfigured(Remedy::Name)),
        521 => misconfigured(Remedy::Address),
        500 | 502 | 503 | 555 => by_words(words).or(misconfigured(Remedy::Settings)),
        551 | 556 => Some(RejectionCause::Recipient),
        552 if phase == Phase::Rcpt => Some(RejectionCause::Recipient),
        552 => Some(RejectionCause::Message),
        _ => None,
    }
}

fn by_words(words: &str) -> Option<RejectionCause> {
    let relaying = denies_relaying(words).then_some(RejectionCause::Configuration(Remedy::Relaying));
    let is_about_recipient = mentions(
        words,
        &[
            "recipient address rejected",
            "recipient rejected",
            "user unknown",
            "unknown user",
            "no such user",
            "no such recipient",
            "no mailbox",
            "mailbox unavailable",
            "mailbox not found",
            "does not exist",
        ],
    );
    let is_about_message = mentions(words, &["spam message", "as spam", "message content", "virus"]);
    relaying
        .or(is_about_recipient.then_some(RejectionCause::Recipient))
        .or(is_about_message.then_some(RejectionCause::Message))
        .or_else(|| remedy_by_text(words).map(RejectionCause::Configuration))
}

/// Returns the configuration change that the reply text calls for, if any.
fn remedy_by_text(words: &str) -> Option<Remedy> {
    let remedies: [(Remedy, &[&str]); 5] = [
        (Remedy::Name, &["helo", "ehlo", "fully-qualified hostname", "invalid domain name"]),
        (Remedy::Tls, &["starttls", "tls required", "encryption required", "must be encrypted"]),
        (
            Remedy::Login,
            &["authentication", "authenticate", "authenticated", "credentials", "log in", "login"],
        ),
        (
            Remedy::Sender,
            &[
                "sender address",
                "sender rejected",
                "sender verify",
                "sender domain",
                "from address",
                "send as",
            ],
        ),
        (
            Remedy::Address,
            &[
                "client host",
                "your host",
                "your ip",
                "ip address",
                "blocked using",
                "blacklist",
                "blocklist",
                "blacklisted",
                "blocklisted",
                "listed by",
                "listed at",
                "reverse dns",
                "ptr record",
                "your server",
            ],
        ),
    ];
    if denies_relaying(words) {
        return Some(Remedy::Relaying);
    }
    remedies.into_iter().find(|(_, phrases)| mentions(words, phrases)).map(|(remedy, _)| remedy)
}

/// Whether the text is "relay access denied", "relaying denied", "unable to relay", "relay not permitted" or
/// similar.
fn denies_relaying(words: &str) -> bool {
    let denials = [
        "denied",
        "deny",
        "unable",
        "not permitted",
        "not allowed",
        "prohibited",
        "cannot",
        "refused",
        "rejected",
        "credentials",
        "not authorized",
        "disallowed",
        "do not relay",
        "no relaying",
    ];
    mentions(words, &["relay", "relaying", "relayed"]) && mentions(words, &denials)
}

/// Normalizes a reply to lowercase words separated by single spaces. Addresses and host names are removed, because
/// words inside them could falsely match a phrase.
fn words(text: &str) -> String {
    let text = text.to_lowercase();
    let tokens = text.split_whitespace().filter(|word| {
        let bare = word.trim_matches(|c: char| !c.is_alphanumeric());
        !word.contains('@') && !word.starts_with('<') && !bare.contains('.')
    });
    let parts = tokens.flat_map(|word| word.split(|c: char| !c.is_alphanumeric() && c != '-'));
    parts.filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" ")
}

/// Whether any of the phrases occurs in `words`, matching whole words only.
fn mentions(words: &str, phrases: &[&str]) -> bool {
    let words = format!(" {words} ");
    phrases.iter().any(|phrase| words.contains(&format!(" {phrase} ")))
}

#[cfg(test)]
mod tests;
