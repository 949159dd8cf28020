//! `/escalation_policies`

use std::time::Duration;

use pd_domain::command::{EscalationRuleFields, Operation, PolicyChange};
use pd_domain::id::{EscalationRuleId, PolicyId, UserId};
use pd_domain::on_call::policy::{DirectTarget, EscalationPolicy, Strategy, Target};
use pd_wire::endpoints;
use pd_wire::rest::escalation_policy::{
    self as wire, AssignmentStrategyUpdate, EscalationPolicyUpdate, EscalationRuleUpdate,
};
use pd_wire::rest::reference::ReferenceInput;

use crate::rest::context::RequestContext;
use crate::rest::error::Error;
use crate::rest::fields::{contains, id_of, ids_of, variant_of};
use crate::rest::listing::{Filter, Order, TeamFilter};
use crate::rest::resource::{self, Editable, Resource};
use crate::routes::Routes;
use crate::view::View;

const DELAY_DEFAULT: Duration = Duration::from_secs(30 * 60);

pub(crate) fn routes() -> Routes {
    Routes::default()
        .add(endpoints::LIST_POLICIES, resource::list::<EscalationPolicy>)
        .add(endpoints::CREATE_POLICY, resource::create::<EscalationPolicy>)
        .add(endpoints::GET_POLICY, resource::get::<EscalationPolicy>)
        .add(endpoints::UPDATE_POLICY, resource::update::<EscalationPolicy>)
        .add(endpoints::DELETE_POLICY, resource::delete::<EscalationPolicy>)
}

impl Resource for EscalationPolicy {
    type Shown = wire::EscalationPolicy;
    const ORDER: Order = Order::Age;
    const SORTABLE: bool = true;
    const DELETE: fn(PolicyId) -> Operation = |id| Operation::DeletePolicy { id };

    fn show(&self, view: &View<'_>) -> Result<wire::EscalationPolicy, Error> {
        Ok(view.policy(self))
    }

    fn filter(cx: &RequestContext) -> Result<Filter<'_, Self>, Error> {
        let query = cx.query.get("query").unwrap_or("");
        let users: Vec<UserId> = cx.query.parse_all("user_ids", "a user ID")?;
        let teams = TeamFilter::parse(&cx.query, &cx.state)?;
        let pages_any_user = move |policy: &Self| {
            let mut targets = policy.rules.iter().flat_map(|rule| cx.state.direct_targets(rule));
            users.is_empty()
                || targets.any(|target| matches!(target, DirectTarget::User(id) if users.contains(&id)))
        };
        Ok(Some(Box::new(move |policy| {
            teams.matches(policy.id) && contains(&policy.name, query) && pages_any_user(policy)
        })))
    }
}

impl Editable for EscalationPolicy {
    type Body = EscalationPolicyUpdate;

    fn edit(
        _: &RequestContext,
        old: Option<&Self>,
        body: EscalationPolicyUpdate,
    ) -> Result<Operation, Error> {
        let hand_off_always = match body.on_call_handoff_notifications.as_deref() {
            None => None,
            Some("always") => Some(true),
            Some("if_has_services") => Some(false),
            Some(other) => {
                return Err(Error::invalid(format!(
                    "escalation_policy.on_call_handoff_notifications: `{other}` is not one of if_has_services, always"
                )));
            }
        };
        let rules = body.escalation_rules.map(|rules| {
            let levels = rules.into_iter().enumerate();
            levels.map(|(index, level)| rule(old, index, level)).collect()
        });
        let change = Box::new(PolicyChange {
            name: body.name.map(Into::into),
            description: body.description.map(|text| text.map(Into::into)),
            num_loops: body.num_loops,
            hand_off_always,
            rules: rules.transpose()?,
            teams: body.teams.map(|teams| ids_of("escalation_policy.teams", teams.iter())).transpose()?,
        });
        Ok(match old {
            Some(old) => Operation::UpdatePolicy { id: old.id, change },
            None => Operation::CreatePolicy(change),
        })
    }
}

