//! Custom translators for commands that the translation table cannot express.

use pd_commands::error::CliError;
use serde_json::Value;

use super::parser::ParsedArgs;

type Words = Result<Vec<String>, CliError>;

fn words(line: &str) -> Vec<String> {
    line.split(' ').map(str::to_owned).collect()
}

fn single<'r>(parsed_args: &'r ParsedArgs, long: &str) -> Result<&'r str, CliError> {
    match parsed_args.all(long).as_slice() {
        [one] => Ok(one),
        [] => parsed_args.required(long),
        _ => {
            Err(CliError::usage(format!("--{long} accepts only one value"), "run the command once per value"))
        }
    }
}

/// Translates `incident list`.
pub(super) fn incidents(parsed_args: &ParsedArgs) -> Words {
    let mut args = words("list");
    for status in parsed_args.all("statuses") {
        let ours = match status {
            "open" => vec!["triggered", "acknowledged"],
            "closed" => vec!["resolved"],
            other => vec![other],
        };
        args.extend(ours.into_iter().flat_map(|status| ["--status".to_owned(), status.to_owned()]));
    }
    for (theirs, ours) in [
        ("services", "--service"),
        ("exact_services", "--service"),
        ("teams", "--team"),
        ("exact_teams", "--team"),
        ("urgencies", "--urgency"),
        ("since", "--since"),
        ("until", "--until"),
        ("limit", "--limit"),
    ] {
        let values = parsed_args.all(theirs);
        if theirs == "urgencies" && values.len() > 1 {
            // Selecting both urgencies is the same as not filtering.
            continue;
        }
        args.extend(values.into_iter().flat_map(|value| [ours.to_owned(), value.to_owned()]));
    }
    if parsed_args.one("me").is_some() {
        args.push("--me".to_owned());
    }
    args.extend(parsed_args.options.iter().cloned());
    Ok(args)
}

/// Translates `incident notes`, which adds a note if text is given and lists the notes otherwise.
pub(super) fn notes(parsed_args: &ParsedArgs) -> Words {
    let id = parsed_args.required("id")?;
    Ok(match parsed_args.one("note") {
        Some(note) => vec!["note".to_owned(), id.to_owned(), note.to_owned()],
        None => vec!["api".to_owned(), "GET".to_owned(), format!("/incidents/{id}/notes")],
    })
}

/// Translates `incident alerts`.
pub(super) fn alerts(parsed_args: &ParsedArgs) -> Words {
    let id = single(parsed_args, "ids")?;
    Ok(vec!["api".into(), "GET".into(), format!("/incidents/{id}/alerts"), "--paginate".into()])
}

/// Translates `incident rename`.
pub(super) fn rename(parsed_args: &ParsedArgs) -> Words {
    let title = parsed_args.required("title")?;
    field(single(parsed_args, "ids")?, "title", title)
}

fn field(id: &str, key: &str, value: &str) -> Words {
    Ok(vec![
        "api".into(),
        "PUT".into(),
        format!("/incidents/{id}"),
        "-f".into(),
        "incident[type]=incident".into(),
        "-f".into(),
        format!("incident[{key}]={value}"),
    ])
}

/// Translates `incident set`.
pub(super) fn set(parsed_args: &ParsedArgs) -> Words {
    let key = parsed_args.required("key")?;
    let value = parsed_args.required("value")?;
    let mut ids: Vec<String> = parsed_args.all("ids").into_iter().map(str::to_owned).collect();
    if parsed_args.one("pipe").is_some() {
        ids.push("-".to_owned());
    }
    let mut args = match (key, value) {
        ("status", "acknowledged") => words("ack"),
        ("status", "resolved") => words("resolve"),
        ("status", "triggered") => words("unack"),
        ("urgency", urgency) => vec!["urgency".to_owned(), urgency.to_owned()],
        ("priority", priority) => vec!["priority".to_owned(), priority.to_owned()],
        ("title", title) => return field(single(parsed_args, "ids")?, "title", title),
        _ => {
            let hint =
                "only status, urgency, priority and title can be set; use `pd api PUT` for other fields";
            return Err(CliError::usage(format!("`{key}` cannot be set to `{value}`"), hint));
        }
    };
    args.extend(ids);
    Ok(args)
}

