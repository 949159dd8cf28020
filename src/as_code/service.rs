//! Exports and reads the services in configuration files, with their integrations and event rules.

use std::sync::Arc;
use std::time::Duration;

use pd_base::kind::Kind;
use pd_domain::command::ServiceChange;
use pd_domain::command::desired::{Deletion, Desired, DesiredService};
use pd_domain::event::rule::RuleScope;
use pd_domain::object::fold_name;
use pd_domain::on_call::policy::EscalationPolicy;
use pd_domain::service::support_hours::{Edge, ScheduledAction, SupportHours};
use pd_domain::service::{Grouping, HoursUrgency, Service, UrgencyRule};
use pd_domain::user::Urgency;
use pd_wire::configuration as file;

use super::object::{ConfigObject, List, Unmanaged};
use super::reader::{Reader, each, path_of};
use super::text::{
    day, days, enum_name, enum_names, format_duration, parse_enum, seconds_of_day, time_of_day,
};
use super::{ConfigContext, Secrets, integration};

const DAY: Duration = Duration::from_secs(24 * 60 * 60);

impl ConfigObject for Service {
    type File = file::Service;
    const LIST: List<file::Service> = |file| &mut file.services;
    const NAME: fn(&file::Service) -> &str = |service| &service.name;
    const DELETION: fn(Self::Id) -> Deletion = Deletion::Service;

    fn export(&self, cx: ConfigContext<'_>, secrets: Secrets<'_>) -> file::Service {
        let (urgency, during, outside) = urgency(self.urgency_rule);
        let urgency_at = |edge: Edge| {
            let action = self.scheduled_actions.iter().find(|action| action.at == edge);
            action.map(|action| action.to.as_str().to_owned())
        };
        let integrations =
            self.integrations.iter().map(|integration| integration::export(cx, integration, secrets));
        file::Service {
            name: self.name.to_string(),
            description: self.description.as_deref().map(str::to_owned),
            disabled: self.disabled,
            escalation_policy: cx.name::<EscalationPolicy>(self.escalation_policy),
            urgency: Some(urgency),
            during_support_hours: during,
            outside_support_hours: outside,
            acknowledgement_timeout: self.acknowledgement_timeout.map(format_duration),
            auto_resolve_timeout: self.auto_resolve_timeout.map(format_duration),
            reminder_interval: self.reminder_interval.map(format_duration),
            hand_over_acknowledged: self.hand_over,
            reopen_within: self.reopen_within.map(format_duration),
            auto_pause: self.auto_pause.map(format_duration),
            support_hours: self.support_hours.as_ref().map(hours),
            urgency_at_start: urgency_at(Edge::Start),
            urgency_at_end: urgency_at(Edge::End),
            grouping: self.grouping.as_ref().map(grouping),
            depends_on: cx.dependencies(&self.depends_on),
            integrations: Some(integrations.collect()),
            orchestration: cx.orchestration(self),
            event_rules: Some(cx.rules(RuleScope::Service(self.id))),
        }
    }

    fn read(reader: &mut Reader<'_>, _: usize, service: &file::Service) {
        let path = path_of(Kind::Service, &service.name);
        let urgency_rule = reader.urgency_rule(&path, service);
        let mut timeout = |name: &str, length: &Option<file::DurationValue>| {
            Some(reader.duration(&path, name, length.as_ref()))
        };
        let change = ServiceChange {
            description: Some(service.description.as_deref().map(Into::into)),
            disabled: Some(service.disabled),
            urgency_rule,
            acknowledgement_timeout: timeout("acknowledgement_timeout", &service.acknowledgement_timeout),
            auto_resolve_timeout: timeout("auto_resolve_timeout", &service.auto_resolve_timeout),
            reminder_interval: timeout("reminder_interval", &service.reminder_interval),
            hand_over: Some(service.hand_over_acknowledged),
            reopen_within: timeout("reopen_within", &service.reopen_within),
            auto_pause: timeout("auto_pause", &service.auto_pause),
            support_hours: Some(service.support_hours.as_ref().and_then(|hours| reader.hours(&path, hours))),
            grouping: Some(service.grouping.as_ref().map(|grouping| reader.grouping(&path, grouping))),
            scheduled_actions: Some(reader.actions(&path, service)),
            orchestration: service
                .orchestration
                .as_ref()
                .and_then(|orchestration| reader.orchestration(&path, orchestration)),
            orchestration_disabled: service
                .orchestration
                .as_ref()
                .map(|orchestration| orchestration.disabled.unwrap_or(false)),
            ..ServiceChange::default()
        };
        let integrations = service.integrations.as_ref().map(|all| {
            each(&format!("{path}.integrations"), all, |path, integration| {
                reader.integration(path, integration)
            })
        });
        let rules = service.event_rules.as_ref();
        let desired = DesiredService {
            name: service.name.trim().into(),
            change,
            escalation_policy: service.escalation_policy.trim().into(),
            integrations,
            rules: rules.map(|rules| reader.rules(&format!("{path}.event_rules"), rules)),
        };
        reader.push(path, Desired::Service(Box::new(desired)));
        reader.dependencies(Kind::Service, &service.name, service.depends_on.as_deref());
    }

