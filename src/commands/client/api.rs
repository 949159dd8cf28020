//! `pd api`: sends a raw API request.

use std::path::PathBuf;

use http::Method;
use pd_client::{Client, Request, Typed};
use pd_wire::rest::envelope::One;
use serde::de::IgnoredAny;
use serde_json::{Map, Value};

use crate::dry_run::DryRun;
use crate::error::{CliError, Exit};
use crate::input::file_or_stdin;
use crate::output::{Format, pretty};
use crate::session::Session;

const EXAMPLES: &str = "\
Examples:
  $ pd api /users/me
  $ pd api GET /incidents -f statuses[]=triggered --paginate -o jsonl
  $ pd api POST /services --input service.json
  $ pd api GET /services --paginate --jq '.[].name'
  $ pd api PUT /incidents/12 -f incident[type]=incident -f incident[status]=acknowledged";

/// Maximum number of items that `--paginate` collects.
const ITEMS_MAX: usize = 10_000;

/// Make an API request
///
/// Fields are sent as query parameters for GET and DELETE, and in the JSON body for other methods.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub struct Args {
    /// HTTP method: GET, POST, PUT, DELETE, …; a path alone is a GET request
    #[arg(value_name = "METHOD", value_parser = method_or_path)]
    method: MethodOrPath,
    /// API path, such as /incidents
    #[arg(value_name = "PATH")]
    path: Option<String>,
    /// Add a string field as KEY=VALUE, or KEY[KEY]=VALUE to nest it (repeatable)
    #[arg(short, long, value_name = "FIELD", value_parser = field)]
    field: Vec<(String, String)>,
    /// Add a JSON field, such as KEY=5, KEY=true or KEY=[1,2] (repeatable)
    #[arg(short = 'F', long, value_name = "FIELD", value_parser = typed_field)]
    typed_field: Vec<(String, Value)>,
    /// Send this file as the body; `-` reads standard input
    #[arg(long, value_name = "FILE", conflicts_with_all = ["field", "typed_field"])]
    input: Option<PathBuf>,
    /// Fetch all pages of a list and print its items
    #[arg(long)]
    paginate: bool,
    #[command(flatten)]
    dry: DryRun,
}

#[derive(Clone, Debug)]
enum MethodOrPath {
    Method(Method),
    Path(String),
}

impl Args {
    fn method_and_path(&self) -> Result<(Method, &str), CliError> {
        let example = "pass a method and a path, as in `pd api POST /services`";
        match (&self.method, &self.path) {
            (MethodOrPath::Method(method), Some(path)) => Ok((method.clone(), path)),
            (MethodOrPath::Path(path), None) if self.input.is_none() => Ok((Method::GET, path)),
            (MethodOrPath::Path(_), None) => Err(CliError::usage("--input requires a method", example)),
            (MethodOrPath::Path(_), Some(_)) => Err(CliError::usage("the method must come first", example)),
            (MethodOrPath::Method(_), None) => Err(CliError::usage(
                "the path is missing",
                "pass one that starts with a slash, as in `pd api /users`",
            )),
        }
    }
}

pub async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let (method, path) = args.method_and_path()?;
    let client = session.client().await?;
    let mut request = Request::get(if path.starts_with('/') { path.to_owned() } else { format!("/{path}") });
    request.repeatable = matches!(method, Method::GET | Method::HEAD | Method::PUT | Method::DELETE);
    request.method = method.clone();
    if matches!(method, Method::GET | Method::HEAD | Method::DELETE) {
        request.query = args.field.clone();
        request.query.extend(args.typed_field.iter().map(|(key, value)| (key.clone(), value.to_string())));
    } else {
        request.body = body_of_fields(&args)?;
    }
    if let Some(input) = &args.input {
        request.body = Some(read(input)?);
    }
    if args.dry.is_set() {
        let outcome = client.dry_run(request).await?;
        // An event is only validated, so its outcome would wrongly suggest that nobody is paged.
        if path.contains("/enqueue") {
            session.out.note("the event was not sent; `pd simulate` shows who an event would page");
        } else {
            print(session, &serde_json::to_value(One(outcome))?, Format::Json)?;
        }
        return Ok(Exit::Ok);
    }
    if args.paginate {
        return paginate(session, &client, &request).await;
    }
    let response = client.send(&request).await?;
    match response.json::<Value>() {
        Ok(value) => print(session, &value, Format::Json)?,
        // Some responses, such as metrics and HTML pages, are not JSON.
        Err(_) => session.out.write_untrusted(&response.body)?,
    }
    Ok(Exit::Ok)
}

