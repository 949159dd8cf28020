//! `POST /event_rules/trial`: shows what a rule would have done to past alerts, without storing anything.

use futures_util::TryStreamExt as _;
use pd_domain::access::Access::Configure;
use pd_domain::access::actor::Agent;
use pd_domain::analysis::report::pages;
use pd_domain::command::desired::{Desired, DesiredRule};
use pd_domain::decide::{RuleResult, dry_run_configuration, try_rule};
use pd_domain::event::rule::{Rule, RuleScope};
use pd_domain::query::access::authorization::authorize;
use pd_domain::query::ownership::Teams;
use pd_wire::endpoints;
use pd_wire::rest::envelope::One;
use pd_wire::rest::event_rule::EventRule;
use pd_wire::rest::report::{Report, TrialRow};

use super::event_rules;
use crate::incidents::history;
use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};
use crate::routes::Routes;
use crate::view::rule_text;

const ROWS_MAX: usize = 1_000;

/// Returns the backtest route. Observers are denied access. Keys in events are redacted for observers, who could
/// otherwise use rule conditions to discover those keys.
pub(crate) fn routes() -> Routes {
    Routes::default().add(endpoints::TRY_RULE, trial)
}

/// Backtests the rule as a service rule for the services in `service_ids[]`, or as a global rule if no services are
/// given.
async fn trial(cx: RequestContext, One(rule): One<EventRule>) -> ApiResult<One<Report<TrialRow>>> {
    // Setting `stop` makes a rule valid even if it has only a condition and no actions.
    let rule =
        event_rules::rule_of(&cx, 0, EventRule { disabled: false, shadow: false, stop: true, ..rule })?;
    check(&cx, &rule)?;
    let services = history::services(&cx)?;
    let is_global = services.is_empty();
    if is_global {
        cx.authorize(Configure, &Teams::new(), "try a global rule")?;
    }
    for service in services {
        cx.authorize(Configure, &cx.state.service_teams(service), "try a rule on this service")?;
    }
    let mut rows = Vec::new();
    let [mut tried, mut matched, mut failed, mut missing, mut paged, mut worth_paging] = [0_usize; 6];
    let mut incidents = history::incidents(&cx, history::range(&cx)?).await?;
    while let Some(found) = incidents.try_next().await? {
        let incident = found.incident();
        let matched_before = matched;
        let Some(service) = cx.state.services.get(&incident.service) else { continue };
        // A rule can read an event's routing key.
        if authorize(&cx.state, cx.principal(), Configure, &cx.state.service_teams(service.id)).is_err() {
            continue;
        }
        let scope = if is_global { RuleScope::Global } else { RuleScope::Service(service.id) };
        let alerts: Vec<_> = incident.alerts.iter().filter(|alert| alert.moved.is_none()).collect();
        for alert in alerts {
            let archived = found
                .closed()
                .and_then(|closed| closed.events.iter().find(|event| event.address == alert.first))
                .cloned();
            let event =
                if archived.is_some() { archived } else { cx.deps().events.event(alert.first).await? };
            let Some(event) = event else {
                missing += 1;
                continue;
            };
            tried += 1;
            tokio::task::yield_now().await;
            let (count, effect) = match try_rule(&cx.state, scope, &rule, service, alert, &event.body) {
                RuleResult::Applied(effects) if effects.is_empty() => (&mut matched, "matched".to_owned()),
                RuleResult::Applied(effects) => (&mut matched, rule_text::effects(&cx.view()?, &effects)),
                RuleResult::Failed(reason) => (&mut failed, format!("failed: {reason}")),
                RuleResult::NotMatched
                | RuleResult::Disabled
                | RuleResult::Skipped
                | RuleResult::TeamProtected => continue,
            };
            *count += 1;
            if rows.len() < ROWS_MAX {
                rows.push(TrialRow {
                    incident_number: incident.number.get(),
                    created_at: alert.created_at.to_iso(),
                    service: service.name.to_string(),
                    alert: alert.summary().to_owned(),
                    events: alert.events,
                    effect,
                });
            }
        }
        if matched > matched_before {
            paged += pages(incident).len();
            worth_paging += usize::from(incident.ratings().into_values().any(|worth_it| worth_it));
        }
    }
    let mut notes =
        vec![format!("matching alerts: {matched} of {tried}; pages sent for their incidents: {paged}")];
    let more = [
        (worth_paging, "matching incidents rated as worth a page"),
        (failed, "alerts the rule failed to evaluate"),
        (missing, "alerts whose events are no longer stored"),
        (matched + failed - rows.len(), "alerts not shown"),
    ];
    notes.extend(
        more.iter().filter(|(count, _)| *count > 0).map(|(count, label)| format!("{label}: {count}")),
    );
    Ok(One(Report { rows, notes }))
}

fn check(cx: &RequestContext, rule: &Rule) -> Result<(), Error> {
    let desired = [Desired::Rules(vec![DesiredRule { rule: rule.clone(), route: None }])];
    let results = dry_run_configuration(&cx.state, Agent::Account, &desired, cx.deps().clock.now()).results;
    results
        .into_iter()
        .try_for_each(|result| result.map(drop).map_err(|rejection| Error::rejected(rejection, None)))
}
