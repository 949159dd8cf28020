//! `pd status`: the server's status.

mod cluster;

use pd_client::Request;
use serde_json::Value;

use crate::error::Exit;
use crate::incidents::view::{field, items, text};
use crate::output::{Cell, Column, TimeFormat, Tone, column, escape, shrinking, wide};
use crate::session::Session;

const EXAMPLES: &str = "\
Examples:
  $ pd status
  $ pd status -o json
  $ pd status --jobs";

/// Show server status
///
/// Shows whether the server accepts events, how far its stages are, and what needs attention.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub(crate) struct Args {
    /// Show background jobs instead: interval, progress and why they wait
    #[arg(long)]
    jobs: bool,
}

const JOB_COLUMNS: [Column; 8] = [
    column("JOB", |it, _| field(it, "name")),
    column("EVERY", |it, _| Cell::new(format_seconds(&it["every_seconds"]))),
    column("ROUNDS", |it, _| Cell::new(it["rounds"].to_string())),
    column("STEPS", |it, _| Cell::new(format!("{} of {}", it["round_steps"], it["steps"]))),
    column("LAST STEP", |it, at| match it["last_step_at"].as_str() {
        Some(iso) => Cell::new(format!("{}, {}", at.show(iso), format_seconds(&it["last_step_seconds"]))),
        None => Cell::new("none yet").tone(Tone::Faint),
    }),
    wide("RESTED", |it, _| Cell::new(format_seconds(&it["rest_seconds"]))),
    column("NEXT ROUND", |it, at| {
        Cell::new(it["next_round_at"].as_str().map_or("at work".to_owned(), |iso| at.show(iso)))
    }),
    shrinking("WAITS FOR", |it, _| waits_for(it)),
];

fn waits_for(job: &Value) -> Cell {
    match (job["failure"].as_str(), job["waits_for"].as_str()) {
        (Some(failure), _) => Cell::new(format!("its last round failed: {failure}")).tone(Tone::Bad),
        (None, Some(what)) => Cell::new(what).tone(Tone::Warning),
        (None, None) => Cell::default(),
    }
}

fn format_seconds(seconds: &Value) -> String {
    match seconds.as_f64().unwrap_or(0.0) {
        short if short < 1.0 => format!("{:.0} ms", short * 1000.0),
        middle if middle < 120.0 => format!("{middle:.0} s"),
        long if long < 7200.0 => format!("{:.0} min", long / 60.0),
        long => format!("{:.0} h", long / 3600.0),
    }
}

/// Exits with 1 if the server is not ready, for scripts.
pub(crate) async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let status = client.fetch(&Request::get("/status"), "status").await?;
    let now = session.now();
    if args.jobs {
        let now = session.now();
        let jobs: Vec<_> = items(&status["jobs"]).cloned().collect();
        session.out.list("job", &jobs, &JOB_COLUMNS, now)?;
        return Ok(Exit::Ok);
    }
    let place = client.target().display_urls();
    session.out.object("status", &status, |moment| describe(&status, &place, moment), now)?;
    Ok(if status["ready"] == Value::Bool(true) { Exit::Ok } else { Exit::Failed })
}

