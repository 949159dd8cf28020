//! Measures importing an account with 2,800 users, 1,200 schedules and 1,000 services. For each supported product,
//! the account is imported twice from a mock server.
//!
//! Before these imports, the benchmark cuts the connection during an initial attempt, so the import has to resume.
//! The benchmark fails if the imported shifts differ from the source, if the second import changes anything, or if
//! an import takes longer than `MAX`.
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
    let stdout = String::from_utf8_lossy(&output.stdout);
    assert!(stdout.contains("again to resume the import"), "{stdout}");
    source.traffic.lock().unwrap().breaks_after = None;
    import_twice(&rig, kind, &command);
    println!("{kind}: {} responses for one import", source.traffic.lock().unwrap().served.len() / 2);
    rig
}

fn import_twice(rig: &Rig, kind: &str, command: &str) {
    for expected in [" created, ", "nothing to do"] {
        let clock = SystemClock::new();
        let began = clock.monotonic();
        let output = rig.shell(command);
        let took = clock.monotonic() - began;
        let stdout = String::from_utf8_lossy(&output.stdout);
        let line = |part| {
            stdout
                .lines()
                .find(|line| line.contains(part))
                .unwrap_or_else(|| panic!("no `{part}` in {stdout}"))
        };
        println!(
            "{kind}: {:.0} s; {}; {}; {}",
            took.as_secs_f64(),
            line(expected),
            line("overrides created"),
            line("90 days")
        );
        // The mock servers deliberately include alerts that are routed differently after the import, so ignore the
        // lines that report routing differences.
        let shifts_differ =
            stdout.lines().any(|line| line.contains(" in the source, ") && !line.contains(", such as `"));
        assert!(took < MAX && !shifts_differ, "{stdout}");
    }
}
