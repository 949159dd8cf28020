//! Words and phrases used to recognize event titles, in lowercase and without accents.

pub(super) type Phrases = &'static [&'static str];

#[rustfmt::skip]
pub(super) const LEAVE: Phrases = &[
    "out of office", "out of the office", "time off", "day off", "days off", "on leave", "annual leave", "ooo", "oof",
    "pto", "toil", "in lieu", "vacation", "vacations", "sick", "sickness", "absence", "absent", "sabbatical", "parental",
    "maternity", "paternity", "bereavement", "jury duty", "urlaub", "sonderurlaub", "abwesend", "abwesenheit", "krank",
    "krankheit", "elternzeit", "conge", "conges", "vacances", "vacaciones", "ferie", "ferias", "verlof", "vakantie",
    "jahresurlaub", "resturlaub", "erholungsurlaub", "bildungsurlaub", "sommerurlaub", "skiurlaub", "gleittag",
    "zeitausgleich", "personal day", "comp day", "flex day", "lieu day", "fmla",
];

/// Abbreviations for time off, recognized only at the end of a title. They must be uppercase, so that the name "Al"
/// does not match.
pub(super) const LEAVE_CODES: Phrases = &["AL", "LSL", "RDO"];

/// Words that mean leave only on an all-day event. In a shorter event they can mean something else, as in "Leave
/// for the airport" and "Drop off the car".
pub(super) const LEAVE_IF_ALL_DAY: Phrases = &["leave", "away", "off", "out", "unavailable", "frei"];

#[rustfmt::skip]
pub(super) const PUBLIC_HOLIDAY: Phrases = &[
    "public holiday", "public holidays", "bank holiday", "company holiday", "company holidays", "national holiday",
    "federal holiday", "office closed", "company shutdown", "company day off", "feiertag", "betriebsferien",
    "betriebsurlaub", "jour ferie",
];

/// Phrases for a day that one person takes off instead of a public holiday.
pub(super) const IN_LIEU: Phrases = &["in lieu", "toil"];

pub(super) const HOLIDAY: Phrases = &["holiday", "holidays", "feiertage"];

#[rustfmt::skip]
pub(super) const REMOTE_WORK: Phrases = &[
    "wfh", "from home", "home office", "homeoffice", "remote", "remotely", "working elsewhere", "mobile work",
    "mobiles arbeiten", "teletravail", "teletrabajo", "in office", "in the office",
];

#[rustfmt::skip]
pub(super) const WORK: Phrases = &[
    "meeting", "standup", "sync", "planning", "review", "interview", "workshop", "training", "conference", "offsite",
    "off site", "away day", "business trip", "dienstreise", "party", "deadline", "reminder", "handover", "handoff",
    "hand off", "kick off", "sign off", "cut off", "roll out", "on call", "probation", "start date", "end date",
    "bereitschaft", "rufbereitschaft", "back from", "urlaubssperre", "freeze", "holiday cover", "vacation cover",
    "leave cover", "urlaubsvertretung", "working", "works", "worked", "lunch", "dinner", "shopping",
    "out of hours", "coverage", "holiday schedule", "half term holiday", "school holiday", "school holidays",
];

/// Phrases for a leave request that was rejected or canceled. HR tools put the request's status in the title.
#[rustfmt::skip]
pub(super) const REJECTED: Phrases = &[
    "denied", "declined", "rejected", "withdrawn", "not approved", "canceled", "cancelled", "abgelehnt", "storniert",
];
pub(super) const UNAPPROVED: Phrases = &[
    "pending",
    "tentative",
    "request",
    "requested",
    "unapproved",
    "awaiting approval",
    "maybe",
    "tbc",
    "provisional",
    "beantragt",
];
pub(super) const COVERING: Phrases = &["cover", "covering", "vertretung fur"];
/// Names of observances. An observance appears in holiday feeds but is a working day.
#[rustfmt::skip]
pub(super) const OBSERVANCES: Phrases = &[
    "groundhog day", "tax day", "daylight saving", "valentine", "valentines", "halloween", "mother day", "mothers day",
    "father day", "fathers day", "april fool", "april fools", "earth day", "flag day", "black friday", "cyber monday", "pay day",
    "ash wednesday", "palm sunday", "mardi gras", "cinco de mayo", "kwanzaa", "grandparents day", "patriot day", "arbor day",
    "valentinstag", "rosenmontag", "aschermittwoch", "muttertag", "advent", "nikolaus", "sommerzeit", "winterzeit",
];
/// Words in a feed's name that indicate its events are shifts.
pub(super) const ROTA: Phrases =
    &["on call", "oncall", "rota", "duty", "shifts", "bereitschaft", "rufbereitschaft"];

