//! `pd store rotate-key`: rotates an installation's encryption key.

use pd_commands::error::Exit;
use pd_commands::session::Session;
use pd_server::offline::{self, RotationResult};
use serde_json::json;

use crate::admin::serve::InstallationArgs;

const EXAMPLES: &str = "\
Examples:
  On a single server (it can keep running, and uses the new key after a restart):
  $ pd store rotate-key --data /var/lib/pd

  In a cluster, run each command on one node:
  $ pd store rotate-key --data /var/lib/pd
  (copy /var/lib/pd/key to every node, then restart them)
  $ pd store rotate-key --data /var/lib/pd --finish
  (copy the file and restart the nodes again)";

/// Rotate the key that encrypts contact details and signs links
///
/// Previous keys stay in the key file, so existing data can still be decrypted. New data is encrypted with the new key,
/// and the server re-encrypts per-user keys on startup. Links that were already sent remain valid until they expire, or
/// until you run `pd key revoke-links`. Older backups contain their own key file. Releases that predate key rotation
/// cannot read the rotated file.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub(super) struct Args {
    /// In a cluster, activate the new key once every node has it
    #[arg(long)]
    finish: bool,
    #[command(flatten)]
    place: InstallationArgs,
}

pub(super) fn run(session: &mut Session, args: &Args) -> anyhow::Result<Exit> {
    let installation = args.place.checked_installation(session)?;
    let rotated = offline::rotate_key(&installation, args.finish)?;
    let path = installation.data.join("key");
    let (state, message) = match rotated {
        RotationResult::Prepared => (
            "announced",
            "added a new key, which is not active yet; copy the file to every node, restart them, then \
             rerun with --finish",
        ),
        RotationResult::Done if args.finish => {
            ("done", "activated the new key; copy the file to every node and restart them")
        }
        RotationResult::Done => ("done", "added a new key; restart the server to start using it"),
    };
    let object = json!({ "path": path, "state": state });
    let now = session.now();
    session.out.object("key", &object, |_| format!("{}: {message}", path.display()), now)?;
    Ok(Exit::Ok)
}
