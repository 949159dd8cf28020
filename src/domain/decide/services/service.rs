//! Commands for services.

use std::time::Duration;

use crate::access::actor::Agent;
use crate::command::{CommandOutput, Rejection, ServiceChange};
use crate::decide::check::{self, Errors, LABEL_MAX, TEXT_MAX};
use crate::decide::draft::Draft;
use crate::decide::incidents::incident;
use crate::event::rule::PAUSE_MAX;
use crate::fact::Fact;
use crate::id::{ObjectId, ServiceId};
use crate::on_call::policy::EscalationPolicy;
use crate::service::{Grouping, Service, UrgencyRule};
use crate::user::Urgency;

const TIMEOUT_MIN: Duration = Duration::from_secs(1);
/// Minimum time between reminders.
const REMINDER_MIN: Duration = Duration::from_secs(60);
/// Maximum reopen window. After this time, a resolved incident may have been archived.
const REOPEN_MAX: Duration = Duration::from_secs(24 * 60 * 60);
/// Maximum time window for grouping alerts.
const GROUPING_MAX: Duration = Duration::from_secs(24 * 60 * 60);
const GROUPING_FIELDS_MAX: usize = 10;
const TIMEOUT_MAX: Duration = Duration::from_secs(365 * 24 * 60 * 60);

pub(crate) fn create(draft: &mut Draft, change: &ServiceChange) -> Result<ObjectId, Rejection> {
    let (Some(name), Some(escalation_policy)) = (change.name.clone(), change.escalation_policy) else {
        let mut errors = Errors::default();
        errors.unless(change.name.is_some(), || "name cannot be empty".to_owned());
        errors.unless(change.escalation_policy.is_some(), || {
            "escalation_policy cannot be empty: specify the policy that pages for this service".to_owned()
        });
        errors.into_invalid()?;
        return Err(check::invalid("a service needs a name and an escalation policy"));
    };
    check::below_limit::<Service>(draft)?;
    check_change(draft, None, change)?;
    let object = check::next_object_id(draft)?;
    let bare = Service {
        id: ServiceId::from(object),
        name,
        description: None,
        disabled: false,
        escalation_policy,
        urgency_rule: UrgencyRule::Constant(Urgency::High),
        acknowledgement_timeout: None,
        auto_resolve_timeout: None,
        reminder_interval: None,
        hand_over: false,
        reopen_within: None,
        support_hours: None,
        scheduled_actions: Vec::new(),
        grouping: None,
        auto_pause: None,
        orchestration: None,
        orchestration_disabled: false,
        depends_on: Vec::new(),
        created_at: draft.now,
        integrations: Vec::new(),
    };
    let service = apply_change(bare, change);
    check_hours(&service)?;
    draft.emit(Fact::ServiceCreated(Box::new(service)));
    Ok(object)
}

pub(crate) fn update(
    draft: &mut Draft,
    id: ServiceId,
    change: &ServiceChange,
) -> Result<CommandOutput, Rejection> {
    let old = check::find::<Service>(draft, id)?;
    check_change(draft, Some(id), change)?;
    let new = apply_change((*old).clone(), change);
    check_hours(&new)?;
    if new.orchestration != old.orchestration {
        draft.emit(Fact::OrchestrationSet { service: id, orchestration: new.orchestration.clone() });
    }
    let settings = |service: Service| Service { orchestration: None, depends_on: Vec::new(), ..service };
    let new = settings(new);
    if new != settings((*old).clone()) {
        draft.emit(Fact::ServiceUpdated(Box::new(new)));
    }
    Ok(CommandOutput::Changed)
}

fn apply_change(mut service: Service, change: &ServiceChange) -> Service {
    let ServiceChange {
        name,
        description,
        disabled,
        escalation_policy,
        urgency_rule,
        acknowledgement_timeout,
        auto_resolve_timeout,
        reminder_interval,
        hand_over,
        reopen_within,
        support_hours,
        scheduled_actions,
        grouping,
        auto_pause,
        orchestration,
        orchestration_disabled,
    } = change.clone();
    service.name = name.unwrap_or(service.name);
    service.description = description.unwrap_or(service.description);
    service.disabled = disabled.unwrap_or(service.disabled);
    service.escalation_policy = escalation_policy.unwrap_or(service.escalation_policy);
    service.urgency_rule = urgency_rule.unwrap_or(service.urgency_rule);
    service.acknowledgement_timeout = acknowledgement_timeout.unwrap_or(service.acknowledgement_timeout);
    service.auto_resolve_timeout = auto_resolve_timeout.unwrap_or(service.auto_resolve_timeout);
    service.reminder_interval = reminder_interval.unwrap_or(service.reminder_interval);
    service.hand_over = hand_over.unwrap_or(service.hand_over);
    service.reopen_within = reopen_within.unwrap_or(service.reopen_within);
    service.support_hours = support_hours.unwrap_or(service.support_hours);
    service.scheduled_actions = scheduled_actions.unwrap_or(service.scheduled_actions);
    service.grouping = grouping.unwrap_or(service.grouping);
    service.auto_pause = auto_pause.unwrap_or(service.auto_pause);
    service.orchestration = orchestration.or(service.orchestration).filter(|rules| !rules.is_empty());
    service.orchestration_disabled = orchestration_disabled.unwrap_or(service.orchestration_disabled);
    service
}

