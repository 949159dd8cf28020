//! Computes who is on call in a schedule, at a point in time or over a range.

use std::sync::{LazyLock, OnceLock};
use std::time::Duration;

use pd_base::time::Timestamp;
use pd_base::zone::Zone;

use crate::id::{LayerId, ObjectId, ScheduleId, UserId};
use crate::on_call::history::{ScheduleVersion, Versions};
use crate::on_call::schedule::absence::Absences;
use crate::on_call::schedule::layer::LayerOnCall;
use crate::on_call::schedule::override_timeline::{OverrideTimeline, on_call};
use crate::on_call::schedule::shift_list::{OnCall, OnCallSource, Shift};
use crate::on_call::schedule::{Layer, Override, Schedule, TIME_MAX, TIME_MIN};
use crate::span::{Span, merge_spans};
use crate::state::State;

/// Maximum number of pieces to scan when searching for the true start or end of a shift. A piece is a span in which
/// the on-call assignment is known not to change.
const EXTENT_MAX: usize = 200;

/// An empty schedule that serves as the current version of a deleted schedule. A deleted schedule has only past
/// versions.
static DELETED: LazyLock<Schedule> =
    LazyLock::new(|| Schedule::empty(ObjectId::FIRST.into(), Timestamp::EPOCH));

/// A schedule with everything that determines who is on call: its time zone, its users' absences, its peers and its
/// history.
#[derive(Clone, Debug)]
pub struct ResolvedSchedule<'a> {
    schedule: &'a Schedule,
    absences: &'a Absences,
    zone: Zone,
    /// The time zone of each layer that has its own.
    layer_zones: Vec<(LayerId, Zone)>,
    past: Option<&'a Versions<ScheduleVersion>>,
    peers: Peers<'a>,
    /// The peer schedules, resolved lazily the first time that a stand-in is needed.
    resolved_peers: OnceLock<Vec<(ScheduleId, ResolvedSchedule<'a>)>>,
}

/// The schedule's peers. A user who is on call in a peer schedule is chosen as a stand-in only if no one else is
/// available.
#[derive(Clone, Copy, Debug)]
enum Peers<'a> {
    /// Used when resolving a peer. A peer's own peers are ignored, which prevents infinite recursion.
    Ignored,
    Current(&'a State),
    Past(&'a State, &'a [ScheduleId]),
}

impl State {
    pub fn resolve_schedule<'a>(&'a self, schedule: &'a Schedule) -> ResolvedSchedule<'a> {
        ResolvedSchedule {
            past: self.history.schedules.get(&schedule.id),
            peers: Peers::Current(self),
            ..ResolvedSchedule::new(schedule, &self.absences)
        }
    }

    /// Resolves a schedule by ID. Also finds a deleted schedule for as long as its history is kept.
    pub fn resolve_schedule_by_id(&self, id: ScheduleId) -> Option<ResolvedSchedule<'_>> {
        if let Some(schedule) = self.schedules.get(&id) {
            return Some(self.resolve_schedule(schedule));
        }
        let past = self.history.schedules.get(&id)?;
        Some(ResolvedSchedule { past: Some(past), ..self.resolve_schedule(&DELETED) })
    }

    /// Like [`Schedule::cost`], but includes earlier versions and peers.
    pub fn render_cost(&self, id: ScheduleId, range: Span) -> u64 {
        let cost = |schedule: &Schedule, peers: &dyn Fn() -> Vec<ScheduleId>, span: Span| {
            let peers = if schedule.has_absences(&self.absences, span) { peers() } else { Vec::new() };
            let peers = peers.iter().filter_map(|peer| self.schedules.get(peer));
            peers.map(|peer| peer.cost(span)).fold(schedule.cost(span), u64::saturating_add)
        };
        let past = self.history.schedules.get(&id).into_iter().flat_map(|versions| versions.during(range));
        let past = past.map(|(span, version)| {
            cost(&version.schedule, &|| version.peers.clone(), span.intersection(range))
        });
        let rest = Span { start: range.start.max(self.history.schedule_since(id)), ..range };
        let current =
            self.schedules.get(&id).map_or(0, |schedule| cost(schedule, &|| self.peer_schedules(id), rest));
        past.fold(current, u64::saturating_add)
    }
}

impl<'a> ResolvedSchedule<'a> {
    /// Resolves a schedule without its peers or earlier versions.
    pub fn new(schedule: &'a Schedule, absences: &'a Absences) -> Self {
        let own_zone = |layer: &Layer| Some((layer.id, Zone::named_or_utc(layer.time_zone.as_ref()?)));
        let layer_zones = schedule.layers.iter().filter_map(own_zone).collect();
        Self {
            schedule,
            absences,
            zone: Zone::named_or_utc(&schedule.time_zone),
            layer_zones,
            past: None,
            peers: Peers::Ignored,
            resolved_peers: OnceLock::new(),
        }
    }

