//! A user's notification rules. As in PagerDuty, rules for pages and rules for handoffs are listed separately.
//! Rules for status changes form a third list.

use std::time::Duration;

use pd_domain::command::{NotificationRuleFields, Operation};
use pd_domain::id::{NotificationRuleId, UserId};
use pd_domain::user::{NotificationRule, Occasion, Urgency, User};
use pd_wire::endpoint::Ids;
use pd_wire::endpoints;
use pd_wire::rest::envelope::Many;
use pd_wire::rest::envelope::{Named, One};
use pd_wire::rest::notification_rule as wire;
use pd_wire::rest::notification_rule::{HandoffType, NewStatus};
use pd_wire::rest::reference::ReferenceInput;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};
use crate::rest::fields::{id_in_path, id_of, minutes, urgency_of};
use crate::routes::Routes;
use crate::view::View;

pub(crate) fn routes() -> Routes {
    Routes::default()
        .add(endpoints::LIST_NOTIFICATION_RULES, list::<wire::NotificationRule>)
        .add(endpoints::CREATE_NOTIFICATION_RULE, create::<wire::NotificationRule>)
        .add(endpoints::GET_NOTIFICATION_RULE, get::<wire::NotificationRule>)
        .add(endpoints::UPDATE_NOTIFICATION_RULE, update::<wire::NotificationRule>)
        .add(endpoints::DELETE_NOTIFICATION_RULE, delete::<wire::NotificationRule>)
        .add(endpoints::LIST_HANDOFF_RULES, list::<wire::HandoffRule>)
        .add(endpoints::CREATE_HANDOFF_RULE, create::<wire::HandoffRule>)
        .add(endpoints::GET_HANDOFF_RULE, get::<wire::HandoffRule>)
        .add(endpoints::UPDATE_HANDOFF_RULE, update::<wire::HandoffRule>)
        .add(endpoints::DELETE_HANDOFF_RULE, delete::<wire::HandoffRule>)
        .add(endpoints::LIST_STATUS_RULES, list::<wire::StatusRule>)
        .add(endpoints::CREATE_STATUS_RULE, create::<wire::StatusRule>)
        .add(endpoints::GET_STATUS_RULE, get::<wire::StatusRule>)
        .add(endpoints::UPDATE_STATUS_RULE, update::<wire::StatusRule>)
        .add(endpoints::DELETE_STATUS_RULE, delete::<wire::StatusRule>)
}

/// The API representation of a notification rule. Each of the three rule lists has its own implementation.
trait RuleList: Named + Serialize + Send + Sized + 'static {
    type Update: Named + DeserializeOwned + Send + 'static;
    /// The occasion for a new rule that does not specify one.
    const DEFAULT_OCCASION: Occasion;

    /// Returns `None` if the rule belongs to another list.
    fn show(view: &View<'_>, user: &User, rule: &NotificationRule) -> Option<Self>;

    fn change(update: Self::Update) -> Result<Change, Error>;
}

/// An update to a rule. Omitted fields keep their current values.
struct Change {
    on: Option<Occasion>,
    urgency: Option<Urgency>,
    delay: Option<Duration>,
    contact_method: Option<ReferenceInput>,
}

impl RuleList for wire::NotificationRule {
    type Update = wire::NotificationRuleUpdate;
    const DEFAULT_OCCASION: Occasion = Occasion::Page;

    fn show(view: &View<'_>, user: &User, rule: &NotificationRule) -> Option<Self> {
        (rule.on == Occasion::Page).then(|| view.notification_rule(user, rule))
    }

    fn change(update: Self::Update) -> Result<Change, Error> {
        if let Some(kind) = update.kind.filter(|kind| !kind.starts_with("assignment_notification_rule")) {
            return Err(Error::invalid(format!(
                "notification_rule.type: expected `assignment_notification_rule`, got `{kind}`"
            )));
        }
        let urgency = update.urgency.map(urgency_of);
        let delay = update.start_delay_in_minutes.map(minutes);
        Ok(Change { on: None, urgency, delay, contact_method: update.contact_method })
    }
}