async fn paginate(session: &mut Session, client: &Client, request: &Request) -> anyhow::Result<Exit> {
    if request.method != Method::GET {
        anyhow::bail!(CliError::usage("--paginate only works with GET", "remove --paginate"));
    }
    // The field that holds the list is named after the last path segment.
    let path = request.path.split('?').next().unwrap_or_default();
    let name = path.trim_end_matches('/').rsplit('/').next().unwrap_or_default();
    let listed = client.list_at::<IgnoredAny>(request, name, ITEMS_MAX).await?;
    print(session, &listed.items.into_iter().map(Typed::into_json).collect(), Format::Jsonl)?;
    if listed.more {
        session.out.note(&format!("output is limited to {ITEMS_MAX} items; narrow the query with -f"));
    }
    Ok(Exit::Ok)
}

/// Prints a response. If `list_format` and the output format are both [`Format::Jsonl`], an array is printed with
/// one item per line.
fn print(session: &mut Session, value: &Value, list_format: Format) -> anyhow::Result<()> {
    let now = session.now();
    let plain = session.out.is_unchanged();
    match (session.out.format(), value) {
        (Format::Jsonl, Value::Array(items)) if list_format == Format::Jsonl && plain => {
            session.out.list::<Value>("item", items, &[], now)
        }
        (Format::Csv | Format::Name, _) if plain => {
            let hint = "use -o json, jsonl or yaml, --columns with field names, --jq or --template";
            Err(CliError::usage("API responses cannot be printed with -o csv or -o name", hint).into())
        }
        // A raw response has no table columns, so print it as an object.
        _ => session.out.object("answer", value, |_| pretty(value), now),
    }
}

fn body_of_fields(args: &Args) -> anyhow::Result<Option<Value>> {
    let texts = args.field.iter().map(|(key, value)| (key, Value::from(value.as_str())));
    let fields: Vec<_> =
        texts.chain(args.typed_field.iter().map(|(key, value)| (key, value.clone()))).collect();
    if fields.is_empty() {
        return Ok(None);
    }
    let mut body = Value::Object(Map::new());
    for (key, value) in fields {
        set_field(&mut body, key, value).map_err(|message| {
            CliError::usage(message, "write nested fields as KEY[KEY]=VALUE, or use --input")
        })?;
    }
    Ok(Some(body))
}

/// Sets the field that `key` names, such as `incident[status]`.
fn set_field(body: &mut Value, key: &str, value: Value) -> Result<(), String> {
    let mut node = body;
    for part in key.split('[').map(|part| part.trim_end_matches(']')) {
        let Value::Object(map) = node else {
            return Err(format!("cannot set `{key}`: its parent field already has a value"));
        };
        if part.is_empty() {
            return Err(format!("`{key}` contains an empty field name"));
        }
        node = map.entry(part).or_insert_with(|| Value::Object(Map::new()));
    }
    *node = value;
    Ok(())
}

fn read(path: &std::path::Path) -> anyhow::Result<Value> {
    let text = file_or_stdin(path)?;
    serde_json::from_str(&text).map_err(|error| {
        CliError::usage(format!("{}: {error}", path.display()), "the body must be JSON").into()
    })
}

fn method_or_path(text: &str) -> Result<MethodOrPath, String> {
    if text.contains('/') {
        return Ok(MethodOrPath::Path(text.to_owned()));
    }
    let method =
        text.to_uppercase().parse().map_err(|_| "expected GET, POST, PUT, PATCH or DELETE".to_owned());
    method.map(MethodOrPath::Method)
}

fn field(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((key, value)) if !key.is_empty() => Ok((key.to_owned(), value.to_owned())),
        _ => Err("expected KEY=VALUE".to_owned()),
    }
}

fn typed_field(text: &str) -> Result<(String, Value), String> {
    let (key, value) = field(text)?;
    serde_json::from_str(&value).map(|value| (key, value)).map_err(|error| format!("invalid JSON: {error}"))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn bracketed_keys_set_nested_fields() {
        let mut body = Value::Object(Map::new());
        set_field(&mut body, "incident[status]", "acknowledged".into()).unwrap();
        set_field(&mut body, "incident[service][id]", "P1".into()).unwrap();
        set_field(&mut body, "n", 5.into()).unwrap();
        assert_eq!(body.to_string(), r#"{"incident":{"service":{"id":"P1"},"status":"acknowledged"},"n":5}"#);
        assert!(set_field(&mut body, "n[x]", 5.into()).is_err());
        assert!(set_field(&mut body, "list[]", 5.into()).is_err());
    }
}
