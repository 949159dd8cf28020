//! Calls Slack's Web API and maps its errors to outcomes.

use std::time::Duration;

use pd_base::clock::SharedClock;
use pd_base::mutex::Mutex;
use pd_pipeline::notify::transport::Outcome;
use reqwest::StatusCode;
use reqwest::header::{CONTENT_LENGTH, CONTENT_TYPE};
use serde_json::Value;
use url::Url;
use url::form_urlencoded::Serializer;

use crate::Proxy;
use crate::chat;
use crate::provider_client::ProviderClient;

/// Lists of channels and user groups are long.
const RESPONSE_BYTES_MAX: usize = 8 << 20;
/// How long to pause after a rate limit error that names no time.
const THROTTLED_PAUSE: Duration = Duration::from_secs(30);
const TOKEN_TODO: &str =
    "reinstall the Slack app, save its bot token (xoxb-…) to `token_file`, and restart the server";

pub(super) struct WebApi {
    client: ProviderClient,
    url: Url,
    /// The bearer token for API calls. Never logged.
    token: String,
    /// The token's scopes, as Slack last reported them.
    scopes: Mutex<Option<Vec<String>>>,
}

/// Why a call failed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum CallError {
    /// Slack rejected the call with an error code such as `channel_not_found`.
    Rejected { error: String, after: Option<Duration> },
    /// There was no usable response.
    Failed(Outcome),
}

impl WebApi {
    /// Creates a client. `timeout` applies to each call. Fails if the system's certificates cannot be read.
    pub(super) fn new(
        url: &Url,
        token: String,
        timeout: Duration,
        proxy: &Proxy,
        clock: SharedClock,
    ) -> Result<Self, String> {
        let client = ProviderClient::new(timeout, proxy, clock)?.with_response_limit(RESPONSE_BYTES_MAX);
        Ok(Self { client, url: url.clone(), token, scopes: Mutex::default() })
    }

    /// Returns `false` only if the token is known to lack this scope.
    pub(super) fn may_have_scope(&self, scope: &str) -> bool {
        self.scopes.lock().as_ref().is_none_or(|scopes| scopes.iter().any(|granted| granted == scope))
    }

    /// Calls an API method and returns the response if the call succeeded. Slack returns 200 even for failed calls,
    /// so success is determined by the `ok` field.
    pub(super) async fn call(&self, method: &str, body: &Value) -> Result<Value, CallError> {
        self.send(method, "application/json; charset=utf-8", body.to_string()).await
    }

    /// Like [`Self::call`], but for the methods that only read, most of which do not accept JSON.
    pub(super) async fn call_form(&self, method: &str, fields: &[(&str, &str)]) -> Result<Value, CallError> {
        let body = Serializer::new(String::new()).extend_pairs(fields).finish();
        self.send(method, "application/x-www-form-urlencoded", body).await
    }

    async fn send(&self, method: &str, content_type: &str, body: String) -> Result<Value, CallError> {
        let url = format!("{}/{method}", self.url.as_str().trim_end_matches('/'));
        let request = self.client.http().post(url).bearer_auth(&self.token);
        // An empty body would get no length, which some proxies reject.
        let request =
            request.header(CONTENT_TYPE, content_type).header(CONTENT_LENGTH, body.len()).body(body);
        let response = self.client.send(request).await.map_err(CallError::Failed)?;
        let json = response.json();
        let reported = response.headers.get("x-oauth-scopes").and_then(|scopes| scopes.to_str().ok());
        if let Some(scopes) = reported.or(json["provided"].as_str()) {
            *self.scopes.lock() = Some(scopes.split(',').map(|scope| scope.trim().to_owned()).collect());
        }
        let after = response.retry_after;
        match (response.status, json["ok"].as_bool()) {
            (StatusCode::TOO_MANY_REQUESTS, _) => {
                Err(CallError::Rejected { error: "ratelimited".to_owned(), after })
            }
            (_, Some(false)) => {
                let error = json["error"].as_str().unwrap_or("an unspecified error").to_owned();
                Err(CallError::Rejected { error, after })
            }
            (StatusCode::OK, Some(true)) => Ok(json),
            (status, _) => {
                let reason = format!("Slack returned {status}");
                Err(CallError::Failed(
                    if status.is_client_error() || status == StatusCode::SERVICE_UNAVAILABLE {
                        Outcome::Retry { reason, after, todo: None }
                    } else {
                        Outcome::Unknown { reason }
                    },
                ))
            }
        }
    }
}

