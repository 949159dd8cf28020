//! CLI errors, each with a message, a hint and an exit code.

mod terms;
mod wording;

use std::io;

use pd_base::config;
use pd_base::encoding::shell_quote;
use pd_client::{contexts, spool};

use super::lookup;
use super::output::{Output, escape};

#[derive(Clone, Copy, PartialEq, Eq, Debug, strum::EnumIter)]
pub enum Exit {
    Ok,
    Failed,
    /// The arguments or the setup are invalid.
    Usage,
    /// There was nothing to do, and `--error-unchanged` was set.
    Unchanged,
    /// The server does not accept the token.
    Auth,
    NotFound,
    /// The server is unreachable or too slow.
    Unreachable,
    /// Some changes succeeded and others failed.
    PartlyDone,
    /// The event is queued on this machine and has not been accepted by the server yet.
    Spooled,
    /// A check found problems.
    ProblemsFound,
    /// Tells the calling mail server to bounce the email.
    EmailRejected,
    /// Tells the calling mail server to retry delivery later.
    EmailDeferred,
    /// The user pressed Ctrl-C.
    Interrupted,
    /// The exit code of the child process that the command ran.
    Child(u8),
}

impl Exit {
    pub fn code(self) -> u8 {
        match self {
            Self::Ok => 0,
            Self::Failed => 1,
            Self::Usage => 2,
            Self::Unchanged => 3,
            Self::Auth => 4,
            Self::NotFound => 5,
            Self::Unreachable => 6,
            Self::PartlyDone => 7,
            Self::Spooled => 8,
            Self::ProblemsFound => 9,
            Self::EmailRejected => 65,
            Self::EmailDeferred => 75,
            Self::Interrupted => 130,
            Self::Child(code) => code,
        }
    }

    /// Returns the name used for this status in JSON errors.
    pub fn name(self) -> &'static str {
        match self {
            Self::Ok => "ok",
            Self::Failed => "failed",
            Self::Usage => "usage",
            Self::Unchanged => "unchanged",
            Self::Auth => "auth",
            Self::NotFound => "not_found",
            Self::Unreachable => "unreachable",
            Self::PartlyDone => "partly_done",
            Self::Spooled => "spooled",
            Self::ProblemsFound => "found",
            Self::EmailRejected => "mail_refused",
            Self::EmailDeferred => "mail_deferred",
            Self::Interrupted => "interrupted",
            Self::Child(_) => "command",
        }
    }
}

pub const TOKEN_HINT: &str =
    "run `pd login URL`, set PD_TOKEN, or add a token with `pd context add NAME --url URL --token-file FILE`";

const ROUTING_KEY_HINT: &str = "run `pd integration list SERVICE` to find the current key, then update \
     --routing-key, PD_ROUTING_KEY or the context's `routing_key`";

/// An error detected by the CLI itself.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub struct CliError {
    message: String,
    hint: Option<String>,
    exit: Exit,
}

impl CliError {
    /// Creates an error for invalid input or an invalid setup.
    pub fn usage(message: impl Into<String>, hint: impl Into<String>) -> Self {
        Self { message: message.into(), hint: Some(hint.into()), exit: Exit::Usage }
    }

    pub fn not_found(message: impl Into<String>, hint: impl Into<String>) -> Self {
        Self { message: message.into(), hint: Some(hint.into()), exit: Exit::NotFound }
    }

    /// Creates an error for a rejected credential other than the API token.
    pub fn auth(message: impl Into<String>, hint: impl Into<String>) -> Self {
        Self { message: message.into(), hint: Some(hint.into()), exit: Exit::Auth }
    }

    /// Creates an error for an unmet precondition, where the user must do something else first.
    pub fn rejected(message: impl Into<String>, hint: impl Into<String>) -> Self {
        Self { message: message.into(), hint: Some(hint.into()), exit: Exit::Failed }
    }

    pub fn failed(message: impl Into<String>) -> Self {
        Self { message: message.into(), hint: None, exit: Exit::Failed }
    }

    /// Creates an error for a command that timed out while waiting.
    pub(super) fn timed_out(message: impl Into<String>) -> Self {
        Self { message: message.into(), hint: None, exit: Exit::Unreachable }
    }

    /// Prints the error and returns its exit status.
    pub fn print(&self, out: &mut Output) -> Exit {
        out.error(self.exit.name(), self.exit.code(), &self.message, self.hint.as_deref());
        self.exit
    }

    /// Returns the message and the hint as one string, for tests.
    pub fn full_text(&self) -> String {
        let hint = self.hint.as_ref().map(|hint| format!(": {hint}"));
        format!("{}{}", self.message, hint.unwrap_or_default())
    }

