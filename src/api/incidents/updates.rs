//! `/incidents/{id}/status_updates`, and their subscribers.

use axum::extract::Path;
use http::StatusCode;
use pd_domain::command::{CommandOutput, Operation};
use pd_domain::id::UserId;
use pd_wire::rest::status_update::{StatusUpdateCreate, Subscriber, Subscribers, Subscription, Unsubscribed};

use crate::rest::body::Body;
use crate::rest::context::RequestContext;
use crate::rest::error::{Error, Reply};
use crate::rest::reply;

/// An addition of `pd`. Newest first.
pub(super) async fn list(cx: RequestContext, Path(id): Path<String>) -> Reply {
    let found = cx.find(&id).await?;
    let view = cx.view_of(found.closed())?;
    let entries = found.incident().log_entries().rev();
    reply::many(
        entries.filter_map(|(index, entry)| view.status_update(found.incident(), index, entry)).collect(),
    )
}

/// Answers 200, as PagerDuty does.
pub(super) async fn create(
    mut cx: RequestContext,
    Path(id): Path<String>,
    Body(new): Body<StatusUpdateCreate>,
) -> Reply {
    let incident = cx.find_changeable(&id).await?.number;
    let subject = new.subject.unwrap_or_default().into();
    let ask = Operation::UpdateStatus { incident, subject, message: new.message.into() };
    let CommandOutput::Entry(number, index) = cx.submit(ask, Some(&incident.to_string())).await? else {
        return Err(Error::internal("writing a status update returned an unexpected result"));
    };
    let found = cx.find_number(number).await?.ok_or_else(|| Error::unknown_id("incident", &id))?;
    let entry = found.incident().log_entry(index);
    let view = cx.view_of(found.closed())?;
    let update = entry.and_then(|entry| view.status_update(found.incident(), index, entry));
    reply::one(update.ok_or_else(|| Error::internal("the status update that was written is not there"))?)
}

pub(super) async fn subscribers(cx: RequestContext, Path(id): Path<String>) -> Reply {
    let found = cx.find(&id).await?;
    let view = cx.view_of(found.closed())?;
    let subscribers = found.incident().subscribers.iter().map(|user| Subscriber {
        subscriber_id: user.to_string(),
        subscriber_type: "user".to_owned(),
        summary: Some(view.name(*user).into_owned()),
    });
    let (subscribers, page) = cx.query.page()?.take_page(subscribers);
    reply::paged(subscribers, page)
}

pub(super) async fn subscribe(
    mut cx: RequestContext,
    Path(id): Path<String>,
    Body(asked): Body<Subscribers>,
) -> Reply {
    let incident = cx.find_changeable(&id).await?.number;
    let add = users(&asked)?;
    add.iter().try_for_each(|user| cx.require_permission_for(Some(*user)))?;
    let ask = Operation::ChangeSubscribers { incident, add, remove: Vec::new() };
    cx.submit(ask, Some(&incident.to_string())).await?;
    let subscribable_id = cx.view()?.incident_id(incident);
    let subscription = |subscriber: &Subscriber| Subscription {
        subscriber_id: subscriber.subscriber_id.clone(),
        subscriber_type: "user".to_owned(),
        subscribable_id: subscribable_id.clone(),
        subscribable_type: "incident".to_owned(),
        result: "success".to_owned(),
    };
    reply::many(asked.subscribers.iter().map(subscription).collect())
}

pub(super) async fn unsubscribe(
    mut cx: RequestContext,
    Path(id): Path<String>,
    Body(asked): Body<Subscribers>,
) -> Reply {
    let incident = cx.find_changeable(&id).await?;
    let remove = users(&asked)?;
    remove.iter().try_for_each(|user| cx.require_permission_for(Some(*user)))?;
    let known = remove.iter().filter(|user| incident.subscribers.contains(user)).count();
    let unknown = remove.len() - known;
    let ask = Operation::ChangeSubscribers { incident: incident.number, add: Vec::new(), remove };
    cx.submit(ask, Some(&incident.number.to_string())).await?;
    let came = Unsubscribed { deleted_count: known, unauthorized_count: 0, non_existent_count: unknown };
    Ok(reply::json(StatusCode::OK, &came))
}

fn users(asked: &Subscribers) -> Result<Vec<UserId>, Error> {
    if asked.subscribers.is_empty() {
        return Err(Error::invalid("subscribers: expected at least one"));
    }
    let user = |(index, subscriber): (usize, &Subscriber)| {
        let path = format!("subscribers[{index}]");
        if subscriber.subscriber_type != "user" {
            let kind = &subscriber.subscriber_type;
            return Err(Error::invalid(format!("{path}.subscriber_type: `{kind}` is not user")));
        }
        let id = subscriber.subscriber_id.parse();
        id.map_err(|error| Error::invalid(format!("{path}.subscriber_id: {error}")))
    };
    asked.subscribers.iter().enumerate().map(user).collect()
}
