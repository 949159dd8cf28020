//! `pd admin`: commands that work only on the server's own machine.

use pd_base::ids::SystemIds;
use pd_server::offline::{self, TokenState};
use serde_json::json;

use super::serve::InstallationArgs;
use crate::error::Exit;
use crate::session::Session;

/// Regain administrator access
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
  On the server's machine, as the server's user or as root:
  $ pd admin token

  Save it to a file, to create others with it (`pd key create laptop --user ann --token-file admin-token`):
  $ pd admin token -q --data /var/lib/pd > admin-token";

/// Create an API token with all rights
///
/// Works only on the server's machine, and needs no other token: whoever may write to the data directory has all
/// rights. The server creates the token at once, or when it starts; on a cluster, use any node's machine. The audit log
/// records it.
#[derive(Debug, clap::Args)]
#[command(after_long_help = TOKEN_EXAMPLES)]
struct Token {
    /// Label of the token
    #[arg(long, value_name = "LABEL", default_value = "pd admin token")]
    label: String,
    #[command(flatten)]
    place: InstallationArgs,
}

pub(crate) fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let Command::Token(args) = args.command;
    let installation = args.place.installation(session)?;
    let (token, granted) = offline::create_token(&installation, &args.label, &SystemIds)?;
    if session.out.is_quiet() {
        session.out.text(&token)?;
        return Ok(Exit::Ok);
    }
    let works = granted == TokenState::Active;
    let object = json!({"type": "token", "label": args.label, "token": token, "works": works});
    let now = session.now();
    session.out.object("token", &object, |_| token.clone(), now)?;
    if !works {
        session.out.note("no server runs on this data directory: the token works once one has started");
    }
    if session.out.is_text() {
        session.out.note(
            "the token is not shown again. It has all rights, as the account: \
             `PD_TOKEN=… pd key create LABEL --user NAME` creates one for a user",
        );
    }
    Ok(Exit::Ok)
}
