//! Parses an email. Parsing never fails: input without headers is treated as plain text.

use std::borrow::Cow;
use std::sync::LazyLock;

use mail_parser::{
    AddressList, Charset, Encoding, HeaderForm, HeaderName, Message, MessageParser, MessagePart,
};
use pd_base::details::one_line;
use pd_base::encoding;
use pd_domain::event::{NAME_CHARS_MAX, SUMMARY_CHARS_MAX, ellipsis};
use regex::bytes::Regex;

use super::flowed::Flowed;
use super::{Author, Collector, Email, headers, html};

/// Maximum number of addresses per header, and of text parts and attachments per email.
const LISTED_MAX: usize = 50;
/// Maximum depth to which attached emails are parsed.
const ATTACHED_DEPTH_MAX: usize = 3;

/// One of the conversions in [`html`].
type RenderHtml = fn(&str) -> String;

#[derive(Default)]
struct Content {
    text: String,
    displayed_text: String,
    visible_texts: Vec<String>,
    unwrapped_body: Option<String>,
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
        let Some(head) = MessageParser::new().parse_headers(head.as_bytes()) else { return all_text() };
        let Content { text, displayed_text, visible_texts, unwrapped_body, attachments, attached_emails } =
            content(&repaired);
        let delivered = ["X-Original-To", "Envelope-To", "Delivered-To"].map(|name| header(&head, name));
        let references = [head.references(), head.in_reply_to()].into_iter().flatten();
        let mut email = Self {
            id: head.message_id().map(str::to_owned),
            date: Some(header(&head, "Date")).filter(|date| !date.is_empty()),
            references: references.flat_map(|ids| ids.iter()).map(str::to_owned).collect(),
            from: addresses(head.from()),
            to: delivered
                .into_iter()
                .filter(|address| !address.is_empty())
                .chain(addresses(head.to()))
                .chain(addresses(head.cc()))
                .collect(),
            subject: subject(&head),
            text,
            displayed_text,
            visible_texts,
            attached_text: String::new(),
            unwrapped_body,
            attachments,
            author: Author::Person,
            hops: head.headers().all(HeaderName::Received).count(),
            first_hop: first_hop(&head),
        };
        for attached in attached_emails.into_iter().filter(|_| depth < ATTACHED_DEPTH_MAX) {
            email.attach(Self::parse_at(depth + 1, &attached, None));
        }
        email.author = Author::of(&email, &head, sender);
        email
    }

    fn attach(&mut self, attached: Self) {
        if self.unwrapped_body.is_some() || attached.unwrapped_body.is_some() {
            self.unwrapped_body = Some(paragraphs([&self.body(), &attached.subject, &attached.body()]));
        }
        let texts = [&self.attached_text, &attached.subject, &attached.text, &attached.attached_text];
        self.attached_text = paragraphs(texts);
        self.displayed_text = paragraphs([&self.displayed_text, &attached.displayed_text]);
        self.references.extend(attached.id);
        if self.subject.is_empty() {
            self.subject = attached.subject;
        }
    }
}

/// Joins the non-empty texts with blank lines.
pub(super) fn paragraphs<'a>(texts: impl IntoIterator<Item = &'a String>) -> String {
    texts.into_iter().filter(|text| !text.is_empty()).map(String::as_str).collect::<Vec<_>>().join("\n\n")
}

/// Returns a header's value in lowercase, or an empty string if the header is missing.
pub(super) fn header(head: &Message<'_>, name: &str) -> String {
    let first = head.headers().all(name).next();
    first.map(|field| String::from_utf8_lossy(field.raw_value()).trim().to_lowercase()).unwrap_or_default()
}

/// Each mail server adds its header at the top, so the first server's comes last.
fn first_hop(head: &Message<'_>) -> String {
    let oldest = head.headers().all(HeaderName::Received).last();
    oldest.map(|field| one_line(&String::from_utf8_lossy(field.raw_value()))).unwrap_or_default()
}

/// Decodes the subject. An encoded word that touches plain text is set off by a space, because the filters and dedup
/// keys of existing integrations were made from such subjects.
fn subject(head: &Message<'_>) -> String {
    static ENCODED_WORD: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(r"(?-u)\s*(=\?[^?\s]+\?[BbQq]\?[^?]*\?=)\s*").expect("a valid pattern"));
    static CP932: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(r"(?i-u)=\?cp932\?").expect("a valid pattern"));
    let raw = head.headers().get(HeaderName::Subject).map(|field| field.raw_value()).unwrap_or_default();
    let spaced = ENCODED_WORD.replace_all(raw, b" $1 ");
    // The email parsing library knows this encoding only by its other names.
    let relabeled = CP932.replace_all(&spaced, b"=?windows-31j?");
    let decoded = HeaderForm::Text.parse(&relabeled);
    ellipsis(&one_line(decoded.value().as_text().unwrap_or_default()), SUMMARY_CHARS_MAX).to_string()
}

fn addresses(header: Option<AddressList<'_>>) -> Vec<String> {
    let mailboxes = header.into_iter().flat_map(|list| list.mailboxes());
    let all = mailboxes.filter_map(|mailbox| mailbox.address().or(mailbox.name()));
    all.take(LISTED_MAX).map(|address| ellipsis(address, NAME_CHARS_MAX).to_string()).collect()
}

