//! The API representation of services and integrations.

use pd_base::kind::Kind;
use pd_domain::id::{MaintenanceWindowId, ServiceId};
use pd_domain::service::maintenance::MaintenanceWindow;
use pd_domain::service::support_hours::{Edge, ScheduledAction, SupportHours};
use pd_domain::service::vendor::Vendor;
use pd_domain::service::{HoursUrgency, Integration, Service, UrgencyRule};
use pd_wire::rest::reference::{Linked, Reference};
use pd_wire::rest::{integration as wire_integration, service as wire};

use super::View;
use crate::view::grouping;

impl View<'_> {
    /// Returns the full service if `include[]` contains `include`, and a reference otherwise.
    pub(crate) fn service_link(&self, id: ServiceId, include: &str) -> Linked<wire::Service> {
        self.linked(id, &[include], |service| self.service(service))
    }

    /// Renders a service. The time of its latest incident is left unset.
    pub(crate) fn service(&self, service: &Service) -> wire::Service {
        wire::Service {
            head: self.head(service),
            name: service.name.to_string(),
            description: service.description.as_deref().map(str::to_owned),
            created_at: service.created_at.to_iso(),
            status: self.service_status(service).to_owned(),
            last_incident_timestamp: None,
            escalation_policy: self.policy_link(service.escalation_policy, "escalation_policies"),
            teams: self.teams_of(service.escalation_policy),
            integrations: service
                .integrations
                .iter()
                .map(|integration| self.integration_link(service, integration))
                .collect(),
            acknowledgement_timeout: service.acknowledgement_timeout.map(|timeout| timeout.as_secs()),
            auto_resolve_timeout: service.auto_resolve_timeout.map(|timeout| timeout.as_secs()),
            alert_creation: "create_alerts_and_incidents".to_owned(),
            alert_grouping: grouping::kind(service),
            alert_grouping_timeout: grouping::timeout_minutes(service),
            alert_grouping_parameters: grouping::to_wire(service),
            incident_urgency_rule: urgency_rule(service.urgency_rule),
            support_hours: service.support_hours.as_ref().map(support_hours),
            scheduled_actions: service.scheduled_actions.iter().map(scheduled_action).collect(),
            auto_pause_notifications_parameters: wire::AutoPause {
                enabled: service.auto_pause.is_some(),
                timeout: service.auto_pause.map(|pause| pause.as_secs()),
            },
            addons: Vec::new(),
            response_play: None,
            reminder_interval: service.reminder_interval.map(|interval| interval.as_secs()),
            hand_over_acknowledged: service.hand_over,
            reopen_within: service.reopen_within.map(|within| within.as_secs()),
        }
    }

    fn service_status(&self, service: &Service) -> &'static str {
        let open = self.state.open_counts.get(&service.id).copied().unwrap_or_default();
        match (service.disabled, open.triggered, open.acknowledged) {
            (true, _, _) => "disabled",
            (false, _, _) if self.is_in_maintenance(service) => "maintenance",
            (false, 0, 0) => "active",
            (false, 0, _) => "warning",
            (false, _, _) => "critical",
        }
    }

    /// Whether a maintenance window currently covers the service. A window with a condition does not count, because
    /// alerts that do not match the condition still page.
    fn is_in_maintenance(&self, service: &Service) -> bool {
        let open = self.state.window_ends.iter().rev().take_while(|(end, _)| *end > self.now);
        open.filter_map(|(_, id)| self.state.windows.get(id)).any(|window| {
            window.is_running(self.now)
                && window.condition.is_none()
                && self.state.window_covers(window, service.id)
        })
    }

    fn integration_link(
        &self,
        service: &Service,
        integration: &Integration,
    ) -> Linked<wire_integration::Integration> {
        if self.query.includes("integrations") {
            Linked::Object(Box::new(self.integration(service, integration)))
        } else {
            Linked::Reference(self.integration_reference(service.id, integration.id))
        }
    }

    /// Renders an integration, including its routing key.
    pub(crate) fn integration(
        &self,
        service: &Service,
        integration: &Integration,
    ) -> wire_integration::Integration {
        let collection = format!("services/{}/integrations", service.id);
        wire_integration::Integration {
            head: self.nested_head(&integration.kind, &collection, integration.id, Some(&integration.name)),
            name: integration.name.to_string(),
            service: self.reference(service.id),
            created_at: integration.created_at.to_iso(),
            vendor: integration.vendor.map(|id| Reference {
                html_url: None,
                ..self.nested_reference(
                    "vendor",
                    "vendors",
                    id,
                    Vendor::with_id(id, self.id_key).map(|vendor| vendor.name),
                )
            }),
            integration_key: integration.routing_key.to_string(),
            settings: (*integration.settings).clone(),
            signed: integration.secret.is_some(),
            former_key_until: integration
                .former_keys
                .last()
                .filter(|former| former.until > self.now)
                .map(|former| former.until.to_iso()),
        }
    }
}

fn urgency_rule(rule: UrgencyRule) -> wire::IncidentUrgencyRule {
    let constant = |urgency| wire::IncidentUrgencyRule {
        kind: "constant".to_owned(),
        urgency: Some(urgency),
        during_support_hours: None,
        outside_support_hours: None,
    };
    match rule {
        UrgencyRule::Constant(urgency) => constant(super::urgency(urgency).into()),
        UrgencyRule::SeverityBased => constant(wire::RuleUrgency::SeverityBased),
        UrgencyRule::SupportHours { during, outside } => wire::IncidentUrgencyRule {
            kind: "use_support_hours".to_owned(),
            urgency: None,
            during_support_hours: Some(hours_rule(during)),
            outside_support_hours: Some(hours_rule(outside)),
        },
    }
}

fn hours_rule(urgency: HoursUrgency) -> wire::HoursRule {
    let urgency = match urgency {
        HoursUrgency::High => wire::RuleUrgency::High,
        HoursUrgency::Low => wire::RuleUrgency::Low,
        HoursUrgency::SeverityBased => wire::RuleUrgency::SeverityBased,
    };
    wire::HoursRule { kind: "constant".to_owned(), urgency }
}

fn support_hours(hours: &SupportHours) -> wire::SupportHours {
    let time = |seconds: u32| format!("{:02}:{:02}:{:02}", seconds / 3600, seconds / 60 % 60, seconds % 60);
    wire::SupportHours {
        kind: "fixed_time_per_day".to_owned(),
        time_zone: hours.time_zone.to_string(),
        days_of_week: hours.days.clone(),
        start_time: time(hours.start),
        end_time: time(hours.end),
    }
}

fn scheduled_action(action: &ScheduledAction) -> wire::ScheduledAction {
    let name = match action.at {
        Edge::Start => "support_hours_start",
        Edge::End => "support_hours_end",
    };
    wire::ScheduledAction {
        kind: "urgency_change".to_owned(),
        at: wire::NamedTime { kind: "named_time".to_owned(), name: name.to_owned() },
        to_urgency: super::urgency(action.to),
    }
}

/// Returns a reference to a maintenance window, even if the window has been deleted.
pub(crate) fn window_reference(view: &View<'_>, id: MaintenanceWindowId) -> Reference {
    let summary = view.state.windows.get(&id).map(|window| window_summary(window));
    let names = Kind::Window.names();
    view.nested_reference(names.singular, names.plural, id, summary.as_deref())
}

pub(crate) fn window_summary(window: &MaintenanceWindow) -> String {
    if window.description.is_empty() { window.id.to_string() } else { window.description.to_string() }
}
