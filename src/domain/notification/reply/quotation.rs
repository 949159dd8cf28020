//! Extracts the author's own text from a reply by removing the quoted message and the signature.
//!
//! The line that introduces a quotation depends on the email client's language. Quotations are therefore detected
//! by their structure, and by the presence of `pd`'s links.

use super::{TOKEN_CHARS_MIN, Words};
use crate::event::ellipsis;

const OWN_CHARS_MAX: usize = 5_000;
const LINES_MAX: usize = 500;
const LABEL_CHARS_MAX: usize = 20;
const SIGNATURE_CHARS_MAX: usize = 60;
/// Product names that appear in the default signatures of email clients, whatever the language.
const PRODUCTS: [&str; 8] = ["iPhone", "iPad", "iOS", "Android", "Outlook", "Galaxy", "Samsung", "Huawei"];

/// Returns the lines of a reply that its author wrote, normalized for storage.
pub fn strip_quotation(text: &str) -> String {
    let mut lines: Vec<&str> = text.trim().lines().take(LINES_MAX).map(str::trim).collect();
    let starts_quotation = |at: &usize| {
        let rest = &lines[*at..];
        let is_command = *at == 0 && Words::parse(rest[0]).is_some();
        is_quote_marker(rest[0]) || (!is_command && (is_header_block(rest) || is_attribution(rest)))
    };
    lines.truncate((0..lines.len()).find(starts_quotation).unwrap_or(lines.len()));
    if let Some(link) = lines.iter().position(|line| has_action_link(line)) {
        // The reply quotes the original page, but nothing marks where the quotation begins.
        let paragraph = lines[..link].iter().position(|line| line.is_empty());
        lines.truncate(paragraph.unwrap_or(link.min(1)));
    }
    while lines.last().is_some_and(|line| line.is_empty()) {
        lines.pop();
    }
    if matches!(lines[..], [_, .., "", last] if is_signature(last)) {
        lines.pop();
    }
    ellipsis(lines.join("\n").trim(), OWN_CHARS_MAX).to_string()
}

fn is_quote_marker(line: &str) -> bool {
    [">", "--", "____", "——"].iter().any(|start| line.starts_with(start))
}

/// Whether `lines` start with a header block such as `From: …`, `Sent: …`, `To: …`. A block must have at least
/// three labeled lines, and one of them must contain an address or a date.
fn is_header_block(lines: &[&str]) -> bool {
    let has_label = |line: &&&str| {
        let label = line.split_once([':', '：']).map(|(label, _)| label.trim_matches(['*', ' ', '\u{a0}']));
        label.is_some_and(|label| {
            (1..=LABEL_CHARS_MAX).contains(&label.chars().count())
                && !label.contains(|c: char| c.is_ascii_digit())
        })
    };
    let labelled: Vec<_> = lines.iter().take(6).take_while(has_label).collect();
    labelled.len() >= 3
        && labelled.iter().any(|line| line.contains('@') || (has_time(line) && has_year(line)))
}

/// Whether `lines` start with `On DATE, SENDER wrote:`, either on one line or wrapped onto two.
fn is_attribution(lines: &[&str]) -> bool {
    let end = lines.iter().take(2).position(|line| line.ends_with([':', '：']));
    has_time(lines[0])
        && end.is_some_and(|end| {
            let (head, rest) = lines.split_at(end + 1);
            let quoted = rest.iter().find(|line| !line.is_empty());
            head.iter().any(|line| line.contains('@')) || quoted.is_none_or(|line| line.starts_with('>'))
        })
}

/// Whether the line contains a time such as `03:00`, or `03.00` as written in Denmark and Finland.
fn has_time(line: &str) -> bool {
    let is_time = |bytes: &[u8]| matches!(bytes, [b'0'..=b'9', b':' | b'.', b'0'..=b'5', b'0'..=b'9']);
    line.as_bytes().windows(4).any(is_time)
}

fn has_year(line: &str) -> bool {
    line.split(|c: char| !c.is_ascii_digit()).any(|digits| digits.len() == 4 && digits.starts_with("20"))
}

