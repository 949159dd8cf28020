//! Finds the incidents given as command arguments. Ranges such as `4-15` and lists such as `4,7` are expanded.

use std::ops::RangeInclusive;

use futures_util::StreamExt as _;
use pd_base::text::count_of;
use pd_client::incidents::IncidentName;
use pd_client::{Client, Error, RoutingKeyFilter, Typed};
use pd_wire::rest::incident::{Incident, IncidentStatus};

use crate::output::escape;
use crate::session::{Session, incident_names};

/// Maximum number of incidents that one argument can expand to. This matches the maximum number of incidents that
/// one request can change.
const RANGE_MAX: u64 = 250;
const CONCURRENT_LOOKUPS: usize = 8;

/// A name, and the result of looking it up.
pub(super) type Lookup = (String, Result<Typed<Incident>, Error>);

/// How to choose among the open incidents that share a dedup key.
#[derive(Clone, Copy)]
pub(super) enum Choice<'a> {
    /// Fail, because changing the wrong incident does harm.
    Unique,
    /// Take the newest, with a warning. This is for commands that only read.
    Newest,
    /// Like `Unique`, but ignore all incidents that were triggered with other routing keys.
    SentWith(&'a RoutingKeyFilter<'a>),
}

/// Looks up each name. If a name is both an existing dedup key and a valid range, the dedup key wins.
///
/// # Errors
/// Returns an error if a name is ambiguous. That is a usage error, so the command must not act on the other names
/// either.
pub(super) async fn find(
    session: &mut Session,
    client: &Client,
    names: Vec<String>,
    choice: Choice<'_>,
) -> anyhow::Result<Vec<Lookup>> {
    let found = find_all(client, &names, choice).await;
    if let ([name], [Ok(incident)]) = (names.as_slice(), found.as_slice()) {
        warn_if_number_may_be_key(session, client, name, incident, choice).await;
    }
    let mut lookups = Vec::new();
    for (name, result) in names.into_iter().zip(found) {
        let result = match choice {
            Choice::Newest => or_newest(session, client, result).await,
            Choice::Unique | Choice::SentWith(_) => result,
        };
        match (result, parse_ranges(&name)) {
            (Err(error @ (Error::Ambiguous { .. } | Error::SharedDedupKey { .. })), _) => {
                return Err(error.into());
            }
            (Err(Error::NotFound { .. }), Some(ranges)) => {
                match expand(session, client, &name, &ranges, choice).await {
                    Ok(expanded) => lookups.extend(expanded),
                    Err(error) => lookups.push((name, Err(error))),
                }
            }
            (result, _) => lookups.push((name, result)),
        }
    }
    Ok(lookups)
}

/// Like [`find`], but fails unless every incident is found. Duplicates are removed.
pub(super) async fn find_every(
    session: &mut Session,
    client: &Client,
    names: Vec<String>,
    choice: Choice<'_>,
) -> anyhow::Result<Vec<Typed<Incident>>> {
    let mut incidents: Vec<Typed<Incident>> = Vec::new();
    for (_, result) in find(session, client, names, choice).await? {
        let incident = result?;
        if !incidents.iter().any(|known| known.head.id == incident.head.id) {
            incidents.push(incident);
        }
    }
    Ok(incidents)
}

/// Finds the incident for a command that only reads it. If the argument is `-`, the name is read from standard input.
pub(super) async fn find_to_read(
    session: &mut Session,
    client: &Client,
    argument: String,
) -> anyhow::Result<Typed<Incident>> {
    let name = incident_names(vec![argument])?.remove(0);
    let result = client.find_incident(&name).await;
    let incident = or_newest(session, client, result).await?;
    warn_if_number_may_be_key(session, client, &name, &incident, Choice::Newest).await;
    Ok(incident)
}

/// Whether the word is a number without `#`, and so may also be a dedup key, such as a job's number.
pub(super) fn is_bare_number(word: &str) -> bool {
    !word.starts_with('#') && matches!(IncidentName::guess(word), IncidentName::Number(_))
}

/// Warns if `name` was taken as an incident number, although the caller may have meant a dedup key.
async fn warn_if_number_may_be_key(
    session: &mut Session,
    client: &Client,
    name: &str,
    incident: &Incident,
    choice: Choice<'_>,
) {
    let number = incident.incident_number;
    if !is_bare_number(name) || name.parse() != Ok(number) || incident.incident_key.as_deref() == Some(name) {
        return;
    }
    if matches!(choice, Choice::SentWith(_)) {
        session.out.warn(&format!(
            "`{name}` is not a dedup key here, so it means #{number}; with --event, it never would"
        ));
    } else if let Ok(others) = client.open_incidents_with_key(name).await
        && let Some(other) = others.iter().find(|other| other.incident_number != number)
    {
        let other = other.incident_number;
        session.out.warn(&format!("`{name}` means #{number}, not #{other}, which has it as its dedup key"));
    }
}

async fn or_newest(
    session: &mut Session,
    client: &Client,
    result: Result<Typed<Incident>, Error>,
) -> Result<Typed<Incident>, Error> {
    let Err(Error::SharedDedupKey { key, newest_id, candidates }) = result else { return result };
    let newest = client.incident(&newest_id).await?;
    session.out.warn(&format!(
        "{} open incidents have the dedup key `{}`; using the newest, #{}",
        candidates.len(),
        escape(&key),
        newest.incident_number
    ));
    Ok(newest)
}

/// Looks up incidents concurrently. The results are in the same order as `names`.
async fn find_all(
    client: &Client,
    names: &[String],
    choice: Choice<'_>,
) -> Vec<Result<Typed<Incident>, Error>> {
    let lookups = names.iter().map(|name| find_one(client, name, choice));
    futures_util::stream::iter(lookups).buffered(CONCURRENT_LOOKUPS).collect().await
}