fn rule(
    old: Option<&EscalationPolicy>,
    index: usize,
    level: EscalationRuleUpdate,
) -> Result<EscalationRuleFields, Error> {
    let path = &format!("escalation_policy.escalation_rules[{index}]");
    let targets = level.targets.iter().enumerate();
    // If the ID does not belong to one of this policy's rules, it is ignored when the change is applied.
    let id: Option<EscalationRuleId> = level.id.as_deref().and_then(|id| id.parse().ok());
    let existing = old.and_then(|old| old.rules.iter().find(|rule| Some(rule.id) == id));
    Ok(EscalationRuleFields {
        id,
        channels: match &level.channels {
            Some(channels) => ids_of(&format!("{path}.channels"), channels.iter())?,
            None => existing
                .or_else(|| old?.rules.get(index))
                .map(|rule| rule.channels.clone())
                .unwrap_or_default(),
        },
        strategy: match level.escalation_rule_assignment_strategy {
            Some(strategy) => strategy_of(path, &strategy)?,
            None => existing.map_or_else(Strategy::default, |rule| rule.strategy),
        },
        delay: delay(level.escalation_delay_in_minutes, level.escalation_delay_in_seconds).ok_or_else(
            || Error::invalid(format!("{path}.escalation_delay_in_minutes: expected a non-negative number")),
        )?,
        targets: targets
            .map(|(index, reference)| target(&format!("{path}.targets[{index}]"), reference))
            .collect::<Result<_, _>>()?,
    })
}

/// Returns the escalation delay, or `None` if `minutes` is not a valid duration.
///
/// `seconds` is used unless it disagrees with `minutes`. The two disagree when a client that does not know about
/// `seconds` changes `minutes` and sends back the old `seconds`. Unlike PagerDuty, `pd` accepts fractional minutes,
/// so 0.05 is 3 seconds. The domain rules enforce the minimum delay.
fn delay(minutes: Option<f64>, seconds: Option<u64>) -> Option<Duration> {
    match (minutes, seconds) {
        (None, None) => Some(DELAY_DEFAULT),
        (None, Some(seconds)) => Some(Duration::from_secs(seconds)),
        #[expect(clippy::cast_precision_loss, reason = "a number that large is refused in either form")]
        (Some(minutes), Some(seconds)) if seconds.div_ceil(60) as f64 == minutes => {
            Some(Duration::from_secs(seconds))
        }
        (Some(minutes), _) => Duration::try_from_secs_f64(minutes * 60.0).ok(),
    }
}

fn strategy_of(path: &str, strategy: &AssignmentStrategyUpdate) -> Result<Strategy, Error> {
    let name = match strategy {
        AssignmentStrategyUpdate::Object(strategy) => &strategy.kind,
        AssignmentStrategyUpdate::Name(name) => name,
    };
    variant_of(&format!("{path}.escalation_rule_assignment_strategy"), name, Strategy::as_str)
}

fn target(path: &str, target: &ReferenceInput) -> Result<Target, Error> {
    let kind = target.kind.as_deref().unwrap_or("user_reference");
    match kind.strip_suffix("_reference").unwrap_or(kind) {
        "user" => id_of(path, target).map(Target::User),
        "schedule" => id_of(path, target).map(Target::Schedule),
        "team" => id_of(path, target).map(Target::Team),
        _ => Err(Error::invalid(format!(
            "{path}.type: `{kind}` is not one of user_reference, schedule_reference, team_reference"
        ))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn minutes_override_seconds_only_when_the_two_disagree() {
        for (minutes, seconds, expected) in [
            (Some(5.0), None, Some(300_000)),
            (None, Some(3), Some(3_000)),
            (Some(1.0), Some(3), Some(3_000)),
            (Some(10.0), Some(3), Some(600_000)),
            (Some(1.0), Some(60), Some(60_000)),
            (None, None, Some(1_800_000)),
            (Some(0.05), None, Some(3_000)),
            (Some(0.05), Some(60), Some(3_000)),
            (Some(0.0), None, Some(0)),
            (Some(-1.0), None, None),
            (Some(1e300), None, None),
        ] {
            let expected = expected.map(Duration::from_millis);
            assert_eq!(delay(minutes, seconds), expected, "{minutes:?} {seconds:?}");
        }
    }
}