impl CallError {
    /// Returns Slack's error code, or an empty string if there was no response.
    pub(super) fn code(&self) -> &str {
        match self {
            Self::Rejected { error, .. } => error,
            Self::Failed(_) => "",
        }
    }

    pub(super) fn is_transient(&self) -> bool {
        matches!(
            self.code(),
            "" | "ratelimited" | "fatal_error" | "internal_error" | "service_unavailable" | "request_timeout"
        )
    }

    /// Converts the error of a call that is not a notification. `scope` is the scope that the call needs.
    pub(super) fn for_chat(self, scope: &str) -> chat::Error {
        let is_transient = self.is_transient();
        let (code, after) = match self {
            Self::Rejected { error, after } => (error, after),
            Self::Failed(outcome) => return chat::Error::Unavailable(outcome.into_text()),
        };
        let reason = format!("Slack returned {code}");
        let fix = match &*code {
            "ratelimited" => return chat::Error::Throttled(after.unwrap_or(THROTTLED_PAUSE)),
            _ if is_transient => return chat::Error::Unavailable(reason),
            "missing_scope" => return missing_scope(scope),
            "channel_not_found" | "is_archived" => return chat::Error::ChannelGone,
            "not_in_channel" => "add the Slack app to the channel",
            "permission_denied" => "in the workspace's permissions, let everyone create and edit user groups",
            "plan_upgrade_required" | "paid_teams_only" => "user groups need a paid Slack plan",
            "handle_already_exists" | "name_already_exists" | "forbidden_handle" | "bad_handle" => {
                "choose a handle that no member, channel or group has"
            }
            "restricted_action" => "ask a Slack workspace admin to allow this for the app",
            "invalid_auth" | "account_inactive" | "token_revoked" | "token_expired" => TOKEN_TODO,
            _ => return chat::Error::Rejected(reason),
        };
        chat::Error::Rejected(format!("{reason}; {fix}"))
    }
}

pub(super) fn missing_scope(scope: &str) -> chat::Error {
    chat::Error::Rejected(format!(
        "the Slack app lacks the scope {scope}; update the app with the manifest from `pd setup slack`"
    ))
}

impl From<CallError> for Outcome {
    fn from(error: CallError) -> Self {
        match error {
            CallError::Rejected { error, after } => error_outcome(&error, after),
            CallError::Failed(outcome) => outcome,
        }
    }
}

/// Whether the error is about the text or structure of a message. If so, Slack may accept a simpler message.
pub(super) fn is_about_content(error: &str) -> bool {
    matches!(
        error,
        "invalid_blocks"
            | "invalid_blocks_format"
            | "invalid_arguments"
            | "msg_blocks_too_long"
            | "msg_too_long"
            | "no_text"
    )
}

/// Maps a Slack error code to the outcome for a message.
fn error_outcome(error: &str, after: Option<Duration>) -> Outcome {
    let reason = format!("Slack returned {error}");
    let todo = match error {
        // The problem is with the address or the content.
        "channel_not_found" | "user_not_found" | "users_not_found" | "user_not_visible" | "user_disabled"
        | "cannot_dm_bot" | "is_archived" => return Outcome::Permanent { reason },
        // The error affects only this conversation, so it must not count as a provider failure.
        "not_in_channel" => {
            return Outcome::Permanent { reason: format!("{reason}: add the Slack app to the conversation") };
        }
        content if is_about_content(content) => return Outcome::Permanent { reason },
        // Slack's documentation says that the operation may have partly succeeded.
        "fatal_error" | "internal_error" => return Outcome::Unknown { reason },
        "missing_scope" | "no_permission" => {
            "add the chat:write and im:write scopes to the Slack app and reinstall it"
        }
        "invalid_auth"
        | "not_authed"
        | "account_inactive"
        | "token_revoked"
        | "token_expired"
        | "not_allowed_token_type" => TOKEN_TODO,
        "messages_tab_disabled" => "enable the Messages Tab under App Home in the Slack app's settings",
        "access_denied"
        | "accesslimited"
        | "ekm_access_denied"
        | "enterprise_is_restricted"
        | "restricted_action"
        | "team_access_not_granted"
        | "two_factor_setup_required" => "ask a Slack workspace admin to allow the app to send messages",
        // Errors such as `ratelimited` and `service_unavailable` are transient.
        _ => return Outcome::Retry { reason, after, todo: None },
    };
    Outcome::Retry { reason, after, todo: Some(todo) }
}
