//! Turns a schedule's shifts, gaps and time off into labeled, colored entries.

use std::collections::{BTreeMap, BTreeSet};

use pd_domain::id::UserId;
use pd_domain::on_call::schedule::{OnCallSource, Schedule, Shift, gaps};
use pd_domain::span::{Span, clip};
use pd_domain::state::State;

use super::shift;
use crate::context::AppContext;

const COLORS: [&str; 9] = ["c0", "c1", "c2", "c3", "c4", "c5", "c6", "c7", "c8"];
/// Maximum cost of rendering one schedule, in the units of [`Schedule::cost`]. The limit keeps the page fast.
pub(crate) const COST_MAX: u64 = 100_000;
/// Maximum number of shifts in a chart. With more than this, they would be too thin to see.
const SHIFTS_MAX: usize = 700;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum EntryKind {
    Shift,
    Override,
    Gap,
    TimeOff,
}

#[derive(Clone)]
pub(super) struct Entry {
    pub(super) span: Span,
    pub(super) kind: EntryKind,
    pub(super) name: String,
    pub(super) remark: String,
    pub(super) color: &'static str,
    /// The page that changes this shift, unless it is past or only a preview.
    pub(super) href: Option<String>,
}

/// A schedule over a period.
pub(crate) struct Entries<'a> {
    pub(super) cx: &'a AppContext,
    state: &'a State,
    schedule: &'a Schedule,
    pub(super) range: Span,
    /// The part of `range` whose shifts are shown.
    rendered: Span,
    shifts: Vec<Shift>,
    colors: BTreeMap<UserId, &'static str>,
    has_links: bool,
}

impl<'a> Entries<'a> {
    /// Returns `None` if the schedule has too many shifts to show.
    pub(crate) fn new(cx: &'a AppContext, schedule: &'a Schedule, range: Span) -> Option<Self> {
        Some(Self { has_links: true, ..Self::render(cx, &cx.cx.state, schedule, range, range)? })
    }

    /// Like [`Self::new`], but for the state that an edit would produce.
    pub(crate) fn unsaved(
        cx: &'a AppContext,
        state: &'a State,
        schedule: &'a Schedule,
        range: Span,
    ) -> Option<Self> {
        // A planned state has no history, so it would show the edit changing the past.
        Self::render(cx, state, schedule, range, Span { start: range.start.max(cx.now), ..range })
    }

    fn render(
        cx: &'a AppContext,
        state: &'a State,
        schedule: &'a Schedule,
        range: Span,
        rendered: Span,
    ) -> Option<Self> {
        if state.render_cost(schedule.id, range) > COST_MAX {
            return None;
        }
        let shifts = state.resolve_schedule(schedule).shifts(rendered);
        let others = shifts.iter().map(|shift| shift.on_call.user).filter(|user| *user != cx.user.id);
        let mut colors = assign_colors(state.users.by_age(), &others.collect());
        colors.insert(cx.user.id, "own");
        (shifts.len() <= SHIFTS_MAX).then_some(Self {
            cx,
            state,
            schedule,
            range,
            rendered,
            shifts,
            colors,
            has_links: false,
        })
    }

    /// Returns who is on call and the gaps, in order. Past gaps are omitted, because nothing can fill them.
    pub(super) fn final_schedule(&self) -> Vec<Entry> {
        let upcoming = Span { start: self.cx.now, ..Span::ALWAYS };
        let mut entries = Vec::from_iter(self.shifts.iter().map(|shift| self.shift(shift)));
        for span in gaps(&self.shifts, self.range).into_iter().filter_map(|gap| clip(gap, upcoming)) {
            // A new layer starts when its edit is planned, which is a moment after the request began.
            if span.end.since(span.start).as_secs() > 1 {
                let name = "✕ Nobody".to_owned();
                entries.push(Entry {
                    span,
                    kind: EntryKind::Gap,
                    name,
                    remark: String::new(),
                    color: "gap",
                    href: None,
                });
            }
        }
        entries.sort_by_key(|entry| entry.span);
        for entry in entries.iter_mut().filter(|entry| self.has_links && entry.span.end > self.cx.now) {
            entry.href = Some(shift::href(self.cx, self.schedule, entry.span.start));
        }
        entries
    }

