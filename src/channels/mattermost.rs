//! Mattermost's slash commands, which arrive at `/answers/mattermost`. Pages and posts go through a gateway instead.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use pd_base::clock::SharedClock;
use pd_base::config::{Section, path, url};
use pd_wire::rest::chat::MissingScope;
use serde_json::{Value, json};
use subtle::ConstantTimeEq as _;
use url::{Url, form_urlencoded};

use crate::Proxy;
use crate::chat::{Action, ChatApp, Error, Guests, Inbox, Member, PlainText, Platform, Request, Span, Text};
use crate::provider_client::{ProviderClient, read_secret};
use crate::replies::{Callback, CallbackError, CallbackResponse, Callbacks, Received};
use crate::text::{cut, lines};

const REQUEST_TIMEOUT: Duration = Duration::from_secs(8);
/// By default, Mattermost waits 30 seconds for a response.
const PATIENCE: Duration = Duration::from_secs(25);
const STILL_WORKING: &str = "Not done yet. Check before you try again.";
/// Mattermost accepts 16,383 characters.
const REPLY_CHARS_MAX: usize = 16_000;

/// The `[deliver.mattermost]` section.
#[derive(Clone, Debug)]
pub(crate) struct Settings {
    url: Url,
    /// The file with the slash command's token, which Mattermost sends with each request.
    command_token_file: PathBuf,
    /// The file with a bot's access token, with which `pd` looks up email addresses.
    token_file: PathBuf,
    guests: Guests,
}

impl Settings {
    pub(crate) fn read(section: &mut Section<'_, '_>) -> Option<Self> {
        const URL_HINT: &str = "expected the server's URL, such as \"https://chat.example.com\"";
        let server = section.text("url", |text| url(text, URL_HINT));
        let command_token_file = section.text("command_token_file", path);
        let token_file = section.text("token_file", path);
        let guests = Guests::read(section);
        section.finish();
        for key in ["url", "command_token_file", "token_file"] {
            if section.is_present() && !section.has(key) {
                section.report_key(key, "[deliver.mattermost] is incomplete", format!("expected `{key}`"));
            }
        }
        Some(Self { url: server?, command_token_file: command_token_file?, token_file: token_file?, guests })
    }

    pub(crate) fn connect(
        &self,
        proxy: &Proxy,
        clock: &SharedClock,
    ) -> Result<(Arc<dyn Callbacks>, ChatApp), String> {
        let inbox = Arc::new(Inbox::new(Arc::clone(clock)));
        let server = Arc::new(Mattermost {
            client: ProviderClient::new(REQUEST_TIMEOUT, proxy, Arc::clone(clock))?,
            url: self.url.clone(),
            command_token: read_secret(&self.command_token_file)?,
            access_token: read_secret(&self.token_file)?,
            inbox: Arc::clone(&inbox),
        });
        let app = ChatApp {
            label: "Mattermost",
            guests: self.guests,
            inbox,
            platform: Arc::<Mattermost>::clone(&server),
            workspace: None,
            sync_problem: Default::default(),
        };
        Ok((server, app))
    }
}

struct Mattermost {
    client: ProviderClient,
    url: Url,
    command_token: String,
    access_token: String,
    inbox: Arc<Inbox>,
}

impl Mattermost {
    async fn get(&self, path: &str) -> Result<Value, Error> {
        let url = format!("{}/api/v4/{path}", self.url.as_str().trim_end_matches('/'));
        let sent = self.client.send(self.client.http().get(url).bearer_auth(&self.access_token)).await;
        let response = sent.map_err(|outcome| Error::Unavailable(outcome.into_text()))?;
        let reason = format!("Mattermost returned {}", response.status);
        match response.status.as_u16() {
            200 => Ok(response.json()),
            401 | 403 => Err(Error::Rejected(format!("{reason}; save a bot's access token to `token_file`"))),
            _ => Err(Error::Unavailable(reason)),
        }
    }

    /// Mattermost does not tell others whether an address is verified. With this setting, every address is.
    async fn requires_verification(&self) -> Result<bool, Error> {
        Ok(self.get("config/client?format=old").await?["RequireEmailVerification"] == "true")
    }
}

