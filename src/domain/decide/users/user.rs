//! Commands that manage users and their contact methods.

use std::time::Duration;

use crate::command::{CommandOutput, ContactMethodChange, NewContactMethod, NewUser, Rejection, UserChange};
use crate::decide::access::credentials;
use crate::decide::check::{self, Errors, LABEL_MAX, TEXT_MAX};
use crate::decide::draft::Draft;
use crate::fact::Fact;
use crate::id::{ContactMethodId, NotificationRuleId, ObjectId, UserId};
use crate::object::sealed::Sealed;
use crate::query::access::destinations::is_account_email;
use crate::user::channel::ExtraField;
use crate::user::{
    Channel, ContactHealth, ContactMethod, DEFAULT_EMAIL_LABEL, NotificationRule, Occasion, Preferences,
    Role, Urgency, User,
};

const NAME_MAX: usize = 100;
const METHODS_MAX: usize = 50;
const DEFAULT_COLOR: &str = "purple";

pub(crate) fn create(draft: &mut Draft, new: &NewUser) -> Result<UserId, Rejection> {
    check_new(draft, new)?;
    let id = UserId::from(check::next_object_id(draft)?);
    create_without_methods(draft, id, new);
    let method = ContactMethod {
        id: ContactMethodId::from(check::next_object_id(draft)?),
        channel: Channel::Email,
        label: DEFAULT_EMAIL_LABEL.into(),
        address: new.email.clone(),
        country_code: None,
        send_short_email: false,
        secret: None,
        health: ContactHealth::default(),
    };
    add_method_with_rules(draft, id, method)?;
    Ok(id)
}

pub(crate) fn check_new(draft: &Draft, new: &NewUser) -> Result<(), Rejection> {
    check::below_limit::<User>(draft)?;
    check_fields(draft, None, &new.as_change())
}

/// Creates a user without contact methods.
pub(crate) fn create_without_methods(draft: &mut Draft, id: UserId, new: &NewUser) {
    draft.emit(Fact::UserCreated(Box::new(User {
        id,
        key: new.key.clone(),
        name: new.name.clone(),
        email: new.email.clone(),
        role: new.role,
        time_zone: new.time_zone.clone(),
        job_title: new.job_title.clone(),
        description: new.description.clone(),
        color: new.color.clone().unwrap_or_else(|| DEFAULT_COLOR.into()),
        created_at: draft.now,
        contact_methods: Vec::new(),
        notification_rules: Vec::new(),
        preferences: Preferences::default(),
    })));
}

/// Adds a contact method, along with a zero-delay notification rule for each urgency.
pub(crate) fn add_method_with_rules(
    draft: &mut Draft,
    user: UserId,
    method: ContactMethod,
) -> Result<(), Rejection> {
    let contact_method = method.id;
    draft.emit(Fact::ContactMethodSet { user, method: Box::new(method) });
    for urgency in [Urgency::High, Urgency::Low] {
        let id = NotificationRuleId::from(check::next_object_id(draft)?);
        let rule =
            NotificationRule { id, on: Occasion::Page, urgency, delay: Duration::ZERO, contact_method };
        draft.emit(Fact::NotificationRuleSet { user, rule });
    }
    Ok(())
}

pub(crate) fn update(draft: &mut Draft, id: UserId, change: &UserChange) -> Result<CommandOutput, Rejection> {
    let old = check::find::<User>(draft, id)?;
    check_fields(draft, Some(id), change)?;
    let mut new = (*old).clone();
    let UserChange { name, email, role, time_zone, job_title, description, color } = change.clone();
    new.name = name.unwrap_or(new.name);
    new.email = email.unwrap_or(new.email);
    new.role = role.unwrap_or(new.role);
    new.time_zone = time_zone.unwrap_or(new.time_zone);
    new.job_title = job_title.unwrap_or(new.job_title);
    new.description = description.unwrap_or(new.description);
    new.color = color.unwrap_or(new.color);
    let is_email_changed = new.email.fingerprint != old.email.fingerprint;
    if new != *old {
        draft.emit(Fact::UserUpdated(Box::new(new.clone())));
    }
    if is_email_changed {
        // Revoke outstanding sign-in codes, because an invitation may have been sent to the old address by mistake.
        crate::decide::access::sign_in::change(draft, id, |sign_ins| sign_ins.codes.clear());
        move_default_email(draft, &old, &new)?;
    }
    Ok(CommandOutput::Changed)
}

