//! Evaluates the event rules for an event.

use std::sync::Arc;

use crate::access::actor::Agent;
use crate::decide::draft::Draft;
use crate::event::expression::Fields;
use crate::event::options::Responders;
use crate::event::orchestration::Match;
use crate::event::rule::{AmendedFields, Field, Rule, RuleCount, RuleEffect, RuleRef, RuleScope};
use crate::event::{DedupKey, Event, EventAction, Severity, ellipsis};
use crate::fact::Fact;
use crate::id::{IncidentNumber, IntegrationId, PriorityId};
use crate::incident::Alert;
use crate::service::Service;
use crate::state::State;

const DEDUP_KEY_CHARS_MAX: usize = 255;
/// Maximum length of a value that a rule sets, in characters. Longer values are truncated.
const FIELD_CHARS_MAX: usize = 1_024;
const FAILURE_CHARS_MAX: usize = 300;

/// The result of applying the event rules to an event.
#[derive(Debug)]
pub(super) struct RulesResult {
    /// The service after routing.
    pub(super) service: Arc<Service>,
    pub(super) dedup_key: DedupKey,
    pub(super) severity: Option<Severity>,
    /// The priority that a rule sets.
    pub(super) priority: Option<PriorityId>,
    /// Fields that rules changed.
    pub(super) amended: AmendedFields,
    pub(super) paging: PagingDecision,
    /// Notes to add to the incident.
    pub(super) notes: Vec<Arc<str>>,
    pub(super) applied: Vec<(RuleRef, Vec<RuleEffect>)>,
    pub(super) dropped_by: Option<RuleRef>,
    /// The responders to page instead of the service's escalation policy.
    pub(super) responders: Responders,
    integration: IntegrationId,
    fields: Option<Fields>,
}

/// The event rules' decision on whether and when to page.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum PagingDecision {
    /// No rule suppresses or delays the page.
    Page,
    Suppress,
    /// Page only after this delay.
    Pause(std::time::Duration),
}

/// The result of one rule.
#[derive(Clone, PartialEq, Debug)]
pub struct RuleStep {
    pub rule: RuleRef,
    pub outcome: RuleResult,
}

#[derive(Clone, PartialEq, Debug)]
pub enum RuleResult {
    Applied(Vec<RuleEffect>),
    NotMatched,
    Disabled,
    /// The rule could not be evaluated, so it was skipped.
    Failed(Arc<str>),
    /// An earlier rule stopped evaluation of the list.
    Skipped,
    /// The rule is global, and does not apply to the service's protected team.
    TeamProtected,
}

impl RulesResult {
    fn unchanged(service: &Arc<Service>, integration: IntegrationId, event: &Event) -> Self {
        Self::new(service, integration, &event.dedup_key, event.digest.as_ref().map(|digest| digest.severity))
    }

    fn new(
        service: &Arc<Service>,
        integration: IntegrationId,
        dedup_key: &DedupKey,
        severity: Option<Severity>,
    ) -> Self {
        Self {
            service: service.clone(),
            dedup_key: dedup_key.clone(),
            severity,
            priority: None,
            amended: AmendedFields::default(),
            paging: PagingDecision::Page,
            notes: Vec::new(),
            applied: Vec::new(),
            dropped_by: None,
            responders: Responders::default(),
            integration,
            fields: None,
        }
    }

    /// Returns all fields of the event, including the changes that rules made.
    pub(super) fn fields(&mut self, event: &Event) -> &Fields {
        let service = &self.service;
        self.fields
            .get_or_insert_with(|| event_fields(service, self.integration, &event.dedup_key, &event.body.0))
    }
}

fn event_fields(service: &Service, integration: IntegrationId, dedup_key: &DedupKey, body: &[u8]) -> Fields {
    let mut fields = Fields::of_body(body);
    fields.set("dedup_key", dedup_key.as_str());
    fields.set("service", &service.name);
    if let Some(integration) = service.integration(integration) {
        fields.set("integration", &integration.name);
    }
    fields
}