    /// Returns the time zone for a layer's handoffs and restrictions.
    pub fn zone_of(&self, layer: &Layer) -> &Zone {
        self.layer_zones.iter().find(|(id, _)| *id == layer.id).map_or(&self.zone, |(_, zone)| zone)
    }

    pub fn zone(&self) -> &Zone {
        &self.zone
    }

    /// Returns who is on call at `at`, or `None` if no one is.
    pub fn on_call(&self, at: Timestamp) -> Option<OnCall> {
        self.at(bounded(at)).1
    }

    /// A span around `at` in which [`Self::on_call`] does not change.
    pub fn unchanged(&self, at: Timestamp) -> Span {
        self.at(bounded(at)).0
    }

    /// Returns the whole shift that contains `at`, from when its user goes on call until they go off call, across
    /// layers and overrides. The search for each end stops after 200 pieces (spans in which the assignment does not
    /// change). A shift that never ends has [`Timestamp::MAX`] as its end.
    pub fn shift(&self, at: Timestamp) -> Option<Shift> {
        let at = bounded(at);
        let (span, on_call) = self.at(at);
        Some(self.extended(Shift { span, on_call: on_call? }))
    }

    /// Returns the user's first shift in `range`, together with the other shifts in the same rotation turn. A turn
    /// consists of several shifts if its layer has restrictions. The result is empty if the user has no shift in
    /// `range`, or if the shift never ends.
    pub fn turn_of(&self, user: UserId, range: Span) -> Vec<Span> {
        let Some(first) = self.shifts(range).into_iter().find(|shift| shift.on_call.user == user) else {
            return Vec::new();
        };
        let mut spans = vec![self.extended(first).span];
        if let Some(layer) = self.layer_under(first)
            && let turn = layer.turn(self.zone_of(layer), first.span.start).0
            && turn != Span::ALWAYS
        {
            let is_same = |shift: &Shift| {
                shift.on_call.user == user && self.is_same_assignment(shift.on_call.by, first.on_call.by)
            };
            spans.extend(self.shifts(turn).into_iter().filter(is_same).map(|shift| shift.span));
        }
        spans.retain(|span| span.end < TIME_MAX);
        merge_spans(spans)
    }

    /// Returns the layer that a shift comes from, or that it overrides.
    fn layer_under(&self, shift: Shift) -> Option<&Layer> {
        self.rotation_shifts(shift.span).into_iter().find_map(|regular| match regular.on_call.by {
            OnCallSource::Layer(id) => self.schedule.layer(id),
            OnCallSource::Override(_) => None,
        })
    }

    /// Whether two shifts were assigned together. A swap or an accepted cover request hands over a turn as one
    /// override per shift, all created at the same time. Overrides that were added separately stay separate.
    fn is_same_assignment(&self, one: OnCallSource, other: OnCallSource) -> bool {
        let (OnCallSource::Override(one), OnCallSource::Override(other)) = (one, other) else {
            return one == other;
        };
        let created_at =
            |id| self.schedule.overrides.iter().find(|entry| entry.id == id).map(|entry| entry.created_at);
        created_at(one) == created_at(other)
    }

    /// Returns when the on-call user next changes after `at`, or `None` if the user never changes. If no change is
    /// found within 200 pieces, returns the end of the last piece so that the caller can resume the search there.
    pub(crate) fn next_change(&self, at: Timestamp) -> Option<Timestamp> {
        let user = |on_call: Option<OnCall>| on_call.map(|on_call| on_call.user);
        let (span, now) = self.at(bounded(at));
        let mut end = span.end;
        for _ in 0..EXTENT_MAX {
            if end >= TIME_MAX {
                return None;
            }
            let (span, next) = self.at(end);
            if user(next) != user(now) {
                break;
            }
            end = span.end;
        }
        Some(end)
    }

    /// Returns the shifts that result from combining all layers and overrides. They are in order and clipped to
    /// `range`.
    pub fn shifts(&self, range: Span) -> Vec<Shift> {
        self.by_version(range, |version, range| {
            let overriding = version.override_timeline();
            collect_shifts(range, |at| {
                let (span, on_call, _) = version.resolve_layers(overriding.at(at), at);
                (span, on_call)
            })
        })
    }

    /// Returns the shifts as they would be without overrides.
    pub fn rotation_shifts(&self, range: Span) -> Vec<Shift> {
        self.by_version(range, |version, range| {
            collect_shifts(range, |at| {
                let (span, on_call, _) = version.resolve_layers((Span::ALWAYS, None), at);
                (span, on_call)
            })
        })
    }

