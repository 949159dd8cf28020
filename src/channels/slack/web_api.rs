//! Calls Slack's Web API and maps its errors to outcomes.

use std::time::Duration;

use pd_base::clock::SharedClock;
use pd_pipeline::notify::transport::Outcome;
use reqwest::StatusCode;
use reqwest::header::CONTENT_TYPE;
use serde_json::Value;
use url::Url;

use crate::Proxy;
use crate::provider_client::ProviderClient;

pub(super) struct WebApi {
    client: ProviderClient,
    url: Url,
    /// The bearer token for API calls. Never logged.
    token: String,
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
        Ok(Self { client: ProviderClient::new(timeout, proxy, clock)?, url: url.clone(), token })
    }

    /// Calls an API method and returns the response if the call succeeded. Slack returns 200 even for failed calls,
    /// so success is determined by the `ok` field.
    pub(super) async fn call(&self, method: &str, body: &Value) -> Result<Value, CallError> {
        let url = format!("{}/{method}", self.url.as_str().trim_end_matches('/'));
        let request = self.client.http().post(url).bearer_auth(&self.token);
        let request = request.header(CONTENT_TYPE, "application/json; charset=utf-8").body(body.to_string());
        let response = self.client.send(request).await.map_err(CallError::Failed)?;
        let json = response.json();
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
        | "not_allowed_token_type" => {
            "reinstall the Slack app, save its bot token (xoxb-…) to `token_file`, and restart the server"
        }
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
