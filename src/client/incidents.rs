//! Finds incidents by number, ID or dedup key, and updates them.

use std::sync::atomic::Ordering;

use pd_base::time::Timestamp;
use pd_wire::endpoint::Call;
use pd_wire::event::CLOCK_SKEW_MAX;
use pd_wire::rest::dry_run::DryRunOutcome;
use pd_wire::rest::envelope::{Many, Paged};
use pd_wire::rest::incident::{BulkSnooze, Incident, IncidentStatus, IncidentUpdate, Snooze};
use pd_wire::rest::reference::{Reference, ReferenceInput};
use pd_wire::rest::user::User;
use pd_wire::{endpoints, param};

use super::error::Error;
use super::http::Client;
use super::typed::{Listed, Typed};

/// Maximum number of incidents that one request may change.
const BULK_MAX: usize = 250;

/// The ways in which a user can refer to an incident.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum IncidentName {
    /// An incident number, without any leading `#`.
    Number(String),
    /// An incident ID: `Q` followed by 13 letters or digits.
    Id(String),
    DedupKey(String),
}

impl IncidentName {
    pub fn guess(text: &str) -> Self {
        let number = text.strip_prefix('#').unwrap_or(text);
        let is_id =
            text.len() == 14 && text.starts_with('Q') && text.chars().all(|c| c.is_ascii_alphanumeric());
        if !number.is_empty() && number.len() < 16 && number.chars().all(|c| c.is_ascii_digit()) {
            Self::Number(number.to_owned())
        } else if is_id {
            Self::Id(text.to_owned())
        } else {
            Self::DedupKey(text.to_owned())
        }
    }
}

/// Maximum number of recent incidents to search when looking up an incident number or an ID prefix.
const LATEST_MAX: usize = 1_000;

impl Client {
    /// Finds an incident by number, ID or dedup key. If several incidents share the dedup key, the open incident is
    /// preferred, followed by the most recent. If nothing matches, `name` is tried as an ID prefix among open and
    /// recent incidents.
    ///
    /// # Errors
    /// Returns [`Error::NotFound`] if no incident matches, [`Error::Ambiguous`] if an ID prefix matches several, or
    /// [`Error::SharedDedupKey`] if several open incidents have the dedup key.
    pub async fn find_incident(&self, name: &str) -> Result<Typed<Incident>, Error> {
        let found = match IncidentName::guess(name) {
            IncidentName::Number(text) | IncidentName::Id(text) => self.incident(&text).await,
            IncidentName::DedupKey(key) => by_key(self, &key).await,
        };
        match (found, IncidentName::guess(name)) {
            // Some alert sources use dedup keys that look like numbers or IDs.
            (Err(Error::NotFound { .. }), IncidentName::Number(number)) => match by_key(self, name).await {
                // PagerDuty cannot look up incidents by number.
                Err(error @ Error::NotFound { .. }) if self.target().is_pagerduty() => {
                    by_number(self, &number).await?.ok_or(error)
                }
                found => found,
            },
            (Err(Error::NotFound { .. }), IncidentName::Id(_)) => by_key(self, name).await,
            (Err(error @ Error::NotFound { .. }), IncidentName::DedupKey(_)) if is_id_prefix(name) => {
                by_id_prefix(self, name).await?.ok_or(error)
            }
            (found, _) => found,
        }
    }

    /// Lists the open incidents that have this dedup key, newest first.
    ///
    /// # Errors
    /// Returns an error if the request fails.
    pub async fn open_incidents_with_key(&self, key: &str) -> Result<Vec<Typed<Incident>>, Error> {
        let (open, _) = split_by_status(list_with_key(self, key, false).await?.items);
        Ok(open)
    }

    /// Whether the incident has teams, and the token's user is a member only of others.
    ///
    /// # Errors
    /// Returns an error if the request fails.
    pub async fn belongs_to_other_team(&self, incident: &Incident) -> Result<bool, Error> {
        if incident.teams.is_empty() {
            return Ok(false);
        }
        let Some(user) = self.current_user().await? else { return Ok(false) };
        Ok(!user.teams.is_empty() && !have_common_team(&user.teams, &incident.teams))
    }

    /// Whether any of the incident's open alerts has been triggered since this time, to the second.
    ///
    /// # Errors
    /// Returns an error if the request fails.
    pub async fn was_triggered_since(&self, incident: &Incident, since: Timestamp) -> Result<bool, Error> {
        let request = endpoints::LIST_ALERTS.call_at(&incident.head.id).with(param::STATUSES, "triggered");
        let alerts = self.all(&request).await?;
        // A time far in the future only shows that the server's clock is ahead.
        let period = since..=self.clock().now().plus(CLOCK_SKEW_MAX);
        Ok(alerts.iter().any(|alert| {
            let triggered_at = alert.last_event_at.as_deref().unwrap_or(&alert.created_at);
            Timestamp::parse(triggered_at).is_some_and(|triggered_at| period.contains(&triggered_at))
        }))
    }

