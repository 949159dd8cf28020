//! Sample events for tests and simulations, either read from a file or built from options.

use std::path::Path;

use pd_client::{Client, events};
use serde_json::{Value, json};

use super::event_args::EventArgs;
use crate::error::CliError;
use crate::incidents::trigger;
use crate::input::file_or_stdin;

#[derive(Debug, clap::Args)]
pub(crate) struct TestEventArgs {
    #[command(flatten)]
    problem: EventArgs,
    /// Deduplication key
    #[arg(short = 'k', long, value_name = "KEY", value_parser = trigger::dedup_key)]
    dedup_key: Option<String>,
    /// Routing key to use instead of the context's
    #[arg(long, value_name = "KEY")]
    routing_key: Option<String>,
    /// Service name or ID, instead of a routing key
    #[arg(long, value_name = "SERVICE", conflicts_with = "routing_key")]
    service: Option<String>,
}

impl TestEventArgs {
    pub(crate) async fn build(&self, summary: &str, client: &Client) -> anyhow::Result<Value> {
        let details = self.problem.details();
        let details =
            if details.is_empty() { None } else { Some(serde_json::value::to_raw_value(&details)?) };
        let payload = self.problem.payload(summary, None, details.as_deref());
        let event = json!({ "event_action": "trigger", "payload": payload, "client": "pd" });
        self.set_keys(event, client).await
    }

    /// Sets the routing key and dedup key from the options. If the event still has no routing key, the context's
    /// key is used.
    pub(crate) async fn set_keys(&self, mut event: Value, client: &Client) -> anyhow::Result<Value> {
        let context_key = || client.target().routing_key.as_ref().map(|key| key.reveal().to_owned());
        let explicit_key = match &self.service {
            Some(service) => Some(events::routing_key(client, service).await?),
            None => self.routing_key.clone(),
        };
        if let Some(key) =
            explicit_key.or_else(|| event.get("routing_key").is_none().then(context_key).flatten())
        {
            event["routing_key"] = key.into();
        }
        if let Some(key) = &self.dedup_key {
            event["dedup_key"] = key.as_str().into();
        }
        Ok(event)
    }
}

/// Reads an event from a file, or from standard input if the path is `-`.
pub(crate) fn read_event(file: &Path) -> anyhow::Result<Value> {
    let input = file_or_stdin(file)?;
    let event: Value = serde_json::from_str(&input).map_err(|error| {
        CliError::usage(
            format!("the event is not valid JSON: {error}"),
            "use the same JSON body you would send to /v2/enqueue",
        )
    })?;
    if !event.is_object() {
        anyhow::bail!(CliError::usage(
            "the event is not a JSON object",
            "use the same JSON body you would send to /v2/enqueue"
        ));
    }
    Ok(event)
}
