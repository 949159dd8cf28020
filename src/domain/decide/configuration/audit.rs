//! Creates audit records, which describe how a command changed the configuration.

use std::collections::BTreeMap;
use std::sync::Arc;

use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use serde_json::{Map, Value};

use crate::command::{Command, Operation};
use crate::decide::draft::{Draft, Savepoint};
use crate::event::rule::RuleScope;
use crate::fact::Fact;
use crate::id::{MaintenanceWindowId, ObjectId, TeamId};
use crate::map_diff::changed_keys;
use crate::query::ownership::Teams;
use crate::state::State;
use crate::system::audit::{AuditAction, Change, Field, VALUE_CHARS_MAX};

/// Fields that are left out of audit records because they are secret or uninformative.
const OMITTED_FIELDS: [&str; 8] = ["id", "key", "sha256", "created_at", "beat", "read_at", "pings", "origin"];
/// The fields that identify an item of a list, in order of preference.
const KEY_FIELDS: [&str; 3] = ["id", "name", "user"];

/// The part of the configuration that an audit record describes.
#[derive(Clone, Copy, Debug)]
enum Subject {
    Object(Kind, ObjectId),
    Rules(RuleScope),
    Links,
    LastResort,
    DefaultUserRole,
}

/// Emits an audit record for each configuration change since the savepoint. The bootstrap command is not audited.
pub(crate) fn record(draft: &mut Draft, before: &Savepoint, command: &Command) {
    if matches!(command.operation, Operation::Bootstrap(_)) {
        return;
    }
    let old = before.state();
    let token = command.actor.token.and_then(|id| old.tokens.get(&id));
    let made_by = token
        .filter(|token| old.has_format_8() && (token.user.is_none() || token.user != command.actor.user))
        .map(|token| token.user.map_or(token.id.object_id(), |user| user.object_id()));
    for subject in changed_subjects(old, &draft.state) {
        let Some((action, fields)) = diff(subject, old, &draft.state) else { continue };
        if action == AuditAction::Delete && is_expired(subject, old, draft.now) {
            continue;
        }
        let (kind, object) = subject.kind_and_id();
        let name = subject.name(&draft.state).or_else(|| subject.name(old)).unwrap_or_default();
        let number = draft.state.audit_total + 1;
        let at = draft.now;
        let actor = command.actor;
        let kind = kind.into();
        let mut teams = Teams::new();
        let mut is_global = false;
        for state in [old, &draft.state].into_iter().filter(|_| old.has_format_8()) {
            teams.extend(subject.teams(state));
            is_global |= subject.is_global(state);
        }
        if let Subject::Object(Kind::Team, id) = subject {
            teams.extend(teams_affected_by_protection(old, &draft.state, id.into()));
        }
        teams.extend(object.iter().flat_map(|id| teams_locked_out_by(old, &draft.state, *id)));
        let teams = Vec::from_iter(teams);
        let change =
            Change { number, at, actor, made_by, action, kind, object, name, fields, teams, is_global };
        draft.emit(Fact::Audited(Box::new(change)));
    }
}

/// If the team's default role has changed, returns the teams that share its policies or what those policies page.
fn teams_affected_by_protection(old: &State, new: &State, id: TeamId) -> Teams {
    let mut teams = Teams::new();
    let old_role = old.teams.get(&id).map(|team| team.default_role).unwrap_or_default();
    let Some(team) = new.teams.get(&id).filter(|team| team.default_role != old_role) else { return teams };
    for policy in team.policies.iter().filter_map(|id| new.policies.get(id)) {
        teams.extend(new.policy_teams(policy.id));
        teams.extend(policy.dependencies().flat_map(|(kind, id)| new.affected_teams(kind, id)));
    }
    for schedule in &team.schedules {
        teams.extend(new.affected_teams(Kind::Schedule, schedule.object_id()));
    }
    teams
}

/// If `changed` is a protected team or one of its policies, returns the teams whose objects it has started to use.
pub(super) fn teams_locked_out_by(old: &State, new: &State, changed: ObjectId) -> Teams {
    let team = new.teams.get(&TeamId::from(changed));
    let policies = team.map_or_else(|| vec![changed.into()], |team| team.policies.clone());
    let mut teams = Teams::new();
    for policy in policies.iter().filter_map(|id| new.policies.get(id)) {
        teams.extend(
            policy.dependencies().flat_map(|(kind, id)| new.teams_locked_out(old, policy.id, kind, id)),
        );
    }
    teams
}

