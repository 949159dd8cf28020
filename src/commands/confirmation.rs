//! The confirmation prompt shown before a deletion, and the `--yes` flag that skips it.

use crate::error::CliError;
use crate::session::Session;

#[derive(Debug, Clone, Copy, clap::Args)]
pub(crate) struct Confirmation {
    /// Skip the confirmation prompt
    #[arg(short, long)]
    pub(crate) yes: bool,
}

impl Confirmation {
    /// Asks the user to confirm an action, such as `delete the feed P1A2B3C`. Non-interactive sessions proceed
    /// without a prompt.
    pub(crate) fn ask(self, session: &mut Session, action: &str) -> anyhow::Result<()> {
        if self.yes || !session.out.can_prompt() || session.out.confirm(&format!("{action}?"))? {
            Ok(())
        } else {
            Err(CliError::failed("canceled; no changes were made").into())
        }
    }
}
