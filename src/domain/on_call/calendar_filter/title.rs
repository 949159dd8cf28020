//! Splits an event title into words, and finds the parts that may be a person's name.
//!
//! BambooHR writes `Ann Lee (Vacation - 3 days)`, Personio writes `[Vacation] Ann Lee`, and people write `Ann OOO` or
//! `Vacation: Lee, Ann`.

use super::vocabulary::{self, Phrases};

/// Words that are never part of a name.
const NOT_NAMES: [Phrases; 6] = [
    vocabulary::LEAVE,
    vocabulary::PUBLIC_HOLIDAY,
    vocabulary::LEAVE_IF_ALL_DAY,
    vocabulary::HOLIDAY,
    vocabulary::FILLER,
    vocabulary::CONJUNCTIONS,
];

#[derive(Debug)]
pub(super) struct Title {
    /// The parts between brackets, colons and dashes.
    pub(super) segments: Vec<Vec<Word>>,
    /// All words, normalized.
    pub(super) words: Vec<String>,
    /// Whether the title starts with an event type in square brackets.
    pub(super) has_type_prefix: bool,
}

#[derive(Debug)]
pub(super) struct Word {
    typed: String,
    normalized: String,
    pub(super) follows_comma: bool,
}

impl AsRef<str> for Word {
    fn as_ref(&self) -> &str {
        &self.normalized
    }
}

impl Title {
    pub(super) fn parse(text: &str) -> Self {
        let text = expand_leave_code(text);
        let separated = text.replace(" - ", "|").replace(['&', '/'], " & ");
        let segments = separated.split(['(', ')', '[', ']', ':', '|', ';', '–', '—', '½']).map(split_words);
        Self {
            segments: segments.filter(|segment| !segment.is_empty()).collect(),
            words: words(&text),
            has_type_prefix: text.trim_start().starts_with('['),
        }
    }

    pub(super) fn has(&self, phrases: Phrases) -> bool {
        vocabulary::contains(&self.words, phrases)
    }

    pub(super) fn is_one_of(&self, phrases: Phrases) -> bool {
        vocabulary::starts_with(&self.words, phrases) == Some(self.words.len())
    }

    pub(super) fn has_segment(&self, phrases: Phrases) -> bool {
        self.segments.iter().any(|segment| vocabulary::starts_with(segment, phrases) == Some(segment.len()))
    }

    /// Returns the words that directly follow a leave term. Such words may change the term's meaning, as `shift`
    /// does in `holiday shift`.
    pub(super) fn words_after_leave(&self) -> impl Iterator<Item = &[Word]> {
        self.segments.iter().flat_map(|segment| {
            let segment = &segment[..stand_in_position(segment).unwrap_or(segment.len())];
            let ends_of_leave: Vec<usize> = (0..segment.len())
                .filter_map(|start| Some(start + leave_length(&segment[start..])?))
                .collect();
            let follows_leave = move |words: &&[Word]| {
                !words[0].follows_comma
                    && ends_of_leave.iter().any(|end| segment[*end..].as_ptr() == words.as_ptr())
            };
            possible_names(segment).into_iter().filter(follows_leave)
        })
    }

    /// Whether the only name in the title may belong to the stand-in. In `OOO, Ann is backup` and
    /// `OOO Ann covering`, Ann could be either the absent person or the stand-in.
    pub(super) fn may_name_only_stand_in(&self) -> bool {
        let Some(first) = self.segments.first() else { return false };
        let Some(role) = stand_in_position(first).filter(|role| !first[*role].follows_comma) else {
            return false;
        };
        vocabulary::starts_with(first, vocabulary::LEAVE).is_some()
            && !possible_names(&first[..role]).is_empty()
    }

    pub(super) fn is_from_hr_tool(&self) -> bool {
        self.has_amount() || self.has_type_prefix
    }