async fn find_one(client: &Client, name: &str, choice: Choice<'_>) -> Result<Typed<Incident>, Error> {
    let incident = match choice {
        Choice::SentWith(filter) => filter.find_incident(name).await?,
        Choice::Unique | Choice::Newest => client.find_incident(name).await?,
    };
    follow_duplicates(client, incident).await
}

/// If the incident turned out to be a duplicate after a database outage, returns the one that was kept, so that the
/// number from a page keeps working.
pub(super) async fn follow_duplicates(
    client: &Client,
    mut incident: Typed<Incident>,
) -> Result<Typed<Incident>, Error> {
    const DUPLICATES_MAX: usize = 10;
    for _ in 0..DUPLICATES_MAX {
        let Some(reason) = incident.resolve_reason.as_ref().filter(|reason| reason.duplicate) else { break };
        let Some(kept) = reason.incident.as_ref().map(|kept| kept.id.clone()) else { break };
        incident = client.find_incident(&kept).await?;
    }
    Ok(incident)
}

/// Whether the word consists of incident numbers: `4`, `4-15` or `4,7`.
pub(super) fn is_numeric(word: &str) -> bool {
    parse_number(word).is_some() || parse_ranges(word).is_some()
}

/// Whether the word cannot refer to an incident, and so may be a value such as a duration or a user.
pub(super) async fn is_unknown(session: &mut Session, word: &str) -> anyhow::Result<bool> {
    // `-`, ranges and lists are checked later, together with the other incident arguments.
    if word == "-" || parse_ranges(word).is_some() {
        return Ok(false);
    }
    match session.client().await?.find_incident(word.trim_start_matches("incident/")).await {
        Ok(_) => Ok(false),
        Err(Error::NotFound { .. }) => Ok(true),
        Err(error) => Err(error.into()),
    }
}

async fn expand(
    session: &mut Session,
    client: &Client,
    name: &str,
    ranges: &[RangeInclusive<u64>],
    choice: Choice<'_>,
) -> Result<Vec<Lookup>, Error> {
    let not_found = |reason: String| Error::NotFound {
        message: format!("incident {name} not found: {reason}"),
        path: "/incidents".to_owned(),
        is_unknown_path: false,
    };
    let count = ranges
        .iter()
        .fold(0_u64, |count, range| count.saturating_add(range.end().saturating_sub(*range.start()) + 1));
    if count > RANGE_MAX || ranges.iter().any(RangeInclusive::is_empty) {
        return Err(not_found(format!(
            "a range must go from low to high, and cover at most {RANGE_MAX} incidents"
        )));
    }
    let numbers: Vec<u64> = ranges.iter().cloned().flatten().collect();
    let names: Vec<String> = numbers.iter().map(|number| format!("#{number}")).collect();
    let found = find_all(client, &names, choice).await;

    let mut lookups = Vec::new();
    for ((number, name), result) in numbers.into_iter().zip(names).zip(found) {
        let is_endpoint = ranges.iter().any(|range| number == *range.start() || number == *range.end());
        match result {
            // If the range's first or last incident does not exist, the argument is probably not meant as a range.
            // It is more likely a typo or an unknown dedup key.
            Err(Error::NotFound { .. }) if is_endpoint => {
                let filter = if matches!(choice, Choice::SentWith(_)) { " for this routing key" } else { "" };
                return Err(not_found(format!("there is no incident {name}{filter}")));
            }
            Err(Error::NotFound { .. }) => {}
            result => lookups.push((name, result)),
        }
    }
    // During an alert storm, some incidents in a range will already have auto-resolved. Skip them instead of
    // reporting an error.
    let is_resolved = |(_, result): &Lookup| {
        result.as_ref().is_ok_and(|incident| incident.status == IncidentStatus::Resolved)
    };
    let resolved = lookups.iter().filter(|lookup| is_resolved(lookup)).count();
    if resolved > 0 && resolved < lookups.len() {
        lookups.retain(|lookup| !is_resolved(lookup));
        if session.out.is_text() {
            session.out.note(&format!("skipped {} in {name}", count_of(resolved, "resolved incident")));
        }
    }
    Ok(lookups)
}

/// Parses a range, or a list of numbers and ranges. Returns `None` for anything else.
fn parse_ranges(name: &str) -> Option<Vec<RangeInclusive<u64>>> {
    if !name.contains(['-', ',']) {
        return None;
    }
    let range = |part: &str| {
        let (first, last) = part.split_once('-').unwrap_or((part, part));
        Some(parse_number(first)?..=parse_number(last)?)
    };
    name.split(',').map(range).collect()
}

/// Parses an incident number. A leading zero is rejected because it suggests a date or some other key, such as
/// `2027-01`.
fn parse_number(text: &str) -> Option<u64> {
    let digits = text.strip_prefix('#').unwrap_or(text);
    if digits.starts_with(['0', '+']) {
        return None;
    }
    digits.parse::<u32>().ok().map(u64::from)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn range_parser_accepts_only_ranges_and_lists_of_plain_numbers() {
        assert_eq!(parse_ranges("4-15"), Some(vec![RangeInclusive::new(4, 15)]));
        assert_eq!(parse_ranges("#4,7-9"), Some(vec![4..=4, 7..=9]));
        for key in ["4", "2027-01", "1-2-3", "db-1", "4-", "-4", "4,", "+4-5", "1-99999999999999999999"] {
            assert_eq!(parse_ranges(key), None, "{key}");
        }
    }
}
