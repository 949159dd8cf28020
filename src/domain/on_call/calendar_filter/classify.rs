//! Decides whether an event is time off.

use super::holidays::{has_place, is_local_holiday, names_regions, resembles_holiday};
use super::title::{Title, possible_names, words};
use super::vocabulary::{self, Phrases};
use super::{
    CalendarEvent, CalendarFilter, EventLength, EventMode, EventStatus, FeedContent, IgnoreReason, ShowAs,
    TimeOffKind,
};

/// The event titles used by feeds that publish only free/busy information.
const AVAILABILITY: Phrases = &["busy", "free", "frei", "tentative", "private appointment"];
/// The event titles that denote a working location.
const LOCATIONS: Phrases = &["home", "office"];
/// The description that Google has used for out-of-office events. Google's feeds have no property that identifies
/// these events.
const GOOGLE_OUT_OF_OFFICE: &str = "This is an out-of-office event";

pub(super) struct Classifier<'a> {
    filter: &'a CalendarFilter,
    is_holiday_feed: bool,
    /// Whether the feed lists the holidays of a single place. If so, a place named in an event does not restrict
    /// that event.
    is_for_one_place: bool,
    /// Whether the feed lists shifts or other work. If so, an unlabeled event may also be work.
    has_work: bool,
    /// Whether the feed is someone's everyday calendar. If so, only explicitly marked events are time off.
    pub(super) is_personal: bool,
    pub(super) has_appointments: bool,
}

impl<'a> Classifier<'a> {
    pub(super) fn new(feed: &FeedContent, titles: &[Title], filter: &'a CalendarFilter) -> Self {
        let is_holiday_feed = vocabulary::contains(&words(&feed.publisher), vocabulary::HOLIDAY);
        let mut appointments = 0;
        let mut has_clear_sign = false;
        for (event, title) in feed.events.iter().zip(titles) {
            has_clear_sign |= is_out_of_office(event);
            if event.length == EventLength::Hours && !is_leave(event, title) && !title.has_amount() {
                appointments += 1;
                has_clear_sign |= is_booked(event);
            }
        }
        // A few half days do not turn a list of holidays into a personal calendar.
        let is_mostly_appointments = appointments >= 2 && appointments * 2 >= feed.events.len();
        let is_personal = !is_holiday_feed && (has_clear_sign || is_mostly_appointments);
        let names_work = |title: &Title| title.has(vocabulary::WORK) && !title.is_from_hr_tool();
        let has_work = vocabulary::contains(&words(&feed.publisher), vocabulary::ROTA)
            || (!is_holiday_feed && titles.iter().any(names_work));
        let has_one_place = feed.events.windows(2).all(|pair| pair[0].location == pair[1].location);
        let has_one_category = feed.events.windows(2).all(|pair| pair[0].categories == pair[1].categories);
        let is_for_one_place = is_holiday_feed && has_one_place && has_one_category;
        Self {
            filter,
            is_holiday_feed,
            is_for_one_place,
            has_work,
            is_personal,
            has_appointments: appointments > 0,
        }
    }

    pub(super) fn classify(&self, event: &CalendarEvent, title: &Title) -> Result<TimeOffKind, IgnoreReason> {
        let filter = self.filter;
        if event.status == EventStatus::Canceled {
            return Err(IgnoreReason::Canceled);
        }
        if matches_any(event, &filter.exclude) {
            return Err(IgnoreReason::Excluded);
        }
        if event.status == EventStatus::Tentative && filter.events == EventMode::Auto {
            return Err(IgnoreReason::Tentative);
        }
        if self.is_included(event) {
            return Ok(label(event, title).unwrap_or(TimeOffKind::Included));
        }
        if !filter.only.is_empty() {
            return Err(IgnoreReason::NotIncluded);
        }
        match (event.show_as, filter.events) {
            (ShowAs::WorkingElsewhere, _) => Err(IgnoreReason::WorkingElsewhere),
            (ShowAs::Free, _) => Err(IgnoreReason::Free),
            (_, EventMode::All) => Ok(label(event, title).unwrap_or(TimeOffKind::Unfiltered)),
            (_, EventMode::Auto) => self.recognize(event, title),
        }
    }

    pub(super) fn is_included(&self, event: &CalendarEvent) -> bool {
        matches_any(event, &self.filter.include) || matches_any(event, &self.filter.only)
    }

