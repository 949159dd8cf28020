//! `pd drill`: injects failures and reports their effect.

mod servers;

use std::time::Duration;

use clap::builder::PossibleValuesParser;
use pd_base::config::exact_duration;
use pd_client::{Client, Typed};
use pd_domain::user::channel::Channel;
use pd_wire::endpoints;
use pd_wire::rest::drill::{CanarySummary, Drill, DrillKind, NewDrill, Percentiles};
use pd_wire::rest::envelope::One;

use self::servers::Servers;
use crate::dry_run::DryRun;
use crate::error::{CliError, Exit};
use crate::output::{Cell, Column, Fit, TimeFormat, Tone, column, escape, shrinking, wide};
use crate::session::Session;
use crate::time_args::length;

/// How often to poll a running drill.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

const RUN_EXAMPLES: &str = "\
Examples:
  $ pd drill run slow-store
  $ pd drill run datacenter --for 5m
  $ pd drill run provider --channel email --for 2m
  $ pd drill run clock --by -30s --for 1m -o json

Before it starts, a drill is announced with an incident on the `pd drill` service. Canary events also open incidents
on that service, but their notifications never leave pd, so nobody is paged. Real events are still processed, and are
affected just as they would be by a real failure.

The failure ends after the given duration, when you run `pd drill stop`, or when the server exits. It also ends if real
alerts are at risk: processing or a canary is overdue, canaries are rejected, or the store loses redundancy.";

const LIST_EXAMPLES: &str = "Examples:\n  $ pd drill list";

const REPORT_EXAMPLES: &str = "\
Examples:
  $ pd drill report
  $ pd drill report 0198c0ffee0072d3a1b2c3d4e5f60718
  $ pd drill report -o json";

const STOP_EXAMPLES: &str = "\
Examples:
  $ pd drill stop
  $ pd drill stop 0198c0ffee0072d3a1b2c3d4e5f60718";

/// Inject a failure and report its effect
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    List(List),
    Run(Run),
    #[command(alias = "show")]
    Report(Report),
    Stop(Stop),
}

/// List available drills and whether they can run on this node
#[derive(Debug, clap::Args)]
#[command(after_long_help = LIST_EXAMPLES)]
struct List {}

/// Run a drill and print its report
///
/// The drill runs on the node that handles the request. Exits with code 0 if every accepted canary was processed on
/// time and exactly once.
#[derive(Debug, clap::Args)]
#[command(after_long_help = RUN_EXAMPLES)]
struct Run {
    /// Drill to run (see `pd drill list`)
    #[arg(value_name = "NAME", value_parser = ["datacenter", "slow-store", "node", "provider", "duplicate-input", "clock", "database"])]
    name: String,
    /// How long the failure lasts [default: 5m; 30s for `database`, and for `node` on a single server]
    #[arg(long = "for", value_name = "DURATION", value_parser = length)]
    lasts: Option<Duration>,
    /// For `datacenter`: the datacenter whose store nodes fail [default: this node's preferred datacenter]
    #[arg(long, value_name = "NAME")]
    datacenter: Option<String>,
    /// For `provider`: the channel that fails [default: the first one]
    #[arg(long, value_name = "CHANNEL", value_parser = channels())]
    channel: Option<String>,
    /// Added latency for `slow-store` [default: 500ms], or offset for `clock`, negative for behind [default: 20s]
    #[arg(long, value_name = "DURATION", allow_hyphen_values = true, value_parser = parse_signed_duration)]
    by: Option<i64>,
    #[command(flatten)]
    dry: DryRun,
}

fn channels() -> PossibleValuesParser {
    PossibleValuesParser::new(Channel::all_with_provider().map(Channel::name))
}

/// Show drill reports for this node
#[derive(Debug, clap::Args)]
#[command(after_long_help = REPORT_EXAMPLES)]
struct Report {
    /// Drill ID [default: a summary of all drills]
    #[arg(value_name = "DRILL")]
    id: Option<String>,
}

/// Stop a running drill
///
/// Use `pd drill report` to see the result.
#[derive(Debug, clap::Args)]
#[command(after_long_help = STOP_EXAMPLES)]
struct Stop {
    /// Drill ID [default: the running drill]
    #[arg(value_name = "DRILL")]
    id: Option<String>,
}

/// Parses a duration, which may be negative, into milliseconds.
fn parse_signed_duration(input: &str) -> Result<i64, String> {
    let (sign, magnitude) = match input.strip_prefix('-') {
        Some(rest) => (-1, rest),
        None => (1, input),
    };
    i64::try_from(length(magnitude)?.as_millis())
        .map(|millis| sign * millis)
        .map_err(|_| "duration is too long".to_owned())
}

const KINDS: [Column<DrillKind>; 3] = [
    column("NAME", |kind, _| Cell::new(&kind.id)),
    shrinking("WHAT", |kind, _| Cell::new(&kind.does)),
    shrinking("NOW", |kind, _| ready(kind)),
];

