//! First-start setup: creates a user, a service, an escalation policy, a token and a CLI context.

use std::path::Path;
use std::sync::Arc;

use jiff::tz::TimeZone;
use pd_base::config::Error::Unreadable;
use pd_base::ids::Ids;
use pd_base::zone::Zone;
use pd_client::Secret;
use pd_client::contexts::{self, Context, Contexts, TokenSource};
use pd_domain::access::actor::Actor;
use pd_domain::command::{Bootstrap, CommandResult, NewUser, Operation};
use pd_domain::event::routing_key::RoutingKey;
use pd_domain::id::IdKey;
use pd_domain::state::State;
use pd_domain::user::{CONSOLE_ADDRESS, Role};
use pd_pipeline::ingest::{CommandIntake, SubmitError};
use pd_pipeline::keyring::Keyring;
use tokio::sync::watch;
use url::Url;

/// Why the installation could not be set up.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("cannot save the CLI context")]
    Context(#[from] contexts::Error),
    #[error("cannot create the first user, service and token")]
    Submit(#[from] SubmitError),
    #[error("cannot create the first user, service and token: {0}")]
    Rejected(String),
    #[error(transparent)]
    Key(#[from] pd_pipeline::keyring::Error),
}

/// The result of a first start.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum BootstrapResult {
    /// A CLI context was saved under `name`. Any context that had this name is now named `copy`.
    InContext { name: String, is_current: bool, copy: Option<String> },
    /// No context was saved, because the server's OS user has no writable home directory.
    WithoutContext,
}

impl BootstrapResult {
    /// Returns the message to print to the terminal.
    pub(crate) fn hint(&self) -> String {
        let Self::InContext { name, is_current, copy } = self else {
            return "first start: created a user and a service\nto set up your team, run `sudo pd setup` on this \
                 machine; to create only a token, run `pd admin token`"
                .to_owned();
        };
        let mut summary =
            format!("first start: created a user, a service and a token, and saved them as context `{name}`");
        if !*is_current {
            summary += "; the current context is unchanged";
        }
        if let Some(copy) = copy {
            summary += &format!(
                "\nthe previous `{name}` is now `{copy}`; if you expected existing data, check --config and --data"
            );
        }
        if *is_current {
            return format!("{summary}\ntry it in another terminal: pd trigger \"hello\"");
        }
        format!(
            "{summary}\ntry it in another terminal: pd trigger \"hello\" --context {name}; switch to it with \
             `pd context use {name}`"
        )
    }
}

/// Creates everything that a new installation needs. The CLI context is saved first, so that an interruption cannot
/// leave the installation with a token that was never saved.
pub(crate) async fn create_installation(
    (commands, incidents): (&CommandIntake, &watch::Receiver<Arc<State>>),
    keyring: &Keyring,
    ids: &dyn Ids,
    contexts: Option<&Path>,
    url: &Url,
) -> Result<BootstrapResult, Error> {
    let token = pd_api::configuration::tokens::random_token(ids);
    let routing_key = RoutingKey::from_random(ids.key());
    let written = match contexts.map(|file| WrittenContext::write(file, url, &token, routing_key)) {
        None => None,
        Some(Ok(written)) => Some(written),
        Some(Err(
            error @ (contexts::Error::Unwritable { .. } | contexts::Error::Invalid(Unreadable { .. })),
        )) => {
            tracing::info!(%error, "skipped saving a CLI context");
            None
        }
        Some(Err(error)) => return Err(error.into()),
    };
    let token_sha256: Arc<str> = pd_api::sha256_hex(&token).into();

    let user =
        std::env::var("USER").ok().filter(|user| !user.trim().is_empty()).unwrap_or("admin".to_owned());
    let user_key = keyring.new_user_key(ids);
    // Some lists are ordered by ID, so the tests of the manual's output need the same IDs in every run.
    let has_fixed_ids = cfg!(debug_assertions) && std::env::var_os("PD_TEST_FIXED_IDS").is_some();
    let bootstrap = Bootstrap {
        id_key: IdKey::new(if has_fixed_ids { [1, 2] } else { [ids.random(), ids.random()] }),
        console: keyring.seal(&user_key, CONSOLE_ADDRESS, ids)?,
        user: NewUser {
            email: keyring.seal(&user_key, &format!("{user}@localhost"), ids)?,
            key: user_key,
            name: user.as_str().into(),
            role: Role::Owner,
            time_zone: local_time_zone().into(),
            job_title: None,
            description: None,
            color: None,
        },
        routing_key,
        token_sha256: Arc::clone(&token_sha256),
    };
    let result = commands.submit(Actor::SERVER, None, Operation::Bootstrap(Box::new(bootstrap))).await?;
    match (result, written) {
        (CommandResult::Done(_), Some(WrittenContext { name, copy, after, .. })) => {
            let is_current = after.current() == Some(name.as_str());
            Ok(BootstrapResult::InContext { name, is_current, copy })
        }
        (CommandResult::Done(_), None) => {
            // The token was not saved anywhere, so nobody can use it. Revoke it, so that it is not counted as a
            // working administrator credential.
            let unsaved_token = incidents
                .borrow()
                .tokens
                .values()
                .find(|token| token.sha256 == token_sha256)
                .map(|token| token.id);
            if let Some(id) = unsaved_token {
                commands.submit(Actor::SERVER, None, Operation::RevokeToken { id }).await?;
            }
            Ok(BootstrapResult::WithoutContext)
        }
        (CommandResult::Rejected(rejection), written) => {
            if let Some(written) = written {
                restore_context(written)?;
            }
            Err(Error::Rejected(rejection.to_string()))
        }
    }
}

struct WrittenContext {
    name: String,
    /// The name of the copy of the context that was overwritten.
    copy: Option<String>,
    before: Contexts,
    after: Contexts,
}

impl WrittenContext {
    fn write(file: &Path, url: &Url, token: &str, routing_key: RoutingKey) -> Result<Self, contexts::Error> {
        let before = Contexts::load(file)?;
        let mut after = before.clone();
        let name = context_name(&before, url);
        let copy = before.get(&name).ok().map(|previous| after.keep_copy(previous.clone())).transpose()?;
        write_context(&mut after, &name, url, token, routing_key)?;
        Ok(Self { name, copy, before, after })
    }
}

/// Returns this machine's time zone, as the best guess for the time zone of the person setting up the installation.
fn local_time_zone() -> String {
    let zone = TimeZone::system().iana_name().and_then(Zone::named).filter(|zone| !zone.is_utc());
    zone.map_or_else(|| "UTC".to_owned(), |zone| zone.name().to_owned())
}

/// Restores the previous context after a rejected bootstrap.
///
/// A rejection means that another startup has already created the installation, possibly one that was interrupted
/// right after submitting its command. Our token is therefore invalid, and the previous context may hold the valid
/// token.
fn restore_context(written: WrittenContext) -> Result<(), Error> {
    let WrittenContext { name, copy, before, after: mut contexts } = written;
    for name in std::iter::once(&name).chain(&copy) {
        if let Ok(context) = before.get(name) {
            contexts.add(context.clone(), true)?;
        } else if contexts.get(name).is_ok() {
            contexts.remove(name)?;
        }
    }
    if let Some(current) = before.current() {
        contexts.set_current(current)?;
    }
    Ok(())
}

/// Returns `local`, or `local-2`, `local-3` and so on if that name belongs to another server.
fn context_name(contexts: &Contexts, url: &Url) -> String {
    let mut name = "local".to_owned();
    for n in 2.. {
        match contexts.get(&name) {
            Ok(context) if !context.urls.contains(url) => name = format!("local-{n}"),
            Ok(_) | Err(_) => break,
        }
    }
    name
}

/// Adds or overwrites a context. An existing current context remains current.
fn write_context(
    contexts: &mut Contexts,
    name: &str,
    url: &Url,
    token: &str,
    routing_key: RoutingKey,
) -> Result<(), contexts::Error> {
    let context = Context {
        name: name.to_owned(),
        urls: vec![url.clone()],
        token: Some(TokenSource::Inline(Secret::new(token))),
        routing_key: Some(Secret::new(routing_key.as_str())),
        from: None,
        server: None,
        read_only: false,
        accent: None,
    };
    contexts.add(context, true)?;
    if contexts.current().is_none() {
        contexts.set_current(name)?;
    }
    Ok(())
}
