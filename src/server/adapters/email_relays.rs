//! Exposes the status of the SMTP relays to the API, along with a rate-limited connection test.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use pd_api::deps as api;
use pd_base::clock::SharedClock;
use pd_channels::email::{Email, RelayStatus};
use pd_wire::rest::email_relay::MailRelay;
use tokio::sync::Mutex;

/// How long a test result is cached. Relays reject clients that connect too often.
const TEST_RESULT_TTL: Duration = Duration::from_secs(5);

pub(crate) struct EmailRelays {
    email: Option<Arc<Email>>,
    clock: SharedClock,
    /// Time and result of the last test. Locked during a test, so that concurrent requests wait for its result.
    last: Mutex<Option<(Duration, Vec<MailRelay>)>>,
}

impl EmailRelays {
    pub(crate) fn new(email: Option<Arc<Email>>, clock: SharedClock) -> Self {
        Self { email, clock, last: Mutex::default() }
    }
}

impl api::EmailRelays for EmailRelays {
    fn statuses(&self) -> Vec<MailRelay> {
        self.email.as_ref().map(|email| to_wire(email.relay_statuses())).unwrap_or_default()
    }

    fn test(&self) -> BoxFuture<'_, Vec<MailRelay>> {
        Box::pin(async move {
            let Some(email) = &self.email else { return Vec::new() };
            let mut last = self.last.lock().await;
            if let Some((at, relays)) = &*last
                && self.clock.monotonic().saturating_sub(*at) < TEST_RESULT_TTL
            {
                return relays.clone();
            }
            let relays = to_wire(email.probe().await);
            *last = Some((self.clock.monotonic(), relays.clone()));
            relays
        })
    }
}

fn to_wire(relays: Vec<RelayStatus>) -> Vec<MailRelay> {
    let relays = relays.into_iter().map(|status| MailRelay {
        url: status.relay,
        problem: status.problem.as_ref().map(|problem| problem.reply.to_string()),
        todo: status.problem.and_then(|problem| problem.remedy).map(str::to_owned),
    });
    relays.collect()
}
