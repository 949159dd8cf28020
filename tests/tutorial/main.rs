//! The tutorial tier: runs `docs/tutorials/alertmanager.md` as written, with the real Alertmanager and ntfy.
#![allow(clippy::unwrap_used, reason = "tests")]

use std::net::TcpListener;

use pd_kit::rig::Rig;

const TUTORIAL: &str = include_str!("../../docs/tutorials/alertmanager.md");

/// A script prelude that makes Debian's Alertmanager available as `alertmanager`, and stops the servers if a step
/// fails.
const PRELUDE: &str = r#"
hash ntfy jq
command -v alertmanager >/dev/null || { mkdir bin; ln -s "$(command -v prometheus-alertmanager)" bin/alertmanager; }
PATH=$PWD/bin:$PATH
trap 'kill $(jobs -p) 2>/dev/null || true' EXIT
"#;

fn code_blocks(language: &str) -> String {
    let fenced = TUTORIAL.split("```").skip(1).step_by(2);
    fenced.filter_map(|block| block.strip_prefix(language)?.strip_prefix('\n')).collect()
}

#[test]
fn alertmanager_tutorial_produces_documented_output() {
    let mut script = code_blocks("sh");
    let sockets = ["2586", "7433", "9093"].map(|port| (port, TcpListener::bind("127.0.0.1:0").unwrap()));
    for (port, socket) in sockets {
        script = script.replace(&format!("127.0.0.1:{port}"), &socket.local_addr().unwrap().to_string());
    }
    let rig = Rig::prepare("");
    std::fs::write(rig.home().join("tutorial.sh"), format!("{PRELUDE}{script}")).unwrap();
    let output = rig.shell("timeout 300 bash -eu tutorial.sh");
    let stdout = String::from_utf8_lossy(&output.stdout);
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(
        output.status.success(),
        "the tutorial script failed (see docs/design/testing.md for the required tools); stdout: {stdout}; stderr:\n{stderr}"
    );
    assert!(stdout.ends_with(&code_blocks("text")), "{stdout}");
}