/// Translates `event alert`.
pub(super) fn event(parsed_args: &ParsedArgs) -> Words {
    let mut common = Vec::new();
    if let Some(key) = parsed_args.one("routing_key") {
        common.extend(["--routing-key".to_owned(), key.to_owned()]);
    }
    if let Some(endpoint) = parsed_args.one("endpoint") {
        // Our `--url` is the server's base URL, without the events path.
        let base = endpoint.trim_end_matches('/').trim_end_matches("/v2/enqueue");
        common.extend(["--url".to_owned(), base.to_owned()]);
    }
    if parsed_args.one("pipe").is_some() {
        common.push("-q".to_owned());
    }
    match parsed_args.one("action").unwrap_or("trigger") {
        "trigger" => {}
        "resolve" => {
            let mut args = words("resolve --event");
            args.extend(common);
            args.push(parsed_args.required("dedup_key")?.to_owned());
            return Ok(args);
        }
        _ => {
            let hint = "use `pd ack KEY` to acknowledge the incident with that dedup key";
            return Err(CliError::usage("only the trigger and resolve actions are supported", hint));
        }
    }
    let mut args = words("trigger");
    args.extend(common);
    for (theirs, ours) in [
        ("dedup_key", "--dedup-key"),
        ("source", "--source"),
        ("severity", "--severity"),
        ("component", "--component"),
        ("group", "--group"),
        ("class", "--class"),
    ] {
        args.extend(
            parsed_args.one(theirs).into_iter().flat_map(|value| [ours.to_owned(), value.to_owned()]),
        );
    }
    args.extend(details(parsed_args)?.into_iter().flat_map(|detail| ["-d".to_owned(), detail]));
    for (theirs, texts, ours) in
        [("link_hrefs", "link_texts", "--link"), ("image_srcs", "image_alts", "--image")]
    {
        let texts = parsed_args.all(texts);
        for (n, address) in parsed_args.all(theirs).into_iter().enumerate() {
            let text = texts.get(n).map(|text| format!(" {text}")).unwrap_or_default();
            args.extend([ours.to_owned(), format!("{address}{text}")]);
        }
    }
    args.push(parsed_args.required("summary")?.to_owned());
    Ok(args)
}

/// Converts the `--keys` and `--values` pairs into values for `pd trigger -d`.
fn details(parsed_args: &ParsedArgs) -> Result<Vec<String>, CliError> {
    let keys = parsed_args.all("keys");
    let values = parsed_args.all("values");
    if keys.len() != values.len() {
        return Err(CliError::usage(
            "the number of keys does not match the number of values",
            "pass one -v for each -k",
        ));
    }
    let json = parsed_args.one("jsonvalues").is_some();
    let detail = |(key, value): (&str, &str)| {
        let parsed = if json { serde_json::from_str::<Value>(value).ok() } else { None };
        match parsed {
            Some(parsed) => serde_json::json!({ key: parsed }).to_string(),
            None => format!("{key}={value}"),
        }
    };
    Ok(keys.into_iter().zip(values).map(detail).collect())
}

/// Translates the `rest` subcommands.
pub(super) fn rest(parsed_args: &ParsedArgs, method: &str) -> Words {
    let paged = method == "FETCH";
    let path = parsed_args.required("endpoint")?.to_owned();
    let mut args = vec!["api".to_owned(), if paged { "GET" } else { method }.to_owned(), path];
    let writes = matches!(method, "POST" | "PUT");
    let params = parsed_args.all("params");
    if writes && !params.is_empty() {
        let hint = "append them to the path instead: /incidents?x=y";
        return Err(CliError::usage("--params cannot be used with POST or PUT", hint));
    }
    args.extend(params.into_iter().flat_map(|param| ["-f".to_owned(), param.to_owned()]));
    if let Some(data) = parsed_args.one("data").filter(|_| writes) {
        let Ok(Value::Object(body)) = serde_json::from_str(data) else {
            return Err(CliError::usage("--data must be a JSON object", "enclose the data in { and }"));
        };
        for (key, value) in body {
            args.extend(["-F".to_owned(), format!("{key}={value}")]);
        }
    }
    if paged {
        args.push("--paginate".to_owned());
        if parsed_args.one("pipe").is_some() {
            args.extend(["--jq".to_owned(), ".[].id".to_owned()]);
        }
        if let Some(limit) = parsed_args.one("limit") {
            let hint = format!("use --jq '.[:{limit}]' instead");
            return Err(CliError::usage("--limit is not supported", hint));
        }
    }
    Ok(args)
}

/// Translates `log`.
pub(super) fn log(parsed_args: &ParsedArgs) -> Words {
    let mut args = words("api GET /log_entries --paginate");
    for name in ["since", "until"] {
        args.extend(
            parsed_args.one(name).into_iter().flat_map(|value| ["-f".to_owned(), format!("{name}={value}")]),
        );
    }
    if parsed_args.one("overview").is_some() {
        args.extend(["-f".to_owned(), "is_overview=true".to_owned()]);
    }
    Ok(args)
}
