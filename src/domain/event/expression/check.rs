//! Validation before compilation: rejects unsupported syntax and unknown field names.

use std::collections::BTreeSet;
use std::ops::Range;

use super::language::{FILTERS, TESTS, environment};
use super::{CHARS_MAX, FIELD_NAMES, InvalidExpression};

/// Reserved words, which are neither field names nor function calls.
const KEYWORDS: &[&str] =
    &["and", "or", "not", "in", "is", "if", "else", "true", "false", "none", "True", "False", "None"];

pub(super) fn expression(source: &str) -> Result<(), InvalidExpression> {
    if source.trim().is_empty() {
        return Err(invalid("the condition is empty", 1, "omit it if the rule should always apply"));
    }
    check_length(source)?;
    check_words(source, 0)?;
    let compiled = environment()
        .compile_expression_owned(source.to_owned())
        .map_err(|error| single_equals(source).unwrap_or_else(|| syntax_error(&error, source, 0)))?;
    let names: BTreeSet<String> = compiled.undeclared_variables(false).into_iter().collect();
    check_names(&names, source)
}

/// Returns an error for the first `=` that is not part of a comparison operator or a string.
fn single_equals(source: &str) -> Option<InvalidExpression> {
    let mut tokens = Tokens { source, at: 0 };
    while let Some((at, token)) = tokens.next() {
        if matches!(token, Token::Other('='))
            && !source[..at].ends_with(['=', '!', '<', '>'])
            && !source[at + 1..].starts_with('=')
        {
            return Some(invalid("unexpected `=`", char_position(source, at), "use `==` to compare values"));
        }
    }
    None
}

pub(super) fn template(source: &str) -> Result<(), InvalidExpression> {
    if source.is_empty() {
        return Err(invalid(
            "the template is empty",
            1,
            "enter some text, for example: the disk is full on {{ source }}",
        ));
    }
    check_length(source)?;
    for mark in ["{%", "{#"] {
        if let Some(at) = source.find(mark) {
            let reason = format!("`{mark}` is not supported");
            return Err(invalid(reason, char_position(source, at), "only {{ … }} placeholders are allowed"));
        }
    }
    for part in placeholders(source) {
        check_words(&source[..part.end], part.start)?;
    }
    let compiled = environment().template_names(source).map_err(|error| syntax_error(&error, source, 0))?;
    check_names(&compiled, source)
}

/// Returns the byte ranges between each `{{` and its `}}`.
pub(super) fn placeholders(source: &str) -> impl Iterator<Item = Range<usize>> {
    let mut rest = 0;
    std::iter::from_fn(move || {
        let open = source[rest..].find("{{").map(|at| rest + at + 2)?;
        rest = placeholder_end(source, open).unwrap_or(source.len());
        Some(open..rest)
    })
}

/// Lists the variable names that a template uses.
trait TemplateNames {
    fn template_names(&self, source: &str) -> Result<BTreeSet<String>, minijinja::Error>;
}

impl TemplateNames for minijinja::Environment<'static> {
    fn template_names(&self, source: &str) -> Result<BTreeSet<String>, minijinja::Error> {
        let mut environment = self.clone();
        environment.add_template_owned(super::TEMPLATE_NAME, source.to_owned())?;
        let names = environment.get_template(super::TEMPLATE_NAME)?.undeclared_variables(false);
        Ok(names.into_iter().collect())
    }
}

/// Converts a MiniJinja error into an `InvalidExpression`.
pub(super) fn syntax_error(error: &minijinja::Error, source: &str, offset: usize) -> InvalidExpression {
    let at = error.range().map_or(source.len(), |range| range.start + offset);
    let reason = error.detail().map_or_else(|| error.kind().to_string(), str::to_owned);
    invalid(reason, char_position(source, at), "see `pd rule --help` for examples")
}

fn check_length(source: &str) -> Result<(), InvalidExpression> {
    let chars = source.chars().count();
    if chars > CHARS_MAX {
        let reason = format!("expression too long ({chars} characters)");
        return Err(invalid(reason, CHARS_MAX + 1, format!("the maximum is {CHARS_MAX}")));
    }
    Ok(())
}

fn check_names(names: &BTreeSet<String>, source: &str) -> Result<(), InvalidExpression> {
    let Some(unknown) = names.iter().find(|name| !FIELD_NAMES.contains(&name.as_str())) else {
        return Ok(());
    };
    let at = find_word(source, unknown).unwrap_or(0);
    let hint = match nearest(unknown) {
        Some(suggestion) => format!("did you mean `{suggestion}`?"),
        None => format!("available fields are {}", FIELD_NAMES.join(", ")),
    };
    Err(invalid(format!("unknown name `{unknown}`"), char_position(source, at), hint))
}

