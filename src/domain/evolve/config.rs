//! Applies changes to configuration objects and updates the objects and indexes that depend on them.

use std::collections::BTreeSet;
use std::sync::Arc;

use pd_base::integration::IntegrationKind;
use pd_base::kind::Kind;

use super::monitoring;
use crate::access::sign_in::SignIns;
use crate::id::{CalendarId, IntegrationId, ObjectId, PolicyId, ScheduleId, ServiceId, TeamId, UserId};
use crate::on_call::handoff::HandoffNote;
use crate::on_call::history::{HistoryRecord, NewVersions};
use crate::on_call::policy::EscalationPolicy;
use crate::on_call::schedule::{Calendar, Schedule};
use crate::on_call::shift_notice::ShiftWatch;
use crate::service::{Integration, Service};
use crate::span::Span;
use crate::state::State;
use crate::state::tables::InState;
use crate::system::config_source::{ConfigItem, ConfigSource};

/// Inserts or replaces an object.
pub(super) fn insert<T: InState>(state: &mut State, object: T) {
    let old = T::table_mut(state).insert(Arc::new(object));
    state.objects_total += u64::from(old.is_none());
}

/// Inserts or replaces an element of `parts`, matching by ID. Returns the number of objects created: 1 if the
/// element is new, and 0 otherwise.
pub(super) fn upsert<T: Clone, I: PartialEq>(parts: &mut Vec<T>, part: &T, id: impl Fn(&T) -> I) -> u64 {
    if let Some(old) = parts.iter_mut().find(|old| id(old) == id(part)) {
        *old = part.clone();
        return 0;
    }
    parts.push(part.clone());
    1
}

/// Removes a deleted user, policy or schedule from all teams.
pub(super) fn remove_from_teams(state: &mut State, deleted: ObjectId) {
    for id in state.teams.referrers(deleted).map(|team| team.id).collect::<Vec<_>>() {
        state.teams.change(&id, |team| {
            team.members.retain(|member| member.user.object_id() != deleted);
            team.policies.retain(|known| known.object_id() != deleted);
            team.schedules.retain(|known| known.object_id() != deleted);
        });
    }
}

/// Removes a deleted user, team or policy from all tags.
pub(super) fn remove_from_tags(state: &mut State, deleted: ObjectId) {
    for id in state.tags.referrers(deleted).map(|tag| tag.id).collect::<Vec<_>>() {
        state.tags.change(&id, |tag| tag.entities.retain(|entity| *entity != deleted));
    }
}

pub(super) fn set_dependencies(state: &mut State, dependent: ObjectId, depends_on: &[ObjectId]) {
    state.services.change(&ServiceId::from(dependent), |service| service.depends_on = depends_on.to_vec());
    state.business_services.change(&dependent, |business| business.depends_on = depends_on.to_vec());
}

/// Removes all dependencies on a deleted service or business service.
fn remove_from_dependents(state: &mut State, deleted: ObjectId) {
    for dependent in state.dependent_services(deleted).collect::<Vec<_>>() {
        let mut depends_on = state.supporting_services(dependent).to_vec();
        depends_on.retain(|supporting| *supporting != deleted);
        set_dependencies(state, dependent, &depends_on);
    }
}

pub(super) fn remove_team(state: &mut State, id: TeamId) {
    state.teams.remove(&id);
    remove_from_tags(state, id.object_id());
}

/// Removes an object whose kind has no dedicated fact type.
pub(super) fn remove_object(state: &mut State, kind: Kind, id: ObjectId) {
    state.forward_queues.remove(&id);
    if let Some(remove) = state.table(kind).map(|table| table.remover()) {
        remove(state, id);
    }
    remove_from_dependents(state, id);
}

/// Replaces a service, but keeps its integrations, orchestration and dependencies. Those are changed by separate
/// facts.
pub(super) fn update_service(state: &mut State, new: &Service) {
    state.services.change(&new.id, |service| {
        *service = Service {
            integrations: std::mem::take(&mut service.integrations),
            orchestration: service.orchestration.take(),
            depends_on: std::mem::take(&mut service.depends_on),
            ..new.clone()
        };
    });
}

pub(super) fn remove_service(state: &mut State, id: ServiceId) {
    let Some(service) = state.services.remove(&id) else { return };
    for integration in &service.integrations {
        unindex_integration(state, integration);
        state.unapplied.remove_integration(integration.id);
    }
    state.change_events.remove(&id);
    remove_from_dependents(state, id.object_id());
    monitoring::remove_service(state, id);
}

pub(super) fn set_integration(state: &mut State, id: ServiceId, integration: &Integration) {
    let set = state.services.change(&id, |service| {
        let old = service.integration(integration.id).cloned();
        (upsert(&mut service.integrations, integration, |existing| existing.id), old)
    });
    let Some((created, old)) = set else { return };
    state.objects_total += created;
    if let Some(old) = old {
        unindex_integration(state, &old);
    }
    index_integration(state, id, integration);
}

pub(super) fn remove_integration(state: &mut State, service: ServiceId, id: IntegrationId) {
    let old = state.services.change(&service, |service| {
        service.integrations.extract_if(.., |integration| integration.id == id).next()
    });
    if let Some(old) = old.flatten() {
        unindex_integration(state, &old);
        state.unapplied.remove_integration(id);
    }
}

