//! `pd route`: tests how events are routed.

use std::path::PathBuf;

use pd_base::kind::Kind;
use pd_client::times;
use pd_wire::endpoints;
use pd_wire::rest::event_rule::{Route, RouteTest};

use super::sample_event::{self, TestEventArgs};
use crate::error::{CliError, Exit};
use crate::output::escape;
use crate::session::Session;
use crate::{lookup, time_args};

const EXAMPLES: &str = "\
Examples:
  $ pd route test 'disk full' --source db-1 -s warning -d env=test
  $ pd route test --event event.json
  $ ./make-event | pd route test --event - -o json

  In a test suite, exit with code 1 unless the event reaches this service:
  $ pd route test 'disk full' --source db-1 --expect database";

/// Test how an event is routed
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    Test(Box<Test>),
}

/// Show what each event rule would do with an event
///
/// Nothing is stored and no one is paged.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
struct Test {
    /// One-line summary
    #[arg(value_name = "SUMMARY", required_unless_present = "event")]
    summary: Vec<String>,
    /// File containing a /v2/enqueue event; `-` reads standard input
    #[arg(long, value_name = "FILE", conflicts_with_all = ["summary", "severity", "source", "component", "group", "class", "details"])]
    event: Option<PathBuf>,
    #[command(flatten)]
    fields: TestEventArgs,
    /// Fail unless the event reaches this service, by name or ID
    #[arg(long, value_name = "SERVICE")]
    expect: Option<String>,
}

pub async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let Command::Test(test) = args.command;
    let client = session.client().await?;
    let event = match &test.event {
        Some(file) => test.fields.set_keys(sample_event::read_event(file)?, &client).await?,
        None => test.fields.build(&test.summary.join(" "), &client).await?,
    };
    let request = endpoints::TEST_ROUTING.send(RouteTest { event });
    let route = client.one(&request).await?;
    let now = session.now();
    session.out.object("route", &route, |_| describe(&route), now)?;
    let Some(expected) = test.expect else { return Ok(Exit::Ok) };
    let id = &route.service.id;
    let name = route.service.name();
    if lookup::id(&client, Kind::Service, &expected).await.is_ok_and(|expected| expected == *id) {
        return Ok(Exit::Ok);
    }
    Err(CliError::failed(format!(
        "the event is routed to service {}, not {}",
        escape(name),
        escape(&expected)
    ))
    .into())
}

/// Describes the routing result, followed by the rules that led to it.
fn describe(route: &Route) -> String {
    let localize =
        |text| escape(&times::format_mentioned(text, &route.mentioned_times, time_args::sentence_time));
    let mut lines = vec![localize(&route.summary)];
    lines.push(format!("dedup key: {}", escape(&route.dedup_key)));
    let steps = &route.steps;
    lines.push(if steps.is_empty() { "no event rules".to_owned() } else { "event rules:".to_owned() });
    for step in steps {
        let scope = &step.scope;
        let rule = escape(&step.rule);
        lines.push(format!("  {scope} `{rule}`: {}", escape(&step.detail)));
    }
    let timeline = &route.timeline;
    if !timeline.is_empty() {
        lines.push("timeline:".to_owned());
    }
    lines.extend(timeline.iter().map(|line| format!("  {}", localize(line))));
    lines.join("\n")
}
