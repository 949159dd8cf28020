//! Shell completion: commands and options from the definition, names from the server.
//!
//! It prints nothing but the completions, within [`RESPONSE_TIMEOUT`]: names from the server, else from its last answer,
//! else none.

mod cache;
mod names;

use std::ffi::{OsStr, OsString};
use std::process::ExitCode;
use std::sync::mpsc::channel;
use std::time::Duration;

use clap::builder::StyledStr;
use clap::{CommandFactory as _, FromArgMatches as _};
use clap_complete::engine::{ArgValueCompleter, CompletionCandidate};
use clap_complete::env::CompleteEnv;
use pd_commands::error::Exit;
use pd_commands::global::Global;
use pd_commands::session::{Session, env};

use crate::Cli;
use names::{Name, NameKind};

/// Time limit of an answer; a longer one is noticeable.
const RESPONSE_TIMEOUT: Duration = Duration::from_millis(150);

/// Answers a shell's completion request; `None` if this is not one.
pub(crate) fn run_if_requested(args: &[OsString]) -> Option<ExitCode> {
    let shell = env("COMPLETE").filter(|shell| shell != "0")?;
    let here = std::env::current_dir().ok();
    let bash = shell.rsplit('/').next() == Some("bash");
    let asked = CompletionRequest { is_bash: bash, is_option: is_option_typed(args) };
    match CompleteEnv::with_factory(|| with_completers(Cli::command(), &[], asked))
        .try_complete(args, here.as_deref())
    {
        Ok(_) => Some(ExitCode::SUCCESS),
        Err(problem) => {
            // A closed pipe is no error.
            let _ = problem.print();
            Some(ExitCode::from(Exit::Usage.code()))
        }
    }
}

#[derive(Clone, Copy)]
struct CompletionRequest {
    is_bash: bool,
    /// Whether the word starts like an option.
    is_option: bool,
}

/// Whether the completed word starts like an option. It is the last one if the shell does not send its index.
fn is_option_typed(args: &[OsString]) -> bool {
    let Some(begin) = args.iter().position(|arg| arg == "--") else { return false };
    let words = &args[begin + 1..];
    let place = env("_CLAP_COMPLETE_INDEX").and_then(|place| place.parse().ok());
    let word = words.get(place.unwrap_or(words.len().saturating_sub(1)));
    word.is_some_and(|word| word.as_encoded_bytes().starts_with(b"-"))
}

/// Adds name completion to every argument that takes names. Options are offered for a word that starts like one, and
/// where there is nothing else.
fn with_completers(command: clap::Command, above: &[String], asked: CompletionRequest) -> clap::Command {
    let mut path = above.to_vec();
    path.push(command.get_name().to_owned());
    let words: Vec<&str> = path.iter().skip(1).map(String::as_str).collect();
    // The parser's own options cannot be hidden, only disabled.
    let command =
        if asked.is_option { command } else { command.disable_help_flag(true).disable_version_flag(true) };
    let command = command.mut_args(|arg| {
        let arg = if asked.is_option || arg.is_positional() { arg } else { arg.hide(true) };
        let id = arg.get_id().as_str().to_owned();
        let value =
            arg.get_value_names().and_then(|names| names.first()).map(|name| name.as_str().to_owned());
        let placeholders = value.as_deref().unwrap_or_default().split('|');
        let kinds: Vec<_> = placeholders.filter_map(|it| NameKind::for_argument(&words, &id, it)).collect();
        if kinds.is_empty() {
            return arg;
        }
        arg.add(ArgValueCompleter::new(move |typed: &OsStr| complete(&kinds, typed, asked.is_bash)))
    });
    command.mut_subcommands(|sub| with_completers(sub, &path, asked))
}

/// Names of these kinds that start with `typed`.
fn complete(kinds: &[NameKind], typed: &OsStr, bash: bool) -> Vec<CompletionCandidate> {
    let Some(typed) = typed.to_str() else { return Vec::new() };
    let begun = if bash { typed.replace('\\', "") } else { typed.to_owned() };
    let known: Vec<_> = kinds.iter().copied().flat_map(known_names).collect();
    let fitting = known.iter().filter_map(|name| name.matching_word(&begun).map(|word| (word, &name.help)));
    let candidate = |(n, (word, help)): (usize, (&str, &String))| {
        // Bash inserts words without quoting them.
        let word = if bash { quote_for_bash(word)? } else { word.to_owned() };
        let help = (!help.is_empty()).then(|| StyledStr::from(help.clone()));
        Some(CompletionCandidate::new(word).help(help).display_order(Some(n)))
    };
    fitting.enumerate().filter_map(candidate).collect()
}

/// Quotes a word for bash; `None` if bash itself would split it (at `:` and `=`) and garble it.
fn quote_for_bash(word: &str) -> Option<String> {
    let plain = |c: char| c.is_alphanumeric() || matches!(c, '-' | '_' | '.' | '/' | '@' | '+' | ',' | '%');
    if word.contains([':', '=', '\'', '"', '\\', '\n']) {
        return None;
    }
    Some(word.chars().fold(String::new(), |mut quoted, c| {
        if !plain(c) {
            quoted.push('\\');
        }
        quoted.push(c);
        quoted
    }))
}

/// Names of this kind, from the server or the cache. The request's thread is abandoned if it takes too long.
fn known_names(kind: NameKind) -> Vec<Name> {
    // Tests choose the limit, since an unoptimised build on a busy machine misses the real one.
    let chosen = env("PD_TEST_COMPLETION_MS").filter(|_| cfg!(debug_assertions));
    let timeout =
        chosen.and_then(|millis| millis.parse().ok()).map_or(RESPONSE_TIMEOUT, Duration::from_millis);
    let (tell, told) = channel();
    std::thread::spawn(move || {
        // The receiver may have timed out.
        let _ = tell.send(names::fetch_names(&session(), kind, timeout));
    });
    let session = session();
    match told.recv_timeout(timeout) {
        Ok(names::Lookup::Names(names)) => {
            cache::store(&session, kind, &names);
            names
        }
        Ok(names::Lookup::Failed) => Vec::new(),
        Ok(names::Lookup::Unavailable) | Err(_) => cache::load(&session, kind),
    }
}

/// Uses the options that are already typed: another context has other names.
fn session() -> Session {
    let words: Vec<OsString> = std::env::args_os().skip_while(|word| word != "--").skip(1).collect();
    let matches = Cli::command().ignore_errors(true).try_get_matches_from(words);
    let global = matches.ok().and_then(|matches| Global::from_arg_matches(&matches).ok());
    Session::new(global.unwrap_or_else(|| Global::for_errors(true)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_are_quoted_for_bash_or_left_out() {
        for (word, expected) in [
            ("12", Some("12")),
            ("disk-db-1", Some("disk-db-1")),
            ("nightly backup", Some("nightly\\ backup")),
            ("ann@example.org", Some("ann@example.org")),
            ("$(reboot)", Some("\\$\\(reboot\\)")),
            ("host=a", None),
            ("it's", None),
        ] {
            assert_eq!(quote_for_bash(word).as_deref(), expected, "{word}");
        }
    }
}
