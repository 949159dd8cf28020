//! The API representation of users, contact methods and notification rules.

use pd_base::time::Timestamp;
use pd_domain::id::UserId;
use pd_domain::object::sealed::Sealed;
use pd_domain::query::access::destinations::needs_verification;
use pd_domain::user::channel::ExtraField;
use pd_domain::user::{Channel, ContactHealth, ContactMethod, NotificationRule, Occasion, Role, User};
use pd_wire::rest::reference::{Linked, Reference};
use pd_wire::rest::{contact_method as wire_contact, notification_rule as wire_rule, user as wire};

use super::View;

/// Channels that are always reported as enabled, regardless of configuration, for compatibility with clients from
/// earlier releases.
const ALWAYS_ENABLED: [Channel; 3] = [Channel::Email, Channel::Webhook, Channel::Console];

pub(crate) fn health(health: &ContactHealth, is_canary: bool) -> wire_contact::ContactHealth {
    let result = match (&health.failure, health.sent_at) {
        (Some(_), _) if health.is_unconfirmed => Some("unconfirmed"),
        (Some(_), _) => Some("failed"),
        (None, Some(_)) => Some("sent"),
        (None, None) => None,
    };
    wire_contact::ContactHealth {
        unverified: health.unverified && !is_canary,
        sign_in_blocked: false,
        blocked_reason: None,
        address_warning: None,
        last_result: result.map(str::to_owned),
        last_failure: health.failure.as_deref().map(str::to_owned),
        last_sent_at: health.sent_at.map(Timestamp::to_iso_millis),
        opted_out_at: health.opted_out_at().map(Timestamp::to_iso_millis),
        last_failed_at: health.failed_at.map(Timestamp::to_iso_millis),
        test_answered_at: health.test_answered_at.map(Timestamp::to_iso_millis),
    }
}

pub(crate) fn role(role: Role) -> wire::Role {
    match role {
        Role::Owner => wire::Role::Owner,
        Role::Admin => wire::Role::Admin,
        Role::User => wire::Role::User,
        Role::LimitedUser => wire::Role::LimitedUser,
        Role::Observer => wire::Role::Observer,
        Role::ReadOnlyUser => wire::Role::ReadOnlyUser,
        Role::ReadOnlyLimitedUser => wire::Role::ReadOnlyLimitedUser,
        Role::RestrictedAccess => wire::Role::RestrictedAccess,
    }
}

