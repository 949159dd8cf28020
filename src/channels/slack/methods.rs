//! The Web API methods that manage the workspace, with their scopes and rate limits.

use std::sync::Arc;
use std::time::Duration;

use serde_json::Value;

use super::pacing::{Pace, Pacer};
use super::web_api::{CallError, WebApi};
use crate::chat::Error;

/// The longest pause that Slack can ask for.
const PAUSE_MAX: Duration = Duration::from_mins(5);

#[derive(Clone, Copy)]
pub(super) struct Method {
    pub(super) name: &'static str,
    scope: &'static str,
    pub(super) pace: Pace,
}

const fn method(name: &'static str, scope: &'static str, pace: Pace) -> Method {
    Method { name, scope, pace }
}

pub(super) const ARCHIVE: Method = method("conversations.archive", "channels:manage", Pace::TIER_2);
pub(super) const CREATE: Method = method("conversations.create", "channels:manage", Pace::TIER_2);
pub(super) const HISTORY: Method = method("conversations.history", "channels:history", Pace::TIER_3);
pub(super) const INFO: Method =
    method("conversations.info", "channels:read (groups:read for a private channel)", Pace::TIER_3);
pub(super) const INVITE: Method = method("conversations.invite", "channels:manage", Pace::TIER_3);
pub(super) const LIST: Method = method("conversations.list", "channels:read", Pace::TIER_2);
pub(super) const SET_TOPIC: Method = method(
    "conversations.setTopic",
    "channels:manage (groups:write.topic for a private channel)",
    Pace::TIER_2,
);
pub(super) const PIN: Method = method("pins.add", "pins:write", Pace::TIER_2);
pub(super) const POST: Method = method("chat.postMessage", "chat:write", Pace::TIER_3);
pub(super) const UPDATE: Method = method("chat.update", "chat:write", Pace::TIER_3);
pub(super) const LOOKUP: Method = method("users.lookupByEmail", "users:read.email", Pace::HALF_OF_TIER_3);
pub(super) const LIST_GROUPS: Method = method("usergroups.list", "usergroups:read", Pace::TIER_2);
pub(super) const CREATE_GROUP: Method = method("usergroups.create", "usergroups:write", Pace::TIER_2);
pub(super) const ENABLE_GROUP: Method = method("usergroups.enable", "usergroups:write", Pace::TIER_2);
pub(super) const DISABLE_GROUP: Method = method("usergroups.disable", "usergroups:write", Pace::TIER_2);
pub(super) const SET_MEMBERS: Method = method("usergroups.users.update", "usergroups:write", Pace::TIER_2);

/// Calls methods within their rate limits.
pub(super) struct Methods {
    pub(super) api: Arc<WebApi>,
    pub(super) pacer: Arc<Pacer>,
}

impl Methods {
    /// Checks that a method could be called now. This saves the calls that would precede it in vain.
    pub(super) fn check(&self, method: Method) -> Result<(), Error> {
        self.pacer.check(method.name, method.pace).map_err(Error::Throttled)
    }

    pub(super) async fn read(&self, method: Method, fields: &[(&str, &str)]) -> Result<Value, Error> {
        self.paced(method, self.api.call_form(method.name, fields)).await
    }

    pub(super) async fn write(&self, method: Method, body: &Value) -> Result<Value, Error> {
        self.paced(method, self.api.call(method.name, body)).await
    }

    /// Like [`Self::write`], but returns `None` for the error codes in `expected`.
    pub(super) async fn write_unless(
        &self,
        method: Method,
        body: &Value,
        expected: &[&str],
    ) -> Result<Option<Value>, Error> {
        let call = async {
            match self.api.call(method.name, body).await {
                Err(error) if expected.contains(&error.code()) => Ok(None),
                result => result.map(Some),
            }
        };
        self.paced(method, call).await
    }

    pub(super) async fn paced<T>(
        &self,
        method: Method,
        call: impl Future<Output = Result<T, CallError>>,
    ) -> Result<T, Error> {
        self.pacer.take(method.name, method.pace).map_err(Error::Throttled)?;
        match call.await.map_err(|error| error.for_chat(method.scope)) {
            Err(Error::Throttled(pause)) => {
                let pause = pause.min(PAUSE_MAX);
                self.pacer.pause(method.name, method.pace, pause);
                Err(Error::Throttled(pause))
            }
            result => result,
        }
    }
}
