//! Makes text that quotes user input safe to show in an error: short, and without passwords.

const WORD_CHARS_MAX: usize = 200;
const CHARS_MAX: usize = 1_000;

/// Shortens long words, then the whole text. Both keep their end, where an error usually says how to fix it.
pub fn excerpt(text: &str) -> String {
    let words: Vec<_> = text.split(' ').map(|word| shorten(word, WORD_CHARS_MAX)).collect();
    shorten(&words.join(" "), CHARS_MAX)
}

fn shorten(text: &str, chars_max: usize) -> String {
    let length = text.chars().count();
    if length <= chars_max {
        return text.to_owned();
    }
    let kept = chars_max / 2 - 1;
    text.chars().take(kept).chain(['…']).chain(text.chars().skip(length - kept)).collect()
}

/// Replaces passwords in URLs and connection strings with `***`. The URLs need not be valid.
pub fn hide_passwords(text: &str) -> String {
    text.split_inclusive(char::is_whitespace).map(|word| hide_parameter(&hide_userinfo(word))).collect()
}

fn hide_userinfo(word: &str) -> String {
    let Some((scheme, rest)) = word.split_once("://") else { return word.to_owned() };
    // People paste passwords without escaping `@` and `/`, so the host starts after the last `@`.
    let Some((userinfo, host)) = rest.rsplit_once('@') else { return word.to_owned() };
    match userinfo.split_once(':') {
        Some((user, _)) if !user.contains('/') => format!("{scheme}://{user}:***@{host}"),
        Some(_) | None => word.to_owned(),
    }
}

fn hide_parameter(word: &str) -> String {
    const NAME: &str = "password=";
    let Some(start) = word.to_ascii_lowercase().find(NAME) else { return word.to_owned() };
    let (before, rest) = word.split_at(start + NAME.len());
    let end = rest.trim_end_matches(|c: char| c.is_whitespace() || "'\"`:".contains(c)).len();
    format!("{before}***{}", &rest[end..])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn excerpt_keeps_the_field_and_the_fix() {
        for value in ["é".repeat(100_000), "a ".repeat(100_000)] {
            let shown = excerpt(&format!("urgency: `{value}` is not one of high, low"));
            assert!(shown.chars().count() <= CHARS_MAX);
            assert!(
                shown.starts_with("urgency: `") && shown.ends_with("` is not one of high, low"),
                "{shown}"
            );
        }
        assert_eq!(excerpt("short  text\nstays"), "short  text\nstays");
    }

    #[test]
    fn passwords_are_hidden() {
        for (text, shown) in [
            ("bad 'postgres://pd:secret@db/pd' here", "bad 'postgres://pd:***@db/pd' here"),
            ("postgres://pd:se@cr/et@db1,db2/pd", "postgres://pd:***@db1,db2/pd"),
            ("\"postgres://db/pd?password=se&cret\"", "\"postgres://db/pd?password=***\""),
            ("host=db PASSWORD=secret user=pd", "host=db PASSWORD=*** user=pd"),
            ("postgres://pd@db:5432/pd", "postgres://pd@db:5432/pd"),
            ("https://example.com/a:b@c", "https://example.com/a:b@c"),
        ] {
            assert_eq!(hide_passwords(text), shown);
        }
    }
}