    /// Returns the shifts of a single layer, ignoring other layers and overrides.
    pub fn layer_shifts(&self, layer: &Layer, range: Span) -> Vec<Shift> {
        self.by_version(range, |version, range| {
            let Some(layer) = version.schedule.layer(layer.id) else { return Vec::new() };
            collect_shifts(range, |at| {
                let (span, turn) = version.layer_at(layer, at);
                let on_call = turn.filter(|turn| !turn.all_absent).map(|turn| OnCall {
                    user: turn.user,
                    by: OnCallSource::Layer(layer.id),
                    instead_of: turn.instead_of,
                    although_absent: false,
                });
                (span, on_call)
            })
        })
    }

    /// Like [`Self::layer_shifts`], but the first and last shifts are not clipped to `range`.
    pub fn layer_shifts_unclipped(&self, layer: &Layer, range: Span) -> Vec<Shift> {
        // Treats the layer as if it were the whole schedule.
        let alone = Schedule { layers: vec![layer.clone()], overrides: Vec::new(), ..self.schedule.clone() };
        let rota = ResolvedSchedule::new(&alone, self.absences);
        rota.unclipped(self.layer_shifts(layer, range), range)
    }

    /// Returns the shifts that come from overrides, ignoring the layers.
    pub fn override_shifts(&self, range: Span) -> Vec<Shift> {
        self.by_version(range, |version, range| {
            let overriding = version.override_timeline();
            collect_shifts(range, |at| overriding.at(at))
        })
    }

    /// Extends the first and last shifts to their true start and end, if their users are on call beyond `range`.
    pub fn unclipped(&self, mut shifts: Vec<Shift>, range: Span) -> Vec<Shift> {
        if let Some(first) = shifts.first_mut().filter(|shift| shift.span.start <= range.start) {
            first.span.start = self.beginning(first.on_call.user, first.span.start);
        }
        if let Some(last) = shifts.last_mut().filter(|shift| shift.span.end >= range.end) {
            last.span.end = self.end(last.on_call.user, last.span.end);
        }
        shifts
    }

    fn extended(&self, shift: Shift) -> Shift {
        let start = self.beginning(shift.on_call.user, shift.span.start);
        let end = self.end(shift.on_call.user, shift.span.end);
        Shift { span: Span { start, end }, ..shift }
    }

    fn beginning(&self, user: UserId, mut start: Timestamp) -> Timestamp {
        for _ in 0..EXTENT_MAX {
            if start <= TIME_MIN {
                break;
            }
            match self.at(start.minus(Duration::from_millis(1))) {
                (span, Some(before)) if before.user == user => start = span.start,
                _ => break,
            }
        }
        start
    }

    fn end(&self, user: UserId, mut end: Timestamp) -> Timestamp {
        for _ in 0..EXTENT_MAX {
            if end >= TIME_MAX {
                return Timestamp::MAX;
            }
            match self.at(end) {
                (span, Some(after)) if after.user == user => end = span.end,
                _ => break,
            }
        }
        end
    }

    /// Builds an index of the overrides for repeated lookups.
    pub(super) fn override_timeline(&self) -> OverrideTimeline {
        OverrideTimeline::new(&self.schedule.overrides)
    }

    /// Whether any user of the schedule is absent at some time in this range.
    pub(super) fn has_absences(&self, range: Span) -> bool {
        self.schedule.has_absences(self.absences, range)
    }

    /// Returns the span in which the current version applies.
    pub(super) fn current_span(&self) -> Span {
        Span { start: self.past.map_or(Timestamp::MIN, Versions::end), end: Timestamp::MAX }
    }

    fn resolve_version(&self, version: &'a ScheduleVersion) -> Self {
        let peers = match self.peers {
            Peers::Current(state) | Peers::Past(state, _) => Peers::Past(state, &version.peers),
            Peers::Ignored => Peers::Ignored,
        };
        Self { peers, ..Self::new(&version.schedule, self.absences) }
    }

    /// Renders each part of `range` with the version of the schedule that was in effect at the time.
    fn by_version(&self, range: Span, render: impl Fn(&Self, Span) -> Vec<Shift>) -> Vec<Shift> {
        let current = self.current_span();
        let Some(past) = self.past.filter(|_| range.start < current.start) else {
            return render(self, range);
        };
        let earlier = past
            .during(range)
            .flat_map(|(span, version)| render(&self.resolve_version(version), span.intersection(range)));
        let mut shifts = Vec::new();
        for shift in earlier.chain(render(self, current.intersection(range))) {
            append_shift(&mut shifts, shift);
        }
        shifts
    }

