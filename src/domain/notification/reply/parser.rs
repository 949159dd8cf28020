//! Parses the text of a reply into a command, the incidents that it targets, and a note.
//!
//! Words that can also start an ordinary sentence (`done with dinner`, `no idea`, `4 pods are down`) count as
//! commands only if they stand alone or are followed by punctuation.

use std::collections::BTreeSet;
use std::time::Duration;

use super::{Choice, SNOOZE_DEFAULT};
use crate::id::IncidentNumber;
use crate::notification::limits::BUNDLE_MAX;

/// Filler words that are ignored, as in `ack it please` or `resolve incidents 3 and 4`.
const FILLERS: [&str; 7] = ["and", "&", "for", "incident", "incidents", "it", "please"];
/// Punctuation that ends a command or separates its incident numbers.
const MARKS: [char; 16] =
    ['.', ',', '!', ':', ';', '-', '–', '—', '…', '\n', '。', '，', '、', '！', '：', '('];
/// Quotation and emphasis marks that people put around a command.
const QUOTES: [char; 9] = ['"', '\'', '“', '”', '„', '«', '»', '*', '`'];

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Words {
    pub choice: Choice,
    pub target: Target,
    /// The text that follows the command.
    pub note: Option<String>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Target {
    Unnamed,
    Incidents(BTreeSet<IncidentNumber>),
    All,
}

impl Choice {
    /// Maps a digit from an SMS or a phone call to its action. The digits are the same as in PagerDuty.
    pub fn of_digit(digit: &str) -> Option<Self> {
        Some(match digit.trim() {
            "4" => Self::Acknowledge,
            "6" => Self::Resolve,
            "8" => Self::Escalate,
            _ => return None,
        })
    }

    /// Parses a bare command with no incident number and no note, such as the value of a button.
    pub fn parse(text: &str) -> Option<Self> {
        Words::parse(text)
            .filter(|words| words.target == Target::Unnamed && words.note.is_none())
            .map(|words| words.choice)
    }
}

impl Words {
    pub(crate) fn of(choice: Choice) -> Self {
        Self { choice, target: Target::Unnamed, note: None }
    }

    /// Creates a note command, or returns `None` if the text is blank.
    pub(crate) fn note(text: &str) -> Option<Self> {
        Some(text.trim()).filter(|text| !text.is_empty()).map(|text| Self::of(Choice::Note(text.into())))
    }

    /// Parses text such as `4`, `ack all`, `#12 resolve`, `snooze 2h`, `Ack, looking into it` or `note on my way`.
    /// Returns `None` if the text does not start with a command or is ambiguous.
    pub fn parse(text: &str) -> Option<Self> {
        let mut reader = Reader(text);
        let mut numbers = BTreeSet::new();
        while let Some((number, rest)) =
            reader.next().and_then(|token| Some((marked_number(&token.word)?, token.rest)))
        {
            numbers.insert(number);
            reader = rest;
        }
        let first = reader.next()?;
        if first.word == "note" {
            return Some(Self { target: target(numbers, false)?, ..Self::note(first.rest.remainder())? });
        }
        let (mut choice, is_unambiguous) = command(&first.word)?;
        reader = first.rest;
        let mut is_all = false;
        if let Choice::Snooze(duration) = &mut choice {
            while let Some(token) =
                reader.next().filter(|token| token.word == "all" || token.word.starts_with('#'))
            {
                match marked_number(&token.word) {
                    Some(number) => _ = numbers.insert(number),
                    None if token.word == "all" => is_all = true,
                    None => return None,
                }
                reader = token.rest;
            }
            (*duration, reader) = take_duration(reader)?;
        }
        let (names_all, rest) = take_target(reader, &mut numbers)?;
        is_all |= names_all;
        let note = match rest.next() {
            None => None,
            // `fixed?` is a question, not a command.
            Some(next) if next.word.starts_with(['?', '？']) => return None,
            // `ack 3-5` looks like a range of incidents, which is not supported.
            Some(next)
                if !next.follows_mark && next.word.starts_with(|c: char| c == '#' || c.is_ascii_digit()) =>
            {
                return None;
            }
            Some(next)
                if is_unambiguous || next.follows_mark || !next.word.chars().any(char::is_alphanumeric) =>
            {
                Some(rest.remainder().to_owned())
            }
            Some(_) => return None,
        };
        // Reject commands that may contain an exception, such as `resolve all, except the database`.
        let has_exception = is_all
            && note.as_deref().is_some_and(|note| choice == Choice::Resolve || mentions_incident(note));
        Some(Self { choice, target: target(numbers, is_all).filter(|_| !has_exception)?, note })
    }
}

/// Whether the text contains an incident reference such as `#12`.
pub(crate) fn mentions_incident(text: &str) -> bool {
    text.split('#').skip(1).any(|rest| rest.starts_with(|c: char| c.is_ascii_digit()))
}

/// Maps a word to its command. The flag is `true` if the word is unlikely to mean anything else. Such a word may be
/// followed by a note with no punctuation in between.
fn command(word: &str) -> Option<(Choice, bool)> {
    Some(match word {
        "ack" | "acked" | "acknowledge" | "acknowledged" | "ok" | "okay" => (Choice::Acknowledge, true),
        _ if word.chars().all(|c| matches!(c, '👍' | '👌')) => (Choice::Acknowledge, true),
        "mine" => (Choice::Acknowledge, false),
        "resolve" | "resolved" | "done" | "fixed" => (Choice::Resolve, false),
        "escalate" => (Choice::Escalate, true),
        "next" => (Choice::Escalate, false),
        "yes" | "join" | "coming" => (Choice::Join, false),
        "no" | "decline" => (Choice::Decline, false),
        "snooze" => (Choice::Snooze(SNOOZE_DEFAULT), false),
        digit => (Choice::of_digit(digit)?, false),
    })
}

/// Builds the target. Returns `None` if there are too many incident numbers.
fn target(numbers: BTreeSet<IncidentNumber>, is_all: bool) -> Option<Target> {
    match (numbers.len(), is_all) {
        (0, false) => Some(Target::Unnamed),
        (0, true) => Some(Target::All),
        (1..=BUNDLE_MAX, _) => Some(Target::Incidents(numbers)),
        _ => None,
    }
}

/// Consumes incident numbers, `all` and filler words. Returns whether `all` was present, along with the remaining
/// input.
///
/// An ordinary sentence can also start with one of these words. Such a sentence is treated as a note if punctuation
/// precedes it (`ack, 5 minutes`), and as ambiguous otherwise (`ack 5 minutes`).
fn take_target<'a>(
    mut reader: Reader<'a>,
    numbers: &mut BTreeSet<IncidentNumber>,
) -> Option<(bool, Reader<'a>)> {
    let mut is_all = false;
    loop {
        // Scan the words up to the next punctuation mark.
        let Some(first) = reader.next() else { return Some((is_all, reader)) };
        let mut found = Vec::new();
        let mut has_all = false;
        let mut is_ambiguous = false;
        let mut end = reader;
        let mut next = Some(first.clone());
        let mut after_numbers = reader;
        while let Some(token) = next.take_if(|token| is_target_word(&token.word)) {
            if let Some(number) = marked_number(&token.word).or_else(|| bare_number(&token.word)) {
                found.push(number);
                after_numbers = token.rest;
            }
            has_all |= token.word == "all";
            is_ambiguous |= token.word == "all" || bare_number(&token.word).is_some();
            end = token.rest;
            next = end.next().filter(|following| !following.follows_mark);
        }
        let is_prose = next.is_some_and(|token| token.word.chars().any(char::is_alphanumeric));
        match (is_prose, first.follows_mark) {
            (true, true) => return Some((is_all, reader)),
            (true, false) if is_ambiguous => return None,
            (true, false) => {
                numbers.extend(found);
                return Some((is_all, after_numbers));
            }
            (false, _) if end == reader => return Some((is_all, reader)),
            // A number on a separate line could be anything, such as a phone extension in a signature.
            (false, true) if first.follows_line && is_ambiguous => return Some((is_all, reader)),
            (false, _) => {
                numbers.extend(found);
                is_all = is_all || has_all;
                reader = end;
            }
        }
    }
}

