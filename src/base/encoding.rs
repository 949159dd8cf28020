//! Decodes text in any encoding, or rejects it with a message that explains how to convert it.

use std::borrow::Cow;
use std::fmt::Write as _;
use std::path::Path;
use std::{fmt, io};

use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};
use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE, WINDOWS_1252};

/// Number of bytes examined when guessing an encoding.
const GUESS_BYTES: usize = 64 << 10;

const UTF8_BOM: &[u8] = "\u{feff}".as_bytes();

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Decoded<'a> {
    /// The decoded text. Undecodable characters are replaced with `U+FFFD`.
    pub text: Cow<'a, str>,
    /// How the text was decoded, or `None` for UTF-8 without a byte-order mark.
    pub read_as: Option<ReadAs>,
}

/// How text other than plain UTF-8 was decoded.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ReadAs {
    /// The text has a byte-order mark for this encoding.
    WithBom(&'static str),
    /// This encoding was declared by the sender or guessed from the bytes.
    Other(&'static str),
    /// UTF-8 with a few stray characters in another encoding.
    Mixed,
}

impl fmt::Display for ReadAs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::WithBom(name) => write!(f, "{name} with a byte-order mark"),
            Self::Other(name) => f.write_str(name),
            Self::Mixed => write!(f, "UTF-8 mixed with {}", WINDOWS_1252.name()),
        }
    }
}

/// Decodes text in any encoding. Never fails, so it suits text that must not be lost, such as an event. `charset`
/// is the encoding that the sender declared.
pub fn decode<'a>(bytes: &'a [u8], charset: Option<&str>) -> Decoded<'a> {
    if let Some(decoded) = decode_self_describing(bytes) {
        return decoded;
    }
    match std::str::from_utf8(bytes) {
        Ok(text) => Decoded { text: Cow::Borrowed(text), read_as: None },
        Err(_) => decode_legacy(bytes, charset),
    }
}

/// Reads a text file in UTF-16 or UTF-8, with or without a byte-order mark. For any other encoding, the error names
/// the encoding and the line, and explains how to convert the file.
pub fn read_file(path: &Path) -> io::Result<String> {
    decode_strict(std::fs::read(path)?, Some(path))
}

/// Like [`read_file`], but for bytes that have already been read from `file`, or from standard input if `file` is
/// `None`.
pub fn decode_strict(mut bytes: Vec<u8>, file: Option<&Path>) -> io::Result<String> {
    if bytes.starts_with(UTF8_BOM) {
        bytes.drain(..UTF8_BOM.len());
    } else if let Some(Decoded { text, .. }) = decode_self_describing(&bytes) {
        return Ok(text.into_owned());
    }
    String::from_utf8(bytes).map_err(|error| {
        let at = error.utf8_error().valid_up_to();
        let bytes = error.as_bytes();
        let line = bytes[..at].iter().filter(|byte| **byte == b'\n').count() + 1;
        let mut message = format!("line {line} is not valid UTF-8");
        match decode_legacy(bytes, None).read_as {
            Some(ReadAs::Other(name)) => {
                let _ =
                    write!(message, " (probably {name}); convert the file with: iconv -f {name} -t UTF-8");
                if let Some(file) = file.map(|file| file.display().to_string()) {
                    let _ =
                        write!(message, " {} > {}", shell_quote(&file), shell_quote(&format!("{file}.utf8")));
                }
            }
            _ => message.push_str(", although other lines are; retype that line"),
        }
        io::Error::new(io::ErrorKind::InvalidData, message)
    })
}

/// A buffer that keeps only the beginning and the end of a byte stream, to bound its memory use.
#[derive(Debug)]
pub struct HeadAndTail {
    bytes: Vec<u8>,
    keep: usize,
}

impl HeadAndTail {
    /// Creates a buffer that keeps at least `keep` bytes at each end.
    pub fn new(keep: usize) -> Self {
        Self { bytes: Vec::new(), keep }
    }

