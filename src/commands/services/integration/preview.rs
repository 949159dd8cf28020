//! `pd integration test`: previews how a payload or email is parsed. It uses the same translator as the server and
//! stores nothing.

use std::io::Read;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use pd_base::details::Details;
use pd_base::integration::IntegrationKind;
use pd_sources::Translator;
use pd_wire::endpoints;
use pd_wire::rest::event_rule::RouteTest;
use serde_json::Value;

use super::{KindParser, Named, find, kind_of, read_settings};
use crate::error::{CliError, Exit};
use crate::object::with_field;
use crate::output::escape;
use crate::session::Session;

/// Maximum size of the input file in bytes. This matches the server's default size limit for an email.
const FILE_BYTES_MAX: u64 = 64 << 20;
const EXAMPLES: &str = "\
Examples:
  $ pd integration test body.json
  $ pd integration test body.json --settings azure-monitor.toml
  $ pd integration test alarm.eml --service shop --integration email";

/// Preview how a payload or email is parsed
///
/// Nothing is stored and signatures are not checked. No server is needed unless you pass --service.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub(super) struct Args {
    /// File containing the payload or email; `-` reads standard input
    file: PathBuf,
    /// Type of alert source, if it cannot be detected from the file
    #[arg(long, value_parser = KindParser)]
    kind: Option<IntegrationKind>,
    /// TOML file with templates or email rules
    #[arg(long, value_name = "FILE")]
    settings: Option<PathBuf>,
    /// Also show how this service would handle the event
    #[arg(long, value_name = "SERVICE", requires = "integration")]
    service: Option<String>,
    /// Name or ID of the integration on that service
    #[arg(long, requires = "service", conflicts_with = "kind")]
    integration: Option<String>,
}

pub(super) async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let body = read(&args.file).with_context(|| format!("cannot read {}", args.file.display()))?;
    let mut settings = args.settings.as_deref().map(read_settings).transpose()?.unwrap_or_default();
    let is_email = args.file.extension().is_some_and(|extension| extension.eq_ignore_ascii_case("eml"))
        || (!settings.is_empty() && settings.templates.is_none());
    let mut kind =
        args.kind.unwrap_or(if is_email { IntegrationKind::Email } else { IntegrationKind::Webhook });
    let mut server = None;
    if let Some((service, integration)) = args.service.zip(args.integration) {
        let client = session.client().await?;
        let stored = find(&client, &Named { service, integration }).await?.into_inner();
        kind = kind_of(&stored);
        settings = settings.or(stored.settings);
        server = Some((client, stored.integration_key));
    }
    let translator =
        Translator::new(&settings).map_err(|error| CliError::usage(error, "fix the settings file"))?;
    if let Some(warning) = Translator::warning_for(&settings) {
        session.out.warn(warning);
    }
    let mut result = translator.preview(kind, &body);
    if let Some((client, key)) = server {
        for event in result["events"].as_array_mut().into_iter().flatten() {
            let test = RouteTest { event: with_field(event, "routing_key", &key) };
            let request = endpoints::TEST_ROUTING.send(test);
            let route = client.one(&request).await?;
            *event = with_field(event, "outcome", &route.summary);
        }
    }
    let now = session.now();
    session.out.object("translation", &result, |_| describe(&result), now)?;
    Ok(Exit::Ok)
}

fn read(path: &Path) -> std::io::Result<Vec<u8>> {
    let input: Box<dyn Read> = if path.as_os_str() == "-" {
        Box::new(std::io::stdin())
    } else {
        Box::new(std::fs::File::open(path)?)
    };
    let mut bytes = Vec::new();
    input.take(FILE_BYTES_MAX).read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// Describes the result of parsing the input. The result is untyped JSON, because events that are passed through
/// from the alert source are not validated and may have any shape.
fn describe(result: &Value) -> String {
    let mut lines = Vec::new();
    for event in result["events"].as_array().into_iter().flatten() {
        let payload = &event["payload"];
        lines.push(
            [&event["event_action"], &payload["summary"]]
                .map(|value| value.as_str().unwrap_or_default())
                .join(": "),
        );
        let fields = ["severity", "source", "component", "group", "class"].map(|name| (name, &payload[name]));
        let fields =
            [("outcome", &event["outcome"]), ("dedup key", &event["dedup_key"])].into_iter().chain(fields);
        lines.extend(fields.filter_map(|(name, value)| Some(format!("  {name:<10} {}", value.as_str()?))));
        // The event keeps the old spelling, because event rules and API clients may match on it.
        let event =
            if event["client"] == "e-mail" { with_field(event, "client", &"email") } else { event.clone() };
        let details = Details::from_event(&event).lines;
        lines.extend(details.first().map(|_| "  details".to_owned()));
        lines.extend(details.iter().map(|line| format!("    {line}").trim_end().to_owned()));
    }
    lines.extend(result["change"]["summary"].as_str().map(|summary| format!("change: {summary}")));
    lines.extend(result["ignored"].as_str().map(|why| format!("ignored: {why}")));
    lines.iter().map(|line| escape(line)).collect::<Vec<_>>().join("\n")
}
