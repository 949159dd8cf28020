//! Parses JSON request bodies, with errors that name the field.

use std::collections::BTreeMap;

use axum::body::{Body, Bytes, to_bytes};
use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::error::Category;
use serde_json::value::RawValue;

use super::error::Error;
use pd_wire::endpoint::BodyLimit;

/// Parses a request body that `body_limit` has already buffered. If `envelope` is set, the object is accepted with
/// or without that wrapping key.
pub async fn read<T: DeserializeOwned>(body: Body, envelope: Option<&str>) -> Result<T, Error> {
    let bytes = buffered(body).await?;
    // If the endpoint takes no body, ignore whatever was sent. If the body is optional, accept an empty one.
    if (size_of::<T>() == 0 || bytes.is_empty())
        && let Ok(nothing) = parse(b"null")
    {
        return Ok(nothing);
    }
    match envelope {
        Some(key) if !has_envelope(&bytes, key)? => {
            parse(&[b"{\"", key.as_bytes(), b"\":", &bytes, b"}"].concat())
        }
        _ => parse(&bytes),
    }
}

/// Returns the bytes of a body that `body_limit` has already buffered.
pub(crate) async fn buffered(body: Body) -> Result<Bytes, Error> {
    to_bytes(body, BodyLimit::File.bytes()).await.map_err(|error| Error::internal(error.to_string()))
}

/// Whether the body has an envelope. An object under the wrong key also counts as an envelope, so parsing then
/// fails. Otherwise, the wrong key would be silently ignored as an unknown field.
fn has_envelope(bytes: &[u8], key: &str) -> Result<bool, Error> {
    let fields: BTreeMap<String, Box<RawValue>> = parse(bytes)?;
    Ok(fields.contains_key(key) || fields.values().all(|value| value.get().starts_with('{')))
}

fn parse<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, Error> {
    let mut json = serde_json::Deserializer::from_slice(bytes);
    let value = serde_path_to_error::deserialize(&mut json).map_err(|error| {
        let path = error.path().to_string();
        parse_error(bytes, if path == "." { "request body" } else { &path }, &error.into_inner())
    })?;
    json.end().map_err(|error| Error::invalid(format!("request body is not valid JSON: {error}")))?;
    Ok(value)
}

fn parse_error(bytes: &[u8], path: &str, error: &serde_json::Error) -> Error {
    let is_json = serde_json::from_slice::<IgnoredAny>(bytes).is_ok();
    match error.classify() {
        Category::Data => Error::invalid(format!("{path}: {error}")),
        // If a field expects one of several strings but gets another JSON type, the parser reports a syntax error.
        Category::Syntax if is_json => Error::invalid(format!(
            "{path}: expected a string at line {} column {}",
            error.line(),
            error.column()
        )),
        Category::Syntax | Category::Eof | Category::Io => {
            Error::invalid(format!("request body is not valid JSON: {error}"))
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test may fail")]

    use super::*;
    use pd_wire::rest::envelope::{Many, One};
    use pd_wire::rest::incident::{IncidentCreate, IncidentUpdate};

    fn check<T: DeserializeOwned + std::fmt::Debug>(body: &str, error: &str) {
        let found = format!("{:?}", parse::<T>(body.as_bytes()).unwrap_err());
        assert!(found.contains(error), "{body}: {found}");
    }

    #[test]
    fn parse_error_identifies_the_invalid_field() {
        check::<One<IncidentCreate>>(
            "",
            "request body is not valid JSON: EOF while parsing a value at line 1 column 0",
        );
        check::<One<IncidentCreate>>(
            "{\"a\":}",
            "request body is not valid JSON: expected value at line 1 column 6",
        );
        check::<One<IncidentCreate>>("{}", "request body: missing field `incident`");
        check::<One<IncidentCreate>>(
            "[]",
            "request body: invalid type: sequence, expected an object with the key `incident`",
        );
        check::<One<IncidentCreate>>(
            r#"{"incident":{"title":5}}"#,
            "incident.title: invalid type: integer `5`",
        );
        check::<One<IncidentCreate>>(r#"{"incident":{"title":"a"}}"#, "incident: missing field `service`");
        check::<One<IncidentUpdate>>(
            r#"{"incident":{"urgency":"mid"}}"#,
            "incident.urgency: unknown variant `mid`, expected `high` or `low`",
        );
        check::<Many<IncidentUpdate>>(
            r#"{"incidents":[{"id":"Q"},{"status":1}]}"#,
            "incidents[1].status: expected a string at line 1 column ",
        );
        check::<One<IncidentUpdate>>(
            r#"{"incident":{}} x"#,
            "request body is not valid JSON: trailing characters",
        );
    }
}
