//! A user's notification rules. As in PagerDuty, those for pages and those for handoffs have lists of their own; so have
//! those for changes of status.

use std::time::Duration;

use axum::extract::Path;
use pd_domain::access::Access::{Administer, Observe};
use pd_domain::command::{NotificationRuleFields, Operation};
use pd_domain::id::{NotificationRuleId, UserId};
use pd_domain::user::{NotificationRule, Occasion, Urgency, User};
use pd_wire::rest::envelope::{Named, One};
use pd_wire::rest::notification_rule as wire;
use pd_wire::rest::notification_rule::{HandoffType, NewStatus};
use pd_wire::rest::reference::ReferenceInput;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::rest::body::Body;
use crate::rest::context::RequestContext;
use crate::rest::error::{Error, Reply};
use crate::rest::fields::{id_in_path, id_of, minutes, urgency_of};
use crate::rest::reply;
use crate::routes::{Routes, SelfService};
use crate::view::View;

pub(crate) fn routes() -> Routes {
    routes_of::<wire::NotificationRule>(
        "/users/{id}/notification_rules",
        "/users/{id}/notification_rules/{rule_id}",
    )
    .merge(routes_of::<wire::HandoffRule>(
        "/users/{id}/oncall_handoff_notification_rules",
        "/users/{id}/oncall_handoff_notification_rules/{rule_id}",
    ))
    .merge(routes_of::<wire::StatusRule>(
        "/users/{id}/status_change_notification_rules",
        "/users/{id}/status_change_notification_rules/{rule_id}",
    ))
}

fn routes_of<T: RuleList>(all: &'static str, one: &'static str) -> Routes {
    let own = SelfService::OwnPath("one's own");
    Routes::default()
        .get(all, Observe, list::<T>)
        .post(all, Administer, create::<T>)
        .or_self(own)
        .get(one, Observe, get::<T>)
        .put(one, Administer, update::<T>)
        .or_self(own)
        .delete(one, Administer, delete::<T>)
        .or_self(own)
}

/// A rule as one of the lists shows it.
trait RuleList: Named + Serialize + Send + Sized + 'static {
    type Update: Named + DeserializeOwned + Send + 'static;
    /// Of a new rule that names none.
    const OCCASION: Occasion;

    /// `None`: the rule is in another list.
    fn show(view: &View<'_>, user: &User, rule: &NotificationRule) -> Option<Self>;

    fn change(update: Self::Update) -> Result<Change, Error>;
}

/// Fields that are not given keep their present value.
struct Change {
    on: Option<Occasion>,
    urgency: Option<Urgency>,
    delay: Option<Duration>,
    contact_method: Option<ReferenceInput>,
}

impl RuleList for wire::NotificationRule {
    type Update = wire::NotificationRuleUpdate;
    const OCCASION: Occasion = Occasion::Page;

    fn show(view: &View<'_>, user: &User, rule: &NotificationRule) -> Option<Self> {
        (rule.on == Occasion::Page).then(|| view.notification_rule(user, rule))
    }

    fn change(update: Self::Update) -> Result<Change, Error> {
        if let Some(kind) = update.kind.filter(|kind| !kind.starts_with("assignment_notification_rule")) {
            return Err(Error::invalid(format!(
                "notification_rule.type: `{kind}` is not assignment_notification_rule"
            )));
        }
        let (urgency, delay) = (update.urgency.map(urgency_of), update.start_delay_in_minutes.map(minutes));
        Ok(Change { on: None, urgency, delay, contact_method: update.contact_method })
    }
}

impl RuleList for wire::HandoffRule {
    type Update = wire::HandoffRuleUpdate;
    const OCCASION: Occasion = Occasion::Handoff;

    fn show(view: &View<'_>, user: &User, rule: &NotificationRule) -> Option<Self> {
        view.handoff_rule(user, rule)
    }

    fn change(update: Self::Update) -> Result<Change, Error> {
        let on = update.handoff_type.map(|kind| match kind {
            HandoffType::Both => Occasion::Handoff,
            HandoffType::Oncall => Occasion::ShiftStart,
            HandoffType::Offcall => Occasion::ShiftEnd,
        });
        let delay = update.notify_advance_in_minutes.map(minutes);
        Ok(Change { on, urgency: None, delay, contact_method: update.contact_method })
    }
}

impl RuleList for wire::StatusRule {
    type Update = wire::StatusRuleUpdate;
    const OCCASION: Occasion = Occasion::Resolved;

