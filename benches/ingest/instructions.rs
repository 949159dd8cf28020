//! Counts the instructions that the server executes per event, with callgrind. Unlike times, the counts hardly depend
//! on the machine or on its other work. They exclude the kernel.

use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use pd_kit::bench::load::{self, End, Plan};
use pd_kit::bench::server;
use pd_kit::rig::Rig;

use crate::compare::comparison;
use crate::receiver::Receiver;
use crate::{Options, TIMEOUT, WEBHOOKS_ALLOWED, figure, plan};

/// Events that open connections and fill caches before the count starts.
const WARM_UP_EVENTS: u64 = 500;
const COUNTED_EVENTS: u64 = 2_000;
/// Time for the stages to record the last events and deliveries.
const SETTLE_TIME: Duration = Duration::from_secs(2);
const PROFILE: &str = "callgrind.out";

#[derive(Clone, Copy, PartialEq, Eq)]
enum Scenario {
    /// Every event is a duplicate of the first one.
    OneDedupKey,
    /// Every event opens an incident, which pages by webhook.
    Webhook,
}

pub(crate) fn run(options: &Options, against: &str) {
    for (name, scenario) in [("one dedup key", Scenario::OneDedupKey), ("with a webhook", Scenario::Webhook)]
    {
        let mut ours = Vec::new();
        let mut theirs = Vec::new();
        for _ in 0..options.rounds.max(1) {
            ours.push(instructions_per_event(&pd_kit::program(), scenario, options));
            theirs.push(instructions_per_event(against, scenario, options));
        }
        figure(&format!("instructions per event, {name}"), comparison(&ours, &theirs));
    }
}

fn instructions_per_event(program: &str, scenario: Scenario, options: &Options) -> f64 {
    let folder = tempfile::tempdir().unwrap();
    let receiver = Receiver::start();
    let rig = start_under_callgrind(program, folder.path());
    server::page_by_webhook(&rig, &receiver.url);
    let send = |events: u64, first_key: u64| {
        let webhooks_before = receiver.seen().count;
        let plan =
            plan(options.connections, &rig.context().address, server::template(&rig), End::Accepted(events));
        let keys_from = (scenario == Scenario::Webhook).then_some(first_key);
        let accepted = load::run(&Plan { keys_from, ..plan }).accepted;
        if scenario == Scenario::Webhook {
            receiver.wait(webhooks_before + accepted, TIMEOUT).expect("every incident should page");
        }
        // Polling the metrics until the server is idle would add to the count.
        std::thread::sleep(SETTLE_TIME);
        accepted
    };
    control_callgrind(&rig, "--instr=on");
    send(WARM_UP_EVENTS, 1);
    control_callgrind(&rig, "--zero");
    let accepted = send(COUNTED_EVENTS, 1_000_000);
    control_callgrind(&rig, "--dump");
    total_instructions(&folder.path().join(format!("{PROFILE}.1"))) / accepted as f64
}

/// Starts the server with instrumentation turned off, so that it starts quickly. Callgrind writes to `folder`.
fn start_under_callgrind(program: &str, folder: &Path) -> Rig {
    let wrapper = folder.join("pd");
    let script = "#!/bin/sh\n\
        exec valgrind --tool=callgrind --instr-atstart=no --fair-sched=yes \
        --callgrind-out-file=\"$PROFILE\" \"$PROGRAM\" \"$@\"\n";
    std::fs::write(&wrapper, script).unwrap();
    std::fs::set_permissions(&wrapper, std::fs::Permissions::from_mode(0o755)).unwrap();
    let mut rig = Rig::prepare(WEBHOOKS_ALLOWED);
    rig.set_program(wrapper.to_str().unwrap());
    rig.set_env("PROGRAM", program);
    rig.set_env("PROFILE", folder.join(PROFILE).to_str().unwrap());
    rig.up();
    rig
}

fn control_callgrind(rig: &Rig, command: &str) {
    let mut control = Command::new("callgrind_control");
    control.args([command, &rig.pid().to_string()]);
    // The two programs find each other through pipes that are named after the user and the host in their environments.
    control.env("USER", "ann").env_remove("LOGNAME").env_remove("HOST").env_remove("HOSTNAME");
    let output = control.output().expect("valgrind should be installed");
    assert!(output.status.success(), "callgrind_control {command}: {output:?}");
}

fn total_instructions(profile: &Path) -> f64 {
    let text = std::fs::read_to_string(profile).unwrap();
    let total = text.lines().find_map(|line| line.strip_prefix("totals: "));
    total.expect("a profile ends with its totals").trim().parse().unwrap()
}
