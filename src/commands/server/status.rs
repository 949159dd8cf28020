//! `pd status`: shows the server's status.

pub mod buffer;
mod cluster;

use pd_wire::endpoints;
use pd_wire::status::{IncidentCounts, Job, Load, Process, Provider, Stage, Status, Store};

use crate::error::Exit;
use crate::output::{Cell, Column, TimeFormat, Tone, column, escape, shrinking, wide};
use crate::session::Session;

const EXAMPLES: &str = "\
Examples:
  $ pd status
  $ pd status -v
  $ pd status -o json
  $ pd status --jobs";

/// Show server status
///
/// Shows whether the server can send pages, whether events or notifications are delayed, and anything that needs attention.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub struct Args {
    /// Show background jobs instead, with their intervals and current status
    #[arg(long)]
    jobs: bool,
    /// Also show internals: the storage format, each store, and the position of each processing stage
    #[arg(short, long)]
    verbose: bool,
}

const JOB_COLUMNS: [Column<Job>; 8] = [
    column("JOB", |job, times| Cell::new(if times.local { display_name(&job.name) } else { &job.name })),
    column("EVERY", |job, _| Cell::new(format_seconds(job.every_seconds))),
    column("ROUNDS", |job, _| Cell::new(job.rounds.to_string())),
    column("STEPS", |job, _| Cell::new(format!("{} of {}", job.round_steps, job.steps))),
    column("LAST STEP", |job, times| match &job.last_step_at {
        Some(iso) => Cell::new(format!("{}, {}", times.show(iso), format_seconds(job.last_step_seconds))),
        None => Cell::new("none yet").tone(Tone::Faint),
    }),
    wide("RESTED", |job, _| Cell::new(format_seconds(job.rest_seconds))),
    column("NEXT ROUND", |job, times| {
        Cell::new(job.next_round_at.as_ref().map_or("running".to_owned(), |iso| times.show(iso)))
    }),
    shrinking("WAITS FOR", |job, _| waits_for(job)),
];

fn waits_for(job: &Job) -> Cell {
    match (&job.failure, &job.waits_for) {
        (Some(failure), _) => Cell::new(format!("last run failed: {failure}")).tone(Tone::Bad),
        (None, Some(blocker)) => Cell::new(blocker).tone(Tone::Warning),
        (None, None) => Cell::default(),
    }
}

fn format_seconds(seconds: f64) -> String {
    match seconds {
        short if short < 1.0 => format!("{:.0} ms", short * 1000.0),
        middle if middle < 120.0 => format!("{middle:.0} s"),
        long if long < 7200.0 => format!("{:.0} min", long / 60.0),
        long => format!("{:.0} h", long / 3600.0),
    }
}

/// Prints the server's status. Exits with code 1 if the server is not ready, so that scripts can use the command as
/// a health check.
pub async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let status = client.one(&endpoints::GET_STATUS.call()).await?;
    let now = session.now();
    if args.jobs {
        session.out.list("job", &status.process.jobs, &JOB_COLUMNS, now)?;
        return Ok(Exit::Ok);
    }
    let urls = client.target().display_urls();
    session.out.object("status", &status, |times| describe(&status, &urls, args.verbose, times), now)?;
    Ok(if status.process.health.ready { Exit::Ok } else { Exit::Failed })
}

fn describe(status: &Status, urls: &str, verbose: bool, times: &TimeFormat) -> String {
    let process = &status.process;
    let ready = if process.health.ready { Tone::Good.paint("ready") } else { Tone::Bad.paint("not ready") };
    let mut out = format!(
        "{} at {urls}: {ready}; pd {}, started {}\n",
        escape(&process.node),
        escape(&process.version),
        times.phrase(&process.started_at),
    );
    for reason in &process.health.why_not {
        out += &format!("  {}\n", Tone::Bad.paint(&escape(reason)));
    }
    out += &buffer::describe(process, times);
    out += &storage_format_line(status, verbose);
    out += &incident_and_stage_lines(status, verbose);
    out += &load_line(&process.load);
    out += &store_lines(process, verbose);
    for provider in &status.providers() {
        out += &format!("{}\n", provider_line(provider));
    }
    for report in &status.processes {
        out += &cluster::process_lines(report, status, verbose, times);
    }
    if let total @ 1.. = status.quarantine.total {
        out += &format!("{}\n", Tone::Warning.paint(&format!("quarantined inputs: {total}; most recent:")));
    }
    for input in &status.quarantine.last {
        out +=
            &format!("  {} {}: {}\n", times.show(&input.at), escape(&input.address), escape(&input.reason));
    }
    for hint in &process.hints {
        out += &format!("{}\n", Tone::Warning.paint(&escape(hint)));
    }
    out
}

