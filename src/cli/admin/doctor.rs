//! `pd doctor`: diagnoses this machine and the server, and suggests fixes.

mod chat;
mod machine;
mod server;

use pd_base::text::count_of;
use pd_commands::error::Exit;
use pd_commands::output::{Tone, escape};
use pd_commands::session::Session;
use serde::Serialize;
use serde_json::json;

const EXAMPLES: &str = "\
Examples:
  $ pd doctor

  As JSON, for a bug report (contains no tokens or keys):
  $ pd doctor -o json

  For another server:
  $ pd doctor --context prod

Exits with code 1 if any check fails. Warnings do not affect the exit code.";

/// Diagnose client and server problems
///
/// Checks this machine, the connection, the server, and whether everyone can be reached.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub(crate) struct Args {}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, strum::Display)]
#[serde(rename_all = "lowercase")]
#[strum(serialize_all = "lowercase")]
enum State {
    Ok,
    Warn,
    Fail,
}

impl State {
    fn tone(self) -> Tone {
        match self {
            Self::Ok => Tone::Good,
            Self::Warn => Tone::Warning,
            Self::Fail => Tone::Bad,
        }
    }
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
struct Finding {
    /// The subject of the check, in one or two words.
    what: &'static str,
    state: State,
    says: String,
    /// The suggested fix, if any.
    todo: Option<String>,
}

impl Finding {
    fn ok(what: &'static str, message: impl Into<String>) -> Self {
        Self { what, state: State::Ok, says: message.into(), todo: None }
    }

    fn warn(what: &'static str, message: impl Into<String>, todo: impl Into<String>) -> Self {
        Self { what, state: State::Warn, says: message.into(), todo: Some(todo.into()) }
    }

    fn fail(what: &'static str, message: impl Into<String>, todo: impl Into<String>) -> Self {
        Self { what, state: State::Fail, says: message.into(), todo: Some(todo.into()) }
    }
}

pub(crate) async fn run(session: &mut Session, _: Args) -> anyhow::Result<Exit> {
    let mut findings = machine::check_all(session);
    findings.extend(server::check_all(session).await);
    let worst = findings.iter().map(|finding| finding.state).max().unwrap_or(State::Ok);
    let report = json!({
        "version": env!("CARGO_PKG_VERSION"),
        "at": session.now().to_iso(),
        "state": worst,
        "findings": findings,
    });
    let now = session.now();
    session.out.object("report", &report, |_| describe(&findings), now)?;
    Ok(if worst == State::Fail { Exit::Failed } else { Exit::Ok })
}

/// Formats the report. Each finding gets one line, followed by its suggested fix. A summary comes last.
fn describe(findings: &[Finding]) -> String {
    let width = findings.iter().map(|finding| finding.what.len()).max().unwrap_or(0);
    let mut lines = vec![format!("pd {} on {}", env!("CARGO_PKG_VERSION"), std::env::consts::OS)];
    for finding in findings {
        let state = finding.state.tone().paint(&format!("{:<4}", finding.state));
        lines.push(format!("{state}  {:<width$}  {}", finding.what, escape(&finding.says)));
        if let Some(todo) = &finding.todo {
            lines.push(format!(
                "      {:<width$}  {}",
                "",
                Tone::Faint.paint(&format!("-> {}", escape(todo)))
            ));
        }
    }
    let count = |state: State| findings.iter().filter(|finding| finding.state == state).count();
    lines.push(format!(
        "{} ok, {}, {} failed",
        count(State::Ok),
        count_of(count(State::Warn), "warning"),
        count(State::Fail)
    ));
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn doctor_output_includes_findings_fixes_and_summary() {
        let findings =
            [Finding::ok("spool", "nothing waits"), Finding::fail("server", "cannot be reached", "start it")];
        let output = anstream::adapter::strip_str(&describe(&findings)).to_string();
        let lines: Vec<_> = output.lines().skip(1).collect();
        assert_eq!(
            lines,
            [
                "ok    spool   nothing waits",
                "fail  server  cannot be reached",
                "              -> start it",
                "1 ok, 0 warnings, 1 failed",
            ]
        );
    }
}
