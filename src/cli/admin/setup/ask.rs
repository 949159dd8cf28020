//! Prompts for `pd setup`, which read their answers from a terminal or a pipe.

use std::io::IsTerminal as _;

use pd_commands::error::CliError;
use pd_commands::session::Session;
use rustix::termios::{self, LocalModes, OptionalActions};

/// Asks a question and parses the answer. On a terminal, an invalid answer repeats the question. With piped input
/// it is an error, because the next line is meant for the next question.
pub(super) fn ask<T>(
    session: &mut Session,
    question: &str,
    default: &str,
    parse: impl Fn(&str) -> anyhow::Result<T>,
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
        match parse(Some(line.trim()).filter(|input| !input.is_empty()).unwrap_or(default)) {
            Err(error) if session.out.can_prompt() => _ = session.report_error(&error),
            answer => return answer,
        }
    }
}

/// Whether standard input is a terminal, or a pipe with unread input.
pub(super) fn has_more_answers() -> bool {
    use std::io::BufRead as _;
    std::io::stdin().is_terminal() || std::io::stdin().lock().fill_buf().is_ok_and(|rest| !rest.is_empty())
}

/// Asks for a secret, without echoing the input on a terminal.
pub(super) fn ask_secret(session: &mut Session, question: &str) -> anyhow::Result<String> {
    let original = termios::tcgetattr(std::io::stdin()).ok();
    if let Some(mut hidden) = original.clone() {
        hidden.local_modes.remove(LocalModes::ECHO);
        termios::tcsetattr(std::io::stdin(), OptionalActions::Now, &hidden)?;
    }
    let answer = ask(session, question, "", |secret| match secret {
        "" => Err(CliError::usage("a value is required", "type or paste it; your input is hidden").into()),
        _ => Ok(secret.to_owned()),
    });
    if let Some(original) = original {
        termios::tcsetattr(std::io::stdin(), OptionalActions::Now, &original)?;
    }
    answer
}
