//! Commands that manage notification rules.

use std::time::Duration;

use crate::command::{CommandOutput, NotificationRuleFields, Rejection};
use crate::decide::check::{self, Errors};
use crate::decide::draft::Draft;
use crate::fact::Fact;
use crate::id::{NotificationRuleId, UserId};
use crate::on_call::shift_notice::ADVANCE_MAX;
use crate::user::{NotificationRule, Occasion, User};

const RULES_MAX: usize = 100;
const DELAY_MAX: Duration = Duration::from_secs(24 * 60 * 60);

pub(crate) fn create(
    draft: &mut Draft,
    user_id: UserId,
    fields: &NotificationRuleFields,
) -> Result<CommandOutput, Rejection> {
    let user = check::find::<User>(draft, user_id)?;
    let object = check::next_object_id(draft)?;
    let rule = rule(NotificationRuleId::from(object), fields);
    let mut errors = Errors::default();
    errors.unless(user.notification_rules.len() < RULES_MAX, || {
        format!("a user can have at most {RULES_MAX} notification rules: remove one first")
    });
    check_rule(&user, &rule, &mut errors);
    errors.into_invalid()?;
    draft.emit(Fact::NotificationRuleSet { user: user_id, rule });
    Ok(CommandOutput::Object(object))
}

pub(crate) fn update(
    draft: &mut Draft,
    user_id: UserId,
    id: NotificationRuleId,
    fields: &NotificationRuleFields,
) -> Result<CommandOutput, Rejection> {
    let user = check::find::<User>(draft, user_id)?;
    let old = find(&user, id)?;
    let rule = rule(id, fields);
    let mut errors = Errors::default();
    check_rule(&user, &rule, &mut errors);
    errors.into_invalid()?;
    if rule != *old {
        draft.emit(Fact::NotificationRuleSet { user: user_id, rule });
    }
    Ok(CommandOutput::Changed)
}

pub(crate) fn delete(
    draft: &mut Draft,
    user_id: UserId,
    id: NotificationRuleId,
) -> Result<CommandOutput, Rejection> {
    let user = check::find::<User>(draft, user_id)?;
    find(&user, id)?;
    draft.emit(Fact::NotificationRuleRemoved { user: user_id, id });
    Ok(CommandOutput::Changed)
}

fn rule(id: NotificationRuleId, fields: &NotificationRuleFields) -> NotificationRule {
    let NotificationRuleFields { on, urgency, delay, contact_method } = *fields;
    NotificationRule { id, on, urgency, delay, contact_method }
}

fn find(user: &User, id: NotificationRuleId) -> Result<&NotificationRule, Rejection> {
    user.notification_rules
        .iter()
        .find(|rule| rule.id == id)
        .ok_or_else(|| check::not_found("notification rule", id))
}

fn check_rule(user: &User, rule: &NotificationRule, errors: &mut Errors) {
    match rule.on {
        Occasion::Page => errors.duration("start_delay", rule.delay, Duration::ZERO, DELAY_MAX),
        Occasion::Acknowledged | Occasion::Resolved => errors.unless(rule.delay.is_zero(), || {
            "status change notifications are sent immediately: omit the delay".to_owned()
        }),
        Occasion::ShiftStart | Occasion::ShiftEnd | Occasion::Handoff => {
            errors.duration("the time before the handoff", rule.delay, Duration::ZERO, ADVANCE_MAX);
        }
    }
    errors.unless(user.contact_method(rule.contact_method).is_some(), || {
        format!("user `{}` has no contact method with ID {}", user.name, rule.contact_method)
    });
    let mut others = user.notification_rules.iter().filter(|other| other.id != rule.id);
    let is_duplicate = others.any(|other| other.fields() == rule.fields());
    errors.unless(!is_duplicate, || {
        "the user already has a notification rule with this urgency, delay and contact method".to_owned()
    });
}