impl View<'_> {
    /// Decrypts a user's contact data. If that fails, returns the error text in parentheses.
    pub(crate) fn open(&self, user: &User, sealed: &Sealed) -> String {
        self.keyring.open(&user.key, sealed).unwrap_or_else(|error| {
            // Do not fail the request: the rest of the response is still useful, and the error text shows what went
            // wrong.
            tracing::error!(user = %user.id, %error, "failed to decrypt contact data");
            format!("({error})")
        })
    }

    /// Returns the full user if `include[]` contains one of `includes`, and a reference otherwise.
    pub(crate) fn user_link(&self, id: UserId, includes: &[&str]) -> Linked<wire::User> {
        self.linked(id, includes, |user| self.user(user))
    }

    pub(crate) fn user(&self, user: &User) -> wire::User {
        let rules = || user.notification_rules.iter();
        let included = || rules().filter(|_| self.query.includes("notification_rules"));
        wire::User {
            head: self.head(user),
            name: user.name.to_string(),
            email: self.open(user, &user.email),
            role: role(user.role).into(),
            time_zone: user.time_zone.to_string(),
            color: Some(user.color.to_string()),
            job_title: user.job_title.as_deref().map(str::to_owned),
            description: user.description.as_deref().map(str::to_owned),
            avatar_url: None,
            created_at: Some(user.created_at.to_iso()),
            billed: true,
            invitation_sent: false,
            teams: self.teams_of(user.id),
            contact_methods: user
                .contact_methods
                .iter()
                .map(|method| self.contact_link(user, method))
                .collect(),
            notification_rules: rules()
                .filter(|rule| rule.on == Occasion::Page)
                .map(|rule| self.rule_link(user, rule))
                .collect(),
            oncall_handoff_notification_rules: included()
                .filter_map(|rule| self.handoff_rule(user, rule))
                .collect(),
            status_change_notification_rules: included()
                .filter_map(|rule| self.status_rule(user, rule))
                .collect(),
            coordinated_incidents: Vec::new(),
        }
    }

    fn contact_link(&self, user: &User, method: &ContactMethod) -> Linked<wire_contact::ContactMethod> {
        if self.query.includes("contact_methods") {
            return Linked::Object(Box::new(self.contact_method(user, method)));
        }
        let head = self.contact_head(user, method);
        Linked::Reference(Reference { kind: format!("{}_reference", head.kind), ..head })
    }

    fn rule_link(&self, user: &User, rule: &NotificationRule) -> Linked<wire_rule::NotificationRule> {
        if self.query.includes("notification_rules") {
            return Linked::Object(Box::new(self.notification_rule(user, rule)));
        }
        let head = self.rule_head(user, rule);
        Linked::Reference(Reference { kind: format!("{}_reference", head.kind), ..head })
    }

    fn contact_head(&self, user: &User, method: &ContactMethod) -> Reference {
        let collection = format!("users/{}/contact_methods", user.id);
        let kind = method.channel.spec().contact_type;
        let head = self.nested_head(kind, &collection, method.id, Some(&method.label));
        Reference { html_url: None, ..head }
    }

    pub(crate) fn contact_method(&self, user: &User, method: &ContactMethod) -> wire_contact::ContactMethod {
        let address = self.open(user, &method.address);
        let is_canary = method.channel.spec().canary == Some(&*address);
        wire_contact::ContactMethod {
            head: self.contact_head(user, method),
            label: method.label.to_string(),
            health: wire_contact::ContactHealth {
                sign_in_blocked: !method.health.unverified && needs_verification(self.state, user, method),
                blocked_reason: self
                    .address_rules
                    .blocked_reason(method.channel, &address)
                    .filter(|_| !is_canary),
                address_warning: self
                    .address_rules
                    .address_warning(method.channel, &address)
                    .map(str::to_owned),
                ..health(&method.health, is_canary)
            },
            address: self.viewer.address(user, method, address),
            blacklisted: false,
            enabled: Some(
                ALWAYS_ENABLED.contains(&method.channel) || self.channels.contains(&method.channel),
            ),
            country_code: method.country_code,
            send_short_email: (method.channel.spec().extra == Some(ExtraField::ShortEmail))
                .then_some(method.send_short_email),
        }
    }

    fn rule_head(&self, user: &User, rule: &NotificationRule) -> Reference {
        let collection = format!("users/{}/notification_rules", user.id);
        let label = user.contact_method(rule.contact_method).map_or("", |method| &method.label);
        let summary = format!("{} minutes: {label}", minutes(rule));
        let head = self.nested_head("assignment_notification_rule", &collection, rule.id, Some(&summary));
        Reference { html_url: None, ..head }
    }

    /// Returns a rule's contact method. The method's `type` has no `_reference` suffix, because Terraform expects
    /// the same value that it sent in its request.
    fn rule_method(&self, user: &User, rule: &NotificationRule) -> Linked<wire_contact::ContactMethod> {
        match user.contact_method(rule.contact_method) {
            Some(method) if self.query.includes("contact_methods") => {
                Linked::Object(Box::new(self.contact_method(user, method)))
            }
            Some(method) => Linked::Reference(self.contact_head(user, method)),
            None => Linked::Reference(Reference {
                id: rule.contact_method.to_string(),
                kind: "contact_method".to_owned(),
                ..Reference::default()
            }),
        }
    }

    pub(crate) fn notification_rule(
        &self,
        user: &User,
        rule: &NotificationRule,
    ) -> wire_rule::NotificationRule {
        wire_rule::NotificationRule {
            head: self.rule_head(user, rule),
            start_delay_in_minutes: minutes(rule),
            urgency: super::urgency(rule.urgency).into(),
            contact_method: self.rule_method(user, rule),
        }
    }

    /// Converts a notification rule to a handoff rule, or returns `None` if it is another kind of rule.
    pub(crate) fn handoff_rule(
        &self,
        user: &User,
        rule: &NotificationRule,
    ) -> Option<wire_rule::HandoffRule> {
        Some(wire_rule::HandoffRule {
            handoff_type: match rule.on {
                Occasion::ShiftStart => wire_rule::HandoffType::Oncall.into(),
                Occasion::ShiftEnd => wire_rule::HandoffType::Offcall.into(),
                Occasion::Handoff => wire_rule::HandoffType::Both.into(),
                Occasion::Page | Occasion::Acknowledged | Occasion::Resolved => return None,
            },
            id: rule.id.to_string(),
            notify_advance_in_minutes: minutes(rule),
            contact_method: self.rule_method(user, rule),
        })
    }

    /// Converts a notification rule to a status change rule, or returns `None` if it is another kind of rule.
    pub(crate) fn status_rule(&self, user: &User, rule: &NotificationRule) -> Option<wire_rule::StatusRule> {
        Some(wire_rule::StatusRule {
            status: match rule.on {
                Occasion::Acknowledged => wire_rule::NewStatus::Acknowledged.into(),
                Occasion::Resolved => wire_rule::NewStatus::Resolved.into(),
                Occasion::Page | Occasion::ShiftStart | Occasion::ShiftEnd | Occasion::Handoff => {
                    return None;
                }
            },
            id: rule.id.to_string(),
            urgency: super::urgency(rule.urgency).into(),
            contact_method: self.rule_method(user, rule),
        })
    }
}

fn minutes(rule: &NotificationRule) -> u64 {
    rule.delay.as_secs().div_ceil(60)
}

pub(crate) fn role_of(role: wire::Role) -> Role {
    match role {
        wire::Role::Owner => Role::Owner,
        wire::Role::Admin => Role::Admin,
        wire::Role::User => Role::User,
        wire::Role::LimitedUser => Role::LimitedUser,
        wire::Role::Observer => Role::Observer,
        wire::Role::ReadOnlyUser => Role::ReadOnlyUser,
        wire::Role::ReadOnlyLimitedUser => Role::ReadOnlyLimitedUser,
        wire::Role::RestrictedAccess => Role::RestrictedAccess,
    }
}
