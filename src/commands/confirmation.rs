//! `--yes`: the prompt before something is deleted.

use crate::error::CliError;
use crate::session::Session;

#[derive(Debug, Clone, Copy, clap::Args)]
pub(crate) struct Confirmation {
    /// Skip the confirmation prompt
    #[arg(short, long)]
    pub(crate) yes: bool,
}

impl Confirmation {
    /// Asks on a terminal whether to do `what`, such as `delete the feed P1A2B3C`. Scripts are never asked.
    pub(crate) fn ask(self, session: &mut Session, what: &str) -> anyhow::Result<()> {
        if self.yes || !session.out.can_prompt() || session.out.confirm(&format!("{what}?"))? {
            Ok(())
        } else {
            Err(CliError::failed("canceled; no changes were made").into())
        }
    }
}
