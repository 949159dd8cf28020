//! The `--dry-run` flag, which makes a command look up its objects and show the changes without making them.

use serde::Serialize;

use super::error::Exit;
use super::session::Session;

#[derive(Debug, Clone, Copy, clap::Args)]
pub struct DryRun {
    /// Show changes without making them
    #[arg(long)]
    dry_run: bool,
}

impl DryRun {
    pub fn is_set(self) -> bool {
        self.dry_run
    }

    /// In a dry run, prints what would be done and returns the exit status. Otherwise returns `None`.
    ///
    /// Machine-readable formats print `payload` instead of a description. The payload is either the request body
    /// that would be sent or the affected object.
    pub fn report(
        self,
        session: &mut Session,
        kind: &str,
        payload: &impl Serialize,
        action: &str,
    ) -> anyhow::Result<Option<Exit>> {
        if !self.dry_run {
            return Ok(None);
        }
        let now = session.now();
        session.out.object(kind, payload, |_| format!("would {action}"), now)?;
        Ok(Some(Exit::Ok))
    }
}