/// Applies the global rules, the service's orchestration, and the service's rules. If there are no rules, the
/// event's body is not parsed.
pub(super) fn evaluate(
    draft: &mut Draft,
    service: &Arc<Service>,
    integration: IntegrationId,
    event: &Event,
    mut trace: Option<&mut Vec<RuleStep>>,
) -> RulesResult {
    let mut evaluated = RulesResult::unchanged(service, integration, event);
    // The event may name a service other than the one that owns its integration. In that case, build the fields
    // from the owning service, but set `service` to the named one.
    if service.integration(integration).is_none()
        && let Some((owning_service, _)) = draft.state.integration(integration)
    {
        let fields = evaluated.fields.insert(event_fields(
            owning_service,
            integration,
            &event.dedup_key,
            &event.body.0,
        ));
        fields.set("service", &service.name);
    }
    for global in [true, false] {
        if !global && event.action == EventAction::Trigger {
            evaluate_orchestration(&draft.state, &mut evaluated, event, &mut trace);
        }
        let scope = if global { RuleScope::Global } else { RuleScope::Service(evaluated.service.id) };
        let Some(rules) = draft.state.rules_for(scope, event) else { continue };
        evaluated
            .fields
            .get_or_insert_with(|| event_fields(service, integration, &event.dedup_key, &event.body.0));
        evaluate_list(draft, &mut evaluated, scope, &rules, event, &mut trace);
        if evaluated.dropped_by.is_some() {
            break;
        }
    }
    evaluated
}

fn evaluate_orchestration(
    state: &State,
    evaluated: &mut RulesResult,
    event: &Event,
    trace: &mut Option<&mut Vec<RuleStep>>,
) {
    let service = Arc::clone(&evaluated.service);
    let Some(orchestration) = state.orchestration_for(&service, event) else {
        return;
    };
    // Parse the body, unless a global rule has already done so.
    evaluated.fields(event);
    let scope = RuleScope::Service(service.id);
    orchestration.run(|rule| {
        let outcome = evaluate_rule(state, evaluated, scope, rule, event.action);
        let name = || RuleRef { scope, name: rule.name.clone() };
        let result = match &outcome {
            RuleResult::Applied(effects) => {
                if !effects.is_empty() {
                    evaluated.applied.push((name(), effects.clone()));
                }
                Match::Yes
            }
            RuleResult::Failed(_) => Match::Unknown,
            RuleResult::NotMatched
            | RuleResult::Disabled
            | RuleResult::Skipped
            | RuleResult::TeamProtected => Match::No,
        };
        if let Some(trace) = trace {
            trace.push(RuleStep { rule: name(), outcome });
        }
        result
    });
}

fn evaluate_list(
    draft: &mut Draft,
    evaluated: &mut RulesResult,
    scope: RuleScope,
    rules: &[Rule],
    event: &Event,
    trace: &mut Option<&mut Vec<RuleStep>>,
) {
    let is_protected = scope == RuleScope::Global && draft.state.is_protected_service(evaluated.service.id);
    let mut stopped = false;
    for rule in rules {
        let outcome = if stopped {
            RuleResult::Skipped
        } else if is_protected && !draft.state.rule_applies_to(rule, evaluated.service.id) {
            RuleResult::TeamProtected
        } else if rule.shadow {
            let mut scratch = RulesResult {
                fields: evaluated.fields.clone(),
                ..RulesResult::unchanged(&evaluated.service, evaluated.integration, event)
            };
            match evaluate_rule(&draft.state, &mut scratch, scope, rule, event.action) {
                RuleResult::Applied(effects) => RuleResult::Applied(vec![RuleEffect::Shadowed(effects)]),
                other => other,
            }
        } else {
            evaluate_rule(&draft.state, evaluated, scope, rule, event.action)
        };
        let name = || RuleRef { scope, name: rule.name.clone() };
        match &outcome {
            RuleResult::Applied(effects) => {
                if rule.shadow && event.action == EventAction::Trigger {
                    draft.count_rule(
                        name(),
                        RuleCount { shadowed: 1, last_at: draft.now, ..RuleCount::default() },
                    );
                }
                stopped = (rule.stop && !rule.shadow)
                    || evaluated.dropped_by.is_some()
                    || effects.iter().any(is_route);
                if !effects.is_empty() {
                    evaluated.applied.push((name(), effects.clone()));
                }
            }
            RuleResult::Failed(reason) => {
                let failure = RuleCount {
                    failed: 1,
                    last_failure: Some(reason.clone()),
                    last_at: draft.now,
                    last_event: Some(event.address),
                    ..RuleCount::default()
                };
                draft.count_rule(name(), failure);
            }
            RuleResult::NotMatched
            | RuleResult::Disabled
            | RuleResult::Skipped
            | RuleResult::TeamProtected => {}
        }
        match trace {
            Some(trace) => trace.push(RuleStep { rule: name(), outcome }),
            None if stopped => return,
            None => {}
        }
    }
}

