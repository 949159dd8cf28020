//! Converts alert grouping and auto-pause settings between PagerDuty's fields and the domain types.

use std::sync::Arc;
use std::time::Duration;

use pd_domain::service::{Grouping, Service};
use pd_wire::rest::service::{AlertGrouping, AutoPause};
use serde_json::{Value, json};

use crate::protocol::error::Error;

const PATH: &str = "service.alert_grouping_parameters";

/// Parses the grouping parameters. A null value or a null `type` disables grouping.
pub(crate) fn parse(input: Option<AlertGrouping>) -> Result<Option<Grouping>, Error> {
    let Some(AlertGrouping { kind: Some(kind), config }) = input else { return Ok(None) };
    let config = config.unwrap_or(Value::Null);
    match kind.as_str() {
        "time" => {
            let minutes = number(&config, "timeout")?.unwrap_or(0);
            Ok(Some(Grouping::Time((minutes > 0).then(|| Duration::from_secs(minutes.saturating_mul(60))))))
        }
        "content_based" => by_fields(&config).map(Some),
        "intelligent" | "content_based_intelligent" => Err(Error::invalid(format!(
            "{PATH}.type: `{kind}` is not supported because its grouping decisions cannot be explained; \
             use time, or content_based with the fields the alerts share"
        ))),
        other => Err(Error::invalid(format!("{PATH}.type: `{other}` is not one of time, content_based"))),
    }
}

/// Parses a change to the grouping that was requested through PagerDuty's deprecated fields. Clients often echo
/// these fields back unmodified, and that does not count as a change.
pub(crate) fn parse_deprecated(
    old: Option<&Service>,
    input: Option<String>,
    minutes: Option<u64>,
) -> Result<Option<Option<Grouping>>, Error> {
    let Some(input) = input.filter(|input| !input.is_empty()) else { return Ok(None) };
    if input == "time" {
        let timeout = minutes.or_else(|| timeout_minutes(old?));
        return parse(Some(AlertGrouping { kind: Some(input), config: Some(json!({ "timeout": timeout })) }))
            .map(Some);
    }
    if old.and_then(kind).is_some_and(|current| current == input) {
        return Ok(None);
    }
    Err(Error::invalid(format!(
        "service.alert_grouping: `{input}` is not supported; use `time`, or set alert_grouping_parameters"
    )))
}

fn by_fields(config: &Value) -> Result<Grouping, Error> {
    let fields = config["fields"].as_array().ok_or_else(|| {
        Error::invalid(format!(
            "{PATH}.config.fields: expected a list of fields such as source, custom_details.host"
        ))
    })?;
    let field = |(index, field): (usize, &Value)| {
        field
            .as_str()
            .map(Arc::from)
            .ok_or_else(|| Error::invalid(format!("{PATH}.config.fields[{index}]: expected a field name")))
    };
    let all = match config["aggregate"].as_str() {
        None | Some("all") => true,
        Some("any") => false,
        Some(other) => {
            return Err(Error::invalid(format!("{PATH}.config.aggregate: `{other}` is not one of all, any")));
        }
    };
    Ok(Grouping::Fields {
        fields: fields.iter().enumerate().map(field).collect::<Result<_, _>>()?,
        all,
        within: Duration::from_secs(
            number(config, "time_window")?.filter(|n| *n > 0).unwrap_or(24 * 60 * 60),
        ),
    })
}

fn number(config: &Value, name: &str) -> Result<Option<u64>, Error> {
    match &config[name] {
        Value::Null => Ok(None),
        value => value.as_u64().map(Some).ok_or_else(|| {
            Error::invalid(format!("{PATH}.config.{name}: expected a non-negative integer, got {value}"))
        }),
    }
}

/// Parses the auto-pause parameters. A null value or `enabled: false` disables the pause.
pub(crate) fn parse_pause(input: Option<AutoPause>) -> Result<Option<Duration>, Error> {
    match input {
        Some(AutoPause { enabled: true, timeout: Some(seconds) }) => Ok(Some(Duration::from_secs(seconds))),
        Some(AutoPause { enabled: true, timeout: None }) => Err(Error::invalid(
            "service.auto_pause_notifications_parameters.timeout: expected the number of seconds to wait",
        )),
        Some(AutoPause { enabled: false, .. }) | None => Ok(None),
    }
}

pub(crate) fn to_wire(service: &Service) -> AlertGrouping {
    let config = service.grouping.as_ref().map(|grouping| match grouping {
        Grouping::Time(_) => json!({ "timeout": timeout_minutes(service).unwrap_or(0) }),
        Grouping::Fields { fields, all, within } => json!({
            "fields": fields,
            "aggregate": if *all { "all" } else { "any" },
            "time_window": within.as_secs(),
        }),
    });
    AlertGrouping { kind: kind(service), config }
}

/// Returns PagerDuty's name for the service's grouping type.
pub(crate) fn kind(service: &Service) -> Option<String> {
    service.grouping.as_ref().map(|grouping| match grouping {
        Grouping::Time(_) => "time".to_owned(),
        Grouping::Fields { .. } => "content_based".to_owned(),
    })
}

/// Returns the timeout for time-based grouping, in minutes. Zero means that alerts are grouped until the incident
/// is resolved.
pub(crate) fn timeout_minutes(service: &Service) -> Option<u64> {
    match &service.grouping {
        Some(Grouping::Time(window)) => Some(window.map_or(0, |window| window.as_secs().div_ceil(60))),
        Some(Grouping::Fields { .. }) | None => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn grouping_parser_reports_which_field_is_invalid() {
        let check = |body: Value, expected: &str| {
            let input = serde_json::from_value(body.clone()).expect("the shape is right");
            let found = match parse(input) {
                Ok(grouping) => format!("{grouping:?}"),
                Err(error) => format!("{error:?}"),
            };
            assert!(found.contains(expected), "{body}: {found}");
        };
        check(Value::Null, "None");
        check(json!({"type": null}), "None");
        check(json!({"type": "time", "config": {"timeout": 5}}), "Time(Some(300s))");
        check(json!({"type": "time", "config": null}), "Time(None)");
        check(
            json!({"type": "time", "config": {"timeout": "5"}}),
            "config.timeout: expected a non-negative integer",
        );
        check(
            json!({"type": "content_based", "config": {"fields": ["source"], "aggregate": "any", "time_window": 300}}),
            "all: false, within: 300s",
        );
        check(
            json!({"type": "content_based", "config": {"aggregate": "all"}}),
            "config.fields: expected a list",
        );
        check(json!({"type": "content_based", "config": {"fields": [1]}}), "config.fields[0]");
        check(
            json!({"type": "content_based", "config": {"fields": [], "aggregate": "some"}}),
            "aggregate: `some`",
        );
        check(json!({"type": "intelligent", "config": {}}), "`intelligent` is not supported");
        check(json!({"type": "magic"}), "`magic` is not one of time, content_based");
    }
}
