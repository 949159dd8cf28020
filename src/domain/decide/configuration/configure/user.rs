//! Applies a desired user.

use crate::command::desired::{DesiredNotificationRule, DesiredUser};
use crate::command::{
    ContactMethodChange, NewContactMethod, NewUser, NotificationRuleFields, Rejection, UserChange,
};
use crate::decide::check;
use crate::decide::draft::Draft;
use crate::decide::users::{notification_rule, user};
use crate::id::{ContactMethodId, UserId};
use crate::user::{Channel, ContactMethod, NotificationRule, Occasion, Role, Urgency, User};

pub(super) fn apply(draft: &mut Draft, desired: &DesiredUser) -> Result<(), Rejection> {
    let known = super::user_by_email(draft, &desired.email.fingerprint);
    let id = match &known {
        Some(known) => {
            update(draft, known, desired)?;
            known.id
        }
        None => create(draft, desired)?,
    };
    let methods = desired.contact_methods.as_deref().unwrap_or_default();
    for (index, method) in methods.iter().enumerate() {
        let existing = check::find::<User>(draft, id)?.method_described_by(method, methods).cloned();
        set_method(draft, id, existing, method)
            .map_err(|it| with_path(it, &format!("contact_methods[{index}]")))?;
    }
    match (&desired.notification_rules, &desired.contact_methods) {
        (Some(rules), _) => set_rules(draft, id, rules),
        // A new user gets rules that notify at once, like one created by hand.
        (None, Some(methods)) if known.is_none() && !methods.is_empty() => {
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

/// Puts the path before each error.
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
        role: desired.role.unwrap_or(Role::User),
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

fn update(draft: &mut Draft, known: &User, desired: &DesiredUser) -> Result<(), Rejection> {
    let change = UserChange {
        name: Some(desired.name.clone()),
        email: (desired.email != known.email).then(|| desired.email.clone()),
        role: desired.role,
        time_zone: desired.time_zone.clone(),
        job_title: desired.job_title.clone().map(Some),
        description: desired.description.clone().map(Some),
        color: desired.color.clone(),
    };
    user::update(draft, known.id, &change).map(|_| ())
}

impl User {
    /// The existing contact method that `desired`, one of `all_desired` in a configuration file, describes. That is the one
    /// with its address, or else the one with its type and label, whose address the file changes.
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
        // A browser's push subscription belongs to that device, whatever it is called.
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
    let Some(known) = existing else {
        return user::create_method(draft, id, desired).map(|_| ());
    };
    let change = ContactMethodChange {
        label: Some(desired.label.clone()),
        address: (desired.address != known.address).then(|| desired.address.clone()),
        country_code: Some(desired.country_code),
        send_short_email: Some(desired.send_short_email),
        // A secret that is not given stays.
        secret: desired.secret.clone().filter(|it| Some(it) != known.secret.as_ref()).map(Some),
    };
    user::update_method(draft, id, known.id, &change).map(|_| ())
}

/// Keeps rules that exist already, deletes the others and creates missing ones.
fn set_rules(draft: &mut Draft, id: UserId, desired: &[DesiredNotificationRule]) -> Result<(), Rejection> {
    let user = check::find::<User>(draft, id)?;
    let mut surplus: Vec<NotificationRule> = user.notification_rules.clone();
    let mut missing = Vec::new();
    for (index, it) in desired.iter().enumerate() {
        let contact_method = find_method(&user, it).ok_or_else(|| {
            check::invalid(format!(
                "notification_rules[{index}].contact_method: must be one of this user's contact methods"
            ))
        })?;
        let fields =
            NotificationRuleFields { on: it.on, urgency: it.urgency, delay: it.delay, contact_method };
        match surplus.iter().position(|rule| rule.fields() == fields) {
            Some(place) => drop(surplus.remove(place)),
            None => missing.push((index, fields)),
        }
    }
    // Rules for browsers are created on the device, so a file that does not name them leaves them alone.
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
            .map_err(|it| with_path(it, &format!("notification_rules[{index}]")))?;
    }
    Ok(())
}

fn find_method(user: &User, desired: &DesiredNotificationRule) -> Option<ContactMethodId> {
    let same =
        |it: &&ContactMethod| it.channel == desired.channel && it.address.fingerprint == desired.address;
    user.contact_methods.iter().find(same).map(|it| it.id)
}