fn is_target_word(word: &str) -> bool {
    word == "all" || FILLERS.contains(&word) || marked_number(word).or_else(|| bare_number(word)).is_some()
}

fn marked_number(word: &str) -> Option<IncidentNumber> {
    bare_number(word.strip_prefix('#')?)
}

fn bare_number(word: &str) -> Option<IncidentNumber> {
    let digits = Some(word).filter(|word| word.bytes().all(|byte| byte.is_ascii_digit()))?;
    digits.parse().ok().filter(|number| *number > 0).map(IncidentNumber::new)
}

/// Consumes a snooze duration if one follows: `30m`, `for 2 hours`, or a bare number of minutes. Returns `None` if
/// the duration is invalid.
fn take_duration(reader: Reader<'_>) -> Option<(Duration, Reader<'_>)> {
    let after_for = reader.next().filter(|token| token.word == "for").map_or(reader, |token| token.rest);
    let number = after_for.next().filter(|token| token.word.starts_with(|c: char| c.is_ascii_digit()));
    let Some(Token { word, rest, .. }) = number else { return Some((SNOOZE_DEFAULT, reader)) };
    let (count, unit) = word.split_at(word.find(|c: char| !c.is_ascii_digit()).unwrap_or(word.len()));
    let (seconds, rest) = match unit {
        // Reject `1,5h` and `1, 5h`, which would otherwise be parsed as one minute followed by a note.
        "" if rest.next().is_some_and(|next| next.word.starts_with(|c: char| c.is_ascii_digit())) => {
            return None;
        }
        "" => {
            rest.next().and_then(|token| Some((seconds_of(&token.word)?, token.rest))).unwrap_or((60, rest))
        }
        unit => (seconds_of(unit)?, rest),
    };
    Some((Duration::from_secs(count.parse::<u64>().ok()?.checked_mul(seconds)?), rest))
}

