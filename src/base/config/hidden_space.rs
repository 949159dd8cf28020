//! Detects Unicode spaces that look normal in an editor but break TOML and YAML. They often come from text copied
//! from a web page.

/// Describes the first unusual space in or next to a key, including its position. Such spaces are allowed in values
/// and comments.
pub fn find_hidden_space(text: &str) -> Option<String> {
    text.lines().zip(1..).find_map(|(line, number)| {
        let mut is_after_key = false;
        for (character, column) in line.chars().zip(1..) {
            if let Some(name) = name_of(character) {
                let code = u32::from(character);
                return Some(format!(
                    "line {number}, column {column} has {name} (U+{code:04X}); delete it or type a regular space"
                ));
            }
            if matches!(character, '#' | '"' | '\'') || (is_after_key && !character.is_whitespace()) {
                break;
            }
            is_after_key |= matches!(character, '=' | ':');
        }
        None
    })
}

fn name_of(character: char) -> Option<&'static str> {
    match character {
        '\u{a0}' | '\u{2007}' | '\u{202f}' => Some("a no-break space"),
        '\u{200b}' | '\u{2060}' | '\u{feff}' => Some("a zero-width space"),
        _ if character.is_whitespace() && !character.is_ascii() => Some("a typographic space"),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::find_hidden_space;

    #[test]
    fn unusual_spaces_are_reported_only_around_config_keys() {
        for (text, expected) in [
            ("a = 1\nname\u{a0}= \"x\"", Some("line 2, column 5 has a no-break space (U+00A0)")),
            ("name:\u{202f}x", Some("line 1, column 6 has a no-break space (U+202F)")),
            ("\u{200b}name = 1", Some("line 1, column 1 has a zero-width space (U+200B)")),
            ("name = \"a\u{a0}b\"\nname: a\u{a0}b\n# a\u{a0}b", None),
        ] {
            let found = find_hidden_space(text);
            assert_eq!(found.as_deref().and_then(|message| message.split(';').next()), expected, "{text}");
        }
    }
}
