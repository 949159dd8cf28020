//! The environment that a command runs in: global options, output, clock and API clients.

mod spooling;
mod warnings;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use futures_util::future::LocalBoxFuture;
use pd_base::clock::{SharedClock, SystemClock};
use pd_base::config::BaseDirs;
use pd_base::encoding;
use pd_base::ids::{SharedIds, SystemIds};
use pd_base::time::Timestamp;
use pd_client::contexts::{self, Context, Contexts, Prompting, TokenSource};
use pd_client::token::readable_by_others;
use pd_client::{Client, Secret, ServerKind, Target, Timeouts, Typed};
use pd_wire::rest::incident::Incident;
use rustix::fs::Mode;
use url::Url;

use super::error::{Classifier, CliError, Exit, report_with};
use super::global::Global;
use super::object::describe_row;
use super::output::{Column, Item, Output, escape};

/// How long to retry an unreachable server.
const RETRY: Duration = Duration::from_secs(2);
/// How long to retry sending an event. Events get more time than other requests, because there is usually nobody
/// around to resend them by hand.
const EVENT_RETRY: Duration = Duration::from_secs(5);

/// The state of a single command invocation.
#[derive(Debug)]
pub struct Session {
    pub global: Global,
    pub out: Output,
    clock: SharedClock,
    pub(super) started_at: Timestamp,
    ids: SharedIds,
    warnings: Arc<pd_client::ResponseWarnings>,
    /// Whether requests were made without a token.
    is_signed_out: bool,
    /// Whether the context has a token, but the command has continued without it.
    pub(super) has_unreadable_token: bool,
    /// Whether the command was given `--no-background`.
    pub(super) forbids_background_sender: bool,
    classifier: Classifier,
}

impl Session {
    pub fn new(global: Global) -> Self {
        let out = Output::new(global.output_options());
        let clock: SharedClock = Arc::new(SystemClock::new());
        Self {
            global,
            out,
            started_at: clock.now(),
            clock,
            ids: Arc::new(SystemIds),
            warnings: Arc::default(),
            is_signed_out: false,
            has_unreadable_token: false,
            forbids_background_sender: false,
            classifier: |_| None,
        }
    }

    pub fn with_classifier(self, classifier: Classifier) -> Self {
        Self { classifier, ..self }
    }

    /// Runs an async command until it finishes or the user presses Ctrl-C.
    pub fn run_interruptible(
        &mut self,
        work: impl AsyncFnOnce(&mut Self) -> anyhow::Result<Exit>,
    ) -> anyhow::Result<Exit> {
        block_on(Box::pin(until_ctrl_c(Box::pin(work(self)))))
    }

    /// Calls `run` with `args`, and cancels it if the user presses Ctrl-C.
    pub fn run_command<A>(
        &mut self,
        run: impl AsyncFnOnce(&mut Self, A) -> anyhow::Result<Exit>,
        args: A,
    ) -> anyhow::Result<Exit> {
        self.run_interruptible(async |session| run(session, args).await)
    }

    /// Makes new files accessible only to the current user. Use this for commands that create stores, keys or files
    /// with contact details.
    pub fn with_private_files(&mut self) -> &mut Self {
        // Set the umask instead of each file's mode, because the umask also covers the files that SQLite creates.
        rustix::process::umask(Mode::RWXG | Mode::RWXO);
        self
    }

    /// Runs an async command that handles Ctrl-C itself.
    pub fn run_async(
        &mut self,
        work: impl AsyncFnOnce(&mut Self) -> anyhow::Result<Exit>,
    ) -> anyhow::Result<Exit> {
        block_on(Box::pin(work(self)))
    }

    /// Prints the error and returns its exit code.
    pub fn report_error(&mut self, error: &anyhow::Error) -> Exit {
        if self.is_signed_out && matches!(error.downcast_ref(), Some(pd_client::Error::Auth { .. })) {
            let has_explicit_url = self.explicit_target().is_ok_and(|(_, urls)| !urls.is_empty());
            let hint = if has_explicit_url {
                "--url and PD_URL do not use a saved login: set PD_TOKEN, or run `pd login URL` and omit them"
            } else {
                "run `pd login`, or set PD_TOKEN"
            };
            return CliError::auth("you are not signed in", hint).print(&mut self.out);
        }
        let Some(report) = report_with(error, self.classifier) else { return Exit::Ok };
        let mut report = report.reword(&self.global.command_path, self.out.is_text());
        if let Some(fix) = error.downcast_ref().and_then(|error| self.replaced_context_hint(error)) {
            report.hint = Some(report.hint.map_or(fix.clone(), |hint| format!("{hint}; {fix}")));
        }
        self.out.error(report.exit.name(), report.exit.code(), &report.message, report.hint.as_deref());
        report.exit
    }