impl RuleList for wire::HandoffRule {
    type Update = wire::HandoffRuleUpdate;
    const DEFAULT_OCCASION: Occasion = Occasion::Handoff;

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
    const DEFAULT_OCCASION: Occasion = Occasion::Resolved;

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

async fn list<T: RuleList>(cx: RequestContext, id: String) -> ApiResult<Many<T>> {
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
        user.notification_rules.iter().filter(|rule| urgency.is_none_or(|urgency| urgency == rule.urgency));
    Ok(Many(rules.filter_map(|rule| T::show(&view, &user, rule)).collect()))
}

async fn get<T: RuleList>(cx: RequestContext, (id, rule_id): Ids) -> ApiResult<One<T>> {
    Ok(One(find::<T>(&cx, &id, &rule_id)?.shown))
}

async fn create<T: RuleList>(
    mut cx: RequestContext,
    id: String,
    One(new): One<T::Update>,
) -> ApiResult<One<T>> {
    let user = cx.object::<User>(&id)?.id;
    let rule = fields::<T>(new, None)?;
    let created = cx
        .submit_new(Operation::CreateNotificationRule { user, rule }, Some(&id), "notification rule")
        .await?;
    Ok(One(find::<T>(&cx, &id, created.as_str())?.shown))
}

async fn update<T: RuleList>(
    mut cx: RequestContext,
    (id, rule_id): Ids,
    One(update): One<T::Update>,
) -> ApiResult<One<T>> {
    let Found { user, rule: current, .. } = find::<T>(&cx, &id, &rule_id)?;
    let rule = fields::<T>(update, Some(&current))?;
    cx.submit(Operation::UpdateNotificationRule { user, id: current.id, rule }, Some(&rule_id)).await?;
    Ok(One(find::<T>(&cx, &id, &rule_id)?.shown))
}

async fn delete<T: RuleList>(mut cx: RequestContext, (id, rule_id): Ids) -> ApiResult<()> {
    let Found { user, rule, .. } = find::<T>(&cx, &id, &rule_id)?;
    cx.submit(Operation::DeleteNotificationRule { user, id: rule.id }, Some(&rule_id)).await?;
    Ok(())
}

struct Found<T> {
    user: UserId,
    rule: NotificationRule,
    shown: T,
}

fn find<T: RuleList>(cx: &RequestContext, user_id: &str, id: &str) -> Result<Found<T>, Error> {
    let user = cx.object::<User>(user_id)?;
    let view = cx.view()?;
    let key: NotificationRuleId = id_in_path("notification rule", id)?;
    let rule = user.notification_rules.iter().find(|rule| rule.id == key);
    let found = rule.and_then(|rule| {
        Some(Found { user: user.id, rule: rule.clone(), shown: T::show(&view, &user, rule)? })
    });
    found.ok_or_else(|| Error::unknown_id("notification rule", id))
}

fn fields<T: RuleList>(
    update: T::Update,
    current: Option<&NotificationRule>,
) -> Result<NotificationRuleFields, Error> {
    let change = T::change(update)?;
    let contact_method = match change.contact_method {
        Some(method) => id_of(&format!("{}.contact_method", T::ONE), &method)?,
        None => current
            .map(|rule| rule.contact_method)
            .ok_or_else(|| Error::invalid(format!("{}: missing field `contact_method`", T::ONE)))?,
    };
    Ok(NotificationRuleFields {
        on: change.on.or(current.map(|rule| rule.on)).unwrap_or(T::DEFAULT_OCCASION),
        urgency: change.urgency.or(current.map(|rule| rule.urgency)).unwrap_or(Urgency::High),
        delay: change.delay.or(current.map(|rule| rule.delay)).unwrap_or_default(),
        contact_method,
    })
}
