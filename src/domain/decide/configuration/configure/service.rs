//! Applies a desired service with its integrations and event rules.

use super::{by_name, id_of};
use crate::command::desired::{DesiredIntegration, DesiredRule, DesiredService};
use crate::command::{NewIntegration, Rejection, ServiceChange};
use crate::decide::check;
use crate::decide::draft::Draft;
use crate::decide::events::rule_commands as event_rules;
use crate::decide::services::{integration, service};
use crate::event::rule::{Actions, Rule, RuleScope};
use crate::id::{IntegrationId, ServiceId};
use crate::on_call::policy::EscalationPolicy;
use crate::service::Service;

pub(super) fn apply(draft: &mut Draft, desired: &DesiredService) -> Result<(), Rejection> {
    let existing = by_name::<Service>(draft, &desired.name).map(|service| service.id);
    let change = ServiceChange {
        name: Some(desired.name.clone()),
        escalation_policy: Some(id_of::<EscalationPolicy>(
            draft,
            &desired.escalation_policy,
            "escalation_policy",
        )?),
        ..desired.change.clone()
    };
    let id = match existing {
        Some(id) => service::update(draft, id, &change).map(|_| id)?,
        None => ServiceId::from(service::create(draft, &change)?),
    };
    let mut taken = Vec::new();
    for (index, integration) in desired.integrations.iter().flatten().enumerate() {
        let path = format!("integrations[{index}]");
        taken.push(apply_integration(draft, id, integration, &taken, &path)?);
    }
    match &desired.rules {
        Some(desired) => apply_rules(draft, RuleScope::Service(id), desired),
        None => Ok(()),
    }
}

fn apply_integration(
    draft: &mut Draft,
    id: ServiceId,
    desired: &DesiredIntegration,
    taken: &[IntegrationId],
    path: &str,
) -> Result<IntegrationId, Rejection> {
    let service = check::find::<Service>(draft, id)?;
    let owner = draft.state.routing_keys.get(&desired.routing_key).copied();
    let existing = match owner {
        Some((service, integration_id)) if service == id => Some(integration_id),
        Some((other, _)) => {
            let name = draft
                .state
                .services
                .get(&other)
                .map(|other_service| other_service.name.to_string())
                .unwrap_or_default();
            return Err(check::invalid(format!(
                "{path}.key: already used by service `{name}`: remove that integration first, or use another key"
            )));
        }
        None if desired.is_key_generated => service
            .integrations
            .iter()
            .find(|candidate| {
                !taken.contains(&candidate.id) && check::same_name(&candidate.name, &desired.name)
            })
            .map(|candidate| candidate.id),
        None => None,
    };
    if let Some(existing) = existing {
        integration::update(draft, id, existing, Some(&desired.name), &desired.setup)?;
        if let Some(vendor) = desired.vendor {
            integration::set_vendor(draft, id, existing, vendor)?;
        }
        return Ok(existing);
    }
    let new_id = IntegrationId::from(check::next_object_id(draft)?);
    let new = NewIntegration {
        name: desired.name.clone(),
        kind: desired.kind.clone(),
        routing_key: desired.routing_key,
        vendor: desired.vendor,
        setup: desired.setup.clone(),
    };
    integration::create(draft, id, &new)?;
    Ok(new_id)
}

pub(super) fn apply_rules(
    draft: &mut Draft,
    scope: RuleScope,
    desired: &[DesiredRule],
) -> Result<(), Rejection> {
    let rule = |(index, desired_rule): (usize, &DesiredRule)| {
        let path = format!("event_rules[{index}].route");
        let route =
            desired_rule.route.as_ref().map(|name| id_of::<Service>(draft, name, &path)).transpose()?;
        Ok(Rule {
            actions: Actions { route, ..desired_rule.rule.actions.clone() },
            ..desired_rule.rule.clone()
        })
    };
    let rules: Vec<Rule> = desired.iter().enumerate().map(rule).collect::<Result<_, Rejection>>()?;
    event_rules::set(draft, scope, &rules).map(|_| ())
}