fn ready(kind: &DrillKind) -> Cell {
    match &kind.why_not {
        Some(reason) => Cell::new(reason).tone(Tone::Warning),
        None => Cell::new("ready").tone(Tone::Good),
    }
}

const REPORTS: [Column<Drill>; 9] = [
    column("BEGUN", |drill, times| Cell::new(times.show(&drill.begun_at))),
    column("NAME", |drill, _| Cell::new(&drill.kind)),
    column("VERDICT", |drill, _| {
        let (name, tone) = verdict(drill);
        Cell::new(name).tone(tone)
    }),
    column("ACCEPTED", |drill, _| sum(drill, |canaries| canaries.accepted)),
    column("LOST", |drill, _| sum(drill, |canaries| canaries.lost)),
    column("LATE", |drill, _| sum(drill, |canaries| canaries.late)),
    column("REPEATED", |drill, _| sum(drill, |canaries| canaries.repeated)),
    column("ID", |drill, _| Cell::new(&drill.id)),
    Column { fit: Fit::Shrinks, ..wide("REASON", |drill, _| Cell::optional(&drill.reason)) },
];

/// Returns the drill's verdict, or its current phase if it is still running.
fn verdict(drill: &Drill) -> (&str, Tone) {
    match drill.verdict.as_deref() {
        Some("passed") => ("passed", Tone::Good),
        Some("stopped") => ("stopped", Tone::Warning),
        Some(other) => (other, Tone::Bad),
        None => (&drill.phase, Tone::Warning),
    }
}

fn sum(drill: &Drill, count: fn(&CanarySummary) -> u64) -> Cell {
    Cell::new((count(&drill.before) + count(&drill.during) + count(&drill.after)).to_string())
}

pub async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    match args.command {
        Command::List(List {}) => {
            let kinds = client.many(&endpoints::LIST_DRILL_KINDS.call()).await?;
            session.list("drill", &kinds, &KINDS, "no drills")
        }
        Command::Run(args) => {
            let result = run_drill(session, &client, &args).await;
            // Any stale reads were caused by the drill itself, so do not warn about them.
            session.forget_stale();
            result
        }
        Command::Report(args) => report(session, &client, args.id.as_deref()).await,
        Command::Stop(args) => stop(session, &client, args.id).await,
    }
}

async fn run_drill(session: &mut Session, client: &Client, args: &Run) -> anyhow::Result<Exit> {
    let new_drill = NewDrill {
        kind: args.name.clone(),
        seconds: failure_duration(client, args).await?.as_secs(),
        datacenter: args.datacenter.clone(),
        channel: args.channel.clone(),
        by_ms: args.by,
    };
    let request = endpoints::START_DRILL.send(One(new_drill.clone()));
    if let Some(preview) = args.dry.check(client, &request).await? {
        let kinds = client.many(&endpoints::LIST_DRILL_KINDS.call()).await?;
        let does = kinds.iter().find(|kind| kind.id == args.name).map(|kind| escape(&kind.does));
        let description = format!(
            "run {} for {}: {}",
            args.name,
            format_length(new_drill.seconds),
            does.unwrap_or_default()
        );
        return preview.report(session, "drill", &new_drill, &description);
    }
    let mut drill = client.one::<Drill>(&request).await?;
    session.out.note(&format!(
        "{} on {} for {}; run `pd drill stop` to end it early",
        escape(&drill.does),
        escape(&drill.node),
        format_length(drill.seconds)
    ));
    let servers = Servers::discover(client).await?;
    let poll = endpoints::GET_DRILL.call_at(&drill.id);
    let bar = session.out.progress();
    let mut current_phase = String::new();
    let mut phase_started = session.clock().monotonic();
    while drill.ended_at.is_none() {
        let phase = drill.phase.clone();
        if current_phase != phase {
            session.out.note(&phase_text(&phase, &drill));
            current_phase = phase;
            phase_started = session.clock().monotonic();
        }
        let elapsed = session.clock().monotonic().saturating_sub(phase_started).as_secs();
        bar.show(
            match current_phase.as_str() {
                "during" => "injecting failure",
                _ => "canaries",
            },
            if current_phase == "during" { elapsed } else { 0 },
            drill.seconds,
        );
        session.clock().sleep(POLL_INTERVAL).await;
        drill = servers.send_to_owner(&poll).await?;
    }
    drop(bar);
    show(session, &drill)?;
    Ok(if drill.verdict.as_deref() == Some("passed") { Exit::Ok } else { Exit::Failed })
}

