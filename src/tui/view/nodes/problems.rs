//! Lists the installation's problems, most severe first.

use pd_wire::status::{OVERDUE_SECONDS, Process, ProcessReport, Status, Store};

use crate::text::fine_span;

#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Problem {
    pub(super) text: String,
    /// Whether the problem is an error rather than a hint.
    pub(super) is_error: bool,
}

/// Whether a process has stopped reporting its status.
pub(super) fn is_silent(peer: &ProcessReport, status: &Status) -> bool {
    peer.downtime(status.time()).is_some()
}

/// Describes how many more nodes can fail before the store loses quorum.
pub(super) fn margin(margin: i64) -> String {
    match margin {
        ..0 => format!("{} short of quorum", margin.unsigned_abs()),
        0 => "one more node failure loses quorum".to_owned(),
        _ => format!("can lose {margin} more"),
    }
}

/// Returns all problems, errors first.
pub(super) fn collect(status: &Status) -> Vec<Problem> {
    let mut problems = Vec::new();
    for peer in &status.processes {
        let node = &peer.process.node;
        if is_silent(peer, status) {
            add(
                &mut problems,
                true,
                format!("{node} is not responding: it may be down or unable to reach its database"),
            );
        } else if peer.process.process != status.process.process {
            check_process(&mut problems, &peer.process);
        }
    }
    check_process(&mut problems, &status.process);
    for store in &status.process.stores {
        check_store(&mut problems, store);
    }
    for job in &status.process.jobs {
        if let Some(failure) = &job.failure {
            add(&mut problems, true, format!("the last run of job {} failed: {failure}", job.name));
        }
    }
    check_load(&mut problems, &status.process);
    if status.quarantine.total > 0 {
        let text = match status.quarantine.total {
            1 => "1 input is quarantined (see below)".to_owned(),
            total => format!("{total} inputs are quarantined (latest below)"),
        };
        add(&mut problems, false, text);
    }
    // The sort is stable, so it preserves the order within the errors and within the hints.
    problems.sort_by_key(|problem| !problem.is_error);
    problems
}

/// Adds a problem unless it is already listed. Several processes can report the same problem.
fn add(problems: &mut Vec<Problem>, is_error: bool, text: String) {
    let problem = Problem { text, is_error };
    if !problems.contains(&problem) {
        problems.push(problem);
    }
}

fn check_process(problems: &mut Vec<Problem>, process: &Process) {
    let node = &process.node;
    for reason in &process.health.why_not {
        add(problems, true, format!("{node} is not ready: {reason}"));
    }
    for stage in &process.stages {
        if let Some(reason) = &stage.stopped {
            add(problems, true, format!("{node}: the {} stage has stopped: {reason}", stage.name));
        } else if stage.oldest_undone_seconds >= OVERDUE_SECONDS {
            let late = fine_span(stage.oldest_undone_seconds);
            add(problems, true, format!("{node}: the {} stage is {late} behind", stage.name));
        }
    }
    for hint in &process.hints {
        add(problems, false, hint.clone());
    }
}

fn check_store(problems: &mut Vec<Problem>, store: &Store) {
    if let Some(error) = &store.error {
        add(problems, true, format!("store {}: {error}", store.name));
    }
    if let Some(left) = store.margin.filter(|left| *left <= 0) {
        add(problems, true, format!("store {}: {}", store.name, margin(left)));
    }
    for node in store.nodes.iter().filter(|node| !node.up) {
        let text = format!("store {}: {} ({}) is down", store.name, node.address, node.datacenter);
        add(problems, store.margin.is_none_or(|left| left <= 0), text);
    }
}

fn check_load(problems: &mut Vec<Problem>, process: &Process) {
    let load = &process.load;
    if matches!(load.pressure.as_str(), "busy" | "overloaded") {
        // Report whichever queue is closer to its limit.
        let is_intake_fuller = load.undone * load.waiting_max <= load.waiting * load.undone_max;
        let (label, count, limit) = if is_intake_fuller {
            ("queued", load.waiting, load.waiting_max)
        } else {
            ("awaiting processing", load.undone, load.undone_max)
        };
        let text = format!("{} is {}: {count} of {limit} events {label}", process.node, load.pressure);
        add(problems, load.pressure == "overloaded", text);
    }
    if load.refused > 0 {
        add(problems, false, format!("{} rejected {} events since startup", process.node, load.refused));
    }
    if load.dropped > 0 {
        add(
            problems,
            false,
            format!("{} dropped {} events after their clients timed out", process.node, load.dropped),
        );
    }
}
