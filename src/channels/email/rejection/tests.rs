//! Tests the classification of replies from real relays.

use super::*;

/// Uses replies seen in the wild from Postfix, Exim, Sendmail, Exchange, Exchange Online and Google.
#[test]
fn rejections_are_classified_by_cause() {
    use RejectionCause::{Configuration, Message, Recipient, Temporary, Unavailable};
    use Remedy::{Account, Address, EnableSmtpAuth, Login, Name, Relaying, Sender, Tls, UseOAuth};
    for (phase, line, expected) in [
        // The EHLO name is not fully qualified. Postfix only reports this at `RCPT TO`.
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
        // Missing or wrong credentials.
        (
            Phase::Email,
            "530 5.7.0 Authentication Required. For more information, go to",
            Configuration(Login),
        ),
        (
            Phase::Email,
            "530 5.7.57 Client not authenticated to send mail. [AM0P190CA0001]",
            Configuration(Login),
        ),
        (Phase::Rcpt, "550 5.7.1 Authentication required", Configuration(Login)),
        (Phase::Auth, "535 5.7.8 Error: authentication failed: UGFzc3dvcmQ6", Configuration(Login)),
        (Phase::Auth, "535 5.7.3 Authentication unsuccessful", Configuration(Login)),
        (
            Phase::Auth,
            "535 5.7.139 Authentication unsuccessful, SmtpClientAuthentication is disabled",
            Configuration(EnableSmtpAuth),
        ),
        (Phase::Auth, "535", Configuration(Login)),
        (Phase::Email, "530 5.7.0 Must issue a STARTTLS command first", Configuration(Tls)),
        (Phase::Rcpt, "421 4.7.0 TLS required for RCPT domain, closing connection.", Configuration(Tls)),
        // The relay denies relaying.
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
        // Our IP address or sender address is rejected.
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
        (Phase::Email, "550 5.7.1 not you", Configuration(Sender)),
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
        // The recipient or the content is rejected.
        (Phase::Rcpt, "550 5.1.1 <ann@relay.example>: Recipient address rejected: User unknown", Recipient),
        (
            Phase::Rcpt,
            "550 5.1.10 RESOLVER.ADR.RecipientNotFound; Recipient not found by SMTP address",
            Recipient,
        ),
        (Phase::Rcpt, "550 5.4.1 Recipient address rejected: Access denied. [AM0P190CA0001]", Recipient),
        (Phase::Rcpt, "550 5.1.1 The email account that you tried to reach does not exist.", Recipient),
        (Phase::Rcpt, "550 Empfänger unbekannt", Recipient),
        (Phase::Rcpt, "550 <relay@example.com> denied", Recipient),
        (
            Phase::Rcpt,
            "504 5.5.2 <ann@db1>: Recipient address rejected: need fully-qualified address",
            Recipient,
        ),
        (Phase::Rcpt, "550", Recipient),
        (Phase::Email, "552 5.3.4 Message size exceeds fixed limit", Message),
        (Phase::End, "554 5.7.1 Spam message rejected", Message),
        (Phase::End, "554 5.6.0 spam", Message),
        (Phase::Rcpt, "550 5.7.1 Prohibited by policy", Message),
        (Phase::Rcpt, "552 5.2.2 Mailbox full", Recipient),
        // The account on the relay has a problem.
        (Phase::End, "554 Message rejected", Configuration(Account)),
        (Phase::End, "554 Message rejected: Email address is not verified.", Configuration(Sender)),
        (Phase::Data, "550 5.4.5 Daily user sending limit exceeded.", Configuration(Account)),
        (Phase::Rcpt, "550 5.4.5", Configuration(Account)),
        (Phase::End, "552 5.2.2 Mailbox full", Message),
        (Phase::End, "554 5.2.2 mailbox full; STOREDRV.Submission.Exception", Configuration(Account)),
        (Phase::Email, "550 5.1.1 User unknown", Configuration(Sender)),
        // Password authentication is disabled.
        (
            Phase::Auth,
            "550 5.7.30 Basic authentication is not supported for Client Submission.",
            Configuration(UseOAuth),
        ),
        (Phase::Email, "550 5.7.30", Configuration(UseOAuth)),
        (
            Phase::Auth,
            "535 5.7.139 Authentication unsuccessful, basic authentication is disabled.",
            Configuration(UseOAuth),
        ),
        (Phase::Auth, "534 5.7.9 Application-specific password required.", Configuration(UseOAuth)),
        (
            Phase::End,
            "550 5.7.30 This message was blocked because it didn't pass DKIM authentication.",
            Configuration(Sender),
        ),
        // Temporary failures.
        (Phase::Rcpt, "450 4.2.0 <ann@example.com>: Recipient address rejected: Greylisted, see", Temporary),
        (Phase::Rcpt, "451 4.7.1 Greylisting in action, please come back later", Temporary),
        (Phase::Rcpt, "450 4.7.1 Client host rejected: greylisted", Temporary),
        (Phase::Rcpt, "450", Temporary),
        (
            Phase::Rcpt,
            "451 192.0.2.1 is not yet authorized to deliver mail from <a@b.c> to <d@e.f>.",
            Temporary,
        ),
        (Phase::Rcpt, "451 Internal resource temporarily unavailable", Temporary),
        (Phase::Data, "451 4.7.1 Service unavailable - try again later", Unavailable),
        (Phase::Rcpt, "451 Temporary local problem - please try later", Unavailable),
        (Phase::End, "452 4.2.2 Mailbox full", Temporary),
        (Phase::Email, "452 4.2.2 Mailbox full", Unavailable),
        (Phase::Email, "452 4.3.1 Insufficient system storage", Unavailable),
        (Phase::Rcpt, "450 4.2.1 Peak SMTP relay limit exceeded for customer.", Unavailable),
        (Phase::Rcpt, "452 4.2.2 The recipient's inbox is out of storage space.", Temporary),
        (Phase::Connect, "421 4.3.2 busy", Unavailable),
    ] {
        let (code, text) = line.split_at(3);
        let reply = Reply { code: code.parse().unwrap_or_default(), lines: vec![text.trim().to_owned()] };
        assert_eq!(classify(phase, &reply), expected, "{phase:?}: {line}");
    }
}
