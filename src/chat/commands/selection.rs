//! Decides which incidents a command is about.

use pd_api::Error;
use pd_base::kind::Kind;
use pd_base::text::{count_of, some_of};
use pd_domain::id::IncidentNumber;
use pd_wire::endpoint::Call;
use pd_wire::rest::envelope::Paged;
use pd_wire::rest::incident::Incident;
use pd_wire::{endpoints, param};

use super::{ME, SERVICE, TEAM, URGENCY};
use crate::arguments::{Arguments, Flag, Word};
use crate::caller::Caller;
use crate::names::incident_number;

pub(super) const ALL: Flag = Flag::switch("all");
pub(super) const YES: Flag = Flag::switch("yes").short("-y");

/// Maximum number of incidents that one command changes.
const SELECTED_MAX: usize = 100;
const NAMED_MAX: usize = 10;

/// Returns the incidents to change. `statuses` are those that `--all`, `--me` and ranges select.
///
/// The CLI prompts before it changes incidents that were not named one by one. Chat has no prompt, so this needs
/// `--yes`, unless `is_routine` says that the caller is only taking their own incidents.
pub(super) async fn select(
    caller: &Caller<'_>,
    words: &[Word<'_>],
    arguments: &Arguments<'_>,
    statuses: &[&str],
    is_routine: bool,
) -> Result<Vec<IncidentNumber>, Error> {
    let user = caller.user()?.id;
    let has_filter = [SERVICE, TEAM, URGENCY].iter().any(|flag| arguments.has(*flag));
    let is_bulk = arguments.has(ALL) || arguments.has(ME);
    if (is_bulk && !words.is_empty()) || (has_filter && !is_bulk) {
        return Err(Error::invalid(
            "either name incidents, or select them with `--all` or `--me` and filters",
        ));
    }
    let mut numbers = Vec::new();
    let mut needs_confirmation = is_bulk && !is_routine;
    if is_bulk {
        let mut call = filtered(caller, arguments, statuses).await?.with(param::LIMIT, SELECTED_MAX);
        if arguments.has(ME) {
            call = call.with(param::USER_IDS, user);
        }
        let found = caller.call(call).await?;
        numbers.extend(found.items.iter().map(|incident| IncidentNumber::new(incident.incident_number)));
        check_count(numbers.len() + usize::from(found.page.more))?;
    } else if words.is_empty() {
        numbers.push(implied(caller)?);
    }
    for word in words.iter().flat_map(|word| word.value.split(',')).filter(|word| !word.is_empty()) {
        match range(caller, word, statuses) {
            Some(in_range) => {
                numbers.extend(in_range);
                needs_confirmation = true;
            }
            None => numbers.push(caller.find_incident(word)?),
        }
    }
    numbers.sort();
    numbers.dedup();
    check_count(numbers.len())?;
    if numbers.is_empty() {
        return Err(Error::not_found(format!("no {} incident matches", statuses.join(" or "))));
    }
    if needs_confirmation && !arguments.has(YES) {
        let named = some_of(numbers.iter().map(|number| format!("#{number}")), NAMED_MAX);
        let count = count_of(numbers.len(), "incident");
        return Err(Error::invalid(format!(
            "this would change {count}: {named}. To confirm, repeat it with `-y`."
        )));
    }
    Ok(numbers)
}

/// Returns a request for the incidents that have these statuses and match the filter options.
pub(super) async fn filtered(
    caller: &Caller<'_>,
    arguments: &Arguments<'_>,
    statuses: &[&str],
) -> Result<Call<Paged<Incident>>, Error> {
    let mut call =
        endpoints::LIST_INCIDENTS.call().with(param::ORDER, "importance").with(param::DATE_RANGE, "all");
    for status in statuses {
        call = call.with(param::STATUSES, status);
    }
    if let Some(urgency) = arguments.one(URGENCY)? {
        call = call.with(param::URGENCIES, <&str>::from(super::page::urgency(&urgency)?).to_lowercase());
    }
    for (flag, kind, filter) in
        [(SERVICE, Kind::Service, param::SERVICE_IDS), (TEAM, Kind::Team, param::TEAM_IDS)]
    {
        for name in arguments.all(flag) {
            call = call.with(filter, caller.find(kind, &name).await?);
        }
    }
    Ok(call)
}

/// Splits off the incident that a text is about. In an incident's channel, it can be left out.
pub(super) fn leading_incident<'w, 'a>(
    caller: &Caller<'_>,
    words: &'w [Word<'a>],
) -> Result<(IncidentNumber, &'w [Word<'a>]), Error> {
    let Some((first, rest)) = words.split_first() else { return Ok((implied(caller)?, words)) };
    let Some(own) = caller.channel_incident() else { return Ok((caller.find_incident(first.value)?, rest)) };
    let Some(named) = incident_number(first.value) else { return Ok((implied(caller)?, words)) };
    // Sentences such as `2 hosts left` and `#27 is the cause` start with a number as well.
    let own = caller.merged_into(own).unwrap_or(own);
    if rest.is_empty() || (named == own && first.value.starts_with('#')) {
        return Ok((named, rest));
    }
    Err(Error::invalid(format!(
        "`{}` is ambiguous in an incident's channel; if it is part of the text, put `#{own}` before it, and if it is \
         the incident, put `-m` after it",
        first.value
    )))
}