    /// Suggests the contexts that a server's first start has replaced, if `error` rejects the current credentials.
    pub fn replaced_context_hint(&self, error: &pd_client::Error) -> Option<String> {
        let is_bad_token = matches!(error, pd_client::Error::Auth { is_denied: false, .. });
        let uses_context = self.explicit_target().ok()?.1.is_empty();
        if !uses_context || !(is_bad_token || error.is_unknown_routing_key()) {
            return None;
        }
        let contexts = Contexts::load(&self.contexts_file().ok()?).ok()?;
        let copies = contexts.copies_beside(self.selected_context(&contexts).ok()?);
        let commands: Vec<_> = copies.iter().map(|name| format!("`pd context use {name}`")).collect();
        (!commands.is_empty())
            .then(|| format!("if this server was once started on other data, try {}", commands.join(" or ")))
    }

    /// Prints a list. If the list is empty, text output shows a message instead.
    pub(super) fn list<T>(
        &mut self,
        kind: &str,
        items: &[impl Item<T>],
        columns: &[Column<T>],
        empty_message: &str,
    ) -> anyhow::Result<Exit> {
        let now = self.now();
        self.out.list(kind, items, columns, now)?;
        if items.is_empty() && self.out.is_text() {
            self.out.note(empty_message);
        }
        Ok(Exit::Ok)
    }

    /// Prints a single list item. Text output has one line per column.
    pub(super) fn show_row<T>(
        &mut self,
        kind: &str,
        item: &impl Item<T>,
        columns: &[Column<T>],
    ) -> anyhow::Result<Exit> {
        let now = self.now();
        self.out.object(kind, item, |format| describe_row(item.fields(), columns, format), now)?;
        Ok(Exit::Ok)
    }

    pub fn clock(&self) -> &SharedClock {
        &self.clock
    }

    pub fn now(&self) -> Timestamp {
        self.clock.now()
    }

    pub(super) fn ids(&self) -> &SharedIds {
        &self.ids
    }

    /// Generates an idempotency key or event ID of 32 hexadecimal digits.
    pub fn fresh_key(&self) -> String {
        self.ids.uuid(self.clock.now()).simple().to_string()
    }

    pub fn directories(&self) -> anyhow::Result<BaseDirs> {
        BaseDirs::from_env(env).ok_or_else(|| {
            CliError::usage("cannot determine the home directory", "set HOME to an absolute path").into()
        })
    }

    pub fn contexts_file(&self) -> anyhow::Result<PathBuf> {
        match env("PD_CONFIG") {
            Some(path) => Ok(PathBuf::from(path)),
            None => Ok(self.directories()?.config.join("config.toml")),
        }
    }

    /// Loads the user's contexts, and warns if other users can read the tokens in the file.
    pub fn contexts(&mut self) -> anyhow::Result<Contexts> {
        let contexts = Contexts::load(&self.contexts_file()?)?;
        if contexts.is_exposed() {
            let path = contexts.path().display();
            self.out.warn(&format!(
                "{path} contains tokens and is readable by other users; run `chmod 600 {path}`"
            ));
        }
        Ok(contexts)
    }

    /// Resolves the server from the options, the environment or the contexts, in that order. Warns if other users
    /// can read a token.
    pub fn target(&mut self) -> anyhow::Result<Target> {
        self.warn_of_exposed_tokens()?;
        self.target_for(Prompting::Allowed)
    }

    fn warn_of_exposed_tokens(&mut self) -> anyhow::Result<()> {
        if let Some(path) = self.global.token_file.clone().filter(|path| readable_by_others(path)) {
            self.warn_exposed(&path);
        }
        if self.explicit_target()?.1.is_empty() {
            let contexts = self.contexts()?;
            if let Some(path) =
                self.selected_context(&contexts)?.token.as_ref().and_then(TokenSource::exposed)
            {
                self.warn_exposed(path);
            }
        }
        Ok(())
    }

    fn warn_exposed(&mut self, path: &Path) {
        let path = path.display();
        self.out.warn(&format!("token file {path} is readable by other users; run `chmod 600 {path}`"));
    }

