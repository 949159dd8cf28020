//! Parses an email. Parsing never fails: input without headers is treated as plain text.

use std::borrow::Cow;

use mail_parser::decoders::base64::base64_decode;
use mail_parser::decoders::charsets::map::charset_decoder;
use mail_parser::decoders::quoted_printable::quoted_printable_decode;
use mail_parser::{Address, HeaderName, Message, MessageParser, MessagePart, MimeHeaders as _, PartType};
use pd_base::details::one_line;
use pd_base::encoding;
use pd_domain::event::{NAME_CHARS_MAX, SUMMARY_CHARS_MAX, ellipsis};

use super::{Author, Collector, Email, headers, html};

/// Maximum number of addresses per header, and of text parts and attachments per email.
const LISTED_MAX: usize = 50;
/// Maximum depth to which attached emails are parsed.
const ATTACHED_DEPTH_MAX: usize = 3;

#[derive(Default)]
struct Content {
    text: String,
    /// The file name and media type of each attachment.
    attachments: Vec<String>,
    attached_emails: Vec<Vec<u8>>,
}

impl Email {
    /// Parses `raw`, the output of a [`Collector`]. `sender` is the envelope sender, if known.
    pub fn parse(raw: &[u8], sender: Option<&str>) -> Self {
        Self::parse_at(0, raw, sender)
    }

    fn parse_at(depth: usize, raw: &[u8], sender: Option<&str>) -> Self {
        let raw = raw.strip_prefix(b"\xef\xbb\xbf").unwrap_or(raw);
        // Mail servers prepend an mbox `From ` line when they pipe an email to a program.
        let raw = raw
            .strip_prefix(b"From ")
            .and_then(|rest| rest.splitn(2, |byte| *byte == b'\n').nth(1))
            .unwrap_or(raw);
        let all_text =
            || Self { text: encoding::decode(raw, None).text.trim().to_owned(), ..Self::default() };
        let Some((repaired, head_bytes)) = headers::repaired(raw) else { return all_text() };
        // Some devices use their local character encoding even in headers.
        let head = encoding::decode(&repaired[..head_bytes], None).text;
        let head = head_parser().parse_headers(head.as_bytes());
        let Some(head) = head.filter(|head| !head.parts.is_empty()) else { return all_text() };
        let Content { text, attachments, attached_emails } = content(&repaired);
        let delivered = ["X-Original-To", "Envelope-To", "Delivered-To"].map(|name| header(&head, name));
        let references =
            [head.references(), head.in_reply_to()].into_iter().filter_map(|value| value.as_text_list());
        let mut email = Self {
            id: head.message_id().map(str::to_owned),
            date: Some(header(&head, "Date")).filter(|date| !date.is_empty()),
            references: references.flatten().map(ToString::to_string).collect(),
            from: addresses(head.from()),
            to: delivered
                .into_iter()
                .filter(|address| !address.is_empty())
                .chain(addresses(head.to()))
                .chain(addresses(head.cc()))
                .collect(),
            subject: ellipsis(&one_line(head.subject().unwrap_or_default()), SUMMARY_CHARS_MAX).to_string(),
            text,
            attached_text: String::new(),
            attachments,
            author: Author::Person,
            hops: head.header_values(HeaderName::Received).count(),
        };
        for attached in attached_emails.into_iter().filter(|_| depth < ATTACHED_DEPTH_MAX) {
            email.attach(Self::parse_at(depth + 1, &attached, None));
        }
        email.author = Author::of(&email, &head, sender);
        email
    }

    fn attach(&mut self, attached: Self) {
        let texts = [&self.attached_text, &attached.subject, &attached.text, &attached.attached_text];
        self.attached_text = paragraphs(texts);
        self.references.extend(attached.id);
        if self.subject.is_empty() {
            self.subject = attached.subject;
        }
    }
}

/// Returns a header parser that leaves dates unparsed. The library's date parser swallows the next header if a date
/// ends in a short time zone such as `UT`.
fn head_parser() -> MessageParser {
    let parser = MessageParser::new().with_mime_headers().with_address_headers().with_message_ids();
    parser.header_text(HeaderName::Subject)
}

/// Joins the non-empty texts with blank lines.
pub(super) fn paragraphs<'a>(texts: impl IntoIterator<Item = &'a String>) -> String {
    texts.into_iter().filter(|text| !text.is_empty()).map(String::as_str).collect::<Vec<_>>().join("\n\n")
}

/// Returns a header's value in lowercase, or an empty string if the header is missing.
pub(super) fn header(head: &Message<'_>, name: &str) -> String {
    let found = head.headers_raw().find(|(header_name, _)| header_name.eq_ignore_ascii_case(name));
    found.map(|(_, value)| value.trim().to_lowercase()).unwrap_or_default()
}