/// Returns the closest field name within an edit distance of two.
fn nearest(name: &str) -> Option<&'static str> {
    FIELD_NAMES
        .iter()
        .copied()
        .map(|known| (strsim::levenshtein(name, known), known))
        .filter(|(d, _)| *d <= 2)
        .min()
        .map(|f| f.1)
}

/// Checks the tokens of an expression, from `start` to the end of `source`.
fn check_words(source: &str, start: usize) -> Result<(), InvalidExpression> {
    let mut tokens = Tokens { source, at: start };
    let mut previous = Token::Other(' ');
    let mut second_previous = Token::Other(' ');
    while let Some((at, token)) = tokens.next() {
        let word = |token: &Token<'_>, word: &str| matches!(token, Token::Word(w) if *w == word);
        match token {
            Token::Other('*') => {
                let hint = "compare with a constant instead of multiplying";
                return Err(invalid("`*` is not supported", char_position(source, at), hint));
            }
            Token::Word(name) if matches!(previous, Token::Other('|')) => {
                check_known("filter", name, FILTERS, source, at)?;
            }
            Token::Word(name) if word(&previous, "is") && name != "not" => {
                check_known("test", name, TESTS, source, at)?;
            }
            Token::Word(name) if word(&previous, "not") && word(&second_previous, "is") => {
                check_known("test", name, TESTS, source, at)?;
            }
            Token::Word(name) if !KEYWORDS.contains(&name) && tokens.is_call() => {
                let reason = format!("`{name}(…)` is not supported");
                let hint = "use a filter after `|` or a test after `is` instead of a function call";
                return Err(invalid(reason, char_position(source, at), hint));
            }
            Token::Word(_) | Token::Text | Token::Other(_) => {}
        }
        second_previous = previous;
        previous = token;
    }
    Ok(())
}

fn check_known(
    kind: &str,
    name: &str,
    known: &[&str],
    source: &str,
    at: usize,
) -> Result<(), InvalidExpression> {
    // In `is in`, `is none` and similar, the word is both a keyword and a test name.
    if known.contains(&name) {
        return Ok(());
    }
    let hint = format!("use one of {}", known.join(", "));
    Err(invalid(format!("unknown {kind} `{name}`"), char_position(source, at), hint))
}

fn invalid(reason: impl Into<String>, at: usize, hint: impl Into<String>) -> InvalidExpression {
    InvalidExpression { reason: reason.into(), at, hint: hint.into() }
}

/// Converts a byte offset to a 1-based character position.
fn char_position(source: &str, byte: usize) -> usize {
    source.get(..byte).map_or_else(|| source.chars().count(), |before| before.chars().count() + 1)
}

fn find_word(source: &str, word: &str) -> Option<usize> {
    let mut tokens = Tokens { source, at: source.find("{{").unwrap_or(0) };
    std::iter::from_fn(|| tokens.next()).find_map(|(at, token)| match token {
        Token::Word(found) if found == word => Some(at),
        _ => None,
    })
}

/// Returns the byte offset of the `}}` that closes the placeholder starting at `open`.
fn placeholder_end(source: &str, open: usize) -> Option<usize> {
    let mut tokens = Tokens { source, at: open };
    let mut last = None;
    while let Some((at, token)) = tokens.next() {
        match (last, &token) {
            (Some(before), Token::Other('}')) if before + 1 == at => return Some(before),
            (_, Token::Other('}')) => last = Some(at),
            _ => last = None,
        }
    }
    None
}

pub(super) enum Token<'a> {
    Word(&'a str),
    Text,
    Other(char),
}

/// Splits an expression into words, string literals and single characters, skipping whitespace.
pub(super) struct Tokens<'a> {
    pub(super) source: &'a str,
    pub(super) at: usize,
}

impl<'a> Tokens<'a> {
    pub(super) fn next(&mut self) -> Option<(usize, Token<'a>)> {
        let rest = &self.source[self.at..];
        self.at += rest.len() - rest.trim_start().len();
        let from = self.at;
        let rest = rest.trim_start();
        let first = rest.chars().next()?;
        if first == '\'' || first == '"' {
            self.at += quoted_len(rest, first);
            return Some((from, Token::Text));
        }
        let word = rest.find(|c: char| !c.is_alphanumeric() && c != '_').unwrap_or(rest.len());
        if word > 0 {
            self.at += word;
            return Some((from, Token::Word(&rest[..word])));
        }
        self.at += first.len_utf8();
        Some((from, Token::Other(first)))
    }

    /// Whether an opening parenthesis follows.
    fn is_call(&self) -> bool {
        self.source[self.at..].trim_start().starts_with('(')
    }
}

/// Returns the length in bytes of the string literal at the start of `rest`.
fn quoted_len(rest: &str, quote: char) -> usize {
    let mut escaped = false;
    for (at, c) in rest.char_indices().skip(1) {
        match c {
            _ if escaped => escaped = false,
            '\\' => escaped = true,
            c if c == quote => return at + 1,
            _ => {}
        }
    }
    rest.len()
}