    /// Returns the context selected by an option or the environment, falling back to the current context.
    fn selected_context<'a>(&self, contexts: &'a Contexts) -> anyhow::Result<&'a Context> {
        let (context, _) = self.explicit_target()?;
        let name = context.as_deref().or(contexts.current()).ok_or_else(|| {
            CliError::usage(
                "no server is configured",
                if Path::new(self::SYSTEM_CONFIG).exists() {
                    "run `sudo pd setup` to use the server on this machine, or `pd login URL` to sign in to one"
                } else {
                    "run `pd login URL` to sign in to a server, or `pd serve` to start one"
                },
            )
        })?;
        Ok(contexts.get(name)?)
    }

    /// Like [`Self::target`], but prints no warnings.
    pub fn target_for(&self, prompting: Prompting) -> anyhow::Result<Target> {
        self.resolve_target(Some(prompting))
    }

    /// Resolves the server. The context's token is read only if `prompting` is given.
    fn resolve_target(&self, prompting: Option<Prompting>) -> anyhow::Result<Target> {
        let (_, urls) = self.explicit_target()?;
        let mut target = if urls.is_empty() {
            let contexts = Contexts::load(&self.contexts_file()?)?;
            let context = self.selected_context(&contexts)?;
            // Skip the context's token command if another token overrides it.
            match prompting {
                Some(prompting) if self.token()?.is_none() => context.resolve_for(prompting)?,
                _ => Context { token: None, ..context.clone() }.resolve()?,
            }
        } else {
            // Do not use a context's token here, because it must never be sent to a different server.
            Target { context: None, urls, token: None, routing_key: None, from: None, server: None }
        };
        if let Some(token) = self.token()? {
            target.token = Some(token);
        }
        if let Some(key) = env("PD_ROUTING_KEY") {
            target.routing_key = Some(Secret::new(&key));
        }
        if let Some(from) = self.global.from.clone().or_else(|| env("PD_FROM")) {
            let from = contexts::from(&from);
            target.from =
                Some(from.map_err(|hint| CliError::usage("invalid email address in PD_FROM", hint))?);
        }
        if let Some(server) = env("PD_SERVER") {
            let server = ServerKind::parse(&server);
            target.server =
                Some(server.map_err(|hint| CliError::usage("invalid server type in PD_SERVER", hint))?);
        }
        Ok(target)
    }

    /// Whether a server is configured, even if the configuration is invalid.
    pub fn has_target(&self) -> bool {
        let Ok((context, urls)) = self.explicit_target() else { return true };
        if context.is_some() || !urls.is_empty() {
            return true;
        }
        let contexts = self.contexts_file().and_then(|path| Ok(Contexts::load(&path)?));
        contexts.map_or(true, |contexts| contexts.current().is_some())
    }

    /// Returns the context or URLs given as options, falling back to the environment.
    pub fn explicit_target(&self) -> anyhow::Result<(Option<String>, Vec<Url>)> {
        let by_option = (self.global.context.clone(), self.global.url.clone());
        if by_option.0.is_some() || !by_option.1.is_empty() {
            return Ok(by_option);
        }
        let urls = env("PD_URL").unwrap_or_default();
        let urls: Result<Vec<_>, _> =
            urls.split(',').filter(|url| !url.is_empty()).map(contexts::url).collect();
        let urls = urls.map_err(|hint| CliError::usage("invalid URL in PD_URL", hint))?;
        let context = env("PD_CONTEXT").filter(|_| urls.is_empty());
        Ok((context, urls))
    }

    /// Returns the name of the option or environment variable that selects the server. Returns `config` if the
    /// server comes from the contexts file.
    pub fn target_origin(&self) -> anyhow::Result<&'static str> {
        let (context, urls) = self.explicit_target()?;
        Ok(match (&self.global.context, context) {
            _ if !self.global.url.is_empty() => "--url",
            _ if !urls.is_empty() => "PD_URL",
            (Some(_), _) => "--context",
            (None, Some(_)) => "PD_CONTEXT",
            (None, None) => "config",
        })
    }

    /// Returns the token given as an option or in the environment.
    pub(super) fn token(&self) -> anyhow::Result<Option<Secret>> {
        if let Some(token) = &self.global.token {
            return Ok(Some(token.clone()));
        }
        let Some(path) = &self.global.token_file else {
            return Ok(env("PD_TOKEN").map(|token| Secret::new(&token)));
        };
        let text = encoding::read_file(path).with_context(|| format!("cannot read {}", path.display()))?;
        Ok(Some(Secret::new(&text)))
    }

    /// Creates an API client. Any spooled events are sent before the client is returned.
    pub async fn client(&mut self) -> anyhow::Result<Client> {
        let target = self.target()?;
        self.client_for(target).await
    }

    /// Like [`Self::client`], for a server whose token has already been read.
    pub(crate) async fn client_for(&mut self, target: Target) -> anyhow::Result<Client> {
        self.is_signed_out = target.token.is_none() && !target.is_pagerduty();
        let client = self.new_client(target, RETRY)?;
        let flushed = self.flush(&client).await;
        let has_unsent_events = !flushed.can_send() || flushed.retried_later > 0;
        if has_unsent_events {
            // Start a background sender for the remaining events. An earlier sender may no longer be running, for
            // example after a reboot.
            crate::client::spool::retry::start(self);
        }
        Ok(client)
    }

    /// Creates a client for sending events. The caller is responsible for flushing the spool.
    pub(super) fn client_for_events(&mut self) -> anyhow::Result<Client> {
        let target = self.target()?;
        self.new_client(target, EVENT_RETRY)
    }

    /// Like [`Self::client_for_events`], for events that need no token. A password manager that waits to be unlocked
    /// must not delay them, so the context's token is read only if earlier, spooled events need it.
    pub(super) fn client_for_routing_key(&mut self) -> anyhow::Result<Client> {
        if self.spool_needs_token() {
            return self.client_with_optional_token();
        }
        self.warn_of_exposed_tokens()?;
        self.new_client(self.resolve_target(None)?, EVENT_RETRY)
    }

    /// Like [`Self::client_for_events`], but a token that cannot be read only causes a warning, so that an alert can
    /// still be sent or spooled.
    pub(super) fn client_with_optional_token(&mut self) -> anyhow::Result<Client> {
        let target = match self.target() {
            Err(error) if matches!(error.downcast_ref(), Some(contexts::Error::NoToken { .. })) => {
                self.has_unreadable_token = true;
                self.out.warn(&format!("{}; continuing without it", escape(&error.to_string())));
                self.resolve_target(None)?
            }
            target => target?,
        };
        self.new_client(target, EVENT_RETRY)
    }

    /// Creates a client for the given server without flushing the spool.
    pub fn client_with(&self, target: Target, timeouts: Timeouts) -> anyhow::Result<Client> {
        Ok(Client::new(target, timeouts, self.clock.clone(), self.ids.clone())?
            .reporting_to(Arc::clone(&self.warnings)))
    }

    fn new_client(&self, target: Target, retry: Duration) -> anyhow::Result<Client> {
        let timeouts = Timeouts { attempt: self.global.timeout, total: self.global.retry.unwrap_or(retry) };
        Ok(self.client_with(target, timeouts)?.with_chosen_retry(self.global.retry))
    }
}

