//! The Twilio provider: SMS and voice calls, replies to both, and delivery failure reports.

mod callbacks;
mod errors;
pub mod incoming;
mod keys;
mod list;
mod polling;
mod settings;
mod signature;
mod sms;
mod voice;

use std::sync::Arc;

use pd_base::clock::SharedClock;
use pd_domain::user::channel::Channel;
use pd_pipeline::notify::transport::{Message, Outcome};
use reqwest::RequestBuilder;
use serde_json::Value;
use url::Url;

use self::callbacks::SignedCallbacks;
use self::polling::Poller;
use self::sms::Sms;
use self::voice::Voice;
use super::content::Content;
use super::provider_client::{ProviderClient, read_secret};
use super::providers::{Provider, Serves};
use super::replies::{Callbacks, Polled};
use crate::Proxy;

pub use self::settings::{Sender, Settings};

/// The provider's name in the configuration, in the status, and in the callback URL.
pub(super) const NAME: &str = "twilio";

/// Returns the SMS text for a message.
pub(super) fn text_message(message: &Message) -> String {
    sms::text(message)
}

/// Returns the text that is read aloud in a call, without the repetition.
pub(super) fn spoken_text(message: &Message) -> String {
    let menu = keys::Keys::of(message).map(|keys| format!(" {}", keys.menu())).unwrap_or_default();
    Content::of(message).speech() + &menu
}

/// The services that a Twilio account provides.
pub(super) struct Services {
    pub(super) providers: Vec<(Channel, Provider)>,
    /// The callback handler, or `None` if Twilio cannot reach this installation.
    pub(super) callbacks: Option<Arc<dyn Callbacks>>,
    pub(super) polled: Arc<dyn Polled>,
}

/// Creates the services for a Twilio account. Fails if a secret or the system's certificates cannot be read.
pub(super) fn connect(settings: &Settings, proxy: &Proxy, clock: &SharedClock) -> Result<Services, String> {
    let token = read_secret(&settings.token_file)?;
    let login = match &settings.key {
        Some((key, secret)) => (key.clone(), read_secret(secret)?),
        None => (settings.account.clone(), token.clone()),
    };
    let path = format!("/2010-04-01/Accounts/{}/", settings.account);
    let twilio = Arc::new(Twilio {
        client: ProviderClient::new(settings.timeout, proxy, Arc::clone(clock))?
            .with_response_limit(list::PAGE_BYTES_MAX),
        account: settings.url.join(&path).map_err(|error| error.to_string())?,
        login,
        callbacks: settings.callbacks,
        clock: Arc::clone(clock),
    });
    let sms = settings.from.clone().map(|from| Arc::new(Sms { twilio: Arc::clone(&twilio), from }));
    let phone = settings.voice_from.clone().map(|from| Arc::new(Voice { twilio: Arc::clone(&twilio), from }));
    let callbacks = settings.callbacks.then(|| Arc::new(SignedCallbacks::new(token)) as Arc<dyn Callbacks>);
    let polled: Arc<dyn Polled> = Arc::new(Poller::new(twilio, sms.clone()));
    let sms =
        sms.map(|sms| (Channel::Sms, Provider { serves: Serves::International, ..Provider::new(NAME, sms) }));
    let phone = phone.map(|voice| {
        (Channel::Phone, Provider { serves: Serves::International, ..Provider::new(NAME, voice) })
    });
    Ok(Services { providers: sms.into_iter().chain(phone).collect(), callbacks, polled })
}

/// A client for the REST API of one Twilio account.
struct Twilio {
    client: ProviderClient,
    /// The base URL of the account's resources.
    account: Url,
    /// The user name and password for the API. Never logged.
    login: (String, String),
    /// Whether Twilio can send callbacks to this installation.
    callbacks: bool,
    clock: SharedClock,
}

impl Twilio {
    /// Creates a message or a call, without retrying.
    async fn create(&self, resource: &str, form: &[(&str, &str)]) -> Outcome {
        let Ok(url) = self.account.join(resource) else {
            return Outcome::Permanent { reason: format!("invalid Twilio resource {resource}") };
        };
        let login = |request: RequestBuilder| request.basic_auth(&self.login.0, Some(&self.login.1));
        match self.client.post_form(url, form, login).await {
            Ok(response) => errors::outcome(&response),
            Err(outcome) => outcome,
        }
    }

    /// Fetches a resource. `path` is either a path relative to the account URL or a path that Twilio returned.
    async fn read(&self, path: &str) -> Result<Value, Outcome> {
        let url = self.account.join(path).ok().filter(|url| url.origin() == self.account.origin());
        // Never send the credentials to any other origin.
        let url =
            url.ok_or_else(|| Outcome::Permanent { reason: format!("{path} is not a Twilio API URL") })?;
        let request = self.client.http().get(url).basic_auth(&self.login.0, Some(&self.login.1));
        let response = self.client.send(request).await?;
        if response.status.is_success() { Ok(response.json()) } else { Err(errors::outcome(&response)) }
    }

    /// Returns the URL to which Twilio reports a message's delivery status and the recipient's reply.
    fn report_url(&self, message: &Message) -> Option<String> {
        let token = message.token.as_ref().filter(|_| self.callbacks)?;
        Some(format!("{}/answers/{NAME}?token={token}", message.public_url))
    }
}

/// Rejects a number without a country code. Such a number would reach either the wrong person or no one.
fn require_international(address: &str) -> Result<(), Outcome> {
    if address.starts_with('+') {
        return Ok(());
    }
    let reason = "the number has no country code: update the contact method to international format, \
                  such as +49 170 1234567";
    Err(Outcome::Permanent { reason: reason.to_owned() })
}
