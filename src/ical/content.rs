//! Extracts the properties of each event that calendar filters use: its title, status and participants.

use pd_base::time::Timestamp;
use pd_base::zone::Zone;
use pd_domain::on_call::calendar_filter::{CalendarEvent, EventStatus, FeedContent};

use super::event::{self, FileContext};
use super::lines::{self, Component, Components, Property};
use super::times::ZoneNames;

/// The maximum number of events in a file, including past ones.
pub(super) const EVENTS_MAX: usize = 100_000;
/// Maximum length of a text property. Filters see only the beginning of longer text.
const TEXT_CHARS_MAX: usize = 300;
/// Number of attendees kept per event. Two are enough, because filters only distinguish between one attendee and
/// several.
const ATTENDEES_KEPT: usize = 2;

/// Returns the events in a file, in order. Errors are ignored here and reported by [`super::read_selected`].
pub fn content(text: &str, home: &Zone, now: Timestamp) -> FeedContent {
    let text = lines::unfolded(text);
    let mut work = super::WORK;
    let zones = super::defined_zones(&text, now, &mut work);
    let context = super::file_context(&text, &zones, home, now);
    let mut feed = FeedContent::default();
    for event in Components::new(&text).filter(|component| component.is("VEVENT")).take(EVENTS_MAX) {
        if feed.events.is_empty() {
            feed.publisher =
                format!("{} {}", unescape(event.calendar.name), unescape(event.calendar.product));
        }
        let default = zones.find(event.calendar.number, event.calendar.zone);
        let names = ZoneNames { zones: &zones, calendar: event.calendar.number, default: default.as_ref() };
        feed.events.push(describe(&event, names, &context));
    }
    feed
}

fn describe(event: &Component<'_>, names: ZoneNames<'_>, context: &FileContext<'_>) -> CalendarEvent {
    let (length, whole_day) = event::event_length(event, names, context.home);
    let is_tentative = |status: &str| status.eq_ignore_ascii_case("TENTATIVE");
    let status = if event::is_called_off(event, context) || is_declined(event) {
        EventStatus::Canceled
    } else if is_tentative(event.value("STATUS")) || is_tentative(event::outlook_status(event)) {
        EventStatus::Tentative
    } else {
        EventStatus::Confirmed
    };
    let categories: Vec<&str> = event.all("CATEGORIES").map(|categories| categories.value).collect();
    CalendarEvent {
        title: unescape(event.value("SUMMARY")),
        description: unescape(event.value("DESCRIPTION")),
        categories: unescape(&categories.join(",")),
        location: unescape(event.value("LOCATION")),
        status,
        show_as: event::show_as(event, whole_day, context),
        length,
        organizer: event.property("ORGANIZER").and_then(email),
        attendees: event.all("ATTENDEE").filter_map(email).take(ATTENDEES_KEPT).collect(),
    }
}

/// Whether all attendees have declined.
fn is_declined(event: &Component<'_>) -> bool {
    let mut replies = event.all("ATTENDEE").map(|attendee| attendee.parameter("PARTSTAT")).peekable();
    replies.peek().is_some()
        && replies.all(|reply| reply.is_some_and(|status| status.eq_ignore_ascii_case("DECLINED")))
}

fn email(participant: &Property<'_>) -> Option<String> {
    let address = participant.parameter("EMAIL").or(participant.value.rsplit(':').next())?;
    address.contains('@').then(|| unescape(address.trim()))
}

/// Decodes a text value (RFC 5545, section 3.3.11).
fn unescape(value: &str) -> String {
    let mut chars = value.chars();
    let decoded = std::iter::from_fn(|| match chars.next()? {
        '\\' => chars.next().map(|escaped| if matches!(escaped, 'n' | 'N') { '\n' } else { escaped }),
        plain => Some(plain),
    });
    decoded.take(TEXT_CHARS_MAX).collect()
}
