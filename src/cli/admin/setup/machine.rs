//! Access to the local server for `pd setup`: signing in without a token, and restarting the service.

use std::fs::File;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use pd_base::ids::SystemIds;
use pd_base::kind::Kind;
use pd_base::platform::systemctl;
use pd_client::contexts::{Context, TokenSource};
use pd_client::{Client, Secret, Typed};
use pd_commands::error::CliError;
use pd_commands::lookup;
use pd_commands::session::{SYSTEM_CONFIG, Session};
use pd_server::config::Config;
use pd_server::listen::base_url;
use pd_server::offline::{self, TokenState};
use pd_wire::endpoints;
use pd_wire::rest::envelope::One;
use pd_wire::rest::reference::ReferenceInput;
use pd_wire::rest::token::{Token, TokenCreate};
use url::Url;

use crate::admin::serve::InstallationArgs;

const TOKEN_LABEL: &str = "pd setup";
const CONTEXT: &str = "local";
const UNIT: &str = "pd.service";

/// If no context is configured and a server is installed on this machine, creates a context for that server.
pub(super) fn sign_in(session: &mut Session, args: &InstallationArgs) -> anyhow::Result<()> {
    if session.has_target() {
        return check_same_server(session, args);
    }
    let needs_root = |path: &Path| match File::open(path) {
        Err(error) if error.kind() == ErrorKind::PermissionDenied => {
            Err(CliError::usage(format!("cannot read {}", path.display()), "run `sudo pd setup`"))
        }
        _ => Ok(()),
    };
    args.config_file().as_deref().map(needs_root).transpose()?;
    let installation = args.installation(session)?;
    needs_root(&installation.data)?;
    if args.config_file().is_none() && !installation.data.exists() {
        return Ok(());
    }
    let not_running = || {
        CliError::usage(
            "the server is not running on this machine",
            "start it with `systemctl start pd` or `pd serve`",
        )
    };
    let (token, state) = match offline::create_token(&installation, TOKEN_LABEL, &SystemIds) {
        Err(offline::Error::NoInstallation(_)) => return Err(not_running().into()),
        created => created?,
    };
    let mut contexts = session.contexts()?;
    let context = Context {
        name: CONTEXT.to_owned(),
        urls: vec![local_url(&installation.config)],
        token: Some(TokenSource::Inline(Secret::new(&token))),
        routing_key: None,
        from: None,
        server: None,
        read_only: false,
        accent: None,
    };
    contexts.add(context, false)?;
    contexts.set_current(CONTEXT)?;
    session.out.note(&format!("found a local server and saved its token in context `{CONTEXT}`"));
    if state == TokenState::Pending { Err(not_running().into()) } else { Ok(()) }
}

/// Checks that the `--config` file belongs to the server in the current context. The context takes precedence over
/// `--config`, so a mismatch would set up the wrong server.
fn check_same_server(session: &mut Session, args: &InstallationArgs) -> anyhow::Result<()> {
    if !args.has_explicit_config_file() {
        return Ok(());
    }
    let config = args.load_config()?;
    let urls = session.target()?.urls;
    let matches_config = |url: &Url| {
        // With port 0, the actual port is unknown, so any port matches.
        [Some(0), url.port_or_known_default()].contains(&Some(config.listen.port()))
            || config.public_url.as_ref() == Some(url)
    };
    match urls.first() {
        Some(current) if !urls.iter().any(matches_config) => Err(CliError::usage(
            format!(
                "--config is for the server at {}, but you are connected to {current}",
                local_url(&config)
            ),
            "select that server with --context, or run `pd login` for it first",
        )
        .into()),
        _ => Ok(()),
    }
}

/// Returns the URL for reaching the server from this machine. With HTTPS this is the public URL, because the
/// certificate is not valid for the local address.
pub(super) fn local_url(config: &Config) -> Url {
    config.public_url.clone().filter(|_| config.is_https()).unwrap_or_else(|| base_url(config, config.listen))
}

/// Returns the configuration file of the server that the client is connected to, if that server runs on this
/// machine and the file is writable.
pub(super) fn config_file(args: &InstallationArgs, client: &Client) -> Option<PathBuf> {
    let file = args.config_file()?;
    let config = args.load_config().ok()?;
    let is_same_server = client.target().urls.contains(&local_url(&config));
    (is_same_server && File::options().append(true).open(&file).is_ok()).then_some(file)
}

/// Replaces the account token that [`sign_in`] created with a user token for the owner, so that `pd ack` and `me`
/// refer to that person.
pub(super) async fn become_owner(session: &mut Session, client: &Client, email: &str) -> anyhow::Result<()> {
    let tokens: Vec<Typed<Token>> = client.all(&endpoints::LIST_TOKENS.call()).await?;
    let Some(setup_token) = tokens.iter().find(|token| token.label == TOKEN_LABEL && token.user.is_none())
    else {
        return Ok(());
    };
    if client.target().context.as_deref() != Some(CONTEXT) {
        return Ok(());
    }
    let user = ReferenceInput::new(Kind::User, lookup::id(client, Kind::User, email).await?);
    let new =
        TokenCreate { label: Some("on the server".to_owned()), user: Some(user), ..TokenCreate::default() };
    let token = client.submit(endpoints::CREATE_TOKEN.send(One(new))).await?.into_inner().token;
    let Some(token) = token else { return Ok(()) };
    change_context(session, client, |context| {
        context.token = Some(TokenSource::Inline(Secret::new(&token)))
    })?;
    let revoke = endpoints::DELETE_TOKEN.call_at(&setup_token.head.id);
    session.client().await?.execute(revoke).await?;
    Ok(())
}

/// Applies `change` to the client's context. Does nothing if the client does not use a context.
pub(super) fn change_context(
    session: &mut Session,
    client: &Client,
    change: impl FnOnce(&mut Context),
) -> anyhow::Result<()> {
    let Some(name) = &client.target().context else { return Ok(()) };
    let mut contexts = session.contexts()?;
    let mut context = contexts.get(name)?.clone();
    change(&mut context);
    Ok(contexts.add(context, true)?)
}

/// Whether systemd is running a server with this configuration file.
pub(super) fn is_service(file: &Path) -> bool {
    file == Path::new(SYSTEM_CONFIG) && systemctl(&["is-active", "--quiet", UNIT])
}

/// Restarts the service, and returns whether it became ready again.
pub(super) fn restart_service() -> bool {
    systemctl(&["restart", UNIT])
}
