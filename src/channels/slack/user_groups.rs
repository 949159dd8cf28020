//! Sets the members of Slack user groups.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use pd_base::clock::SharedClock;
use serde_json::{Value, json};
use tokio::sync::Mutex;

use super::methods::{self, Methods};
use super::workspace::required;
use crate::chat::Error;

/// `pd` changes only groups with this in their description. Otherwise, any team's manager could replace the members
/// of any group, including one that grants access to channels.
const CONSENT: &str = "Managed by pd";
/// How long the list of groups is used. Slack can only list them all, and rarely.
const LIST_KEPT: Duration = Duration::from_secs(20);

pub(super) struct UserGroups {
    listed: Mutex<Option<Listing>>,
    clock: SharedClock,
}

struct Listing {
    /// When the list was read, in monotonic time.
    at: Duration,
    by_handle: BTreeMap<String, Group>,
}

struct Group {
    id: String,
    is_managed: bool,
    is_enabled: bool,
    members: BTreeSet<String>,
}

impl UserGroups {
    pub(super) fn new(clock: SharedClock) -> Self {
        Self { listed: Mutex::default(), clock }
    }

    pub(super) async fn set(&self, slack: &Methods, handle: &str, members: &[String]) -> Result<(), Error> {
        let mut listed = self.listed.lock().await;
        let now = self.clock.monotonic();
        let listing = match listed.take().filter(|listing| now.saturating_sub(listing.at) < LIST_KEPT) {
            Some(listing) => listing,
            None => Listing { at: now, by_handle: list(slack).await? },
        };
        let result = update(slack, &mut listed.insert(listing).by_handle, handle, members).await;
        if matches!(result, Err(Error::Unavailable(_))) {
            // The call may have changed the group.
            *listed = None;
        }
        result
    }
}

async fn list(slack: &Methods) -> Result<BTreeMap<String, Group>, Error> {
    let fields = [("include_disabled", "true"), ("include_users", "true")];
    let response = slack.read(methods::LIST_GROUPS, &fields).await?;
    let mut by_handle = BTreeMap::new();
    for group in response["usergroups"].as_array().into_iter().flatten() {
        by_handle.insert(group["handle"].as_str().unwrap_or_default().to_lowercase(), Group::read(group)?);
    }
    Ok(by_handle)
}

async fn update(
    slack: &Methods,
    groups: &mut BTreeMap<String, Group>,
    handle: &str,
    members: &[String],
) -> Result<(), Error> {
    if !groups.contains_key(handle) && !members.is_empty() {
        let description = format!("Whoever is on call. {CONSENT}.");
        let new = json!({"name": handle, "handle": handle, "description": description});
        let created = slack.write(methods::CREATE_GROUP, &new).await?;
        groups.insert(handle.to_owned(), Group::read(&created["usergroup"])?);
    }
    let Some(group) = groups.get_mut(handle) else { return Ok(()) };
    if !group.is_managed {
        return Err(Error::Rejected(format!(
            "pd did not create this group; to let pd replace its members, add \"{CONSENT}\" to its description"
        )));
    }
    // Slack allows no empty group. A disabled one cannot be mentioned, so nobody relies on it by mistake.
    if members.is_empty() {
        if group.is_enabled {
            slack.write(methods::DISABLE_GROUP, &json!({"usergroup": group.id})).await?;
            group.is_enabled = false;
        }
        return Ok(());
    }
    let wanted: BTreeSet<String> = members.iter().cloned().collect();
    if !group.is_enabled {
        // Enabling a group restores its former members, so they must be replaced immediately.
        slack.check(methods::SET_MEMBERS)?;
        slack.write(methods::ENABLE_GROUP, &json!({"usergroup": group.id})).await?;
        group.is_enabled = true;
        group.members.clear();
    }
    if group.members != wanted {
        slack
            .write(methods::SET_MEMBERS, &json!({"usergroup": group.id, "users": members.join(",")}))
            .await?;
        group.members = wanted;
    }
    Ok(())
}

impl Group {
    fn read(group: &Value) -> Result<Self, Error> {
        let description = group["description"].as_str().unwrap_or_default();
        let members = group["users"].as_array().into_iter().flatten().filter_map(Value::as_str);
        Ok(Self {
            id: required(&group["id"], "user group ID")?,
            is_managed: description.to_lowercase().contains(&CONSENT.to_lowercase()),
            is_enabled: group["date_delete"].as_u64().unwrap_or(0) == 0,
            members: members.map(str::to_owned).collect(),
        })
    }
}