    pub fn push(&mut self, more: &[u8]) {
        self.bytes.extend_from_slice(more);
        if self.bytes.len() > 4 * self.keep {
            // Cut at even offsets, so that two-byte characters stay intact.
            self.bytes.drain(self.keep & !1..(self.bytes.len() - self.keep) & !1);
        }
    }

    pub fn into_bytes(self) -> Vec<u8> {
        self.bytes
    }
}

/// Removes the middle of text that is longer than `chars_max` characters. Both ends are kept, because that is where
/// error messages usually appear.
pub fn truncate_middle(text: &str, chars_max: usize) -> Cow<'_, str> {
    const MARK: &str = "\n… truncated …\n";
    if text.len() <= chars_max || text.chars().nth(chars_max).is_none() {
        return Cow::Borrowed(text);
    }
    let half = chars_max.saturating_sub(MARK.chars().count()) / 2;
    let head = text.char_indices().nth(half).map_or(text.len(), |(at, _)| at);
    let tail = text.char_indices().rev().nth(half.saturating_sub(1)).map_or(0, |(at, _)| at);
    Cow::Owned(format!("{}{MARK}{}", &text[..head], if half == 0 { "" } else { &text[tail..] }))
}

/// Quotes a name for a shell if necessary.
pub fn shell_quote(name: &str) -> String {
    let plain = |c: char| c.is_alphanumeric() || "/._-+".contains(c);
    if name.chars().all(plain) { name.to_owned() } else { format!("'{}'", name.replace('\'', r"'\''")) }
}

/// Decodes text that has a byte-order mark. Also decodes UTF-16 without a byte-order mark, which is detected by the
/// alternating zero bytes at the start of the text.
fn decode_self_describing(bytes: &[u8]) -> Option<Decoded<'_>> {
    let (encoding, rest, has_bom) = match (Encoding::for_bom(bytes), bytes) {
        (Some((encoding, mark)), _) => (encoding, &bytes[mark..], true),
        (None, [1..=255, 0] | [1..=255, 0, 1..=255, 0, ..]) => (UTF_16LE, bytes, false),
        (None, [0, 1..=255] | [0, 1..=255, 0, 1..=255, ..]) => (UTF_16BE, bytes, false),
        (None, _) => return None,
    };
    if encoding == UTF_8 {
        let Decoded { text, read_as } = match std::str::from_utf8(rest) {
            Ok(text) => Decoded { text: Cow::Borrowed(text), read_as: None },
            Err(_) => decode_legacy(rest, None),
        };
        return Some(Decoded { text, read_as: read_as.or(Some(ReadAs::WithBom(UTF_8.name()))) });
    }
    // Ignore a leftover byte at the end. It is assumed to be a line feed that another program appended.
    let whole = &rest[..rest.len() & !1];
    let (text, _) = encoding.decode_without_bom_handling(whole);
    let name = encoding.name();
    let read_as = if has_bom { ReadAs::WithBom(name) } else { ReadAs::Other(name) };
    Some(Decoded { text, read_as: Some(read_as) })
}

/// Decodes text that is neither UTF-8 nor UTF-16.
fn decode_legacy<'a>(bytes: &'a [u8], charset: Option<&str>) -> Decoded<'a> {
    let unicode = [UTF_8, UTF_16LE, UTF_16BE];
    let declared = charset.and_then(|name| Encoding::for_label_no_replacement(name.as_bytes()));
    let declared = declared.filter(|encoding| !unicode.contains(encoding));
    if declared.is_none() && is_mostly_utf8(bytes) {
        return Decoded { text: Cow::Owned(decode_mixed(bytes)), read_as: Some(ReadAs::Mixed) };
    }
    let encoding = declared.unwrap_or_else(|| guess(bytes));
    let (text, _) = encoding.decode_without_bom_handling(bytes);
    Decoded { text, read_as: Some(ReadAs::Other(encoding.name())) }
}

