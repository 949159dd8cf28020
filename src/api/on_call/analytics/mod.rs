//! `/analytics/metrics`: report metrics in PagerDuty's format.

mod incidents;
mod responders;
mod selection;

use std::cmp::Ordering;
use std::time::Duration;

use pd_domain::analysis::report::analytics::Effort;
use pd_domain::id::TeamId;
use pd_domain::state::State;
use pd_wire::endpoints;
use pd_wire::rest::analytics::{Analytics, AnalyticsRequest, EffortMetrics, RowKey, SortOrder};
use serde::Serialize;
use serde_json::{Value, json};

use self::incidents::Grouping;
use crate::rest::error::{ApiResult, Error};
use crate::routes::Routes;

/// The fields of [`RowKey`]. A row includes only the fields that it is grouped by.
const KEY_FIELDS: [&str; 7] =
    ["range_start", "service_name", "service_id", "responder_name", "responder_id", "team_name", "team_id"];

pub(crate) fn routes() -> Routes {
    Routes::default()
        .add(endpoints::ANALYZE_INCIDENTS, |cx, request| incidents::metrics(cx, request, Grouping::None))
        .add(endpoints::ANALYZE_SERVICES, |cx, request| incidents::metrics(cx, request, Grouping::Service))
        .add(endpoints::ANALYZE_TEAMS, |cx, request| incidents::metrics(cx, request, Grouping::Team))
        .add(endpoints::ANALYZE_RESPONDERS, responders::in_total)
        .add(endpoints::ANALYZE_TEAM_RESPONDERS, responders::by_team)
}

fn team_key(state: &State, team: Option<TeamId>) -> RowKey {
    let team = team.and_then(|id| state.teams.get(&id));
    RowKey {
        team_id: team.map(|team| team.id.to_string()),
        team_name: team.map(|team| team.name.to_string()),
        ..RowKey::default()
    }
}

fn effort_metrics(state: &State, effort: &Effort) -> EffortMetrics {
    let interruptions = effort.interruptions(|user, at| state.user_zone_at(user, at));
    EffortMetrics {
        total_interruptions: interruptions.business_hours
            + interruptions.off_hours
            + interruptions.sleep_hours,
        total_business_hour_interruptions: interruptions.business_hours,
        total_off_hour_interruptions: interruptions.off_hours,
        total_sleep_hour_interruptions: interruptions.sleep_hours,
        total_notifications: effort.notifications,
        total_engaged_seconds: effort.engaged.iter().sum::<Duration>().as_secs(),
    }
}

/// Returns the mean rounded to an integer, because PagerDuty clients reject fractions.
fn mean(sum: u64, count: u64) -> Option<u64> {
    (sum + count / 2).checked_div(count)
}

fn mean_seconds(times: &[Duration]) -> Option<u64> {
    // Truncate to whole seconds first, as the percentiles do, so that the mean never exceeds the largest value.
    mean(times.iter().map(Duration::as_secs).sum(), times.len() as u64)
}

/// Builds the response with the rows in the requested order. By default, rows are sorted by key.
fn respond<Row: Serialize + Default>(
    mut data: Vec<Row>,
    request: AnalyticsRequest,
) -> ApiResult<Analytics<Row>> {
    // PagerDuty documents `created_at` as the default, although rows have no such field.
    let field =
        request.order_by.as_deref().map(|field| if field == "created_at" { "range_start" } else { field });
    if let Some(field) = field {
        if !KEY_FIELDS.contains(&field) && json!(Row::default()).get(field).is_none() {
            return Err(Error::invalid(format!("order_by: the rows have no field `{field}`")));
        }
        let mut keyed: Vec<(Value, Row)> =
            data.into_iter().map(|row| (json!(row)[field].clone(), row)).collect();
        keyed.sort_by(
            |(a, _), (b, _)| {
                if request.order == Some(SortOrder::Asc) { compare(a, b) } else { compare(b, a) }
            },
        );
        data = keyed.into_iter().map(|(_, row)| row).collect();
    }
    Ok(Analytics { data, request })
}

/// Compares two JSON values. Null sorts before any number or string.
fn compare(a: &Value, b: &Value) -> Ordering {
    a.as_f64().partial_cmp(&b.as_f64()).unwrap_or(Ordering::Equal).then_with(|| a.as_str().cmp(&b.as_str()))
}
