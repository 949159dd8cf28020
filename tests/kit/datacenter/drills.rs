//! Runs drills through the CLI, as an operator would, on three servers that share the five-node cluster.

use super::Installation;

/// Runs a drill on the server with the given index. Returns the report and whether the drill passed.
pub fn drill(installation: &Installation, server: usize, arguments: &[&str]) -> (String, bool) {
    let rig = &installation.servers[server];
    let output = rig.pd(&[["drill", "run"].as_slice(), arguments].concat());
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let report = if output.stdout.is_empty() { text(&output.stderr) } else { text(&output.stdout) };
    (report, output.status.success())
}
