//! The `--dry-run` flag. A command sends its request as usual, but the server decides it without making the change.

use pd_client::{Client, Request};
use pd_wire::rest::dry_run::DryRunOutcome;
use serde::Serialize;

use super::error::Exit;
use super::incidents::notified;
use super::output::escape;
use super::session::Session;

#[derive(Debug, Clone, Copy, clap::Args)]
pub struct DryRun {
    /// Show changes without making them
    #[arg(long)]
    dry_run: bool,
}

/// A dry run that would succeed. Only this type can report one, so that no command skips the server's decision.
#[must_use]
pub struct Preview(DryRunOutcome);

impl DryRun {
    pub fn is_set(self) -> bool {
        self.dry_run
    }

    /// In a dry run, has the server decide the request. Otherwise returns `None`.
    ///
    /// # Errors
    /// Returns the error that the real request would get.
    pub async fn check(
        self,
        client: &Client,
        request: impl Into<Request>,
    ) -> Result<Option<Preview>, pd_client::Error> {
        if !self.dry_run {
            return Ok(None);
        }
        Ok(Some(Preview(client.dry_run(request).await?)))
    }

    /// Like [`Self::check`], for a change that needs no request or whose requests have already been checked.
    pub fn without_check(self) -> Option<Preview> {
        self.dry_run.then(|| Preview(DryRunOutcome::default()))
    }
}

impl Preview {
    /// Previews a change that takes several requests, from the server's decision on each.
    pub fn of_steps(outcomes: Vec<DryRunOutcome>) -> Self {
        Self(DryRunOutcome::combine(outcomes))
    }

    /// Prints what would be done. Machine-readable formats print `payload` instead, which is either the request body
    /// or the affected object.
    pub fn report(
        self,
        session: &mut Session,
        kind: &str,
        payload: &impl Serialize,
        action: &str,
    ) -> anyhow::Result<Exit> {
        let Self(outcome) = self;
        for line in &outcome.team_impact {
            session.out.warn(&escape(line));
        }
        let text = if outcome.unchanged {
            format!("no need to {action}; nothing changed")
        } else {
            format!("would {action}\n{}", notified::planned_pages(session, &outcome.paged))
        };
        let now = session.now();
        session.out.object(kind, payload, |_| text.trim_end().to_owned(), now)?;
        Ok(Exit::Ok)
    }
}