fn addresses(header: Option<&Address<'_>>) -> Vec<String> {
    let all =
        header.into_iter().flat_map(Address::iter).filter_map(|mailbox| mailbox.address().or(mailbox.name()));
    all.take(LISTED_MAX).map(|address| ellipsis(address, NAME_CHARS_MAX).to_string()).collect()
}

fn content(raw: &[u8]) -> Content {
    // Use the library only to locate the parts. Its decoder trusts incorrect charsets, and recurses into attached
    // emails to any depth that the sender chooses.
    let parser = MessageParser::new()
        .with_mime_headers()
        .ignore_header(HeaderName::ContentTransferEncoding)
        .default_header_ignore();
    let Some(message) = parser.parse(raw) else { return Content::default() };
    let joined = |parts: &mut dyn Iterator<Item = &MessagePart<'_>>| {
        let texts: Vec<_> = parts
            .filter(|part| part.is_text() && !is_email(part))
            .take(LISTED_MAX)
            .filter_map(|part| text(raw, part))
            .collect();
        Some(texts.join("\n").trim().to_owned()).filter(|joined_text| !joined_text.is_empty())
    };
    // The library classifies a part as an attachment if it is truncated or its boundary is missing, so fall back to
    // all parts.
    let text = joined(&mut message.text_bodies())
        .or_else(|| joined(&mut message.html_bodies()))
        .or_else(|| joined(&mut message.parts.iter()));
    let attached = message.attachments().filter(|part| !part.is_text() || part.attachment_name().is_some());
    let attachments = attached.take(LISTED_MAX).map(attachment).collect();
    let attached_emails = message.parts.iter().filter(|part| is_email(part)).take(LISTED_MAX);
    let attached_emails = attached_emails.filter_map(|part| attached_email(raw, part)).collect();
    // Dropping deeply nested emails would recurse and could overflow the stack, so take them apart iteratively.
    let mut parts = message.parts;
    while let Some(part) = parts.pop() {
        if let PartType::Message(inner) = part.body {
            parts.extend(inner.parts);
        }
    }
    Content { text: text.unwrap_or_default(), attachments, attached_emails }
}

fn is_email(part: &MessagePart<'_>) -> bool {
    part.is_message() || part.is_content_type("message", "rfc822")
}

fn attached_email(raw: &[u8], part: &MessagePart<'_>) -> Option<Vec<u8>> {
    let mut kept = Collector::default();
    kept.push(&body(raw, part)?);
    Some(kept.finish())
}

fn attachment(part: &MessagePart<'_>) -> String {
    let kind = part.content_type().map(|content_type| {
        format!(" ({}/{})", content_type.ctype(), content_type.subtype().unwrap_or_default())
    });
    let text = format!("{}{}", part.attachment_name().unwrap_or("unnamed"), kind.unwrap_or_default());
    ellipsis(&one_line(&text), NAME_CHARS_MAX).to_string()
}

/// Returns the body of a part after decoding any base64 or quoted-printable transfer encoding.
fn body<'r>(raw: &'r [u8], part: &MessagePart<'_>) -> Option<Cow<'r, [u8]>> {
    let head = head_parser().parse_headers(raw.get(part.offset_header as usize..part.offset_body as usize)?);
    let transfer = head
        .as_ref()
        .and_then(|message| message.parts.first()?.content_transfer_encoding())
        .unwrap_or_default();
    let body = raw.get(part.offset_body as usize..part.offset_end as usize)?;
    let decoded = match transfer.to_lowercase().as_str() {
        // Stop at the next boundary. The library looks for headers inside a base64-encoded email, so the end offset
        // that it reports can lie beyond that boundary.
        "base64" => base64_decode(&body[..memchr::memmem::find(body, b"\n--").unwrap_or(body.len())]),
        "quoted-printable" => quoted_printable_decode(body),
        _ => None,
    };
    Some(decoded.map_or(Cow::Borrowed(body), Cow::Owned))
}

fn text(raw: &[u8], part: &MessagePart<'_>) -> Option<String> {
    let bytes = &*body(raw, part)?;
    let charset =
        part.content_type().and_then(|content_type| content_type.attribute("charset")).map(str::to_lowercase);
    // These charsets look like ASCII, so they cannot be detected from the bytes.
    let seven_bit = charset.as_ref().filter(|name| name.starts_with("iso-2022-jp") || *name == "utf-7");
    let text = match seven_bit.and_then(|name| charset_decoder(name.as_bytes())) {
        Some(decode) => Cow::Owned(decode(bytes)),
        None => encoding::decode(bytes, charset.as_deref()).text,
    };
    Some(if part.is_content_type("text", "html") {
        html::to_text(&text)
    } else {
        text.replace("\r\n", "\n").replace('\r', "\n")
    })
}
