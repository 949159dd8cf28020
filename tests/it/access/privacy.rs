//! Tests that the CLI hides routing keys from users who may not see them, and that those users can still trigger
//! incidents by service name.

use std::time::Duration;

use pd_kit::rig::Rig;

use crate::support::command_line::pd;

/// Runs `pd` with `token`. Returns its combined stdout and stderr, and whether it succeeded.
fn run(rig: &Rig, token: &str, line: &str) -> (String, bool) {
    let mut command = rig.command();
    command.env("PD_URL", rig.url()).env("PD_TOKEN", token).args(line.split_whitespace());
    let output = command.stdin(std::process::Stdio::null()).output().unwrap();
    let text = [output.stdout, output.stderr].concat();
    (String::from_utf8_lossy(&text).into_owned(), output.status.success())
}

#[test]
fn responder_can_trigger_by_service_name_without_seeing_routing_key() {
    let rig = Rig::start();
    let token = |role: &str| pd(&rig, &format!("key create {role} --role {role} -q")).trim().to_owned();
    let responder = token("limited_user");
    let observer = token("observer");
    let manager = token("user");
    let key = rig.context().routing_key.as_str();
    // Put the routing key in an event's details, where it could also leak.
    pd(&rig, &format!("trigger 'no answer' -k first -d command=curl-{key}"));

    let (output, succeeded) =
        run(&rig, &responder, "trigger disk-full --service default -k second --no-spool");
    assert!(succeeded, "{output}");
    rig.wait_until("both incidents are listed", Duration::from_secs(20), || {
        pd(&rig, "list -q").lines().count() == 2
    });
    let (output, succeeded) = run(&rig, &observer, "trigger disk-full --service default --no-spool");
    assert!(!succeeded && output.contains("can only read") && output.contains("--routing-key"), "{output}");

    for line in [
        "service show default",
        "service list -o json",
        "export",
        "show 1",
        "show 1 -o json",
        "log 1 -o json",
        "api GET /incidents?include[]=services",
        "api GET /services?include[]=integrations",
    ] {
        for token in [&responder, &observer] {
            let (output, succeeded) = run(&rig, token, line);
            assert!(succeeded && !output.contains(key), "{line}: {output}");
        }
    }
    assert!(run(&rig, &manager, "service show default").0.contains(key));
    assert!(run(&rig, &responder, "service show default").0.contains("(hidden P"));
}
