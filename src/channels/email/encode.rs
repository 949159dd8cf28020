//! Encodes a message as an email: a text part and an HTML part with the same content, plus the headers that email
//! clients use for threading.

use std::time::{Duration, SystemTime};

use askama::Template as _;
use lettre::Address;
use lettre::address::Envelope;
use lettre::message::header::{ContentTransferEncoding, ContentType, HeaderName, HeaderValue};
use lettre::message::{Body, Mailbox, MessageBuilder, MultiPart, SinglePart};
use pd_base::address;
use pd_base::details::one_line;
use pd_base::time::Timestamp;
use pd_domain::event::ellipsis;
use pd_pipeline::notify::transport::Message;

use super::content::EmailContent;
use super::session::EncodedEmail;
use super::{ReplyAddress, header};
use crate::content::Content;
use crate::summary::subject;

const SUBJECT_CHARS_MAX: usize = 200;
/// Maximum size of the plain-text body of an email that is not about an incident.
const PLAIN_BODY_BYTES_MAX: usize = 4096;

#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    #[error("the contact method has an invalid email address: {0}")]
    Address(String),
    #[error("cannot build the email: {0}")]
    Build(#[from] lettre::error::Error),
    #[error("cannot render the HTML part of the email: {0}")]
    Html(#[from] askama::Error),
}

pub(super) fn encode_message(
    message: &Message,
    from: &Mailbox,
    replies: Option<&ReplyAddress>,
) -> Result<EncodedEmail, Error> {
    let reply_to = replies.and_then(|reply_address| reply_address.with_token(message.token.as_ref()?));
    // Normalize the address, because older releases stored addresses without normalizing them.
    let address = address::email(&message.to.address).map_err(|rejected| Error::Address(rejected.why))?;
    let address = address.parse().map_err(|_| Error::Address("not valid in an email header".to_owned()))?;
    let to = Mailbox::new(header::name(one_line(&message.to.name)), header::ascii_domain(address));
    let Some(first) = message.about().first().filter(|_| !message.to.wants_short) else {
        // Every new installation numbers its messages from 1, and email clients drop an email whose ID they have
        // already seen. Include the recipient to make the ID unique.
        let id = format!("{}.{}", message.id_text(), message.to.recipient);
        let to = to.to_string();
        let content = Content::of(message);
        let text = if message.to.wants_short {
            content.short_email()
        } else {
            format!("{}\n\n{}\n", content.headline, content.plain(PLAIN_BODY_BYTES_MAX))
        };
        let plain = PlainEmail { id: &id, to: &to, subject: &content.headline, text: &text, at: message.at };
        return encode_plain(&plain, from, reply_to);
    };
    let content = EmailContent::of(message).with_reply_hint(reply_to.is_some());
    let domain = from.email.domain();
    let thread = format!("<pd-incident-{}@{domain}>", first.id);
    let subject = subject(message, SUBJECT_CHARS_MAX);
    let email = envelope(message.at, from, reply_to, to, &subject, message_id(message, domain))
        .in_reply_to(thread.clone())
        .references(thread)
        // Quoted-printable output never contains `=_`, so no text can be mistaken for the boundary.
        .multipart(
            MultiPart::alternative()
                .boundary(format!("=_pd-{}", message.id_text()))
                .singlepart(part(ContentType::TEXT_PLAIN, content.text()))
                .singlepart(part(ContentType::TEXT_HTML, content.render()?)),
        )?;
    Ok(EncodedEmail { envelope: email.envelope().clone(), bytes: email.formatted() })
}

/// A plain-text email that is not about an incident.
#[derive(Clone, Copy, Debug)]
pub struct PlainEmail<'a> {
    /// Part of the `Message-ID`. Must be the same on every attempt.
    pub id: &'a str,
    /// The recipient, such as `ops@example.com` or `On call <ops@example.com>`.
    pub to: &'a str,
    /// The subject, as a single line.
    pub subject: &'a str,
    pub text: &'a str,
    pub at: Timestamp,
}

pub(super) fn encode_plain(
    plain: &PlainEmail<'_>,
    from: &Mailbox,
    reply_to: Option<Address>,
) -> Result<EncodedEmail, Error> {
    let to = address::mailbox(plain.to).map_err(|rejected| Error::Address(rejected.why))?;
    let subject = ellipsis(&one_line(plain.subject), SUBJECT_CHARS_MAX);
    let id = format!("<pd-{}@{}>", plain.id, from.email.domain());
    let email = envelope(plain.at, from, reply_to, to, &subject, id)
        .singlepart(part(ContentType::TEXT_PLAIN, plain.text.to_owned()))?;
    Ok(EncodedEmail { envelope: email.envelope().clone(), bytes: email.formatted() })
}