    /// Fetches the token's user, or returns `None` for an account token.
    ///
    /// # Errors
    /// Returns an error if the request fails.
    pub async fn current_user(&self) -> Result<Option<User>, Error> {
        match self.one(&endpoints::GET_CURRENT_USER.call()).await {
            Err(Error::Rejected { .. }) => Ok(None),
            result => Ok(Some(result?.into_inner())),
        }
    }

    /// Fetches the incident with this ID or number.
    ///
    /// # Errors
    /// Returns an error if the request fails.
    pub async fn incident(&self, id: &str) -> Result<Typed<Incident>, Error> {
        self.one(&endpoints::GET_INCIDENT.call_at(id)).await
    }

    /// Updates incidents, and returns their new states in the same order.
    ///
    /// # Errors
    /// Returns the server's error for the first update that it rejects. Earlier updates may already have been
    /// applied.
    pub async fn change_incidents(&self, changes: &[IncidentUpdate]) -> Result<Vec<Typed<Incident>>, Error> {
        let mut changed = Vec::new();
        for incidents in changes.chunks(BULK_MAX) {
            let call = endpoints::UPDATE_INCIDENTS.send(Many(incidents.to_vec()));
            changed.extend(self.page(&call.with_key(self.fresh_key())).await?);
        }
        Ok(changed)
    }

    /// Snoozes incidents by ID, and returns their new states. If `if_open` is set, the server skips resolved
    /// incidents.
    ///
    /// # Errors
    /// Fails in the same way as [`Self::change_incidents`].
    pub async fn snooze_incidents(
        &self,
        ids: &[&str],
        seconds: u64,
        until: Option<Timestamp>,
        if_open: bool,
    ) -> Result<Vec<Typed<Incident>>, Error> {
        let mut changed = Vec::new();
        if self.target().is_pagerduty() {
            // PagerDuty has no bulk snooze endpoint.
            for id in ids {
                changed.push(
                    self.submit(endpoints::SNOOZE_INCIDENT.send_to(*id, Snooze { duration: seconds }))
                        .await?,
                );
            }
            return Ok(changed);
        }
        for ids in ids.chunks(BULK_MAX) {
            changed.extend(
                self.page(&snooze_call(ids, seconds, until, if_open).with_key(self.fresh_key())).await?,
            );
        }
        Ok(changed)
    }

    /// A [dry run](Self::dry_run) of [`Self::change_incidents`].
    pub async fn check_incident_changes(&self, changes: &[IncidentUpdate]) -> Result<DryRunOutcome, Error> {
        let mut outcomes = Vec::new();
        for incidents in changes.chunks(BULK_MAX) {
            outcomes.push(self.dry_run(&endpoints::UPDATE_INCIDENTS.send(Many(incidents.to_vec()))).await?);
        }
        Ok(DryRunOutcome::combine(outcomes))
    }

    /// A [dry run](Self::dry_run) of [`Self::snooze_incidents`].
    pub async fn check_snooze(
        &self,
        ids: &[&str],
        seconds: u64,
        until: Option<Timestamp>,
        if_open: bool,
    ) -> Result<DryRunOutcome, Error> {
        let mut outcomes = Vec::new();
        for ids in ids.chunks(BULK_MAX) {
            outcomes.push(self.dry_run(&snooze_call(ids, seconds, until, if_open)).await?);
        }
        Ok(DryRunOutcome::combine(outcomes))
    }
}

pub fn have_common_team(first: &[Reference], second: &[Reference]) -> bool {
    first.iter().any(|team| second.iter().any(|other| other.id == team.id))
}

/// Builds the update for one incident in a batch request.
pub fn update_of(id: &str, fields: IncidentUpdate) -> IncidentUpdate {
    IncidentUpdate { id: Some(id.to_owned()), kind: Some("incident_reference".to_owned()), ..fields }
}

fn snooze_call(ids: &[&str], seconds: u64, until: Option<Timestamp>, if_open: bool) -> Call<Paged<Incident>> {
    let incidents = ids.iter().map(|id| ReferenceInput::incident(*id)).collect();
    let until = until.map(Timestamp::to_iso);
    endpoints::SNOOZE_INCIDENTS.send(BulkSnooze { duration: seconds, until, incidents, if_open })
}

/// Lists incidents of any age, starting with the newest.
pub fn newest_first() -> Call<Paged<Incident>> {
    endpoints::LIST_INCIDENTS
        .call()
        .with(param::DATE_RANGE, "all")
        .with(param::SORT_INCIDENTS, "incident_number:desc")
}

/// Whether `name` could be an ID prefix: `Q` followed by at least three more characters.
pub fn is_id_prefix(name: &str) -> bool {
    let plain = name.chars().all(|c| c.is_ascii_alphanumeric());
    plain && (4..14).contains(&name.len()) && name.starts_with(['Q', 'q'])
}

async fn by_number(client: &Client, number: &str) -> Result<Option<Typed<Incident>>, Error> {
    let found = client.list(&newest_first(), LATEST_MAX).await?.items;
    Ok(found.into_iter().rfind(|incident| incident.incident_number.to_string() == number))
}

