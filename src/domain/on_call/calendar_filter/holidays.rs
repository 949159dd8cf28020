//! Recognizes the events that are clearly a holiday for everyone.

use pd_base::zone::Zone;

use super::title::{Title, Word, is_capitalized, is_number, possible_names, words};
use super::vocabulary::{self, Phrases};

/// Names of well-known holidays. A title must contain one of these to count as a holiday name.
#[rustfmt::skip]
const NAMES: Phrases = &[
    "new year", "new years", "christmas", "xmas", "boxing", "easter", "good friday", "thanksgiving", "independence", "labor",
    "labour", "memorial", "veterans", "presidents", "juneteenth", "columbus", "martin luther king", "mlk", "may day",
    "ascension", "pentecost", "whit", "epiphany", "assumption", "all saints", "corpus christi", "national day", "canada day",
    "australia day", "anzac", "king birthday", "queen birthday", "st stephen", "diwali", "holi", "eid",
    "neujahr", "neujahrstag", "heilige drei konige", "karfreitag", "ostern", "ostersonntag", "ostermontag", "tag der arbeit",
    "maifeiertag", "himmelfahrt", "pfingsten", "pfingstsonntag", "pfingstmontag", "fronleichnam", "deutschen einheit",
    "reformationstag", "allerheiligen", "heiligabend", "weihnachten", "weihnachtstag", "weihnachtsfeiertag", "silvester",
    "jour de l an", "paques", "pentecote", "toussaint", "noel", "fete du travail", "fete nationale", "ano nuevo", "navidad",
];
/// Other words that may appear in a holiday's name.
#[rustfmt::skip]
const QUALIFIERS: Phrases = &[
    "day", "eve", "after", "observed", "substitute", "monday", "sunday", "saturday", "second", "jr", "lunar", "chinese", "al",
    "fitr", "adha", "christi", "maria", "erster", "zweiter", "tag der", "lundi de",
];
/// Words that specify which bank or company holiday is meant.
const SEASONS: Phrases =
    &["may", "june", "august", "october", "spring", "autumn", "fall", "break", "observed", "substitute"];
/// Words that mark a title of the form `… Day` as personal time off. Without one of them, a title such as
/// `Founders Day` may be a holiday.
const PERSONAL_DAYS: Phrases =
    &["half", "full", "personal", "flex", "study", "moving", "wedding", "duvet", "wellness"];

#[rustfmt::skip]
const HOLIDAY_PUBLISHERS: Phrases = &[
    "public holidays", "bank holidays", "national holidays", "federal holidays", "holidays in", "feiertage",
    "jours feries", "festivos", "feriados", "feestdagen", "festivita", "helgdagar", "helligdage",
];
/// Words in a feed's name that suggest it is not a public holiday feed. For example, `Team holidays` is a leave
/// calendar in British English, and a company's own holiday list may contain any kind of event.
const LEAVE_PUBLISHERS: Phrases =
    &["company", "team", "staff", "employee", "employees", "leave", "absences", "who out"];

/// Countries and regions where companies commonly have offices. Most cities are not listed, because they are
/// recognized from time zone names.
#[rustfmt::skip]
const PLACES: Phrases = &[
    "only", "us", "usa", "uk", "emea", "apac", "latam", "united states", "united kingdom", "england", "scotland", "wales",
    "ireland", "germany", "bavaria", "bayern", "austria", "switzerland", "france", "spain", "portugal", "italy", "netherlands",
    "belgium", "poland", "romania", "ukraine", "sweden", "norway", "denmark", "finland", "israel", "india", "china", "japan",
    "korea", "philippines", "australia", "new zealand", "canada", "mexico", "brazil", "argentina", "new york", "san francisco",
    "munich", "bangalore",
];
/// The time zone regions that are searched for city names. `Pacific` and `Indian` are left out because they have
/// zones called Easter and Christmas, which are also holiday names.
const ZONE_REGIONS: [&str; 5] = ["Europe", "America", "Asia", "Australia", "Africa"];

/// Whether a holiday applies to only one place, as in `Company holiday - India` and `Berlin office closed`.
pub(super) fn is_local_holiday(title: &Title) -> bool {
    let is_place = |segment: &Vec<Word>| !is_named_day(segment) && has_place(segment);
    title.has(vocabulary::PUBLIC_HOLIDAY) && title.segments.iter().any(is_place)
}

pub(super) fn has_place<W: AsRef<str>>(words: &[W]) -> bool {
    let is_city = |word: &W| {
        ZONE_REGIONS.iter().any(|region| Zone::named(&format!("{region}/{}", word.as_ref())).is_some())
    };
    vocabulary::contains(words, PLACES) || words.iter().any(is_city)
}

/// Whether a holiday's title ends with the regions it applies to, as in `Diwali (India office)` and
/// `Fronleichnam (BW, BY)`.
pub(super) fn names_regions(title: &Title) -> bool {
    let [first, .., last] = &title.segments[..] else { return false };
    let is_code = |word: &Word| word.as_ref().len() == 2 && is_capitalized(word);
    is_named_day(first)
        && vocabulary::starts_with(last, &["office closed"]) != Some(last.len())
        && (vocabulary::contains(last, &["office", "only"]) || (last.len() > 1 && last.iter().all(is_code)))
}

