//! Warns about incidents that can still page after a command that is meant to silence them. The warnings are only
//! hints, so a failed lookup prints nothing.

use std::collections::BTreeMap;

use pd_base::encoding::shell_quote;
use pd_base::kind::Kind;
use pd_base::text;
use pd_base::time::Timestamp;
use pd_client::{Client, Typed};
use pd_wire::endpoint::Call;
use pd_wire::rest::envelope::Paged;
use pd_wire::rest::incident::{Incident, IncidentStatus};
use pd_wire::rest::maintenance_window::MaintenanceWindow;
use pd_wire::{endpoints, param};

use super::view;
use crate::output::escape;
use crate::services::condition;
use crate::session::Session;
use crate::{lookup, time_args};

/// Maximum number of incidents to fetch. Matches the largest range allowed on the command line.
const INCIDENTS_READ: usize = 250;
const INCIDENTS_NAMED: usize = 10;
const SERVICES_CHECKED: usize = 3;
const SERVICES_PER_REQUEST: usize = 50;
const WINDOWS_READ: usize = 1000;
const WINDOWS_CHECKED: usize = 10;

/// Prints a reminder that a snooze ends when its incident resolves. If the alert then fires again, it opens a new
/// incident and pages. The reminder is skipped for services that reopen incidents.
pub(super) async fn after_snooze(session: &mut Session, client: &Client, snoozed: &[Typed<Incident>]) {
    if !session.out.is_prose() || client.target().is_pagerduty() {
        return;
    }
    warn_of_auto_resolve(session, snoozed);
    let with_alerts = snoozed.iter().filter(|incident| incident.alert_counts.triggered > 0);
    let by_service = BTreeMap::from_iter(with_alerts.map(|incident| (&incident.service.id, incident)));
    for (id, incident) in by_service.into_iter().take(SERVICES_CHECKED) {
        let Ok(service) = client.one(&endpoints::GET_SERVICE.call_at(id)).await else { return };
        if service.reopen_within.is_none() {
            session.out.note(&format!(
                "if the alert of {} resolves and fires again, it pages as a new incident; to keep it snoozed, run \
                 `{} service set {} --reopen-within 1h`",
                view::number(incident), session.global.program(),
                escape(&shell_quote(incident.service.name()))
            ));
        }
    }
}

/// Warns if the page at the end of a snooze will never come.
fn warn_of_auto_resolve(session: &mut Session, snoozed: &[Typed<Incident>]) {
    let resolving = snoozed.iter().filter_map(|incident| {
        let resolves_at = pending_action_at(incident, "resolve")?;
        (resolves_at <= pages_again_at(incident)?).then_some((incident, resolves_at))
    });
    for (incident, at) in resolving.take(INCIDENTS_NAMED) {
        session.out.warn(&format!(
            "{} auto-resolves at {}, before the snooze ends",
            view::number(incident),
            time_args::zoned_time(&at.to_string())
        ));
    }
}

/// Warns about acknowledged incidents that can page again before the snooze ends. `pd snooze --all` skips incidents
/// that are already acknowledged. `acknowledged` is the request that lists those incidents.
pub(super) async fn after_snoozing_all(
    session: &mut Session,
    client: &Client,
    acknowledged: &Call<Paged<Incident>>,
    snoozed: &[Typed<Incident>],
    end: Timestamp,
) {
    let was_skipped = |incident: &Incident| {
        pages_again_at(incident).is_some_and(|at| at < end)
            && !snoozed.iter().any(|other| other.head.id == incident.head.id)
    };
    let Some(open) = OpenIncidents::find(client, acknowledged, was_skipped).await else { return };
    session.out.warn(&format!(
        "--all skips acknowledged incidents, so {} can page sooner; to silence {}, run `{} snooze {} --for DURATION`",
        open.names(),
        open.pronoun(), session.global.program(),
        open.ranges()
    ));
}

