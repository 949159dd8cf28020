//! Converts the UTC times in the server's sentences to the reader's time zone.

use pd_base::time::Timestamp;

/// How long `2026-01-05T07:00:00Z` is.
const TIME_LENGTH: usize = 20;

/// Replaces each time in a server's sentence by what `show` returns.
pub fn format_times(sentence: &str, show: impl Fn(Timestamp) -> String) -> String {
    // The window's name follows, which a user wrote.
    let own = sentence.find(", because of the maintenance window").unwrap_or(sentence.len());
    let (mut told, mut rest) = (String::with_capacity(sentence.len()), &sentence[..own]);
    while let Some((before, at, after)) = next_time(rest) {
        told += before;
        told += &show(at);
        rest = after;
    }
    told + rest + &sentence[own..]
}

/// As [`format_times`], for a timeline's texts. What users wrote stays as it is.
pub fn format_timeline(summary: &str, show: impl Fn(Timestamp) -> String) -> String {
    let mut words = summary.split(' ');
    let is_dated = match (words.next(), words.next()) {
        (Some("Triggered"), Some(count)) => count.bytes().all(|byte| byte.is_ascii_digit()),
        (Some("Snoozed"), Some("by")) | (Some("Nobody"), Some("is")) => true,
        _ => false,
    };
    if is_dated { format_times(summary, show) } else { summary.to_owned() }
}

/// The first time in a text, with what is before and after it.
fn next_time(text: &str) -> Option<(&str, Timestamp, &str)> {
    text.match_indices('Z').find_map(|(end, _)| {
        let start = (end + 1).checked_sub(TIME_LENGTH)?;
        let iso = text.get(start..=end)?;
        let is_exact = iso.as_bytes().iter().zip(b"0000-00-00T00:00:00Z").all(|(is, form)| match form {
            b'0' => is.is_ascii_digit(),
            _ => is == form,
        });
        let at = Timestamp::parse(iso).filter(|_| is_exact)?;
        Some((&text[..start], at, &text[end + 1..]))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_servers_times_are_shown_and_nobody_elses() {
        let show = |at: Timestamp| format!("<{}>", at.as_millis() / 1000);
        for (summary, expected) in [
            ("Snoozed by Zoë until 2026-01-05T07:00:00Z", "Snoozed by Zoë until <1767596400>"),
            (
                "Triggered 3 more times between 2026-01-05T07:00:00Z and 2026-01-05T07:00:01Z",
                "Triggered 3 more times between <1767596400> and <1767596401>",
            ),
            (
                "Nobody is paged until 2026-01-05T07:00:00Z, because of the maintenance window 2026-01-05T07:00:00Z",
                "Nobody is paged until <1767596400>, because of the maintenance window 2026-01-05T07:00:00Z",
            ),
            ("Note by ann: until 2026-01-05T07:00:00Z", "Note by ann: until 2026-01-05T07:00:00Z"),
            ("Triggered by x: at 2026-01-05T07:00:00Z", "Triggered by x: at 2026-01-05T07:00:00Z"),
            ("Triggered once more", "Triggered once more"),
            ("", ""),
        ] {
            assert_eq!(format_timeline(summary, show), expected);
        }
        assert_eq!(format_times("due 2026-01-05T07:00:00Z: Z", show), "due <1767596400>: Z");
    }
}