fn content(raw: &[u8]) -> Content {
    // Attached emails are decoded in `attached_email`, which limits their size.
    let Some(parsed) = MessageParser::new().max_encoded_nesting(0).parse(raw) else {
        return Content::default();
    };
    let message = parsed.root();
    let html_version = |render: RenderHtml| {
        joined_text(message.parts().filter(is_xhtml_body), render)
            .or_else(|| joined_text(message.html_body(), render))
    };
    // If neither body has any text, the text may be in a part that is marked as an attachment.
    let main_version = |render: RenderHtml| {
        joined_text(message.text_body(), render)
            .or_else(|| html_version(render))
            .or_else(|| joined_text(message.parts(), render))
            .unwrap_or_default()
    };
    let flowed = message.text_body().find_map(Flowed::of);
    let unwrapped = |text: &str| flowed.map_or_else(|| text.to_owned(), |flowed| flowed.join_lines(text));
    let text = main_version(html::to_text);
    let unwrapped_body = flowed.map(|flowed| flowed.join_lines(&text));
    let visible_text = unwrapped(&main_version(html::to_visible_text));
    let displayed_text = html_version(html::to_displayed_text)
        .filter(|displayed_text| *displayed_text != text)
        .or_else(|| html::has_markup(&text).then(|| as_seen(&html::to_displayed_text(&unwrapped(&text)))))
        .unwrap_or_default();
    let attached = message.parts().filter(is_file);
    Content {
        text,
        visible_texts: [visible_text, displayed_text.clone()]
            .into_iter()
            .filter(|text| !text.is_empty())
            .collect(),
        displayed_text,
        unwrapped_body,
        attachments: attached.take(LISTED_MAX).map(attachment).collect(),
        attached_emails: message.parts().filter(is_email).take(LISTED_MAX).map(attached_email).collect(),
    }
}

/// Returns the text of the text parts, or `None` if there is none.
fn joined_text<'m>(parts: impl Iterator<Item = MessagePart<'m>>, render: RenderHtml) -> Option<String> {
    let text_parts = parts.filter(|part| part.is_text() || is_xhtml_body(part)).take(LISTED_MAX);
    let texts: Vec<_> = text_parts.map(|part| text(part, render)).collect();
    Some(texts.join("\n").trim().to_owned()).filter(|joined| !joined.is_empty())
}

fn is_xhtml_body(part: &MessagePart<'_>) -> bool {
    part.is_content_type("application", "xhtml+xml") && part.attachment_name().is_none()
}

/// Whether a part is listed as an attachment. That includes inline images, which an alert cannot show.
fn is_file(part: &MessagePart<'_>) -> bool {
    if part.is_text() {
        part.is_attachment() && part.attachment_name().is_some()
    } else {
        !part.is_multipart() && !is_xhtml_body(part)
    }
}

fn is_email(part: &MessagePart<'_>) -> bool {
    part.is_message() || part.is_content_type("message", "rfc822")
}

fn attached_email(part: MessagePart<'_>) -> Vec<u8> {
    let mut kept = Collector::default();
    kept.push(&body(part));
    kept.finish()
}

fn attachment(part: MessagePart<'_>) -> String {
    let kind = part.content_type().map(|content_type| {
        format!(" ({}/{})", content_type.ctype(), content_type.subtype().unwrap_or_default())
    });
    let text = format!("{}{}", part.attachment_name().unwrap_or("unnamed"), kind.unwrap_or_default());
    ellipsis(&one_line(&text), NAME_CHARS_MAX).to_string()
}

/// Returns the body of a part after decoding any base64 or quoted-printable transfer encoding.
fn body(part: MessagePart<'_>) -> Cow<'_, [u8]> {
    if part.encoding() != Encoding::Base64 {
        return part.decoded();
    }
    // A mailing list may append a footer, and a device may label plain text as base64.
    let raw = part.raw_body();
    let encoded = &raw[..memchr::memmem::find(raw, b"\n--").unwrap_or(raw.len())];
    let is_base64 = encoded.iter().all(|byte| byte.is_ascii_alphanumeric() || b"+/= \t\r\n".contains(byte));
    if is_base64 { Encoding::Base64.decode(encoded) } else { Cow::Borrowed(raw) }
}

/// Decodes a text part. The declared charset is only a hint, because it is often wrong.
fn text(part: MessagePart<'_>, render: RenderHtml) -> String {
    let bytes = &*body(part);
    let charset =
        part.content_type().and_then(|content_type| content_type.attribute("charset")).map(str::to_lowercase);
    // These charsets look like ASCII, so they cannot be detected from the bytes.
    let seven_bit = charset.as_ref().filter(|name| name.starts_with("iso-2022-jp") || *name == "utf-7");
    let text = match seven_bit.and_then(|name| Charset::from_label(name.as_bytes())) {
        Some(declared) => declared.decode(bytes),
        None => encoding::decode(bytes, charset.as_deref()).text,
    };
    let text = if part.is_content_type("text", "html") || is_xhtml_body(&part) {
        render(&text)
    } else {
        text.replace("\r\n", "\n").replace('\r', "\n")
    };
    as_seen(&text)
}

/// Replaces no-break spaces, and removes soft hyphens and zero-width spaces. Nobody can see them, so nobody would put
/// them in a filter on purpose.
pub(super) fn as_seen(text: &str) -> String {
    text.replace('\u{a0}', " ").replace(['\u{ad}', '\u{200b}'], "")
}
