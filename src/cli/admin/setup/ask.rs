//! Asks the questions of `pd setup`, on a terminal or from a pipe.

use std::io::IsTerminal as _;

use pd_commands::error::CliError;
use pd_commands::session::Session;
use rustix::termios::{self, LocalModes, OptionalActions};

/// Asks again on a terminal. In a pipe, the next line would be the answer to another question.
pub(super) fn ask<T>(
    session: &mut Session,
    question: &str,
    default: &str,
    read: impl Fn(&str) -> anyhow::Result<T>,
) -> anyhow::Result<T> {
    if std::io::stdin().is_terminal() && !session.out.can_prompt() {
        return Err(CliError::usage(
            "`pd setup` cannot prompt for input",
            "enable prompts, or pipe the answers to standard input",
        )
        .into());
    }
    loop {
        session.out.note(&if default.is_empty() {
            question.to_owned()
        } else {
            format!("{question} [{default}]")
        });
        let mut line = String::new();
        if std::io::stdin().read_line(&mut line)? == 0 {
            return Err(CliError::usage(
                "unexpected end of input; no changes were made",
                "provide one line per question",
            )
            .into());
        }
        match read(Some(line.trim()).filter(|it| !it.is_empty()).unwrap_or(default)) {
            Err(error) if session.out.can_prompt() => _ = session.report_error(&error),
            answer => return answer,
        }
    }
}

/// Whether a terminal is there, or a pipe has another line.
pub(super) fn has_more_answers() -> bool {
    use std::io::BufRead as _;
    std::io::stdin().is_terminal() || std::io::stdin().lock().fill_buf().is_ok_and(|rest| !rest.is_empty())
}

/// A terminal does not show the answer.
pub(super) fn ask_secret(session: &mut Session, question: &str) -> anyhow::Result<String> {
    let shown = termios::tcgetattr(std::io::stdin()).ok();
    if let Some(mut hidden) = shown.clone() {
        hidden.local_modes.remove(LocalModes::ECHO);
        termios::tcsetattr(std::io::stdin(), OptionalActions::Now, &hidden)?;
    }
    let answer = ask(session, question, "", |secret| match secret {
        "" => Err(CliError::usage("a value is required", "type or paste it; your input is hidden").into()),
        _ => Ok(secret.to_owned()),
    });
    if let Some(shown) = shown {
        termios::tcsetattr(std::io::stdin(), OptionalActions::Now, &shown)?;
    }
    answer
}
