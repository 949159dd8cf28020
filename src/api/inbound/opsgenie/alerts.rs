//! Reads alerts, and the results of requests.

use std::sync::Arc;

use http::StatusCode;
use pd_base::integration::settings::KeyScope;
use pd_domain::access::actor::Agent;
use pd_domain::id::AlertPosition;
use pd_domain::incident::{Alert, Incident, LogEntry, LogEntryKind, Status};
use pd_domain::query::privacy::{hide_keys, without_keys};
use pd_domain::state::State;
use pd_pipeline::ingest::RejectReason;
use pd_sources::events_v2::lenient;
use pd_sources::json::{first_text, items, text};
use pd_sources::opsgenie::{DETAIL_PREFIX, OWN_FIELDS};
use serde_json::{Map, Value, json};
use url::form_urlencoded;
use uuid::Uuid;

use super::names::tiny_id;
use super::search::{self, Term};
use super::{OpsgenieResult, Request, data, invalid_field, not_found};

/// Maximum number of alerts that a tag search examines. Tags are stored in events, so the search has to read an
/// event for each alert.
const TAG_SEARCH_MAX: usize = 1_000;

#[derive(Clone, Copy)]
struct AlertRef<'s> {
    at: AlertPosition,
    incident: &'s Incident,
    alert: &'s Alert,
}

impl<'s> AlertRef<'s> {
    fn all_of(incident: &'s Arc<Incident>) -> impl Iterator<Item = Self> {
        (0..).zip(&incident.alerts).map(|(index, alert)| Self {
            at: AlertPosition { number: incident.number, index },
            incident,
            alert,
        })
    }

    fn message(self) -> &'s str {
        if self.at.index == 0 { &self.incident.title } else { self.alert.summary() }
    }

    /// Returns the log entry that acknowledged the alert, if it is acknowledged. A closed alert stays acknowledged.
    fn acknowledgement(self) -> Option<&'s LogEntry> {
        let latest = self.incident.timeline.iter().rfind(|entry| {
            matches!(entry.what, LogEntryKind::Acknowledged | LogEntryKind::Unacknowledged { .. })
        });
        latest.filter(|entry| {
            entry.what == LogEntryKind::Acknowledged && self.incident.status != Status::Triggered
        })
    }
}

