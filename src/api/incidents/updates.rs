//! `/incidents/{id}/status_updates`, and their subscribers.

use pd_domain::command::{CommandOutput, Operation};
use pd_domain::id::UserId;
use pd_wire::rest::envelope::Many;
use pd_wire::rest::envelope::One;
use pd_wire::rest::envelope::Paged;
use pd_wire::rest::status_update::StatusUpdate;
use pd_wire::rest::status_update::{StatusUpdateCreate, Subscriber, Subscribers, Subscription, Unsubscribed};

use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};

/// A `pd` extension that lists an incident's status updates, newest first.
pub(super) async fn list(cx: RequestContext, id: String) -> ApiResult<Many<StatusUpdate>> {
    let found = cx.find(&id).await?;
    let view = cx.view_of(found.closed())?;
    let entries = found.incident().log_entries().rev();
    Ok(Many(
        entries.filter_map(|(index, entry)| view.status_update(found.incident(), index, entry)).collect(),
    ))
}

/// Adds a status update. Responds with 200, as PagerDuty does.
pub(super) async fn create(
    mut cx: RequestContext,
    id: String,
    new: StatusUpdateCreate,
) -> ApiResult<One<StatusUpdate>> {
    let incident = cx.find(&id).await?.incident().number;
    let subject = new.subject.unwrap_or_default().into();
    let operation = Operation::UpdateStatus { incident, subject, message: new.message.into() };
    let CommandOutput::Entry(number, index) = cx.amend(incident, operation, &incident.to_string()).await?
    else {
        return Err(Error::internal("adding a status update returned an unexpected result"));
    };
    let found = cx.find_number(number).await?.ok_or_else(|| Error::unknown_id("incident", &id))?;
    let entry = found.incident().log_entry(index);
    let view = cx.view_of(found.closed())?;
    let update = entry.and_then(|entry| view.status_update(found.incident(), index, entry));
    Ok(One(update.ok_or_else(|| Error::internal("status update not found after it was added"))?))
}

pub(super) async fn subscribers(cx: RequestContext, id: String) -> ApiResult<Paged<Subscriber>> {
    let found = cx.find(&id).await?;
    let view = cx.view_of(found.closed())?;
    let subscribers = found.incident().subscribers.iter().map(|user| Subscriber {
        subscriber_id: user.to_string(),
        subscriber_type: "user".to_owned(),
        summary: Some(view.name(*user).into_owned()),
    });
    let (subscribers, page) = cx.query.page()?.take_page(subscribers);
    Ok(Paged::new(subscribers, page))
}

pub(super) async fn subscribe(
    mut cx: RequestContext,
    id: String,
    request: Subscribers,
) -> ApiResult<Many<Subscription>> {
    let incident = cx.find(&id).await?.incident().number;
    let add = users(&request)?;
    check_subscribers(&cx, &add)?;
    let operation = Operation::ChangeSubscribers { incident, add, remove: Vec::new() };
    cx.amend(incident, operation, &incident.to_string()).await?;
    let subscribable_id = cx.view()?.incident_id(incident);
    let subscription = |subscriber: &Subscriber| Subscription {
        subscriber_id: subscriber.subscriber_id.clone(),
        subscriber_type: "user".to_owned(),
        subscribable_id: subscribable_id.clone(),
        subscribable_type: "incident".to_owned(),
        result: "success".to_owned(),
    };
    Ok(Many(request.subscribers.iter().map(subscription).collect()))
}

pub(super) async fn unsubscribe(
    mut cx: RequestContext,
    id: String,
    request: Subscribers,
) -> ApiResult<Unsubscribed> {
    let incident = cx.find(&id).await?.incident().clone();
    let remove = users(&request)?;
    check_subscribers(&cx, &remove)?;
    let known = remove.iter().filter(|user| incident.subscribers.contains(user)).count();
    let unknown = remove.len() - known;
    let operation = Operation::ChangeSubscribers { incident: incident.number, add: Vec::new(), remove };
    cx.amend(incident.number, operation, &incident.number.to_string()).await?;
    let result = Unsubscribed { deleted_count: known, unauthorized_count: 0, non_existent_count: unknown };
    Ok(result)
}

fn users(request: &Subscribers) -> Result<Vec<UserId>, Error> {
    if request.subscribers.is_empty() {
        return Err(Error::invalid("subscribers: expected at least one"));
    }
    super::check_count("subscribers", &request.subscribers)?;
    let user = |(index, subscriber): (usize, &Subscriber)| {
        let path = format!("subscribers[{index}]");
        if subscriber.subscriber_type != "user" {
            let kind = &subscriber.subscriber_type;
            return Err(Error::invalid(format!("{path}.subscriber_type: expected `user`, got `{kind}`")));
        }
        let id = subscriber.subscriber_id.parse();
        id.map_err(|error| Error::invalid(format!("{path}.subscriber_id: {error}")))
    };
    request.subscribers.iter().enumerate().map(user).collect()
}

/// Only responders may change other users' subscriptions.
fn check_subscribers(cx: &RequestContext, users: &[UserId]) -> Result<(), Error> {
    if cx.may_respond() {
        return Ok(());
    }
    users.iter().try_for_each(|user| cx.require_permission_for(Some(*user)))
}
