//! Converts alert grouping and auto-pause between PagerDuty's fields and the rules'.

use std::sync::Arc;
use std::time::Duration;

use pd_domain::service::{Grouping, Service};
use pd_wire::rest::service::{AlertGrouping, AutoPause};
use serde_json::{Value, json};

use crate::protocol::error::Error;

const PATH: &str = "service.alert_grouping_parameters";

/// Null and a type of null disable grouping.
pub(crate) fn parse(given: Option<AlertGrouping>) -> Result<Option<Grouping>, Error> {
    let Some(AlertGrouping { kind: Some(kind), config }) = given else { return Ok(None) };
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

/// The change that PagerDuty's deprecated fields ask for. Clients also send them back as they read them, which is no change.
pub(crate) fn parse_deprecated(
    old: Option<&Service>,
    given: Option<String>,
    minutes: Option<u64>,
) -> Result<Option<Option<Grouping>>, Error> {
    let Some(given) = given.filter(|given| !given.is_empty()) else { return Ok(None) };
    if given == "time" {
        let timeout = minutes.or_else(|| timeout_minutes(old?));
        return parse(Some(AlertGrouping { kind: Some(given), config: Some(json!({ "timeout": timeout })) }))
            .map(Some);
    }
    if old.and_then(kind).is_some_and(|current| current == given) {
        return Ok(None);
    }
    Err(Error::invalid(format!(
        "service.alert_grouping: `{given}` is not supported; use `time`, or set alert_grouping_parameters"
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

/// Null and `enabled: false` disable the pause.
pub(crate) fn parse_pause(given: Option<AutoPause>) -> Result<Option<Duration>, Error> {
    match given {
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

/// PagerDuty's type of grouping.
pub(crate) fn kind(service: &Service) -> Option<String> {
    service.grouping.as_ref().map(|grouping| match grouping {
        Grouping::Time(_) => "time".to_owned(),
        Grouping::Fields { .. } => "content_based".to_owned(),
    })
}

/// For grouping by time; 0: until the incident is resolved.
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
    fn what_is_asked_for_is_taken_or_refused_by_name() {
        let check = |body: Value, expected: &str| {
            let given = serde_json::from_value(body.clone()).expect("the shape is right");
            let found = match parse(given) {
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
