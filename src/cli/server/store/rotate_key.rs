//! `pd store rotate-key`: replaces the key of an installation.

use pd_server::offline::{self, RotationResult};
use serde_json::json;

use crate::error::Exit;
use crate::server::serve::InstallationArgs;
use crate::session::Session;

const EXAMPLES: &str = "\
Examples:
  A single server, which may run meanwhile and uses the new key after a restart:
  $ pd store rotate-key --data /var/lib/pd

  On a cluster, each step on one node:
  $ pd store rotate-key --data /var/lib/pd
  (copy /var/lib/pd/key to every node, and restart each)
  $ pd store rotate-key --data /var/lib/pd --finish
  (copy it once more, and restart each)";

/// Replace the key that seals contact data and signs links
///
/// The key file keeps the previous keys, so everything can still be opened; new data are sealed with the new key, and
/// the server seals users' keys again when it starts. Links that were sent stay valid for their time; `pd key
/// revoke-links` ends them. Older backups hold the key file that fits them. Releases without key rotation cannot read
/// the file afterwards.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub(super) struct Args {
    /// On a cluster: use the new key, which every node must have
    #[arg(long)]
    finish: bool,
    #[command(flatten)]
    place: InstallationArgs,
}

pub(super) fn run(session: &mut Session, args: &Args) -> anyhow::Result<Exit> {
    let installation = args.place.installation(session)?;
    let rotated = offline::rotate_key(&installation, args.finish)?;
    let path = installation.data.join("key");
    let (state, said) = match rotated {
        RotationResult::Prepared => (
            "announced",
            "it has a new key, which is not used yet: copy it to every node, restart each, and run this with --finish",
        ),
        RotationResult::Done if args.finish => {
            ("done", "the new key is in use: copy the file to every node, and restart each")
        }
        RotationResult::Done => ("done", "it has a new key, which the server uses after a restart"),
    };
    let object = json!({ "path": path, "state": state });
    let now = session.now();
    session.out.object("key", &object, |_| format!("{}: {said}", path.display()), now)?;
    Ok(Exit::Ok)
}