    fn recognize(&self, event: &CalendarEvent, title: &Title) -> Result<TimeOffKind, IgnoreReason> {
        if title.has(vocabulary::REJECTED) {
            return Err(IgnoreReason::Canceled);
        }
        if title.has(vocabulary::UNAPPROVED) && !title.has(&["approved"]) && !title.is_one_of(AVAILABILITY) {
            return Err(IgnoreReason::Tentative);
        }
        if event.title.trim_end().ends_with('?') {
            return Err(IgnoreReason::Tentative);
        }
        if vocabulary::starts_with(&title.words, vocabulary::COVERING).is_some()
            || is_about_other_leave(title)
        {
            return Err(IgnoreReason::Meeting);
        }
        if is_observance(event) || (title.has(vocabulary::OBSERVANCES) && label(event, title).is_none()) {
            return Err(IgnoreReason::Observance);
        }
        if is_regional_holiday(event, title)
            || names_regions(title)
            || (!self.is_holiday_feed && is_local_holiday(title))
            || self.is_holiday_of_one_site(event, title)
        {
            return Err(IgnoreReason::RegionalHoliday);
        }
        let is_at_location =
            title.is_one_of(LOCATIONS) || (title.has_segment(LOCATIONS) && !is_leave(event, title));
        if title.has(vocabulary::REMOTE_WORK) || is_at_location {
            return Err(IgnoreReason::WorkingElsewhere);
        }
        let is_short = event.length == EventLength::Hours;
        let label = label(event, title);
        match label {
            Some(kind) if is_out_of_office(event) => return Ok(kind),
            Some(TimeOffKind::PublicHoliday)
                if !is_short && (self.is_holiday_feed || !title.has(vocabulary::WORK)) =>
            {
                return Ok(TimeOffKind::PublicHoliday);
            }
            _ => {}
        }
        if is_work(event, title) || title.is_one_of(AVAILABILITY) || (is_short && is_booked(event)) {
            return Err(IgnoreReason::Meeting);
        }
        if (title.has(vocabulary::CELEBRATION) || event.title.contains('🎂'))
            && label != Some(TimeOffKind::Leave)
            && !self.is_official_celebration(title)
        {
            return Err(IgnoreReason::Celebration);
        }
        match label {
            Some(TimeOffKind::Holiday) if is_short && self.is_personal => Err(IgnoreReason::Meeting),
            Some(kind) => Ok(kind),
            None if is_short && !self.is_holiday_feed && !title.has_amount() => Err(IgnoreReason::Meeting),
            None if self.is_personal => Err(IgnoreReason::NotMarked),
            None if self.has_work && !title.is_from_hr_tool() && !resembles_holiday(title) => {
                Err(IgnoreReason::NotMarked)
            }
            None => Ok(TimeOffKind::Unlabeled),
        }
    }

    /// Whether a holiday applies to only one site. Companies with several offices name the site in the event's
    /// location, category or description.
    fn is_holiday_of_one_site(&self, event: &CalendarEvent, title: &Title) -> bool {
        let has_site = || {
            // `include` terms are normally not matched against the location, so check it separately here.
            let is_chosen = contains_term(&event.location, &self.filter.include);
            let site = words(&[&*event.location, &event.categories].join(" "));
            !self.is_for_one_place && !is_chosen && has_place(&site)
        };
        let is_restricted = || words(first_line(event)).last().is_some_and(|last| last == "only");
        resembles_holiday(title) && !is_leave(event, title) && (has_site() || is_restricted())
    }

    fn is_official_celebration(&self, title: &Title) -> bool {
        self.is_holiday_feed || title.has(vocabulary::OFFICIAL_CELEBRATION)
    }
}

/// Returns the kind of time off that the event is explicitly labeled as, if any.
fn label(event: &CalendarEvent, title: &Title) -> Option<TimeOffKind> {
    let categories = words(&event.categories);
    let has = |phrases| title.has(phrases) || vocabulary::contains(&categories, phrases);
    let is_described_as_holiday =
        vocabulary::starts_with(&words(first_line(event)), vocabulary::PUBLIC_HOLIDAY).is_some();
    // In `Ann OOO - bank holiday`, the holiday is only the reason for Ann's leave.
    let is_own_leave = title.has(vocabulary::LEAVE) && !title.has(&["company day off"]);
    if (has(vocabulary::PUBLIC_HOLIDAY) && !is_own_leave) || is_described_as_holiday {
        Some(TimeOffKind::PublicHoliday)
    } else if is_leave(event, title) || has(vocabulary::LEAVE) {
        Some(TimeOffKind::Leave)
    } else if is_out_of_office(event) {
        Some(TimeOffKind::OutOfOffice)
    } else {
        has(vocabulary::HOLIDAY).then_some(TimeOffKind::Holiday)
    }
}

