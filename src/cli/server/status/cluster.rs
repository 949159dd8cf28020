//! Nodes and processes of a cluster in `pd status`.

use std::time::Duration;

use pd_base::time::Timestamp;
use pd_wire::status::{ProcessReport, Status, Store};

use crate::output::{TimeFormat, Tone, escape};

/// A process reports four times a minute; one that has missed several reports is shown as silent.
const SILENT: Duration = Duration::from_secs(60);

/// Follows a store's line: how many nodes are up, and how many may still be lost. Empty for a file.
pub(super) fn nodes_line(store: &Store) -> String {
    let nodes = &store.nodes;
    if nodes.is_empty() {
        let primary = store.primary.as_ref().map(|host| format!("; primary {}", escape(host)));
        let risk = store.risk.as_ref().map(|risk| Tone::Bad.paint(&format!("; {}", escape(risk))));
        return primary.into_iter().chain(risk).collect();
    }
    let down: Vec<String> = nodes
        .iter()
        .filter(|node| !node.up)
        .map(|node| format!("{} ({})", escape(&node.address), escape(&node.datacenter)))
        .collect();
    let up = format!("; {} of {} nodes up", nodes.len() - down.len(), nodes.len());
    let margin = match store.margin {
        Some(margin @ ..0) => Tone::Bad.paint(&format!(", {} missing for a quorum", -margin)),
        Some(0) => Tone::Bad.paint(", none more may be lost"),
        Some(margin) => format!(", {margin} more may be lost"),
        None => String::new(),
    };
    let missing = if down.is_empty() {
        String::new()
    } else {
        Tone::Warning.paint(&format!("; down: {}", down.join(", ")))
    };
    format!("{up}{margin}{missing}")
}

/// A process of the installation. `status` is that of the process that answered.
pub(super) fn process_lines(report: &ProcessReport, status: &Status, moment: &TimeFormat) -> String {
    let ProcessReport { process, told_at: told } = report;
    let (told_at, now) = (Timestamp::parse(told), Timestamp::parse(&status.now));
    let is_silent = told_at.zip(now).is_some_and(|(told_at, now)| now.since(told_at) > SILENT);
    let state = match (is_silent, process.health.ready) {
        (true, _) => Tone::Bad.paint(&format!("silent since {}", moment.show(told))),
        (_, true) => Tone::Good.paint("ready"),
        (_, false) => Tone::Bad.paint("not ready"),
    };
    let this = if process.process == status.process.process { " (this one)" } else { "" };
    let mut out = format!(
        "process {}{this}: {state}; pd {}, up since {}\n",
        escape(&process.node),
        escape(&process.version),
        moment.show(&process.started_at),
    );
    for stage in &process.stages {
        let name = escape(&stage.name);
        if let Some(reason) = &stage.stopped {
            out += &format!("  {name}: {}\n", Tone::Bad.paint(&format!("stopped: {}", escape(reason))));
            continue;
        }
        let works = stage.works_on.as_deref().unwrap_or_default();
        let does = if works.is_empty() { "follows".to_owned() } else { escape(&works.join(", ")) };
        let oldest = match stage.oldest_undone_seconds {
            age if age > 0.0 => format!(", oldest work {age:.1}s old"),
            _ => String::new(),
        };
        let replica = stage.replica_age_seconds.map_or(String::new(), |age| format!(", as of {age:.1}s ago"));
        out += &format!("  {name} at {}{replica}: {does}{oldest}\n", stage.position);
    }
    for reason in process.health.why_not.iter().chain(&process.hints) {
        out += &format!("  {}\n", Tone::Warning.paint(&escape(reason)));
    }
    out
}
