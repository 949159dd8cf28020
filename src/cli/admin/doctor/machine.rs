//! The local checks of `pd doctor`: contexts, spool, time zone, terminal and shell completions.

use std::io::IsTerminal as _;
use std::path::{Path, PathBuf};

use jiff::tz::TimeZone;
use pd_base::text::count_of;
use pd_client::contexts::{Contexts, TokenSource};
use pd_client::token::readable_by_others;
use pd_commands::client::spool::retry;
use pd_commands::session::{Session, env};
use pd_server::offline;

use super::Finding;
use crate::admin::serve::InstallationArgs;

/// Runs all checks that do not need a server.
pub(super) fn check_all(session: &Session) -> Vec<Finding> {
    let mut findings = contexts(session);
    findings.push(spool(session));
    findings.extend(stopped_buffer(session));
    findings.push(zones());
    findings.push(terminal());
    findings.extend(completions());
    findings
}

/// Checks the outage buffer in the default data directory. The buffer is read directly, because a stopped server
/// cannot report on it.
fn stopped_buffer(session: &Session) -> Option<Finding> {
    let data = InstallationArgs::default().data(session).ok()?;
    let events = offline::buffered_events(&data).ok().filter(|events| *events > 0)?;
    let problem = format!("events waiting in the outage buffer in {}: {events}", data.display());
    Some(Finding::warn(
        "buffer",
        problem,
        "run the server with this data directory until it has replayed them",
    ))
}

fn contexts(session: &Session) -> Vec<Finding> {
    let path = match session.contexts_file() {
        Ok(path) => path,
        Err(error) => {
            return vec![Finding::fail(
                "config",
                error.to_string(),
                "set HOME, or set PD_CONFIG to a file path",
            )];
        }
    };
    let shown = path.display();
    let contexts = match Contexts::load(&path) {
        Ok(contexts) => contexts,
        Err(error) => {
            return vec![Finding::fail(
                "config",
                error.to_string(),
                "fix the file, or set PD_CONFIG to a different one",
            )];
        }
    };
    let mut findings = Vec::new();
    let count = contexts.all().count();
    findings.push(if contexts.is_exposed() {
        Finding::warn(
            "config",
            format!("{shown} contains tokens and is readable by other users"),
            format!("chmod 600 {shown}"),
        )
    } else if path.exists() {
        Finding::ok("config", format!("{shown}, {}", count_of(count, "context")))
    } else {
        Finding::ok("config", format!("{shown} does not exist yet"))
    });
    findings.extend(context_in_use(session, &contexts));
    for context in contexts.all() {
        if let Some(path) = context.token.as_ref().and_then(TokenSource::exposed) {
            let path = path.display();
            let message =
                format!("{path} (the token for context {}) is readable by other users", context.name);
            findings.push(Finding::warn("token file", message, format!("chmod 600 {path}")));
        }
    }
    if let Some(path) = session.global.token_file.as_deref().filter(|path| readable_by_others(path)) {
        let path = path.display();
        findings.push(Finding::warn(
            "token file",
            format!("{path} is readable by other users"),
            format!("chmod 600 {path}"),
        ));
    }
    findings
}

/// Reports which server is in use and how it was selected.
fn context_in_use(session: &Session, contexts: &Contexts) -> Option<Finding> {
    let (requested, from) =
        match session.explicit_target().and_then(|target| Ok((target.0, session.target_origin()?))) {
            Ok(requested) => requested,
            Err(error) => return Some(Finding::fail("context", error.to_string(), "fix or unset PD_URL")),
        };
    let from = match from {
        "--url" | "PD_URL" => {
            return Some(Finding::ok("context", format!("none; using the URL from {from}")));
        }
        "config" => "current context".to_owned(),
        _ => format!("selected by {from}"),
    };
    let Some(name) = requested.as_deref().or(contexts.current()) else {
        let fix = "start one with `pd serve`, or connect to one with `pd context add NAME --url URL --token-file \
             FILE`";
        return Some(Finding::fail("context", "no server is configured", fix));
    };
    Some(match contexts.get(name) {
        Ok(context) => {
            let token = match &context.token {
                Some(TokenSource::Inline(_)) => "token in the config file",
                Some(TokenSource::File(_)) => "token in a separate file",
                Some(TokenSource::Command(_)) => "token from a command",
                None => "no token",
            };
            Finding::ok("context", format!("{name} ({from}), {token}"))
        }
        Err(error) => Finding::fail("context", error.to_string(), "run `pd context list` to list contexts"),
    })
}

