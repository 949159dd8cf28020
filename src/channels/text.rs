//! Sanitizes untrusted text for emails, terminals and timelines, and adapts it for the recipient.

use std::sync::Arc;

use pd_base::details::{Part, cut_point, is_hidden as invisible, one_line, parts};
use pd_base::time::Timestamp;
use pd_base::zone::Zone;
use pd_domain::event::ellipsis;

/// Maximum length of a provider's response text.
const REASON_CHARS_MAX: usize = 300;

/// Normalizes line breaks to `\n` and removes all other invisible characters except tabs.
pub(super) fn lines(text: &str) -> String {
    text.replace("\r\n", "\n").chars().filter(|c| *c == '\n' || *c == '\t' || !invisible(*c)).collect()
}

/// Truncates `text` and appends `end` if anything was removed. The result has at most `chars_max` characters.
/// Prefers to cut between words, and never cuts inside a URL.
pub(super) fn cut(text: &str, chars_max: usize, end: &str) -> String {
    let Some((at, _)) = text.char_indices().nth(chars_max) else { return text.to_owned() };
    let Some(kept) = chars_max.checked_sub(end.chars().count()) else { return String::new() };
    let bytes = text.char_indices().nth(kept).map_or(at, |(at, _)| at);
    let kept = text[..cut_point(text, bytes)].trim_end_matches([' ', ',', ';', ':', '(', '-']);
    if kept.is_empty() { String::new() } else { format!("{kept}{end}") }
}

/// Like [`cut`], but with a limit in bytes and `…` as the ending.
pub(super) fn cut_bytes(text: &str, bytes_max: usize) -> String {
    if text.len() <= bytes_max {
        return text.to_owned();
    }
    let kept = text[..cut_point(text, bytes_max.saturating_sub('…'.len_utf8()))].trim_end();
    if kept.is_empty() { String::new() } else { format!("{kept}…") }
}

/// Replaces typographic characters with equivalents that every phone supports. A single typographic character would
/// halve the capacity of an SMS.
pub(super) fn simplify_punctuation(text: &str) -> String {
    let mut simple = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            '…' => simple.push_str("..."),
            '‘' | '’' | '‚' | '`' | '´' => simple.push('\''),
            '“' | '”' | '„' | '«' | '»' => simple.push('"'),
            '‐'..='―' | '−' | '•' | '·' => simple.push('-'),
            '→' => simple.push_str("->"),
            '×' => simple.push('x'),
            '\t' | '\u{a0}' | '\u{2000}'..='\u{200a}' | '\u{202f}' => simple.push(' '),
            c => simple.push(c),
        }
    }
    simple
}

/// Converts timestamps such as `2026-01-05T07:00:00Z` to the time in `zone`. Timestamps inside URLs are left alone.
pub(super) fn local_times(line: &str, zone: &Zone) -> String {
    const DATE: &[u8] = b"0000-00-00T00:00";
    // Fast path: most lines contain no timestamp.
    if !line.contains('T') {
        return line.to_owned();
    }
    let mut local = String::with_capacity(line.len());
    for part in parts(line) {
        let mut rest = match part {
            Part::Link(url) => {
                local.push_str(url);
                continue;
            }
            Part::Text(text) => text,
        };
        while let Some(at) = rest.as_bytes().windows(DATE.len()).position(|bytes| {
            bytes
                .iter()
                .zip(DATE)
                .all(|(byte, pattern)| if *pattern == b'0' { byte.is_ascii_digit() } else { byte == pattern })
        }) {
            let ends = |c: char| !(c.is_ascii_alphanumeric() || matches!(c, ':' | '.' | '+' | '-'));
            let end = rest[at..].find(ends).map_or(rest.len(), |length| at + length);
            let end = at + rest[at..end].trim_end_matches(['.', ':', '-']).len();
            // A timestamp without a UTC offset is ambiguous, so leave it unchanged.
            let has_zone = rest[at + DATE.len()..end].contains(['Z', '+', '-']);
            let time = Timestamp::parse(&rest[at..end]).filter(|_| has_zone);
            local.push_str(&rest[..at]);
            match time {
                Some(time) => local.push_str(&zone.format(time)),
                None => local.push_str(&rest[at..end]),
            }
            rest = &rest[end..];
        }
        local.push_str(rest);
    }
    local
}

