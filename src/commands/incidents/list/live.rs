//! `pd list --watch`: updates the list as incidents change.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use pd_base::clock::within;
use pd_base::text;
use pd_base::time::Timestamp;
use pd_client::{Client, Typed};
use pd_wire::endpoint::Call;
use pd_wire::rest::envelope::Paged;
use pd_wire::rest::incident::Incident;

use super::Args;
use crate::error::Exit;
use crate::incidents::follow::{self, ConnectionChange, Update, Updates};
use crate::incidents::view;
use crate::session::Session;
use crate::team_scope::{Purpose, TeamScope};
use crate::time_args;

/// Minimum and maximum time between redraws. Periodic redraws are needed because the displayed times change even
/// when no incident does.
const DRAW_MIN: Duration = Duration::from_millis(200);
const DRAW_MAX: Duration = Duration::from_secs(15);

/// The list filters that the client can evaluate by looking only at the incident.
#[derive(Clone, Debug)]
pub(super) struct ListFilter {
    statuses: Vec<String>,
    urgency: Option<String>,
    /// Service IDs.
    pub(super) services: Vec<String>,
    /// Priority IDs, or `none`.
    pub(super) priorities: Vec<String>,
    /// If set, only this user's incidents match.
    pub(super) user: Option<String>,
    pub(super) teams: TeamScope,
    held: bool,
    key: Option<String>,
    since: Option<Timestamp>,
    limit: usize,
}

impl ListFilter {
    /// Builds the filter from the options. The caller fills in the teams and the service, priority and user IDs.
    pub(super) fn from_args(args: &Args, since: Option<Timestamp>) -> Self {
        let statuses = match (args.all, args.status.is_empty()) {
            (true, _) => vec!["triggered", "acknowledged", "resolved"],
            (false, true) => vec!["triggered", "acknowledged"],
            (false, false) => args.status.iter().map(String::as_str).collect(),
        };
        Self {
            statuses: statuses.into_iter().map(str::to_owned).collect(),
            urgency: args.urgency.clone(),
            services: Vec::new(),
            priorities: Vec::new(),
            user: None,
            teams: TeamScope::default(),
            held: args.held,
            key: args.dedup_key.clone(),
            since,
            limit: args.limit as usize,
        }
    }

    pub(super) fn has_priority(&self, incident: &Incident) -> bool {
        let id = incident.priority.as_ref().map_or("none", |priority| &priority.head.id);
        self.priorities.is_empty() || self.priorities.iter().any(|requested| requested == id)
    }

    fn matches(&self, incident: &Incident) -> bool {
        let created_at = || Timestamp::parse(&incident.created_at);
        self.statuses.iter().any(|status| status == incident.status.as_str())
            && self.held == incident.hold.is_some()
            && self.has_priority(incident)
            && self.teams.shows(incident)
            && self.user.as_ref().is_none_or(|user| incident.involves(user))
            && self.urgency.as_deref().is_none_or(|urgency| urgency == incident.urgency.as_str())
            && (self.services.is_empty() || self.services.contains(&incident.service.id))
            && (self.key.is_none() || self.key == incident.incident_key)
            && self.since.is_none_or(|earliest| created_at().is_some_and(|at| earliest <= at))
    }
}

/// The listed incidents, newest first.
#[derive(Debug, Default)]
struct List(BTreeMap<Reverse<u64>, Typed<Incident>>);

