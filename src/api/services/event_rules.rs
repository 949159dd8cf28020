//! `/event_rules`, `/services/{id}/event_rules`

use std::time::Duration;

use pd_as_code::replaced_fields;
use pd_base::kind::Kind;
use pd_domain::command::Operation;
use pd_domain::event::Severity;
use pd_domain::event::expression::{Condition, Template};
use pd_domain::event::rule::{Actions, Rule, RuleRef, RuleScope};
use pd_domain::id::PriorityId;
use pd_domain::service::Service;
use pd_wire::endpoints;
use pd_wire::rest::analysis::Finding;
use pd_wire::rest::envelope::Many;
use pd_wire::rest::event_rule::{EventRule, RuleActions, RuleCounts};
use pd_wire::rest::reference::ReferenceInput;

use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};
use crate::rest::fields::{id_of, variant_of};
use crate::rest::listing::TeamFilter;
use crate::routes::Routes;
use crate::view::analysis_text::WARNING;
use crate::view::{View, team_impact};

/// Returns the event rule routes, which are `pd` extensions to PagerDuty's API. `PUT` replaces the whole list of
/// rules.
pub(crate) fn routes() -> Routes {
    Routes::default()
        .add(endpoints::LIST_GLOBAL_RULES, list_global)
        .add(endpoints::SET_GLOBAL_RULES, set_global)
        .add(endpoints::LIST_SERVICE_RULES, list_for_service)
        .add(endpoints::SET_SERVICE_RULES, set_for_service)
}

async fn list_global(cx: RequestContext) -> ApiResult<Many<EventRule>> {
    let teams = TeamFilter::parse(&cx.query, &cx.state)?;
    let view = cx.view()?;
    let rules = cx
        .state
        .global_rules()
        .iter()
        .filter(|rule| teams.any_service(&cx.state, |service| cx.state.rule_applies_to(rule, service)));
    Ok(Many(rules.map(|rule| show_rule(&view, RuleScope::Global, rule)).collect()))
}

/// Returns `pd check` findings for global rules that can silence a team. An admin who includes protected teams has
/// confirmed that the rule is meant for everyone.
pub(crate) fn findings(view: &View<'_>, teams: &TeamFilter) -> Vec<Finding> {
    let state = view.state;
    let finding = |rule: &Rule| {
        let is_reached =
            |service| teams.matches_service(state, service) && state.rule_applies_to(rule, service);
        let services = team_impact::team_services(state, is_reached)?;
        let summary = format!(
            "global rule `{}` can silence the alerts of {services}; move it to a service, or have an admin set \
             include_protected_teams if it is meant for everyone",
            rule.name
        );
        Some(Finding {
            subject: None,
            ..Finding::at_all_times(WARNING, "global_rule_silences_teams", summary, view.account())
        })
    };
    state
        .global_rules()
        .iter()
        .filter(|rule| rule.silences() && !rule.include_protected_teams)
        .filter_map(finding)
        .collect()
}

async fn set_global(mut cx: RequestContext, Many(rules): Many<EventRule>) -> ApiResult<Many<EventRule>> {
    set(&mut cx, RuleScope::Global, rules, None).await
}

async fn list_for_service(cx: RequestContext, id: String) -> ApiResult<Many<EventRule>> {
    let service = cx.object::<Service>(&id)?.id;
    show(&cx, RuleScope::Service(service))
}

async fn set_for_service(
    mut cx: RequestContext,
    id: String,
    Many(rules): Many<EventRule>,
) -> ApiResult<Many<EventRule>> {
    let service = cx.object::<Service>(&id)?.id;
    set(&mut cx, RuleScope::Service(service), rules, Some(&id)).await
}

async fn set(
    cx: &mut RequestContext,
    scope: RuleScope,
    rules: Vec<EventRule>,
    subject: Option<&str>,
) -> ApiResult<Many<EventRule>> {
    let parse = |(index, rule): (usize, EventRule)| rule_of(cx, index, rule);
    let rules = rules.into_iter().enumerate().map(parse).collect::<Result<Vec<_>, _>>()?;
    cx.submit(Operation::SetRules { scope, rules }, subject).await?;
    show(cx, scope)
}