/// Whether a public holiday's title has extra words that could be a person or a reason, as in
/// `Carl Jones (Bank Holiday)` and `Office closed for renovation`.
pub(super) fn has_unexplained_words(title: &Title) -> bool {
    let is_explained = |words: &[Word]| is_holiday_name(words) || vocabulary::contains(words, SEASONS);
    let mut others = title
        .segments
        .iter()
        .filter(|segment| !is_named_day(segment))
        .flat_map(|segment| possible_names(segment));
    title.has(vocabulary::PUBLIC_HOLIDAY) && !others.all(is_explained)
}

/// How confident we are that a feed's unlabeled events are holidays for everyone.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum FeedKind {
    /// The feed identifies itself as a list of public holidays.
    Holidays,
    /// Most of the feed's titles look like holidays, but the rest may be people's names.
    MostlyHolidays,
    Other,
}

/// Evidence of what kind of feed this is, apart from how many of its titles resemble holidays.
#[derive(Clone, Copy)]
pub(super) struct FeedSignals {
    /// Whether any event is marked as an observance. Google's holiday feeds have such events in every language. A
    /// title such as `Halloween` does not count, because teams also add such days to their own calendars.
    pub(super) has_marked_observances: bool,
    pub(super) has_personal_leave: bool,
}

impl FeedKind {
    /// Classifies a feed. `titles` holds the titles of the events that may be time off.
    pub(super) fn of(publisher: &str, titles: &[&Title], signals: FeedSignals) -> Self {
        let publisher = words(publisher);
        let is_about = |phrases| vocabulary::contains(&publisher, phrases);
        let resembling = titles.iter().filter(|title| resembles_holiday(title)).count();
        let is_mostly_holidays = resembling * 2 > titles.len();
        // The word `holidays` in the feed's name is not enough. A British team uses that word for leave, and a feed
        // called `US Holidays` may list working days.
        let says_public_holidays = is_about(HOLIDAY_PUBLISHERS);
        let says_leave = is_about(LEAVE_PUBLISHERS) || is_about(vocabulary::LEAVE);
        if (signals.has_marked_observances || says_public_holidays)
            && !says_leave
            && !signals.has_personal_leave
        {
            return Self::Holidays;
        }
        // Titles such as `Demo Day` and `Release Day` also resemble holidays. Require further evidence: either the
        // feed's name mentions holidays, or most of the matching titles are well-known holidays.
        let well_known = titles.iter().filter(|title| is_well_known(title)).count();
        if is_mostly_holidays && (is_about(vocabulary::HOLIDAY) || well_known * 2 > resembling) {
            Self::MostlyHolidays
        } else {
            Self::Other
        }
    }

    pub(super) fn has_holiday(self, title: &Title) -> bool {
        match self {
            // `Zed Stone - Holiday` is personal leave in any feed.
            Self::Holidays => {
                resembles_holiday(title)
                    || title.segments.len() < 2
                    || !title.has_segment(vocabulary::HOLIDAY)
            }
            // A title with an extra name is not a holiday for everyone. For example, `Good Friday - Yara` names the
            // person who is on duty.
            Self::MostlyHolidays => {
                let is_explained = |segment: &Vec<Word>| {
                    is_named_day(segment)
                        || possible_names(segment).is_empty()
                        || vocabulary::contains(segment, SEASONS)
                };
                resembles_holiday(title) && title.segments.iter().all(is_explained)
            }
            Self::Other => is_holiday_name(&title.words),
        }
    }
}

/// Whether a part of the title is a well-known holiday, or has the form of `Founders Day`.
pub(super) fn resembles_holiday(title: &Title) -> bool {
    title.has(vocabulary::PUBLIC_HOLIDAY)
        || (!title.has_amount() && title.segments.iter().any(|segment| is_named_day(segment)))
}

/// Whether the title is a holiday regardless of the kind of feed. A single word such as `Easter` or `Noel` is not
/// enough, because it could be someone's time off.
pub(super) fn is_unmistakable_holiday(title: &Title) -> bool {
    title.words.len() > 1 && is_holiday_name(&title.words)
}

/// Whether the title's first segment is a holiday.
pub(super) fn starts_with_holiday(title: &Title) -> bool {
    let is_holiday = |segment: &Vec<Word>| {
        is_named_day(segment) || vocabulary::contains(segment, vocabulary::PUBLIC_HOLIDAY)
    };
    title.segments.first().is_some_and(is_holiday)
}

fn is_well_known(title: &Title) -> bool {
    title.has(vocabulary::PUBLIC_HOLIDAY) || title.segments.iter().any(|segment| is_holiday_name(segment))
}

fn is_named_day(segment: &[Word]) -> bool {
    let ends_with_day = matches!(segment, [_, .., last] if last.as_ref() == "day");
    is_holiday_name(segment) || (ends_with_day && !vocabulary::contains(segment, PERSONAL_DAYS))
}

/// Whether all of the words belong to the name of a well-known holiday.
fn is_holiday_name<W: AsRef<str>>(mut words: &[W]) -> bool {
    let mut has_name = false;
    while let Some(first) = words.first() {
        let name = vocabulary::starts_with(words, NAMES);
        let Some(length) = name
            .or_else(|| vocabulary::starts_with(words, QUALIFIERS))
            .or(is_number(first.as_ref()).then_some(1))
        else {
            return false;
        };
        has_name |= name.is_some();
        words = &words[length..];
    }
    has_name
}