impl List {
    /// Applies an incident update and returns whether the list changed.
    ///
    /// The server may list an incident for a reason that the client cannot see. For example, one of its later
    /// alerts may have the requested dedup key, or it may have been handed off to the user. Such an incident stays
    /// in the list as long as it passes the remaining filters.
    fn observe(&mut self, incident: Typed<Incident>, filter: &ListFilter) -> bool {
        let number = Reverse(incident.incident_number);
        let known = self.0.get(&number);
        let was_own = |user: &String| known.is_some_and(|known| known.involves(user));
        let user = filter.user.clone().filter(|user| was_own(user) && incident.resolved_at.is_none());
        let mut keyless = ListFilter { key: None, user, ..filter.clone() };
        if incident.resolved_at.is_some() || known.is_some_and(|known| !filter.teams.shows(known)) {
            keyless.teams = TeamScope::default();
        }
        let belongs = filter.matches(&incident) || (known.is_some() && keyless.matches(&incident));
        match (belongs, known) {
            (true, Some(known)) if *known == incident => false,
            (true, _) => {
                self.0.insert(number, incident);
                if self.0.len() > filter.limit {
                    let least_important =
                        self.0.iter().max_by_key(|(_, incident)| incident.rank()).map(|(number, _)| *number);
                    self.0.remove(&least_important.unwrap_or(number));
                }
                true
            }
            (false, known) => {
                let was_listed = known.is_some();
                self.0.remove(&number);
                was_listed
            }
        }
    }
}

/// Shows the list until the user presses Ctrl-C.
pub(super) async fn run(
    session: &mut Session,
    client: &Client,
    request: &Call<Paged<Incident>>,
    filter: ListFilter,
) -> anyhow::Result<Exit> {
    let mut changes =
        Updates::new(client, follow::UpdateFilter { incidents: true, ..follow::UpdateFilter::default() });
    let mut shown =
        LiveList { filter, list: List::default(), lines: BTreeMap::new(), listed: false, footer: None };
    let clock = session.clock().clone();
    let can_redraw = session.out.can_redraw();
    // When the screen became out of date, or `None` if nothing has changed since the last redraw.
    let mut stale_since: Option<Duration> = None;
    loop {
        let now = clock.monotonic();
        let left = stale_since.map_or(DRAW_MAX, |since| (since + DRAW_MIN).saturating_sub(now));
        if left.is_zero() {
            stale_since = None;
            shown.draw(session)?;
            continue;
        }
        let Some(update) = within(&*clock, left, changes.next()).await else {
            if can_redraw && shown.listed {
                stale_since = None;
                shown.draw(session)?;
            }
            continue;
        };
        let changed = shown.handle(session, client, request, update?).await?;
        if changed && can_redraw {
            stale_since = stale_since.or(Some(now));
        }
    }
}

struct LiveList {
    filter: ListFilter,
    list: List,
    /// The last line printed for each incident. Used when the list is printed line by line instead of being
    /// redrawn.
    lines: BTreeMap<u64, String>,
    listed: bool,
    /// The connection status, shown below the list.
    footer: Option<String>,
}

impl LiveList {
    /// Handles an update and returns whether the screen must be redrawn.
    async fn handle(
        &mut self,
        session: &mut Session,
        client: &Client,
        request: &Call<Paged<Incident>>,
        update: Update,
    ) -> anyhow::Result<bool> {
        match update {
            Update::Reset => self.listed = false,
            // Refetch the list, because only the server knows which resolved incidents belong in it.
            Update::Synced if !self.listed => {
                let mut before = std::mem::take(&mut self.list);
                let listed = self
                    .filter
                    .teams
                    .incidents(Purpose::ViewIncidents, client, request, self.filter.limit)
                    .await?;
                for incident in listed.items {
                    let number = Reverse(incident.incident_number);
                    if before.0.remove(&number).as_ref() != Some(&incident) {
                        self.print(session, &incident)?;
                    }
                    self.list.0.insert(number, incident);
                }
                self.listed = true;
                return Ok(true);
            }
            Update::Incident(incident) if self.listed => {
                let changed = self.list.observe((*incident).clone(), &self.filter);
                if changed {
                    self.print(session, &incident)?;
                }
                return Ok(changed);
            }
            Update::Synced | Update::Incident(_) | Update::Entry(_) => {}
            Update::Connection(change) => {
                let text = change.text(session.now());
                if session.out.can_redraw() {
                    let is_online =
                        matches!(change, ConnectionChange::Online { .. } | ConnectionChange::DatabaseBack);
                    self.footer = (!is_online).then_some(text);
                    return Ok(true);
                }
                session.out.note(&text);
            }
        }
        Ok(false)
    }

