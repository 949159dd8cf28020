//! Small helpers for human-readable text.

use std::borrow::Cow;
use std::time::Duration;

/// Formats a count with a singular or plural noun: `1 policy`, `2 policies`.
pub fn count_of(count: impl std::fmt::Display, noun: &str) -> String {
    let count = count.to_string();
    match noun.strip_suffix('y') {
        _ if count == "1" => format!("1 {noun}"),
        Some(stem) if !stem.ends_with(['a', 'e', 'i', 'o', 'u']) => format!("{count} {stem}ies"),
        _ => format!("{count} {noun}s"),
    }
}

/// Truncates `text` to at most `chars_max` characters, including the `ellipsis` that marks the cut. The result is
/// empty if the text is too long and the ellipsis does not fit either.
pub fn truncate<'a>(text: &'a str, chars_max: usize, ellipsis: &str) -> Cow<'a, str> {
    // A string never has more characters than bytes, so the byte length is a cheap first check.
    if text.len() <= chars_max || text.chars().nth(chars_max).is_none() {
        return Cow::Borrowed(text);
    }
    let Some(kept) = chars_max.checked_sub(ellipsis.chars().count()) else { return Cow::Borrowed("") };
    let end = text.char_indices().nth(kept).map_or(text.len(), |(at, _)| at);
    Cow::Owned(format!("{}{ellipsis}", &text[..end]))
}

/// Whether `c` could control a terminal or reorder the text around it. The joiners U+200D and U+200C are excluded,
/// because Persian, many Indic scripts and emoji need them.
pub fn is_control(c: char) -> bool {
    c.is_control()
        || matches!(c, '\u{61c}' | '\u{200b}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2060}'..='\u{2069}' | '\u{feff}')
}

/// Formats a duration exactly, such as `1 day 30 minutes`. Words suit every client, whereas the API counts seconds
/// or minutes, and the CLI has its own syntax.
pub fn duration_in_words(duration: Duration) -> String {
    const UNITS: [(&str, u128); 5] =
        [("day", 86_400_000), ("hour", 3_600_000), ("minute", 60_000), ("second", 1_000), ("millisecond", 1)];
    let mut millis = duration.as_millis();
    let mut parts = Vec::new();
    for (unit, size) in UNITS {
        if millis >= size {
            parts.push(count_of(millis / size, unit));
            millis %= size;
        }
    }
    if parts.is_empty() { "0 seconds".to_owned() } else { parts.join(" ") }
}

/// Joins the first `shown_max` names, and counts the rest: `ann, bob and 3 more`.
pub fn some_of(names: impl IntoIterator<Item = impl AsRef<str>>, shown_max: usize) -> String {
    let mut names = names.into_iter();
    let shown: Vec<String> = names.by_ref().take(shown_max).map(|name| name.as_ref().to_owned()).collect();
    match names.count() {
        0 => shown.join(", "),
        more => format!("{} and {more} more", shown.join(", ")),
    }
}

/// Characters that start a formula. Tab and carriage return are included because spreadsheets skip them at the
/// start of a cell.
const FORMULA_PREFIXES: [char; 6] = ['=', '+', '-', '@', '\t', '\r'];

/// Whether a spreadsheet would evaluate `text` as a formula. Signed numbers are harmless and do not count.
pub fn is_formula(text: &str) -> bool {
    // Some keyboards produce full-width forms of the formula prefixes, and some spreadsheets accept those forms.
    let has_formula_prefix = text
        .trim_start_matches([' ', '\n'])
        .starts_with(|c| FORMULA_PREFIXES.contains(&c) || "＝＋－＠".contains(c));
    has_formula_prefix && !text.parse::<f64>().is_ok_and(f64::is_finite)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn noun_is_pluralized_unless_count_is_one() {
        assert_eq!(count_of(1, "policy"), "1 policy");
        assert_eq!(count_of(0, "policy"), "0 policies");
        assert_eq!(count_of(2, "user"), "2 users");
        assert_eq!(count_of(2, "day"), "2 days");
    }

    #[test]
    fn ellipsis_counts_toward_truncation_limit() {
        for (text, chars_max, ellipsis, expected) in [
            ("", 0, "…", ""),
            ("a", 0, "…", ""),
            ("añ", 1, "…", "…"),
            ("añb", 3, "…", "añb"),
            ("añbc", 3, "…", "añ…"),
            ("añbcde", 5, "...", "añ..."),
            ("añ", 2, "...", "añ"),
            ("añb", 2, "...", ""),
            ("añb", 2, "", "añ"),
        ] {
            assert_eq!(truncate(text, chars_max, ellipsis), expected, "{text} {chars_max} {ellipsis}");
        }
    }
}