fn spool(session: &Session) -> Finding {
    let listed = session.spool().and_then(|spool| Ok((spool.list()?, spool.rejected()?)));
    let (waiting, rejected) = match listed {
        Ok((waiting, rejected)) => (waiting.len(), rejected.len()),
        Err(error) => {
            return Finding::fail("spool", format!("{error:#}"), "check the directory's permissions");
        }
    };
    match (waiting, rejected) {
        (0, 0) => Finding::ok("spool", "no events are queued on this machine"),
        (0, rejected) => {
            let message = format!("the server rejected {}", count_of(rejected, "event"));
            Finding::warn(
                "spool",
                message,
                "run `pd spool list` for details, `pd spool flush` to retry, or `pd spool drop --rejected` to delete them",
            )
        }
        (waiting, _) => {
            let (verb, them) = if waiting == 1 { ("is queued", "it") } else { ("are queued", "them") };
            let flush = format!("run `pd spool flush` to send {them} now");
            let message = format!("{} {verb} on this machine", count_of(waiting, "event"));
            match session.spool().ok().and_then(|spool| retry::describe_progress(session, &spool)) {
                Some(progress) => Finding::warn("spool", format!("{message}; {progress}"), &flush),
                None => {
                    Finding::warn("spool", message, format!("{flush}, or `pd spool retry` to keep retrying"))
                }
            }
        }
    }
}

/// Checks that the local time zone can be determined. The rules for all zones are built in, so only the zone's name
/// is needed.
fn zones() -> Finding {
    match TimeZone::try_system() {
        Ok(zone) => {
            let name = zone.iana_name().unwrap_or("a custom time zone").to_owned();
            Finding::ok("time zone", format!("this machine uses {name}"))
        }
        Err(error) => {
            let fix = "set TZ (such as TZ=Europe/Berlin) or /etc/localtime; until then, times are in UTC";
            Finding::warn("time zone", format!("cannot determine this machine's time zone: {error}"), fix)
        }
    }
}

fn terminal() -> Finding {
    let term = env("TERM").unwrap_or_else(|| "unknown".to_owned());
    if !std::io::stdout().is_terminal() {
        return Finding::ok("terminal", "standard output is not a terminal");
    }
    let (width, height) = crossterm::terminal::size().unwrap_or((0, 0));
    let color = if env("NO_COLOR").is_some() || env("PD_NO_COLOR").is_some() {
        "color disabled"
    } else if env("COLORTERM").is_some_and(|value| value == "truecolor" || value == "24bit") {
        "24-bit color"
    } else {
        "limited color"
    };
    let message = format!(
        "{term}, {width}x{height}, {color}{}",
        if env("TMUX").is_some() { ", inside tmux" } else { "" }
    );
    if term == "dumb" {
        let fix = "set TERM to your terminal type to enable formatted lists and the incident picker";
        return Finding::warn("terminal", message, fix);
    }
    if !is_utf8() {
        let fix = "set LC_ALL or LANG to a UTF-8 locale, such as C.UTF-8";
        return Finding::warn("terminal", format!("{message}; the locale is not UTF-8"), fix);
    }
    Finding::ok("terminal", message)
}

/// Whether the locale is UTF-8. As in the C library, the first variable that is set wins.
fn is_utf8() -> bool {
    let locale = env("LC_ALL").or_else(|| env("LC_CTYPE")).or_else(|| env("LANG")).unwrap_or_default();
    let locale = locale.to_lowercase();
    locale.contains("utf-8") || locale.contains("utf8")
}

/// Checks whether completions are installed for the user's shell. Returns `None` if the shell is not supported.
fn completions() -> Option<Finding> {
    let shell = env("SHELL")?;
    let shell = Path::new(&shell).file_name()?.to_str()?.to_owned();
    let home = PathBuf::from(env("HOME")?);
    let (rc, files): (&str, &[&str]) = match shell.as_str() {
        "bash" => (
            ".bashrc",
            &[".local/share/bash-completion/completions/pd", "/usr/share/bash-completion/completions/pd"],
        ),
        "zsh" => (
            ".zshrc",
            &[
                "/usr/share/zsh/site-functions/_pd",
                "/usr/local/share/zsh/site-functions/_pd",
                "/usr/share/zsh/vendor-completions/_pd",
            ],
        ),
        "fish" => (
            ".config/fish/config.fish",
            &[".config/fish/completions/pd.fish", "/usr/share/fish/vendor_completions.d/pd.fish"],
        ),
        _ => return None,
    };
    let rc_contents = std::fs::read_to_string(home.join(rc)).unwrap_or_default();
    let is_in_rc =
        rc_contents.contains(&format!("COMPLETE={shell} pd")) || rc_contents.contains("pd completions");
    // `join` leaves absolute paths unchanged.
    Some(if is_in_rc || files.iter().any(|file| home.join(file).exists()) {
        Finding::ok("completions", format!("installed for {shell}"))
    } else {
        let target =
            if shell == "fish" { "~/.config/fish/completions/pd.fish".to_owned() } else { format!("~/{rc}") };
        let mut fix = format!("pd completions {shell} >> {target}");
        // The line that is added fails in zsh unless the completion system has been initialized.
        if shell == "zsh" && !rc_contents.contains("compinit") {
            fix = format!("echo 'autoload -Uz compinit && compinit' >> {target}; {fix}");
        }
        Finding::warn("completions", format!("not installed for {shell}"), fix)
    })
}
