//! `pd admin`: commands that must be run on the server host.

use pd_base::ids::SystemIds;
use pd_commands::error::Exit;
use pd_commands::session::Session;
use pd_server::offline::{self, TokenState};
use serde_json::json;

use super::serve::InstallationArgs;

/// Regain admin access
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    Token(Token),
}

const TOKEN_EXAMPLES: &str = "\
Examples:
  On the server host, as root or the user that runs the server:
  $ pd admin token

  Save the token to a file and use it to create others (`pd key create laptop --user ann --token-file admin-token`):
  $ pd admin token -q --data /var/lib/pd > admin-token";

/// Create an API token with full permissions
///
/// Must be run on the server host (in a cluster, on any node). No existing token is required, because write access to
/// the data directory grants full access. The token works immediately if the server is running, or otherwise once it
/// starts. Its creation is recorded in the audit log.
#[derive(Debug, clap::Args)]
#[command(after_long_help = TOKEN_EXAMPLES)]
struct Token {
    /// Label for the token
    #[arg(long, value_name = "LABEL", default_value = "pd admin token")]
    label: String,
    #[command(flatten)]
    place: InstallationArgs,
}

pub(crate) fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let Command::Token(args) = args.command;
    let installation = args.place.installation(session)?;
    let (token, token_state) = offline::create_token(&installation, &args.label, &SystemIds)?;
    if session.out.is_quiet() {
        session.out.text(&token)?;
        return Ok(Exit::Ok);
    }
    let is_active = token_state == TokenState::Active;
    let object = json!({"type": "token", "label": args.label, "token": token, "works": is_active});
    let now = session.now();
    session.out.object("token", &object, |_| token.clone(), now)?;
    if !is_active {
        session
            .out
            .note("no server is running with this data directory; the token will work once one starts");
    }
    if session.out.is_text() {
        session.out.note(
            "copy this token now; it will not be shown again. It is an account token with full \
             permissions. To create a user token, run `PD_TOKEN=… pd key create LABEL --user NAME`",
        );
    }
    Ok(Exit::Ok)
}