    /// Creates an error for an unreachable server.
    pub(super) fn unreachable(message: impl Into<String>) -> Self {
        let hint = "run `pd spool flush` for details";
        Self { message: message.into(), hint: Some(hint.to_owned()), exit: Exit::Unreachable }
    }
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ErrorReport {
    pub(super) exit: Exit,
    /// What went wrong, with one line per problem.
    pub(super) message: String,
    /// How to fix the problem.
    pub hint: Option<String>,
}

impl ErrorReport {
    /// Rewords a rejection from the server in the terms of the command that was run. Text output also gets local
    /// times, while machine-readable output keeps UTC timestamps.
    pub(super) fn reword(self, command_path: &[String], is_text: bool) -> Self {
        match terms::of_command(command_path) {
            Some(terms) if self.exit == Exit::Failed => {
                let message = wording::reword(&self.message, terms);
                let message = if is_text { wording::with_local_times(&message) } else { message };
                Self { message, ..self }
            }
            _ => self,
        }
    }
}

/// A function that returns the exit code and hint for an error type that is defined outside this crate and its
/// dependencies.
pub type Classifier = fn(&anyhow::Error) -> Option<(Exit, Option<String>)>;

/// Builds the report for `error`. Returns `None` for a broken pipe, which is not worth reporting.
pub fn report(error: &anyhow::Error) -> Option<ErrorReport> {
    report_with(error, |_| None)
}

pub(crate) fn report_with(error: &anyhow::Error, fallback: Classifier) -> Option<ErrorReport> {
    if error.chain().filter_map(|cause| cause.downcast_ref::<io::Error>()).any(is_broken_pipe) {
        return None;
    }
    let (exit, hint) = classify(error, fallback);
    Some(ErrorReport { exit, message: pd_base::error_text::hide_passwords(&format!("{error:#}")), hint })
}

fn classify(error: &anyhow::Error, fallback: Classifier) -> (Exit, Option<String>) {
    if let Some(error) = error.downcast_ref::<CliError>() {
        return (error.exit, error.hint.clone());
    }
    if let Some(error) = error.downcast_ref::<pd_client::Error>() {
        return client_error(error);
    }
    if let Some(error) = error.downcast_ref::<contexts::Error>() {
        return contexts_error(error);
    }
    if let Some(error) = error.downcast_ref::<spool::Error>() {
        return (Exit::Failed, spool_hint(error).map(str::to_owned));
    }
    if error.is::<config::Error>() {
        // No hint is needed, because a configuration error's message already explains the fix.
        return (Exit::Usage, None);
    }
    fallback(error).unwrap_or((Exit::Failed, None))
}

fn client_error(error: &pd_client::Error) -> (Exit, Option<String>) {
    use pd_client::Error;
    match error {
        Error::Unreachable { .. } => (
            Exit::Unreachable,
            Some(
                "check that `pd serve` is running; `pd context show` shows which server you are using"
                    .to_owned(),
            ),
        ),
        Error::Untrusted { remedy, .. } => (Exit::Unreachable, Some(remedy.clone())),
        Error::Unavailable { status: 429, .. } => (
            Exit::Unreachable,
            Some("the server is busy or a rate limit was reached; try again later".to_owned()),
        ),
        Error::Unavailable { .. } => {
            (Exit::Unreachable, Some("run `pd doctor` or check the server log".to_owned()))
        }
        Error::EventsPending => {
            (Exit::Unreachable, Some("try again in a moment; see `pd status`".to_owned()))
        }
        Error::Auth { is_denied: true, .. } => (Exit::Auth, None),
        Error::NoToken => (Exit::Auth, Some("fix the context's token, or set PD_TOKEN".to_owned())),
        Error::Auth { .. } => (Exit::Auth, Some(TOKEN_HINT.to_owned())),
        Error::NotFound { path, is_unknown_path, .. } => {
            (Exit::NotFound, lookup::list_hint(path, *is_unknown_path))
        }
        Error::NoIntegration { service } => {
            let service = escape(&shell_quote(service));
            (Exit::NotFound, Some(format!("add one with `pd integration add {service} events`")))
        }
        Error::SharedDedupKey { .. } => {
            (Exit::Usage, Some("use the incident number; in a script, use `pd resolve --event`".to_owned()))
        }
        Error::Ambiguous { .. } => (Exit::Usage, Some("use one of these IDs".to_owned())),
        Error::PdOnly { .. } => (
            Exit::Failed,
            Some("see `pd help pagerduty` for the commands that work with PagerDuty".to_owned()),
        ),
        Error::Rejected { code, message, .. } if requires_from(*code, message) => (
            Exit::Failed,
            Some("set PD_FROM, or `from` in the context, to a user's email address".to_owned()),
        ),
        Error::Rejected { .. } if error.is_unknown_routing_key() => {
            (Exit::Failed, Some(ROUTING_KEY_HINT.to_owned()))
        }
        Error::Rejected { .. } => (Exit::Failed, None),
        Error::InvalidResponse { .. } => {
            (Exit::Failed, Some("check that the URL points to a pd server; see `pd context show`".to_owned()))
        }
        Error::Setup(_) => (Exit::Failed, Some("install root certificates, or set SSL_CERT_FILE".to_owned())),
    }
}

/// Whether the request failed for lack of a valid `From` header, which identifies the acting user.
fn requires_from(code: Option<u64>, message: &str) -> bool {
    // An unknown user has a dedicated error code, but a missing header may be reported as generic invalid input.
    code == Some(pd_wire::rest::error::NO_REQUESTER.into()) || message.contains("From header")
}

fn contexts_error(error: &contexts::Error) -> (Exit, Option<String>) {
    use contexts::Error;
    match error {
        Error::Invalid(_) => {
            (Exit::Usage, Some("fix the file, or set PD_CONFIG to a different one".to_owned()))
        }
        Error::Unwritable { .. } => (Exit::Failed, None),
        Error::Unknown { name, known } => {
            let near = config::nearest(name, known.iter().map(String::as_str));
            let suggestion = near.map(|name| format!("did you mean `{name}`? "));
            (
                Exit::Usage,
                Some(format!("{}run `pd context list` to list contexts", suggestion.unwrap_or_default())),
            )
        }
        Error::Exists(name) => {
            (Exit::Usage, Some(format!("use `pd context add {name} --force` to overwrite it")))
        }
        Error::NoToken { .. } => {
            (Exit::Auth, Some("nothing was sent; fix the context's token, or set PD_TOKEN".to_owned()))
        }
    }
}

fn spool_hint(error: &spool::Error) -> Option<&'static str> {
    match error {
        spool::Error::Disk { .. } => None,
        spool::Error::Full => {
            Some("run `pd spool flush` to send the queued events, or `pd spool drop` to delete them")
        }
        spool::Error::Busy => Some("try again in a moment"),
    }
}