/// Describes the stores. While all of them work, those that share a database get a single line.
fn store_lines(process: &Process, verbose: bool) -> String {
    let by_name = verbose || process.stores.iter().any(|store| store.error.is_some());
    let mut lines = String::new();
    for (index, store) in process.stores.iter().enumerate() {
        let is_same = |other: &Store| {
            other.url == store.url && other.margin == store.margin && other.risk == store.risk
        };
        if !by_name && process.stores[..index].iter().any(is_same) {
            continue;
        }
        let state = match &store.error {
            None => "ok".to_owned(),
            // A database outage affects every store. Do not repeat its cause, which is already shown on the second
            // line of the output.
            Some(error) if process.shares_store() && process.health.why_not.contains(error) => {
                Tone::Bad.paint("unavailable")
            }
            Some(error) => Tone::Bad.paint(&escape(error)),
        };
        let name = if by_name { format!(" {}", escape(display_name(&store.name))) } else { String::new() };
        let nodes = cluster::nodes_line(store, !repeats_risk(store, &process.stores));
        lines += &format!("store{name} at {}: {state}{nodes}\n", escape(&store.url));
    }
    lines
}

fn incident_and_stage_lines(status: &Status, verbose: bool) -> String {
    let process = &status.process;
    // Even a new installation has one journal entry. Position 0 therefore means that this server has not loaded its
    // data, either because it is still starting or because it started during an outage.
    let is_loading = process.stages.iter().any(|stage| stage.name == "incidents" && stage.position == 0);
    let has_local_state = process.buffer.as_ref().is_some_and(|buffer| buffer.mode.is_cut_off());
    if is_loading && !process.health.ready && !has_local_state {
        return "incidents: unknown until the server has loaded its data\n".to_owned();
    }
    let IncidentCounts { triggered, acknowledged, held, unreached, resolved, opened } = status.incidents;
    let held = if held > 0 { format!("{held} held, ") } else { String::new() };
    let unreached = if unreached > 0 { format!(" ({unreached} unreached)") } else { String::new() };
    let mut lines = format!(
        "incidents: {triggered} triggered{unreached}, {acknowledged} acknowledged, {held}{resolved} resolved recently, {opened} in total\n"
    );
    let has_store_error = process.stores.iter().any(|store| store.error.is_some());
    // Without its store, a server cannot see the work that other servers have left there.
    let is_backlog_unknown = has_store_error && !process.health.ready && !has_local_state;
    for stage in &process.stages {
        let looks_idle = stage.stopped.is_none() && stage.oldest_undone_seconds <= 0.0;
        let progress = if looks_idle && is_backlog_unknown {
            "unknown while the store is unavailable".to_owned()
        } else {
            stage_progress(stage)
        };
        if verbose {
            lines += &format!("{}\n", stage_line(stage, &progress));
        } else if stage.name != "archive" || stage.stopped.is_some() {
            // Archiving runs in the background, so its backlog delays no page.
            lines += &format!("{}: {progress}\n", stage_label(stage));
        }
    }
    lines
}

/// Returns the user-facing name of a store, job or kind of work, replacing the internal terms that the API uses.
pub fn display_name(name: &str) -> &str {
    match name {
        "doors" => "intake",
        "consuming" => "processing events",
        other => other,
    }
}

/// Whether an earlier store in the same database has the same risk. This is used to report a shared risk only once,
/// for the first store.
pub fn repeats_risk(store: &Store, all: &[Store]) -> bool {
    let first =
        all.iter().find(|other| other.error.is_none() && other.url == store.url && other.risk == store.risk);
    store.risk.is_some() && first.is_some_and(|first| first.name != store.name)
}

/// Formats a provider's status, such as `provider twilio (sms): ok`.
fn provider_line(provider: &Provider) -> String {
    let state = match (&provider.problem, &provider.todo) {
        (Some(problem), Some(remedy)) => Tone::Bad.paint(&escape(&format!("{problem}; {remedy}"))),
        (Some(problem), None) => Tone::Warning.paint(&escape(problem)),
        (None, _) => "ok".to_owned(),
    };
    if provider.name.eq_ignore_ascii_case(&provider.channel) {
        return format!("provider {}: {state}", escape(&provider.name));
    }
    format!("provider {} ({}): {state}", escape(&provider.name), escape(&provider.channel))
}

