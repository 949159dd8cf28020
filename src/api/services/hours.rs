//! Parses a service's urgency rule, support hours and scheduled actions.

use pd_base::time::parse_time_of_day;
use pd_domain::service::support_hours::{self as domain, Edge};
use pd_domain::service::{HoursUrgency, UrgencyRule};
use pd_domain::user::Urgency;
use pd_wire::rest::service::{HoursRule, IncidentUrgencyRule, RuleUrgency, ScheduledAction, SupportHours};

use crate::rest::error::Error;
use crate::rest::fields::{time_zone, urgency_of};

pub(crate) fn urgency_rule(rule: IncidentUrgencyRule) -> Result<UrgencyRule, Error> {
    match (rule.kind.as_str(), rule.urgency) {
        ("constant", Some(RuleUrgency::High)) => Ok(UrgencyRule::Constant(Urgency::High)),
        ("constant", Some(RuleUrgency::Low)) => Ok(UrgencyRule::Constant(Urgency::Low)),
        ("constant", Some(RuleUrgency::SeverityBased)) => Ok(UrgencyRule::SeverityBased),
        ("constant", None) => {
            Err(Error::invalid("service.incident_urgency_rule.urgency: expected high, low or severity_based"))
        }
        ("use_support_hours", _) => Ok(UrgencyRule::SupportHours {
            during: hours_rule("during_support_hours", rule.during_support_hours)?,
            outside: hours_rule("outside_support_hours", rule.outside_support_hours)?,
        }),
        (other, _) => Err(Error::invalid(format!(
            "service.incident_urgency_rule.type: `{other}` is not one of constant, use_support_hours"
        ))),
    }
}

fn hours_rule(name: &str, rule: Option<HoursRule>) -> Result<HoursUrgency, Error> {
    let path = format!("service.incident_urgency_rule.{name}");
    let rule = rule.ok_or_else(|| Error::invalid(format!("{path}: required for use_support_hours")))?;
    if rule.kind != "constant" {
        return Err(Error::invalid(format!("{path}.type: expected `constant`, got `{}`", rule.kind)));
    }
    Ok(match rule.urgency {
        RuleUrgency::High => HoursUrgency::High,
        RuleUrgency::Low => HoursUrgency::Low,
        RuleUrgency::SeverityBased => HoursUrgency::SeverityBased,
    })
}

pub(crate) fn support_hours(hours: SupportHours) -> Result<domain::SupportHours, Error> {
    if hours.kind != "fixed_time_per_day" {
        let error =
            format!("service.support_hours.type: expected `fixed_time_per_day`, got `{}`", hours.kind);
        return Err(Error::invalid(error));
    }
    let mut days = hours.days_of_week;
    days.sort_unstable();
    Ok(domain::SupportHours {
        time_zone: time_zone("service.support_hours.time_zone", &hours.time_zone)?,
        days,
        start: seconds_of_day("start_time", &hours.start_time)?,
        end: seconds_of_day("end_time", &hours.end_time)?,
    })
}

fn seconds_of_day(name: &str, text: &str) -> Result<u32, Error> {
    parse_time_of_day(text).ok_or_else(|| {
        Error::invalid(format!(
            "service.support_hours.{name}: `{text}` is not a valid time of day; expected a value like 09:00:00"
        ))
    })
}

pub(crate) fn scheduled_actions(
    actions: Vec<ScheduledAction>,
) -> Result<Vec<domain::ScheduledAction>, Error> {
    actions.into_iter().enumerate().map(|(index, action)| scheduled_action(index, &action)).collect()
}

fn scheduled_action(index: usize, action: &ScheduledAction) -> Result<domain::ScheduledAction, Error> {
    let path = format!("service.scheduled_actions[{index}]");
    if action.kind != "urgency_change" {
        return Err(Error::invalid(format!("{path}.type: expected `urgency_change`, got `{}`", action.kind)));
    }
    let at = match (action.at.kind.as_str(), action.at.name.as_str()) {
        ("named_time", "support_hours_start") => Edge::Start,
        ("named_time", "support_hours_end") => Edge::End,
        (kind, name) => {
            return Err(Error::invalid(format!(
                "{path}.at: expected the named_time support_hours_start or support_hours_end, got `{kind}` `{name}`"
            )));
        }
    };
    Ok(domain::ScheduledAction { at, to: urgency_of(action.to_urgency) })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn time_of_day_parses_to_seconds_since_midnight() {
        for (text, expected) in [
            ("09:00:00", Some(32_400)),
            ("09:00", Some(32_400)),
            ("23:59:59", Some(86_399)),
            ("24:00:00", Some(0)),
            ("24:00:01", None),
            ("9:00", None),
            ("09:60", None),
            ("+9:00", None),
            ("09:00:00:00", None),
            ("noon", None),
        ] {
            assert_eq!(seconds_of_day("start_time", text).ok(), expected, "{text}");
        }
    }
}
