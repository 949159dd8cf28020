//! Problems of the installation, the worst first.

use pd_wire::status::{OVERDUE_SECONDS, Process, ProcessReport, Status, Store};

use crate::text::fine_span;

#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Problem {
    pub(super) text: String,
    /// Whether it is an error, not a hint.
    pub(super) is_error: bool,
}

/// Whether a process has not reported its status for long.
pub(super) fn is_silent(peer: &ProcessReport, status: &Status) -> bool {
    peer.downtime(status.time()).is_some()
}

/// How many more nodes may fail, in words.
pub(super) fn margin(margin: i64) -> String {
    match margin {
        ..0 => format!("{} short of quorum", margin.unsigned_abs()),
        0 => "one more node failure loses quorum".to_owned(),
        _ => format!("can lose {margin} more"),
    }
}

/// All problems, errors first.
pub(super) fn collect(status: &Status) -> Vec<Problem> {
    let mut all = Vec::new();
    for peer in &status.processes {
        let node = &peer.process.node;
        if is_silent(peer, status) {
            add(
                &mut all,
                true,
                format!("{node} is not responding: it may be down or unable to reach its database"),
            );
        } else if peer.process.process != status.process.process {
            check_process(&mut all, &peer.process);
        }
    }
    check_process(&mut all, &status.process);
    for store in &status.process.stores {
        check_store(&mut all, store);
    }
    for job in &status.process.jobs {
        if let Some(failure) = &job.failure {
            add(&mut all, true, format!("the last run of job {} failed: {failure}", job.name));
        }
    }
    check_load(&mut all, &status.process);
    if status.quarantine.total > 0 {
        let text = match status.quarantine.total {
            1 => "1 input is quarantined (see below)".to_owned(),
            total => format!("{total} inputs are quarantined (latest below)"),
        };
        add(&mut all, false, text);
    }
    // The sort is stable: within errors and hints, the order stays.
    all.sort_by_key(|problem| !problem.is_error);
    all
}

/// Adds a problem, unless another process has reported the same.
fn add(all: &mut Vec<Problem>, grave: bool, text: String) {
    let problem = Problem { text, is_error: grave };
    if !all.contains(&problem) {
        all.push(problem);
    }
}

fn check_process(all: &mut Vec<Problem>, it: &Process) {
    let node = &it.node;
    for reason in &it.health.why_not {
        add(all, true, format!("{node} is not ready: {reason}"));
    }
    for stage in &it.stages {
        if let Some(reason) = &stage.stopped {
            add(all, true, format!("{node}: the {} stage has stopped: {reason}", stage.name));
        } else if stage.oldest_undone_seconds >= OVERDUE_SECONDS {
            let late = fine_span(stage.oldest_undone_seconds);
            add(all, true, format!("{node}: the {} stage is {late} behind", stage.name));
        }
    }
    for hint in &it.hints {
        add(all, false, hint.clone());
    }
}

fn check_store(all: &mut Vec<Problem>, it: &Store) {
    if let Some(error) = &it.error {
        add(all, true, format!("store {}: {error}", it.name));
    }
    if let Some(left) = it.margin.filter(|left| *left <= 0) {
        add(all, true, format!("store {}: {}", it.name, margin(left)));
    }
    for node in it.nodes.iter().filter(|node| !node.up) {
        let text = format!("store {}: {} ({}) is down", it.name, node.address, node.datacenter);
        add(all, it.margin.is_none_or(|left| left <= 0), text);
    }
}

fn check_load(all: &mut Vec<Problem>, it: &Process) {
    let load = &it.load;
    if matches!(load.pressure.as_str(), "busy" | "overloaded") {
        // The fuller queue is the reason.
        let waiting = load.undone * load.waiting_max <= load.waiting * load.undone_max;
        let (what, count, most) = if waiting {
            ("queued", load.waiting, load.waiting_max)
        } else {
            ("awaiting processing", load.undone, load.undone_max)
        };
        let text = format!("{} is {}: {count} of {most} events {what}", it.node, load.pressure);
        add(all, load.pressure == "overloaded", text);
    }
    if load.refused > 0 {
        add(all, false, format!("{} rejected {} events since startup", it.node, load.refused));
    }
    if load.dropped > 0 {
        add(all, false, format!("{} dropped {} events after their clients timed out", it.node, load.dropped));
    }
}
