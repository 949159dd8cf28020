//! Parses and validates incident action forms. `incident_changes` performs the actions.

use std::collections::BTreeSet;

use pd_api::rest::error::{ApiResult, Error};
use pd_api::rest::query::Query;
use pd_api::routes::Routes;
use pd_base::text::{count_of, some_of};
use pd_domain::access::Access::Respond;
use pd_domain::id::IncidentNumber;
use pd_domain::on_call::policy::EscalationPolicy;
use pd_domain::state::State;
use pd_wire::endpoint::{BodyLimit, SelfService, undocumented};
use pd_wire::endpoints;
use pd_wire::rest::envelope::One;
use pd_wire::rest::undo::action_noun;
use strum::{AsRefStr, EnumString};

use super::context::AppContext;
use super::incident_changes;
use super::outcome::Outcome;
use super::picker::{PEOPLE, POLICIES};

/// Maximum number of incidents that can be selected at once. This matches the limit for a single API request.
pub(crate) const SELECTED_MAX: usize = pd_api::incidents::MANY_MAX;
const BULK_TEXT_BYTES_MAX: usize = 4 << 10;
const NAMED_MAX: usize = 10;

pub(crate) fn routes() -> Routes {
    let form = undocumented("POST", "/app/incidents", Respond).limit(BodyLimit::Document).or_self(SelfService::CheckedByHandler("the caller's own subscriptions, and incidents where the caller is an assignee or requested responder"));
    Routes::default().add_raw(form, act).post("/app/undo", Respond, undo)
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, AsRefStr, EnumString)]
#[strum(serialize_all = "snake_case")]
pub(crate) enum Act {
    Acknowledge,
    Unacknowledge,
    Resolve,
    Snooze,
    Escalate,
    Assign,
    /// Assigns the incident to the current user.
    TakeOver,
    Raise,
    Lower,
    Priority,
    Rename,
    Lead,
    Bridge,
    /// Merges the selected incidents into the most important of them.
    Merge,
    /// Merges other incidents into the current one. The user enters their numbers.
    MergeHere,
    Note,
    Update,
    Link,
    Ask,
    Join,
    Decline,
    Subscribe,
    Unsubscribe,
    Rate,
}

impl Act {
    /// Whether an observer may attempt this action. The REST API still checks that they are involved in the
    /// incident.
    pub(crate) fn is_open_to_observers(self) -> bool {
        use Act::{
            Acknowledge, Decline, Escalate, Join, Note, Rate, Resolve, Snooze, Subscribe, Unsubscribe,
        };
        matches!(
            self,
            Acknowledge
                | Resolve
                | Snooze
                | Escalate
                | Note
                | Rate
                | Join
                | Decline
                | Subscribe
                | Unsubscribe
        )
    }
}

pub(crate) struct Form {
    pub(crate) act: Act,
    /// The selected incident numbers, in ascending order. Never empty.
    pub(crate) numbers: Vec<u64>,
    /// The action's argument, such as a snooze duration or an assignee.
    pub(crate) value: String,
    pub(crate) text: String,
}

async fn act(mut cx: AppContext, body: String) -> ApiResult {
    let fields = Query::parse(&body);
    let field = |name| fields.get(name).unwrap_or_default();
    let act: Act =
        field("act").parse().map_err(|_| Error::invalid("the form is missing an action; reload the page"))?;
    if !act.is_open_to_observers() && !cx.may_respond() {
        cx.cx.require_permission_for(None)?;
    }
    // The API request repeats the text for each incident, so bound both the incident count and the text size first.
    let mut numbers = parse_numbers(fields.all("n"), "select an incident first")?;
    if numbers.len() > 1 && field("text").len() + field("value").len() > BULK_TEXT_BYTES_MAX {
        return Err(Error::too_large("the text is too long to apply to multiple incidents"));
    }
    // Without JavaScript, the same incident can be submitted by both "Select all" and its row's checkbox.
    numbers.dedup();
    cx.form_id = fields.get("form").map(str::to_owned);
    let form = Form {
        act,
        numbers,
        value: value_of(&cx, act, field("value").trim(), field("policy").trim()).map_err(Error::invalid)?,
        text: field("text").replace("\r\n", "\n"),
    };
    let outcome = incident_changes::perform(&mut cx, &form).await?;
    Ok(cx.done(field("back"), outcome))
}

