//! Asks the server what a request would do, without making the change.

use std::sync::atomic::Ordering;

use pd_wire::endpoint::DRY_RUN_PREFIX;
use pd_wire::endpoints;
use pd_wire::rest::dry_run::DryRunOutcome;
use pd_wire::rest::envelope::One;

use super::error::Error;
use super::http::Client;
use super::request::Request;

impl Client {
    /// Has the server decide a request without making the change. PagerDuty and releases before 0.5.0 cannot do that,
    /// which is reported in [`ResponseWarnings`](crate::ResponseWarnings).
    ///
    /// # Errors
    /// Returns the error that the real request would get.
    pub async fn dry_run(&self, request: impl Into<Request>) -> Result<DryRunOutcome, Error> {
        let request = request.into();
        let path = request.path.clone();
        // The endpoints for events never respond with 404.
        let is_event = !request.with_token;
        match self.send(&with_prefix(request)).await {
            // An event is only validated, so the response has no body.
            Ok(response) if response.status == 204 => return Ok(DryRunOutcome::default()),
            Ok(response) => return Ok(response.json::<One<DryRunOutcome>>()?.0),
            Err(Error::PdOnly { .. }) => {}
            Err(Error::NotFound { message, is_unknown_path, .. }) => {
                if !is_event && self.supports_dry_runs().await? {
                    return Err(Error::NotFound { message, path, is_unknown_path });
                }
            }
            Err(error) => return Err(error),
        }
        self.warnings.saw_unchecked_dry_run.store(true, Ordering::Relaxed);
        Ok(DryRunOutcome::default())
    }

    /// Returns how a request that is about to be sent would affect teams. Errors are left for the real request to
    /// report, and a server without dry runs reports no effects.
    pub async fn team_impact(&self, request: impl Into<Request>) -> Vec<String> {
        let response = self.send(&with_prefix(request.into())).await;
        let outcome = response.and_then(|response| response.json::<One<DryRunOutcome>>());
        outcome.map(|One(outcome)| outcome.team_impact).unwrap_or_default()
    }

    /// Older releases respond to an unknown path just as they do to an unknown ID, so try a path without an ID.
    async fn supports_dry_runs(&self) -> Result<bool, Error> {
        match self.send(&with_prefix(Request::from(&endpoints::LIST_ABILITIES.call()))).await {
            Ok(_) => Ok(true),
            Err(Error::NotFound { .. }) => Ok(false),
            Err(error) => Err(error),
        }
    }
}

fn with_prefix(request: Request) -> Request {
    let path = format!("{DRY_RUN_PREFIX}{}", request.path);
    Request { path, repeatable: true, is_extension: true, ..request }
}
