//! Small helpers for human-readable text.

/// Formats a count with a singular or plural noun: `1 policy`, `2 policies`.
pub fn count_of(count: impl std::fmt::Display, noun: &str) -> String {
    let count = count.to_string();
    match noun.strip_suffix('y') {
        _ if count == "1" => format!("1 {noun}"),
        Some(stem) => format!("{count} {stem}ies"),
        None => format!("{count} {noun}s"),
    }
}

/// Whether `c` could control a terminal or reorder the text around it. The joiners U+200D and U+200C are excluded,
/// because Persian, many Indic scripts and emoji need them.
pub fn is_control(c: char) -> bool {
    c.is_control()
        || matches!(c, '\u{61c}' | '\u{200b}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2060}'..='\u{2069}' | '\u{feff}')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn count_of_pluralizes_unless_count_is_one() {
        assert_eq!(count_of(1, "policy"), "1 policy");
        assert_eq!(count_of(0, "policy"), "0 policies");
        assert_eq!(count_of(2, "user"), "2 users");
    }
}