/// Returns the action's argument, with a picked person or policy replaced by its ID.
fn value_of(cx: &AppContext, act: Act, value: &str, policy: &str) -> Result<String, String> {
    let picked = match act {
        Act::Assign | Act::Ask if value.is_empty() == policy.is_empty() => {
            return Err("choose either a person or an escalation policy".to_owned());
        }
        Act::Assign | Act::Ask if value.is_empty() => POLICIES.reference(cx, policy)?,
        // A page from an earlier release sends the ID of a policy in the same field as a person's.
        _ if value.is_empty() || cx.cx.object::<EscalationPolicy>(value).is_ok() => {
            return Ok(value.to_owned());
        }
        Act::Assign | Act::Ask | Act::Lead => PEOPLE.reference(cx, value)?,
        _ => return Ok(value.to_owned()),
    };
    Ok(picked.id)
}

/// Parses lists such as `12, #13 14` into sorted incident numbers. Fails with `hint` if the input is empty or
/// invalid.
fn parse_numbers<'a>(lists: impl IntoIterator<Item = &'a str>, hint: &str) -> Result<Vec<u64>, Error> {
    let words =
        lists.into_iter().flat_map(|list| list.split([',', ' ', '#'])).filter(|word| !word.is_empty());
    let parsed: Result<Vec<u64>, _> = words.take(SELECTED_MAX + 1).map(str::parse).collect();
    let mut numbers =
        parsed.ok().filter(|numbers| !numbers.is_empty()).ok_or_else(|| Error::invalid(hint))?;
    if numbers.len() > SELECTED_MAX {
        return Err(Error::too_large(format!("select at most {SELECTED_MAX} incidents")));
    }
    numbers.sort_unstable();
    Ok(numbers)
}

/// Parses the incidents to merge into `target`, such as `12, 20-31`. A range skips the target and resolved incidents,
/// because some alerts of a storm will already have recovered.
pub(crate) fn parse_merged(state: &State, typed: &str, target: u64) -> Result<Vec<u64>, Error> {
    const HINT: &str = "enter incident numbers or ranges, such as 12, 20-31";
    let text = Vec::from_iter(typed.split(['-', '–']).map(str::trim)).join("-");
    let mut numbers = BTreeSet::new();
    for word in text.split([',', ' ']).filter(|word| !word.is_empty()) {
        let Some((first, last)) = word.split_once('-') else {
            numbers.extend(parse_numbers([word], HINT)?);
            continue;
        };
        let [first, last] = [first, last].map(|end| end.trim_start_matches('#').parse::<u64>().ok());
        let (first, last) =
            first.zip(last).filter(|(first, last)| first <= last).ok_or_else(|| Error::invalid(HINT))?;
        if last > state.incidents_total {
            return Err(Error::invalid(format!("there is no incident #{last}")));
        }
        if last - first > SELECTED_MAX as u64 || numbers.len() > SELECTED_MAX {
            return Err(Error::too_large(format!("select at most {SELECTED_MAX} incidents")));
        }
        let in_range = state.incidents.range(IncidentNumber::new(first)..=IncidentNumber::new(last));
        let open = in_range.filter(|(_, incident)| incident.is_open()).map(|(number, _)| number.get());
        numbers.extend(open.filter(|number| *number != target));
    }
    if numbers.is_empty() {
        return Err(Error::invalid(format!("that includes no other open incident; {HINT}")));
    }
    Ok(numbers.into_iter().collect())
}

/// Teams share one sequence of numbers, so a range or a typo can include incidents that the user has never seen.
pub(crate) fn reject_other_teams(state: &State, numbers: &[u64], target: u64) -> Result<(), Error> {
    let teams = |number| {
        state.incidents.get(&IncidentNumber::new(number)).map(|incident| state.policy_teams(incident.policy))
    };
    let others =
        numbers.iter().filter(|number| teams(**number).is_some_and(|own| Some(own) != teams(target)));
    let others = some_of(others.map(|number| format!("#{number}")), NAMED_MAX);
    if others.is_empty() {
        return Ok(());
    }
    Err(Error::invalid(format!(
        "this would stop the pages of other teams ({others}); leave them out, or select “Include other teams”"
    )))
}

async fn undo(cx: AppContext, body: String) -> ApiResult {
    let One(undone) = cx.call(endpoints::UNDO.call()).await?;
    let action = action_noun(&undone.action);
    let mut outcome = if !undone.incidents.is_empty() {
        Outcome::new(format!("Undid the {action} for {}.", count_of(undone.incidents.len(), "incident")))
    } else if undone.left.is_empty() {
        Outcome::new(format!("Undid the {action}."))
    } else {
        Outcome::default()
    };
    if let Some(first) = undone.left.first() {
        let count = count_of(undone.left.len(), "incident");
        outcome = outcome.warn(&format!("Not undone for {count}: {}.", first.reason));
    }
    Ok(cx.done(Query::parse(&body).get("back").unwrap_or_default(), outcome))
}
