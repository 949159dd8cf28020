//! Classifies the author of an email. Only the envelope and headers are used, because a subject like "Out of
//! office" may belong to a real alert.

use mail_parser::Message;

use super::Email;
use super::parse::header;

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Author {
    /// There is no sign that the email is automated.
    #[default]
    Person,
    /// An automated sender, such as cron or most monitoring systems.
    Program,
    AutomaticReply,
    Bounce,
}

impl Author {
    /// Classifies `email`. `sender` is the envelope sender, if known.
    pub(super) fn of(email: &Email, head: &Message<'_>, sender: Option<&str>) -> Self {
        let has = |name| !header(head, name).is_empty();
        let submitted = header(head, "Auto-Submitted");
        let precedence = header(head, "Precedence");
        let from = email.from.first().map(|address| address.to_lowercase()).unwrap_or_default();
        // An empty sender alone does not imply a bounce: the email may be from a device with no sender address
        // configured.
        let has_no_sender = sender.is_some_and(is_null_sender)
            || (has("Return-Path") && is_null_sender(&header(head, "Return-Path")));
        if header(head, "Content-Type").starts_with("multipart/report")
            || has("X-Failed-Recipients")
            || from.starts_with("mailer-daemon")
            // Virus scanners and email delivery services also send alerts as postmaster, but unlike bounces, those
            // alerts have an envelope sender.
            || (has_no_sender && (mailbox(&from) == "postmaster" || !email.attached_text.is_empty()))
        {
            Self::Bounce
        } else if submitted.starts_with("auto-replied")
            || precedence == "auto_reply"
            || has("X-Autoreply")
            || has("X-Autorespond")
            || header(head, "X-Apple-Action") == "vacation"
            || (has_no_sender && !email.references.is_empty())
            // This header is not enough on its own, because Exchange also adds it to alerts that a mailbox forwards
            // or redirects.
            || (!from.is_empty()
                && header(head, "X-MS-Exchange-Inbox-Rules-Loop") == from
                && (has_no_sender || is_exchange_reply(email, head)))
        {
            Self::AutomaticReply
        } else if has_no_sender
            || !matches!(&*submitted, "" | "no")
            || matches!(&*precedence, "bulk" | "junk" | "list")
            // Programs set this header to stop Exchange mailboxes from auto-replying to them. Exchange's own
            // out-of-office replies also carry it.
            || header(head, "X-Auto-Response-Suppress") == "all"
        {
            Self::Program
        } else {
            Self::Person
        }
    }
}

/// Whether an email sent by an Exchange mailbox rule is a reply, such as an out-of-office notice, rather than a
/// forward. The subject is not used because, unlike the headers, it depends on the mailbox's language.
fn is_exchange_reply(email: &Email, head: &Message<'_>) -> bool {
    // A forward either attaches the original email or quotes it. The quote starts with a line of underscores or
    // with the original's address headers.
    let is_quote_start = |line: &str| {
        let is_address_header = line.split_once([':', '：']).is_some_and(|(name, value)| {
            let has_named_address =
                value.contains('@') && (value.contains(" <") || value.contains(" [mailto:"));
            has_named_address && !name.trim().contains(' ')
        });
        line.starts_with("________") || is_address_header
    };
    let quotes_original =
        !email.attached_text.is_empty() || email.text.lines().map(str::trim).any(is_quote_start);
    header(head, "X-Auto-Response-Suppress") == "all" && !quotes_original
}

/// Whether `sender` is the null sender. Mail servers rewrite the null sender as `MAILER-DAEMON` on delivery.
fn is_null_sender(sender: &str) -> bool {
    let address = sender.trim_matches(['<', '>', ' ']);
    address.is_empty() || mailbox(address).eq_ignore_ascii_case("mailer-daemon")
}

fn mailbox(address: &str) -> &str {
    address.split_once('@').map_or(address, |(name, _)| name)
}