fn seconds_of(unit: &str) -> Option<u64> {
    Some(match unit {
        "m" | "min" | "mins" | "minute" | "minutes" => 60,
        "h" | "hr" | "hrs" | "hour" | "hours" => 3600,
        "d" | "day" | "days" => 86_400,
        _ => return None,
    })
}

/// The text that has not been read yet.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Reader<'a>(&'a str);

#[derive(Clone)]
struct Token<'a> {
    /// The token's text in lowercase, with full-width characters converted to ASCII and emoji modifiers removed.
    word: String,
    follows_mark: bool,
    follows_line: bool,
    rest: Reader<'a>,
}

impl<'a> Reader<'a> {
    /// Returns the next token, which is either a run of letters and digits or a run of other symbols.
    fn next(self) -> Option<Token<'a>> {
        let text = self.0.trim_start_matches(is_gap);
        let gap = &self.0[..self.0.len() - text.len()];
        let is_wordy = |c: char| c.is_alphanumeric() || c == '#';
        let mut chars = text.char_indices().peekable();
        let (_, first) = chars.next()?;
        let mut end = text.len();
        let mut last = first;
        while let Some((at, c)) = chars.next() {
            // `1.5h`, `3-5` and `03:00` are each one token, not two numbers.
            let is_inside = last.is_ascii_digit()
                && matches!(c, '.' | '-' | ':')
                && chars.peek().is_some_and(|(_, next)| next.is_ascii_digit());
            if !is_inside && !is_invisible(c) && (is_gap(c) || c == '#' || is_wordy(c) != is_wordy(first)) {
                end = at;
                break;
            }
            last = c;
        }
        let word = text[..end].chars().filter(|c| !is_invisible(*c)).map(narrow).flat_map(char::to_lowercase);
        let follows_mark = gap.contains(MARKS);
        let follows_line = gap.contains('\n');
        Some(Token { word: word.collect(), follows_mark, follows_line, rest: Reader(&text[end..]) })
    }

    fn remainder(self) -> &'a str {
        self.0.trim_start_matches(|c| c != '(' && !QUOTES.contains(&c) && is_gap(c)).trim_end()
    }
}

fn is_gap(c: char) -> bool {
    c.is_whitespace() || MARKS.contains(&c) || QUOTES.contains(&c) || is_invisible(c)
}

/// Whether `c` is a skin tone modifier, variation selector, keycap, joiner, direction mark or byte order mark.
fn is_invisible(c: char) -> bool {
    matches!(c, '\u{1f3fb}'..='\u{1f3ff}' | '\u{fe00}'..='\u{fe0f}' | '\u{20e3}' | '\u{200b}'..='\u{200f}' | '\u{feff}')
}

