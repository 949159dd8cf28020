//! Schedules, rendered or not, as clients see them.

use std::collections::BTreeSet;

use pd_base::time::Timestamp;
use pd_base::zone::Zone;
use pd_domain::id::{ScheduleId, UserId};
use pd_domain::on_call::schedule::{
    Layer, Override, Restriction, Schedule, Shift, gaps, join_by_user, percentage,
};
use pd_domain::query::on_call::{LayerAbsence, ResolvedSchedule};
use pd_domain::span::{Span, clip};
use pd_wire::rest::reference::Linked;
use pd_wire::rest::schedule as wire;

use super::View;

#[derive(Clone, Debug)]
pub(crate) struct RenderOptions {
    /// `None`: nothing is rendered.
    pub(crate) range: Option<Span>,
    /// Whether entries may go beyond the range.
    pub(crate) overflow: bool,
    /// The zone in which times are shown.
    pub(crate) zone: Zone,
}

impl View<'_> {
    /// The full schedule if `include[]` has this name, else a reference.
    pub(crate) fn schedule_link(&self, id: ScheduleId, include: &str) -> Linked<wire::Schedule> {
        self.linked(id, &[include], |schedule| self.schedule_bare(schedule))
    }

    /// As in lists: not rendered.
    pub(crate) fn schedule(&self, schedule: &Schedule) -> wire::Schedule {
        let using = self.state.policies.referrers(schedule.id);
        let policies = using.map(|policy| self.policy_link(policy.id, "escalation_policies")).collect();
        wire::Schedule { escalation_policies: policies, ..self.schedule_bare(schedule) }
    }

    /// Without the policies, because a policy may include its schedules, which must not include their policies again.
    fn schedule_bare(&self, schedule: &Schedule) -> wire::Schedule {
        let mut seen = BTreeSet::new();
        let members = schedule.layers.iter().flat_map(|layer| &layer.users);
        let mut teams = self.teams_of(schedule.id);
        teams.sort_by_cached_key(|team| schedule.team_order.iter().position(|id| id.as_str() == team.id));
        wire::Schedule {
            head: self.head(schedule),
            name: schedule.name.to_string(),
            time_zone: schedule.time_zone.to_string(),
            description: schedule.description.as_deref().map(str::to_owned),
            schedule_layers: None,
            overrides_subschedule: None,
            final_schedule: None,
            next_oncall_for_user: None,
            users: members.filter(|id| seen.insert(**id)).map(|id| self.reference(*id)).collect(),
            escalation_policies: Vec::new(),
            teams,
        }
    }

    /// With its layers, highest first, and the final schedule.
    pub(crate) fn schedule_rendered(&self, schedule: &Schedule, how: &RenderOptions) -> wire::Schedule {
        let rota = self.state.resolve_schedule(schedule);
        let layers = schedule.layers.iter().rev().map(|layer| self.layer(&rota, layer, how)).collect();
        let shifts = how.range.map(|range| rota.shifts(range));
        let empty = how.range.zip(shifts.as_ref()).map(|(range, shifts)| gaps(shifts, range));
        let gap = |gap: Span| wire::Gap { start: how.zone.to_iso(gap.start), end: how.zone.to_iso(gap.end) };
        let unclipped = |shifts: Vec<Shift>| match how.range {
            Some(range) if how.overflow => rota.unclipped(shifts, range),
            _ => shifts,
        };
        let percentage = how.range.zip(shifts.as_ref()).map(|(range, shifts)| percentage(shifts, range));
        wire::Schedule {
            schedule_layers: Some(layers),
            overrides_subschedule: Some(self.overrides_subschedule(schedule, &rota, how)),
            final_schedule: Some(wire::Subschedule {
                name: "Final Schedule".to_owned(),
                rendered_schedule_entries: self.entries(&unclipped(shifts.unwrap_or_default()), how),
                rendered_coverage_percentage: percentage.map(rounded),
                gaps: empty.unwrap_or_default().into_iter().map(gap).collect(),
                absent_layers: how
                    .range
                    .map(|range| self.absent_layers(schedule, range, &how.zone))
                    .unwrap_or_default(),
            }),
            ..self.schedule(schedule)
        }
    }

    /// Times when all users of a layer are absent at once.
    pub(crate) fn absent_layers(
        &self,
        schedule: &Schedule,
        range: Span,
        zone: &Zone,
    ) -> Vec<wire::AbsentLayer> {
        let all = self.state.resolve_schedule(schedule).all_absent(range);
        let one = |it: &LayerAbsence| wire::AbsentLayer {
            schedule: None,
            layer: schedule.layer(it.layer).map(|layer| layer.name.to_string()).unwrap_or_default(),
            start: zone.to_iso(it.span.start),
            end: zone.to_iso(it.span.end),
            stands_in: self.reference(it.stand_in.user),
            although_absent: it.stand_in.although_absent,
        };
        all.iter().map(one).collect()
    }

    fn layer(&self, rota: &ResolvedSchedule<'_>, layer: &Layer, how: &RenderOptions) -> wire::Layer {
        let own = rota.zone();
        let shifts = how.range.map(|range| rota.layer_shifts(layer, range));
        let percentage = how.range.zip(shifts.as_ref()).map(|(range, shifts)| percentage(shifts, range));
        let wider = |range: Span| rota.layer_shifts_unclipped(layer, range);
        let shifts = if how.overflow { how.range.map(wider) } else { shifts };
        wire::Layer {
            id: layer.id.to_string(),
            name: layer.name.to_string(),
            start: own.to_iso(layer.start),
            end: layer.end.map(|end| own.to_iso(end)),
            users: layer.users.iter().map(|id| wire::Member { user: self.reference(*id) }).collect(),
            rotation_virtual_start: own.to_iso(layer.rotation_virtual_start),
            working_days: layer.working_days,
            time_zone: layer.time_zone.as_deref().map(str::to_owned),
            rotation_turn_length_seconds: layer.turn.as_secs(),
            restrictions: layer.restrictions.iter().map(restriction).collect(),
            rendered_schedule_entries: self.entries(&shifts.unwrap_or_default(), how),
            rendered_coverage_percentage: percentage.map(rounded),
        }
    }

    fn overrides_subschedule(
        &self,
        schedule: &Schedule,
        rota: &ResolvedSchedule<'_>,
        how: &RenderOptions,
    ) -> wire::Subschedule {
        let shifts = how.range.map(|range| rota.override_shifts(range)).unwrap_or_default();
        let percentage = how.range.map(|range| rounded(percentage(&shifts, range)));
        let mut entries = self.entries(&shifts, how);
        if how.overflow
            && let Some(range) = how.range
        {
            let touching = schedule.overrides.iter();
            let touching = touching.filter(|it| clip(Span { start: it.start, end: it.end }, range).is_some());
            entries = touching.map(|it| self.entry((it.start, it.end), it.user, &how.zone)).collect();
        }
        wire::Subschedule {
            name: "Overrides".to_owned(),
            rendered_schedule_entries: entries,
            rendered_coverage_percentage: percentage,
            gaps: Vec::new(),
            absent_layers: Vec::new(),
        }
    }

    fn entries(&self, shifts: &[Shift], how: &RenderOptions) -> Vec<wire::Entry> {
        // Leave out entries that start and end in the same second.
        let joined = join_by_user(shifts)
            .into_iter()
            .filter(|(span, _)| span.start.whole_second() < span.end.whole_second());
        joined.map(|(span, user)| self.entry((span.start, span.end), user, &how.zone)).collect()
    }

    pub(crate) fn entry(
        &self,
        (start, end): (Timestamp, Timestamp),
        user: UserId,
        zone: &Zone,
    ) -> wire::Entry {
        wire::Entry {
            start: zone.to_iso(start),
            end: (end < Timestamp::MAX).then(|| zone.to_iso(end)),
            user: self.reference(user),
        }
    }

    /// An override, cut to a span.
    pub(crate) fn override_entry(&self, entry: &Override, span: Span, zone: &Zone) -> wire::Override {
        wire::Override {
            id: entry.id.to_string(),
            kind: "override".to_owned(),
            start: zone.to_iso(span.start),
            end: zone.to_iso(span.end),
            user: self.reference(entry.user),
        }
    }
}

fn restriction(restriction: &Restriction) -> wire::Restriction {
    let Restriction { day_of_week, start_seconds, duration_seconds } = *restriction;
    let kind = if day_of_week.is_some() { "weekly_restriction" } else { "daily_restriction" };
    let (hours, minutes, seconds) = (start_seconds / 3600, start_seconds / 60 % 60, start_seconds % 60);
    wire::Restriction {
        kind: kind.to_owned(),
        start_time_of_day: format!("{hours:02}:{minutes:02}:{seconds:02}"),
        start_day_of_week: day_of_week,
        duration_seconds,
    }
}

/// To a tenth, as in PagerDuty; less than the whole is never shown as 100.
fn rounded(percentage: f64) -> f64 {
    let tenth = (percentage * 10.0).round() / 10.0;
    if tenth >= 100.0 && percentage < 100.0 { 99.9 } else { tenth }
}
