//! Looks up the members of the workspace, and decides whose email address can be trusted.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use pd_base::clock::SharedClock;
use pd_base::mutex::Mutex;
use serde_json::Value;

use super::web_api::{CallError, WebApi};
use crate::chat::Member;

/// How long a member's email address is trusted without asking Slack again.
const MEMBER_FRESH: Duration = Duration::from_mins(5);
/// How long an older answer is used while Slack's API is failing, and how long a search by email is remembered.
const MEMBER_KEPT: Duration = Duration::from_hours(24);
/// How long it is remembered that an email address has no member.
const ABSENCE_KEPT: Duration = Duration::from_mins(5);
/// How often `pd doctor` can cause a call to Slack.
const IDENTITY_FRESH: Duration = Duration::from_secs(2);
const CACHED_MAX: usize = 10_000;

pub(super) struct Directory {
    api: Arc<WebApi>,
    identity: Cache<Identity>,
    by_id: Cache<Member>,
    by_email: Cache<Option<Member>>,
}

/// The app's own place in Slack.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct Identity {
    pub(super) bot_member: String,
    /// The workspace's URL, with a trailing slash.
    pub(super) url: String,
    team: String,
    /// The Enterprise Grid organization, if the workspace belongs to one.
    enterprise: Option<String>,
}

impl Directory {
    pub(super) fn new(api: Arc<WebApi>, clock: &SharedClock) -> Self {
        Self { api, identity: Cache::new(clock), by_id: Cache::new(clock), by_email: Cache::new(clock) }
    }

    pub(super) async fn identity(&self) -> Result<Identity, CallError> {
        match self.identity.get("", Duration::MAX) {
            Some(identity) => Ok(identity),
            None => self.current_identity().await,
        }
    }

    /// Asks Slack, whose response also reveals the app's current scopes.
    pub(super) async fn current_identity(&self) -> Result<Identity, CallError> {
        if let Some(identity) = self.identity.get("", IDENTITY_FRESH) {
            return Ok(identity);
        }
        let response = self.api.call_form("auth.test", &[]).await?;
        let text = |name: &str| response[name].as_str().map(str::to_owned);
        let identity = Identity {
            bot_member: text("user_id").unwrap_or_default(),
            url: text("url").unwrap_or_default(),
            team: text("team_id").unwrap_or_default(),
            enterprise: text("enterprise_id"),
        };
        Ok(self.identity.put("", identity))
    }

    pub(super) async fn member(&self, id: &str) -> Result<Member, CallError> {
        if let Some(member) = self.by_id.get(id, MEMBER_FRESH) {
            return Ok(member);
        }
        let identity = self.identity().await?;
        match self.api.call_form("users.info", &[("user", id)]).await {
            Ok(response) => Ok(self.by_id.put(id, read_member(&response["user"], Some(&identity)))),
            // Slack has just signed a request from this member, so the account is still active.
            Err(error) if error.is_transient() => self.by_id.get(id, MEMBER_KEPT).ok_or(error),
            Err(error) => Err(error),
        }
    }

    /// Returns the result of an earlier [`Self::find`], if it is recent enough.
    pub(super) fn known(&self, email: &str) -> Option<Option<Member>> {
        let found = self.by_email.get(email, MEMBER_KEPT).filter(Option::is_some);
        found.or_else(|| self.by_email.get(email, ABSENCE_KEPT))
    }

    pub(super) async fn find(&self, email: &str) -> Result<Option<Member>, CallError> {
        let member = match self.api.call_form("users.lookupByEmail", &[("email", email)]).await {
            // This method searches only the app's own workspace.
            Ok(response) => {
                Some(read_member(&response["user"], None)).filter(|member| member.email.is_some())
            }
            Err(error) if error.code() == "users_not_found" => None,
            Err(error) => return Err(error),
        };
        Ok(self.by_email.put(email, member))
    }
}

/// With `own`, the email address of someone from another organization is dropped. Such people take part in shared
/// channels, and their own admins decide which addresses they have.
fn read_member(user: &Value, own: Option<&Identity>) -> Member {
    let is_colleague = own.is_none_or(|own| {
        let enterprise = user["enterprise_user"]["enterprise_id"].as_str();
        user["team_id"] == own.team.as_str()
            || (enterprise.is_some() && enterprise == own.enterprise.as_deref())
    });
    let is_person = user["deleted"] != true && user["is_bot"] != true;
    let is_verified = is_colleague && is_person && user["is_email_confirmed"] != false;
    let names = [&user["real_name"], &user["profile"]["real_name"], &user["name"], &user["id"]];
    let name = names.into_iter().filter_map(Value::as_str).find(|name| !name.trim().is_empty());
    Member {
        id: user["id"].as_str().unwrap_or_default().to_owned(),
        name: name.unwrap_or_default().to_owned(),
        email: user["profile"]["email"].as_str().filter(|_| is_verified).map(str::to_owned),
        is_restricted: user["is_restricted"] == true || !is_colleague,
    }
}

struct Cache<T> {
    /// Each value, with the monotonic time at which it was stored.
    entries: Mutex<BTreeMap<String, (Duration, T)>>,
    clock: SharedClock,
}

impl<T: Clone> Cache<T> {
    fn new(clock: &SharedClock) -> Self {
        Self { entries: Mutex::default(), clock: Arc::clone(clock) }
    }

    fn get(&self, key: &str, age_max: Duration) -> Option<T> {
        let (stored_at, value) = self.entries.lock().get(key).cloned()?;
        (self.clock.monotonic().saturating_sub(stored_at) < age_max).then_some(value)
    }

    fn put(&self, key: &str, value: T) -> T {
        let mut entries = self.entries.lock();
        if entries.len() >= CACHED_MAX {
            entries.clear();
        }
        entries.insert(key.to_owned(), (self.clock.monotonic(), value.clone()));
        value
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_confirmed_address_of_active_colleague_is_trusted() {
        let own =
            Identity { team: "T1".to_owned(), enterprise: Some("E1".to_owned()), ..Identity::default() };
        for (fields, is_trusted) in [
            (json!({"team_id": "T1", "is_email_confirmed": true}), true),
            (json!({"team_id": "T2", "enterprise_user": {"enterprise_id": "E1"}}), true),
            (json!({"team_id": "T1", "is_email_confirmed": false}), false),
            (json!({"team_id": "T1", "deleted": true}), false),
            (json!({"team_id": "T1", "is_bot": true}), false),
            (json!({"team_id": "T2", "is_email_confirmed": true}), false),
            (json!({"team_id": "T2", "enterprise_user": {"enterprise_id": "E2"}}), false),
        ] {
            let mut user = fields.clone();
            user["profile"] = json!({"email": "ann@example.org"});
            assert_eq!(read_member(&user, Some(&own)).email.is_some(), is_trusted, "{fields}");
        }
    }
}
