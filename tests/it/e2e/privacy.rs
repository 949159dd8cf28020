//! The command line hides keys from users who may not see them; they can still trigger by a service's name.

use std::time::Duration;

use pd_kit::rig::Rig;

use super::resources::pd;

/// Runs `pd` with this token. Returns both outputs, and whether it succeeded.
fn run(rig: &Rig, token: &str, line: &str) -> (String, bool) {
    let mut command = rig.command();
    command.env("PD_URL", rig.url()).env("PD_TOKEN", token).args(line.split_whitespace());
    let output = command.stdin(std::process::Stdio::null()).output().unwrap();
    let text = [output.stdout, output.stderr].concat();
    (String::from_utf8_lossy(&text).into_owned(), output.status.success())
}

#[test]
fn a_responder_triggers_by_the_name_of_a_service_and_finds_no_key() {
    let rig = Rig::start();
    let token = |role: &str| pd(&rig, &format!("key create {role} --role {role} -q")).trim().to_owned();
    let (responder, observer, manager) = (token("limited_user"), token("observer"), token("user"));
    let key = rig.context().routing_key.as_str();
    // An event may contain the key in its text.
    pd(&rig, &format!("trigger 'no answer' -k first -d command=curl-{key}"));

    let (said, done) = run(&rig, &responder, "trigger disk-full --service default -k second --no-spool");
    assert!(done, "{said}");
    rig.wait_until("both incidents are there", Duration::from_secs(20), || {
        pd(&rig, "list -q").lines().count() == 2
    });
    let (said, done) = run(&rig, &observer, "trigger disk-full --service default --no-spool");
    assert!(!done && said.contains("can only read") && said.contains("--routing-key"), "{said}");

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
            let (said, done) = run(&rig, token, line);
            assert!(done && !said.contains(key), "{line}: {said}");
        }
    }
    assert!(run(&rig, &manager, "service show default").0.contains(key));
    assert!(run(&rig, &responder, "service show default").0.contains("(hidden P"));
}
