//! Applies a desired user.

use crate::command::desired::{DesiredNotificationRule, DesiredUser};
use crate::command::{
    ContactMethodChange, NewContactMethod, NewUser, NotificationRuleFields, Rejection, UserChange,
};
use crate::decide::check;
use crate::decide::draft::Draft;
use crate::decide::users::{notification_rule, user};
use crate::id::{ContactMethodId, UserId};
use crate::user::{Channel, ContactMethod, NotificationRule, Occasion, Urgency, User};

pub(super) fn apply(draft: &mut Draft, desired: &DesiredUser) -> Result<(), Rejection> {
    let existing_user = super::user_by_email(draft, &desired.email.fingerprint);
    let id = match &existing_user {
        Some(existing_user) => {
            update(draft, existing_user, desired)?;
            existing_user.id
        }
        None => create(draft, desired)?,
    };
    let methods = desired.contact_methods.as_deref().unwrap_or_default();
    for (index, method) in methods.iter().enumerate() {
        let existing = check::find::<User>(draft, id)?.method_described_by(method, methods).cloned();
        set_method(draft, id, existing, method)
            .map_err(|rejection| with_path(rejection, &format!("contact_methods[{index}]")))?;
    }
    match (&desired.notification_rules, &desired.contact_methods) {
        (Some(rules), _) => set_rules(draft, id, rules),
        // A new user gets rules that notify immediately, just like a user who is created manually.
        (None, Some(methods)) if existing_user.is_none() && !methods.is_empty() => {
            let first = &methods[0];
            let rule = |urgency| DesiredNotificationRule {
                on: Occasion::Page,
                urgency,
                delay: std::time::Duration::ZERO,
                channel: first.channel,
                address: first.address.fingerprint.clone(),
            };
            set_rules(draft, id, &Urgency::BOTH.map(rule))
        }
        (None, _) => Ok(()),
    }
}

/// Prefixes each error with the path.
fn with_path(rejection: Rejection, path: &str) -> Rejection {
    match rejection {
        Rejection::Invalid { errors } => {
            Rejection::Invalid { errors: errors.iter().map(|error| format!("{path}: {error}")).collect() }
        }
        other => other,
    }
}

fn create(draft: &mut Draft, desired: &DesiredUser) -> Result<UserId, Rejection> {
    let new = NewUser {
        key: desired.key.clone(),
        name: desired.name.clone(),
        email: desired.email.clone(),
        role: desired.role.unwrap_or(draft.state.default_user_role()),
        time_zone: desired.time_zone.clone().unwrap_or_else(|| "UTC".into()),
        job_title: desired.job_title.clone(),
        description: desired.description.clone(),
        color: desired.color.clone(),
    };
    if desired.contact_methods.is_none() {
        return user::create(draft, &new);
    }
    user::check_new(draft, &new)?;
    let id = UserId::from(check::next_object_id(draft)?);
    user::create_without_methods(draft, id, &new);
    Ok(id)
}

fn update(draft: &mut Draft, existing: &User, desired: &DesiredUser) -> Result<(), Rejection> {
    let change = UserChange {
        name: Some(desired.name.clone()),
        email: (desired.email != existing.email).then(|| desired.email.clone()),
        role: desired.role,
        time_zone: desired.time_zone.clone(),
        job_title: desired.job_title.clone().map(Some),
        description: desired.description.clone().map(Some),
        color: desired.color.clone(),
    };
    user::update(draft, existing.id, &change).map(|_| ())
}

impl User {
    /// Returns the existing contact method that corresponds to `desired`. `all_desired` is the user's full list of
    /// contact methods in the configuration file.
    ///
    /// Methods are matched by address. If no address matches, they are matched by type and label, on the assumption
    /// that the file is changing the address.
    pub fn method_described_by(
        &self,
        desired: &NewContactMethod,
        all_desired: &[NewContactMethod],
    ) -> Option<&ContactMethod> {
        let has_address = |method: &ContactMethod, desired: &NewContactMethod| {
            method.channel == desired.channel && method.address.fingerprint == desired.address.fingerprint
        };
        if let Some(method) = self.contact_methods.iter().find(|method| has_address(method, desired)) {
            return Some(method);
        }
        let has_label = |channel: Channel, label: &str| {
            channel == desired.channel && label.eq_ignore_ascii_case(&desired.label)
        };
        let mut unlisted = self.contact_methods.iter().filter(|method| {
            has_label(method.channel, &method.label)
                && !all_desired.iter().any(|other| has_address(method, other))
        });
        let same_label = all_desired.iter().filter(|other| has_label(other.channel, &other.label));
        // A browser's push subscription belongs to one device, so it is never matched by label.
        let is_unambiguous = same_label.count() == 1 && desired.channel != Channel::WebPush;
        unlisted.next().filter(|_| is_unambiguous && unlisted.next().is_none())
    }
}

fn set_method(
    draft: &mut Draft,
    id: UserId,
    existing: Option<ContactMethod>,
    desired: &NewContactMethod,
) -> Result<(), Rejection> {
    let Some(current) = existing else {
        return user::create_method(draft, id, desired).map(|_| ());
    };
    let change = ContactMethodChange {
        label: Some(desired.label.clone()),
        address: (desired.address != current.address).then(|| desired.address.clone()),
        country_code: Some(desired.country_code),
        send_short_email: Some(desired.send_short_email),
        // If the file gives no secret, the existing one is kept.
        secret: desired.secret.clone().filter(|secret| Some(secret) != current.secret.as_ref()).map(Some),
    };
    user::update_method(draft, id, current.id, &change).map(|_| ())
}

/// Reconciles the user's notification rules with `desired`. Web Push rules are left alone unless `desired` mentions
/// their device.
fn set_rules(draft: &mut Draft, id: UserId, desired: &[DesiredNotificationRule]) -> Result<(), Rejection> {
    let user = check::find::<User>(draft, id)?;
    let mut surplus: Vec<NotificationRule> = user.notification_rules.clone();
    let mut missing = Vec::new();
    for (index, desired_rule) in desired.iter().enumerate() {
        let contact_method = find_method(&user, desired_rule).ok_or_else(|| {
            check::invalid(format!(
                "notification_rules[{index}].contact_method: must be one of this user's contact methods"
            ))
        })?;
        let fields = NotificationRuleFields {
            on: desired_rule.on,
            urgency: desired_rule.urgency,
            delay: desired_rule.delay,
            contact_method,
        };
        match surplus.iter().position(|rule| rule.fields() == fields) {
            Some(position) => drop(surplus.remove(position)),
            None => missing.push((index, fields)),
        }
    }
    // Rules for browser push are created on the device, so they are left alone unless the file names that device.
    let is_for_device = |rule: &NotificationRule| {
        user.contact_method(rule.contact_method).is_some_and(|method| {
            let is_named = desired.iter().any(|named| named.address == method.address.fingerprint);
            method.channel == Channel::WebPush && !is_named
        })
    };
    for rule in surplus.iter().filter(|rule| !is_for_device(rule)) {
        notification_rule::delete(draft, id, rule.id)?;
    }
    for (index, fields) in missing {
        notification_rule::create(draft, id, &fields)
            .map_err(|rejection| with_path(rejection, &format!("notification_rules[{index}]")))?;
    }
    Ok(())
}

fn find_method(user: &User, desired: &DesiredNotificationRule) -> Option<ContactMethodId> {
    let is_match = |method: &&ContactMethod| {
        method.channel == desired.channel && method.address.fingerprint == desired.address
    };
    user.contact_methods.iter().find(is_match).map(|method| method.id)
}
