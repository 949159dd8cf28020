//! Requests that create and change alerts.

use std::time::Duration;

use http::StatusCode;
use pd_base::clock::within;
use pd_base::time::Timestamp;
use pd_domain::event::options::{AlertUpdate, EventOptions, Responders};
use pd_domain::event::{EventAction, SUMMARY_CHARS_MAX, ellipsis};
use pd_domain::state::State;
use pd_pipeline::ingest::RejectReason;
use pd_sources::json::{first_text, items};
use pd_sources::opsgenie::responders::Directory;
use pd_sources::opsgenie::{self, detail_name, note, words};
use serde_json::{Map, Value, json};

use super::{OpsgenieResult, Request, VIA, busy, invalid_field, not_found};
use crate::inbound::event;

/// How long an edit waits for other edits to finish.
const EDIT_TIMEOUT: Duration = Duration::from_secs(5);
impl Request<'_> {
    pub(super) async fn write(mut self) -> OpsgenieResult {
        let mut event_options =
            EventOptions { alert: self.position_or_requested().await?, ..EventOptions::default() };
        let mut action = EventAction::Acknowledge;
        let (name, update) = match (self.method, self.path.action.as_str()) {
            ("POST", "") if self.path.id.is_empty() => return self.create().await,
            ("POST", "close") | ("DELETE", "") if !self.path.id.is_empty() => {
                action = EventAction::Resolve;
                (if self.method == "POST" { "Close" } else { "Delete" }, None)
            }
            ("POST", "acknowledge") => ("Acknowledge", None),
            ("POST", "unacknowledge") => ("UnAcknowledge", Some(AlertUpdate::Unacknowledge)),
            ("POST", "notes") => self.required("note").map(|_| ("AddNote", Some(AlertUpdate::Note)))?,
            ("POST", "snooze") => {
                let until = Timestamp::parse(&self.required("endTime")?);
                let until = until.ok_or_else(|| {
                    invalid_field("`endTime` must be a timestamp such as 2026-01-05T07:00:00Z")
                })?;
                ("Snooze", Some(AlertUpdate::Snooze(until)))
            }
            ("POST", "assign") => {
                ("AssignOwnership", Some(AlertUpdate::Reassign(self.known_responders("owner", "user")?)))
            }
            ("POST", "escalate") => {
                ("Escalate", Some(AlertUpdate::Reassign(self.known_responders("escalation", "escalation")?)))
            }
            ("POST", "responders") => (
                "AddResponder",
                Some(AlertUpdate::RequestResponders(self.known_responders("responder", "team")?)),
            ),
            ("POST", "teams") => {
                let team = first_text([&self.body["team"]["name"], &self.body["team"]["id"]]);
                event_options.notes.push(note(&format!("Team added: {team}")));
                ("AddTeam", Some(AlertUpdate::Note))
            }
            ("POST", "actions") => {
                event_options.notes.push(note(&format!("Action: {}", self.path.name)));
                ("CustomAction", Some(AlertUpdate::Note))
            }
            ("PUT" | "POST", "priority") => {
                let priority = opsgenie::priority(self.id_key, &self.field("priority"))
                    .ok_or_else(|| invalid_field("`priority` must be P1 to P5"))?;
                ("UpdatePriority", Some(AlertUpdate::Priority(priority)))
            }
            ("PUT" | "POST", "message") => (
                "UpdateMessage",
                Some(AlertUpdate::Title(ellipsis(&self.required("message")?, SUMMARY_CHARS_MAX))),
            ),
            ("PUT" | "POST", "description") | ("POST" | "DELETE", "tags" | "details") => {
                return self.edit(event_options).await;
            }
            (method, action) => {
                return Err(not_found(format!("unsupported alert action: {method} `{action}`")));
            }
        };
        self.store(name, self.bare_event(action), EventOptions { update, ..event_options }).await
    }

    fn bare_event(&self, action: EventAction) -> Vec<u8> {
        json!({"event_action": action, "dedup_key": self.path.id}).to_string().into_bytes()
    }

    fn directory<'a>(&'a self, state: &'a State) -> Directory<'a> {
        Directory { state, keyring: &*self.inbound.deps.keyring, now: self.inbound.deps.clock.now() }
    }

    /// Resolves the responder in this field, and fails if there is no such responder.
    fn known_responders(&self, field: &str, kind: &str) -> Result<Responders, RejectReason> {
        let state = self.inbound.intake().state();
        Some(self.directory(&state).find(items(&self.body[field]), kind).by_policies(&state))
            .filter(|responders| *responders != Responders::default())
            .ok_or_else(|| invalid_field(format!("`{field}` does not match any known responder")))
    }

    async fn create(&mut self) -> OpsgenieResult {
        let state = self.inbound.intake().state();
        let (mut event, event_options) =
            opsgenie::create(self.directory(&state), &self.integration, &self.body);
        if event.key.is_empty() {
            // Use the request ID as the alert's key, so that clients can still look up the alert by request ID
            // after the request's result has expired.
            event.key = self.id.to_string();
        }
        let body = event.encode();
        // Release the state and the event before waiting for the intake.
        drop((state, event));
        self.store("Create", body, event_options).await
    }

    /// Changes tags, details or the description.
    async fn edit(&mut self, event_options: EventOptions) -> OpsgenieResult {
        let inbound = self.inbound;
        let _running = inbound.opsgenie_limits.reads.try_acquire().map_err(|_| busy())?;
        let _guard = within(&*inbound.deps.clock, EDIT_TIMEOUT, inbound.opsgenie_limits.edits.lock())
            .await
            .ok_or_else(busy)?;
        let state = self.decided_state().await?;
        let at = self.named_alert(&state)?;
        let mut event = match at.and_then(|at| state.alert(at)) {
            Some((_, alert)) => self.first_event(alert).await?,
            None => Value::Null,
        };
        let old = event["payload"]["custom_details"].as_object().cloned().unwrap_or_default();
        let mut new = old.clone();
        let name = self.edit_details(&mut new);
        if new == old || !event["payload"].is_object() {
            let event_options = EventOptions { update: Some(AlertUpdate::Note), ..event_options };
            return self.store(name, self.bare_event(EventAction::Acknowledge), event_options).await;
        }
        event["payload"]["custom_details"] = new.into();
        event["routing_key"] = Value::Null;
        let event_options = EventOptions { alert: at, update: Some(AlertUpdate::Details), ..event_options };
        self.store(name, event.to_string().into_bytes(), event_options).await
    }

    /// Applies the requested edit to `details`, and returns the name of the action.
    fn edit_details(&self, details: &mut Map<String, Value>) -> &'static str {
        let removes = self.method == "DELETE";
        match self.path.action.as_str() {
            "tags" => {
                let requested = words(if removes { &self.query["tags"] } else { &self.body["tags"] });
                let mut tags = words(details.get("tags").unwrap_or(&Value::Null));
                tags.retain(|tag| !requested.contains(tag));
                tags.extend(requested.into_iter().filter(|_| !removes));
                details.insert("tags".to_owned(), tags.into());
                if removes { "RemoveTags" } else { "AddTags" }
            }
            "details" if removes => {
                for name in words(&self.query["keys"]) {
                    details.remove(&detail_name(&name));
                }
                "RemoveDetails"
            }
            "details" => {
                details.extend(opsgenie::details(&self.body));
                "AddDetails"
            }
            _ => {
                details.insert("description".to_owned(), self.field("description").into());
                "UpdateDescription"
            }
        }
    }

    async fn store(
        &mut self,
        action: &str,
        body: Vec<u8>,
        mut event_options: EventOptions,
    ) -> OpsgenieResult {
        let user = self.field("user");
        let note_text = self.field("note");
        // Free the parsed body before waiting. It uses many times more memory than the intake counts for this
        // event.
        self.body = Value::Null;
        if !note_text.is_empty() {
            event_options.notes.push(note(&if user.is_empty() {
                note_text
            } else {
                format!("{user}: {note_text}")
            }));
        }
        event_options.request = Some((self.id, action.into()));
        let event = event(self.integration.routing_key, None, body, Some(event_options));
        self.inbound.intake().accept_all(VIA, vec![event]).await?;
        Ok((StatusCode::ACCEPTED, json!({"result": "Request will be processed"})))
    }
}
