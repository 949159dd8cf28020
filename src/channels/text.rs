//! Makes foreign text safe for a mail, a terminal or a timeline, and fits it to its reader.

use std::sync::Arc;

use pd_base::details::{Part, cut_point, is_hidden as invisible, one_line, parts};
use pd_base::time::Timestamp;
use pd_base::zone::Zone;
use pd_domain::event::ellipsis;

/// Maximum length of a provider's reply.
const REASON_CHARS_MAX: usize = 300;

/// `text` with its line breaks (all as `\n`), without other invisible characters.
pub(super) fn lines(text: &str) -> String {
    text.replace("\r\n", "\n").chars().filter(|c| *c == '\n' || *c == '\t' || !invisible(*c)).collect()
}

/// `text` in at most `chars_max` characters, including `end` if something is missing: cut between words, and never
/// within a URL.
pub(super) fn cut(text: &str, chars_max: usize, end: &str) -> String {
    let Some((at, _)) = text.char_indices().nth(chars_max) else { return text.to_owned() };
    let Some(kept) = chars_max.checked_sub(end.chars().count()) else { return String::new() };
    let bytes = text.char_indices().nth(kept).map_or(at, |(at, _)| at);
    let kept = text[..cut_point(text, bytes)].trim_end_matches([' ', ',', ';', ':', '(', '-']);
    if kept.is_empty() { String::new() } else { format!("{kept}{end}") }
}

/// As [`cut`], with `…`, for a limit in bytes.
pub(super) fn cut_bytes(text: &str, bytes_max: usize) -> String {
    if text.len() <= bytes_max {
        return text.to_owned();
    }
    let kept = text[..cut_point(text, bytes_max.saturating_sub('…'.len_utf8()))].trim_end();
    if kept.is_empty() { String::new() } else { format!("{kept}…") }
}

/// Replaces typographic characters by those that every telephone has. In a text message, one of them alone would halve the
/// room.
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

/// Replaces times such as `2026-01-05T07:00:00Z` by the time in `zone`. Those in URLs stay.
pub(super) fn local_times(line: &str, zone: &Zone) -> String {
    const DATE: &[u8] = b"0000-00-00T00:00";
    // Most lines have none.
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
                .all(|(is, form)| if *form == b'0' { is.is_ascii_digit() } else { is == form })
        }) {
            let ends = |c: char| !(c.is_ascii_alphanumeric() || matches!(c, ':' | '.' | '+' | '-'));
            let end = rest[at..].find(ends).map_or(rest.len(), |length| at + length);
            let end = at + rest[at..end].trim_end_matches(['.', ':', '-']).len();
            // Without a zone nobody knows which one is meant.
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

/// `text` with invisible characters escaped, such as `\u{1b}`: a terminal shows them and obeys none.
pub(super) fn escape_invisible(text: &str) -> String {
    let mut shown = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            '\n' => shown.push_str("\\n"),
            '\r' => shown.push_str("\\r"),
            '\t' => shown.push_str("\\t"),
            c if invisible(c) => shown.extend(c.escape_unicode()),
            c => shown.push(c),
        }
    }
    shown
}

/// A provider's reply for a timeline: on one line, cut, and without the recipient's address.
pub(super) fn reason(text: &str, address: &str) -> Arc<str> {
    ellipsis(&redact(&one_line(text), address), REASON_CHARS_MAX)
}

/// Replaces each mention of `address`, in upper or lower case.
fn redact(text: &str, address: &str) -> String {
    // ASCII folding keeps byte positions, so that a match in the folded text is one in the text.
    let (folded, sought) = (text.to_ascii_lowercase(), address.trim().to_ascii_lowercase());
    if sought.is_empty() {
        return text.to_owned();
    }
    let (mut left_out, mut from) = (String::with_capacity(text.len()), 0);
    for (at, found) in folded.match_indices(&sought) {
        left_out.push_str(&text[from..at]);
        left_out.push_str("(address)");
        from = at + found.len();
    }
    left_out.push_str(&text[from..]);
    left_out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_of_others_is_made_safe() {
        for (text, line, shown) in [
            ("disk full", "disk full", "disk full"),
            ("a\r\nBcc: x@y", "a  Bcc: x@y", "a\\r\\nBcc: x@y"),
            ("\u{1b}[2Jgone\u{7}", "[2Jgone", "\\u{1b}[2Jgone\\u{7}"),
            ("\u{9b}31m", "31m", "\\u{9b}31m"),
            ("a\u{202e}b", "ab", "a\\u{202e}b"),
            ("Füße 💥", "Füße 💥", "Füße 💥"),
        ] {
            assert_eq!(one_line(text), line, "{text:?}");
            assert_eq!(escape_invisible(text), shown, "{text:?}");
        }
        assert_eq!(lines("a\r\nb\u{7}\tc"), "a\nb\tc");
    }

    #[test]
    fn a_reason_does_not_name_the_address() {
        let said = reason("550 5.1.1 <Ann@Example.com>: no ann@example.com here\r\n", "ann@example.com");
        assert_eq!(said.as_ref(), "550 5.1.1 <(address)>: no (address) here");
        assert_eq!(reason(&"x".repeat(1000), "a@b").chars().count(), REASON_CHARS_MAX);
        assert_eq!(reason("said", "").as_ref(), "said");
    }

    #[test]
    fn it_is_cut_between_words() {
        for (text, max, kept) in [
            ("disk full on db1", 16, "disk full on db1"),
            ("disk full on db1", 15, "disk full on..."),
            ("disk full, on db1", 14, "disk full..."),
            ("Füße und Hände", 10, "Füße..."),
            ("see https://a.example/x?y=1", 20, "see..."),
            ("disk full", 2, ""),
        ] {
            let cut = cut(text, max, "...");
            assert!(cut.chars().count() <= max, "{cut}");
            assert_eq!(cut, kept, "{text} {max}");
        }
        assert_eq!(cut_bytes("disk full on db1", 14), "disk full…");
        assert_eq!(cut_bytes("disk full on db1", 16), "disk full on db1");
    }

    #[test]
    fn times_are_those_of_the_reader() {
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
