//! The confirmation prompt shown before a deletion or a change that affects other teams, and the `--yes` flag that skips it.

use crate::error::CliError;
use crate::output::escape;
use crate::session::Session;

#[derive(Debug, Clone, Copy, clap::Args)]
pub(crate) struct Confirmation {
    /// Skip the confirmation prompt
    #[arg(short, long)]
    pub(crate) yes: bool,
}

impl Confirmation {
    /// For commands that warn about their effect on teams, but have no prompt.
    pub(crate) const SKIP: Self = Self { yes: true };

    /// Prints how a change affects teams. If it does, asks the user to confirm `action`.
    pub(crate) fn review(
        self,
        session: &mut Session,
        team_impact: &[String],
        action: &str,
    ) -> anyhow::Result<()> {
        for line in team_impact {
            session.out.warn(&escape(line));
        }
        if team_impact.is_empty() { Ok(()) } else { self.ask(session, action) }
    }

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