fn is_broken_pipe(error: &io::Error) -> bool {
    error.kind() == io::ErrorKind::BrokenPipe
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn each_error_maps_to_an_exit_code_and_hint() {
        let check = |error: anyhow::Error, code: u8, hint: &str| {
            let report = report(&error).unwrap();
            assert_eq!(report.exit.code(), code, "{error:#}");
            assert!(report.hint.unwrap_or_default().contains(hint), "{error:#}");
        };
        let url = || "http://a".to_owned();
        let unavailable = |status| pd_client::Error::Unavailable {
            url: url(),
            status,
            message: String::new(),
            retry_after: None,
        };
        check(CliError::usage("no", "do this").into(), 2, "do this");
        check(CliError::unreachable("no").into(), 6, "pd spool flush");
        check(anyhow::anyhow!("no"), 1, "");
        check(pd_client::Error::Unreachable { url: url(), reason: "r".into() }.into(), 6, "pd serve");
        check(unavailable(503).into(), 6, "pd doctor");
        check(unavailable(429).into(), 6, "busy");
        check(pd_client::Error::Auth { message: "m".into(), is_denied: false }.into(), 4, "PD_TOKEN");
        let not_found = |path: &str| pd_client::Error::NotFound {
            message: "m".into(),
            path: path.into(),
            is_unknown_path: false,
        };
        check(not_found("/incidents/12").into(), 5, "pd list --all");
        check(not_found("/schedules/P1A2B3C/overrides/Q1").into(), 5, "pd override list");
        let ambiguous = pd_client::Error::Ambiguous { name: "Q1A2".into(), candidates: vec!["Q1A2B".into()] };
        check(ambiguous.into(), 2, "one of these IDs");
        check(pd_client::Error::PdOnly { path: "/undo".into() }.into(), 1, "pd help pagerduty");
        check(
            pd_client::Error::Rejected { status: 400, code: None, message: "m".into(), errors: Vec::new() }
                .into(),
            1,
            "",
        );
        let unknown = contexts::Error::Unknown { name: "prd".into(), known: vec!["prod".into()] };
        check(unknown.into(), 2, "did you mean `prod`?");
        check(contexts::Error::Exists("a".into()).into(), 2, "--force");
        check(spool::Error::Full.into(), 1, "pd spool flush");
        check(config::Error::Invalid(Vec::new()).into(), 2, "");
    }

    #[test]
    fn broken_pipe_is_not_reported() {
        let broken = io::Error::from(io::ErrorKind::BrokenPipe);
        assert_eq!(report(&anyhow::Error::from(broken).context("cannot write")), None);
        assert!(report(&io::Error::from(io::ErrorKind::PermissionDenied).into()).is_some());
    }
}