/// Returns how long the injected failure should last. On a single-node installation, the `node` drill has a shorter
/// default, because no other node can take over while the stages are stopped.
async fn failure_duration(client: &Client, args: &Run) -> anyhow::Result<Duration> {
    if let Some(duration) = args.lasts {
        return Ok(duration);
    }
    let is_single_node =
        args.name == "node" && client.one(&endpoints::GET_STATUS.call()).await?.processes.len() < 2;
    Ok(Duration::from_secs(if is_single_node || args.name == "database" { 30 } else { 300 }))
}

fn format_length(seconds: u64) -> String {
    exact_duration(Duration::from_secs(seconds))
}

fn phase_text(phase: &str, drill: &Drill) -> String {
    match phase {
        "before" => {
            format!(
                "opened incident {} to announce the drill; sending test alerts for a baseline",
                drill.incident_number.unwrap_or_default()
            )
        }
        "during" => "failure injected; sending canaries".to_owned(),
        "after" => "failure ended; sending canaries to verify recovery".to_owned(),
        other => other.to_owned(),
    }
}

async fn report(session: &mut Session, client: &Client, id: Option<&str>) -> anyhow::Result<Exit> {
    let servers = Servers::discover(client).await?;
    match id {
        Some(id) => {
            let drill = servers.send_to_owner(&endpoints::GET_DRILL.call_at(id)).await?;
            show(session, &drill)?;
            Ok(Exit::Ok)
        }
        None => session.list("drill", &servers.drills().await?, &REPORTS, "no drills have been run"),
    }
}

async fn stop(session: &mut Session, client: &Client, id: Option<String>) -> anyhow::Result<Exit> {
    let servers = Servers::discover(client).await?;
    let id = match id {
        Some(id) => id,
        None => {
            let drills = servers.drills().await?;
            let running = drills.iter().find(|drill| drill.ended_at.is_none());
            let running = running.map(|drill| drill.id.clone());
            running.ok_or_else(|| {
                CliError::not_found("no drill is running", "run `pd drill report` to list past drills")
            })?
        }
    };
    servers.send_to_owner(&endpoints::STOP_DRILL.call_at(&id)).await?;
    session.out.note("drill stopped; run `pd drill report` to see the result");
    Ok(Exit::Ok)
}

fn show(session: &mut Session, drill: &Typed<Drill>) -> anyhow::Result<()> {
    let now = session.now();
    session.out.object("drill", drill, |times| describe(drill, times), now)?;
    Ok(())
}

fn describe(drill: &Drill, times: &TimeFormat) -> String {
    let (name, tone) = verdict(drill);
    let mut out =
        format!("drill {} on {}: {}\n", escape(&drill.kind), escape(&drill.node), tone.paint(&escape(name)));
    if let Some(reason) = &drill.reason {
        out += &format!("  {}\n", tone.paint(&escape(reason)));
    }
    out += &format!(
        "  {}, for {}; started {}",
        escape(&drill.does),
        format_length(drill.seconds),
        times.show(&drill.begun_at)
    );
    if let Some(number) = drill.incident_number {
        out += &format!("; incident {number}");
    }
    if drill.kind == "database" {
        out += &format!("\n  outage pages sent: {}", drill.outage_pages);
    }
    out += &format!(
        "\n{:<8}{:>6}{:>10}{:>9}{:>6}{:>6}{:>10}   {:<26}{}\n",
        "",
        "sent",
        "accepted",
        "rejected",
        "lost",
        "late",
        "repeated",
        "accept latency (s)",
        "page latency (s)"
    );
    for (phase, canaries) in [("before", &drill.before), ("during", &drill.during), ("after", &drill.after)] {
        let CanarySummary { sent, accepted, refused: rejected, lost, late, repeated, .. } = canaries;
        out += &format!(
            "{phase:<8}{sent:>6}{accepted:>10}{rejected:>9}{lost:>6}{late:>6}{repeated:>10}   {:<26}{}\n",
            percentiles(canaries.accept_seconds),
            percentiles(canaries.page_seconds),
        );
    }
    out
}

/// Formats the median, 99th percentile and maximum.
fn percentiles(seconds: Option<Percentiles>) -> String {
    match seconds {
        Some(Percentiles { median, p99, max }) => format!("{median:.2}, p99 {p99:.2}, max {max:.2}"),
        None => "-".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]

    use super::*;

    #[test]
    fn parses_positive_and_negative_offsets() {
        for (input, millis) in [("20s", 20_000), ("-500ms", -500), ("1m", 60_000)] {
            assert_eq!(parse_signed_duration(input).unwrap(), millis);
        }
        assert!(parse_signed_duration("--5s").is_err());
        assert!(parse_signed_duration("-").is_err());
    }

    #[test]
    fn percentiles_are_formatted_with_two_decimals() {
        assert_eq!(
            percentiles(Some(Percentiles { median: 0.0123, p99: 1.5, max: 60.0 })),
            "0.01, p99 1.50, max 60.00"
        );
        assert_eq!(percentiles(None), "-");
    }
}
