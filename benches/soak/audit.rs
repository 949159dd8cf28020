//! Compares the events that were accepted with the server's records, and with what the providers delivered.

use std::collections::BTreeMap;

use pd_kit::rig::Rig;

use crate::calendar::{TICK, TICKS_PER_HOUR};
use crate::problem::Problem;
use crate::report::Check;

/// One tick for the bundling window, one for the longest delay between retries, and one for the next contact method.
pub(crate) const FIRST_PAGE_TICKS_MAX: u32 = 3;
/// Enough for the first page and for escalating to the last level, in case one person is on call for the first two.
const RESPONDER_TICKS_MAX: u32 = FIRST_PAGE_TICKS_MAX + TICKS_PER_HOUR;
/// Number of failed problems whose timelines are printed per check.
const SHOWN_MAX: usize = 3;

pub(crate) fn checks(problems: &[Problem], rig: &Rig) -> Vec<Check> {
    let none = |what: &'static str, has_failed: &dyn Fn(&Problem) -> bool| {
        let failed: Vec<_> = problems.iter().filter(|problem| has_failed(problem)).collect();
        for problem in failed.iter().take(SHOWN_MAX) {
            println!("\n{what}: {problem:?}");
            print_timeline(problem, rig);
        }
        Check { what: what.to_owned(), value: failed.len() as f64, bound: 0.0 }
    };
    let longest = problems.iter().map(|problem| problem.unreached_ticks).max().unwrap_or_default();
    println!("longest wait for a first page with a provider up: {} min", (TICK * longest).as_secs() / 60);
    vec![
        none("incidents with a lost or repeated event", &|problem| !has_every_event(problem, rig)),
        none("incidents that reached nobody", &|problem| problem.reached.is_empty()),
        none("incidents that reached someone late", &|problem| {
            !problem.reached.is_empty() && problem.unreached_ticks > FIRST_PAGE_TICKS_MAX
        }),
        none("unanswered incidents that escalated late or never", &|problem| {
            !problem.reached.is_empty() && problem.unanswered_ticks > RESPONDER_TICKS_MAX
        }),
    ]
}

/// Prints what self-monitoring reported. These incidents are not checked, because they can resolve during an outage.
pub(crate) fn print_own_incidents(rig: &Rig) {
    let services = rig.list("/services", "services");
    let own = services.iter().find(|service| service["name"] == "pd").unwrap();
    let path = format!("/incidents?date_range=all&service_ids[]={}", own["id"].as_str().unwrap());
    let mut counts: BTreeMap<String, usize> = BTreeMap::new();
    for incident in rig.list(&path, "incidents") {
        *counts.entry(incident["title"].as_str().unwrap().to_owned()).or_default() += 1;
    }
    println!("\nself-monitoring incidents:");
    for (title, count) in counts {
        println!("{count:>4}  {title}");
    }
}

/// Whether the problem has one incident, which counted every trigger and is resolved if the problem is over.
fn has_every_event(problem: &Problem, rig: &Rig) -> bool {
    let incidents = problem.incidents(rig);
    let [incident] = incidents.as_slice() else { return false };
    let alerts = rig.list(&format!("/incidents/{}/alerts", incident["id"].as_str().unwrap()), "alerts");
    let [alert] = alerts.as_slice() else { return false };
    alert["events"] == problem.triggers_accepted && (incident["status"] == "resolved") == problem.is_over()
}

fn print_timeline(problem: &Problem, rig: &Rig) {
    for incident in problem.incidents(rig) {
        println!("{}", rig.ok(&["log", &incident["incident_number"].to_string()]).trim_end());
    }
}