impl Platform for Mattermost {
    fn member<'a>(&'a self, id: &'a str) -> BoxFuture<'a, Result<Member, Error>> {
        Box::pin(async move {
            if id.is_empty() || !id.chars().all(|letter| letter.is_ascii_alphanumeric()) {
                return Err(Error::Rejected("the user ID is malformed".to_owned()));
            }
            let user = self.get(&format!("users/{id}")).await?;
            let text = |name: &str| user[name].as_str().unwrap_or_default();
            if text("email").is_empty() {
                let fix = "Mattermost hides email addresses from the bot; give the bot the System Admin role";
                return Err(Error::Rejected(fix.to_owned()));
            }
            let is_remote = !text("remote_id").is_empty();
            let is_person = user["is_bot"] != true && user["delete_at"].as_u64().unwrap_or(0) == 0;
            // With SSO, the identity provider sets the address.
            let has_sso = !matches!(text("auth_service"), "" | "email");
            let is_verified = is_person && !is_remote && (has_sso || self.requires_verification().await?);
            Ok(Member {
                id: id.to_owned(),
                name: text("username").to_owned(),
                email: is_verified.then(|| text("email").to_owned()),
                is_restricted: is_remote || text("roles").contains("system_guest"),
            })
        })
    }

    /// The response has already told the member to check the result.
    fn reply_later<'a>(&'a self, _: &'a Request, _: &'a Text) -> BoxFuture<'a, ()> {
        Box::pin(async {})
    }

    fn check(&self) -> BoxFuture<'_, Result<Vec<MissingScope>, Error>> {
        Box::pin(async move {
            self.get("users/me").await?;
            if self.requires_verification().await? {
                return Ok(Vec::new());
            }
            Ok(vec![MissingScope {
                scope: "Require Email Verification".to_owned(),
                needed_for: "commands from people who do not use SSO".to_owned(),
                required: false,
            }])
        })
    }
}

impl Callbacks for Mattermost {
    fn name(&self) -> &'static str {
        "mattermost"
    }

    fn read(&self, callback: &Callback<'_>) -> Result<Vec<Received>, CallbackError> {
        if callback.body.is_empty() {
            return Err(CallbackError::Invalid("set the slash command's request method to POST".to_owned()));
        }
        let token = values(callback.body, "token").next().unwrap_or_default();
        if !bool::from(token.as_bytes().ct_eq(self.command_token.as_bytes())) {
            return Err(CallbackError::Forged);
        }
        let incomplete = || CallbackError::Invalid("`user_id` or `trigger_id` is missing".to_owned());
        read_request(callback.body).map(|_| Vec::new()).ok_or_else(incomplete)
    }

    fn respond(&self, _: &Callback<'_>, _: &[String]) -> CallbackResponse {
        CallbackResponse::default()
    }

    fn run_chat_request<'a>(&'a self, callback: &Callback<'_>) -> Option<BoxFuture<'a, CallbackResponse>> {
        let request = read_request(callback.body)?;
        Some(Box::pin(async move {
            let reply = self.inbox.ask(request, PATIENCE).await.unwrap_or_else(|| Text::plain(STILL_WORKING));
            let text = cut(&markdown(&reply), REPLY_CHARS_MAX, "…");
            let body = json!({"response_type": "ephemeral", "text": text, "skip_slack_parsing": true});
            CallbackResponse { content_type: "application/json", body: body.to_string() }
        }))
    }
}

fn values(form: &[u8], name: &str) -> impl Iterator<Item = String> {
    form_urlencoded::parse(form).filter(move |(key, _)| key == name).map(|(_, value)| value.into_owned())
}

fn read_request(form: &[u8]) -> Option<Request> {
    let field = |name| values(form, name).next().filter(|value| !value.is_empty());
    let names = values(form, "user_mentions").map(|name| format!("@{name}"));
    let mentions = names.zip(values(form, "user_mentions_ids")).collect();
    let line = PlainText { text: field("text").unwrap_or_default(), mentions };
    Some(Request {
        id: field("trigger_id")?,
        member: field("user_id")?,
        conversation: field("channel_id").unwrap_or_default(),
        action: Action::Command { name: field("command").unwrap_or_else(|| "/pd".to_owned()), line },
        reply_url: None,
    })
}

fn markdown(text: &Text) -> String {
    let render = |span: &Span| match span {
        Span::Plain(text) | Span::Conversation(text) => escape(text),
        Span::Bold(text) => format!("**{}**", escape(text)),
        Span::Code(text) => format!("`{}`", text.replace(['`', '\n', '\r'], " ")),
        Span::Link { label, url } => format!("[{}](<{}>)", escape(label), url.replace(['<', '>'], "")),
    };
    text.0.iter().map(render).collect()
}

fn escape(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for letter in lines(text).chars() {
        if "\\`*_[]<>|~#!&$".contains(letter) {
            escaped.push('\\');
        }
        escaped.push(letter);
        // Mentions are found after Markdown is parsed, so a backslash would not stop them.
        if letter == '@' {
            escaped.push('\u{200b}');
        }
    }
    escaped
}