fn is_signature(line: &str) -> bool {
    let text = line.split(['<', '(']).next().unwrap_or_default();
    let mut last_words =
        text.rsplit(|c: char| !c.is_ascii_alphabetic()).filter(|word| !word.is_empty()).take(2);
    text.chars().count() <= SIGNATURE_CHARS_MAX
        && (last_words.any(|word| PRODUCTS.contains(&word)) || text.starts_with("Sent from my"))
}

/// Whether the line contains one of `pd`'s action links, even if an email scanner has wrapped it in another link.
fn has_action_link(line: &str) -> bool {
    let lower = line.to_ascii_lowercase().replace("%2f", "/");
    let is_token = |rest: &str| rest.bytes().take_while(u8::is_ascii_alphanumeric).count() >= TOKEN_CHARS_MIN;
    lower.split("/a/").skip(1).any(is_token)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const LINK: &str = "https://pd.example.com/a/aaaaaaaaaabbbbbbbbbbccccccccccdddddddddd";

    #[test]
    fn quotation_and_signature_are_stripped() {
        let page = format!("disk full on db-1\n\nAcknowledge: {LINK}\n");
        for (text, expected) in [
            ("Ack\n\nOn Mon, 5 Jan 2026 at 03:00, pd <\npd@example.com> wrote:\n\n> resolve", "Ack"),
            ("resolve\nit was DNS\n-- \nOperations", "resolve\nit was DNS"),
            ("ok\n\nSent from my phone\n\nAm 05.01.26 um 03:00 schrieb pd:\n> x", "ok"),
            (
                "ack\n\nSendt fra min iPhone\n\nDen 5. jan. 2026 kl. 03.00 skrev pd <pd@example.com>:\n\nx",
                "ack",
            ),
            ("ack\n\nHent Outlook til Android<https://aka.ms/AAb9ysg>", "ack"),
            ("ack\n\niPhoneから送信", "ack"),
            ("ack\n\nrestarting the database", "ack\n\nrestarting the database"),
            ("ack\n\nAndroid clients cannot sign in", "ack\n\nAndroid clients cannot sign in"),
            ("do not resolve\n________\nFrom: pd\nresolve", "do not resolve"),
            ("note log of 03:00:\nfull", "note log of 03:00:\nfull"),
            ("ack\nhost: db-1\ndisk: /var\nfree: none", "ack\nhost: db-1\ndisk: /var\nfree: none"),
            ("> ack\nresolve", ""),
            (
                &format!(
                    "ack\n\nFra: pd <pd@example.com>\nSendt: 5. januar 2026 03:00\nTil: Ann\nEmne: #1\n\n{page}"
                ),
                "ack",
            ),
            (
                &format!(
                    "ack: on it\n*Von:* pd\n*Gesendet:* Montag, 5. Januar 2026 03:00\n*An:* Ann\n\n{page}"
                ),
                "ack: on it",
            ),
            (&format!("ack\nDe\u{a0}: pd@example.com\nEnvoyé\u{a0}: lundi\nÀ\u{a0}: Ann\n{page}"), "ack"),
            (&format!("ack\n差出人：pd@example.com\n送信日時：2026年1月5日\n宛先：Ann\n{page}"), "ack"),
            (&format!("ack\non it\n\n{page}"), "ack\non it"),
            (&format!("ack\ndisk full\n{}", LINK.replace('/', "%2F")), "ack"),
            (&format!("👍 to “disk full {LINK}”"), ""),
        ] {
            assert_eq!(strip_quotation(text), expected, "{text}");
        }
    }

    proptest! {
        #[test]
        fn action_links_are_always_stripped(
            before in r"((\PC{0,9}|ack|Fra: a@b|03:00|iPhone|--)[ :\n]{0,2}){0,9}",
            after in r"\PC{0,20}",
        ) {
            let own = strip_quotation(&format!("{before}{LINK}{after}"));
            prop_assert!(!own.contains(LINK));
        }
    }
}