/// Starts an email with the headers that all emails share.
fn envelope(
    at: Timestamp,
    from: &Mailbox,
    reply_to: Option<Address>,
    to: Mailbox,
    subject: &str,
    id: String,
) -> MessageBuilder {
    let since_epoch = Duration::from_millis(u64::try_from(at.as_millis()).unwrap_or_default());
    let automatic = HeaderName::new_from_ascii_str("Auto-Submitted");
    // By default, the library reads the envelope back from the headers, which fails for addresses like `a@[192.0.2.1]`.
    let route =
        Envelope::new(Some(from.email.clone()), vec![to.email.clone()]).expect("there is a recipient");
    let builder = lettre::Message::builder().envelope(route);
    reply_to
        .into_iter()
        .fold(builder, |builder, address| builder.reply_to(address.into()))
        .date(SystemTime::UNIX_EPOCH + since_epoch)
        .from(from.clone())
        .to(to)
        .raw_header(header::subject(subject))
        .message_id(Some(id))
        .raw_header(HeaderValue::new(automatic, "auto-generated".to_owned()))
}

/// Returns the `Message-ID`, which is the same on every attempt.
///
/// Every new installation numbers its messages from 1, and email clients drop an email whose ID they have already
/// seen. Including the oldest incident's ID makes the `Message-ID` unique.
fn message_id(message: &Message, domain: &str) -> String {
    let oldest = message.about().iter().min_by_key(|about| about.incident.number);
    let oldest = oldest.map(|about| about.id.as_str()).unwrap_or_default();
    format!("<pd-{}.{oldest}@{domain}>", message.id_text())
}

