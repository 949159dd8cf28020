//! Runs shell scripts that call `pd`.

use pd_kit::rig::Rig;

/// Runs a shell script and asserts that it exits with `code`. Returns its stdout followed by its stderr.
#[track_caller]
pub(crate) fn run_expecting(rig: &Rig, code: i32, script: &str) -> String {
    let output = rig.shell(script);
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert_eq!(output.status.code(), Some(code), "{script}\n{text}\n{}", rig.output());
    text
}

#[track_caller]
pub(crate) fn run(rig: &Rig, script: &str) -> String {
    run_expecting(rig, 0, script)
}