/// In an incident's channel, `snooze 30` is unlikely to be about another incident.
pub(super) fn check_not_text(caller: &Caller<'_>, word: &str) -> Result<(), Error> {
    match caller.channel_incident().zip(incident_number(word)) {
        Some((own, other)) if own != other && !word.starts_with('#') => Err(Error::invalid(format!(
            "this is the channel of #{own}, so `{word}` is ambiguous; start with `#{own}` for this incident, or write \
             `#{other}` for that one"
        ))),
        _ => Ok(()),
    }
}

/// Returns the incident that a command without one is about.
pub(super) fn implied(caller: &Caller<'_>) -> Result<IncidentNumber, Error> {
    if let Some(number) = caller.channel_incident() {
        check_not_merged(caller, number)?;
        return Ok(number);
    }
    let waiting: Vec<_> =
        caller.state().waiting_for(caller.user()?.id).map(|number| format!("#{number}")).collect();
    let hint = if waiting.is_empty() {
        format!("`{} list` shows the open ones", caller.slash())
    } else {
        format!("waiting for you: {}", some_of(waiting, NAMED_MAX))
    };
    Err(Error::invalid(format!("add the incident's number; {hint}")))
}

/// Nobody follows a merged incident any more.
pub(super) fn check_not_merged(caller: &Caller<'_>, number: IncidentNumber) -> Result<(), Error> {
    match caller.merged_into(number) {
        Some(target) => Err(Error::invalid(format!(
            "#{number} was merged into #{target}; repeat the command with `#{target}`"
        ))),
        None => Ok(()),
    }
}

/// Returns the incidents with these statuses in a range such as `4-15`, or `None` if the word is no range.
fn range(caller: &Caller<'_>, word: &str, statuses: &[&str]) -> Option<Vec<IncidentNumber>> {
    let (first, last) = word.split_once(['-', '–'])?;
    let (first, last) =
        incident_number(first).zip(incident_number(last)).filter(|(first, last)| first <= last)?;
    let state = caller.state();
    let matching = state
        .incidents
        .range(first..=last)
        .filter(|(_, incident)| incident.hold.is_none() && statuses.contains(&incident.status.as_str()));
    Some(matching.map(|(number, _)| *number).take(SELECTED_MAX + 1).collect())
}

fn check_count(count: usize) -> Result<(), Error> {
    if count > SELECTED_MAX {
        return Err(Error::invalid(format!(
            "more than {SELECTED_MAX} incidents match; narrow the selection, or use the CLI or the web app"
        )));
    }
    Ok(())
}