/// Updates the contact method that was created with the account to match the user's new email address. Otherwise
/// pages would still go to a mistyped or former address.
fn move_default_email(draft: &mut Draft, old: &User, new: &User) -> Result<(), Rejection> {
    // The API labels this method `Default`, while the CLI and configuration files label it with its type.
    let is_default = |method: &&ContactMethod| {
        let has_default_label = [DEFAULT_EMAIL_LABEL, "email", "Email", "E-mail"].contains(&&*method.label);
        is_account_email(old, method) && has_default_label
    };
    let has_new_address = new.contact_methods.iter().any(|method| is_account_email(new, method));
    if let Some(method) = old.contact_methods.iter().find(is_default).filter(|_| !has_new_address) {
        let change =
            ContactMethodChange { address: Some(new.email.clone()), ..ContactMethodChange::default() };
        update_method(draft, new.id, method.id, &change)?;
    }
    Ok(())
}

fn check_fields(draft: &Draft, id: Option<UserId>, change: &UserChange) -> Result<(), Rejection> {
    let mut errors = Errors::default();
    if let Some(name) = &change.name {
        errors.required_text("name", name, NAME_MAX);
    }
    if let Some(email) = &change.email {
        let other = draft.state.users.with_unique_key(&email.fingerprint).filter(|user| Some(user.id) != id);
        errors.unless(other.is_none(), || "Email has already been taken".to_owned());
    }
    if let Some(zone) = &change.time_zone {
        check::time_zone(zone, &mut errors);
    }
    if let Some(Some(title)) = &change.job_title {
        errors.text("job_title", title, LABEL_MAX);
    }
    if let Some(Some(text)) = &change.description {
        errors.text("description", text, TEXT_MAX);
    }
    if let Some(color) = &change.color {
        errors.text("color", color, LABEL_MAX);
    }
    errors.into_invalid()
}

pub(crate) fn choose_last_resort(draft: &mut Draft, user: UserId) -> Result<CommandOutput, Rejection> {
    check::find::<User>(draft, user)?;
    if draft.state.last_resort() != Some(user) {
        draft.emit(Fact::LastResortChosen { user });
    }
    Ok(CommandOutput::Changed)
}

pub(crate) fn set_default_role(draft: &mut Draft, role: Option<Role>) -> Result<CommandOutput, Rejection> {
    if matches!(role, Some(Role::Owner | Role::Admin)) {
        return Err(check::invalid(
            "the default role cannot be owner or admin: choose a lower role, and promote admins individually",
        ));
    }
    if draft.state.chosen_user_role() != role {
        draft.emit(Fact::DefaultUserRoleSet { role });
    }
    Ok(CommandOutput::Changed)
}

/// Deletes a user and revokes their credentials.
pub(crate) fn delete(draft: &mut Draft, id: UserId) -> Result<CommandOutput, Rejection> {
    let user = check::find::<User>(draft, id)?;
    let mut errors = Errors::default();
    for policy in draft.state.policies.referrers(id) {
        errors.add(format!(
            "user `{}` cannot be removed because escalation policy `{}` pages them: change the policy first, or \
             use `pd user offboard`",
            user.name, policy.name
        ));
    }
    for schedule in
        draft.state.schedules.referrers(id).filter(|schedule| schedule.includes_user(id, draft.now))
    {
        errors.add(format!(
            "user `{}` cannot be removed because they are on schedule `{}`: remove them from its layers and \
             overrides first, or use `pd user offboard`",
            user.name, schedule.name
        ));
    }
    let assigned = draft.state.incidents.values().find(|incident| {
        incident.is_open() && incident.assignments.iter().any(|assignment| assignment.user == id)
    });
    if let Some(incident) = assigned {
        errors.add(format!(
            "user `{}` cannot be removed because incident #{} is assigned to them: reassign or resolve it first",
            user.name, incident.number
        ));
    }
    if draft.state.last_resort() == Some(id) {
        let name = &user.name;
        errors.add(format!(
            "user `{name}` cannot be removed because they are the last resort for all escalations: choose \
             someone else with `pd user last-resort USER`"
        ));
    }
    errors.into_in_use()?;
    crate::decide::incidents::lead::remove_everywhere(draft, id);
    crate::decide::incidents::responders::cancel_everywhere(draft, id);
    credentials::delete_user(draft, &user)?;
    Ok(CommandOutput::Changed)
}

