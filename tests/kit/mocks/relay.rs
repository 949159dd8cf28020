//! How real mail relays refuse: replies of Postfix, Exchange Online and Google, each in its real phase.

use super::smtp::Phase;

/// The mail server whose replies are imitated.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RelayKind {
    Postfix,
    Exchange,
    Google,
}

/// What such a relay refuses.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Restriction {
    /// Clients whose EHLO name is a bare host name.
    BareName,
    /// Clients that did not log in.
    NoLogin,
    /// Recipients in other domains.
    Relaying,
    /// Senders that it does not know yet.
    Greylisting,
    /// Unknown recipients.
    Unknown,
    /// Nothing; but its positive replies are codes without text.
    CodesOnly,
}

/// The client, and what the current command is about.
pub(super) struct Client<'a> {
    /// Its EHLO name.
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

/// The refusal in this phase, if the relay has one.
pub(super) fn rejection(
    house: RelayKind,
    habit: Restriction,
    phase: Phase,
    caller: &Client<'_>,
) -> Option<String> {
    use RelayKind::{Exchange, Google, Postfix};
    let (name, address) = (caller.name, caller.address);
    let said = match (habit, house, phase) {
        // Postfix delays this refusal until the first recipient.
        (Restriction::BareName, Postfix, Phase::Rcpt) if caller.has_bare_name() => {
            format!("504 5.5.2 <{name}>: Helo command rejected: need fully-qualified hostname")
        }
        (Restriction::BareName, Exchange, Phase::Ehlo) if caller.has_bare_name() => {
            "501 5.5.4 Invalid domain name".into()
        }
        (Restriction::BareName, Google, Phase::Ehlo) if caller.has_bare_name() => {
            "421 4.7.0 Try again later, closing connection. (EHLO) 4711 - gsmtp".into()
        }
        (Restriction::NoLogin, Postfix, Phase::Rcpt) if !caller.is_authenticated => {
            "554 5.7.1 <unknown[192.0.2.1]>: Client host rejected: Access denied".into()
        }
        (Restriction::NoLogin, Exchange, Phase::Email) if !caller.is_authenticated => {
            "530 5.7.57 Client not authenticated to send mail. [AM0PR01CA0001.example]".into()
        }
        (Restriction::NoLogin, Google, Phase::Email) if !caller.is_authenticated => {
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
    Some(said)
}