/// Escapes invisible characters, as in `\u{1b}`, so that a terminal displays them instead of interpreting them.
pub(super) fn escape_invisible(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            '\n' => escaped.push_str("\\n"),
            '\r' => escaped.push_str("\\r"),
            '\t' => escaped.push_str("\\t"),
            c if invisible(c) => escaped.extend(c.escape_unicode()),
            c => escaped.push(c),
        }
    }
    escaped
}

/// Formats a provider's response text for a timeline by putting it on one line, truncating it, and redacting the
/// recipient's address.
pub(super) fn reason(text: &str, address: &str) -> Arc<str> {
    ellipsis(&redact(&one_line(text), address), REASON_CHARS_MAX)
}

/// Replaces every occurrence of `address`, ignoring case.
fn redact(text: &str, address: &str) -> String {
    // ASCII case folding preserves byte offsets, so a match in the folded text is valid in the original.
    let folded = text.to_ascii_lowercase();
    let needle = address.trim().to_ascii_lowercase();
    if needle.is_empty() {
        return text.to_owned();
    }
    let mut redacted = String::with_capacity(text.len());
    let mut from = 0;
    for (at, found) in folded.match_indices(&needle) {
        redacted.push_str(&text[from..at]);
        redacted.push_str("(address)");
        from = at + found.len();
    }
    redacted.push_str(&text[from..]);
    redacted
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn untrusted_text_is_sanitized() {
        for (text, line, escaped) in [
            ("disk full", "disk full", "disk full"),
            ("a\r\nBcc: x@y", "a  Bcc: x@y", "a\\r\\nBcc: x@y"),
            ("\u{1b}[2Jgone\u{7}", "[2Jgone", "\\u{1b}[2Jgone\\u{7}"),
            ("\u{9b}31m", "31m", "\\u{9b}31m"),
            ("a\u{202e}b", "ab", "a\\u{202e}b"),
            ("Füße 💥", "Füße 💥", "Füße 💥"),
        ] {
            assert_eq!(one_line(text), line, "{text:?}");
            assert_eq!(escape_invisible(text), escaped, "{text:?}");
        }
        assert_eq!(lines("a\r\nb\u{7}\tc"), "a\nb\tc");
    }

    #[test]
    fn recipient_address_is_redacted_from_failure_reason() {
        let redacted = reason("550 5.1.1 <Ann@Example.com>: no ann@example.com here\r\n", "ann@example.com");
        assert_eq!(redacted.as_ref(), "550 5.1.1 <(address)>: no (address) here");
        assert_eq!(reason(&"x".repeat(1000), "a@b").chars().count(), REASON_CHARS_MAX);
        assert_eq!(reason("said", "").as_ref(), "said");
    }

    #[test]
    fn text_is_truncated_at_word_boundaries() {
        for (text, max, expected) in [
            ("disk full on db1", 16, "disk full on db1"),
            ("disk full on db1", 15, "disk full on..."),
            ("disk full, on db1", 14, "disk full..."),
            ("Füße und Hände", 10, "Füße..."),
            ("see https://a.example/x?y=1", 20, "see..."),
            ("disk full", 2, ""),
        ] {
            let cut = cut(text, max, "...");
            assert!(cut.chars().count() <= max, "{cut}");
            assert_eq!(cut, expected, "{text} {max}");
        }
        assert_eq!(cut_bytes("disk full on db1", 14), "disk full…");
        assert_eq!(cut_bytes("disk full on db1", 16), "disk full on db1");
    }

    #[test]
    fn timestamps_are_converted_to_recipient_time_zone() {
        let zone = Zone::named_or_utc("Europe/Berlin");
        for (line, expected) in [
            ("since: 2026-01-05T07:00:00Z", "since: Mon 5 Jan 2026 08:00"),
            (
                "from 2026-01-05T07:00:00.123Z, to 2026-07-05T07:00+00:00.",
                "from Mon 5 Jan 2026 08:00, to Sun 5 Jul 2026 09:00.",
            ),
            (
                "Graph: https://g.example/?from=2026-01-05T07:00:00Z",
                "Graph: https://g.example/?from=2026-01-05T07:00:00Z",
            ),
            ("local 2026-01-05T07:00:00", "local 2026-01-05T07:00:00"),
            ("2026-13-99T99:99:99Z", "2026-13-99T99:99:99Z"),
            ("Total", "Total"),
        ] {
            assert_eq!(local_times(line, &zone), expected);
        }
    }
}
