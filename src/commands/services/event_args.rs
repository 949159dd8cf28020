//! Options that describe an event's payload, shared by the commands that send events and those that test them.

use std::ffi::OsStr;

use clap::builder::{OsStringValueParser, TypedValueParser};
use pd_base::encoding;
use pd_wire::event::{Payload, Text};
use serde_json::value::RawValue;
use serde_json::{Map, Value};

use crate::session::env;

#[derive(Debug, clap::Args)]
pub(crate) struct EventArgs {
    /// Severity
    #[arg(short, long, value_name = "SEVERITY", default_value = "error", ignore_case = true, value_parser = ["critical", "error", "warning", "info"])]
    severity: String,
    /// Affected host or system [default: this machine's hostname]
    #[arg(long, value_name = "NAME", value_parser = any_text())]
    source: Option<String>,
    /// Affected component of the source
    #[arg(long, value_name = "NAME", value_parser = any_text())]
    component: Option<String>,
    /// Group that the source belongs to
    #[arg(long, value_name = "NAME", value_parser = any_text())]
    group: Option<String>,
    /// Class or type of the problem
    #[arg(long, value_name = "NAME", value_parser = any_text())]
    class: Option<String>,
    /// Custom details, as KEY=VALUE or a JSON object (repeatable)
    #[arg(short, long, value_name = "DETAILS", value_parser = any_details())]
    details: Vec<Map<String, Value>>,
}

impl EventArgs {
    /// Returns all details merged into one map. If a key is repeated, the last value wins.
    pub(crate) fn details(&self) -> Map<String, Value> {
        self.details.iter().flatten().map(|(key, value)| (key.clone(), value.clone())).collect()
    }

    /// Returns `--source`, or this machine's hostname if it was not given.
    pub(crate) fn source(&self) -> String {
        self.source.clone().unwrap_or_else(hostname)
    }

    pub(crate) fn payload<'a>(
        &self,
        summary: &str,
        at: Option<&str>,
        details: Option<&'a RawValue>,
    ) -> Payload<'a> {
        let text = |text: &Option<String>| text.as_deref().map(owned);
        Payload {
            summary: Some(owned(summary)),
            source: Some(owned(&self.source())),
            severity: Some(owned(&self.severity.to_lowercase())),
            timestamp: at.map(owned),
            component: text(&self.component),
            group: text(&self.group),
            class: text(&self.class),
            custom_details: details,
        }
    }
}

fn owned(text: &str) -> Text<'static> {
    Text(text.to_owned().into())
}

/// A parser that accepts text in any encoding, because one invalid character must not prevent an alert from being
/// sent.
pub(crate) fn any_text() -> impl TypedValueParser<Value = String> {
    OsStringValueParser::new().map(|text| decode_text(&text))
}

fn any_details() -> impl TypedValueParser<Value = Map<String, Value>> {
    OsStringValueParser::new().try_map(|text| parse_details(&decode_text(&text)))
}

fn decode_text(text: &OsStr) -> String {
    encoding::decode(text.as_encoded_bytes(), None).text.into_owned()
}

fn parse_details(text: &str) -> Result<Map<String, Value>, String> {
    if text.trim_start().starts_with('{') {
        return serde_json::from_str(text).map_err(|error| format!("not a JSON object: {error}"));
    }
    match text.split_once('=') {
        Some((key, value)) if !key.is_empty() => Ok(Map::from_iter([(key.to_owned(), value.into())])),
        _ => Err("expected KEY=VALUE or a JSON object".to_owned()),
    }
}

fn hostname() -> String {
    let name = rustix::system::uname().nodename().to_string_lossy().into_owned();
    if name.is_empty() { env("HOSTNAME").unwrap_or_else(|| "unknown".to_owned()) } else { name }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn details_are_parsed_as_key_value_pair_or_json_object() {
        let check = |text: &str, expected: Option<&str>| {
            assert_eq!(
                parse_details(text).ok().map(|map| Value::Object(map).to_string()).as_deref(),
                expected,
                "{text}"
            );
        };
        check("free=0", Some(r#"{"free":"0"}"#));
        check("url=http://x?a=b", Some(r#"{"url":"http://x?a=b"}"#));
        check("empty=", Some(r#"{"empty":""}"#));
        check(" {\"a\":[1]}", Some(r#"{"a":[1]}"#));
        check("{\"a\":", None);
        check("=x", None);
        check("word", None);
    }
}