/// Describes the storage format and any remaining upgrade steps. Returns an empty string if the server does not
/// report its format, as was the case in the first release of `pd`.
fn storage_format_line(status: &Status, verbose: bool) -> String {
    match (status.format, upgrade_advice(status)) {
        (0, _) => String::new(),
        (used, Some(advice)) => {
            format!("{}\n", Tone::Warning.paint(&format!("storage format {used}; {}", escape(&advice))))
        }
        (used, None) if verbose => format!("storage format {used}\n"),
        (_, None) => String::new(),
    }
}

/// Returns the next step of an unfinished upgrade, or `None` if there is nothing to do.
pub fn upgrade_advice(status: &Status) -> Option<String> {
    let target = status.target_format();
    match (status.upgrade_blocker(), status.is_upgrade_pending()) {
        (Some(blocker), true) => Some(blocker),
        (Some(blocker), false) => Some(format!("outdated servers have stopped paging; {blocker}")),
        (None, true) if status.process.shares_store() => {
            Some(format!("run `pd store upgrade` to enable storage format {target}"))
        }
        (None, true) => Some(format!(
            "storage format {target} will be enabled after a successful backup; run `pd store upgrade` to skip the backup"
        )),
        (None, false) => None,
    }
}

/// Describes the server's load, or returns an empty string if there is nothing to report.
fn load_line(load: &Load) -> String {
    let mut parts = Vec::new();
    if load.waiting > 0 {
        parts.push(format!("{} of {} events waiting to be stored", load.waiting, load.waiting_max));
    }
    // A few events are always in flight, so only report a backlog above a quarter of the limit.
    if load.undone * 4 > load.undone_max {
        let unprocessed = load.undone;
        let limit = load.undone_max;
        parts.push(format!("{unprocessed} of {limit} accepted events not yet processed"));
    }
    if load.refused > 0 {
        parts.push(format!("{} events rejected so far", load.refused));
    }
    if load.dropped > 0 {
        parts.push(format!("{} events dropped after client timeouts", load.dropped));
    }
    if let pressure @ ("busy" | "overloaded") = load.pressure.as_str() {
        parts.insert(0, pressure.to_owned());
    }
    if parts.is_empty() {
        String::new()
    } else {
        format!("load: {}\n", Tone::Warning.paint(&parts.join(", ")))
    }
}

/// Returns what a stage does, in an operator's terms.
fn stage_label(stage: &Stage) -> String {
    match stage.name.as_str() {
        "incidents" => "event processing".to_owned(),
        "notify" => "notifications".to_owned(),
        "archive" => "archiving".to_owned(),
        other => escape(other),
    }
}

/// Describes a stage's backlog, or the reason why it has stopped.
fn stage_progress(stage: &Stage) -> String {
    if let Some(reason) = &stage.stopped {
        return Tone::Bad.paint(&format!("stopped: {}", escape(reason)));
    }
    let oldest = stage.oldest_undone_seconds;
    match (oldest > 0.0, stage.backlog) {
        (false, _) => "up to date".to_owned(),
        // The count can be zero while work is pending, because it excludes timers and inputs from other servers.
        (true, 0) => format!("oldest pending {oldest:.1}s"),
        (true, count) => format!("{count} pending, oldest {oldest:.1}s"),
    }
}

fn stage_line(stage: &Stage, progress: &str) -> String {
    let name = escape(&stage.name);
    if stage.stopped.is_some() {
        return format!("stage {name}: {progress}");
    }
    let role = if stage.working { "active" } else { "standby" };
    format!("stage {name}: {role} at position {}, {progress}", stage.position)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn incident_counts_are_unknown_until_data_is_loaded() {
        let mut status = Status::default();
        status.process.stages.push(Stage { name: "incidents".to_owned(), ..Stage::default() });
        assert_eq!(
            incident_and_stage_lines(&status, false),
            "incidents: unknown until the server has loaded its data\n"
        );
        status.process.stages[0].position = 1;
        assert!(incident_and_stage_lines(&status, false).starts_with("incidents: 0 triggered"));
    }

    #[test]
    fn processing_is_not_reported_as_up_to_date_without_the_store() {
        let mut status = Status::default();
        status.process.stages.push(Stage { name: "incidents".to_owned(), position: 1, ..Stage::default() });
        status.process.stores.push(Store::default());
        assert!(incident_and_stage_lines(&status, false).ends_with("event processing: up to date\n"));
        status.process.stores[0].error = Some("connection refused".to_owned());
        let lines = incident_and_stage_lines(&status, false);
        assert!(lines.ends_with("event processing: unknown while the store is unavailable\n"), "{lines}");
    }
}