/// Warns if an acknowledgment or snooze replaced a longer hold. In that case, the incident will page sooner than it
/// would have.
pub(super) fn after_ending_holds(
    session: &mut Session,
    before: &[Typed<Incident>],
    after: &[Typed<Incident>],
) {
    for incident in after {
        let earlier = before.iter().find(|earlier| earlier.head.id == incident.head.id);
        let Some(hold) = earlier.and_then(|earlier| earlier.hold.as_ref()) else { continue };
        let hold_end = hold.until.as_deref().and_then(Timestamp::parse).unwrap_or(Timestamp::MAX);
        if let Some(at) = pages_again_at(incident).filter(|at| *at < hold_end) {
            session.out.warn(&format!(
                "{} is no longer held, so it pages at {}, before its hold would have ended",
                view::number(incident),
                time_args::zoned_time(&at.to_string())
            ));
        }
    }
}

/// Returns when the incident's acknowledgment or snooze expires.
fn pages_again_at(incident: &Incident) -> Option<Timestamp> {
    pending_action_at(incident, "unacknowledge")
}

fn pending_action_at(incident: &Incident, kind: &str) -> Option<Timestamp> {
    let action = incident.pending_actions.iter().find(|action| action.kind == kind)?;
    Timestamp::parse(&action.at)
}

/// Warns that incidents that are already open can still page. A maintenance window holds only the incidents that
/// open while the window is active.
pub(crate) async fn after_window(session: &mut Session, client: &Client, window: &MaintenanceWindow) {
    let name = if window.description.is_empty() { &window.head.id } else { &window.description };
    // A window in a dry run has no ID yet.
    let name = if name.is_empty() { "the window".to_owned() } else { format!("the window \"{name}\"") };
    condition::warn(session, &name, window.condition.as_deref());
    let services: Vec<_> = window.services.iter().map(|service| service.id.as_str()).collect();
    let end = Timestamp::parse(&window.end_time);
    let can_page = |incident: &Incident| {
        let snoozed_until = incident.snoozed_until.as_deref().and_then(Timestamp::parse);
        incident.hold.is_none() && snoozed_until < end
    };
    let Some(open) = OpenIncidents::find(client, &open_incidents_request(&services), can_page).await else {
        return;
    };
    let is_unacknowledged = |incident: &Typed<Incident>| incident.status == IncidentStatus::Triggered;
    let (which, arguments) = if window.condition.is_some() {
        // Some incidents may be unrelated to the maintenance, so suggesting a command for all of them could silence
        // a real outage.
        ("one that belongs to the maintenance", "INCIDENT".to_owned())
    } else if open.more || (open.are_many() && open.incidents.iter().all(is_unacknowledged)) {
        (open.pronoun(), select_all(&services))
    } else {
        (open.pronoun(), open.ranges())
    };
    let when = if window.status == "future" { " when the window starts" } else { "" };
    session.out.warn(&format!(
        "{} does not silence incidents that are already open, so {} can still page; to silence {which}{when}, run \
         `{} snooze {arguments} --for DURATION`",
        escape(&name), open.names(), session.global.program()
    ));
}

/// Returns a warning that the incidents held by the window page once it ends, if it holds any. Call this before ending
/// the window, because that releases them.
pub(crate) async fn before_ending_window(
    client: &Client,
    window: &MaintenanceWindow,
    is_dry_run: bool,
) -> Option<String> {
    let services: Vec<_> = window.services.iter().map(|service| service.id.as_str()).collect();
    let request = open_incidents_request(&services).with(param::HELD, "only");
    let is_held_by_window = |incident: &Incident| {
        let holder = incident.hold.as_ref().and_then(|hold| hold.maintenance_window.as_ref());
        holder.is_some_and(|holder| holder.id == window.head.id)
    };
    let held = OpenIncidents::find(client, &request, is_held_by_window).await?;
    let effect = if is_dry_run { "holds" } else { "held" };
    let pages = if is_dry_run { "would page" } else { "will page now" };
    Some(format!(
        "the window {effect} {}, which {pages} unless another window covers {}",
        held.names(),
        held.pronoun()
    ))
}

/// Fetches the current and future maintenance windows.
pub(crate) async fn open_windows(client: &Client) -> Option<Vec<MaintenanceWindow>> {
    let request = endpoints::LIST_WINDOWS.call().with(param::WINDOW_STATE, "open");
    let found = client.list::<MaintenanceWindow>(&request, WINDOWS_READ).await.ok()?;
    Some(found.items.iter().map(|window| MaintenanceWindow::clone(window)).collect())
}

