//! Changes to users, their contact methods and their notification rules.

use super::config::{self, insert, upsert};
use crate::id::{ContactMethodId, NotificationRuleId, UserId};
use crate::state::State;
use crate::user::{ContactMethod, NotificationRule, User};

pub(super) fn create(state: &mut State, user: &User) {
    let contact_methods = Vec::new();
    let notification_rules = Vec::new();
    insert(state, User { contact_methods, notification_rules, ..user.clone() });
}

pub(super) fn update(state: &mut State, new: &User) {
    state.users.change(&new.id, |user| {
        let contact_methods = std::mem::take(&mut user.contact_methods);
        let notification_rules = std::mem::take(&mut user.notification_rules);
        *user = User { contact_methods, notification_rules, ..new.clone() };
    });
}

pub(super) fn delete(state: &mut State, id: UserId) {
    state.users.remove(&id);
    state.last_actions.remove(&id);
    state.conversations.remove_user(id);
    state.weekly_reports.remove(&id);
    state.sign_ins.remove(&id);
    config::remove_from_teams(state, id.object_id());
    config::remove_from_tags(state, id.object_id());
}

pub(super) fn set_contact_method(state: &mut State, user: UserId, method: &ContactMethod) {
    let set = |user: &mut User| upsert(&mut user.contact_methods, method, |existing| existing.id);
    state.objects_total += state.users.change(&user, set).unwrap_or_default();
}

pub(super) fn remove_contact_method(state: &mut State, user: UserId, id: ContactMethodId) {
    state.users.change(&user, |user| {
        user.contact_methods.retain(|method| method.id != id);
        user.notification_rules.retain(|rule| rule.contact_method != id);
    });
}

pub(super) fn set_notification_rule(state: &mut State, user: UserId, rule: &NotificationRule) {
    let set = |user: &mut User| upsert(&mut user.notification_rules, rule, |existing| existing.id);
    state.objects_total += state.users.change(&user, set).unwrap_or_default();
}

pub(super) fn remove_notification_rule(state: &mut State, user: UserId, id: NotificationRuleId) {
    state.users.change(&user, |user| user.notification_rules.retain(|rule| rule.id != id));
}
