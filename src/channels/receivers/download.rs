//! Downloads files from user-supplied URLs, with the same address restrictions as webhooks.

use std::time::Duration;

use pd_base::clock::{SharedClock, within};
use pd_domain::user::channel::Channel;
use pd_pipeline::notify::transport::Outcome;
use reqwest::Response;
use reqwest::header::{LOCATION, USER_AGENT};

use super::{Receivers, Settings};
use crate::Proxy;

const TIMEOUT: Duration = Duration::from_secs(20);
const REDIRECTS_MAX: usize = 5;

#[derive(Clone, Debug)]
pub struct Downloads {
    /// The webhook settings, which also apply to downloads.
    pub settings: Settings,
    pub proxy: Proxy,
    pub clock: SharedClock,
}

impl Downloads {
    /// Downloads the file at `address`.
    ///
    /// # Errors
    /// Returns an error if the download fails. The message omits the URL, which may contain a secret.
    pub async fn read(
        &self,
        address: &str,
        user_agent: Option<&str>,
        bytes_max: usize,
    ) -> Result<Vec<u8>, String> {
        // Downloads are rare, so each one builds a new client.
        let settings = Settings { timeout: TIMEOUT, ..self.settings.clone() };
        let receivers = Receivers::new(Channel::Webhook, settings, &self.proxy, self.clock.clone());
        let receivers = receivers.map_err(|error| error.to_string())?;
        let read = async {
            let mut response = receivers.get(address, user_agent).await?;
            let mut bytes = Vec::new();
            while let Some(chunk) =
                response.chunk().await.map_err(|error| reason(receivers.error_outcome(error, address)))?
            {
                bytes.extend(chunk);
                if bytes.len() > bytes_max {
                    return Err(format!("the response is larger than {} MiB", bytes_max >> 20));
                }
            }
            Ok(bytes)
        };
        let timed_out = || Err(format!("the download timed out after {} s", TIMEOUT.as_secs()));
        within(&*self.clock, TIMEOUT, read).await.unwrap_or_else(timed_out)
    }
}

impl Receivers {
    /// Sends a GET request. Redirects are followed manually, so that every target is checked against the address
    /// policy.
    async fn get(&self, address: &str, user_agent: Option<&str>) -> Result<Response, String> {
        let mut address = address.to_owned();
        for _ in 0..=REDIRECTS_MAX {
            let (url, client) = self.target(&address).await.map_err(reason)?;
            let mut request = client.get(url.clone());
            if let Some(user_agent) = user_agent {
                request = request.header(USER_AGENT, user_agent);
            }
            let response = request.send().await;
            let response = response.map_err(|error| reason(self.error_outcome(error, &address)))?;
            let next =
                response.headers().get(LOCATION).and_then(|location| url.join(location.to_str().ok()?).ok());
            match (response.status(), next) {
                (status, Some(next)) if status.is_redirection() => address = next.into(),
                (status, _) if status.is_success() => return Ok(response),
                (status, _) => return Err(format!("the server returned {status}")),
            }
        }
        Err(format!("more than {REDIRECTS_MAX} redirects"))
    }
}

fn reason(outcome: Outcome) -> String {
    outcome.into_text().trim_start_matches("not sent: ").to_owned()
}