fn guess(bytes: &[u8]) -> &'static Encoding {
    // Start at the first byte that is not ASCII, with some context before it.
    let first = bytes.iter().position(|byte| !byte.is_ascii()).unwrap_or(0);
    let from = first.saturating_sub(16);
    let part = &bytes[from..bytes.len().min(from + GUESS_BYTES)];
    let mut detector = EncodingDetector::new(Iso2022JpDetection::Deny);
    detector.feed(part, true);
    detector.guess(None, Utf8Detection::Deny)
}

/// Whether most non-ASCII characters are valid UTF-8. Text in another encoding rarely passes this test by chance.
fn is_mostly_utf8(bytes: &[u8]) -> bool {
    let mut valid = 0usize;
    let mut invalid = 0usize;
    for chunk in bytes.utf8_chunks() {
        valid += chunk.valid().chars().filter(|c| !c.is_ascii()).count();
        invalid += usize::from(!chunk.invalid().is_empty());
    }
    valid > invalid
}

/// Decodes UTF-8 that contains stray Windows-1252 characters, as in a log that several programs write to. A UTF-8
/// character that was truncated at the end of a line or string becomes `U+FFFD`.
fn decode_mixed(bytes: &[u8]) -> String {
    let mut text = String::with_capacity(bytes.len() + 16);
    let mut chunks = bytes.utf8_chunks().peekable();
    while let Some(chunk) = chunks.next() {
        text.push_str(chunk.valid());
        let next = chunks.peek().and_then(|next| next.valid().chars().next());
        let is_lead_byte = chunk.invalid().first().is_some_and(|byte| (0xc2..=0xf4).contains(byte));
        if is_lead_byte && matches!(next, None | Some('"' | '\\' | '\n' | '\r' | '…')) {
            text.push(char::REPLACEMENT_CHARACTER);
        } else {
            text.push_str(&WINDOWS_1252.decode_without_bom_handling(chunk.invalid()).0);
        }
    }
    text
}