    /// Whether the title ends with an amount of leave, such as `3 days`.
    pub(super) fn has_amount(&self) -> bool {
        let [.., number, unit] = &self.words[..] else { return false };
        self.segments.len() > 1 && is_number(number) && vocabulary::UNITS.contains(&&**unit)
    }
}

/// Whether the words include a phrase for leave or a holiday.
pub(super) fn has_leave<W: AsRef<str>>(words: &[W]) -> bool {
    (0..words.len()).any(|start| leave_length(&words[start..]).is_some())
}

/// If `words` starts with a phrase for leave or a holiday, returns the number of words in that phrase.
fn leave_length<W: AsRef<str>>(words: &[W]) -> Option<usize> {
    [vocabulary::LEAVE, vocabulary::LEAVE_IF_ALL_DAY, vocabulary::HOLIDAY]
        .iter()
        .find_map(|phrases| vocabulary::starts_with(words, phrases))
}

/// Strips a trailing date from a segment, so that `Bob 7-8 Jan` becomes `Bob`.
pub(super) fn without_date(segment: &[Word]) -> &[Word] {
    let is_in_date = |position: &usize| is_number(segment[*position].as_ref()) || is_date(segment, *position);
    let start = (1..segment.len()).rev().take_while(is_in_date).last().unwrap_or(segment.len());
    if vocabulary::contains(&segment[start..], vocabulary::MONTHS) { &segment[..start] } else { segment }
}

/// Returns the index of the first word that refers to a stand-in, such as `backup`.
pub(super) fn stand_in_position(segment: &[Word]) -> Option<usize> {
    vocabulary::position(segment, vocabulary::STAND_IN)
}

/// Expands a trailing leave code, as in `Ann - AL` and `Ann (A/L)`, to `annual leave`.
fn expand_leave_code(text: &str) -> String {
    let text = text.replace("A/L", "AL");
    let trimmed = text.trim_end_matches([')', ']', ' ']);
    let before = vocabulary::LEAVE_CODES.iter().find_map(|code| trimmed.strip_suffix(code));
    match before.filter(|before| !before.ends_with(char::is_alphanumeric)) {
        Some(before) => format!("{before}annual leave"),
        None => text,
    }
}

/// Returns the possible names in a segment. These are the runs of words that remain after removing all time-off
/// vocabulary.
pub(super) fn possible_names(segment: &[Word]) -> Vec<&[Word]> {
    let mut names = Vec::new();
    let mut start = 0;
    let mut position = 0;
    while let Some(word) = segment.get(position) {
        let rest = &segment[position..];
        let phrase = NOT_NAMES.iter().find_map(|phrases| vocabulary::starts_with(rest, phrases));
        if let Some(length) =
            phrase.or((is_number(&word.normalized) || is_date(segment, position)).then_some(1))
        {
            names.push(&segment[start..position]);
            position += length;
            start = position;
        } else if vocabulary::starts_with(rest, vocabulary::PREPOSITIONS).is_some() {
            break;
        } else {
            position += 1;
        }
    }
    names.push(&segment[start..position]);
    names.retain(|name| !name.is_empty());
    names
}

/// Whether the word at `position` is part of a date, as in `OOO Jan 4` and `PTO Mon-Fri`, rather than a name.
fn is_date(segment: &[Word], position: usize) -> bool {
    let is_one_of = |phrases, position: usize| {
        segment.get(position..).is_some_and(|rest| vocabulary::starts_with(rest, phrases).is_some())
    };
    // The number in `PTO Jan 3 days` is an amount of leave, not a day of the month.
    let is_day = |position: usize| {
        segment.get(position).is_some_and(|word| is_number(&word.normalized))
            && !is_one_of(vocabulary::UNITS, position + 1)
    };
    if is_one_of(vocabulary::MONTHS, position) {
        return is_day(position + 1) || position.checked_sub(1).is_some_and(is_day);
    }
    if !is_one_of(vocabulary::WEEKDAYS, position) {
        return false;
    }
    // In `Good Friday` and `Easter Monday`, the weekday belongs to a holiday's name.
    is_one_of(vocabulary::WEEKDAYS, 0)
        || vocabulary::contains(segment, vocabulary::LEAVE)
        || vocabulary::contains(segment, vocabulary::LEAVE_IF_ALL_DAY)
}

