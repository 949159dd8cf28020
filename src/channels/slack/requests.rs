//! Handles slash commands, buttons in shared messages and the message shortcut, whether they arrive over HTTP or in
//! Socket Mode.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use pd_base::clock::SharedClock;
use pd_base::time::Timestamp;
use pd_wire::rest::chat::MissingScope;
use serde_json::{Value, json};
use strum::VariantArray as _;

use super::blocks::{button_id, read_button_value};
use super::buttons::{Replies, Reply};
use super::directory::Directory;
use super::messenger::editable_receipt;
use super::web_api::WebApi;
use super::{markup, scopes};
use crate::chat::{Action, Button, ChatMessage, Error, Inbox, Member, Platform, Request, Text};

/// Slack waits three seconds for a response.
const PATIENCE: Duration = Duration::from_millis(2_300);
const STILL_WORKING: &str = "Not done yet. If no result follows here, check before you try again.";

pub(super) struct Requests {
    pub(super) inbox: Arc<Inbox>,
    pub(super) api: Arc<WebApi>,
    pub(super) directory: Arc<Directory>,
    pub(super) replies: Arc<Replies>,
}

impl Requests {
    pub(super) fn new(api: Arc<WebApi>, replies: Replies, clock: &SharedClock) -> Self {
        Self {
            inbox: Arc::new(Inbox::new(Arc::clone(clock))),
            directory: Arc::new(Directory::new(Arc::clone(&api), clock)),
            api,
            replies: Arc::new(replies),
        }
    }

    /// Runs a request, and returns the message to put into the response. Slack shows such a message only for a slash
    /// command, so `can_respond` is false otherwise.
    pub(super) async fn run(&self, request: Request, can_respond: bool) -> Option<Value> {
        let url = request.reply_url.clone();
        let reply = self.inbox.ask(request, PATIENCE).await;
        if can_respond {
            return Some(ephemeral(&reply.unwrap_or_else(|| Text::plain(STILL_WORKING))));
        }
        self.replies.queue(Reply { url: url?, message: ephemeral(&reply?) });
        None
    }
}

impl Platform for Requests {
    fn member<'a>(&'a self, id: &'a str) -> BoxFuture<'a, Result<Member, Error>> {
        Box::pin(async move {
            let member = self.directory.member(id).await.map_err(|error| error.for_chat("users:read"))?;
            // Without this scope, Slack silently leaves out the address.
            if member.email.is_none() && !self.api.may_have_scope("users:read.email") {
                return Err(super::web_api::missing_scope("users:read.email"));
            }
            Ok(member)
        })
    }

    fn reply_later<'a>(&'a self, request: &'a Request, reply: &'a Text) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            if let Some(url) = request.reply_url.clone() {
                self.replies.send(Reply { url, message: ephemeral(reply) }).await;
            }
        })
    }

    fn check(&self) -> BoxFuture<'_, Result<Vec<MissingScope>, Error>> {
        Box::pin(async move {
            self.directory.current_identity().await.map_err(|error| error.for_chat(""))?;
            Ok(scopes::missing(|scope| self.api.may_have_scope(scope)))
        })
    }
}

fn ephemeral(text: &Text) -> Value {
    let mut message = markup::message(text);
    message["response_type"] = json!("ephemeral");
    message["replace_original"] = json!(false);
    message
}

/// Reads a slash command's fields or an interaction's payload. Returns `None` for anything else, including the
/// buttons of a direct message.
pub(super) fn read(payload: &Value) -> Option<Request> {
    let text = |value: &Value| value.as_str().map(str::to_owned);
    let (id, member, conversation, action) = if payload["command"].is_string() {
        let line = markup::to_plain(payload["text"].as_str().unwrap_or_default());
        let action = Action::Command { name: text(&payload["command"])?, line };
        // Both are different for each use of a command.
        let id = text(&payload["trigger_id"]).or_else(|| text(&payload["response_url"]))?;
        (id, &payload["user_id"], &payload["channel_id"], action)
    } else if payload["type"] == "block_actions" {
        let pressed = &payload["actions"][0];
        let button = *Button::VARIANTS.iter().find(|button| pressed["action_id"] == button_id(**button))?;
        let action = Action::Press { button, target: read_button_value(pressed["value"].as_str()?)? };
        (text(&pressed["action_ts"])?, &payload["user"]["id"], &payload["container"]["channel_id"], action)
    } else if payload["type"] == "message_action" && payload["callback_id"] == scopes::SHORTCUT {
        let action = Action::SaveMessage(read_message(payload)?);
        let id = text(&payload["action_ts"]).or_else(|| text(&payload["trigger_id"]))?;
        (id, &payload["user"]["id"], &payload["channel"]["id"], action)
    } else {
        return None;
    };
    Some(Request {
        id,
        member: text(member)?,
        conversation: text(conversation).unwrap_or_default(),
        action,
        reply_url: text(&payload["response_url"]),
    })
}

fn read_message(payload: &Value) -> Option<ChatMessage> {
    let message = &payload["message"];
    let conversation = payload["channel"]["id"].as_str()?;
    // A message's ID is the time at which it was posted, in seconds.
    let id = message["ts"].as_str()?;
    let seconds = id.split('.').next().and_then(|seconds| seconds.parse::<u32>().ok());
    let url = |domain| format!("https://{domain}.slack.com/archives/{conversation}/p{}", id.replace('.', ""));
    Some(ChatMessage {
        author: message["user"].as_str().map(str::to_owned),
        written_at: seconds.map(|seconds| Timestamp::from_millis(i64::from(seconds) * 1000)),
        body: markup::to_plain(message["text"].as_str().unwrap_or_default()),
        url: payload["team"]["domain"].as_str().map(url),
        thread: editable_receipt(conversation, message["thread_ts"].as_str().unwrap_or(id)),
    })
}
