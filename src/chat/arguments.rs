//! Splits a chat command into words and options.
//!
//! A shell's rules would be a trap here. People write `it's down` without quotes, and phones replace quotes and double
//! hyphens with typographic ones. Free text also keeps its own spacing, line breaks and quotes.

use pd_api::Error;
use pd_base::config::nearest;
use pd_base::error_text::excerpt;

const QUOTES: [(char, &str); 4] = [('"', "\"”"), ('\'', "'’"), ('“', "”\""), ('‘', "’'")];

/// An option that a command accepts. Names are the CLI's.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Flag {
    pub(crate) name: &'static str,
    pub(crate) short: Option<&'static str>,
    takes: Takes,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Takes {
    Nothing,
    Word,
    /// Everything up to the next option.
    Words,
    /// Like `Words`, but for free text, in which something may look like an option by accident.
    Text,
}

impl Flag {
    pub(crate) const fn switch(name: &'static str) -> Self {
        Self { name, short: None, takes: Takes::Nothing }
    }

    pub(crate) const fn word(name: &'static str) -> Self {
        Self { name, short: None, takes: Takes::Word }
    }

    pub(crate) const fn words(name: &'static str) -> Self {
        Self { name, short: None, takes: Takes::Words }
    }

    pub(crate) const fn text(name: &'static str) -> Self {
        Self { name, short: None, takes: Takes::Text }
    }

    pub(crate) const fn short(self, short: &'static str) -> Self {
        Self { short: Some(short), ..self }
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Word<'a> {
    /// The word without its quotes.
    pub(crate) value: &'a str,
    typed: &'a str,
    space_before: &'a str,
}

#[derive(Debug, Default)]
pub(crate) struct Arguments<'a> {
    pub(crate) words: Vec<Word<'a>>,
    options: Vec<(Flag, Vec<Word<'a>>)>,
}

impl<'a> Arguments<'a> {
    pub(crate) fn parse(mut line: &'a str, flags: &[Flag]) -> Result<Self, Error> {
        let mut parsed = Self::default();
        let mut has_options = true;
        while let Some((word, rest)) = next_word(line) {
            let from_word = line.trim_start();
            line = rest;
            let (name, _) = word.typed.split_once('=').unwrap_or((word.typed, ""));
            if has_options && word.typed == "--" && parsed.words.len() <= 1 {
                has_options = false;
            } else if has_options && let Some(flag) = find_flag(name, flags)? {
                if flag.takes == Takes::Nothing && name != word.typed {
                    return Err(Error::invalid(format!("`--{}` takes no value", flag.name)));
                }
                if ["all", "me"].contains(&flag.name) {
                    parsed.check_not_part_of_text(word)?;
                }
                parsed.options.push((flag, Vec::new()));
                if name != word.typed {
                    // Read what follows the `=` as a word of its own, because it may be quoted.
                    line = &from_word[name.len() + 1..];
                }
            } else {
                parsed.push(word)?;
            }
        }
        let lacks_value =
            |(flag, value): &&(Flag, Vec<Word<'_>>)| flag.takes != Takes::Nothing && value.is_empty();
        match parsed.options.iter().find(lacks_value) {
            Some((flag, _)) => Err(Error::invalid(format!("`--{}` needs a value", flag.name))),
            None => Ok(parsed),
        }
    }

    /// Adds a word to the latest option if that still takes one, and otherwise to the positional words.
    fn push(&mut self, word: Word<'a>) -> Result<(), Error> {
        let takes_more = |flag: &Flag, value: &[Word<'_>]| match (flag.takes, value) {
            (Takes::Nothing, _) => false,
            (Takes::Word | Takes::Words | Takes::Text, []) => true,
            (Takes::Word, _) => false,
            (Takes::Words | Takes::Text, [first, ..]) => !first.is_quoted(),
        };
        match self.options.last_mut() {
            Some((flag, value)) if takes_more(flag, value) => value.push(word),
            _ => {
                self.check_not_part_of_text(word)?;
                self.words.push(word);
            }
        }
        Ok(())
    }

    /// `resolve 31 -m reran it with -y 11` must not resolve incident 11.
    fn check_not_part_of_text(&self, word: Word<'_>) -> Result<(), Error> {
        let is_unquoted_text = |(flag, value): &(Flag, Vec<Word<'_>>)| {
            flag.takes == Takes::Text && value.first().is_some_and(|first| !first.is_quoted())
        };
        if self.options.iter().any(is_unquoted_text) {
            return Err(Error::invalid(format!(
                "it is unclear whether `{}` is part of the text; put the text in quotes",
                excerpt(word.value)
            )));
        }
        Ok(())
    }

    pub(crate) fn has(&self, flag: Flag) -> bool {
        self.options.iter().any(|(given, _)| *given == flag)
    }

    /// Returns the value of an option that may be given once.
    pub(crate) fn one(&self, flag: Flag) -> Result<Option<String>, Error> {
        let mut values = self.all(flag);
        if values.len() > 1 {
            return Err(Error::invalid(format!("`--{}` is given twice", flag.name)));
        }
        Ok(values.pop())
    }

    pub(crate) fn all(&self, flag: Flag) -> Vec<String> {
        self.options.iter().filter(|(given, _)| *given == flag).map(|(_, value)| join(value)).collect()
    }
}

impl Word<'_> {
    fn is_quoted(&self) -> bool {
        self.value.len() != self.typed.len()
    }
}

/// Returns words as they were typed. Quotes are removed only if they enclose everything.
pub(crate) fn join(words: &[Word<'_>]) -> String {
    if let [only] = words {
        return only.value.to_owned();
    }
    let typed: String = words.iter().flat_map(|word| [word.space_before, word.typed]).collect();
    typed.trim_start().to_owned()
}

/// Returns the first word and the rest of the line.
pub(crate) fn next_word(line: &str) -> Option<(Word<'_>, &str)> {
    let start = line.find(|letter: char| !letter.is_whitespace())?;
    let (space_before, line) = line.split_at(start);
    let (value, length) = quoted(line).unwrap_or_else(|| {
        let length = line.find(char::is_whitespace).unwrap_or(line.len());
        (&line[..length], length)
    });
    let (typed, rest) = line.split_at(length);
    Some((Word { value, typed, space_before }, rest))
}

/// If the line starts with quoted text, returns that text and its length with the quotes. A quote in the middle of a
/// word is an apostrophe.
fn quoted(line: &str) -> Option<(&str, usize)> {
    let (opening, closing) = QUOTES.iter().find(|(opening, _)| line.starts_with(*opening))?;
    let start = opening.len_utf8();
    line[start..].char_indices().find_map(|(offset, letter)| {
        let end = start + offset + letter.len_utf8();
        let ends_word = line[end..].chars().next().is_none_or(char::is_whitespace);
        (closing.contains(letter) && ends_word).then(|| (&line[start..start + offset], end))
    })
}

/// Returns the option that a word names. Only a word that starts with two hyphens and a letter must be one, so that
/// text such as `-5%` or `—` needs no quotes.
fn find_flag(word: &str, flags: &[Flag]) -> Result<Option<Flag>, Error> {
    let long = word.strip_prefix("--").or_else(|| word.strip_prefix(['—', '–']));
    let is_named = |flag: &&Flag| {
        let is_short = flag.short.is_some_and(|short| short == word || long == short.strip_prefix('-'));
        is_short || long.is_some_and(|name| name.eq_ignore_ascii_case(flag.name))
    };
    if let Some(flag) = flags.iter().find(is_named) {
        return Ok(Some(*flag));
    }
    let Some(name) = long.filter(|name| name.starts_with(|letter: char| letter.is_ascii_alphabetic())) else {
        return Ok(None);
    };
    let hint = match nearest(name, flags.iter().map(|flag| flag.name)) {
        Some(similar) => format!("did you mean `--{similar}`?"),
        None if !word.starts_with("--") && name != "dry-run" => return Ok(None),
        None => "if it is part of a text, put the text in quotes".to_owned(),
    };
    Err(Error::invalid(format!("this command has no option `--{name}` in chat; {hint}")))
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "tests")]
mod tests {
    use super::*;

