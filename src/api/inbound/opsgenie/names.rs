//! What Opsgenie's names of alerts and priorities mean here.

use pd_domain::id::{AlertPosition, IncidentNumber, LongId, PriorityId};
use pd_domain::state::State;
use pd_pipeline::ingest::RejectReason;
use pd_sources::events_v2::lenient;
use pd_sources::json::text;
use pd_sources::opsgenie::{DEFAULT_PRIORITY, PRIORITIES};
use uuid::Uuid;

use super::{Request, invalid_field};

impl Request<'_> {
    pub(super) fn priority_name(&self, id: Option<PriorityId>) -> &'static str {
        let found = (0..).zip(PRIORITIES).find(|(n, _)| Some(self.id_key.priority(*n)) == id);
        found.map_or(DEFAULT_PRIORITY, |(_, (name, _))| name)
    }

    pub(super) fn alert_id(&self, at: AlertPosition) -> String {
        self.long_ids.encode(LongId::Alert(at.number, at.index))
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
            "" | "id" => match self.long_ids.decode(id) {
                Some(LongId::Alert(number, index)) => Some(AlertPosition { number, index }),
                Some(LongId::Incident(_) | LongId::LogEntry(..)) | None => None,
            },
            _ => return Err(invalid_field("`identifierType` must be id, tiny or alias")),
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
        Ok(at.and_then(|at| state.shared_alert(self.integration.id, at)))
    }
}

/// The incident's number; for further alerts of an incident with their index.
pub(super) fn tiny_id(at: AlertPosition) -> String {
    if at.index == 0 { at.number.to_string() } else { format!("{}.{}", at.number, at.index) }
}
