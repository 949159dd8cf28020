//! Converts alert identifiers and priorities between Opsgenie's format and `pd`'s.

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

    /// Returns the alert that the path identifies by ID, or `None` if the path contains an alias.
    ///
    /// An unknown ID is also treated as an alias. That way, an ID from before the migration matches nothing, and a
    /// script that omits `identifierType` still works.
    pub(super) fn position(&self) -> Result<Option<AlertPosition>, RejectReason> {
        let id = &self.path.id;
        Ok(match text(&self.query["identifierType"]).to_lowercase().as_str() {
            "alias" => None,
            "tiny" | "tinyid" => {
                let (number, index) = id.split_once('.').unwrap_or((id, "0"));
                let parsed = number.parse().ok().zip(index.parse().ok());
                parsed.map(|(number, index)| AlertPosition { number: IncidentNumber::new(number), index })
            }
            "" | "id" => match self.long_ids.decode(id) {
                Some(LongId::Alert(number, index)) => Some(AlertPosition { number, index }),
                Some(LongId::Incident(_) | LongId::LogEntry(..)) | None => None,
            },
            _ => return Err(invalid_field("`identifierType` must be id, tiny or alias")),
        })
    }

    /// Like `position`, but also accepts the ID of the request that created the alert, because Apprise refers to
    /// alerts by request ID.
    pub(super) async fn position_or_requested(&self) -> Result<Option<AlertPosition>, RejectReason> {
        let is_id = text(&self.query["identifierType"]).eq_ignore_ascii_case("id");
        let Some(request) = self.path.id.parse::<Uuid>().ok().filter(|_| is_id) else {
            return self.position();
        };
        // If the server is too busy to provide an up-to-date state, accept the request anyway and treat the ID as
        // an alias.
        let state = self.inbound.intake().decided_state().await;
        Ok(state.and_then(|state| state.request_results.get(&request)?.alert.as_ref().ok().copied()))
    }

    /// Returns the alert that the path identifies, if an Opsgenie integration created it. An alias matches only an
    /// open alert.
    pub(super) fn named_alert(&self, state: &State) -> Result<Option<AlertPosition>, RejectReason> {
        let at = self
            .position()?
            .or_else(|| state.open_alert(self.integration.id, &lenient::dedup_key(&self.path.id)));
        Ok(at.and_then(|at| state.shared_alert(self.integration.id, at)))
    }
}

/// Returns an alert's tiny ID, which is the incident number. If the alert is not the incident's first, a dot and
/// the alert's index are appended.
pub(super) fn tiny_id(at: AlertPosition) -> String {
    if at.index == 0 { at.number.to_string() } else { format!("{}.{}", at.number, at.index) }
}
