//! Parses the filter and sort order of incident lists.

use pd_domain::event::DedupKey;
use pd_domain::id::{PriorityId, ServiceId};
use pd_domain::query::incidents::listing::{HeldFilter, IncidentFilter, Row, Sort, SortBy};
use pd_domain::state::State;
use pd_domain::user::Urgency;
use pd_store::archive;

use crate::rest::error::Error;
use crate::rest::fields::variant_of;
use crate::rest::listing::TeamFilter;
use crate::rest::query::Query;

/// Parses the filter from the query. Without `since` and `until`, incidents of any age match.
pub(super) fn parse(query: &Query) -> Result<IncidentFilter, Error> {
    let all_dates = query.get("date_range") == Some("all");
    let time = |name| if all_dates { Ok(None) } else { query.time(name) };
    Ok(IncidentFilter {
        statuses: statuses(query)?,
        services: query.parse_all("service_ids", "a service ID")?,
        urgencies: query
            .all("urgencies")
            .map(|text| variant_of("urgencies[]", text, Urgency::as_str))
            .collect::<Result<_, _>>()?,
        users: query.parse_all("user_ids", "a user ID")?,
        involved: Vec::new(),
        priorities: query.all("priority_ids").map(priority).collect::<Result<_, _>>()?,
        key: query.get("incident_key").map(DedupKey::new),
        since: time("since")?,
        until: time("until")?,
        held: held(query)?,
        matches_nothing: query.get("team_ids").is_some(),
    })
}

/// Applies the `team_ids[]` filter. An incident belongs to its service's teams.
pub(super) fn with_teams(
    mut filter: IncidentFilter,
    query: &Query,
    state: &State,
) -> Result<IncidentFilter, Error> {
    let teams = TeamFilter::parse(query, state)?;
    if !teams.is_set() {
        return Ok(filter);
    }
    let team_services = state.services.values().filter(|service| teams.matches(service.escalation_policy));
    let is_requested = |id: &ServiceId| filter.services.is_empty() || filter.services.contains(id);
    filter.services = team_services.map(|service| service.id).filter(is_requested).collect();
    filter.matches_nothing = filter.services.is_empty();
    Ok(filter)
}

/// Returns the matching incidents in the state, ordered by number. `team_ids[]` also matches an open incident that
/// was reassigned to one of the team's policies, because the team is being paged for it.
pub(super) fn live_rows(filter: &IncidentFilter, query: &Query, state: &State) -> Result<Vec<Row>, Error> {
    let teams = TeamFilter::parse(query, state)?;
    if !teams.is_set() {
        return Ok(filter.rows(state));
    }
    let services = query.parse_all("service_ids", "a service ID")?;
    let mut rows = IncidentFilter { services, matches_nothing: false, ..filter.clone() }.rows(state);
    rows.retain(|row| {
        state.incidents.get(&row.number).is_some_and(|incident| {
            filter.services.contains(&incident.service)
                || (incident.is_open() && teams.matches(incident.policy))
        })
    });
    Ok(rows)
}

/// Returns the equivalent filter for the archive, or `None` if no archived incident can match.
pub(super) fn for_archive(filter: &IncidentFilter) -> Option<archive::Filter> {
    let resolved = filter.statuses.is_empty() || filter.statuses.contains(&"resolved");
    // Resolved incidents have no assignees, so a user filter can match them only by involvement.
    let any_user = filter.users.is_empty() || !filter.involved.is_empty();
    let not_held = filter.held != HeldFilter::Only;
    (resolved && any_user && not_held && !filter.matches_nothing).then(|| archive::Filter {
        services: filter.services.clone(),
        urgencies: filter.urgencies.clone(),
        key: filter.key.clone(),
        users: filter.users.clone(),
        since: filter.since,
        until: filter.until,
    })
}

/// Parses `held`, a `pd` extension. `held=only` lists only held incidents, and `held=all` includes them with the
/// rest.
fn held(query: &Query) -> Result<HeldFilter, Error> {
    match query.get("held") {
        None => Ok(HeldFilter::Hidden),
        Some("all") => Ok(HeldFilter::All),
        Some("only") => Ok(HeldFilter::Only),
        Some(other) => Err(Error::invalid(format!("held: `{other}` is not one of all, only"))),
    }
}

