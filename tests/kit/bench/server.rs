//! Helpers for benchmarking the real server: metrics, process statistics and contact methods.

use std::time::Duration;

use pd_base::clock::{Clock as _, SystemClock};
use serde_json::{Value, json};

use super::load::Template;
use crate::rig::{self, Rig};

/// The interval at which metrics are polled.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// How long the stages must be inactive before they count as done. A short pause is not enough, because the stages
/// also look inactive while a process is sending as many messages as it may claim at once. During that time, no
/// work is pending and no input is decided.
const QUIET: Duration = Duration::from_millis(500);

/// Returns a trigger request template for this server.
pub fn template(rig: &Rig) -> Template {
    Template::trigger(&rig.context().address, &rig.context().routing_key)
}

/// Returns the value of a metric with its labels, or 0 if there is no such series.
pub fn metric(rig: &Rig, series: &str) -> f64 {
    let text = String::from_utf8(rig.get("/metrics").body).unwrap();
    // Up to 0.4.0, a metric without labels is followed by `{}`.
    let found =
        text.lines().find_map(|line| line.strip_prefix(series)?.trim_start_matches("{}").trim().parse().ok());
    found.unwrap_or(0.0)
}

/// Returns the number of incidents opened so far.
pub fn opened(rig: &Rig) -> u64 {
    metric(rig, "pd_incidents_opened_total") as u64
}

/// Waits until `count` incidents have been opened. Returns how long the wait took, or `None` if it exceeds `limit`.
pub fn wait_opened(rig: &Rig, count: u64, limit: Duration) -> Option<Duration> {
    wait(limit, || opened(rig) >= count)
}

/// Waits until both stages are idle. Returns the time from the start of the wait until they were last busy, or
/// `None` if the wait exceeds `limit`.
pub fn wait_done(rig: &Rig, limit: Duration) -> Option<Duration> {
    let clock = SystemClock::new();
    let mut last_inputs = f64::NAN;
    let mut busy_at = Duration::ZERO;
    wait(limit, || {
        let inputs = metric(rig, "pd_stage_inputs_total{stage=\"incidents\"}")
            + metric(rig, "pd_stage_inputs_total{stage=\"notify\"}");
        let pending = metric(rig, "pd_oldest_undone_seconds{stage=\"incidents\"}")
            + metric(rig, "pd_oldest_undone_seconds{stage=\"notify\"}");
        if pending > 0.0 || inputs != last_inputs {
            last_inputs = inputs;
            busy_at = clock.monotonic();
        }
        clock.monotonic() - busy_at >= QUIET
    })?;
    Some(busy_at)
}

/// Waits until all work is done and the `pd_pressure` metric is back to 0.
pub fn recovered(rig: &Rig, limit: Duration) -> Option<Duration> {
    let is_calm = || metric(rig, "pd_pressure") == 0.0 && metric(rig, "pd_events_waiting") == 0.0;
    Some(wait(limit, is_calm)? + wait_done(rig, limit)?)
}

fn wait(limit: Duration, mut condition: impl FnMut() -> bool) -> Option<Duration> {
    let clock = SystemClock::new();
    loop {
        if condition() {
            return Some(clock.monotonic());
        }
        if clock.monotonic() > limit {
            return None;
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}

/// Replaces the first user's contact methods with a webhook to `url`.
pub fn page_by_webhook(rig: &Rig, url: &str) {
    let user = rig.rest("GET", "/users/me", None)["user"]["id"].as_str().unwrap().to_owned();
    let methods = rig.list(&format!("/users/{user}/contact_methods"), "contact_methods");
    let new = json!({"contact_method": {"type": "webhook_contact_method", "label": "bench", "address": url}});
    let created = rig.rest("POST", &format!("/users/{user}/contact_methods"), Some(&new));
    let rules = rig.list(&format!("/users/{user}/notification_rules"), "notification_rules");
    for rule in rules {
        rig.rest("DELETE", &format!("/users/{user}/notification_rules/{}", text(&rule, "id")), None);
    }
    for urgency in ["high", "low"] {
        let rule = json!({"notification_rule": {
            "type": "assignment_notification_rule",
            "start_delay_in_minutes": 0,
            "urgency": urgency,
            "contact_method": {"id": created["contact_method"]["id"], "type": "webhook_contact_method_reference"},
        }});
        rig.rest("POST", &format!("/users/{user}/notification_rules"), Some(&rule));
    }
    for method in methods.iter().filter(|method| method["type"] == "console_contact_method") {
        rig.rest("DELETE", &format!("/users/{user}/contact_methods/{}", text(method, "id")), None);
    }
}

fn text<'a>(value: &'a Value, name: &str) -> &'a str {
    value[name].as_str().unwrap()
}

/// Returns a process's resident memory, in bytes.
pub fn resident(pid: u32) -> u64 {
    let kilobytes = number(&format!("/proc/{pid}/status"), "VmRSS:");
    kilobytes * 1024
}

/// Returns a process's anonymous resident memory, in bytes. Anonymous memory is not backed by files.
pub fn resident_anonymous(pid: u32) -> u64 {
    number(&format!("/proc/{pid}/status"), "RssAnon:") * 1024
}

/// Returns a process's peak resident memory, in bytes.
pub fn resident_peak(pid: u32) -> u64 {
    number(&format!("/proc/{pid}/status"), "VmHWM:") * 1024
}

/// Returns the number of write system calls of any kind that a process has made.
pub fn write_calls(pid: u32) -> u64 {
    number(&format!("/proc/{pid}/io"), "syscw:")
}

/// Returns the number of bytes that a process has caused to be written to disk.
pub fn written(pid: u32) -> u64 {
    number(&format!("/proc/{pid}/io"), "write_bytes:")
}

/// Returns the CPU time that a process has used.
pub fn cpu_time(pid: u32) -> Duration {
    parse_cpu_time(&std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap())
}

/// Returns the CPU time used by a process's running threads whose names start with one of `names`.
pub fn thread_cpu_time(pid: u32, names: &[&str]) -> Duration {
    let threads = std::fs::read_dir(format!("/proc/{pid}/task")).unwrap();
    let stats = threads.filter_map(|thread| std::fs::read_to_string(thread.ok()?.path().join("stat")).ok());
    let is_named = |stat: &String| names.iter().any(|name| stat.contains(&format!("({name}")));
    stats.filter(is_named).map(|stat| parse_cpu_time(&stat)).sum()
}

fn parse_cpu_time(stat: &str) -> Duration {
    // The process name may contain any character, but it ends at the last parenthesis. User and system time are the
    // 12th and 13th fields after it.
    let fields: Vec<&str> = stat.rsplit(')').next().unwrap().split_whitespace().collect();
    let ticks: u64 = fields[11].parse::<u64>().unwrap() + fields[12].parse::<u64>().unwrap();
    // Linux always reports times to user space in ticks of 10 ms.
    Duration::from_millis(ticks * 10)
}

fn number(path: &str, name: &str) -> u64 {
    let text = std::fs::read_to_string(path).unwrap();
    let line = text.lines().find_map(|line| line.strip_prefix(name)).unwrap();
    line.split_whitespace().next().unwrap().parse().unwrap()
}

/// Waits until the server is healthy after startup.
pub fn settle(rig: &Rig) {
    assert!(rig::poll(Duration::from_secs(60), || rig.get("/health").status == 200));
}