/// Calls `after_window` for each window that is new or has changed since `before`. The plan cannot be used to find
/// these windows. It lists only their descriptions, and descriptions are not unique.
pub(crate) async fn after_windows(session: &mut Session, client: &Client, before: &[MaintenanceWindow]) {
    let windows = open_windows(client).await.unwrap_or_default();
    for window in windows.iter().filter(|window| !before.contains(window)).take(WINDOWS_CHECKED) {
        after_window(session, client, window).await;
    }
}

/// Warns that a disabled service's open incidents keep escalating, even though the service opens no new incidents.
pub(crate) async fn after_disabling(session: &mut Session, client: &Client, services: &[&str]) {
    let request = open_incidents_request(services).with(param::HELD, "all");
    // A hold with no end time is released only by an event. A disabled service receives no events, so such an
    // incident cannot page.
    let can_page = |incident: &Incident| incident.hold.as_ref().is_none_or(|hold| hold.until.is_some());
    let Some(open) = OpenIncidents::find(client, &request, can_page).await else { return };
    let has_held = open.incidents.iter().any(|incident| incident.hold.is_some());
    // `--all` skips held incidents, so suggest explicit numbers if any incident is held.
    let arguments = if open.are_many() && !has_held { select_all(services) } else { open.ranges() };
    session.out.warn(&format!(
        "disabling a service does not silence its open incidents, so {} can still page; to silence {}, run \
         `{} resolve {arguments}`",
        open.names(),
        open.pronoun(),
        session.global.program()
    ));
}

/// Like [`after_disabling`], but takes service names, because a plan does not include IDs.
pub(crate) async fn after_disabling_by_name(session: &mut Session, client: &Client, names: &[String]) {
    for names in names.chunks(SERVICES_PER_REQUEST) {
        let Ok(ids) = lookup::ids(client, Kind::Service, names).await else { return };
        let ids: Vec<_> = ids.iter().map(String::as_str).collect();
        after_disabling(session, client, &ids).await;
    }
}

/// Builds a request for the open incidents of these services, or of all services if the list is empty.
fn open_incidents_request(services: &[&str]) -> Call<Paged<Incident>> {
    let mut request = endpoints::LIST_INCIDENTS
        .call()
        .with(param::DATE_RANGE, "all")
        .with(param::SORT_INCIDENTS, "incident_number:asc")
        .with(param::STATUSES, "triggered")
        .with(param::STATUSES, "acknowledged");
    for service in services {
        request = request.with(param::SERVICE_IDS, (*service).to_owned());
    }
    request
}

fn select_all(services: &[&str]) -> String {
    let filters: Vec<_> = services.iter().map(|id| format!(" --service {}", escape(id))).collect();
    format!("--all{}", filters.concat())
}

/// The incidents that a hint refers to, in ascending order of number.
struct OpenIncidents {
    incidents: Vec<Typed<Incident>>,
    /// Whether there are more incidents than were fetched.
    more: bool,
}

impl OpenIncidents {
    async fn find(
        client: &Client,
        request: &Call<Paged<Incident>>,
        can_page: impl Fn(&Incident) -> bool,
    ) -> Option<Self> {
        if client.target().is_pagerduty() {
            return None;
        }
        let mut found = client.list::<Incident>(request, INCIDENTS_READ).await.ok()?;
        found.items.retain(|incident| can_page(incident));
        (!found.items.is_empty()).then_some(Self { incidents: found.items, more: found.more })
    }

    fn are_many(&self) -> bool {
        self.more || self.incidents.len() > INCIDENTS_NAMED
    }

    fn names(&self) -> String {
        if !self.are_many() {
            return view::numbers(&self.incidents);
        }
        let at_least = if self.more { "at least " } else { "" };
        format!("{at_least}{}", text::count_of(self.incidents.len(), "incident"))
    }

    fn pronoun(&self) -> &'static str {
        if self.incidents.len() == 1 { "it" } else { "them" }
    }

    /// Formats the incidents as command-line arguments, such as `1 2 5-9`.
    fn ranges(&self) -> String {
        let numbers: Vec<_> = self.incidents.iter().map(|incident| incident.incident_number).collect();
        let mut words = Vec::new();
        for run in numbers.chunk_by(|one, next| one + 1 == *next) {
            match run {
                [first, _, .., last] => words.push(format!("{first}-{last}")),
                few => words.extend(few.iter().map(ToString::to_string)),
            }
        }
        words.join(" ")
    }
}