    const FLAGS: [Flag; 3] = [Flag::text("message").short("-m"), Flag::word("service"), Flag::switch("me")];

    /// Describes the parsed line as `words|message|service`, or returns the error.
    fn parse(line: &str) -> String {
        match Arguments::parse(line, &FLAGS) {
            Ok(parsed) => {
                let [message, service] =
                    [0, 1].map(|index| parsed.one(FLAGS[index]).unwrap().unwrap_or_default());
                format!("{}|{message}|{service}", join(&parsed.words))
            }
            Err(error) => error.text(),
        }
    }

    #[test]
    fn text_is_kept_as_it_was_typed() {
        for (line, expected) in [
            ("it's down, and Bob's  \"fix\"\nfailed", "it's down, and Bob's  \"fix\"\nfailed||"),
            ("'it's down'", "it's down||"),
            ("“ran rm --force”", "ran rm --force||"),
            ("-- ran rm --force", "ran rm --force||"),
            ("load is -5% — odd —really -- a=b", "load is -5% — odd —really -- a=b||"),
            ("\"never closed", "\"never closed||"),
            ("12 -m looking into it --service shop", "12|looking into it|shop"),
            ("12 —m fixed", "12|fixed|"),
            ("-m 'on it' 12", "12|on it|"),
            ("—service=\"web shop\" 12 --me", "12||web shop"),
            ("--Service shop help me", "help me||shop"),
        ] {
            assert_eq!(parse(line), expected);
        }
    }

    #[test]
    fn mistyped_option_is_an_error() {
        for (line, expected) in [
            ("12 --servise shop", "did you mean `--service`?"),
            ("12 —servise shop", "did you mean `--service`?"),
            ("12 --dry-run", "has no option `--dry-run`"),
            ("12 —dry-run", "has no option `--dry-run`"),
            ("12 --service", "`--service` needs a value"),
            ("--service --me", "`--service` needs a value"),
            ("31 -m stopped it with --service web 11", "unclear whether `11` is part of the text"),
            ("-m it works with --me", "unclear whether `--me` is part of the text"),
            ("--me=no", "`--me` takes no value"),
        ] {
            assert!(parse(line).contains(expected), "{line}: {}", parse(line));
        }
    }
}
