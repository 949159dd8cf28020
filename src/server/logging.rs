//! The output of `pd serve`: its address and a hint on stdout, and its log on stderr.

use std::io::{self, IsTerminal as _, Write as _};

use tracing_subscriber::EnvFilter;

/// Sets up logging to stderr. `PD_LOG` is the filter, with the same syntax as `RUST_LOG`. `PD_LOG_FORMAT=json`
/// selects JSON output.
pub(super) fn init_logging() {
    // Silence the Cassandra driver, which logs every failed request. The server itself logs each outage once.
    let filter = EnvFilter::try_from_env("PD_LOG")
        .unwrap_or_else(|_| EnvFilter::new("info,rusqlite_migration=warn,scylla=off"));
    let json = std::env::var("PD_LOG_FORMAT").is_ok_and(|format| format == "json");
    let color =
        io::stderr().is_terminal() && std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty());
    let builder = tracing_subscriber::fmt().with_env_filter(filter).with_writer(io::stderr).with_ansi(color);
    // Only the first call in a process takes effect, and tests may start more than one server.
    let _ = if json { builder.json().try_init() } else { builder.with_target(false).try_init() };
}

/// Prints a line on stdout.
pub(super) fn print_line(line: &str) {
    let mut out = io::stdout().lock();
    // Ignore errors, so that the server keeps running if its terminal is closed.
    let _ = writeln!(out, "{line}").and_then(|()| out.flush());
}