    fn unmanaged_parts(&self, desired: &Desired) -> Vec<Unmanaged> {
        let Desired::Service(desired) = desired else { return Vec::new() };
        let Some(desired) = &desired.integrations else { return Vec::new() };
        let generated = desired.iter().filter(|integration| integration.is_key_generated);
        let mut generated: Vec<String> = generated.map(|integration| fold_name(&integration.name)).collect();
        let mut found = Vec::new();
        for integration in &self.integrations {
            if desired.iter().any(|desired| {
                !desired.is_key_generated && integration.keys().any(|key| key == desired.routing_key)
            }) {
                continue;
            }
            match generated.iter().position(|name| *name == fold_name(&integration.name)) {
                Some(index) => drop(generated.swap_remove(index)),
                None => found.push(Unmanaged {
                    kind: "integration",
                    name: format!("{} of {}", integration.name, self.name),
                    deletion: Deletion::Integration(self.id, integration.id),
                }),
            }
        }
        found
    }
}

fn urgency(rule: UrgencyRule) -> (String, Option<String>, Option<String>) {
    match rule {
        UrgencyRule::Constant(urgency) => (urgency.as_str().to_owned(), None, None),
        UrgencyRule::SeverityBased => ("severity_based".to_owned(), None, None),
        UrgencyRule::SupportHours { during, outside } => {
            ("support_hours".to_owned(), Some(enum_name(during)), Some(enum_name(outside)))
        }
    }
}

fn hours(hours: &SupportHours) -> file::SupportHours {
    file::SupportHours {
        time_zone: hours.time_zone.to_string(),
        days: hours.days.iter().map(|number| day(*number)).collect(),
        start: time_of_day(hours.start),
        end: time_of_day(hours.end),
    }
}

fn grouping(grouping: &Grouping) -> file::Grouping {
    match grouping {
        Grouping::Time(within) => {
            file::Grouping { fields: None, any: false, within: within.map(format_duration) }
        }
        Grouping::Fields { fields, all, within } => file::Grouping {
            fields: Some(fields.iter().map(ToString::to_string).collect()),
            any: !all,
            within: Some(format_duration(*within)),
        },
    }
}

impl Reader<'_> {
    fn urgency_rule(&mut self, path: &str, service: &file::Service) -> Option<UrgencyRule> {
        let mut hours = |name: &str, word: &Option<String>| {
            self.field(path, name, Some(word.as_deref()), |word| match word {
                Some(word) => parse_enum::<HoursUrgency>(word),
                None => Err(format!("missing; expected one of {}", enum_names::<HoursUrgency>())),
            })
        };
        match service.urgency.as_deref() {
            None | Some("high") => Some(UrgencyRule::Constant(Urgency::High)),
            Some("low") => Some(UrgencyRule::Constant(Urgency::Low)),
            Some("severity_based") => Some(UrgencyRule::SeverityBased),
            Some("support_hours") => Some(UrgencyRule::SupportHours {
                during: hours("during_support_hours", &service.during_support_hours)?,
                outside: hours("outside_support_hours", &service.outside_support_hours)?,
            }),
            Some(other) => {
                let error = format!("`{other}` is not one of high, low, severity_based, support_hours");
                self.report(&format!("{path}.urgency"), error);
                None
            }
        }
    }

    fn hours(&mut self, path: &str, hours: &file::SupportHours) -> Option<SupportHours> {
        let path = format!("{path}.support_hours");
        let time_zone = self.zone(&path, &hours.time_zone);
        let days = self.field(&path, "days", Some(&*hours.days), days);
        let start = self.field(&path, "start", Some(&*hours.start), seconds_of_day);
        let end = self.field(&path, "end", Some(&*hours.end), seconds_of_day);
        Some(SupportHours { time_zone: time_zone?, days: days?, start: start?, end: end? })
    }

    fn actions(&mut self, path: &str, service: &file::Service) -> Vec<ScheduledAction> {
        let edges = [
            (Edge::Start, "urgency_at_start", &service.urgency_at_start),
            (Edge::End, "urgency_at_end", &service.urgency_at_end),
        ];
        let action = |(at, name, word): (Edge, &str, &Option<String>)| {
            let to = self.field(path, name, word.as_deref(), parse_enum::<Urgency>)?;
            Some(ScheduledAction { at, to })
        };
        edges.into_iter().filter_map(action).collect()
    }

    fn grouping(&mut self, path: &str, grouping: &file::Grouping) -> Grouping {
        let within = self.duration(&format!("{path}.grouping"), "within", grouping.within.as_ref());
        match &grouping.fields {
            None => Grouping::Time(within),
            Some(fields) => Grouping::Fields {
                fields: fields.iter().map(|field| Arc::from(field.trim())).collect(),
                all: !grouping.any,
                within: within.unwrap_or(DAY),
            },
        }
    }
}