/// Returns the effect that `rule` would have had on one of an alert's events. If the rule does not exist yet, it
/// sees the event with the existing rules' changes applied.
pub fn try_rule(
    state: &State,
    scope: RuleScope,
    rule: &Rule,
    service: &Arc<Service>,
    alert: &Alert,
    body: &str,
) -> RuleResult {
    let original_service = state.integration(alert.integration).map_or(service, |(service, _)| service);
    if scope == RuleScope::Global && !state.rule_applies_to(rule, original_service.id) {
        return RuleResult::TeamProtected;
    }
    let mut fields = event_fields(original_service, alert.integration, &alert.dedup_key, body.as_bytes());
    if scope != RuleScope::Global {
        fields.set("service", &service.name);
    }
    if !state.rules.get(&scope).is_some_and(|all| all.iter().any(|existing| existing.name == rule.name)) {
        fields.amend(alert.amended.as_deref());
    }
    let unchanged =
        RulesResult::new(service, alert.integration, &alert.dedup_key, Some(alert.digest.severity));
    evaluate_rule(
        state,
        &mut RulesResult { fields: Some(fields), ..unchanged },
        scope,
        rule,
        EventAction::Trigger,
    )
}

fn is_route(effect: &RuleEffect) -> bool {
    matches!(effect, RuleEffect::Routed(_))
}

fn evaluate_rule(
    state: &State,
    evaluated: &mut RulesResult,
    scope: RuleScope,
    rule: &Rule,
    action: EventAction,
) -> RuleResult {
    if rule.disabled {
        return RuleResult::Disabled;
    }
    let Some(mut fields) = evaluated.fields.clone() else { return RuleResult::NotMatched };
    match rule.condition.as_ref().map_or(Ok(true), |condition| condition.holds(&fields)) {
        Ok(true) => {}
        Ok(false) => return RuleResult::NotMatched,
        Err(reason) => return failed(&reason),
    }
    match apply(state, evaluated, &mut fields, scope, rule, action) {
        Ok(effects) => {
            evaluated.fields = Some(fields);
            RuleResult::Applied(effects)
        }
        Err(reason) => failed(&reason),
    }
}

fn failed(reason: &str) -> RuleResult {
    RuleResult::Failed(ellipsis(reason, FAILURE_CHARS_MAX))
}

/// Applies all of the rule's actions, or none of them if a template fails. For an acknowledge or resolve event,
/// only the action that sets the dedup key is applied. This ensures that an open alert can always be closed.
fn apply(
    state: &State,
    evaluated: &mut RulesResult,
    fields: &mut Fields,
    scope: RuleScope,
    rule: &Rule,
    action: EventAction,
) -> Result<Vec<RuleEffect>, String> {
    let actions = &rule.actions;
    let mut effects = Vec::new();
    let mut texts = Vec::new();
    for (field, template) in &actions.set {
        if action != EventAction::Trigger && *field != Field::DedupKey {
            continue;
        }
        let text = template.render(fields).map_err(|reason| format!("{}: {reason}", field.as_str()))?;
        let text = truncated(*field, &text);
        if text.trim().is_empty() && matches!(field, Field::DedupKey | Field::Summary | Field::Source) {
            return Err(format!("{}: the template produced an empty string", field.as_str()));
        }
        texts.push((*field, text));
    }
    let note = match &actions.note {
        Some(note) if action == EventAction::Trigger => {
            Some(note.render(fields).map_err(|reason| format!("note: {reason}"))?)
        }
        Some(_) | None => None,
    };
    for (field, text) in texts {
        fields.set(field.as_str(), &text);
        set_field(evaluated, field, text.clone());
        effects.push(RuleEffect::Set { field, value: text });
    }
    if action != EventAction::Trigger {
        return Ok(effects);
    }
    if actions.drop {
        evaluated.dropped_by = Some(RuleRef { scope, name: rule.name.clone() });
        return Ok(vec![RuleEffect::Dropped]);
    }
    if let Some(severity) = actions.severity {
        evaluated.severity = Some(severity);
        evaluated.amended.severity = Some(severity);
        fields.set("severity", severity.as_str());
        effects.push(RuleEffect::Severity(severity));
    }
    if let Some(priority) = actions.priority {
        evaluated.priority = Some(priority);
        effects.push(RuleEffect::Priority(priority));
    }
    if let Some(wait) = actions.pause {
        if evaluated.paging != PagingDecision::Suppress {
            evaluated.paging = PagingDecision::Pause(wait);
        }
        effects.push(RuleEffect::Paused(wait));
    }
    if actions.suppress {
        evaluated.paging = PagingDecision::Suppress;
        effects.push(RuleEffect::Suppressed);
    }
    if let Some(note) = note.filter(|note| !note.trim().is_empty()) {
        evaluated.notes.push(note.clone());
        effects.push(RuleEffect::Noted(note));
    }
    if let Some(service) = actions.route.and_then(|id| state.services.get(&id))
        && scope == RuleScope::Global
    {
        evaluated.service = service.clone();
        fields.set("service", &service.name);
        effects.push(RuleEffect::Routed(service.id));
    }
    Ok(effects)
}