/// Reads an environment variable, treating an empty value as unset.
pub fn env(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

/// Reads standard input as text, up to the size limit of an event.
pub fn read_stdin() -> anyhow::Result<String> {
    use std::io::Read as _;
    const MAX: u64 = 524_288;
    let mut bytes = Vec::new();
    std::io::stdin().take(MAX + 1).read_to_end(&mut bytes).context("cannot read standard input")?;
    if bytes.len() as u64 > MAX {
        anyhow::bail!(CliError::usage("standard input exceeds 512 KiB", "reduce the size of the input"));
    }
    encoding::decode_strict(bytes, None).context("cannot read standard input")
}

/// Finds the incident that an argument names. If the argument is `-`, the name is read from the first line of
/// standard input.
pub(super) async fn find_incident(client: &Client, input: String) -> anyhow::Result<Typed<Incident>> {
    let name = incident_names(vec![input])?.remove(0);
    Ok(client.find_incident(&name).await?)
}

/// Expands incident arguments into names. `-` is replaced by the lines of standard input, and the `incident/`
/// prefix is stripped from each name.
pub(super) fn incident_names(input: Vec<String>) -> anyhow::Result<Vec<String>> {
    let mut names: Vec<String> = Vec::new();
    for name in input {
        let found = if name == "-" { read_stdin()? } else { name.clone() };
        // Split on lines only, because dedup keys may contain spaces.
        for line in found.lines().map(str::trim).filter(|line| !line.is_empty()) {
            let line = line.strip_prefix("incident/").unwrap_or(line).to_owned();
            if !names.contains(&line) {
                names.push(line);
            }
        }
    }
    if names.is_empty() {
        anyhow::bail!(CliError::usage("no incidents specified", "pass incident numbers, IDs or dedup keys"));
    }
    Ok(names)
}

/// A running command. It is boxed so that the runtime code is compiled into the binary once instead of once per
/// command.
type Work<'s> = LocalBoxFuture<'s, anyhow::Result<Exit>>;

fn block_on(work: Work<'_>) -> anyhow::Result<Exit> {
    tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .context("cannot start the async runtime")?
        .block_on(work)
}

async fn until_ctrl_c(work: Work<'_>) -> anyhow::Result<Exit> {
    tokio::select! {
        biased;
        _ = tokio::signal::ctrl_c() => Ok(Exit::Interrupted),
        result = work => result,
    }
}

/// The path of the default configuration file. The file is optional.
pub const SYSTEM_CONFIG: &str = "/etc/pd/pd.toml";