fn priority(text: &str) -> Result<Option<PriorityId>, Error> {
    let invalid = |_| Error::invalid(format!("priority_ids[]: `{text}` is not a priority ID or `none`"));
    if text == "none" { Ok(None) } else { text.parse().map(Some).map_err(invalid) }
}

fn statuses(query: &Query) -> Result<Vec<&'static str>, Error> {
    let known = ["triggered", "acknowledged", "resolved"];
    query
        .all("statuses")
        .map(|text| {
            known.into_iter().find(|status| *status == text).ok_or_else(|| {
                Error::invalid(format!(
                    "statuses[]: `{text}` is not one of triggered, acknowledged, resolved"
                ))
            })
        })
        .collect()
}

/// Parses `sort_by=field[:asc|desc]`. The default is by number, oldest first. A second field breaks ties.
pub(super) fn sort(query: &Query) -> Result<Sort, Error> {
    let fields = query.all("sort_by").flat_map(|text| text.split(','));
    let mut fields = fields.map(field).collect::<Result<Vec<_>, _>>()?.into_iter();
    let Some(first) = fields.next() else { return Ok(Sort::default()) };
    let then = fields
        .next()
        .map(|second| (second.by, second.descending))
        .filter(|then| *then != (SortBy::Number, first.descending));
    if fields.next().is_some() {
        return Err(Error::invalid("sort_by: cannot sort by more than two fields"));
    }
    Ok(Sort { then, ..first })
}

fn field(text: &str) -> Result<Sort, Error> {
    let (name, direction) = text.trim().split_once(':').unwrap_or((text.trim(), "asc"));
    let by = match name {
        // Numbers are assigned in the order in which incidents are opened.
        "incident_number" | "created_at" => SortBy::Number,
        "resolved_at" => SortBy::ResolvedAt,
        "urgency" => SortBy::Urgency,
        _ => {
            return Err(Error::invalid(format!(
                "sort_by: `{name}` is not one of incident_number, created_at, resolved_at, urgency"
            )));
        }
    };
    match direction {
        "asc" => Ok(Sort { by, descending: false, then: None }),
        "desc" => Ok(Sort { by, descending: true, then: None }),
        _ => Err(Error::invalid(format!("sort_by: invalid direction `{direction}`; expected asc or desc"))),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test may fail")]

    use super::*;

    #[test]
    fn sort_by_is_parsed_and_validated() {
        for (query, expected) in [
            ("", Some((SortBy::Number, false))),
            ("sort_by=created_at:desc", Some((SortBy::Number, true))),
            ("sort_by=urgency:desc,incident_number:desc", Some((SortBy::Urgency, true))),
            ("sort_by[]=resolved_at", Some((SortBy::ResolvedAt, false))),
            ("sort_by=urgency:desc,created_at:asc", Some((SortBy::Urgency, true))),
            ("sort_by=urgency,resolved_at,created_at", None),
            ("sort_by=title", None),
            ("sort_by=urgency:up", None),
        ] {
            let found = sort(&Query::parse(query)).ok().map(|sort| (sort.by, sort.descending));
            assert_eq!(found, expected, "{query}");
        }
    }

    #[test]
    fn archive_is_queried_only_if_filter_can_match_archived_incidents() {
        for (query, is_queried) in [
            ("", true),
            ("statuses[]=resolved&statuses[]=triggered", true),
            ("statuses[]=triggered&statuses[]=acknowledged", false),
            ("user_ids[]=P123456", false),
            ("team_ids[]=P123456", false),
            ("service_ids[]=P123456", true),
        ] {
            assert_eq!(for_archive(&parse(&Query::parse(query)).unwrap()).is_some(), is_queried, "{query}");
        }
        for query in ["statuses[]=open", "urgencies[]=mid", "user_ids[]=ann", "since=soon"] {
            assert!(parse(&Query::parse(query)).is_err(), "{query}");
        }
    }
}
