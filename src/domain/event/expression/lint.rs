//! Finds likely mistakes in valid conditions.

use strum::VariantArray as _;

use super::check::{Token, Tokens};
use crate::event::Severity;

pub(super) fn warning(source: &str) -> Option<String> {
    if let Some(text) = bare_text(source) {
        return Some(format!(
            "{text} on its own is true for every alert; compare it with a field, as in `source == {text}`"
        ));
    }
    if let Some(text) = unknown_severity(source) {
        return Some(format!("no alert has the severity '{text}'; use critical, error, warning or info"));
    }
    list_mistake(source).map(str::to_owned)
}

/// Detects the usual mistakes in comparing a field with several values.
fn list_mistake(source: &str) -> Option<&'static str> {
    use Token::{Other, Text, Word};
    let mut reader = Tokens { source, at: 0 };
    let tokens: Vec<_> = std::iter::from_fn(|| reader.next()).map(|(_, token)| token).collect();
    (0..tokens.len()).find_map(|start| match tokens[start..] {
        [Word("in"), Text, ..] => {
            Some("`in` also matches part of a string; for a list, write `in ['a', 'b']`")
        }
        [Text, Text, ..] => Some("a comma is missing between two strings"),
        [Other('='), Other('['), Text, ..] => Some("to match any value in a list, use `in` or `not in`"),
        [Word(field), Other('!'), Other('='), Text, Word("or"), Word(next), Other('!'), ..]
            if field == next =>
        {
            Some("one of the two `!=` is always true; write `not in ['a', 'b']`")
        }
        [Word(field), Other('='), Other('='), Text, Word("and"), Word(next), Other('='), ..]
            if field == next =>
        {
            Some("a field cannot equal both values; write `in ['a', 'b']`")
        }
        _ => None,
    })
}

/// Returns the first string literal that is compared with `severity` but is not a valid severity.
fn unknown_severity(source: &str) -> Option<&str> {
    let mut tokens = Tokens { source, at: 0 };
    let mut is_compared = false;
    let mut is_nested = false;
    while let Some((at, token)) = tokens.next() {
        match token {
            Token::Word("severity") => is_compared = !is_nested,
            Token::Text if is_compared => {
                let text = source[at..tokens.at].trim_matches(['\'', '"']);
                if !Severity::VARIANTS.iter().any(|severity| severity.as_str() == text) {
                    return Some(text);
                }
            }
            Token::Word("not" | "in") | Token::Other('=' | '!' | '[' | '(' | ',') | Token::Text => {}
            Token::Word(_) | Token::Other(_) => is_compared = false,
        }
        is_nested = matches!(token, Token::Other('.'));
    }
    None
}

/// Returns the first string literal that stands in for a whole comparison, as in `source == 'a' or 'b'`.
fn bare_text(source: &str) -> Option<&str> {
    let is_boundary = |token: Option<&Token<'_>>| matches!(token, None | Some(Token::Word("and" | "or")));
    let mut tokens = Tokens { source, at: 0 };
    let mut previous = None;
    while let Some((at, token)) = tokens.next() {
        if matches!(token, Token::Text) && is_boundary(previous.as_ref()) {
            let text = &source[at..tokens.at];
            let rest = source[tokens.at..].trim_start_matches([')', ' ']);
            let next = Tokens { source: rest, at: 0 }.next().map(|(_, next)| next);
            // An empty string is a default value, as in `'db' in (group or '')`.
            if text.len() > 2 && is_boundary(next.as_ref()) {
                return Some(text);
            }
        }
        previous = Some(token);
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_without_a_comparison_produces_warning() {
        for (source, bare) in [
            ("source == 'db1' or 'db2'", Some("'db2'")),
            ("(source == 'db1' or 'db2') and class == 'disk'", Some("'db2'")),
            ("'disk' or 'cpu' in summary", Some("'disk'")),
            ("'Noisy'", Some("'Noisy'")),
            ("'disk' in summary or 'cpu' in summary", None),
            ("source in ['db1', 'db2']", None),
            ("(custom_details.env or 'prod') == 'prod'", None),
            ("'db' in (group or '')", None),
        ] {
            assert_eq!(bare_text(source), bare, "{source}");
        }
    }

    #[test]
    fn misspelled_severity_produces_warning() {
        for (source, misspelled) in [
            ("severity != 'critcal'", Some("critcal")),
            ("source == 'db' and severity not in ['info', \"Warning\"]", Some("Warning")),
            ("severity == 'critical' and source == 'db'", None),
            ("custom_details.severity == 'P1'", None),
            ("severity|upper == 'INFO'", None),
            ("severity is startingwith('crit')", None),
        ] {
            assert_eq!(unknown_severity(source), misspelled, "{source}");
        }
    }

    #[test]
    fn mistaken_list_produces_warning() {
        for (source, is_mistake) in [
            ("source in 'web-10,web-20'", true),
            ("source in ['a' 'b']", true),
            ("source == ['a', 'b']", true),
            ("source != 'a' or source != 'b'", true),
            ("source == 'a' and source == 'b'", true),
            ("source != 'a' or class != 'b'", false),
            ("source != 'a' and source != 'b'", false),
            ("source not in ['a', 'b'] and 'disk' in summary", false),
        ] {
            assert_eq!(warning(source).is_some(), is_mistake, "{source}");
        }
    }
}