async fn by_id_prefix(client: &Client, name: &str) -> Result<Option<Typed<Incident>>, Error> {
    let latest = newest_first().with(param::HELD, "all");
    let open = latest.clone().with(param::STATUSES, "triggered").with(param::STATUSES, "acknowledged");
    let mut matches: Vec<Typed<Incident>> = Vec::new();
    for request in [open, latest] {
        for incident in client.list::<Incident>(&request, LATEST_MAX).await?.items {
            let id = &incident.head.id;
            let has_prefix = id.get(..name.len()).is_some_and(|prefix| prefix.eq_ignore_ascii_case(name));
            if has_prefix && !matches.iter().any(|other| other.head.id == *id) {
                matches.push(incident);
            }
        }
    }
    if matches.len() > 1 {
        let candidate = |incident: &Typed<Incident>| {
            format!("{} #{} {}", incident.head.id, incident.incident_number, incident.title)
        };
        let candidates = matches.iter().map(candidate).collect();
        return Err(Error::Ambiguous { name: name.to_owned(), candidates });
    }
    Ok(matches.pop())
}

async fn by_key(client: &Client, key: &str) -> Result<Typed<Incident>, Error> {
    open_or_latest(key, with_key(client, key).await?)
}

/// Selects among the incidents that have a dedup key, which are listed newest first.
pub(crate) fn open_or_latest(key: &str, incidents: Vec<Typed<Incident>>) -> Result<Typed<Incident>, Error> {
    let (open, resolved) = split_by_status(incidents);
    if let [newest, _, ..] = open.as_slice() {
        let candidate = |incident: &Typed<Incident>| {
            let service = incident.service.summary.as_deref().unwrap_or(&incident.service.id);
            format!("#{} {} ({service})", incident.incident_number, incident.title)
        };
        return Err(Error::SharedDedupKey {
            key: key.to_owned(),
            newest_id: newest.head.id.clone(),
            candidates: open.iter().map(candidate).collect(),
        });
    }
    open.into_iter().chain(resolved).next().ok_or_else(|| not_found(format!("incident {key} not found")))
}

/// Returns the open and the resolved incidents.
pub(crate) fn split_by_status(
    incidents: Vec<Typed<Incident>>,
) -> (Vec<Typed<Incident>>, Vec<Typed<Incident>>) {
    incidents.into_iter().partition(|incident| incident.status != IncidentStatus::Resolved)
}

pub(crate) fn not_found(message: String) -> Error {
    Error::NotFound { message, path: "/incidents".to_owned(), is_unknown_path: false }
}

/// Returns the latest incidents with this dedup key, newest first.
///
/// The server first processes the events that it has accepted. Otherwise, a lookup right after a trigger could miss
/// that incident, and find another service's instead.
pub(crate) async fn with_key(client: &Client, key: &str) -> Result<Vec<Typed<Incident>>, Error> {
    let is_behind = &client.warnings.saw_unprocessed_events;
    // During a flood, wait only once, however many keys the command looks up.
    let found = list_with_key(client, key, !is_behind.load(Ordering::Relaxed)).await?;
    is_behind.fetch_or(found.incomplete, Ordering::Relaxed);
    Ok(found.items)
}

pub(crate) async fn list_with_key(
    client: &Client,
    key: &str,
    waits_for_events: bool,
) -> Result<Listed<Incident>, Error> {
    let mut request = newest_first().with(param::INCIDENT_KEY, key).with(param::HELD, "all");
    if waits_for_events {
        request = request.with(param::WAIT_FOR_EVENTS, "true");
    }
    client.list(&request, 100).await
}

#[cfg(test)]
mod tests {
    use super::IncidentName;

    #[test]
    fn incident_reference_is_classified_as_number_id_or_dedup_key() {
        let check =
            |text: &str, expected: IncidentName| assert_eq!(IncidentName::guess(text), expected, "{text}");
        check("12", IncidentName::Number("12".into()));
        check("#12", IncidentName::Number("12".into()));
        check("Q1A2B3C4D5E6F7", IncidentName::Id("Q1A2B3C4D5E6F7".into()));
        check("Q1", IncidentName::DedupKey("Q1".into()));
        check("disk-full", IncidentName::DedupKey("disk-full".into()));
        check("#", IncidentName::DedupKey("#".into()));
        check("12a", IncidentName::DedupKey("12a".into()));
        check("99999999999999999999", IncidentName::DedupKey("99999999999999999999".into()));
        check("host=a;service=b/c", IncidentName::DedupKey("host=a;service=b/c".into()));
    }

    #[test]
    fn id_prefixes_are_recognized() {
        for (text, expected) in [
            ("Q1A2", true),
            ("q1a2b3", true),
            ("Q1A2B3C4D5E6F", true),
            ("Q1A", false),
            ("Q1A2B3C4D5E6F7", false),
            ("disk", false),
            ("Q1-2", false),
        ] {
            assert_eq!(super::is_id_prefix(text), expected, "{text}");
        }
    }
}