/// Returns an audit record after `revision` whose subject differs between the two states.
pub(super) fn overwritten_change<'a>(old: &'a State, new: &State, revision: u64) -> Option<&'a Arc<Change>> {
    let subjects = changed_subjects(old, new);
    let mut recent = old.audit.iter().rev().take_while(|change| change.number > revision);
    recent.find(|change| {
        subjects.iter().any(|subject| {
            let (kind, id) = subject.kind_and_id();
            // Objects are applied by name, so one that was renamed or deleted would be created again.
            let is_recreated = subject.name(old).is_none() && change.action != AuditAction::Create;
            *change.kind == *kind && (change.object == id || is_recreated)
        })
    })
}

fn changed_subjects(old: &State, new: &State) -> Vec<Subject> {
    let objects = new.changed_objects(old).map(|(kind, id)| Subject::Object(kind, id));
    let mut changed: Vec<Subject> = objects.collect();
    changed.extend(changed_keys(&old.rules, &new.rules).map(Subject::Rules));
    if old.links_revoked_at != new.links_revoked_at {
        changed.push(Subject::Links);
    }
    if old.last_resort() != new.last_resort() {
        changed.push(Subject::LastResort);
    }
    if old.chosen_user_role() != new.chosen_user_role() {
        changed.push(Subject::DefaultUserRole);
    }
    changed
}

/// Whether the subject is a past maintenance window. Creating a window may evict a past one. Such an eviction is
/// not audited as a deletion, because users cannot delete past windows.
fn is_expired(subject: Subject, state: &State, now: Timestamp) -> bool {
    let Subject::Object(Kind::Window, id) = subject else { return false };
    state.windows.get(&MaintenanceWindowId::from(id)).is_some_and(|window| window.is_past(now))
}

impl Subject {
    fn teams(self, state: &State) -> Teams {
        match self {
            // A user's settings are personal, even if a team pages them.
            Self::Object(Kind::User, _) => Teams::new(),
            Self::Object(kind, id) => state.affected_teams(kind, id),
            Self::Rules(RuleScope::Service(id)) => state.service_teams(id),
            Self::Rules(RuleScope::Global) | Self::Links | Self::LastResort | Self::DefaultUserRole => {
                Teams::new()
            }
        }
    }

    fn is_global(self, state: &State) -> bool {
        let Self::Object(Kind::Window, id) = self else {
            return matches!(self, Self::Rules(RuleScope::Global));
        };
        state.windows.get(&MaintenanceWindowId::from(id)).is_some_and(|window| window.services.is_empty())
    }

    fn kind_and_id(self) -> (&'static str, Option<ObjectId>) {
        match self {
            Self::Object(kind, id) => (kind.names().singular, Some(id)),
            Self::Rules(RuleScope::Global) => (Kind::EventRule.names().plural, None),
            Self::Rules(RuleScope::Service(id)) => (Kind::EventRule.names().plural, Some(id.object_id())),
            Self::Links => ("page_links", None),
            Self::LastResort => ("last_resort", None),
            Self::DefaultUserRole => ("default_user_role", None),
        }
    }

    fn name(self, state: &State) -> Option<Arc<str>> {
        let name = |kind, id| state.object(kind, id).map(|object| object.name().into());
        match self {
            Self::Object(kind, id) => name(kind, id),
            Self::Rules(RuleScope::Global) => Some("global".into()),
            Self::Rules(RuleScope::Service(id)) => name(Kind::Service, id.object_id()),
            Self::Links => Some("incident page links".into()),
            Self::LastResort => Some("last resort".into()),
            Self::DefaultUserRole => Some("default user role".into()),
        }
    }

    fn to_json(self, state: &State) -> Option<Value> {
        match self {
            Self::Object(kind, id) => state.object(kind, id).map(|object| object.to_json()),
            Self::Rules(scope) => {
                let rules = state.rules.get(&scope)?;
                Some(serde_json::json!({ "event_rules": serde_json::to_value(&**rules).ok()? }))
            }
            Self::Links => {
                let at = Some(state.links_revoked_at).filter(|at| *at != Timestamp::EPOCH);
                Some(serde_json::json!({ "revoked_at": at.map(Timestamp::to_iso) }))
            }
            Self::LastResort => Some(serde_json::json!({ "user": state.last_resort() })),
            Self::DefaultUserRole => Some(serde_json::json!({ "role": state.chosen_user_role() })),
        }
    }
}