/// Whether a segment ends with a second person's name. In `Zed OOO / Bob`, for example, only Zed is absent.
pub(super) fn ends_with_other_name(segment: &[Word], names: &[&[Word]]) -> bool {
    let [first, .., last] = names else { return false };
    let is_first_at_start = first.as_ptr_range().start == segment.as_ptr_range().start;
    let is_last_at_end = last.as_ptr_range().end == segment.as_ptr_range().end;
    is_first_at_start && is_last_at_end && vocabulary::contains(segment, vocabulary::LEAVE)
}

/// Whether the whole segment could be a name, meaning that it is short and contains no time-off vocabulary.
pub(super) fn is_whole_name(segment: &[Word]) -> bool {
    segment.len() <= 4 && matches!(possible_names(segment)[..], [name] if name.len() == segment.len())
}

pub(super) fn is_capitalized(word: &Word) -> bool {
    word.typed.starts_with(char::is_uppercase)
}

/// Whether these words look like a first and a last name.
pub(super) fn is_full_name(name: &[Word]) -> bool {
    let [first, .., last] = name else { return false };
    name.len() <= 5 && is_capitalized(first) && is_capitalized(last)
}

pub(super) fn as_typed(name: &[Word]) -> String {
    name.iter().map(|word| word.typed.as_str()).collect::<Vec<_>>().join(" ")
}

/// Splits `text` into lowercase words, removing accents, apostrophes and any possessive `'s`.
pub(super) fn words(text: &str) -> Vec<String> {
    split_words(text).into_iter().map(|word| word.normalized).collect()
}

/// Returns the words before the `@` of an email address.
pub(super) fn mailbox_words(email: &str) -> Vec<String> {
    words(email.split('@').next().unwrap_or_default())
}

pub(super) fn is_number(word: &str) -> bool {
    word.starts_with(|first: char| first.is_ascii_digit())
}

fn split_words(text: &str) -> Vec<Word> {
    let is_in_word = |c: char| c.is_alphanumeric() || is_combining_mark(c) || "'’&+".contains(c);
    let mut words = Vec::new();
    for clause in text.split(',') {
        let mut follows_comma = !words.is_empty();
        for word in clause.split(|c| !is_in_word(c)) {
            let typed = word.strip_suffix("'s").or(word.strip_suffix("’s")).unwrap_or(word);
            let letters = typed.chars().flat_map(char::to_lowercase);
            let letters = letters.filter(|c| !is_combining_mark(*c) && !"'’".contains(*c));
            let normalized: String = letters.map(without_accent).collect();
            if !normalized.is_empty() {
                words.push(Word { typed: typed.to_owned(), normalized, follows_comma });
                follows_comma = false;
            }
        }
    }
    words
}

fn is_combining_mark(c: char) -> bool {
    ('\u{300}'..='\u{36f}').contains(&c)
}

fn without_accent(letter: char) -> char {
    match letter {
        'à'..='å' | 'ā' | 'ă' | 'ą' => 'a',
        'ç' | 'ć' | 'č' => 'c',
        'è'..='ë' | 'ē' | 'ė' | 'ę' | 'ě' => 'e',
        'ğ' => 'g',
        'ì'..='ï' | 'ī' | 'ı' => 'i',
        'ł' => 'l',
        'ñ' | 'ń' | 'ň' => 'n',
        'ò'..='ö' | 'ø' | 'ō' | 'ő' => 'o',
        'ř' => 'r',
        'ś' | 'ş' | 'š' | 'ș' => 's',
        'ù'..='ü' | 'ū' | 'ů' | 'ű' => 'u',
        'ý' | 'ÿ' => 'y',
        'ź' | 'ż' | 'ž' => 'z',
        other => other,
    }
}
