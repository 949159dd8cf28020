//! A user's notification rules. Pages, handoffs and status changes each have their own list.

use pd_base::access::Access::{Administer, Observe};

use super::OWN_ACCOUNT;
use crate::endpoint::{Endpoint, Id, Ids, extension, standard};
use crate::param::*;
use crate::rest::envelope::{Many, One};
use crate::rest::notification_rule::{
    HandoffRule, HandoffRuleUpdate, NotificationRule, NotificationRuleUpdate, StatusRule, StatusRuleUpdate,
};

pub static LIST_NOTIFICATION_RULES: Endpoint<Id, (), Many<NotificationRule>> =
    standard("GET /users/{id}/notification_rules", Observe, "List notification rules")
        .query(&[URGENCY, INCLUDE]);
pub static CREATE_NOTIFICATION_RULE: Endpoint<Id, One<NotificationRuleUpdate>, One<NotificationRule>> =
    standard("POST /users/{id}/notification_rules", Administer, "Create a notification rule")
        .status(201)
        .or_self(OWN_ACCOUNT);
pub static GET_NOTIFICATION_RULE: Endpoint<Ids, (), One<NotificationRule>> =
    standard("GET /users/{id}/notification_rules/{rule_id}", Observe, "Get a notification rule")
        .query(&[INCLUDE]);
pub static UPDATE_NOTIFICATION_RULE: Endpoint<Ids, One<NotificationRuleUpdate>, One<NotificationRule>> =
    standard("PUT /users/{id}/notification_rules/{rule_id}", Administer, "Update a notification rule")
        .or_self(OWN_ACCOUNT);
pub static DELETE_NOTIFICATION_RULE: Endpoint<Ids, (), ()> =
    standard("DELETE /users/{id}/notification_rules/{rule_id}", Administer, "Delete a notification rule")
        .or_self(OWN_ACCOUNT);

pub static LIST_HANDOFF_RULES: Endpoint<Id, (), Many<HandoffRule>> =
    standard("GET /users/{id}/oncall_handoff_notification_rules", Observe, "List handoff rules")
        .query(&[URGENCY]);
pub static CREATE_HANDOFF_RULE: Endpoint<Id, One<HandoffRuleUpdate>, One<HandoffRule>> =
    standard("POST /users/{id}/oncall_handoff_notification_rules", Administer, "Create a handoff rule")
        .status(201)
        .or_self(OWN_ACCOUNT);
pub static GET_HANDOFF_RULE: Endpoint<Ids, (), One<HandoffRule>> =
    standard("GET /users/{id}/oncall_handoff_notification_rules/{rule_id}", Observe, "Get a handoff rule");
pub static UPDATE_HANDOFF_RULE: Endpoint<Ids, One<HandoffRuleUpdate>, One<HandoffRule>> = standard(
    "PUT /users/{id}/oncall_handoff_notification_rules/{rule_id}",
    Administer,
    "Update a handoff rule",
)
.or_self(OWN_ACCOUNT);
pub static DELETE_HANDOFF_RULE: Endpoint<Ids, (), ()> = standard(
    "DELETE /users/{id}/oncall_handoff_notification_rules/{rule_id}",
    Administer,
    "Delete a handoff rule",
)
.or_self(OWN_ACCOUNT);

pub static LIST_STATUS_RULES: Endpoint<Id, (), Many<StatusRule>> =
    extension("GET /users/{id}/status_change_notification_rules", Observe, "List status rules")
        .query(&[URGENCY]);
pub static CREATE_STATUS_RULE: Endpoint<Id, One<StatusRuleUpdate>, One<StatusRule>> =
    extension("POST /users/{id}/status_change_notification_rules", Administer, "Create a status rule")
        .status(201)
        .or_self(OWN_ACCOUNT);
pub static GET_STATUS_RULE: Endpoint<Ids, (), One<StatusRule>> =
    extension("GET /users/{id}/status_change_notification_rules/{rule_id}", Observe, "Get a status rule");
pub static UPDATE_STATUS_RULE: Endpoint<Ids, One<StatusRuleUpdate>, One<StatusRule>> = extension(
    "PUT /users/{id}/status_change_notification_rules/{rule_id}",
    Administer,
    "Update a status rule",
)
.or_self(OWN_ACCOUNT);
pub static DELETE_STATUS_RULE: Endpoint<Ids, (), ()> = extension(
    "DELETE /users/{id}/status_change_notification_rules/{rule_id}",
    Administer,
    "Delete a status rule",
)
.or_self(OWN_ACCOUNT);