impl Request<'_> {
    pub(super) async fn read(&self) -> OpsgenieResult {
        let state = self.decided_state().await?;
        let (status, body) = match (self.path.id.as_str(), self.path.action.as_str()) {
            ("requests", id) if !id.is_empty() => self.result(&state, id),
            ("", _) => self.list(&state).await,
            ("count", "") => data(json!({"count": self.search(&state).await?.len()})),
            (_, part) => self.one(&state, part).await,
        }?;
        // Alert sources sometimes put routing keys in the details, so redact keys anywhere in the response.
        let hidden = hide_keys(&state, body.to_string().as_bytes());
        Ok((status, hidden.map_or(body, |text| serde_json::from_slice(&text).unwrap_or_default())))
    }

    fn result(&self, state: &State, id: &str) -> OpsgenieResult {
        let result = id.parse::<Uuid>().ok().and_then(|id| state.request_results.get(&id));
        let result = result.filter(|result| {
            result.integration == self.integration.id
                || self.integration.settings.scope.unwrap_or_default() == KeyScope::All
        });
        let result = result.ok_or_else(|| not_found("Request not found. It might not be processed, yet."))?;
        let at = result.alert.as_ref().ok().copied();
        let status = match (&result.alert, &*result.action) {
            (Err(reason), _) => reason,
            (Ok(_), "Create") => "Created alert",
            (Ok(_), "Close") => "Closed alert",
            (Ok(_), _) => "Processed",
        };
        data(json!({
            "success": at.is_some(), "isSuccess": at.is_some(), "action": result.action, "status": status,
            "processedAt": result.at.to_iso_millis(), "integrationId": result.integration,
            "alertId": at.map(|at| self.alert_id(at)).unwrap_or_default(),
            "alias": at.and_then(|at| state.alert(at)).map_or("", |(_, alert)| alert.dedup_key.as_str()),
        }))
    }

    async fn one(&self, state: &State, part: &str) -> OpsgenieResult {
        let found = self
            .named_alert(state)?
            .and_then(|at| state.alert(at).map(|(incident, alert)| AlertRef { at, incident, alert }));
        let found = found.ok_or_else(|| not_found("Alert does not exist"))?;
        let entries = |name: &str, text: fn(&LogEntryKind) -> Option<&str>| {
            let mut all: Vec<_> = found.incident.log_entries().filter_map(|(index, entry)| {
                let owner = agent_name(state, entry.agent);
let at = entry.at.to_iso_millis();
                Some(json!({name: text(&entry.what)?, "owner": owner, "createdAt": at, "offset": index.to_string()}))
            }).collect();
            if self.field("order") != "asc" {
                all.reverse();
            }
            let after =
                all.iter().position(|entry| entry["offset"] == self.query["offset"]).map_or(0, |at| at + 1);
            all.into_iter().skip(after).take(self.limit()).collect()
        };
        data(match part {
            "" => self.show(state, found, true).await?,
            "notes" => entries("note", |kind| {
                if let LogEntryKind::Annotated { content, .. } = kind { Some(content) } else { None }
            }),
            "logs" => entries("log", log_text),
            "recipients" => found
                .incident
                .assignments
                .iter()
                .map(|assignment| {
                    let user = json!({"id": assignment.user, "username": agent_name(state, Agent::User(assignment.user))});
                    json!({"user": user, "createdAt": assignment.at.to_iso_millis()})
                })
                .collect(),
            "attachments" => json!([]),
            other => return Err(not_found(format!("unsupported alert resource `{other}`"))),
        })
    }

    fn limit(&self) -> usize {
        self.field("limit").parse().ok().filter(|limit| *limit > 0).unwrap_or(20).min(100)
    }

    async fn list(&self, state: &State) -> OpsgenieResult {
        let mut all = self.search(state).await?;
        match self.field("sort").as_str() {
            "" | "createdAt" => all.sort_by_key(|found| found.alert.created_at),
            "updatedAt" => all.sort_by_key(|found| found.incident.updated_at),
            "lastOccurredAt" => all.sort_by_key(|found| found.alert.latest_at),
            "tinyId" => {}
            _ => return Err(invalid_field("`sort` must be createdAt, updatedAt, lastOccurredAt or tinyId")),
        }
        if self.field("order") != "asc" {
            all.reverse();
        }
        let offset = self.field("offset").parse().unwrap_or(0).min(all.len());
        let limit = self.limit();
        let mut page = Vec::new();
        for found in all[offset..].iter().take(limit) {
            page.push(self.show(state, *found, false).await?);
        }
        let pages = [
            ("first", Some(0)),
            ("prev", offset.checked_sub(limit)),
            ("next", Some(offset + limit).filter(|next| *next < all.len())),
            ("last", Some(all.len().saturating_sub(1) / limit * limit)),
        ];
        let paging: Value =
            pages.into_iter().filter_map(|(name, offset)| Some((name, self.page_url(offset?)))).collect();
        Ok((StatusCode::OK, json!({"data": page, "paging": paging})))
    }

    fn page_url(&self, offset: usize) -> String {
        let params = ["query", "sort", "order", "limit"].map(|name| (name, self.field(name)));
        let params =
            params.into_iter().filter(|(_, value)| !value.is_empty()).chain([("offset", offset.to_string())]);
        let query = form_urlencoded::Serializer::new(String::new()).extend_pairs(params).finish();
        format!("{}/v2/alerts?{query}", self.inbound.deps.public_url.as_str().trim_end_matches('/'))
    }

    async fn search<'s>(&self, state: &'s State) -> Result<Vec<AlertRef<'s>>, RejectReason> {
        let terms = search::parse(&self.field("query")).map_err(invalid_field)?;
        let mut all: Vec<_> = state.incidents.values().flat_map(AlertRef::all_of).collect();
        all.retain(|found| {
            found.alert.moved.is_none() && state.may_share(self.integration.id, found.incident, found.alert)
        });
        let mut tags = Vec::new();
        for term in &terms {
            match term {
                Term::Open(requested) => all.retain(|found| found.alert.is_open() == *requested),
                Term::Acknowledged(requested) => {
                    all.retain(|found| found.acknowledgement().is_some() == *requested)
                }
                Term::Priority(name) => {
                    all.retain(|found| self.priority_name(found.incident.priority).eq_ignore_ascii_case(name))
                }
                Term::Alias(alias) => all.retain(|found| found.alert.dedup_key == lenient::dedup_key(alias)),
                Term::Text(text) => {
                    all.retain(|found| without_keys(state, found.message()).to_lowercase().contains(text))
                }
                Term::Tag(tag) => tags.push(tag),
            }
        }
        if tags.is_empty() {
            return Ok(all);
        }
        if all.len() > TAG_SEARCH_MAX {
            return Err(invalid_field(format!(
                "tag search is limited to {TAG_SEARCH_MAX} alerts: add other terms to narrow the query"
            )));
        }
        let mut tagged = Vec::new();
        for found in all {
            let event = self.first_event(found.alert).await?;
            let alert_tags = items(&event["payload"]["custom_details"]["tags"]);
            if tags.iter().all(|tag| alert_tags.iter().any(|value| text(value).to_lowercase() == **tag)) {
                tagged.push(found);
            }
        }
        Ok(tagged)
    }

    /// Returns the alert's first event, or `null` if it has expired.
    pub(super) async fn first_event(&self, alert: &Alert) -> Result<Value, RejectReason> {
        let event = self
            .inbound
            .deps
            .events
            .event(alert.first)
            .await
            .map_err(|error| RejectReason::unavailable(error.to_string()))?;
        Ok(event.and_then(|stored| serde_json::from_str(&stored.body).ok()).unwrap_or_default())
    }

    async fn show(&self, state: &State, found: AlertRef<'_>, in_full: bool) -> Result<Value, RejectReason> {
        let AlertRef { at, incident, alert } = found;
        let event = self.first_event(alert).await?;
        let custom = &event["payload"]["custom_details"];
        let acknowledged = found.acknowledgement();
        let mut report = json!({});
        if let Some(entry) = acknowledged {
            report["ackTime"] = json!(entry.at.since(alert.created_at).as_millis());
            report["acknowledgedBy"] = agent_name(state, entry.agent).into();
        }
        if let Some(closed_at) = alert.resolved_at {
            report["closeTime"] = json!(closed_at.since(alert.created_at).as_millis());
            report["closedBy"] = agent_name(state, incident.status_changed_by).into();
        }
        let integration_name = agent_name(state, Agent::Integration(alert.integration));
        let mut body = json!({
            "id": self.alert_id(at), "tinyId": tiny_id(at), "message": found.message(),
            "alias": first_text([&custom["alias"], &json!(alert.dedup_key)]),
            "status": if alert.is_open() { "open" } else { "closed" },
            "acknowledged": acknowledged.is_some(), "isSeen": acknowledged.is_some(), "snoozed": incident.snoozed,
            "tags": items(&custom["tags"]), "count": alert.events, "source": alert.digest.source,
            "createdAt": alert.created_at.to_iso_millis(), "updatedAt": incident.updated_at.to_iso_millis(),
            "lastOccurredAt": alert.latest_at.to_iso_millis(), "priority": self.priority_name(incident.priority),
            "owner": incident.assignments.first().map_or("", |assignment| agent_name(state, Agent::User(assignment.user))),
            "responders": [{"type": "escalation", "id": incident.policy}], "report": report,
            "integration": {"id": alert.integration, "name": integration_name, "type": "API"},
        });
        if let Some(until) = incident.unacknowledge_at.filter(|_| incident.snoozed) {
            body["snoozedUntil"] = until.to_iso_millis().into();
        }
        if in_full {
            body["actions"] = items(&custom["actions"]).into();
            body["entity"] = alert.digest.component.as_deref().unwrap_or_default().into();
            body["description"] = text(&custom["description"]).into();
            body["details"] = details(custom).into();
        }
        Ok(body)
    }
}