/// Returns the action and the changed fields, or `None` if no audited field changed.
fn diff(subject: Subject, old: &State, new: &State) -> Option<(AuditAction, Vec<Field>)> {
    let before = subject.to_json(old);
    let after = subject.to_json(new);
    let action = match (&before, &after) {
        (None, None) => return None,
        (None, Some(_)) => AuditAction::Create,
        (Some(_), None) => AuditAction::Delete,
        (Some(_), Some(_)) => AuditAction::Update,
    };
    let parts = |value: Option<Value>| match value {
        Some(Value::Object(parts)) => parts,
        _ => Map::new(),
    };
    let before = parts(before);
    let after = parts(after);
    let mut names: Vec<&String> = before.keys().chain(after.keys()).collect();
    names.sort_unstable();
    names.dedup();
    let mut fields = Vec::new();
    for name in names.into_iter().filter(|name| !OMITTED_FIELDS.contains(&name.as_str())) {
        let old_value = before.get(name);
        let new_value = after.get(name);
        if old_value != new_value {
            let shortened = old_value.zip(new_value).and_then(|(old, new)| differing_items(old, new));
            let (old_value, new_value) = match &shortened {
                Some([old, new]) => (Some(old), Some(new)),
                None => (old_value, new_value),
            };
            let side = |value: Option<&Value>| value.filter(|json| !json.is_null()).map(display_text);
            fields.push(Field {
                name: name.as_str().into(),
                before: side(old_value),
                after: side(new_value),
            });
        }
    }
    (action != AuditAction::Update || !fields.is_empty()).then_some((action, fields))
}

/// Reduces two versions of a list of objects to the items that differ, if either is too long to record in full.
/// Otherwise, truncation would often leave two identical values.
fn differing_items(old: &Value, new: &Value) -> Option<[Value; 2]> {
    let fits = |list: &Value| redact(list.clone()).to_string().chars().count() <= VALUE_CHARS_MAX;
    let old_items = keyed_items(old)?;
    let new_items = keyed_items(new)?;
    if fits(old) && fits(new) {
        return None;
    }
    let old_by_key: BTreeMap<_, _> = old_items.iter().copied().collect();
    let new_by_key: BTreeMap<_, _> = new_items.iter().copied().collect();
    let old_order = old_items.iter().map(|(key, _)| key).filter(|key| new_by_key.contains_key(**key));
    let new_order = new_items.iter().map(|(key, _)| key).filter(|key| old_by_key.contains_key(**key));
    let is_reordered = !old_order.eq(new_order);
    let reduce = |items: &[(&str, &Value)], others: &BTreeMap<&str, &Value>| {
        let mut kept = Vec::new();
        for (key, item) in items {
            let is_labeled = item.get("name").is_some() || item.get("user").is_some();
            if others.get(key) != Some(item) {
                kept.push((*item).clone());
            } else if is_reordered || !is_labeled {
                // Positions matter here, as in "level 2", so keep just enough of the item to hold its place.
                let identity =
                    KEY_FIELDS.iter().filter_map(|name| Some(((*name).to_owned(), item.get(*name)?.clone())));
                kept.push(Value::Object(identity.collect()));
            }
        }
        Value::Array(kept)
    };
    Some([reduce(&old_items, &new_by_key), reduce(&new_items, &old_by_key)])
}

/// Pairs each item with its key, or returns `None` if the value is not a list of objects that have keys.
fn keyed_items(list: &Value) -> Option<Vec<(&str, &Value)>> {
    let items = list.as_array()?.iter();
    items.map(|item| Some((KEY_FIELDS.iter().find_map(|name| item.get(*name)?.as_str())?, item))).collect()
}

fn display_text(value: &Value) -> Arc<str> {
    let text = match redact(value.clone()) {
        Value::String(text) => text,
        other => other.to_string(),
    };
    match text.char_indices().nth(VALUE_CHARS_MAX) {
        Some((end, _)) => format!("{}…", &text[..end]).into(),
        None => text.into(),
    }
}

/// Redacts sealed values and routing keys.
fn redact(value: Value) -> Value {
    match value {
        Value::Object(parts) if parts.contains_key("fingerprint") && parts.contains_key("text") => {
            Value::String("(sealed)".to_owned())
        }
        Value::Object(parts) => {
            let has_url = parts.contains_key("address") && parts.contains_key("time_zone");
            let part = |(name, value): (String, Value)| {
                let is_key = name == "routing_key" || (name == "key" && has_url);
                let value = if is_key { "(key)".into() } else { redact(value) };
                (name, value)
            };
            Value::Object(parts.into_iter().map(part).collect())
        }
        Value::Array(items) => items.into_iter().map(redact).collect(),
        other => other,
    }
}