fn truncated(field: Field, text: &Arc<str>) -> Arc<str> {
    match field {
        Field::DedupKey => match text.char_indices().nth(DEDUP_KEY_CHARS_MAX) {
            Some((end, _)) => text[..end].into(),
            None => text.clone(),
        },
        Field::Summary => super::one_line(&ellipsis(text, FIELD_CHARS_MAX)),
        Field::Source | Field::Component | Field::Group | Field::Class => ellipsis(text, FIELD_CHARS_MAX),
    }
}

fn set_field(evaluated: &mut RulesResult, field: Field, text: Arc<str>) {
    let amended = &mut evaluated.amended;
    match field {
        Field::DedupKey => evaluated.dedup_key = DedupKey::new(text),
        Field::Summary => amended.summary = Some(text),
        Field::Source => amended.source = Some(text),
        Field::Component => amended.component = Some(text),
        Field::Group => amended.group = Some(text),
        Field::Class => amended.class = Some(text),
    }
}

pub(super) fn count_dropped(draft: &mut Draft, rule: RuleRef, event: &Event) {
    let more =
        RuleCount { dropped: 1, last_at: draft.now, last_event: Some(event.address), ..RuleCount::default() };
    draft.count_rule(rule, more);
}

/// Records the rules' results on a new alert's incident. `opened` is true if this alert opened the incident.
pub(super) fn record_results(
    draft: &mut Draft,
    number: IncidentNumber,
    alert: u32,
    evaluated: &mut RulesResult,
    opened: bool,
) {
    let at = draft.now;
    for (rule, effects) in std::mem::take(&mut evaluated.applied) {
        draft.emit(Fact::RuleApplied { number, rule, effects, at });
    }
    if evaluated.amended != AmendedFields::default() {
        let amended = Box::new(std::mem::take(&mut evaluated.amended));
        draft.emit(Fact::AlertAmended { number, alert, amended, at });
    }
    let by = Agent::Service(evaluated.service.id);
    if opened && let Some(priority) = evaluated.priority {
        draft.emit(Fact::PriorityChanged { number, by, priority: Some(priority), at });
    }
    for content in std::mem::take(&mut evaluated.notes) {
        if draft.incident(number).is_some_and(|incident| incident.accepts_notes()) {
            draft.emit(Fact::NoteAdded { number, by, content, at });
        }
    }
}

/// Records which rules set the severity of a repeated trigger. The rules' other effects are recorded only for the
/// alert's first event.
pub(super) fn record_severity(draft: &mut Draft, number: IncidentNumber, evaluated: &RulesResult) {
    for (rule, effects) in &evaluated.applied {
        let severity_effects = effects.iter().filter(|effect| matches!(effect, RuleEffect::Severity(_)));
        let effects: Vec<_> = severity_effects.cloned().collect();
        if !effects.is_empty() {
            draft.emit(Fact::RuleApplied { number, rule: rule.clone(), effects, at: draft.now });
        }
    }
}