fn is_leave(event: &CalendarEvent, title: &Title) -> bool {
    title.has(vocabulary::LEAVE)
        || title.is_one_of(vocabulary::LEAVE_IF_ALL_DAY)
        || (event.length == EventLength::Days && title.has(vocabulary::LEAVE_IF_ALL_DAY))
}

/// Whether the event describes work. `Overtime` alone is work, but `Overtime compensation` is leave.
fn is_work(event: &CalendarEvent, title: &Title) -> bool {
    let is_one_on_one = event.title.split_whitespace().any(|word| word == "1:1");
    title.has(vocabulary::WORK) || title.has_segment(&["overtime"]) || is_one_on_one
}

/// Whether the title mentions someone else's leave, or leave on other days. For example,
/// `Ann covers Bob's vacation` and `Ann's last day before PTO` are both days on which Ann works.
fn is_about_other_leave(title: &Title) -> bool {
    let is_leave_at = |start: &usize| {
        [vocabulary::LEAVE, vocabulary::LEAVE_IF_ALL_DAY]
            .iter()
            .any(|phrases| vocabulary::starts_with(&title.words[*start..], phrases).is_some())
            || (title.words[*start] == "holiday"
                && !title.has(vocabulary::PUBLIC_HOLIDAY)
                && !resembles_holiday(title))
    };
    let first_leave = (0..title.words.len()).find(is_leave_at);
    first_leave.is_some_and(|start| vocabulary::contains(&title.words[..start], vocabulary::NOT_OWN_LEAVE))
}

pub(super) fn is_out_of_office(event: &CalendarEvent) -> bool {
    event.show_as == ShowAs::OutOfOffice || event.description.starts_with(GOOGLE_OUT_OF_OFFICE)
}

fn is_booked(event: &CalendarEvent) -> bool {
    event.show_as == ShowAs::Busy || event.attendees.len() > 1
}

fn first_line(event: &CalendarEvent) -> &str {
    event.description.lines().next().unwrap_or_default().trim()
}

/// Whether the event is an observance from a Google calendar. Google translates the word "Observance" in the
/// description. In every language, however, a later line gives the menu path for hiding observances.
pub(super) fn is_observance(event: &CalendarEvent) -> bool {
    let mut rest = event.description.lines().skip(1);
    let has_menu_path = rest.any(|line| line.contains("Google") && line.contains(" > "));
    has_menu_path
        || ["observance", "gedenktag"].iter().any(|word| first_line(event).eq_ignore_ascii_case(word))
}

/// Whether the event is a regional holiday. Google describes such a holiday as `Public holiday in Scotland`.
/// Personio names the location in the title's prefix, next to the event type.
fn is_regional_holiday(event: &CalendarEvent, title: &Title) -> bool {
    let prefix = title.segments.first().filter(|_| title.has_type_prefix);
    let has_location = prefix.is_some_and(|prefix| {
        vocabulary::contains(prefix, vocabulary::PUBLIC_HOLIDAY) && !possible_names(prefix).is_empty()
    });
    let description = words(first_line(event));
    let is_described_as_regional = vocabulary::starts_with(
        &description,
        &["public holiday in", "feiertag in", "gesetzlicher feiertag in"],
    )
    .is_some();
    has_location || is_described_as_regional || title.has(&["regional holiday", "regionaler feiertag"])
}

/// Whether a term occurs at the start of a word in the title, the categories or the first line of the description.
fn matches_any(event: &CalendarEvent, terms: &[String]) -> bool {
    !terms.is_empty()
        && contains_term(&[&*event.title, &event.categories, first_line(event)].join("\n"), terms)
}

pub(super) fn contains_term(text: &str, terms: &[String]) -> bool {
    let normalized = format!(" {}", words(text).join(" "));
    terms.iter().any(|term| {
        let needle = words(term).join(" ");
        // Also match non-ASCII terms as substrings, because emoji are not words and some writing systems do not put
        // spaces between words.
        (!term.is_ascii() && text.contains(term))
            || (!needle.is_empty() && normalized.contains(&format!(" {needle}")))
    })
}