/// Converts a full-width character, as typed on Chinese and Japanese keyboards, to its ASCII equivalent.
fn narrow(c: char) -> char {
    if ('\u{ff01}'..='\u{ff5e}').contains(&c) {
        char::from_u32(u32::from(c) - 0xfee0).unwrap_or(c)
    } else {
        c
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Parses `text` and formats the result as the choice, then `all` or `#N` for each incident, then `| note`.
    fn read(text: &str) -> String {
        let Some(Words { choice, target, note }) = Words::parse(text) else { return "?".to_owned() };
        let target = match target {
            Target::Unnamed => String::new(),
            Target::All => " all".to_owned(),
            Target::Incidents(numbers) => numbers.iter().map(|number| format!(" #{number}")).collect(),
        };
        format!("{choice:?}{target}{}", note.map(|note| format!(" | {note}")).unwrap_or_default())
    }

    #[test]
    fn common_reply_phrasings_are_parsed() {
        for (text, expected) in [
            ("4", "Acknowledge"),
            (" Ack ", "Acknowledge"),
            ("OK!", "Acknowledge"),
            ("\"ack\"", "Acknowledge"),
            ("\u{feff}ＡＣＫ。", "Acknowledge"),
            ("４", "Acknowledge"),
            ("4\u{fe0f}\u{20e3}", "Acknowledge"),
            ("👍🏽", "Acknowledge"),
            ("👍\u{fe0f}👍", "Acknowledge"),
            ("👍🏿 on it", "Acknowledge | on it"),
            ("ack👍", "Acknowledge | 👍"),
            ("ack it please", "Acknowledge"),
            ("ack 7, 8", "Acknowledge #7 #8"),
            ("ack 7,8", "Acknowledge #7 #8"),
            ("ack#7", "Acknowledge #7"),
            ("4 #12", "Acknowledge #12"),
            ("#12 resolve", "Resolve #12"),
            ("#12: ack", "Acknowledge #12"),
            ("6", "Resolve"),
            ("6 2", "Resolve #2"),
            ("ack all", "Acknowledge all"),
            ("Ack all, on my way", "Acknowledge all | on my way"),
            ("Resolve incidents 3 and 4.", "Resolve #3 #4"),
            ("Ack, looking into it", "Acknowledge | looking into it"),
            ("ack - on it", "Acknowledge | on it"),
            ("ack thanks", "Acknowledge | thanks"),
            ("ack it is the disk", "Acknowledge | it is the disk"),
            ("ack, 5 minutes", "Acknowledge | 5 minutes"),
            ("ack #7 looking", "Acknowledge #7 | looking"),
            ("ack 7: looking", "Acknowledge #7 | looking"),
            ("ack\n4711", "Acknowledge | 4711"),
            ("resolve\nit was DNS", "Resolve | it was DNS"),
            ("resolved, all good", "Resolve | all good"),
            ("Fixed (restarted it)", "Resolve | (restarted it)"),
            ("escalate I am driving", "Escalate | I am driving"),
            ("yes", "Join"),
            ("No", "Decline"),
            ("snooze", "Snooze(3600s)"),
            ("Snooze 30m #7", "Snooze(1800s) #7"),
            ("snooze #7 30m", "Snooze(1800s) #7"),
            ("snooze all for 2h", "Snooze(7200s) all"),
            ("snooze 2 hours", "Snooze(7200s)"),
            ("snooze for 90 minutes, please", "Snooze(5400s)"),
            ("snooze 45", "Snooze(2700s)"),
            ("note on my way", "Note(\"on my way\")"),
            ("#3 note: it is DNS", "Note(\"it is DNS\") #3"),
        ] {
            assert_eq!(read(text), expected, "{text}");
        }
    }

    #[test]
    fn ambiguous_replies_are_not_parsed() {
        for text in [
            "",
            "5",
            "help",
            "note",
            "I am out of office",
            "do not resolve",
            "done with dinner, looking now",
            "resolve it tomorrow",
            "resolve 3 pods restarted",
            "resolve 3-5",
            "resolve all but #3",
            "resolve all, except #3",
            "fixed?",
            "ok?",
            "no idea",
            "4 pods are down",
            "6:30 at the latest",
            "ack 5 minutes",
            "ack 3-5",
            "👎",
            "snooze 5 times",
            "snooze 5x",
            "snooze 1.5h",
            "snooze 1,5h",
            "snooze 1, 5h",
            "snooze until 8",
            "snooze 99999999999999999999d",
        ] {
            assert_eq!(read(text), "?", "{text}");
        }
    }

    #[test]
    fn long_text_does_not_overflow_the_stack() {
        assert_eq!(read(&"#1 ".repeat(8_000)), "?");
        assert_eq!(read(&format!("{}ack", "#1 ".repeat(8_000))), "Acknowledge #1");
        assert_eq!(read(&format!("ack {}", (1..8_000).map(|n| format!("#{n} ")).collect::<String>())), "?");
    }

    proptest! {
        #[test]
        fn arbitrary_reply_never_resolves_without_resolve_keyword(
            text in r"((ack|resolve|snooze|note|all|for|6|#?[0-9]{1,21}|👍🏽|\PC{0,3})[ ,.\n?#:-]{0,2}){0,8}",
        ) {
            let words = Words::parse(&text);
            let plain: String = text.chars().map(narrow).collect();
            if words.as_ref().is_some_and(|words| words.choice == Choice::Resolve) {
                prop_assert!(plain.contains("resolve") || plain.contains('6'));
            }
            if let Some(note) = words.and_then(|words| words.note) {
                prop_assert!(!note.is_empty() && text.contains(&note));
            }
        }
    }
}