    /// Prints an incident as one line. Does nothing if the list is redrawn in place instead. Human-readable formats
    /// skip a line that has not changed.
    fn print(&mut self, session: &mut Session, incident: &Typed<Incident>) -> anyhow::Result<()> {
        if session.out.can_redraw() {
            return Ok(());
        }
        let number = incident.incident_number;
        let now = session.now();
        if !session.out.has_whole_objects() {
            let time_format = session.out.time_format(now);
            let cells =
                view::INCIDENT_COLUMNS.iter().map(|column| (column.cell)(incident, &time_format).to_string());
            let line = cells.collect::<Vec<_>>().join("\t");
            if self.lines.get(&number) == Some(&line) {
                return Ok(());
            }
            self.lines.insert(number, line);
            while self.lines.len() > 4 * self.filter.limit {
                self.lines.pop_first();
            }
        }
        session.out.print_item("incident", incident, &view::INCIDENT_COLUMNS, now)?;
        Ok(())
    }

    fn draw(&self, session: &mut Session) -> anyhow::Result<()> {
        let now = session.now();
        let mut items: Vec<_> = self.list.0.values().cloned().collect();
        items.sort_by_key(|incident| incident.rank());
        let count = match items.len() {
            0 => "no incidents".to_owned(),
            count => text::count_of(count, "incident"),
        };
        let count = count + &self.filter.teams.suffix();
        let below = match &self.footer {
            Some(footer) => format!("{count}; {footer}"),
            None => format!("{count} at {}", time_args::local_time(now, now)),
        };
        let columns = view::list_columns(&session.out.time_format(now));
        session.out.redraw(&items, &columns, &below, now)?;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use serde_json::{Value, json};

    use super::*;

    fn filter() -> ListFilter {
        ListFilter {
            statuses: vec!["triggered".to_owned(), "acknowledged".to_owned()],
            urgency: Some("high".to_owned()),
            services: vec!["PS".to_owned()],
            priorities: Vec::new(),
            user: None,
            teams: TeamScope::default(),
            held: false,
            key: Some("k".to_owned()),
            since: Timestamp::parse("2026-01-05T07:00:00Z"),
            limit: 2,
        }
    }

    fn read(json: Value) -> Typed<Incident> {
        Typed::read(json).unwrap()
    }

    fn incident(number: u64) -> Value {
        json!({
            "incident_number": number, "status": "triggered", "urgency": "high", "service": {"id": "PS"},
            "incident_key": "k", "created_at": "2026-01-05T07:00:00Z", "hold": null,
        })
    }

    #[test]
    fn client_side_filter_excludes_incident_that_fails_any_criterion() {
        assert!(filter().matches(&read(incident(1))));
        for (field, value) in [
            ("status", json!("resolved")),
            ("urgency", json!("low")),
            ("service", json!({"id": "PT"})),
            ("incident_key", json!("other")),
            ("created_at", json!("2026-01-05T06:59:59Z")),
            ("hold", json!({"type": "paused"})),
        ] {
            let mut other = incident(1);
            other[field] = value;
            assert!(!filter().matches(&read(other)), "{field}");
        }
        let any = ListFilter { urgency: None, services: Vec::new(), key: None, since: None, ..filter() };
        assert!(any.matches(&read(json!({"status": "acknowledged"}))));
    }

    #[test]
    fn live_list_signals_a_change_only_when_visible_rows_change() {
        let mut list = List::default();
        let mut observe = |incident: Value| list.observe(read(incident), &filter());
        assert!(observe(incident(1)));
        assert!(!observe(incident(1)));
        let mut other_key = incident(1);
        other_key["incident_key"] = json!("later");
        assert!(observe(other_key.clone()));
        other_key["incident_number"] = json!(9);
        assert!(!observe(other_key));
        assert!(observe(incident(2)) && observe(incident(3)));
        let mut resolved = incident(3);
        resolved["status"] = json!("resolved");
        assert!(observe(resolved.clone()) && !observe(resolved));
        let numbers: Vec<u64> = list.0.keys().map(|number| number.0).collect();
        assert_eq!(numbers, [2]);
    }
}
