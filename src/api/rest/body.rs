//! Bodies of requests: bounded, and read with errors that name the field.

use std::collections::BTreeMap;

use axum::body::{HttpBody as _, to_bytes};
use axum::extract::{FromRequest, Request};
use pd_base::clock::is_timeout;
use pd_wire::rest::envelope::{Named, One};
use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::error::Category;
use serde_json::value::RawValue;
use tokio::sync::{Semaphore, SemaphorePermit};

use super::error::Error;

const BODY_BYTES_MAX: usize = 1 << 20;

const CONFIGURATION_BYTES_MAX: usize = 16 << 20;

/// A JSON body.
#[derive(Debug)]
pub(crate) struct Body<T>(pub(crate) T);

/// Maximum number of larger bodies processed at once; further requests wait. Applying a configuration of 16 MiB takes
/// more than a gigabyte of memory.
const LARGE_BODIES_MAX: usize = 2;
static LARGE_BODY_PERMITS: Semaphore = Semaphore::const_new(LARGE_BODIES_MAX);

/// A JSON body that may hold a whole configuration, with its permit if it is a large one.
#[derive(Debug)]
pub(crate) struct LargeBody<T>(pub(crate) T, pub(crate) Option<SemaphorePermit<'static>>);

impl<T: DeserializeOwned, S: Send + Sync> FromRequest<S> for Body<T> {
    type Rejection = Error;

    async fn from_request(request: Request, _: &S) -> Result<Self, Error> {
        read(request, BODY_BYTES_MAX).await.map(Self)
    }
}

impl<T: DeserializeOwned, S: Send + Sync> FromRequest<S> for LargeBody<T> {
    type Rejection = Error;

    async fn from_request(request: Request, _: &S) -> Result<Self, Error> {
        let bytes = request.body().size_hint().upper();
        let is_small = bytes.is_some_and(|bytes| bytes <= BODY_BYTES_MAX as u64);
        let place = if is_small { None } else { LARGE_BODY_PERMITS.acquire().await.ok() };
        Ok(Self(read(request, CONFIGURATION_BYTES_MAX).await?, place))
    }
}

async fn read<T: DeserializeOwned>(request: Request, bytes_max: usize) -> Result<T, Error> {
    let bytes = to_bytes(request.into_body(), bytes_max).await.map_err(|error| {
        let limited =
            std::error::Error::source(&error).is_some_and(|e| e.is::<http_body_util::LengthLimitError>());
        if limited {
            Error::too_large(format!("the body has more than {bytes_max} bytes"))
        } else if is_timeout(&error) {
            Error::body_timeout(format!("the body did not arrive in time: {error}"))
        } else {
            Error::invalid(format!("the body could not be received: {error}"))
        }
    })?;
    parse(&bytes)
}

fn parse<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, Error> {
    let mut json = serde_json::Deserializer::from_slice(bytes);
    let value = serde_path_to_error::deserialize(&mut json).map_err(|error| {
        let path = error.path().to_string();
        wrong(bytes, if path == "." { "the body" } else { &path }, &error.into_inner())
    })?;
    json.end().map_err(|error| Error::invalid(format!("the body is not JSON: {error}")))?;
    Ok(value)
}

fn wrong(bytes: &[u8], path: &str, error: &serde_json::Error) -> Error {
    let is_json = serde_json::from_slice::<IgnoredAny>(bytes).is_ok();
    match error.classify() {
        Category::Data => Error::invalid(format!("{path}: {error}")),
        // For an enum of strings, the parser reports a value of another type as a syntax error.
        Category::Syntax if is_json => Error::invalid(format!(
            "{path}: expected a string at line {} column {}",
            error.line(),
            error.column()
        )),
        Category::Syntax | Category::Eof | Category::Io => {
            Error::invalid(format!("the body is not JSON: {error}"))
        }
    }
}

/// An object that may also come without its name around it, as `go-pagerduty` sends some.
pub(crate) struct Bare<T>(pub(crate) Body<One<T>>);

impl<T: Named + DeserializeOwned, S: Send + Sync> FromRequest<S> for Bare<T> {
    type Rejection = Error;

    async fn from_request(request: Request, _: &S) -> Result<Self, Error> {
        let json: Box<RawValue> = read(request, BODY_BYTES_MAX).await?;
        let bytes = json.get().as_bytes();
        let fields: BTreeMap<String, Box<RawValue>> = parse(bytes)?;
        // An object under a wrong name must be refused: as an unknown field, it would be ignored.
        let is_wrapped = fields.contains_key(T::ONE) || fields.values().all(|it| it.get().starts_with('{'));
        Ok(Self(Body(if is_wrapped { parse(bytes)? } else { One(parse(bytes)?) })))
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
    fn errors_name_the_field() {
        check::<One<IncidentCreate>>(
            "",
            "the body is not JSON: EOF while parsing a value at line 1 column 0",
        );
        check::<One<IncidentCreate>>("{\"a\":}", "the body is not JSON: expected value at line 1 column 6");
        check::<One<IncidentCreate>>("{}", "the body: missing field `incident`");
        check::<One<IncidentCreate>>(
            "[]",
            "the body: invalid type: sequence, expected an object with the key `incident`",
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
        check::<One<IncidentUpdate>>(r#"{"incident":{}} x"#, "the body is not JSON: trailing characters");
    }
}