    /// Returns the layers and then the overrides, from lowest to highest precedence.
    pub(super) fn layers(&self) -> Vec<(String, Vec<Entry>)> {
        let resolved = self.state.resolve_schedule(self.schedule);
        let entries = |shifts: Vec<Shift>| {
            Vec::from_iter(shifts.iter().take(SHIFTS_MAX).map(|shift| self.shift(shift)))
        };
        let mut layers = Vec::new();
        for layer in &self.schedule.layers {
            layers.push((
                format!("Layer: {}", layer.name),
                entries(resolved.layer_shifts(layer, self.rendered)),
            ));
        }
        layers.push(("Overrides".to_owned(), entries(resolved.override_shifts(self.rendered))));
        layers.retain(|(_, entries)| !entries.is_empty());
        layers
    }

    /// Returns the time off of each user in the schedule who has any.
    pub(super) fn time_off(&self) -> Vec<Vec<Entry>> {
        let layers =
            self.schedule.layers.iter().filter(|layer| layer.end.is_none_or(|end| end > self.range.start));
        let mut users = BTreeSet::from_iter(layers.flat_map(|layer| &layer.users).copied());
        users.extend(self.shifts.iter().map(|shift| shift.on_call.user));
        let entries_of = |user: UserId| {
            let spans = self.state.absences.of(user).iter().filter_map(|span| clip(*span, self.range));
            Vec::from_iter(spans.take(SHIFTS_MAX).map(|span| Entry {
                span,
                kind: EntryKind::TimeOff,
                name: self.cx.person(user),
                remark: "time off".to_owned(),
                color: "away",
                href: None,
            }))
        };
        users.into_iter().map(entries_of).filter(|entries| !entries.is_empty()).collect()
    }

    fn shift(&self, shift: &Shift) -> Entry {
        let user = shift.on_call.user;
        let (kind, remark) = match (shift.on_call.by, shift.on_call.instead_of) {
            (OnCallSource::Override(_), _) => (EntryKind::Override, "override".to_owned()),
            (OnCallSource::Layer(_), Some(absent)) => {
                (EntryKind::Shift, format!("for {}", self.cx.person(absent)))
            }
            (OnCallSource::Layer(_), None) => (EntryKind::Shift, String::new()),
        };
        let color = self.colors.get(&user).unwrap_or(&COLORS[0]);
        Entry { span: shift.span, kind, name: self.cx.person(user), remark, color, href: None }
    }
}

/// Assigns a color to each shown user. The color is derived from the user's position among all users, so it is the
/// same in every chart. If another user in this chart already has that color, the next free color is used.
fn assign_colors<T: Copy + Ord>(
    everyone: impl Iterator<Item = T>,
    shown: &BTreeSet<T>,
) -> BTreeMap<T, &'static str> {
    let mut colors = BTreeMap::new();
    let mut taken = BTreeSet::new();
    for (position, user) in everyone.enumerate().filter(|(_, user)| shown.contains(user)) {
        if taken.len() == COLORS.len() {
            taken.clear();
        }
        let mut candidates = COLORS.into_iter().cycle().skip(position % COLORS.len());
        colors.extend(candidates.find(|color| taken.insert(*color)).map(|color| (user, color)));
    }
    colors
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn colors_are_reused_only_when_palette_is_exhausted() {
        let distinct = |shown: BTreeSet<usize>| {
            let colors = assign_colors(0..1000, &shown);
            assert_eq!(colors.len(), shown.len());
            BTreeSet::from_iter(colors.into_values()).len()
        };
        assert_eq!(distinct((0..COLORS.len()).map(|index| index * COLORS.len()).collect()), COLORS.len());
        assert_eq!(distinct((0..30).collect()), COLORS.len());
    }
}