fn show(cx: &RequestContext, scope: RuleScope) -> ApiResult<Many<EventRule>> {
    let view = cx.view()?;
    let rules = cx.state.rules.get(&scope).map(|rules| rules.as_slice()).unwrap_or_default();
    Ok(Many(rules.iter().map(|rule| show_rule(&view, scope, rule)).collect()))
}

/// Converts a rule to its API form. The result includes counts of effects that do not show up on any incident, such
/// as dropped events.
fn show_rule(view: &View<'_>, scope: RuleScope, rule: &Rule) -> EventRule {
    let name = RuleRef { scope, name: rule.name.clone() };
    let counts = view.state.rule_counts.get(&name).map(|counts| RuleCounts {
        dropped: counts.dropped,
        failed: counts.failed,
        shadowed: counts.shadowed,
        last_failure: counts.last_failure.as_deref().map(str::to_owned),
        last_at: Some(counts.last_at.to_iso()),
    });
    EventRule {
        name: rule.name.to_string(),
        condition: rule.condition.as_ref().map(|condition| condition.source().to_string()),
        disabled: rule.disabled,
        stop: rule.stop,
        shadow: rule.shadow,
        include_protected_teams: rule.include_protected_teams,
        actions: show_actions(&rule.actions),
        counts: Some(counts.unwrap_or_default()),
    }
}

fn show_actions(actions: &Actions) -> RuleActions {
    let Actions { drop, suppress, pause, route, severity, priority, set, note } = actions;
    RuleActions {
        drop: *drop,
        suppress: *suppress,
        pause: pause.map(|pause| pause.as_secs()),
        route_to: route.map(|service| ReferenceInput::new(Kind::Service, service.to_string())),
        severity: severity.map(|severity| severity.as_str().to_owned()),
        priority: priority.map(|priority| ReferenceInput::new(Kind::Priority, priority.to_string())),
        set: set
            .iter()
            .map(|(field, template)| (field.as_str().to_owned(), template.source().to_string()))
            .collect(),
        note: note.as_ref().map(|note| note.source().to_string()),
    }
}

pub(crate) fn rule_of(cx: &RequestContext, index: usize, rule: EventRule) -> Result<Rule, Error> {
    let path = format!("event_rules[{index}].actions");
    Ok(Rule {
        name: rule.name.trim().into(),
        condition: rule.condition.as_deref().filter(|text| !text.trim().is_empty()).map(Condition::new),
        disabled: rule.disabled,
        stop: rule.stop,
        shadow: rule.shadow,
        include_protected_teams: rule.include_protected_teams,
        actions: actions(cx, &path, rule.actions)?,
    })
}

fn actions(cx: &RequestContext, path: &str, actions: RuleActions) -> Result<Actions, Error> {
    let RuleActions { drop, suppress, pause, route_to, severity, priority, set, note } = actions;
    let priority =
        priority.map(|reference| id_of::<PriorityId>(&format!("{path}.priority"), &reference)).transpose()?;
    if let Some(priority) = priority
        && cx.view()?.priority(priority).is_none()
    {
        return Err(Error::invalid(format!("{path}.priority: priority {priority} not found")));
    }
    let severity = severity.map(|text| variant_of(&format!("{path}.severity"), &text, Severity::as_str));
    Ok(Actions {
        drop,
        suppress,
        pause: pause.map(Duration::from_secs),
        route: route_to.map(|reference| id_of(&format!("{path}.route_to"), &reference)).transpose()?,
        severity: severity.transpose()?,
        priority,
        set: replaced_fields(&set, "use the `severity` action to set the severity")
            .map_err(|error| Error::invalid(format!("{path}.set: {error}")))?,
        note: note.as_deref().map(Template::new),
    })
}
