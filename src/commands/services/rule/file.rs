//! Reads the input file for `pd rule set`, with rules in either the API format or the `pd export` format.

use std::path::Path;

use pd_client::{Client, Typed};
use pd_wire::configuration::{DurationValue, Rule};
use pd_wire::rest::event_rule::EventRule;
use serde_json::{Value, json};

use super::{RuleArgs, build_rule};
use crate::error::CliError;
use crate::input::file_or_stdin;
use crate::time_args::length;

/// Fields that appear only in exported rules. The API format nests the actions, and uses `condition` instead of
/// `when`.
const EXPORT_FIELDS: [&str; 9] =
    ["when", "drop", "suppress", "pause", "route", "severity", "priority", "note", "set"];

/// Reads the rules from a file, dropping the `counts` field that API responses include. The server validates
/// everything else.
pub(super) async fn read_rules(client: &Client, file: &Path) -> anyhow::Result<Vec<Typed<EventRule>>> {
    let input = file_or_stdin(file)?;
    let value: Value = if input.trim_start().starts_with(['{', '[']) && !input.trim_start().starts_with("[[")
    {
        serde_json::from_str(&input).map_err(|error| invalid_rules(&error))?
    } else {
        toml::from_str(&input).map_err(|error| invalid_rules(&error))?
    };
    let listed = value.get("event_rules").unwrap_or(&value).as_array().cloned().ok_or_else(|| {
        CliError::usage(
            "the input has no `event_rules` list",
            "run `pd rule list -o json` to see the expected format",
        )
    })?;
    let mut rules = Vec::new();
    for mut rule in listed {
        if EXPORT_FIELDS.iter().any(|field| rule.get(field).is_some()) {
            let exported = serde_json::from_value(rule).map_err(|error| invalid_rules(&error))?;
            rule = json!(from_export(client, exported).await?);
        } else if let Some(fields) = rule.as_object_mut() {
            fields.remove("counts");
        }
        rules.push(Typed::read(rule)?);
    }
    Ok(rules)
}

async fn from_export(client: &Client, rule: Rule) -> anyhow::Result<EventRule> {
    let Rule {
        name,
        when,
        disabled,
        stop,
        drop,
        suppress,
        pause,
        route,
        severity,
        priority,
        note,
        set,
        shadow,
        include_protected_teams,
    } = rule;
    let pause = match pause {
        None => None,
        Some(DurationValue::Seconds(seconds)) => Some(std::time::Duration::from_secs(seconds)),
        Some(DurationValue::Text(text)) => {
            Some(length(&text).map_err(|problem| invalid_rules(&format!("{name}: pause: {problem}")))?)
        }
    };
    let set = set.into_iter().collect();
    let args = RuleArgs {
        condition: when,
        stop,
        drop,
        suppress,
        pause,
        route,
        severity,
        priority,
        set,
        note,
        include_protected_teams,
    };
    Ok(EventRule { disabled, shadow, ..build_rule(client, &name, args).await? })
}

fn invalid_rules(error: &dyn std::fmt::Display) -> CliError {
    CliError::usage(
        format!("cannot parse the rules: {error}"),
        "expected TOML or JSON; see `pd rule set --help`",
    )
}
