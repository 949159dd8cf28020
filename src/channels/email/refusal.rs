//! Finds the cause of a refusal: the mail, for which it is final, or the settings of `pd` or the relay, where another
//! relay may accept the mail and an administrator has to act. Enhanced status codes (RFC 3463) decide first, then the
//! code, then the words, and finally the phase of the session.

use super::connection::Reply;
use super::session::Phase;

/// Why a relay did not accept a mail.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum RefusalCause {
    /// The recipient or the text: every relay would refuse.
    Mail,
    /// Nothing is wrong: the mail should be sent again later, as with greylisting.
    Temporary,
    /// A limit of this relay, permanent for this mail; another relay may accept it.
    Limits,
    /// The settings of `pd` or of the relay.
    Configuration(Remedy),
    /// The relay is unreachable, or the connection broke; it may be back in a moment.
    Unreachable,
    Timeout,
}

/// What an administrator has to change so that a relay accepts mail.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Remedy {
    Name,
    Login,
    Relaying,
    Sender,
    Address,
    Tls,
    Settings,
}

impl Remedy {
    /// Continues a sentence after a semicolon.
    pub(super) fn advice(self) -> &'static str {
        match self {
            Self::Name => "set `helo` in [deliver.email] to this host's fully qualified domain name",
            Self::Login => "check `username` and `password_file` in [deliver.email]",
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

/// The cause of a reply of 4xx or 5xx in this phase.
pub(super) fn classify(phase: Phase, reply: &Reply) -> RefusalCause {
    let words = words(&reply.text());
    if reply.code < 500 {
        // Greylisting and rate limits name themselves; other "temporary" errors may last until somebody changes
        // something.
        let waits = mentions(
            &words,
            &["greylisted", "greylisting", "graylisted", "graylisting", "limit exceeded", "too many"],
        );
        return remedy_by_text(&words)
            .filter(|_| !waits)
            .map_or(RefusalCause::Temporary, RefusalCause::Configuration);
    }
    let known = enhanced(reply).and_then(by_status).or_else(|| by_code(reply.code, &words));
    known.or_else(|| by_words(&words)).unwrap_or(match phase {
        Phase::Connect => RefusalCause::Configuration(Remedy::Address),
        Phase::Hello => RefusalCause::Configuration(Remedy::Name),
        Phase::StartTls => RefusalCause::Configuration(Remedy::Tls),
        Phase::Auth => RefusalCause::Configuration(Remedy::Login),
        Phase::Mail => RefusalCause::Configuration(Remedy::Sender),
        Phase::Rcpt | Phase::Data | Phase::Body | Phase::End => RefusalCause::Mail,
    })
}

/// Subject and detail of an enhanced status code such as `5.7.1`.
fn enhanced(reply: &Reply) -> Option<(u16, u16)> {
    let first = reply.lines.first()?.split_whitespace().next()?;
    let mut parts = first.split('.').map(|part| part.parse::<u16>().ok());
    match (parts.next()??, parts.next()??, parts.next()??, parts.next()) {
        (2 | 4 | 5, subject, detail, None) => Some((subject, detail)),
        _ => None,
    }
}

/// The cause by an enhanced status code alone. Some codes (x.1.0, x.7.0, x.7.1) are used for anything.
fn by_status(status: (u16, u16)) -> Option<RefusalCause> {
    let ours = |remedy| Some(RefusalCause::Configuration(remedy));
    match status {
        // Addresses: 1.7 and 1.8 are about the sender's.
        (1, 7..=9) => ours(Remedy::Sender),
        (1, 1..=6 | 10) => Some(RefusalCause::Mail),
        // Exchange Online: the login may not send as `from`.
        (2, 252) => ours(Remedy::Sender),
        (2, _) | (3, 4) | (6, _) => Some(RefusalCause::Mail),
        (3, 2 | 3 | 5) => ours(Remedy::Settings),
        (7, 2 | 15..=19) => Some(RefusalCause::Mail),
        (7, 8 | 9 | 11..=14 | 57 | 139) => ours(Remedy::Login),
        (7, 10 | 30) => ours(Remedy::Tls),
        // Authentication of the sender's domain, such as SPF and DKIM.
        (7, 20..=24 | 26 | 27 | 29 | 60) => ours(Remedy::Sender),
        (7, 54 | 64) => ours(Remedy::Relaying),
        (7, 25 | 28 | 500..) => ours(Remedy::Address),
        _ => None,
    }
}

fn by_code(code: u16, words: &str) -> Option<RefusalCause> {
    let ours = |remedy| Some(RefusalCause::Configuration(remedy));
    match code {
        530 | 534 | 535 | 538 | 525 => {
            ours(if mentions(words, &["starttls"]) { Remedy::Tls } else { Remedy::Login })
        }
        // Postfix uses it for any name that is not fully qualified: ours, the sender's or the recipient's.
        504 => by_words(words).or(ours(Remedy::Name)),
        521 => ours(Remedy::Address),
        500 | 502 | 503 | 555 => by_words(words).or(ours(Remedy::Settings)),
        551 | 552 | 556 => Some(RefusalCause::Mail),
        _ => None,
    }
}

fn by_words(words: &str) -> Option<RefusalCause> {
    let relaying = refuses_relaying(words).then_some(RefusalCause::Configuration(Remedy::Relaying));
    let of_the_mail = mentions(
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
            "spam message",
            "message rejected",
            "message content",
            "virus",
        ],
    );
    relaying
        .or(of_the_mail.then_some(RefusalCause::Mail))
        .or_else(|| remedy_by_text(words).map(RefusalCause::Configuration))
}

/// What the words ask us to change, if anything.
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
    if refuses_relaying(words) {
        return Some(Remedy::Relaying);
    }
    remedies.into_iter().find(|(_, phrases)| mentions(words, phrases)).map(|(remedy, _)| remedy)
}

