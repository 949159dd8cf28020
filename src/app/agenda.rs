//! Shifts, overrides and time off, listed by day in the viewer's time zone. Unlike a chart, a list is readable on a
//! phone.

use askama::Template;
use pd_api::on_call::agenda::agenda;
use pd_api::view::View;
use pd_base::details::capitalized;
use pd_base::time::Timestamp;
use pd_base::time::agenda::{AgendaDay, by_day};
use pd_domain::on_call::schedule::Schedule;
use pd_domain::span::Span;
use pd_wire::rest::shifts::{AgendaEntry, AgendaKind};

use super::context::AppContext;

/// Maximum number of entries to show. `pd shifts` lists the rest.
const ENTRIES_MAX: usize = 200;

#[derive(Template)]
#[template(path = "agenda.html")]
pub(crate) struct Agenda {
    /// The days that are visible before the list is expanded.
    first: Vec<AgendaDay<Item>>,
    folded: Vec<AgendaDay<Item>>,
    is_truncated: bool,
}

#[derive(Clone)]
struct Item {
    title: String,
    remark: Option<String>,
    class: &'static str,
}

impl Agenda {
    /// Builds an agenda of the signed-in user's entries in these schedules.
    pub(crate) fn own(cx: &AppContext, view: &View<'_>, schedules: &[&Schedule], range: Span) -> Self {
        let ids = Vec::from_iter(schedules.iter().map(|schedule| schedule.id));
        let entries = agenda(view, &ids, &[cx.user.id], range, &cx.reader.zone);
        Self::new(cx, entries, range.end, |entry| entry.schedule.as_ref().map(|schedule| schedule.name()))
    }

    pub(crate) fn for_schedule(cx: &AppContext, view: &View<'_>, schedule: &Schedule, range: Span) -> Self {
        let entries = agenda(view, &[schedule.id], &[], range, &cx.reader.zone);
        Self::new(cx, entries, range.end, |entry| entry.user.as_ref().map(|user| user.name()))
    }

    /// Hides everything after the first `days` days in a section that the user can expand.
    pub(crate) fn folded_after(mut self, days: usize) -> Self {
        self.folded = self.first.split_off(days.min(self.first.len()));
        self
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.first.is_empty() && self.folded.is_empty()
    }

    fn new(
        cx: &AppContext,
        entries: Vec<AgendaEntry>,
        until: Timestamp,
        title: fn(&AgendaEntry) -> Option<&str>,
    ) -> Self {
        let mut periods = Vec::new();
        for entry in entries {
            let (Some(start), Some(end)) = (Timestamp::parse(&entry.start), Timestamp::parse(&entry.end))
            else {
                continue;
            };
            let class = match entry.kind {
                AgendaKind::Shift | AgendaKind::Override => "",
                AgendaKind::Covered | AgendaKind::TimeOff => "quiet",
                AgendaKind::Gap => "problem",
            };
            let item = match title(&entry) {
                Some(title) => Item { title: title.to_owned(), remark: entry.remark(), class },
                None => Item { title: capitalized(&entry.remark().unwrap_or_default()), remark: None, class },
            };
            if end > cx.now {
                periods.push((start, end, item));
            }
        }
        // Cut off at the start of a day, so that no day is shown with only some of its entries.
        let cutoff = periods.get(ENTRIES_MAX).map(|(start, ..)| cx.reader.zone.start_of_day(*start));
        if let Some(cutoff) = cutoff {
            periods.retain(|(start, ..)| *start < cutoff);
            periods.iter_mut().for_each(|(_, end, _)| *end = cutoff.min(*end));
        }
        let first = by_day(&cx.reader.zone, &periods, cutoff.unwrap_or(until), cx.now);
        Self { first, folded: Vec::new(), is_truncated: cutoff.is_some() }
    }
}
