//! The API representation of schedules, with or without rendered shifts.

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
    /// The range to render, or `None` to render no shifts.
    pub(crate) range: Option<Span>,
    /// Whether entries may extend beyond the range.
    pub(crate) overflow: bool,
    /// The zone in which times are shown.
    pub(crate) zone: Zone,
}

impl View<'_> {
    /// Returns the full schedule if `include[]` contains `include`, and a reference otherwise.
    pub(crate) fn schedule_link(&self, id: ScheduleId, include: &str) -> Linked<wire::Schedule> {
        self.linked(id, &[include], |schedule| self.schedule_bare(schedule))
    }

    /// Returns a schedule as it appears in lists, without rendered shifts.
    pub(crate) fn schedule(&self, schedule: &Schedule) -> wire::Schedule {
        let referrers = self.state.policies.referrers(schedule.id);
        let policies = referrers.map(|policy| self.policy_link(policy.id, "escalation_policies")).collect();
        wire::Schedule { escalation_policies: policies, ..self.schedule_bare(schedule) }
    }

    /// Returns a schedule without its policies. This form is used when a policy embeds its schedules, to avoid
    /// infinite recursion.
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

    /// Returns a schedule with its rendered layers and its final schedule. The highest layer comes first.
    pub(crate) fn schedule_rendered(&self, schedule: &Schedule, options: &RenderOptions) -> wire::Schedule {
        let resolved = self.state.resolve_schedule(schedule);
        let layers =
            schedule.layers.iter().rev().map(|layer| self.layer(&resolved, layer, options)).collect();
        let shifts = options.range.map(|range| resolved.shifts(range));
        let uncovered = options.range.zip(shifts.as_ref()).map(|(range, shifts)| gaps(shifts, range));
        let gap = |gap: Span| wire::Gap {
            start: options.zone.to_iso(gap.start),
            end: options.zone.to_iso(gap.end),
        };
        let unclipped = |shifts: Vec<Shift>| match options.range {
            Some(range) if options.overflow => resolved.unclipped(shifts, range),
            _ => shifts,
        };
        let percentage = options.range.zip(shifts.as_ref()).map(|(range, shifts)| percentage(shifts, range));
        wire::Schedule {
            schedule_layers: Some(layers),
            overrides_subschedule: Some(self.overrides_subschedule(schedule, &resolved, options)),
            final_schedule: Some(wire::Subschedule {
                name: "Final Schedule".to_owned(),
                rendered_schedule_entries: self.entries(&unclipped(shifts.unwrap_or_default()), options),
                rendered_coverage_percentage: percentage.map(rounded),
                gaps: uncovered.unwrap_or_default().into_iter().map(gap).collect(),
                absent_layers: options
                    .range
                    .map(|range| self.absent_layers(schedule, range, &options.zone))
                    .unwrap_or_default(),
            }),
            ..self.schedule(schedule)
        }
    }

    /// Returns the periods in which all of a layer's users are absent at the same time.
    pub(crate) fn absent_layers(
        &self,
        schedule: &Schedule,
        range: Span,
        zone: &Zone,
    ) -> Vec<wire::AbsentLayer> {
        let absences = self.state.resolve_schedule(schedule).all_absent(range);
        let to_wire = |absence: &LayerAbsence| wire::AbsentLayer {
            schedule: None,
            layer: schedule.layer(absence.layer).map(|layer| layer.name.to_string()).unwrap_or_default(),
            start: zone.to_iso(absence.span.start),
            end: zone.to_iso(absence.span.end),
            stands_in: self.reference(absence.stand_in.user),
            although_absent: absence.stand_in.although_absent,
        };
        absences.iter().map(to_wire).collect()
    }

    fn layer(&self, resolved: &ResolvedSchedule<'_>, layer: &Layer, options: &RenderOptions) -> wire::Layer {
        let schedule_zone = resolved.zone();
        let shifts = options.range.map(|range| resolved.layer_shifts(layer, range));
        let percentage = options.range.zip(shifts.as_ref()).map(|(range, shifts)| percentage(shifts, range));
        let unclipped = |range: Span| resolved.layer_shifts_unclipped(layer, range);
        let shifts = if options.overflow { options.range.map(unclipped) } else { shifts };
        wire::Layer {
            id: layer.id.to_string(),
            name: layer.name.to_string(),
            start: schedule_zone.to_iso(layer.start),
            end: layer.end.map(|end| schedule_zone.to_iso(end)),
            users: layer.users.iter().map(|id| wire::Member { user: self.reference(*id) }).collect(),
            rotation_virtual_start: schedule_zone.to_iso(layer.rotation_virtual_start),
            working_days: layer.working_days,
            time_zone: layer.time_zone.as_deref().map(str::to_owned),
            rotation_turn_length_seconds: layer.turn.as_secs(),
            restrictions: layer.restrictions.iter().map(restriction).collect(),
            rendered_schedule_entries: self.entries(&shifts.unwrap_or_default(), options),
            rendered_coverage_percentage: percentage.map(rounded),
        }
    }

    fn overrides_subschedule(
        &self,
        schedule: &Schedule,
        resolved: &ResolvedSchedule<'_>,
        options: &RenderOptions,
    ) -> wire::Subschedule {
        let shifts = options.range.map(|range| resolved.override_shifts(range)).unwrap_or_default();
        let percentage = options.range.map(|range| rounded(percentage(&shifts, range)));
        let mut entries = self.entries(&shifts, options);
        if options.overflow
            && let Some(range) = options.range
        {
            let overrides = schedule.overrides.iter();
            let overlapping =
                overrides.filter(|entry| clip(Span { start: entry.start, end: entry.end }, range).is_some());
            entries = overlapping
                .map(|entry| self.entry((entry.start, entry.end), entry.user, &options.zone))
                .collect();
        }
        wire::Subschedule {
            name: "Overrides".to_owned(),
            rendered_schedule_entries: entries,
            rendered_coverage_percentage: percentage,
            gaps: Vec::new(),
            absent_layers: Vec::new(),
        }
    }

    fn entries(&self, shifts: &[Shift], options: &RenderOptions) -> Vec<wire::Entry> {
        // Leave out entries that start and end in the same second.
        let joined = join_by_user(shifts)
            .into_iter()
            .filter(|(span, _)| span.start.whole_second() < span.end.whole_second());
        joined.map(|(span, user)| self.entry((span.start, span.end), user, &options.zone)).collect()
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

    /// Returns an override, clipped to `span`.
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
    let hours = start_seconds / 3600;
    let minutes = start_seconds / 60 % 60;
    let seconds = start_seconds % 60;
    wire::Restriction {
        kind: kind.to_owned(),
        start_time_of_day: format!("{hours:02}:{minutes:02}:{seconds:02}"),
        start_day_of_week: day_of_week,
        duration_seconds,
    }
}

/// Rounds to one decimal place, as PagerDuty does, but never rounds incomplete coverage up to 100.
fn rounded(percentage: f64) -> f64 {
    let tenth = (percentage * 10.0).round() / 10.0;
    if tenth >= 100.0 && percentage < 100.0 { 99.9 } else { tenth }
}
