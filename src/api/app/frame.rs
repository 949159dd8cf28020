//! What surrounds each screen: the sections, and what the last form has done.

use askama::Template;
use http::StatusCode;
use pd_domain::action::UNDO_WITHIN;
use strum::{AsRefStr, EnumString};

use super::visit::Visit;
use crate::rest::error::Reply;
use crate::sign_in::browser::render;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Section {
    /// Below `/app/`.
    pub(super) path: &'static str,
    pub(super) label: &'static str,
    /// The numbers of the terminal UI's screens, where it has them.
    pub(super) key: char,
    /// A path in a square of 24.
    pub(super) icon: &'static str,
}

const fn section(path: &'static str, label: &'static str, key: char, icon: &'static str) -> Section {
    Section { path, label, key, icon }
}

pub(super) const NOW: Section = section("", "Now", '0', "M3 12h4l3-7 4 14 3-7h4");
pub(super) const INCIDENTS: Section =
    section("incidents", "Incidents", '1', "M12 4 3 20h18zM12 10v5M12 17.4v.1");
pub(super) const ON_CALL: Section = section("on_call", "On call", '2', "M4 6h16v14H4zM4 11h16M8 3v5M16 3v5");
pub(super) const PAGE: Section =
    section("page", "Page somebody", 'p', "M4 17h16l-2-3v-4a6 6 0 0 0-12 0v4zM10 20h4");
pub(super) const SERVICES: Section =
    section("services", "Services", '3', "M4 5h16v6H4zM4 14h16v6H4zM7 8h1M7 17h1");
pub(super) const REPORTS: Section = section("reports", "Reports", '4', "M5 20v-8M12 20V5M19 20V9");
pub(super) const ME: Section = section("me", "Me", '5', "M4 21a8 7 0 0 1 16 0M12 3a4 4 0 1 0 .1 0");

/// In reach of a thumb, and the others.
pub(super) const NAVIGATION: [(&str, &str, &[Section]); 2] =
    [("near", "Main", &[NOW, INCIDENTS, ON_CALL, PAGE]), ("far", "More", &[SERVICES, REPORTS, ME])];

/// What a form has done. Addresses carry only its name, so that nobody can make a page say anything else.
#[derive(Clone, Copy, PartialEq, Eq, Debug, AsRefStr, EnumString)]
#[strum(serialize_all = "snake_case")]
pub(super) enum Done {
    Acknowledged,
    Over,
    Resolved,
    Snoozed,
    Escalated,
    Assigned,
    Merged,
    Asked,
    Paged,
    Undone,
    PartlyUndone,
    TakenOver,
    CoverAsked,
    Covered,
    Away,
    Telephone,
    Push,
    Test,
    Confirmed,
    SessionEnded,
    Removed,
    Saved,
}

impl Done {
    fn text(self) -> &'static str {
        match self {
            Self::Acknowledged => "Acknowledged.",
            Self::Over => "That was resolved already.",
            Self::Resolved => "Resolved.",
            Self::Snoozed => "Snoozed.",
            Self::Escalated => "Escalated.",
            Self::Assigned => "Assigned.",
            Self::Merged => "Merged.",
            Self::Asked => "They are asked to help.",
            Self::Paged => "The incident is open. This page shows who is reached, and when they answer.",
            Self::Undone => "Undone.",
            Self::PartlyUndone => "Undone, except for incidents that have changed since.",
            Self::TakenOver => "You are on call.",
            Self::CoverAsked => "Your colleagues are asked. You stay on call until one accepts.",
            Self::Covered => "Those shifts are yours.",
            Self::Away => "You are away then. Whoever stands in is told.",
            Self::Telephone | Self::Push => "Urgent pages go there from now on. Send yourself a test page.",
            Self::Test => "A test page is on its way. Answer it like a real one.",
            Self::Confirmed => "It is confirmed.",
            Self::SessionEnded => "That session has ended.",
            Self::Removed => "Removed.",
            Self::Saved => "Saved.",
        }
    }

    fn can_be_undone(self) -> bool {
        matches!(
            self,
            Self::Acknowledged
                | Self::Snoozed
                | Self::Escalated
                | Self::Assigned
                | Self::Merged
                | Self::TakenOver
        )
    }
}

pub(super) struct Frame {
    /// What paths begin with: a proxy may serve `pd` below one.
    pub(super) root: String,
    pub(super) section: Section,
    pub(super) title: String,
    /// This page without what was done, for forms that lead back to it.
    pub(super) here: String,
    pub(super) zone: String,
    /// Incidents that wait for the user.
    pub(super) waiting: usize,
    pub(super) said: Option<&'static str>,
    pub(super) offers_undo: bool,
    pub(super) may_respond: bool,
    pub(super) can_page: bool,
}

impl Visit {
    /// `below` continues the section's path.
    pub(super) fn frame(&self, section: Section, below: &str) -> Frame {
        let done = self.cx.query.get("done").and_then(|name| name.parse::<Done>().ok());
        let last = self.cx.state.last_actions.get(&self.user.id);
        let is_undoable = last.is_some_and(|it| it.what.is_undoable() && self.now.since(it.at) < UNDO_WITHIN);
        Frame {
            root: self.browser.root(),
            section,
            title: section.label.to_owned(),
            here: format!("/app/{}{below}", section.path),
            zone: self.reader.zone.name().to_owned(),
            waiting: self.cx.state.waiting_for(self.user.id).count(),
            said: done.map(Done::text),
            offers_undo: is_undoable && done.is_some_and(Done::can_be_undone),
            may_respond: self.may_respond(),
            can_page: self.cx.deps().process.borrow().health.ready,
        }
    }
}

pub(super) fn show(page: &impl Template) -> Reply {
    Ok(render(StatusCode::OK, page))
}

/// A link in a row of them, of which one is the present page.
pub(super) struct Tab {
    pub(super) href: String,
    pub(super) label: String,
    pub(super) is_current: bool,
}

/// `?a=b`, without empty values; nothing if all are.
pub(super) fn query(pairs: &[(&str, &str)]) -> String {
    let given = pairs.iter().filter(|(_, value)| !value.is_empty());
    let text = url::form_urlencoded::Serializer::new(String::new()).extend_pairs(given).finish();
    if text.is_empty() { text } else { format!("?{text}") }
}