    fn show(view: &View<'_>, user: &User, rule: &NotificationRule) -> Option<Self> {
        view.status_rule(user, rule)
    }

    fn change(update: Self::Update) -> Result<Change, Error> {
        let on = update.status.map(|status| match status {
            NewStatus::Acknowledged => Occasion::Acknowledged,
            NewStatus::Resolved => Occasion::Resolved,
        });
        Ok(Change {
            on,
            urgency: update.urgency.map(urgency_of),
            delay: None,
            contact_method: update.contact_method,
        })
    }
}

async fn list<T: RuleList>(cx: RequestContext, Path(id): Path<String>) -> Reply {
    let user = cx.object::<User>(&id)?;
    let urgency = match cx.query.get("urgency") {
        None | Some("all") => None,
        Some("high") => Some(Urgency::High),
        Some("low") => Some(Urgency::Low),
        Some(other) => {
            return Err(Error::invalid(format!("urgency: `{other}` is not one of high, low, all")));
        }
    };
    let view = cx.view()?;
    let rules =
        user.notification_rules.iter().filter(|it| urgency.is_none_or(|urgency| urgency == it.urgency));
    reply::many(rules.filter_map(|rule| T::show(&view, &user, rule)).collect())
}

async fn get<T: RuleList>(cx: RequestContext, Path((id, rule_id)): Path<(String, String)>) -> Reply {
    reply::one(find::<T>(&cx, &id, &rule_id)?.shown)
}

async fn create<T: RuleList>(
    mut cx: RequestContext,
    Path(id): Path<String>,
    Body(One(new)): Body<One<T::Update>>,
) -> Reply {
    let user = cx.object::<User>(&id)?.id;
    let rule = fields::<T>(new, None)?;
    let made = cx
        .submit_new(Operation::CreateNotificationRule { user, rule }, Some(&id), "notification rule")
        .await?;
    reply::created(find::<T>(&cx, &id, made.as_str())?.shown)
}

async fn update<T: RuleList>(
    mut cx: RequestContext,
    Path((id, rule_id)): Path<(String, String)>,
    Body(One(update)): Body<One<T::Update>>,
) -> Reply {
    let Found { user, rule: present, .. } = find::<T>(&cx, &id, &rule_id)?;
    let rule = fields::<T>(update, Some(&present))?;
    cx.submit(Operation::UpdateNotificationRule { user, id: present.id, rule }, Some(&rule_id)).await?;
    reply::one(find::<T>(&cx, &id, &rule_id)?.shown)
}

async fn delete<T: RuleList>(mut cx: RequestContext, Path((id, rule_id)): Path<(String, String)>) -> Reply {
    let Found { user, rule, .. } = find::<T>(&cx, &id, &rule_id)?;
    cx.submit(Operation::DeleteNotificationRule { user, id: rule.id }, Some(&rule_id)).await?;
    reply::no_content()
}

struct Found<T> {
    user: UserId,
    rule: NotificationRule,
    shown: T,
}

fn find<T: RuleList>(cx: &RequestContext, user_id: &str, id: &str) -> Result<Found<T>, Error> {
    let (user, view) = (cx.object::<User>(user_id)?, cx.view()?);
    let key: NotificationRuleId = id_in_path("notification rule", id)?;
    let rule = user.notification_rules.iter().find(|rule| rule.id == key);
    let found = rule.and_then(|rule| {
        Some(Found { user: user.id, rule: rule.clone(), shown: T::show(&view, &user, rule)? })
    });
    found.ok_or_else(|| Error::unknown_id("notification rule", id))
}

fn fields<T: RuleList>(
    update: T::Update,
    present: Option<&NotificationRule>,
) -> Result<NotificationRuleFields, Error> {
    let change = T::change(update)?;
    let contact_method = match change.contact_method {
        Some(method) => id_of(&format!("{}.contact_method", T::ONE), &method)?,
        None => present
            .map(|rule| rule.contact_method)
            .ok_or_else(|| Error::invalid(format!("{}: missing field `contact_method`", T::ONE)))?,
    };
    Ok(NotificationRuleFields {
        on: change.on.or(present.map(|rule| rule.on)).unwrap_or(T::OCCASION),
        urgency: change.urgency.or(present.map(|rule| rule.urgency)).unwrap_or(Urgency::High),
        delay: change.delay.or(present.map(|rule| rule.delay)).unwrap_or_default(),
        contact_method,
    })
}
