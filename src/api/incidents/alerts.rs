//! `/incidents/{id}/alerts`

use pd_domain::command::Operation;
use pd_domain::id::LongId;
use pd_domain::incident::{Alert, Incident};
use pd_wire::endpoint::Ids;
use pd_wire::rest::alert as wire;
use pd_wire::rest::alert::{Alert as WireAlert, AlertStatus, AlertUpdate};
use pd_wire::rest::envelope::Paged;
use pd_wire::rest::envelope::{Many, One};

use super::{BULK_UPDATE_PAGE, LoadedIncident, check_count};
use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};
use crate::view::alert_status;

pub(super) async fn list(cx: RequestContext, id: String) -> ApiResult<Paged<wire::Alert>> {
    let found = cx.find(&id).await?;
    let statuses = statuses(&cx)?;
    let key = cx.query.get("alert_key");
    let mut selected: Vec<(u32, &Alert)> = (0u32..)
        .zip(&found.incident().alerts)
        .filter(|(_, alert)| alert.moved.is_none())
        .filter(|(_, alert)| statuses.is_empty() || statuses.contains(&alert_status(alert)))
        .filter(|(_, alert)| key.is_none_or(|key| alert.dedup_key.as_str() == key))
        .collect();
    sort(&cx, &mut selected)?;
    let (selected, page) = cx.query.page()?.take_page(selected);
    Ok(Paged::new(show(&cx, &found, &selected).await?, page))
}

pub(super) async fn get(cx: RequestContext, (id, alert_id): Ids) -> ApiResult<One<wire::Alert>> {
    let found = cx.find(&id).await?;
    let index = index(&cx, found.incident(), &alert_id)?;
    one(&cx, &found, index).await
}

pub(super) async fn put_one(
    mut cx: RequestContext,
    (id, alert_id): Ids,
    One(update): One<AlertUpdate>,
) -> ApiResult<One<wire::Alert>> {
    let incident = cx.find_changeable(&id).await?;
    let index = index(&cx, &incident, &alert_id)?;
    let resolve = resolves(&cx, &incident, index, &update, "alert")?;
    resolve_alerts(&mut cx, &incident, resolve.then_some(index).into_iter().collect()).await?;
    let found = cx.find(&id).await?;
    one(&cx, &found, index).await
}

pub(super) async fn put_many(
    mut cx: RequestContext,
    id: String,
    Many(updates): Many<AlertUpdate>,
) -> ApiResult<Paged<wire::Alert>> {
    check_count("alerts", &updates)?;
    let incident = cx.find_changeable(&id).await?;
    let mut all = Vec::new();
    let mut resolved = Vec::new();
    for (n, update) in updates.iter().enumerate() {
        let alert_id =
            update.id.as_deref().ok_or_else(|| Error::invalid(format!("alerts[{n}]: missing field `id`")))?;
        let index = index(&cx, &incident, alert_id)?;
        all.push(index);
        if resolves(&cx, &incident, index, update, &format!("alerts[{n}]"))? {
            resolved.push(index);
        }
    }
    resolve_alerts(&mut cx, &incident, resolved).await?;
    let found = cx.find(&id).await?;
    let alerts = &found.incident().alerts;
    let selected: Vec<_> = all.iter().filter_map(|i| Some((*i, alerts.get(*i as usize)?))).collect();
    Ok(Paged::new(show(&cx, &found, &selected).await?, BULK_UPDATE_PAGE))
}

async fn resolve_alerts(cx: &mut RequestContext, incident: &Incident, alerts: Vec<u32>) -> Result<(), Error> {
    if alerts.is_empty() {
        return Ok(());
    }
    let operation = Operation::ResolveAlerts { incident: incident.number, alerts };
    cx.submit(operation, Some(&incident.number.to_string())).await?;
    Ok(())
}

/// Whether the update resolves the alert. Resolving is the only supported change to an alert.
fn resolves(
    cx: &RequestContext,
    incident: &Incident,
    index: u32,
    update: &AlertUpdate,
    path: &str,
) -> Result<bool, Error> {
    if let Some(other) = &update.incident
        && cx.number(&other.id)? != incident.number
    {
        return Err(Error::invalid(format!("{path}.incident: alerts cannot be moved to another incident")));
    }
    let open = incident.alerts.get(index as usize).is_some_and(|alert| alert.is_open());
    match update.status {
        Some(AlertStatus::Resolved) => Ok(open),
        Some(AlertStatus::Triggered) if !open => {
            Err(Error::invalid(format!("{path}.status: a resolved alert cannot be triggered again")))
        }
        Some(AlertStatus::Triggered) | None => Ok(false),
    }
}

fn index(cx: &RequestContext, incident: &Incident, alert_id: &str) -> Result<u32, Error> {
    match cx.long_ids()?.decode(alert_id) {
        Some(LongId::Alert(number, index)) if number == incident.number => {
            match incident.alerts.get(index as usize).map(|alert| alert.moved) {
                Some(None) => Ok(index),
                Some(Some(position)) => Err(Error::not_found(format!(
                    "alert {alert_id} was moved to incident #{} by a merge",
                    position.number
                ))),
                None => Err(Error::unknown_id("alert", alert_id)),
            }
        }
        _ => Err(Error::unknown_id("alert", alert_id)),
    }
}

fn statuses(cx: &RequestContext) -> Result<Vec<AlertStatus>, Error> {
    cx.query
        .all("statuses")
        .map(|text| match text {
            "triggered" => Ok(AlertStatus::Triggered),
            "resolved" => Ok(AlertStatus::Resolved),
            _ => Err(Error::invalid(format!("statuses[]: `{text}` is not one of triggered, resolved"))),
        })
        .collect()
}

fn sort(cx: &RequestContext, alerts: &mut [(u32, &Alert)]) -> Result<(), Error> {
    // Alerts are stored in the order in which they arrived.
    match cx.query.get("sort_by") {
        None | Some("created_at" | "created_at:asc") => {}
        Some("created_at:desc") => alerts.reverse(),
        Some("resolved_at" | "resolved_at:asc") => {
            alerts.sort_by_key(|(_, alert)| (alert.resolved_at.is_none(), alert.resolved_at))
        }
        Some("resolved_at:desc") => {
            alerts.sort_by_key(|(_, alert)| {
                std::cmp::Reverse((alert.resolved_at.is_none(), alert.resolved_at))
            });
        }
        Some(other) => {
            return Err(Error::invalid(format!(
                "sort_by: `{other}` is not one of created_at, resolved_at, with :asc or :desc"
            )));
        }
    }
    Ok(())
}

async fn one(cx: &RequestContext, found: &LoadedIncident, index: u32) -> ApiResult<One<wire::Alert>> {
    let alert = found.incident().alerts.get(index as usize).map(|alert| (index, alert));
    let alert_view = show(cx, found, alert.as_slice()).await?.pop();
    Ok(One(alert_view.ok_or_else(|| Error::not_found("alert no longer exists"))?))
}

async fn show(
    cx: &RequestContext,
    found: &LoadedIncident,
    alerts: &[(u32, &Alert)],
) -> Result<Vec<WireAlert>, Error> {
    let events = cx.events(found, alerts.iter().map(|(_, alert)| alert.first).collect()).await?;
    let view = cx.view_of(found.closed())?;
    let pairs = alerts.iter().zip(&events);
    Ok(pairs
        .map(|((index, alert), event)| view.alert(found.incident(), *index, alert, event.as_ref()))
        .collect())
}
