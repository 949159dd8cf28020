//! Imports an account of 2,800 users, 1,200 schedules and 1,000 services from a double of each source, twice.
//!
//! The first attempt from each loses its connection for good. It fails if shifts differ, if the second import has something
//! to do, or if one takes longer than `MAX`.
#![allow(clippy::unwrap_used, clippy::print_stdout, reason = "a benchmark")]

use std::time::Duration;

use pd_base::clock::{Clock as _, SystemClock};
use pd_kit::mocks::accounts::{Size, Source, grafana, opsgenie, pagerduty};
use pd_kit::rig::Rig;

const SIZE: Size = Size { users: 2_800, schedules: 1_200, services: 1_000 };
const MAX: Duration = Duration::from_secs(300);

fn main() {
    import_after_interruption("grafana-oncall", &grafana::serve(SIZE));
    let full = import_after_interruption("opsgenie", &opsgenie::serve(opsgenie::account(SIZE)));
    import_after_interruption("pagerduty", &pagerduty::serve(&full));
}

fn import_after_interruption(kind: &str, source: &Source) -> Rig {
    let rig = Rig::start();
    let command =
        format!("echo secret | pd import {kind} --from {} --from-token-file - --retry 5s 2>&1", source.url);
    source.traffic.lock().unwrap().breaks_after = Some(700);
    let output = rig.shell(&command);
    let said = String::from_utf8_lossy(&output.stdout);
    assert!(said.contains("again to resume the import"), "{said}");
    source.traffic.lock().unwrap().breaks_after = None;
    import_twice(&rig, kind, &command);
    println!("{kind}: {} responses for one import", source.traffic.lock().unwrap().served.len() / 2);
    rig
}

fn import_twice(rig: &Rig, kind: &str, command: &str) {
    for expected in [" created, ", "nothing to do"] {
        let clock = SystemClock::new();
        let (began, output) = (clock.monotonic(), rig.shell(command));
        let (took, said) = (clock.monotonic() - began, String::from_utf8_lossy(&output.stdout));
        let line = |part| {
            said.lines().find(|it| it.contains(part)).unwrap_or_else(|| panic!("no `{part}` in {said}"))
        };
        println!(
            "{kind}: {:.0} s; {}; {}; {}",
            took.as_secs_f64(),
            line(expected),
            line("overrides created"),
            line("90 days")
        );
        // The doubles have alerts whose routing differs on purpose.
        let shifts_differ =
            said.lines().any(|line| line.contains(" in the source, ") && !line.contains(", such as `"));
        assert!(took < MAX && !shifts_differ, "{said}");
    }
}
