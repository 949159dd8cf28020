//! Runs a single `pd` command without a shell.

use pd_kit::rig::Rig;

/// Runs `pd` with the arguments in `line`, and returns its stdout, stderr and exit code. Single quotes group
/// several words into one argument.
pub(crate) fn run(rig: &Rig, line: &str) -> (String, String, i32) {
    let words: Vec<String> = line
        .split('\'')
        .enumerate()
        .flat_map(|(n, part)| match n % 2 {
            1 => vec![part.to_owned()],
            _ => part.split_whitespace().map(str::to_owned).collect(),
        })
        .collect();
    let output = rig.pd(&words.iter().map(String::as_str).collect::<Vec<_>>());
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    (text(&output.stdout), text(&output.stderr), output.status.code().unwrap())
}

/// Runs a command that must succeed. Returns its standard output.
pub(crate) fn pd(rig: &Rig, line: &str) -> String {
    let (out, err, code) = run(rig, line);
    assert_eq!(code, 0, "{line}: {out}{err}");
    out
}