pub(crate) fn create_method(
    draft: &mut Draft,
    user_id: UserId,
    new: &NewContactMethod,
) -> Result<CommandOutput, Rejection> {
    let user = check::find::<User>(draft, user_id)?;
    let id: ObjectId = check::next_object_id(draft)?;
    let method = ContactMethod {
        id: ContactMethodId::from(id),
        channel: new.channel,
        label: new.label.clone(),
        address: new.address.clone(),
        country_code: new.country_code,
        send_short_email: new.send_short_email,
        secret: new.secret.clone(),
        health: ContactHealth::initial(new.channel),
    };
    let mut errors = Errors::default();
    errors.unless(user.contact_methods.len() < METHODS_MAX, || {
        format!("a user can have at most {METHODS_MAX} contact methods: remove one first")
    });
    check_method(&user, &method, &mut errors);
    errors.into_invalid()?;
    draft.emit(Fact::ContactMethodSet { user: user_id, method: Box::new(without_unused_fields(method)) });
    Ok(CommandOutput::Object(id))
}

pub(crate) fn update_method(
    draft: &mut Draft,
    user_id: UserId,
    id: ContactMethodId,
    change: &ContactMethodChange,
) -> Result<CommandOutput, Rejection> {
    let user = check::find::<User>(draft, user_id)?;
    let old = user.contact_method(id).ok_or_else(|| check::not_found("contact method", id))?;
    let mut method = old.clone();
    let ContactMethodChange { label, address, country_code, send_short_email, secret } = change.clone();
    method.label = label.unwrap_or(method.label);
    if let Some(address) = address {
        if address.fingerprint != method.address.fingerprint {
            method.health = ContactHealth::initial(method.channel);
        }
        method.address = address;
    }
    method.country_code = country_code.unwrap_or(method.country_code);
    method.send_short_email = send_short_email.unwrap_or(method.send_short_email);
    method.secret = secret.unwrap_or(method.secret);
    let mut errors = Errors::default();
    check_method(&user, &method, &mut errors);
    errors.into_invalid()?;
    let mut method = without_unused_fields(method);
    // The same digits with a different country code are a different phone number.
    if method.country_code != old.country_code {
        method.health = ContactHealth::initial(method.channel);
    }
    if method != *old {
        draft.emit(Fact::ContactMethodSet { user: user_id, method: Box::new(method) });
    }
    Ok(CommandOutput::Changed)
}

fn check_method(user: &User, method: &ContactMethod, errors: &mut Errors) {
    errors.required_text("label", &method.label, LABEL_MAX);
    errors.unless(!method.is_oversized(), || "the address or secret is too long".to_owned());
    let same = |address: &Sealed| address.fingerprint == method.address.fingerprint;
    let is_duplicate = user
        .contact_methods
        .iter()
        .any(|other| other.id != method.id && other.channel == method.channel && same(&other.address));
    errors.unless(!is_duplicate, || "User Contact method must be unique".to_owned());
}

/// Clears the fields that do not apply to the method's channel. They may be set because clients send back whole
/// objects.
fn without_unused_fields(mut method: ContactMethod) -> ContactMethod {
    let extra = method.channel.spec().extra;
    method.country_code = method.country_code.filter(|_| extra == Some(ExtraField::CountryCode));
    method.send_short_email &= extra == Some(ExtraField::ShortEmail);
    method.secret = method.secret.filter(|_| extra == Some(ExtraField::Secret));
    method
}

pub(crate) fn delete_method(
    draft: &mut Draft,
    user_id: UserId,
    id: ContactMethodId,
) -> Result<CommandOutput, Rejection> {
    let user = check::find::<User>(draft, user_id)?;
    user.contact_method(id).ok_or_else(|| check::not_found("contact method", id))?;
    draft.emit(Fact::ContactMethodRemoved { user: user_id, id });
    Ok(CommandOutput::Changed)
}

impl NewUser {
    /// Returns all fields as a change, so that creating and updating a user share the same validation.
    fn as_change(&self) -> UserChange {
        UserChange {
            name: Some(self.name.clone()),
            email: Some(self.email.clone()),
            role: Some(self.role),
            time_zone: Some(self.time_zone.clone()),
            job_title: Some(self.job_title.clone()),
            description: Some(self.description.clone()),
            color: self.color.clone(),
        }
    }
}
