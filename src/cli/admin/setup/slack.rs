//! `pd setup slack`: prints the manifest of the Slack app, and the remaining steps.

use pd_commands::error::{CliError, Exit};
use pd_commands::output::pretty;
use pd_commands::session::Session;
use pd_wire::endpoints;
use url::Url;

const EXAMPLES: &str = "\
Examples:
  $ pd setup slack
  $ pd setup slack --public-url https://pd.example.com > manifest.json

  If Slack cannot reach the server:
  $ pd setup slack --socket-mode";

/// Print the manifest for pd's Slack app
///
/// Use it to create the app, or to give an existing app the scopes that it lacks. Nothing is changed.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub(super) struct Args {
    /// URL at which Slack reaches the server [default: the server's public_url]
    #[arg(long, value_name = "URL", value_parser = pd_base::config::http_url)]
    public_url: Option<Url>,
    /// Have the server connect to Slack, so that it needs no public URL
    #[arg(long, conflicts_with = "public_url")]
    socket_mode: bool,
}

pub(super) async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let public_url = match args.public_url {
        _ if args.socket_mode => None,
        Some(url) => Some(require_https(Some(url.into()))?),
        None => {
            let setup = session.client().await?.one(&endpoints::CHECK_CHAT.call()).await?;
            Some(require_https(setup.into_inner().public_url)?)
        }
    };
    session.out.text(&pretty(&pd_channels::slack_manifest(public_url.as_deref())))?;
    let (secret, setting) = match public_url {
        Some(_) => ("copy the Signing Secret", "signing_secret_file = \"/etc/pd/slack-signing-secret\""),
        None => (
            "create an App-Level Token with the scope connections:write",
            "app_token_file = \"/etc/pd/slack-app-token\"",
        ),
    };
    session.out.note(&format!(
        "1. At https://api.slack.com/apps, choose Create New App > From a manifest, and paste this. For an existing\n   \
            app, paste it under App Manifest.\n\
         2. Choose Install App, and copy the Bot User OAuth Token. Under Basic Information,\n   {secret}.\n\
         3. Save both in files, add this to the server configuration, and restart the server:\n     \
            [deliver.slack]\n     token_file = \"/etc/pd/slack-token\"\n     {setting}\n\
         4. Run `pd doctor`, which names any missing scope."
    ));
    Ok(Exit::Ok)
}

fn require_https(url: Option<String>) -> Result<String, CliError> {
    let hint = "use --public-url https://pd.example.com, or --socket-mode if Slack cannot reach the server";
    match url {
        Some(url) if url.starts_with("https://") => Ok(url),
        Some(url) => Err(CliError::usage(format!("Slack calls only HTTPS URLs, not {url}"), hint)),
        None => Err(CliError::usage("the server has no public_url for Slack to call", hint)),
    }
}