/// "Relay access denied", "relaying denied", "unable to relay", "relay not permitted" and the like.
fn refuses_relaying(words: &str) -> bool {
    let no = [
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
    mentions(words, &["relay", "relaying", "relayed"]) && mentions(words, &no)
}

/// The words of a reply in lower case, with one space between them. Addresses and host names, which may contain
/// anything, are removed.
fn words(text: &str) -> String {
    let text = text.to_lowercase();
    let said = text.split_whitespace().filter(|word| {
        let bare = word.trim_matches(|c: char| !c.is_alphanumeric());
        !word.contains('@') && !word.starts_with('<') && !bare.contains('.')
    });
    let said = said.flat_map(|word| word.split(|c: char| !c.is_alphanumeric() && c != '-'));
    said.filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" ")
}

/// Whether one of the phrases occurs in whole words.
fn mentions(words: &str, phrases: &[&str]) -> bool {
    let words = format!(" {words} ");
    phrases.iter().any(|phrase| words.contains(&format!(" {phrase} ")))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Replies as they are seen in the wild: Postfix, Exim, Sendmail, Exchange, Exchange Online, Google.
    #[test]
    fn refusals_are_read_for_whose_fault_they_are() {
        use RefusalCause::{Configuration, Mail, Temporary};
        use Remedy::{Address, Login, Name, Relaying, Sender, Tls};
        for (phase, said, expected) in [
            // A name that is not full. Postfix says so when the recipient is named.
            (
                Phase::Rcpt,
                "504 5.5.2 <pd-1>: Helo command rejected: need fully-qualified hostname",
                Configuration(Name),
            ),
            (Phase::Rcpt, "450 4.7.1 <pd-1>: Helo command rejected: Host not found", Configuration(Name)),
            (Phase::Hello, "501 Syntactically invalid HELO argument(s)", Configuration(Name)),
            (Phase::Hello, "501 5.5.4 Invalid domain name", Configuration(Name)),
            (
                Phase::Hello,
                "421 4.7.0 Try again later, closing connection. (EHLO) abc123 - gsmtp",
                Configuration(Name),
            ),
            (Phase::Hello, "550 No.", Configuration(Name)),
            // No login, or a wrong one.
            (
                Phase::Mail,
                "530 5.7.0 Authentication Required. For more information, go to",
                Configuration(Login),
            ),
            (
                Phase::Mail,
                "530 5.7.57 Client not authenticated to send mail. [AM0P190CA0001]",
                Configuration(Login),
            ),
            (Phase::Rcpt, "550 5.7.1 Authentication required", Configuration(Login)),
            (Phase::Auth, "535 5.7.8 Error: authentication failed: UGFzc3dvcmQ6", Configuration(Login)),
            (Phase::Auth, "535 5.7.3 Authentication unsuccessful", Configuration(Login)),
            (
                Phase::Auth,
                "535 5.7.139 Authentication unsuccessful, SmtpClientAuthentication is disabled",
                Configuration(Login),
            ),
            (Phase::Auth, "535", Configuration(Login)),
            (Phase::Mail, "530 5.7.0 Must issue a STARTTLS command first", Configuration(Tls)),
            (Phase::Rcpt, "421 4.7.0 TLS required for RCPT domain, closing connection.", Configuration(Tls)),
            // Relaying.
            (Phase::Rcpt, "554 5.7.1 <ann@example.com>: Relay access denied", Configuration(Relaying)),
            (Phase::Rcpt, "454 4.7.1 <ann@example.com>: Relay access denied", Configuration(Relaying)),
            (
                Phase::Rcpt,
                "554 <ann@example.com>: Recipient address rejected: Relay access denied",
                Configuration(Relaying),
            ),
            (Phase::Rcpt, "550 5.7.1 <ann@example.com>... Relaying denied", Configuration(Relaying)),
            (Phase::Rcpt, "550 relay not permitted", Configuration(Relaying)),
            (
                Phase::Rcpt,
                "550 5.7.54 SMTP; Unable to relay recipient in non-accepted domain",
                Configuration(Relaying),
            ),
            (Phase::Rcpt, "550 5.7.64 TenantAttribution; Relay Access Denied", Configuration(Relaying)),
            (
                Phase::Rcpt,
                "550 5.7.1 Invalid credentials for relay [192.0.2.1]. The IP address",
                Configuration(Relaying),
            ),
            // Our address, our sender.
            (Phase::Connect, "554 5.7.1 No SMTP service here", Configuration(Address)),
            (
                Phase::Rcpt,
                "554 5.7.1 Service unavailable; Client host [192.0.2.1] blocked using bl.example",
                Configuration(Address),
            ),
            (Phase::Rcpt, "550 5.7.606 Access denied, banned sending IP [192.0.2.1]", Configuration(Address)),
            (
                Phase::Rcpt,
                "450 4.7.25 Client host rejected: cannot find your hostname, [192.0.2.1]",
                Configuration(Address),
            ),
            (
                Phase::End,
                "550 5.7.26 This mail has been blocked because the sender is unauthenticated",
                Configuration(Sender),
            ),
            (Phase::Mail, "550 5.7.1 not you", Configuration(Sender)),
            (
                Phase::Rcpt,
                "553 5.7.1 <pd@example.com>: Sender address rejected: not owned by user ann",
                Configuration(Sender),
            ),
            (
                Phase::Rcpt,
                "450 4.1.8 <pd@example.com>: Sender address rejected: Domain not found",
                Configuration(Sender),
            ),
            (
                Phase::End,
                "554 5.2.252 SendAsDenied; pd@example.com not allowed to send as",
                Configuration(Sender),
            ),
            // The recipient, the text.
            (Phase::Rcpt, "550 5.1.1 <ann@relay.example>: Recipient address rejected: User unknown", Mail),
            (
                Phase::Rcpt,
                "550 5.1.10 RESOLVER.ADR.RecipientNotFound; Recipient not found by SMTP address",
                Mail,
            ),
            (Phase::Rcpt, "550 5.4.1 Recipient address rejected: Access denied. [AM0P190CA0001]", Mail),
            (Phase::Rcpt, "550 5.1.1 The email account that you tried to reach does not exist.", Mail),
            (Phase::Rcpt, "550 Empfänger unbekannt", Mail),
            (Phase::Rcpt, "550 <relay@example.com> denied", Mail),
            (
                Phase::Rcpt,
                "504 5.5.2 <ann@db1>: Recipient address rejected: need fully-qualified address",
                Mail,
            ),
            (Phase::Rcpt, "550", Mail),
            (Phase::Mail, "552 5.3.4 Message size exceeds fixed limit", Mail),
            (Phase::End, "554 5.7.1 Spam message rejected", Mail),
            (Phase::End, "554 5.6.0 spam", Mail),
            // Later.
            (
                Phase::Rcpt,
                "450 4.2.0 <ann@example.com>: Recipient address rejected: Greylisted, see",
                Temporary,
            ),
            (Phase::Rcpt, "451 4.7.1 Greylisting in action, please come back later", Temporary),
            (Phase::Rcpt, "450 4.7.1 Client host rejected: greylisted", Temporary),
            (Phase::Rcpt, "451", Temporary),
            (Phase::Mail, "452 4.3.1 Insufficient system storage", Temporary),
            (Phase::Rcpt, "450 4.2.1 Peak SMTP relay limit exceeded for customer.", Temporary),
            (Phase::Rcpt, "452 4.2.2 The recipient's inbox is out of storage space.", Temporary),
            (Phase::Connect, "421 4.3.2 busy", Temporary),
        ] {
            let (code, text) = said.split_at(3);
            let reply = Reply { code: code.parse().unwrap_or_default(), lines: vec![text.trim().to_owned()] };
            assert_eq!(classify(phase, &reply), expected, "{phase:?}: {said}");
        }
    }
}
