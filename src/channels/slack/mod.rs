//! The Slack channel: direct messages from the team's own Slack app, with buttons for responding.
//!
//! - `messenger` sends messages, and updates them when their incidents change.
//! - `blocks` renders messages as Block Kit.
//! - `buttons` handles the button presses that Slack posts to `/answers/slack`.
//! - `socket` receives button presses over an outbound connection, so no public address is needed.
//! - `web_api` calls Slack's Web API.

mod blocks;
mod buttons;
mod messenger;
mod socket;
mod web_api;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use pd_base::address::AddressError;
use pd_base::config::{Section, path, url, within};
use pd_domain::user::channel::Channel;
use url::Url;

use self::buttons::{Buttons, Replies};
use self::messenger::Messenger;
use self::socket::Socket;
use self::web_api::WebApi;
use super::driver::{Addresses, Configured, Connection, Deps, Driver, Setup};
use super::preview::Preview;
use super::provider_client::read_secret;
use super::providers::Provider;

/// Default and maximum timeout for one request. A message may need three requests plus a wait for the rate limit,
/// and the total must fit within the channel's timeout.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(8);

pub(crate) const DRIVER: Driver = Driver {
    channel: Channel::Slack,
    addresses: Addresses::Separate { user: check_address, team: check_channel },
    preview: |message| Preview::structured(&blocks::message(message, true)),
    setup: Setup::Section(|section, _| Some(Configured::new(Settings::read(section)?, connect))),
};

/// The `[deliver.slack]` section.
#[derive(Clone, PartialEq, Eq, Debug)]
struct Settings {
    /// The file that contains the app's bot token.
    token_file: PathBuf,
    /// The file that contains the secret with which Slack signs requests to `/answers/slack`.
    signing_secret_file: Option<PathBuf>,
    /// The file that contains the app-level token. With this token, `pd` can receive button presses without a
    /// public address.
    app_token_file: Option<PathBuf>,
    /// The base URL of Slack's Web API.
    url: Url,
    /// Timeout for one request.
    timeout: Duration,
}

impl Settings {
    /// Parses the section. Returns `None` if no Slack app is configured.
    fn read(section: &mut Section<'_, '_>) -> Option<Self> {
        const URL_HINT: &str = "expected the Web API URL, such as \"https://slack.com/api\"";
        let token_file = section.text("token_file", path);
        let signing_secret_file = section.text("signing_secret_file", path);
        let app_token_file = section.text("app_token_file", path);
        let api = section.text("url", |text| url(text, URL_HINT));
        let allowed = |text: &str| within(text, Duration::from_millis(100), REQUEST_TIMEOUT, "100ms to 8s");
        let timeout = section.text("timeout", allowed).unwrap_or(REQUEST_TIMEOUT);
        section.finish();
        if section.is_present() && !section.has("token_file") {
            let hint = "expected `token_file`, a file with the app's bot token (xoxb-…)";
            section.report_key("token_file", "[deliver.slack] is incomplete", hint);
        }
        let url = api.or_else(|| Url::parse("https://slack.com/api").ok())?;
        Some(Self { token_file: token_file?, signing_secret_file, app_token_file, url, timeout })
    }
}

/// Extracts a member ID from a bare ID, or from a profile link or mention copied from Slack.
fn check_address(text: &str) -> Result<String, AddressError> {
    const HINT: &str = "open the user's profile in Slack and choose ⋮, then `Copy member ID`";
    match id_in(text) {
        Some(id) if id.starts_with(['U', 'W']) => Ok(id.to_owned()),
        Some(id) if is_channel(id) || id.starts_with('D') => {
            let why = "this is a conversation ID, but pages must go to a single user";
            Err(AddressError::new(text, "a Slack member ID", why, HINT))
        }
        _ => Err(AddressError::new(text, "a Slack member ID", "expected an ID such as U012AB3CD", HINT)),
    }
}

/// Extracts a channel ID from a bare ID or a link to the channel.
fn check_channel(text: &str) -> Result<String, AddressError> {
    const HINT: &str = "open the channel's menu in Slack and choose `Copy link`";
    let id = id_in(text).filter(|id| is_channel(id)).map(str::to_owned);
    id.ok_or_else(|| AddressError::new(text, "a Slack channel", "expected an ID such as C012AB3CD", HINT))
}

fn is_channel(id: &str) -> bool {
    id.starts_with(['C', 'G'])
}

/// Extracts a Slack ID from `text`. For a link, returns the last segment that looks like an ID. An ID does not have
/// to contain a digit.
fn id_in(text: &str) -> Option<&str> {
    let bare = text.trim().trim_matches(['<', '>', '@', '#', '/']).split(['|', '?', '#']).next()?;
    let is_id = |id: &&str| {
        (9..=24).contains(&id.len()) && id.chars().all(|c| c.is_ascii_uppercase() || c.is_ascii_digit())
    };
    bare.rsplit(['/', '@']).find(is_id)
}

fn connect(settings: &Settings, deps: &Deps<'_>) -> Result<Connection, String> {
    let proxy = &deps.settings.proxy;
    let clock = deps.clock;
    let web_api = |token: &Path| {
        WebApi::new(&settings.url, read_secret(token)?, settings.timeout, proxy, Arc::clone(clock))
    };
    let signing_secret = settings.signing_secret_file.as_deref().map(read_secret).transpose()?;
    let app_api = settings.app_token_file.as_deref().map(web_api).transpose()?;
    let has_buttons = signing_secret.is_some() || app_api.is_some();
    let messenger = Messenger::new(web_api(&settings.token_file)?, has_buttons, Arc::clone(clock));
    let mut connection = Connection::providers(vec![Provider::new("slack", Arc::new(messenger))]);
    if let Some(secret) = signing_secret {
        let replies = Arc::new(Replies::new(settings.timeout, proxy, Arc::clone(clock))?);
        connection.polled.push(Arc::<Replies>::clone(&replies));
        connection.callbacks.push(Arc::new(Buttons::new(secret, replies, Arc::clone(clock))));
    }
    if let Some(api) = app_api {
        connection.polled.push(Arc::new(Socket::new(api, settings.timeout, proxy, Arc::clone(clock))?));
    }
    Ok(connection)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_are_extracted_from_links_and_mentions() {
        for (text, id) in [
            ("U012AB3CD", Some("U012AB3CD")),
            (" W012A3CDE ", Some("W012A3CDE")),
            ("https://acme.slack.com/team/U012AB3CD", Some("U012AB3CD")),
            ("https://app.slack.com/client/T024BE7LD/user_profile/U012AB3CD/", Some("U012AB3CD")),
            ("<@U012AB3CD>", Some("U012AB3CD")),
            ("<@U012AB3CD|ann>", Some("U012AB3CD")),
            ("", None),
            ("ann", None),
            ("@ann", None),
            ("UBRXVSPLK", Some("UBRXVSPLK")),
            ("ann@example.com", None),
            ("U012", None),
            ("C024BE91L0", None),
        ] {
            assert_eq!(check_address(text).ok().as_deref(), id, "{text}");
        }
        let rejected = check_address("https://acme.slack.com/archives/C024BE91L0").map_err(|error| error.why);
        assert_eq!(rejected, Err("this is a conversation ID, but pages must go to a single user".to_owned()));
        let from_message_link =
            check_channel("https://acme.slack.com/archives/C024BE91L0/p1503435956000247?cid=x");
        assert_eq!(from_message_link.ok().as_deref(), Some("C024BE91L0"));
    }
}