/// Returns the custom details as strings, because the Go SDK accepts no other type.
fn details(custom: &Value) -> Map<String, Value> {
    let own =
        custom.as_object().into_iter().flatten().filter(|(name, _)| !OWN_FIELDS.contains(&name.as_str()));
    own.map(|(name, value)| {
        let name =
            name.strip_prefix(DETAIL_PREFIX).filter(|field| OWN_FIELDS.contains(field)).unwrap_or(name);
        (name.to_owned(), if value.is_string() { value.clone() } else { value.to_string().into() })
    })
    .collect()
}

/// Returns the text of a log entry that records a status change, or `None` for any other entry. An alert source
/// should not be able to read who was notified or how.
fn log_text(what: &LogEntryKind) -> Option<&str> {
    Some(match what {
        LogEntryKind::Triggered { .. } => "Alert created",
        LogEntryKind::Repeated { .. } => "Alert deduplicated",
        LogEntryKind::Acknowledged => "Alert acknowledged",
        LogEntryKind::Unacknowledged { .. } => "Alert unacknowledged",
        LogEntryKind::Snoozed { .. } => "Alert snoozed",
        LogEntryKind::Resolved { .. } => "Alert closed",
        _ => return None,
    })
}

fn agent_name(state: &State, agent: Agent) -> &str {
    let name = match agent {
        Agent::User(id) => state.users.get(&id).map(|user| &*user.name),
        Agent::Integration(id) => state.integration(id).map(|(_, integration)| &*integration.name),
        Agent::Service(_) | Agent::Account => None,
    };
    name.unwrap_or("System")
}
