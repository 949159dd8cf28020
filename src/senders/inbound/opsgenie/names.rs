//! What Opsgenie's names of alerts, priorities and responders mean here.

use std::sync::Arc;

use pd_domain::directions::Responders;
use pd_domain::id::{IncidentNumber, LongId, ObjectId, PriorityId};
use pd_domain::incident::AlertPosition;
use pd_domain::incidents::state::State;
use pd_domain::incidents::table::Object;
use pd_domain::policy::EscalationPolicy;
use pd_domain::schedule::Schedule;
use pd_domain::service::Service;
use pd_domain::team::Team;
use pd_domain::user::User;
use pd_pipeline::door::lenient;
use pd_pipeline::ingest::RejectReason;
use serde_json::Value;
use uuid::Uuid;

use super::{Request, wrong_field};
use crate::json::{first_text, text};
use crate::opsgenie::PRIORITIES;

pub(super) const DEFAULT_PRIORITY: &str = "P3";
const RESPONDERS_MAX: usize = 50;

impl Request<'_> {
    pub(super) fn priority(&self, name: &str) -> Option<PriorityId> {
        let (n, _) = (0..).zip(PRIORITIES).find(|(_, (it, _))| it.eq_ignore_ascii_case(name))?;
        Some(self.id_key.priority(n))
    }

    pub(super) fn priority_name(&self, id: Option<PriorityId>) -> &'static str {
        let found = (0..).zip(PRIORITIES).find(|(n, _)| Some(self.id_key.priority(*n)) == id);
        found.map_or(DEFAULT_PRIORITY, |(_, (name, _))| name)
    }

    pub(super) fn alert_id(&self, at: AlertPosition) -> String {
        self.id_key.encode(LongId::Alert(at.number, at.index))
    }

    /// The alert that the path names by an id; `None`: the path has an alias. So has an unknown id: that of an alert from
    /// before the move matches nothing, and a script that forgets `identifierType` works.
    pub(super) fn position(&self) -> Result<Option<AlertPosition>, RejectReason> {
        let id = &self.path.id;
        Ok(match text(&self.query["identifierType"]).to_lowercase().as_str() {
            "alias" => None,
            "tiny" | "tinyid" => {
                let (number, index) = id.split_once('.').unwrap_or((id, "0"));
                let both = number.parse().ok().zip(index.parse().ok());
                both.map(|(number, index)| AlertPosition { number: IncidentNumber::new(number), index })
            }
            "" | "id" => match self.id_key.decode(id) {
                Some(LongId::Alert(number, index)) => Some(AlertPosition { number, index }),
                Some(LongId::Incident(_) | LongId::LogEntry(..)) | None => None,
            },
            _ => return Err(wrong_field("`identifierType` must be id, tiny or alias")),
        })
    }

    /// Apprise names an alert by the id of the request that created it.
    pub(super) async fn position_or_requested(&self) -> Result<Option<AlertPosition>, RejectReason> {
        let is_id = text(&self.query["identifierType"]).eq_ignore_ascii_case("id");
        let Some(request) = self.path.id.parse::<Uuid>().ok().filter(|_| is_id) else {
            return self.position();
        };
        // A busy server still takes the request, with the id as an alias.
        let state = self.inbound.intake().decided_state().await;
        Ok(state.and_then(|state| state.request_results.get(&request)?.alert.as_ref().ok().copied()))
    }

    /// The alert that the path names, if a sender for Opsgenie has created it. An alias names only an open one.
    pub(super) fn named_alert(&self, state: &State) -> Result<Option<AlertPosition>, RejectReason> {
        let at = self
            .position()?
            .or_else(|| state.open_alert(self.integration.id, &lenient::dedup_key(&self.path.id)));
        Ok(at.and_then(|at| state.shared_alert(at)))
    }

    /// Those that exist here, and the names of the others. `kind` is that of a responder without a type.
    pub(super) fn responders(&self, given: &[Value], kind: &str) -> (Responders, Vec<String>) {
        let (state, deps) = (self.inbound.intake().state(), &self.inbound.deps);
        let (mut found, mut unknown) = (Responders::default(), Vec::new());
        for it in given.iter().take(RESPONDERS_MAX) {
            let name = first_text([&it["username"], &it["name"], &it["id"], it]);
            let kind = it["type"].as_str().unwrap_or(kind).to_lowercase();
            let (policy, user) = match kind.as_str() {
                _ if name.is_empty() => continue,
                "user" => {
                    let user = state.users.with_unique_key(&deps.keyring.fingerprint(&name));
                    (None, user.or_else(|| named::<User>(&state, &name)).map(|it| it.id))
                }
                "schedule" => {
                    let shift = named::<Schedule>(&state, &name)
                        .and_then(|it| state.resolve_schedule(it).shift(deps.clock.now()));
                    (None, shift.map(|it| it.on_call.user))
                }
                "escalation" => (named::<EscalationPolicy>(&state, &name).map(|it| it.id), None),
                _ => {
                    let of_service = named::<Service>(&state, &name).map(|it| it.escalation_policy);
                    (of_service.or_else(|| named::<Team>(&state, &name)?.policies.first().copied()), None)
                }
            };
            if policy.is_none() && user.is_none() {
                unknown.push(format!("{kind} {name}"));
            }
            found.policies.extend(policy.filter(|it| !found.policies.contains(it)));
            found.users.extend(user.filter(|it| !found.users.contains(it)));
        }
        (found, unknown)
    }
}

/// The incident's number; for further alerts of an incident with their index.
pub(super) fn tiny_id(at: AlertPosition) -> String {
    if at.index == 0 { at.number.to_string() } else { format!("{}.{}", at.number, at.index) }
}

fn named<'s, T: Object>(state: &'s State, name: &str) -> Option<&'s Arc<T>> {
    let table = T::table(state);
    table.with_name(name).next().or_else(|| table.get(&T::Id::from(name.parse::<ObjectId>().ok()?)))
}
