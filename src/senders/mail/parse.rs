//! Reads a mail. Nothing is refused: what has no head is all text.

use std::borrow::Cow;

use mail_parser::decoders::base64::base64_decode;
use mail_parser::decoders::charsets::map::charset_decoder;
use mail_parser::decoders::quoted_printable::quoted_printable_decode;
use mail_parser::{Address, HeaderName, Message, MessageParser, MessagePart, MimeHeaders as _, PartType};
use pd_base::details::one_line;
use pd_base::encoding;
use pd_domain::event::{NAME_CHARS_MAX, SUMMARY_CHARS_MAX, ellipsis};

use super::{Author, Mail, html};

/// Maximum number of addresses in a header, of texts, and of attachments.
const LISTED_MAX: usize = 50;
/// Exchange marks its absence notices like any mail of a program, so only the subject tells.
const ABSENCE_SUBJECTS: [&str; 6] = [
    "automatic reply:",
    "out of office",
    "auto-reply:",
    "automatische antwort:",
    "réponse automatique",
    "respuesta automática:",
];

impl Mail {
    /// `raw` is from a [`Collector`](super::Collector). `sender` is that of the envelope, if it is known.
    pub fn parse(raw: &[u8], sender: Option<&str>) -> Self {
        let raw = raw.strip_prefix(b"\xef\xbb\xbf").unwrap_or(raw);
        // Mail servers put this line before what they pipe.
        let raw = raw
            .strip_prefix(b"From ")
            .and_then(|rest| rest.splitn(2, |byte| *byte == b'\n').nth(1))
            .unwrap_or(raw);
        let lines = raw.split_inclusive(|byte| *byte == b'\n');
        let head_bytes: usize = lines.take_while(|line| !line.trim_ascii().is_empty()).map(<[u8]>::len).sum();
        // Devices write their own encoding into the head, too.
        let head = format!("{}\n\n", encoding::decode(&raw[..head_bytes], None).text.trim_end());
        let head = MessageParser::default().parse_headers(&head);
        let is_known = |it: &mail_parser::Header<'_>| !matches!(it.name, HeaderName::Other(_));
        let Some(head) = head.filter(|head| !head.parts.is_empty() && head.headers().iter().any(is_known))
        else {
            return Self { text: encoding::decode(raw, None).text.trim().to_owned(), ..Self::default() };
        };
        let (text, attachments) = content(raw);
        let delivered = ["X-Original-To", "Envelope-To", "Delivered-To"].map(|name| header(&head, name));
        let references =
            [head.references(), head.in_reply_to()].into_iter().filter_map(|it| it.as_text_list());
        let mut mail = Self {
            id: head.message_id().or(head.header_raw("Date")).map(str::to_owned),
            references: references.flatten().map(ToString::to_string).collect(),
            from: addresses(head.from()),
            to: delivered
                .into_iter()
                .filter(|it| !it.is_empty())
                .chain(addresses(head.to()))
                .chain(addresses(head.cc()))
                .collect(),
            subject: ellipsis(&one_line(head.subject().unwrap_or_default()), SUMMARY_CHARS_MAX).to_string(),
            text,
            attachments,
            author: Author::Person,
            hops: head.header_values(HeaderName::Received).count(),
        };
        mail.author = author(&mail, &head, sender == Some("") || header(&head, "Return-Path") == "<>");
        mail
    }
}

/// In lower case; empty if there is none.
fn header(head: &Message<'_>, name: &str) -> String {
    let found = head.headers_raw().find(|(it, _)| it.eq_ignore_ascii_case(name));
    found.map(|(_, value)| value.trim().to_lowercase()).unwrap_or_default()
}

fn addresses(header: Option<&Address<'_>>) -> Vec<String> {
    let all = header.into_iter().flat_map(Address::iter).filter_map(|it| it.address().or(it.name()));
    all.take(LISTED_MAX).map(|it| ellipsis(it, NAME_CHARS_MAX).to_string()).collect()
}

