//! The service list, with each service's status, open incidents and activity in the last hour. Services with
//! problems come first.

use std::collections::BTreeMap;

use pd_base::text::count_of;
use pd_base::time::Timestamp;
use ratatui::Frame;
use ratatui::style::Style;
use ratatui::text::Span;

use super::layout::Layout;
use super::rows::{self, Cells, count_glyph};
use crate::model::data::Service;
use crate::model::read::names;
use crate::model::{Model, Status};
use crate::text::{age, width as text_width};

const EMPTY: &str =
    "no services: define them in a file and run `pd apply -f FILE` (see docs/guides/config-as-code.md)";

/// Number of minutes that the `LAST HOUR` column covers.
const HOUR: usize = 60;

/// Returns the services that match the filter, worst status first.
pub(crate) fn sorted(model: &Model) -> Vec<&Service> {
    let filter = model.filter();
    let text = |service: &Service| {
        format!("{} {} {} {}", service.name, service.status, service.policy.name, names(&service.teams))
            .to_lowercase()
    };
    let all = model.team_services();
    let mut shown: Vec<&Service> =
        all.filter(|service| filter.is_empty() || filter.matches_text(&text(service))).collect();
    shown.sort_by_cached_key(|service| {
        let open = model.data.service_counts.get(&service.id);
        let counts = open.map_or((0, 0), |open| (open.triggered(), open.acknowledged));
        // Break ties by the age of the service's oldest unacknowledged incident, then by name.
        let waiting_since = open.and_then(|open| open.waiting_since()).unwrap_or(Timestamp::MAX);
        (rank(service), std::cmp::Reverse(counts), waiting_since, service.name.clone())
    });
    shown
}

/// Returns the sort key for a service's status, where 0 is the worst.
fn rank(service: &Service) -> u8 {
    match service.status.as_str() {
        "critical" => 0,
        "warning" => 1,
        "maintenance" => 2,
        "disabled" => 4,
        _ => 3,
    }
}

/// Summarizes the services by status, such as `5 services: 2 critical, 1 warning`. Returns `None` if there are no
/// services.
pub(super) fn status_text(model: &Model) -> Option<String> {
    let count_with = |status: &str| model.team_services().filter(|service| service.status == status).count();
    let counts =
        ["critical", "warning", "maintenance", "disabled"].map(|status| (count_with(status), status));
    let parts: Vec<_> =
        counts.iter().filter(|(n, _)| *n > 0).map(|(n, status)| format!("{n} {status}")).collect();
    let total = count_of(model.team_services().count(), "service");
    model.team_services().next().map(|_| {
        if parts.is_empty() {
            format!("{total}, all healthy")
        } else {
            format!("{total}: {}", parts.join(", "))
        }
    })
}

/// Column widths. A column with a width of 0 is hidden.
struct Columns {
    status: usize,
    name: usize,
    number: usize,
    oldest: usize,
    last: usize,
    strip: usize,
    policy: usize,
    teams: usize,
}

impl Columns {
    fn new(model: &Model, width: usize) -> Self {
        let (status, number, oldest, last, strip, policy, teams) = match width {
            0..58 => (6, 3, 6, 0, 0, 0, 0),
            58..100 => (13, 4, 6, 5, 12, 0, 0),
            100..140 => (13, 4, 6, 5, 12, 18, 12),
            _ => (13, 4, 6, 5, HOUR, 16, 12),
        };
        // If no service has a team, give that column's space to the service names.
        let teams =
            if model.data.services.iter().all(|service| service.teams.is_empty()) { 0 } else { teams };
        let longest =
            model.data.services.iter().map(|service| text_width(&service.policy.name)).max().unwrap_or(0);
        let policy = policy.min(longest.max("POLICY".len()));
        let taken = [status, number, number, oldest, last, strip, policy, teams];
        Self { status, name: Cells::rest(width, &taken), number, oldest, last, strip, policy, teams }
    }
}

pub(super) fn draw(model: &Model, frame: &mut Frame<'_>, layout: &Layout) {
    let columns = Columns::new(model, rows::width(layout));
    let title = model.settings.theme.title;
    let mut heading = Cells::default();
    heading.left("STATUS", columns.status, title);
    heading.left("SERVICE", columns.name, title);
    heading.right("TRIG", columns.number, title);
    heading.right("ACK", columns.number, title);
    heading.right("WAIT", columns.oldest, title);
    heading.right("LAST", columns.last, title);
    heading.left("LAST HOUR", columns.strip, title);
    heading.left("POLICY", columns.policy, title);
    heading.left("TEAMS", columns.teams, title);
    rows::headings(frame, layout, &heading.line());
    let services = sorted(model);
    let hours = HourlyActivity::new(model, columns.strip);
    let last = last_events(model);
    let empty = if model.list.team.is_some() { "no services for this team" } else { EMPTY };
    rows::draw(model, frame, layout, services.len(), empty, |buffer, area, index| {
        let Some(service) = services.get(index) else { return };
        let line = line(model, service, &columns, &hours, last.get(service.id.as_str()).copied());
        buffer.set_line(area.x, area.y, &line, area.width);
    });
}

