//! Parses the filter and the order of incident lists.

use pd_domain::event::DedupKey;
use pd_domain::id::{PriorityId, ServiceId};
use pd_domain::query::incidents::listing::{HeldFilter, IncidentFilter, Sort, SortBy};
use pd_domain::state::State;
use pd_domain::user::Urgency;
use pd_store::archive;

use crate::rest::error::Error;
use crate::rest::fields::variant_of;
use crate::rest::listing::TeamFilter;
use crate::rest::query::Query;

/// Parses the query. Without `since` and `until` there is no limit of age.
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

/// Adds the filter `team_ids[]`: an incident belongs to the teams of its service.
pub(super) fn with_teams(
    mut filter: IncidentFilter,
    query: &Query,
    state: &State,
) -> Result<IncidentFilter, Error> {
    let teams = TeamFilter::parse(query, state)?;
    if !teams.is_set() {
        return Ok(filter);
    }
    let theirs = state.services.values().filter(|service| teams.matches(service.escalation_policy));
    let named = |id: &ServiceId| filter.services.is_empty() || filter.services.contains(id);
    filter.services = theirs.map(|service| service.id).filter(named).collect();
    filter.matches_nothing = filter.services.is_empty();
    Ok(filter)
}

/// The filter for the archive; `None` if nothing there can match.
pub(super) fn for_archive(filter: &IncidentFilter) -> Option<archive::Filter> {
    let resolved = filter.statuses.is_empty() || filter.statuses.contains(&"resolved");
    // Resolved incidents have no assignees, only participants.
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

/// An addition of `pd`: `held=only` lists only held incidents; `held=all` includes them.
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

/// Parses `sort_by=field[:asc|desc]`; the default is by number, oldest first. A second field decides between equals.
pub(super) fn sort(query: &Query) -> Result<Sort, Error> {
    let fields = query.all("sort_by").flat_map(|text| text.split(','));
    let mut fields = fields.map(field).collect::<Result<Vec<_>, _>>()?.into_iter();
    let Some(first) = fields.next() else { return Ok(Sort::default()) };
    let then = fields
        .next()
        .map(|it| (it.by, it.descending))
        .filter(|then| *then != (SortBy::Number, first.descending));
    if fields.next().is_some() {
        return Err(Error::invalid("sort_by: cannot sort by more than two fields"));
    }
    Ok(Sort { then, ..first })
}

fn field(text: &str) -> Result<Sort, Error> {
    let (name, direction) = text.trim().split_once(':').unwrap_or((text.trim(), "asc"));
    let by = match name {
        // Numbers are given in order of opening.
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
    fn orders() {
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
    fn the_archive_is_asked_only_for_what_can_be_there() {
        for (query, asked) in [
            ("", true),
            ("statuses[]=resolved&statuses[]=triggered", true),
            ("statuses[]=triggered&statuses[]=acknowledged", false),
            ("user_ids[]=P123456", false),
            ("team_ids[]=P123456", false),
            ("service_ids[]=P123456", true),
        ] {
            assert_eq!(for_archive(&parse(&Query::parse(query)).unwrap()).is_some(), asked, "{query}");
        }
        for query in ["statuses[]=open", "urgencies[]=mid", "user_ids[]=ann", "since=soon"] {
            assert!(parse(&Query::parse(query)).is_err(), "{query}");
        }
    }
}