fn check_change(draft: &Draft, id: Option<ServiceId>, change: &ServiceChange) -> Result<(), Rejection> {
    let mut errors = Errors::default();
    if let Some(name) = &change.name {
        errors.unique_name::<Service>(draft, id, name, LABEL_MAX);
    }
    if let Some(Some(text)) = &change.description {
        errors.text("description", text, TEXT_MAX);
    }
    if let Some(policy) = change.escalation_policy {
        errors.exists::<EscalationPolicy>(draft, "escalation_policy", policy);
    }
    for (what, timeout, min, max) in [
        ("acknowledgement_timeout", change.acknowledgement_timeout, TIMEOUT_MIN, TIMEOUT_MAX),
        ("auto_resolve_timeout", change.auto_resolve_timeout, TIMEOUT_MIN, TIMEOUT_MAX),
        ("reminder_interval", change.reminder_interval, REMINDER_MIN, TIMEOUT_MAX),
        ("reopen_within", change.reopen_within, TIMEOUT_MIN, REOPEN_MAX),
    ] {
        if let Some(Some(timeout)) = timeout {
            errors.duration(what, timeout, min, max);
        }
    }
    if let Some(Some(grouping)) = &change.grouping {
        check_grouping(grouping, &mut errors);
    }
    if let Some(orchestration) = &change.orchestration {
        orchestration.check(&mut errors);
    }
    if let Some(Some(pause)) = change.auto_pause {
        errors.duration("auto_pause_notifications_parameters.timeout", pause, TIMEOUT_MIN, PAUSE_MAX);
    }
    errors.into_invalid()
}

/// Checks the support hours and the settings that depend on them.
fn check_hours(service: &Service) -> Result<(), Rejection> {
    let mut errors = Errors::default();
    let needed = matches!(service.urgency_rule, UrgencyRule::SupportHours { .. })
        || !service.scheduled_actions.is_empty();
    errors.unless(!needed || service.support_hours.is_some(), || {
        "support_hours cannot be empty: the urgency rule and scheduled actions depend on it".to_owned()
    });
    if let Some(hours) = &service.support_hours {
        errors.unless(hours.zone_exists(), || {
            let zone = &hours.time_zone;
            format!("unknown support_hours.time_zone `{zone}`: use an IANA time zone such as Europe/Berlin")
        });
        let ascending = hours.days.windows(2).all(|pair| pair[0] < pair[1]);
        let has_valid_days =
            !hours.days.is_empty() && ascending && hours.days.iter().all(|day| (1..=7).contains(day));
        errors.unless(has_valid_days, || {
            "support_hours.days_of_week must be days from 1 (Monday) to 7 (Sunday), without duplicates"
                .to_owned()
        });
        errors.unless(hours.start < 86_400 && hours.end < 86_400, || {
            "support_hours.start_time and end_time must be times of day, such as 09:00:00".to_owned()
        });
    }
    let mut edges: Vec<_> = service.scheduled_actions.iter().map(|action| action.at).collect();
    edges.sort();
    errors.unless(edges.windows(2).all(|pair| pair[0] != pair[1]), || {
        "scheduled_actions can have at most one action at the start of support hours and one at the end"
            .to_owned()
    });
    errors.into_invalid()
}

fn check_grouping(grouping: &Grouping, errors: &mut Errors) {
    const PATH: &str = "alert_grouping_parameters.config";
    match grouping {
        Grouping::Time(None) => {}
        Grouping::Time(Some(window)) => {
            errors.duration(&format!("{PATH}.timeout"), *window, TIMEOUT_MIN, GROUPING_MAX);
        }
        Grouping::Fields { fields, within, all: _ } => {
            errors.unless((1..=GROUPING_FIELDS_MAX).contains(&fields.len()), || {
                format!("{PATH}.fields must have 1 to {GROUPING_FIELDS_MAX} entries (got {})", fields.len())
            });
            for (index, field) in fields.iter().enumerate() {
                errors.unless(is_groupable(field), || {
                    format!(
                        "{PATH}.fields[{index}]: unknown alert field `{field}`; expected summary, source, \
                         severity, component, group, class or custom_details.NAME"
                    )
                });
            }
            errors.duration(&format!("{PATH}.time_window"), *within, TIMEOUT_MIN, GROUPING_MAX);
        }
    }
}

fn is_groupable(field: &str) -> bool {
    let detail = field.strip_prefix("custom_details.");
    detail.is_some_and(|name| !name.is_empty() && name.chars().count() <= LABEL_MAX)
        || ["summary", "source", "severity", "component", "group", "class"].contains(&field)
}

/// Checks that the service can be deleted: no rule routes to it, and no heartbeat belongs to it.
fn check_unused(draft: &Draft, id: ServiceId) -> Result<(), Rejection> {
    let mut errors = Errors::default();
    let rules = draft.state.global_rules();
    for rule in rules.iter().filter(|rule| rule.actions.route == Some(id)) {
        errors
            .add(format!("global event rule `{}` routes to this service: change the rule first", rule.name));
    }
    for heartbeat in draft.state.heartbeats.referrers(id) {
        errors.add(format!(
            "heartbeat `{}` belongs to this service: delete the heartbeat first",
            heartbeat.name
        ));
    }
    errors.into_in_use()
}

/// Deletes a service after resolving its open incidents. Resolved incidents stay in the state until they are
/// archived.
pub(crate) fn delete(draft: &mut Draft, by: Agent, id: ServiceId) -> Result<CommandOutput, Rejection> {
    let service = check::find::<Service>(draft, id)?;
    check_unused(draft, id)?;
    incident::resolve_all(draft, by, &service)?;
    // A window that has a condition but no services would hold the alerts of every other service.
    for window in draft.state.windows.referrers(id).cloned().collect::<Vec<_>>() {
        if window.condition.is_some() && window.services.iter().all(|covered| *covered == id) {
            draft.emit(Fact::WindowDeleted { id: window.id, at: draft.now });
        }
    }
    draft.emit(Fact::ServiceDeleted { id });
    Ok(CommandOutput::Changed)
}
