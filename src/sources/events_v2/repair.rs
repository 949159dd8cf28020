//! Repairs the almost-valid JSON that scripts and templates produce, as long as the intended meaning is clear.

/// Whether `text` contains an unpaired surrogate escape. Such an escape is not a valid character, and most parsers
/// reject it.
pub(super) fn has_lone_surrogate(text: &str) -> bool {
    let bytes = text.as_bytes();
    let mut after = 0;
    let mut escapes = memchr::memchr_iter(b'\\', bytes).filter(|at| bytes.get(at + 1) == Some(&b'u'));
    escapes.any(|at| {
        // Skip this match if it is a low surrogate that was already consumed as part of a pair, or if its backslash
        // is itself escaped.
        let Some(before) = bytes.get(after..at) else { return false };
        if before.iter().rev().take_while(|byte| **byte == b'\\').count() % 2 == 1 {
            return false;
        }
        match surrogate(&text[at..]) {
            None => false,
            Some(First) if surrogate(text.get(at + 6..).unwrap_or_default()) == Some(Second) => {
                after = at + 12;
                false
            }
            Some(_) => true,
        }
    })
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Surrogate {
    First,
    Second,
}
use Surrogate::{First, Second};

/// Returns which half of a surrogate pair `text` starts with, if any.
fn surrogate(text: &str) -> Option<Surrogate> {
    match code_unit(text)? {
        0xd800..=0xdbff => Some(First),
        0xdc00..=0xdfff => Some(Second),
        _ => None,
    }
}

/// Returns the code unit of the `\uXXXX` escape at the start of `text`.
fn code_unit(text: &str) -> Option<u16> {
    let digits = text.strip_prefix("\\u")?.get(..4)?;
    digits.bytes().all(|byte| byte.is_ascii_hexdigit()).then(|| u16::from_str_radix(digits, 16).ok())?
}

/// Repairs almost-valid JSON, and returns it with a list of the problems found. Valid JSON is left unchanged.
///
/// The repairs cover newlines and other control characters in strings, unescaped backslashes (`C:\Windows`),
/// unpaired surrogates, trailing commas, comments, and non-JSON literals such as `NaN`.
pub(super) fn repair_json(text: &str) -> (String, Vec<&'static str>) {
    let mut out = Repair { text: String::with_capacity(text.len() + 16), problems: Vec::new() };
    let mut rest = text;
    while let Some(c) = rest.chars().next() {
        let length = match c {
            '"' => out.string(rest),
            ',' if matches!(next_significant_char(&rest[1..]), Some('}' | ']')) => {
                out.report("a trailing comma");
                1
            }
            '/' if comment_len(rest) > 0 => {
                out.report("a comment");
                comment_len(rest)
            }
            c if c.is_ascii_alphabetic() => out.word(rest),
            c => {
                out.text.push(c);
                c.len_utf8()
            }
        };
        rest = &rest[length..];
    }
    (out.text, out.problems)
}

struct Repair {
    text: String,
    problems: Vec<&'static str>,
}

impl Repair {
    fn report(&mut self, problem: &'static str) {
        if !self.problems.contains(&problem) {
            self.problems.push(problem);
        }
    }

    /// Copies the string at the start of `rest`, and returns the number of bytes consumed.
    fn string(&mut self, rest: &str) -> usize {
        self.text.push('"');
        let mut at = 1;
        while let Some(c) = rest[at..].chars().next() {
            match c {
                '"' => {
                    self.text.push('"');
                    return at + 1;
                }
                '\\' => at += self.escape(&rest[at..]),
                c if c < ' ' => {
                    self.report("newlines or control characters in a string");
                    match c {
                        '\n' => self.text.push_str("\\n"),
                        '\r' => self.text.push_str("\\r"),
                        '\t' => self.text.push_str("\\t"),
                        c => self.text.push_str(&format!("\\u{:04x}", u32::from(c))),
                    }
                    at += 1;
                }
                c => {
                    self.text.push(c);
                    at += c.len_utf8();
                }
            }
        }
        at
    }

    /// Copies the escape sequence at the start of `rest`, and returns the number of bytes consumed.
    fn escape(&mut self, rest: &str) -> usize {
        let length = match (rest.as_bytes().get(1), surrogate(rest)) {
            (Some(b'"' | b'\\' | b'/' | b'b' | b'f' | b'n' | b'r' | b't'), _) => 2,
            (Some(b'u'), Some(First)) if surrogate(&rest[6..]) == Some(Second) => 12,
            (Some(b'u'), Some(_)) => {
                self.report("an unpaired surrogate");
                self.text.push(char::REPLACEMENT_CHARACTER);
                return 6;
            }
            (Some(b'u'), None) if code_unit(rest).is_some() => 6,
            _ => {
                self.report("an unescaped backslash");
                self.text.push_str("\\\\");
                return 1;
            }
        };
        self.text.push_str(&rest[..length]);
        length
    }

    /// Copies a bare word outside a string, and returns the number of bytes consumed.
    fn word(&mut self, rest: &str) -> usize {
        let length = rest.find(|c: char| !c.is_ascii_alphabetic()).unwrap_or(rest.len());
        let replacement = match &rest[..length] {
            "NaN" | "nan" => "\"NaN\"",
            "Infinity" | "inf" if self.text.ends_with('-') => {
                self.text.pop();
                "\"-Infinity\""
            }
            "Infinity" | "inf" => "\"Infinity\"",
            "True" => "true",
            "False" => "false",
            "None" | "undefined" => "null",
            // This also covers the `e` in a number's exponent.
            word => {
                self.text.push_str(word);
                return length;
            }
        };
        self.report("non-JSON literals");
        self.text.push_str(replacement);
        length
    }
}

/// Returns the first character after any whitespace and comments.
fn next_significant_char(mut rest: &str) -> Option<char> {
    loop {
        rest = rest.trim_start();
        match comment_len(rest) {
            0 => return rest.chars().next(),
            length => rest = &rest[length..],
        }
    }
}

/// Returns the length of the comment at the start of `rest`, or 0 if there is none. An unterminated comment
/// consumes the rest of the input, so that the same text is not scanned repeatedly.
fn comment_len(rest: &str) -> usize {
    if rest.starts_with("//") {
        return rest.find('\n').unwrap_or(rest.len());
    }
    match rest.strip_prefix("/*") {
        Some(inside) => inside.find("*/").map_or(rest.len(), |end| end + 4),
        None => 0,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn repair_changes_only_malformed_json() {
        for (text, expected, expected_problems) in [
            (r#"{"a\"\\b\/\n\u00e9\ud83d\udd25": [1.5e3, -2, true, null, "//,}"]}"#, "", ""),
            (
                "{\"a\": \"b\n\tc\u{1}\"}",
                r#"{"a": "b\n\tc\u0001"}"#,
                "newlines or control characters in a string",
            ),
            (r#"{"a": "C:\Windows\users"}"#, r#"{"a": "C:\\Windows\\users"}"#, "an unescaped backslash"),
            (
                r#"{"a": "x\ud83d", "b": "\udd25y", "c": "\ud83d\u0041"}"#,
                "{\"a\": \"x\u{fffd}\", \"b\": \"\u{fffd}y\", \"c\": \"\u{fffd}\\u0041\"}",
                "an unpaired surrogate",
            ),
            ("{\"a\": [1, 2, ], /* why */\n}", "{\"a\": [1, 2 ]  \n}", "a trailing comma, a comment"),
            ("// an event\n{\"a\": 1}", "\n{\"a\": 1}", "a comment"),
            (
                r#"{"a": NaN, "b": -Infinity, "c": True}"#,
                r#"{"a": "NaN", "b": "-Infinity", "c": true}"#,
                "non-JSON literals",
            ),
            ("{\"a\": \"open", "", ""),
            ("\"\\", "\"\\\\", "an unescaped backslash"),
        ] {
            let (repaired, problems) = repair_json(text);
            let expected_text = if expected.is_empty() { text } else { expected };
            // Whitespace differences do not matter.
            assert_eq!(repaired.replace("  ", " "), expected_text.replace("  ", " "), "{text}");
            assert_eq!(problems.join(", "), expected_problems, "{text}");
        }
    }

    #[test]
    fn lone_surrogates_are_detected() {
        for (text, expected) in [
            (r"\ud83d\udd25", false),
            (r"\ud83d", true),
            (r"\udd25", true),
            (r"\ud83d\ud83d\udd25", true),
            (r"\\ud83d", false),
            (r"\\\ud83d", true),
            (r"\u00e9 \u12", false),
            (r"\ud83d\udd25\udd25", true),
            ("no escapes", false),
        ] {
            assert_eq!(has_lone_surrogate(text), expected, "{text}");
        }
    }
}