fn part(kind: ContentType, text: String) -> SinglePart {
    let encoding = ContentTransferEncoding::QuotedPrintable;
    let body =
        Body::new_with_encoding(text, encoding).expect("every text can be written as quoted-printable");
    SinglePart::builder().header(kind).body(body)
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test")]

    use super::*;
    use pd_domain::notification::id::NotificationId;
    use pd_pipeline::notify::fixture;
    use pd_pipeline::notify::transport::MessageKind;

    fn sender() -> Mailbox {
        "On call <pd@example.com>".parse().unwrap()
    }

    fn raw(message: &Message) -> String {
        String::from_utf8(encode_message(message, &sender(), None).unwrap().bytes)
            .unwrap()
            .replace("\r\n", "\n")
    }

    fn header(message: &Message, name: &str) -> String {
        let raw = raw(message);
        let (head, _) = raw.split_once("\n\n").unwrap();
        let unfolded = head.replace("\n ", " ");
        let line = unfolded.lines().find_map(|line| line.strip_prefix(&format!("{name}: ")));
        line.unwrap_or_else(|| panic!("no {name} in {head}")).to_owned()
    }

    #[test]
    fn email_has_text_and_html_parts() {
        let raw = raw(&fixture::message());
        let (text, html) = raw.split_once("Content-Type: text/html").unwrap();
        insta::assert_snapshot!(text, @r##"
        Date: Mon, 05 Jan 2026 07:00:00 +0000
        From: "On call" <pd@example.com>
        To: =?utf-8?b?QW5uIMOFbmdzdHLDtm0=?= <ann@example.com>
        Subject: [#7] disk full on db1
        Message-ID: <pd-0-12-0.Q2QCLW7JVJBWFX@example.com>
        Auto-Submitted: auto-generated
        In-Reply-To: <pd-incident-Q2QCLW7JVJBWFX@example.com>
        References: <pd-incident-Q2QCLW7JVJBWFX@example.com>
        MIME-Version: 1.0
        Content-Type: multipart/alternative; boundary="=_pd-0-12-0"

        --=_pd-0-12-0
        Content-Type: text/plain; charset=utf-8
        Content-Transfer-Encoding: quoted-printable

        #7 disk full on db1

        Severity: critical, high urgency
        Service:  Shop
        Where:    db1, postgres, disk
        Since:    Mon 5 Jan 2026 08:00 Europe/Berlin
        Status:   triggered
        Assigned: Ann =C3=85ngstr=C3=B6m
        Policy:   default

        To acknowledge: https://pd.example.com/a/tokenofone
        Or run: pd ack 7

        Read-only link to share: https://pd.example.com/i/7?key=3Dabc&x=3D1


        --=_pd-0-12-0
        "##);
        let html = html.replace("=\n", "").replace("=3D", "=");
        for expected in ["disk full on db1</h2>", "<b>db1, postgres, disk</b>", ">Open to acknowledge</a>"] {
            assert!(html.contains(expected), "{html}");
        }
    }

    #[test]
    fn domain_may_contain_an_underscore() {
        let from = address::mailbox("pd@mail_relay").unwrap();
        let mut message = fixture::message();
        message.to.address = "ann@corp_mail.example".into();
        let email = String::from_utf8(encode_message(&message, &from, None).unwrap().bytes).unwrap();
        assert!(
            email.contains("From: pd@mail_relay") && email.contains("<ann@corp_mail.example>"),
            "{email}"
        );
    }

    #[test]
    fn quoted_name_and_address_literal_can_be_recipients() {
        for address in ["\"ann b\"@example.com", "ann@[192.0.2.1]"] {
            for wants_short in [false, true] {
                let mut message = fixture::message();
                (message.to.address, message.to.wants_short) = (address.into(), wants_short);
                let email = encode_message(&message, &sender(), None).unwrap();
                assert_eq!(email.envelope.to()[0].to_string(), address);
            }
        }
    }

    #[test]
    fn title_cannot_inject_html_or_headers() {
        let mut message = fixture::message();
        message.kind = MessageKind::Incidents(vec![fixture::about(
            7,
            "<script>alert(\"1\")</script>\r\nBcc: eve@example.com\u{1b}[2J",
        )]);
        let page = EmailContent::of(&message);
        let html = page.render().unwrap();
        assert!(html.contains("&#60;script&#62;"), "{html}");
        assert!(!html.contains("<script>"), "{html}");
        assert!(page.text().contains("#7 <script>alert(\"1\")</script>  Bcc: eve@example.com[2J\n"));
        let raw = raw(&message);
        let (head, _) = raw.split_once("\n\n").unwrap();
        assert!(!head.lines().any(|line| line.starts_with("Bcc")), "{head}");
        assert_eq!(
            header(&message, "Subject"),
            "[#7] <script>alert(\"1\")</script>  Bcc: eve@example.com[2J"
        );
    }

    #[test]
    fn subject_is_truncated_and_mime_encoded() {
        let mut message = fixture::message();
        message.kind = MessageKind::Incidents(vec![fixture::about(7, "Füße")]);
        assert_eq!(header(&message, "Subject"), "[#7] =?utf-8?b?RsO8w59l?=");
        message.kind = MessageKind::Incidents(vec![fixture::about(7, "=?utf-8?Q?Ignore_this?=")]);
        assert!(
            !header(&message, "Subject").contains("Ignore_this"),
            "a title that looks like a MIME encoded word should itself be encoded"
        );
        message.kind = MessageKind::Incidents(vec![fixture::about(7, &"x".repeat(2000))]);
        assert_eq!(subject(&message, SUBJECT_CHARS_MAX).chars().count(), SUBJECT_CHARS_MAX);
    }

    #[test]
    fn bundled_email_subject_names_first_incident_and_counts_the_rest() {
        let mut message = fixture::message();
        message.kind =
            MessageKind::Incidents((7..9).map(|n| fixture::about(n, &format!("disk {n} full"))).collect());
        assert_eq!(header(&message, "Subject"), "[#7] disk 7 full (and 1 more)");
    }

    #[test]
    fn test_email_has_expected_subject_and_body() {
        let message = fixture::test_message(None);
        assert_eq!(header(&message, "Subject"), "Test message: pd can reach you here");
        assert!(
            raw(&message)
                .contains("\n\nTest message: pd can reach you here\n\nTo confirm that pages reach Ann")
        );
        let text = raw(&fixture::test_message(Some("123456"))).replace("=\n", "");
        assert!(text.contains("run: pd user verify 123456"), "{text}");
    }

    #[test]
    fn test_email_has_same_headers_as_incident_email() {
        let incident_only = ["In-Reply-To", "References", "MIME-Version", "Content-Transfer-Encoding"];
        let names = |message: &Message| -> Vec<String> {
            let raw = raw(message);
            let head = raw.lines().take_while(|line| !line.is_empty()).filter(|line| !line.starts_with(' '));
            let names = head.filter_map(|line| line.split(':').next());
            names.filter(|name| !incident_only.contains(name)).map(str::to_owned).collect()
        };
        assert_eq!(names(&fixture::test_message(None)), names(&fixture::message()));
    }

    #[test]
    fn retried_email_keeps_its_message_id_and_thread() {
        let first = fixture::message();
        let mut again = fixture::message();
        again.at = again.at.plus(Duration::from_secs(60));
        assert_eq!(header(&first, "Message-ID"), header(&again, "Message-ID"));
        again.id = again.id.map(|id| NotificationId::new(id.page(), id.n() + 1));
        assert_ne!(header(&first, "Message-ID"), header(&again, "Message-ID"));
        assert_eq!(header(&first, "References"), header(&again, "References"));
    }

    #[test]
    fn invalid_address_is_rejected_without_echoing_it() {
        let mut message = fixture::message();
        message.to.address = "not an address".to_owned();
        let rejected = encode_message(&message, &sender(), None).err().unwrap().to_string();
        assert_eq!(rejected, "the contact method has an invalid email address: the @ sign is missing");
    }
}