fn author(mail: &Mail, head: &Message<'_>, has_no_sender: bool) -> Author {
    let has = |name| !header(head, name).is_empty();
    let (submitted, precedence) = (header(head, "Auto-Submitted"), header(head, "Precedence"));
    let subject = mail.subject.to_lowercase();
    if header(head, "Content-Type").starts_with("multipart/report")
        || has("X-Failed-Recipients")
        || mail.from.iter().any(|it| it.to_lowercase().starts_with("mailer-daemon"))
    {
        Author::Bounce
    } else if submitted.starts_with("auto-replied") || precedence == "auto_reply" || has("X-Autoreply") || has("X-Autorespond")
        || ABSENCE_SUBJECTS.iter().any(|start| subject.starts_with(start))
        // By itself, an empty sender may be that of a device in which nobody has entered one.
        || (has_no_sender && !mail.references.is_empty())
    {
        Author::AutomaticReply
    } else if has_no_sender
        || !matches!(&*submitted, "" | "no")
        || matches!(&*precedence, "bulk" | "junk" | "list")
    {
        Author::Program
    } else {
        Author::Person
    }
}

/// The text, and the attachments.
fn content(raw: &[u8]) -> (String, Vec<String>) {
    // The library only finds the parts. If it decoded them, it would believe wrong charsets, and recurse into attached
    // mails as deep as a sender likes.
    let parser = MessageParser::new()
        .with_mime_headers()
        .ignore_header(HeaderName::ContentTransferEncoding)
        .default_header_ignore();
    let Some(message) = parser.parse(raw) else { return Default::default() };
    let joined = |parts: &mut dyn Iterator<Item = &MessagePart<'_>>| {
        let texts: Vec<_> =
            parts.filter(|it| it.is_text()).take(LISTED_MAX).filter_map(|it| text(raw, it)).collect();
        Some(texts.join("\n").trim().to_owned()).filter(|it| !it.is_empty())
    };
    // A part that was cut, or whose boundary is missing, counts as an attachment there.
    let text = joined(&mut message.text_bodies())
        .or_else(|| joined(&mut message.html_bodies()))
        .or_else(|| joined(&mut message.parts.iter()));
    let attached = message.attachments().filter(|it| !it.is_text() || it.attachment_name().is_some());
    let attachments = attached.take(LISTED_MAX).map(attachment).collect();
    // Dropping nested mails would recurse, too.
    let mut parts = message.parts;
    while let Some(part) = parts.pop() {
        if let PartType::Message(inner) = part.body {
            parts.extend(inner.parts);
        }
    }
    (text.unwrap_or_default(), attachments)
}

fn attachment(part: &MessagePart<'_>) -> String {
    let kind =
        part.content_type().map(|it| format!(" ({}/{})", it.ctype(), it.subtype().unwrap_or_default()));
    let text = format!("{}{}", part.attachment_name().unwrap_or("no name"), kind.unwrap_or_default());
    ellipsis(&one_line(&text), NAME_CHARS_MAX).to_string()
}

fn text(raw: &[u8], part: &MessagePart<'_>) -> Option<String> {
    let head = MessageParser::default()
        .parse_headers(raw.get(part.offset_header as usize..part.offset_body as usize)?);
    let transfer =
        head.as_ref().and_then(|it| it.parts.first()?.content_transfer_encoding()).unwrap_or_default();
    let body = raw.get(part.offset_body as usize..part.offset_end as usize)?;
    let bytes = match transfer.to_lowercase().as_str() {
        "base64" => base64_decode(body),
        "quoted-printable" => quoted_printable_decode(body),
        _ => None,
    };
    let bytes = bytes.as_deref().unwrap_or(body);
    let charset = part.content_type().and_then(|it| it.attribute("charset")).map(str::to_lowercase);
    // These look like ASCII, so they cannot be told by their bytes.
    let seven_bit = charset.as_ref().filter(|it| it.starts_with("iso-2022-jp") || *it == "utf-7");
    let text = match seven_bit.and_then(|it| charset_decoder(it.as_bytes())) {
        Some(decode) => Cow::Owned(decode(bytes)),
        None => encoding::decode(bytes, charset.as_deref()).text,
    };
    Some(if part.is_content_type("text", "html") { html::to_text(&text) } else { text.replace("\r\n", "\n") })
}
