//! Converts the UTC timestamps in server messages to the user's time zone.

use pd_base::time::Timestamp;

/// The length of a timestamp such as `2026-01-05T07:00:00Z`.
const TIME_LENGTH: usize = 20;

/// Replaces each ISO 8601 timestamp in `sentence` with the result of `show`.
pub fn format_times(sentence: &str, show: impl Fn(Timestamp) -> String) -> String {
    let mut output = String::with_capacity(sentence.len());
    let mut rest = sentence;
    while let Some((before, at, after)) = next_time(rest) {
        output += before;
        output += &show(at);
        rest = after;
    }
    output + rest
}

/// Reformats only the timestamps that the server lists in `mentioned_times`. Any other timestamp may be part of
/// quoted user text, and must stay unchanged.
pub fn format_mentioned(sentence: &str, mentioned: &[String], show: impl Fn(Timestamp) -> String) -> String {
    format_times(sentence, |at| if mentioned.contains(&at.to_iso()) { show(at) } else { at.to_iso() })
}

/// Finds the first timestamp in `text`, and returns it with the text before and after it.
fn next_time(text: &str) -> Option<(&str, Timestamp, &str)> {
    text.match_indices('Z').find_map(|(end, _)| {
        let start = (end + 1).checked_sub(TIME_LENGTH)?;
        let iso = text.get(start..=end)?;
        let is_exact =
            iso.as_bytes().iter().zip(b"0000-00-00T00:00:00Z").all(|(byte, pattern)| match pattern {
                b'0' => byte.is_ascii_digit(),
                _ => byte == pattern,
            });
        let at = Timestamp::parse(iso).filter(|_| is_exact)?;
        Some((&text[..start], at, &text[end + 1..]))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_times_listed_by_server_are_reformatted() {
        let show = |at: Timestamp| format!("<{}>", at.as_millis() / 1000);
        let sentence = "until 2026-01-05T07:00:00Z, because of the window 2026-01-06T07:00:00Z";
        assert_eq!(
            format_mentioned(sentence, &["2026-01-05T07:00:00Z".to_owned()], show),
            "until <1767596400>, because of the window 2026-01-06T07:00:00Z"
        );
        assert_eq!(format_mentioned(sentence, &[], show), sentence);
        assert_eq!(format_times("due 2026-01-05T07:00:00Z: Z", show), "due <1767596400>: Z");
    }
}