fn describe(status: &Value, place: &str, moment: &TimeFormat) -> String {
    let ready = if status["ready"] == Value::Bool(true) {
        Tone::Good.paint("ready")
    } else {
        Tone::Bad.paint("not ready")
    };
    let mut out = format!(
        "{} at {place}: {ready}; pd {}, up since {}\n",
        escape(text(&status["node"])),
        escape(text(&status["version"])),
        moment.show(text(&status["started_at"])),
    );
    for reason in items(&status["why_not"]) {
        out += &format!("  {}\n", Tone::Bad.paint(&escape(text(reason))));
    }
    out += &format_line(status);
    let counts = &status["incidents"];
    let count = |name: &str| counts[name].as_u64().unwrap_or(0);
    out += &format!(
        "incidents: {} triggered, {} acknowledged, {} resolved recently, {} in total\n",
        count("triggered"),
        count("acknowledged"),
        count("resolved"),
        count("opened"),
    );
    for stage in items(&status["stages"]) {
        out += &format!("{}\n", stage_line(stage));
    }
    out += &load_line(&status["load"]);
    for store in items(&status["stores"]) {
        let state = match store["error"].as_str() {
            Some(error) => Tone::Bad.paint(&escape(error)),
            None => "ok".to_owned(),
        };
        let nodes = cluster::nodes_line(store);
        out += &format!(
            "store {} at {}: {state}{nodes}\n",
            escape(text(&store["name"])),
            escape(text(&store["url"]))
        );
    }
    for provider in items(&status["providers"]) {
        out += &format!("{}\n", provider_line(provider));
    }
    for process in items(&status["processes"]) {
        out += &cluster::process_lines(process, status, moment);
    }
    let quarantined = status["quarantine"]["total"].as_u64().unwrap_or(0);
    if quarantined > 0 {
        out +=
            &format!("{}\n", Tone::Warning.paint(&format!("quarantined so far: {quarantined}; the latest:")));
    }
    for input in items(&status["quarantine"]["last"]) {
        let when = moment.show(text(&input["at"]));
        out += &format!("  {when} {}: {}\n", escape(text(&input["address"])), escape(text(&input["reason"])));
    }
    for hint in items(&status["hints"]) {
        out += &format!("{}\n", Tone::Warning.paint(&escape(text(hint))));
    }
    out
}

/// `provider twilio (sms): ok`
fn provider_line(provider: &Value) -> String {
    let state = match (provider["problem"].as_str(), provider["todo"].as_str()) {
        (Some(problem), Some(todo)) => Tone::Bad.paint(&escape(&format!("{problem}; {todo}"))),
        (Some(problem), None) => Tone::Warning.paint(&escape(problem)),
        (None, _) => "ok".to_owned(),
    };
    format!("provider {} ({}): {state}", escape(text(&provider["name"])), escape(text(&provider["channel"])))
}

/// The format of stored data, and how to upgrade it. Older releases do not report it.
fn format_line(status: &Value) -> String {
    match (status["format"].as_u64(), status["newest_format"].as_u64()) {
        (Some(used), Some(newest)) if used < newest => {
            let hint = format!(
                "stored data use format {used}; `pd store upgrade` switches to {newest} when every node is updated"
            );
            format!("{}\n", Tone::Warning.paint(&hint))
        }
        (Some(used), _) => format!("stored data use format {used}\n"),
        (None, _) => String::new(),
    }
}

/// Empty without load.
fn load_line(load: &Value) -> String {
    let count = |name: &str| load[name].as_u64().unwrap_or(0);
    let mut said = Vec::new();
    if count("waiting") > 0 {
        said.push(format!("{} of {} events wait to be stored", count("waiting"), count("waiting_max")));
    }
    // A few are always being processed.
    if count("undone") * 4 > count("undone_max") {
        let (undone, most) = (count("undone"), count("undone_max"));
        said.push(format!("{undone} of {most} accepted events are not processed yet"));
    }
    if count("refused") > 0 {
        said.push(format!("{} events refused so far", count("refused")));
    }
    if count("dropped") > 0 {
        said.push(format!("{} events abandoned by their senders", count("dropped")));
    }
    if let Some(pressure @ ("busy" | "overloaded")) = load["pressure"].as_str() {
        said.insert(0, pressure.to_owned());
    }
    if said.is_empty() { String::new() } else { format!("load: {}\n", Tone::Warning.paint(&said.join(", "))) }
}

fn stage_line(stage: &Value) -> String {
    let name = escape(text(&stage["name"]));
    if let Some(reason) = stage["stopped"].as_str() {
        return format!("stage {name}: {}", Tone::Bad.paint(&format!("stopped: {}", escape(reason))));
    }
    let role = if stage["working"] == Value::Bool(true) { "working" } else { "following" };
    let oldest = stage["oldest_undone_seconds"].as_f64().unwrap_or(0.0);
    let waiting = stage["backlog"].as_u64().unwrap_or(0);
    let backlog = if oldest > 0.0 {
        format!("oldest work {oldest:.1}s old, {waiting} waiting")
    } else {
        "all done".to_owned()
    };
    format!("stage {name}: {role} at {}, {backlog}", stage["position"])
}