fn line(
    model: &Model,
    service: &Service,
    columns: &Columns,
    hours: &HourlyActivity<'_>,
    event_at: Option<Timestamp>,
) -> ratatui::text::Line<'static> {
    let theme = &model.settings.theme;
    let open = model.data.service_counts.get(&service.id).cloned().unwrap_or_default();
    let (word, style) = status(model, service, columns.status < 12);
    let placeholder = if model.settings.icons { "·" } else { "-" };
    let number = |n: usize, style: Style| match n {
        0 => (placeholder.to_owned(), theme.faint),
        n => (n.to_string(), style),
    };
    let mut cells = Cells::default();
    cells.left(&word, columns.status, style);
    let name = if open.triggered() > 0 { theme.high } else { theme.plain };
    cells.left(&service.name, columns.name, name);
    let (text, style) = number(open.triggered(), theme.triggered);
    cells.right(&text, columns.number, style);
    let (text, style) = number(open.acknowledged, theme.acknowledged);
    cells.right(&text, columns.number, style);
    let wait_time = open.waiting_since().map(|at| age(model.now, at)).unwrap_or_default();
    cells.right(&wait_time, columns.oldest, theme.triggered);
    let last = service.last_incident_at.max(event_at).map(|at| age(model.now, at)).unwrap_or_default();
    cells.right(&last, columns.last, theme.faint);
    if columns.strip > 0 {
        cells.spans(hours.strip(model, &service.id, columns.strip));
    }
    cells.left(&service.policy.name, columns.policy, theme.faint);
    cells.left(&names(&service.teams), columns.teams, theme.faint);
    cells.line()
}

/// Returns the symbol and label for a service's status, and their style.
fn status(model: &Model, service: &Service, short: bool) -> (String, Style) {
    let theme = &model.settings.theme;
    let icons = model.settings.icons;
    let (sign, letter, brief, style) = match service.status.as_str() {
        "critical" => ("●", "!", "crit", theme.triggered),
        "warning" => ("◐", "~", "warn", theme.acknowledged),
        "active" => ("✓", "+", "ok", theme.good),
        "maintenance" => ("◌", "-", "maint", theme.held),
        "disabled" => ("✗", "x", "off", theme.faint),
        other => return (other.to_owned(), theme.plain),
    };
    let sign = if icons { sign } else { letter };
    let word = if short { brief } else { service.status.as_str() };
    (format!("{sign}{}{word}", if short { "" } else { " " }), style)
}

/// Returns the time of each service's latest trigger event since the TUI started.
fn last_events(model: &Model) -> BTreeMap<&str, Timestamp> {
    let mut last = BTreeMap::new();
    for line in model.data.log.iter().filter(|line| line.kind == "trigger") {
        let at = line.repeats.and_then(|(_, at)| at).unwrap_or(line.at);
        let newest = last.entry(line.service.id.as_str()).or_insert(at);
        *newest = at.max(*newest);
    }
    last
}

/// Incidents opened in the last hour, grouped by service and time bucket. Each bucket holds the number of incidents
/// and their worst status.
struct HourlyActivity<'a>(BTreeMap<&'a str, Vec<(usize, Status)>>);

impl<'a> HourlyActivity<'a> {
    fn new(model: &'a Model, columns: usize) -> Self {
        let mut hours: BTreeMap<&str, Vec<(usize, Status)>> = BTreeMap::new();
        if columns == 0 {
            return Self(hours);
        }
        let minutes_per_bin = HOUR / columns;
        for incident in model.data.incidents.values() {
            let Some(ago) = minutes_ago(model.now, incident.created_at).filter(|ago| *ago < HOUR) else {
                continue;
            };
            let bins = hours
                .entry(incident.service.id.as_str())
                .or_insert_with(|| vec![(0, Status::Resolved); columns]);
            if let Some((number, worst)) = bins.get_mut(columns - 1 - ago / minutes_per_bin) {
                *number += 1;
                *worst = incident.status.min(*worst);
            }
        }
        Self(hours)
    }

    fn strip(&self, model: &Model, service: &str, columns: usize) -> Vec<Span<'static>> {
        let theme = &model.settings.theme;
        let empty_bins = vec![(0, Status::Resolved); columns];
        let bins = self.0.get(service).unwrap_or(&empty_bins);
        let mut spans: Vec<_> = bins
            .iter()
            .map(|(number, worst)| {
                let style = match number {
                    0 => theme.faint,
                    _ => super::cells::status_style(theme, *worst),
                };
                Span::styled(count_glyph(*number, model.settings.icons), style)
            })
            .collect();
        spans.push(Span::raw(" "));
        spans
    }
}

/// Returns the number of minute boundaries between `at` and `now`, or `None` if `at` is in a future minute.
pub(super) fn minutes_ago(now: Timestamp, at: Timestamp) -> Option<usize> {
    let minute = |at: Timestamp| at.as_millis().div_euclid(60_000);
    usize::try_from(minute(now) - minute(at)).ok()
}