pub(super) const CELEBRATION: Phrases =
    &["birthday", "anniversary", "geburtstag", "anniversaire", "jubilaum"];

/// Birthdays and anniversaries that are public holidays.
#[rustfmt::skip]
pub(super) const OFFICIAL_CELEBRATION: Phrases = &[
    "king birthday", "queen birthday", "emperor birthday", "sultan birthday", "washington birthday", "lincoln birthday",
    "buddha birthday", "prophet birthday", "luther king", "anniversary day", "anniversary of",
];

/// Words that often appear next to a name but are not part of it.
#[rustfmt::skip]
pub(super) const FILLER: Phrases = &[
    "is", "on", "for", "of", "the", "my", "all", "half", "first", "last", "day", "days", "hour", "hours", "week", "am",
    "pm", "morning", "afternoon", "paid", "unpaid", "personal", "family", "summer", "winter", "christmas", "easter",
    "today", "time", "work", "approved", "genehmigt", "bezahlter", "unbezahlter", "medical", "study", "compassionate", "special", "emergency",
    "carer", "carers", "military", "volunteer", "adoption", "shared", "casual", "earned", "long service", "ski",
];

#[rustfmt::skip]
pub(super) const MONTHS: Phrases = &[
    "jan", "january", "januar", "feb", "february", "februar", "mar", "march", "marz", "apr", "april", "may", "mai", "jun", "june",
    "juni", "jul", "july", "juli", "aug", "august", "sep", "sept", "september", "oct", "october", "okt", "oktober", "nov",
    "november", "dec", "december", "dez", "dezember",
];
/// Weekday names and their abbreviations. `sun` is omitted because it is also a person's name.
#[rustfmt::skip]
pub(super) const WEEKDAYS: Phrases = &[
    "mon", "monday", "tue", "tues", "tuesday", "wed", "wednesday", "thu", "thur", "thurs", "thursday", "fri", "friday", "sat",
    "saturday", "sunday",
];
pub(super) const UNITS: Phrases = &["day", "days", "hour", "hours"];

/// Words that identify an email address as belonging to a tool or a department rather than a person.
pub(super) const SHARED_MAILBOXES: Phrases = &[
    "hr",
    "people",
    "calendar",
    "noreply",
    "no reply",
    "leave",
    "absence",
    "timeoff",
    "notifications",
    "admin",
    "system",
];

pub(super) const CONJUNCTIONS: Phrases = &["and", "und", "&", "+"];

/// Words that introduce a place, a companion or a date.
pub(super) const PREPOSITIONS: Phrases =
    &["in", "to", "at", "with", "until", "till", "through", "thru", "from", "back", "ab", "vom", "bis"];

/// Words that can appear between a name and a leave term to show that the leave is someone else's or falls on other
/// days.
pub(super) const NOT_OWN_LEAVE: Phrases = &[
    "cover", "covers", "covering", "backup", "vertritt", "for", "before", "after", "returns", "approve",
    "approves", "manager", "deputy", "delegate", "no",
];

/// Words that introduce the stand-in or the approver in a title.
pub(super) const STAND_IN: Phrases = &[
    "cover",
    "covers",
    "covering",
    "covered",
    "backup",
    "contact",
    "ask",
    "vertretung",
    "manager",
    "approver",
    "by",
    "deputy",
    "delegate",
    "on call",
];

/// Finds the first of `phrases` that `words` starts with, and returns its length in words.
pub(super) fn starts_with<W: AsRef<str>>(words: &[W], phrases: Phrases) -> Option<usize> {
    let first = words.first()?.as_ref();
    phrases.iter().filter(|phrase| phrase.starts_with(first)).find_map(|phrase| {
        let length = phrase.split(' ').count();
        phrase.split(' ').eq(words.iter().take(length).map(AsRef::as_ref)).then_some(length)
    })
}

pub(super) fn contains<W: AsRef<str>>(words: &[W], phrases: Phrases) -> bool {
    position(words, phrases).is_some()
}

/// Returns the index of the first word at which one of `phrases` starts.
pub(super) fn position<W: AsRef<str>>(words: &[W], phrases: Phrases) -> Option<usize> {
    (0..words.len()).find(|start| starts_with(&words[*start..], phrases).is_some())
}
