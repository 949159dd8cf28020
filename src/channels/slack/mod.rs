//! The team's own Slack app: pages as direct messages, posts in team channels, commands, and incident channels.
//!
//! - `messenger` sends messages, and updates them when their incidents change. `blocks` renders them as Block Kit.
//! - `buttons` receives what Slack posts to `/answers/slack`. `socket` receives the same over an outbound connection,
//!   so no public address is needed.
//! - `requests` translates commands, shared buttons and shortcuts for [`crate::chat`], and `markup` their text.
//! - `directory` links members to email addresses.
//! - `workspace` and `user_groups` manage channels and groups, through `methods` and within the limits of `pacing`.
//! - `scopes` has the app's manifest, and `web_api` calls Slack's Web API.

mod blocks;
mod buttons;
mod directory;
mod markup;
mod messenger;
mod methods;
mod pacing;
mod requests;
mod scopes;
mod socket;
mod threads;
mod user_groups;
mod web_api;
mod workspace;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use pd_base::address::{self, AddressError};
use pd_base::config::{Section, path, url, within};
use pd_domain::user::channel::Channel;
use url::Url;

use self::buttons::{Buttons, Replies};
use self::messenger::Messenger;
use self::methods::Methods;
use self::pacing::Pacer;
use self::requests::Requests;
pub use self::scopes::manifest;
use self::socket::Socket;
use self::user_groups::UserGroups;
use self::web_api::WebApi;
use self::workspace::SlackWorkspace;
use super::chat::{ChatApp, Guests, IncidentChannelSettings};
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
    preview: |message| Preview::structured(&blocks::message(message, blocks::Buttons::All)),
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
    guests: Guests,
    incident_channels: IncidentChannelSettings,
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
        let guests = Guests::read(section);
        let incident_channels = IncidentChannelSettings::read(section);
        section.finish();
        if section.is_present() && !section.has("token_file") {
            let hint = "expected `token_file`, a file with the app's bot token (xoxb-…)";
            section.report_key("token_file", "[deliver.slack] is incomplete", hint);
        }
        let url = api.or_else(|| Url::parse("https://slack.com/api").ok())?;
        Some(Self {
            token_file: token_file?,
            signing_secret_file,
            app_token_file,
            url,
            timeout,
            guests,
            incident_channels,
        })
    }
}

/// Accepts a member's email address, or extracts a member ID from a bare ID, a profile link or a mention.
fn check_address(text: &str) -> Result<String, AddressError> {
    const HINT: &str = "use the email address in the Slack profile, or choose ⋮ there, then `Copy member ID`";
    if let Ok(email) = address::email(text) {
        return Ok(email);
    }
    match id_in(text) {
        Some(id) if id.starts_with(['U', 'W']) => Ok(id.to_owned()),
        Some(id) if is_channel(id) || id.starts_with('D') => {
            let why = "this is a conversation ID, but pages must go to a single user";
            Err(AddressError::new(text, "a Slack member ID", why, HINT))
        }
        _ => Err(AddressError::new(
            text,
            "a Slack member ID",
            "expected an email address, or an ID such as U012AB3CD",
            HINT,
        )),
    }
}

/// Extracts a channel ID from a bare ID or a link to the channel.
fn check_channel(text: &str) -> Result<String, AddressError> {
    const HINT: &str = "open the channel's menu in Slack and choose `Copy link`";
    let id = id_in(text).filter(|id| is_channel(id)).map(str::to_owned);
    id.ok_or_else(|| AddressError::new(text, "a Slack channel", "expected an ID such as C012AB3CD", HINT))
}

fn is_channel(id: &str) -> bool {
    id.starts_with(['C', 'G']) && !id.contains('@')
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
    let api = Arc::new(web_api(&settings.token_file)?);
    let replies = Replies::new(settings.timeout, proxy, Arc::clone(clock))?;
    let requests = Arc::new(Requests::new(Arc::clone(&api), replies, clock));
    let pacer = Arc::new(Pacer::new(Arc::clone(clock)));
    let messenger = Messenger::new(&requests, Arc::clone(&pacer), has_buttons, Arc::clone(clock));
    let mut connection = Connection::providers(vec![Provider::new("slack", Arc::new(messenger))]);
    if let Some(secret) = signing_secret {
        connection.callbacks.push(Arc::new(Buttons::new(secret, Arc::clone(&requests), Arc::clone(clock))));
    }
    if let Some(app_api) = app_api {
        let socket = Socket::new(app_api, Arc::clone(&requests), settings.timeout, proxy, Arc::clone(clock))?;
        connection.polled.push(Arc::new(socket));
    }
    if has_buttons {
        connection.polled.push(Arc::<Replies>::clone(&requests.replies));
    }
    let workspace = SlackWorkspace {
        methods: Methods { api, pacer },
        directory: Arc::clone(&requests.directory),
        groups: UserGroups::new(Arc::clone(clock)),
        settings: settings.incident_channels.clone(),
        has_buttons,
        clock: Arc::clone(clock),
    };
    connection.chat = Some(ChatApp {
        label: "Slack",
        guests: settings.guests,
        inbox: Arc::clone(&requests.inbox),
        platform: requests,
        workspace: Some(Arc::new(workspace)),
        sync_problem: Default::default(),
    });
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
            ("ann@example.com", Some("ann@example.com")),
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
