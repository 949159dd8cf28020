//! Rejection replies from Postfix, Exchange Online and Google. Each reply is sent in the same SMTP phase as on the
//! real relay.

use super::smtp::Phase;

/// The mail server whose replies are imitated.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RelayKind {
    Postfix,
    Exchange,
    Google,
}

/// What the relay rejects.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Restriction {
    /// Clients whose EHLO name is a bare host name.
    BareName,
    /// Clients that did not log in.
    NoLogin,
    /// Recipients in other domains.
    Relaying,
    /// Senders that the relay has not seen before.
    Greylisting,
    /// Unknown recipients.
    Unknown,
    /// Rejects nothing, but sends success replies as bare codes without text.
    CodesOnly,
}

/// The state of the SMTP client during the current command.
pub(super) struct Client<'a> {
    /// The client's EHLO name.
    pub(super) name: &'a str,
    pub(super) is_authenticated: bool,
    /// The sender or recipient of the current command.
    pub(super) address: &'a str,
}

impl Client<'_> {
    fn has_bare_name(&self) -> bool {
        !self.name.contains('.') && !self.name.starts_with('[')
    }
}

/// Returns the relay's rejection reply in this phase, if any.
pub(super) fn rejection(
    relay: RelayKind,
    restriction: Restriction,
    phase: Phase,
    client: &Client<'_>,
) -> Option<String> {
    use RelayKind::{Exchange, Google, Postfix};
    let name = client.name;
    let address = client.address;
    let reply = match (restriction, relay, phase) {
        // Postfix delays this rejection until the first `RCPT TO` command.
        (Restriction::BareName, Postfix, Phase::Rcpt) if client.has_bare_name() => {
            format!("504 5.5.2 <{name}>: Helo command rejected: need fully-qualified hostname")
        }
        (Restriction::BareName, Exchange, Phase::Ehlo) if client.has_bare_name() => {
            "501 5.5.4 Invalid domain name".into()
        }
        (Restriction::BareName, Google, Phase::Ehlo) if client.has_bare_name() => {
            "421 4.7.0 Try again later, closing connection. (EHLO) 4711 - gsmtp".into()
        }
        (Restriction::NoLogin, Postfix, Phase::Rcpt) if !client.is_authenticated => {
            "554 5.7.1 <unknown[192.0.2.1]>: Client host rejected: Access denied".into()
        }
        (Restriction::NoLogin, Exchange, Phase::Email) if !client.is_authenticated => {
            "530 5.7.57 Client not authenticated to send mail. [AM0PR01CA0001.example]".into()
        }
        (Restriction::NoLogin, Google, Phase::Email) if !client.is_authenticated => {
            "530-5.7.0 Authentication Required. For more information, go to\r\n\
             530 5.7.0 https://support.example/mail 4711 - gsmtp"
                .into()
        }
        (Restriction::Relaying, Postfix, Phase::Rcpt) => {
            format!("554 5.7.1 <{address}>: Relay access denied")
        }
        (Restriction::Relaying, Exchange, Phase::Rcpt) => {
            "550 5.7.64 TenantAttribution; Relay Access Denied [AM0PR01CA0001.example]".into()
        }
        (Restriction::Relaying, Google, Phase::Rcpt) => {
            "550-5.7.1 Invalid credentials for relay [192.0.2.1]. The IP\r\n\
             550-5.7.1 address you've registered does not match the domain of the\r\n\
             550 5.7.1 account this email is being sent from. 4711 - gsmtp"
                .into()
        }
        (Restriction::Greylisting, Postfix, Phase::Rcpt) => {
            format!(
                "450 4.2.0 <{address}>: Recipient address rejected: Greylisted, see http://grey.example/help"
            )
        }
        (Restriction::Greylisting, Exchange, Phase::Rcpt) => {
            "451 4.7.500 Server busy. Please try again later from [192.0.2.1]. (AS77713)".into()
        }
        (Restriction::Greylisting, Google, Phase::Rcpt) => {
            "451 4.3.0 Mail server temporarily rejected message. 4711 - gsmtp".into()
        }
        (Restriction::Unknown, Postfix, Phase::Rcpt) => {
            format!(
                "550 5.1.1 <{address}>: Recipient address rejected: User unknown in local recipient table"
            )
        }
        (Restriction::Unknown, Exchange, Phase::Rcpt) => {
            "550 5.4.1 Recipient address rejected: Access denied. [AM0PR01CA0001.example]".into()
        }
        (Restriction::Unknown, Google, Phase::Rcpt) => {
            "550-5.1.1 The email account that you tried to reach does not exist. Please try\r\n\
             550 5.1.1 double-checking the recipient's email address. 4711 - gsmtp"
                .into()
        }
        _ => return None,
    };
    Some(reply)
}