/// Wraps `text` in double quotes, escaping double quotes, backslashes and unprintable characters.
pub fn quoted(text: &str) -> String {
    let escaped = |c: char| if c == '\'' { c.to_string() } else { c.escape_debug().to_string() };
    format!("\"{}\"", text.chars().map(escaped).collect::<String>())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn encoded(label: &str, text: &str) -> Vec<u8> {
        match label {
            "utf-16le" => text.encode_utf16().flat_map(u16::to_le_bytes).collect(),
            "utf-16be" => text.encode_utf16().flat_map(u16::to_be_bytes).collect(),
            _ => {
                let (bytes, _, lost) = Encoding::for_label(label.as_bytes()).unwrap().encode(text);
                assert!(!lost, "{label} cannot encode {text}");
                bytes.into_owned()
            }
        }
    }

    #[test]
    fn common_encodings_are_detected_and_decoded() {
        for (label, text) in [
            ("utf-8", "Kühlung ausgefallen 🔥"),
            ("utf-16le", "{\"summary\":\"Kühlung ausgefallen\"}"),
            ("utf-16be", "{\"summary\":\"Сервер недоступен\"}"),
            ("windows-1252", "{\"summary\":\"Straße 5: Kühlung ausgefallen\"}"),
            ("windows-1252", "{\"summary\":\"Gerät defekt\"}"),
            ("windows-1252", "{\"summary\":\"température trop élevée – 45 °C\"}"),
            ("windows-1252", "{\"summary\":\"Conexión perdida: señal débil\"}"),
            ("windows-1252", "{\"summary\":\"Strømmen er gået på kølerummet\"}"),
            ("windows-1251", "{\"summary\":\"Сервер недоступен, нет места на диске\"}"),
            ("windows-1250", "{\"summary\":\"Serwer nie odpowiada, brak połączenia z bazą\"}"),
            ("shift_jis", "{\"summary\":\"サーバーが応答しません。ディスクを確認してください\"}"),
            ("gbk", "{\"summary\":\"服务器没有响应，请检查磁盘空间\"}"),
        ] {
            let bytes = encoded(label, text);
            assert_eq!(decode(&bytes, None).text, text, "{label}");
            assert_eq!(decode(&bytes, Some("utf-8")).text, text, "{label}");
        }
        // This text is too short for encoding detection, so the declared encoding is used.
        let bytes = encoded("iso-8859-7", "μ");
        assert_eq!(decode(&bytes, Some("ISO-8859-7")).text, "μ");
    }

    #[test]
    fn decoder_detects_byte_order_marks_and_mixed_encodings() {
        let read = |bytes: &[u8]| {
            let decoded = decode(bytes, None);
            (
                decoded.text.into_owned(),
                decoded.read_as.map(|read_as| read_as.to_string()).unwrap_or_default(),
            )
        };
        let expected = |text: &str, how: &str| (text.to_owned(), how.to_owned());
        assert_eq!(read(b"\xef\xbb\xbf{}"), expected("{}", "UTF-8 with a byte-order mark"));
        assert_eq!(read(b"\xff\xfe{\0}\0\n"), expected("{}", "UTF-16LE with a byte-order mark"));
        assert_eq!(read(b"\xfe\xff\0{\0}"), expected("{}", "UTF-16BE with a byte-order mark"));
        assert_eq!(read("{é, ü, \u{0}".as_bytes()), expected("{é, ü, \u{0}", ""));
        assert_eq!(
            read(b"gr\xc3\xbcn, bl\xc3\xa4ulich, wei\xdf!"),
            expected("grün, bläulich, weiß!", "UTF-8 mixed with windows-1252")
        );
        assert_eq!(
            read(b"\"gr\xc3\xbcn, bl\xc3\xa4ulich, wei\xc3\"").0,
            "\"grün, bläulich, wei\u{fffd}\"",
            "a truncated UTF-8 sequence should become a replacement character"
        );
        assert_eq!(read(b""), expected("", ""));
    }

    #[test]
    fn truncation_keeps_head_and_tail() {
        assert_eq!(truncate_middle("ü".repeat(50).as_str(), 50), "ü".repeat(50));
        let text = format!("begin {} end", "ж".repeat(500));
        let short = truncate_middle(&text, 60);
        assert!(
            short.starts_with("begin ж") && short.ends_with("ж end") && short.contains("… truncated …"),
            "{short}"
        );
        assert!((58..=60).contains(&short.chars().count()), "{short}");
        assert_eq!(truncate_middle("long enough", 3), "\n… truncated …\n");
        let mut ends = HeadAndTail::new(10);
        for n in 0..1000 {
            ends.push(format!("{n:03} ").as_bytes());
        }
        let bytes = ends.into_bytes();
        assert!(
            bytes.len() <= 44 && bytes.starts_with(b"000 001 00") && bytes.ends_with(b" 998 999 "),
            "{bytes:?}"
        );
    }

    #[test]
    fn legacy_encoding_is_rejected_with_conversion_hint() {
        let rejected = |bytes: &[u8], file: Option<&str>| {
            decode_strict(bytes.to_vec(), file.map(Path::new)).unwrap_err().to_string()
        };
        let text = encoded("windows-1252", "# Dienste\nname = \"Kühlung der Gebäude\"\n");
        assert_eq!(
            rejected(&text, Some("my file.toml")),
            "line 2 is not valid UTF-8 (probably windows-1252); convert the file with: iconv -f windows-1252 -t UTF-8 'my file.toml' \
             > 'my file.toml.utf8'"
        );
        assert_eq!(
            rejected(&text, None),
            "line 2 is not valid UTF-8 (probably windows-1252); convert the file with: iconv -f windows-1252 -t UTF-8"
        );
        assert_eq!(
            rejected(b"a = \"\xc3\xbc\xc3\xa4\"\nb = \"\xfc\"", None),
            "line 2 is not valid UTF-8, although other lines are; retype that line"
        );
        for bytes in [&b"\xef\xbb\xbfa = 1"[..], b"\xff\xfea\0 \0=\0 \x001\0", b"a = 1"] {
            assert_eq!(decode_strict(bytes.to_vec(), None).unwrap(), "a = 1");
        }
    }
}