pub(crate) fn index_integration(state: &mut State, service: ServiceId, integration: &Integration) {
    state.routing_keys.extend(integration.keys().map(|key| (key, (service, integration.id))));
    state
        .email_addresses
        .extend(integration.email_address().map(|address| (address, integration.routing_key)));
    if integration.source_kind() == IntegrationKind::Opsgenie {
        state.sharing_keys.insert(integration.id);
    }
}

fn unindex_integration(state: &mut State, integration: &Integration) {
    for key in integration.keys() {
        state.routing_keys.remove(&key);
    }
    state.sharing_keys.remove(&integration.id);
    if let Some(address) = integration.email_address() {
        state.email_addresses.remove(&address);
    }
}

/// Inserts or replaces a policy. Escalation levels also have IDs, so each new level counts as a created object.
pub(super) fn set_policy(state: &mut State, policy: &EscalationPolicy) {
    let old = state.policies.get(&policy.id).cloned();
    let known: BTreeSet<_> = old.iter().flat_map(|old| &old.rules).map(|rule| rule.id).collect();
    let new = policy.rules.iter().filter(|rule| !known.contains(&rule.id)).count();
    state.objects_total += u64::from(old.is_none()) + new as u64;
    state.policies.insert(Arc::new(policy.clone()));
    for rule in known {
        if !policy.rules.iter().any(|kept| kept.id == rule) {
            state.round_robin.remove(&rule);
        }
    }
}

pub(super) fn remove_policy(state: &mut State, id: PolicyId) {
    state.retry_paces.remove(&id);
    for rule in state.policies.remove(&id).iter().flat_map(|policy| &policy.rules) {
        state.round_robin.remove(&rule.id);
    }
    remove_from_teams(state, id.object_id());
    remove_from_tags(state, id.object_id());
}

/// Inserts or replaces a schedule. Layers also have IDs, so each new layer counts as a created object.
pub(super) fn set_schedule(state: &mut State, new: &Schedule) {
    let old = state.schedules.get(&new.id);
    let known: BTreeSet<_> = old.iter().flat_map(|old| &old.layers).map(|layer| layer.id).collect();
    let created = new.layers.iter().filter(|layer| !known.contains(&layer.id)).count();
    state.objects_total += u64::from(old.is_none()) + created as u64;
    let overrides = old.map(|old| old.overrides.clone()).unwrap_or_default();
    state.schedules.insert(Arc::new(Schedule { overrides, ..new.clone() }));
}

/// Stores a calendar and updates the absences of its users.
pub(crate) fn set_calendar(state: &mut State, calendar: Arc<Calendar>) {
    let mut users: BTreeSet<UserId> = calendar.users.iter().copied().collect();
    let old = state.calendars.insert(calendar);
    users.extend(old.iter().flat_map(|old| &old.users));
    rebuild_absences(state, &users);
}

pub(super) fn remove_calendar(state: &mut State, id: CalendarId) {
    if let Some(calendar) = state.calendars.remove(&id) {
        rebuild_absences(state, &calendar.users.iter().copied().collect());
    }
}

pub(super) fn keep_versions(state: &mut State, versions: &NewVersions) {
    let users = state.keep_versions(versions);
    rebuild_absences(state, &users.into_iter().collect());
}

pub(crate) fn restore_history(state: &mut State, record: HistoryRecord) {
    let user = if let HistoryRecord::TimeOff(user, _) = &record { Some(*user) } else { None };
    state.history.insert(record);
    rebuild_absences(state, &user.into_iter().collect());
}

/// Rebuilds each user's absences from the user's time-off history and from the calendars that include the user.
fn rebuild_absences(state: &mut State, users: &BTreeSet<UserId>) {
    for user in users {
        let calendars = state.calendars.referrers(*user);
        let mut spans: Vec<Span> = calendars.flat_map(|calendar| calendar.absences_of(*user)).collect();
        if let Some(past) = state.history.time_off.get(user) {
            spans.iter_mut().for_each(|span| span.start = span.start.max(past.until));
            spans.extend(&past.spans);
        }
        state.absences.set(*user, spans);
    }
}

pub(crate) fn set_shift_watch(state: &mut State, id: ScheduleId, watch: Option<Arc<ShiftWatch>>) {
    if let Some(at) = state.shift_watches.remove(&id).and_then(|old| old.next_at) {
        state.shift_timers.remove(&(at, id));
    }
    if let Some(watch) = watch {
        state.shift_timers.extend(watch.next_at.map(|at| (at, id)));
        state.shift_watches.insert(id, watch);
    }
}

pub(super) fn set_handoff_note(state: &mut State, schedule: ScheduleId, note: Option<Arc<HandoffNote>>) {
    match note {
        Some(note) => state.handoff_notes.insert(schedule, note),
        None => state.handoff_notes.remove(&schedule),
    };
}

/// Revokes all sign-in codes and invitations.
pub(super) fn revoke_sign_in_codes(state: &mut State) {
    let without_codes = |known: &SignIns| Arc::new(SignIns { codes: Vec::new(), ..known.clone() });
    state.sign_ins = state.sign_ins.iter().map(|(user, known)| (*user, without_codes(known))).collect();
}

pub(super) fn set_source(state: &mut State, items: &[ConfigItem], source: Option<ConfigSource>) {
    for item in items {
        match source {
            Some(source) => state.config_sources.insert(*item, source),
            None => state.config_sources.remove(item),
        };
    }
}
