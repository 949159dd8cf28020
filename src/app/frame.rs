//! The layout shared by all screens: the navigation, banners, and the outcome of the last form submission.

use askama::Template;
use http::StatusCode;
use pd_api::rest::error::ApiResult;
use pd_domain::access::Access::Configure;
use pd_domain::id::IncidentNumber;
use pd_domain::incident::action::UNDO_WITHIN;

use super::context::AppContext;
use super::outcome::Outcome;
use crate::sign_in::browser::render;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Section {
    /// The path relative to `/app/`.
    pub(crate) path: &'static str,
    pub(crate) label: &'static str,
    /// The keyboard shortcut. It matches the terminal UI's screen number, if there is an equivalent screen.
    pub(crate) key: char,
    /// SVG path data for a 24x24 viewbox.
    pub(crate) icon: &'static str,
}

const fn section(path: &'static str, label: &'static str, key: char, icon: &'static str) -> Section {
    Section { path, label, key, icon }
}

pub(crate) const NOW: Section = section("", "Now", '0', "M3 12h4l3-7 4 14 3-7h4");
pub(crate) const INCIDENTS: Section =
    section("incidents", "Incidents", '1', "M12 4 3 20h18zM12 10v5M12 17.4v.1");
pub(crate) const ON_CALL: Section = section("on_call", "On call", '2', "M4 6h16v14H4zM4 11h16M8 3v5M16 3v5");
pub(crate) const PAGE: Section =
    section("page", "Page someone", 'p', "M4 17h16l-2-3v-4a6 6 0 0 0-12 0v4zM10 20h4");
pub(crate) const SETUP: Section = section("services", "Setup", '3', "M4 5h16v6H4zM4 14h16v6H4zM7 8h1M7 17h1");
pub(crate) const REPORTS: Section = section("reports", "Reports", '4', "M5 20v-8M12 20V5M19 20V9");
pub(crate) const ME: Section = section("me", "Me", '5', "M4 21a8 7 0 0 1 16 0M12 3a4 4 0 1 0 .1 0");

/// The navigation bars, as (CSS class, label, sections). On a phone, the first bar is at the bottom of the screen,
/// within thumb reach.
pub(crate) const NAVIGATION: [(&str, &str, &[Section]); 2] =
    [("near", "Main", &[NOW, INCIDENTS, ON_CALL, PAGE]), ("far", "More", &[SETUP, REPORTS, ME])];

pub(crate) struct Frame {
    /// The prefix for all paths, since a reverse proxy may serve `pd` under a subpath.
    pub(crate) root: String,
    pub(crate) section: Section,
    pub(crate) title: String,
    /// This page's path, without the outcome parameter. Forms use it to redirect back to this page.
    pub(crate) here: String,
    pub(crate) zone: String,
    /// Number of incidents that are waiting for the user to respond.
    pub(crate) waiting: usize,
    pub(crate) outcome: Option<Outcome>,
    pub(crate) offers_undo: bool,
    pub(crate) may_respond: bool,
    pub(crate) can_page: bool,
    /// Whether the server has no on-call setup yet, and the user could create one.
    pub(crate) offers_guide: bool,
    pub(crate) outage: Option<String>,
    /// The newest incident that has reached nobody, and the number of other such incidents.
    pub(crate) unreached: Option<(IncidentNumber, usize)>,
}

impl AppContext {
    /// Builds the frame for a page in `section`. `below` is appended to the section's path.
    pub(crate) fn frame(&self, section: Section, below: &str) -> Frame {
        let outcome = self.outcome();
        let last = self.cx.state.last_actions.get(&self.user.id);
        let is_undoable =
            last.is_some_and(|action| action.what.is_undoable() && self.now.since(action.at) < UNDO_WITHIN);
        let unreached = &self.cx.state.reached_nobody;
        let (can_page, outage) = self.server_health();
        Frame {
            root: self.browser.root(),
            section,
            title: section.label.to_owned(),
            here: format!("/app/{}{below}", section.path),
            zone: self.reader.zone.name().to_owned(),
            waiting: self.cx.state.waiting_for(self.user.id).count(),
            offers_undo: is_undoable
                && self.may_respond()
                && outcome.as_ref().is_some_and(|outcome| outcome.can_undo),
            outcome,
            may_respond: self.may_respond(),
            can_page,
            offers_guide: self.cx.access() >= Configure
                && self.cx.state.schedules.is_empty()
                && self.cx.state.policies.len() <= 1,
            outage,
            unreached: unreached.get_max().map(|newest| (*newest, unreached.len() - 1)),
        }
    }

    /// Returns whether this server can page, and its outage banner. Both come from one borrow, because a second borrow
    /// during the first deadlocks if a writer arrives in between.
    fn server_health(&self) -> (bool, Option<String>) {
        let process = self.cx.deps().process.borrow();
        (process.health.ready, process.buffer.as_ref().and_then(|buffer| buffer.banner(&process.node)))
    }
}

pub(crate) fn show(page: &impl Template) -> ApiResult {
    Ok(render(StatusCode::OK, page))
}

/// A link in a tab bar.
pub(crate) struct Tab {
    pub(crate) href: String,
    pub(crate) label: String,
    pub(crate) is_current: bool,
}

/// Builds a query string such as `?a=b`, omitting empty values. Returns an empty string if all values are empty.
pub(crate) fn query(pairs: &[(&str, &str)]) -> String {
    let non_empty = pairs.iter().filter(|(_, value)| !value.is_empty());
    let text = url::form_urlencoded::Serializer::new(String::new()).extend_pairs(non_empty).finish();
    if text.is_empty() { text } else { format!("?{text}") }
}