    /// Returns who is on call at `at`, and a span around `at` during which the result stays the same. The span is
    /// not necessarily the longest such span.
    fn at(&self, at: Timestamp) -> (Span, Option<OnCall>) {
        let current = self.current_span();
        if current.contains(at) {
            let (span, on_call, _) = self.resolve_layers(self.overrides(at), at);
            return (span.intersection(current), on_call);
        }
        match self.past.and_then(|past| past.at(at)) {
            Some((applied, Some(version))) => {
                let (span, on_call) = self.resolve_version(version).at(at);
                (span.intersection(applied), on_call)
            }
            Some((expired, None)) => (expired, None),
            None => (current, None),
        }
    }

    fn layer_at(&self, layer: &Layer, at: Timestamp) -> (Span, Option<LayerOnCall>) {
        layer.at(self.zone_of(layer), self.absences, at, || self.on_call_in_peers(at))
    }

    /// Returns who is on call in the peer schedules at `at`, and a span around `at` during which the result stays
    /// the same.
    fn on_call_in_peers(&self, at: Timestamp) -> (Span, Vec<UserId>) {
        let mut span = Span::ALWAYS;
        let mut users = Vec::new();
        for (id, peer) in self.resolved_peers.get_or_init(|| self.resolve_peers()) {
            let (unchanged, on_call) = peer.at(at);
            span = span.intersection(unchanged);
            // If both schedules need a stand-in, the one with the lower ID chooses first. Otherwise, each would
            // avoid the other's first choice and both would end up with the same person.
            let is_settled = |on_call: &OnCall| on_call.instead_of.is_none() || *id < self.schedule.id;
            users.extend(on_call.filter(is_settled).map(|on_call| on_call.user));
        }
        (span, users)
    }

    fn resolve_peers(&self) -> Vec<(ScheduleId, Self)> {
        let (state, ids) = match self.peers {
            Peers::Ignored => return Vec::new(),
            Peers::Current(state) => (state, state.peer_schedules(self.schedule.id)),
            Peers::Past(state, ids) => (state, ids.to_vec()),
        };
        let resolve = |id| Some((id, Self { peers: Peers::Ignored, ..state.resolve_schedule_by_id(id)? }));
        ids.into_iter().filter_map(resolve).collect()
    }

    /// Like `at`, but takes the result of the override lookup as an argument. Also returns the highest layer that
    /// was skipped because all of its users are absent.
    pub(super) fn resolve_layers(
        &self,
        (mut span, overriding): (Span, Option<OnCall>),
        at: Timestamp,
    ) -> (Span, Option<OnCall>, Option<LayerId>) {
        if overriding.is_some() {
            return (span, overriding, None);
        }
        let mut absent = None;
        let mut fallback = None;
        for layer in self.schedule.layers.iter().rev() {
            let (unchanged, turn) = self.layer_at(layer, at);
            span = span.intersection(unchanged);
            let Some(turn) = turn else { continue };
            let on_call = OnCall {
                user: turn.user,
                by: OnCallSource::Layer(layer.id),
                instead_of: turn.instead_of,
                although_absent: turn.all_absent,
            };
            if !turn.all_absent {
                return (span, Some(on_call), absent);
            }
            absent = absent.or(Some(layer.id));
            fallback = fallback.or(Some(on_call));
        }
        (span, fallback, absent)
    }

    /// Like [`OverrideTimeline::at`], but for a single lookup, without building a timeline.
    fn overrides(&self, at: Timestamp) -> (Span, Option<OnCall>) {
        let mut span = Span::ALWAYS;
        let mut found: Option<&Override> = None;
        for entry in &self.schedule.overrides {
            let entry_span = Span { start: entry.start, end: entry.end };
            span = span.intersection(Span::around(at, entry_span));
            found = if entry_span.contains(at) { Some(entry) } else { found };
        }
        (span, found.map(on_call))
    }
}

fn bounded(at: Timestamp) -> Timestamp {
    at.clamp(TIME_MIN, TIME_MAX)
}

/// Steps through `range` piece by piece, merging adjacent pieces that have the same on-call assignment.
fn collect_shifts(range: Span, at: impl Fn(Timestamp) -> (Span, Option<OnCall>)) -> Vec<Shift> {
    let range = Span { start: bounded(range.start), end: bounded(range.end) };
    let mut shifts: Vec<Shift> = Vec::new();
    let mut now = range.start;
    while now < range.end {
        let (span, on_call) = at(now);
        let piece = Span { start: now, end: span.end.min(range.end) };
        if let Some(on_call) = on_call {
            append_shift(&mut shifts, Shift { span: piece, on_call });
        }
        now = piece.end;
    }
    shifts
}

fn append_shift(shifts: &mut Vec<Shift>, shift: Shift) {
    match shifts.last_mut().filter(|last| last.span.end == shift.span.start && last.on_call == shift.on_call)
    {
        Some(last) => last.span.end = shift.span.end,
        None => shifts.push(shift),
    }
}
