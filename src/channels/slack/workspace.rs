//! Manages incident channels and topics through Slack's Web API. `user_groups` has the rest of the workspace.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use pd_base::clock::SharedClock;
use pd_domain::user::channel::Channel;
use serde_json::{Value, json};

use super::directory::Directory;
use super::methods::{self, Methods};
use super::user_groups::UserGroups;
use super::{blocks, markup};
use crate::chat::{Card, Error, IncidentChannelSettings, Member, NewChannel, Workspace};

/// Identifies an incident's summary among the messages of its channel.
const SUMMARY_BLOCK: &str = "pd_summary";
/// How many names are tried for a new channel.
const NAMES_MAX: usize = 5;
/// Maximum number of pages that are read when searching channels or messages.
const PAGES_MAX: usize = 50;

pub(super) struct SlackWorkspace {
    pub(super) methods: Methods,
    pub(super) directory: Arc<Directory>,
    pub(super) groups: UserGroups,
    pub(super) settings: IncidentChannelSettings,
    pub(super) has_buttons: bool,
    pub(super) clock: SharedClock,
}

impl SlackWorkspace {
    /// Returns the first item of a paginated list that matches. This waits for the rate limit, because starting
    /// over would never reach the last page.
    async fn search(
        &self,
        method: methods::Method,
        (fields, list): (&[(&str, &str)], &str),
        matches: impl Fn(&Value) -> bool,
    ) -> Result<Option<Value>, Error> {
        let mut cursor = String::new();
        for _ in 0..PAGES_MAX {
            if let Err(Error::Throttled(wait)) = self.methods.check(method) {
                self.clock.sleep(wait).await;
            }
            let mut fields = fields.to_vec();
            if !cursor.is_empty() {
                fields.push(("cursor", &cursor));
            }
            let page = self.methods.read(method, &fields).await?;
            if let Some(found) = page[list].as_array().into_iter().flatten().find(|item| matches(item)) {
                return Ok(Some(found.clone()));
            }
            cursor = page["response_metadata"]["next_cursor"].as_str().unwrap_or_default().to_owned();
            if cursor.is_empty() {
                return Ok(None);
            }
        }
        Err(Error::Rejected(format!("Slack has too many {list} to search")))
    }

    /// Creates a channel with exactly this name. Returns `None` if the name belongs to someone else's channel, or to
    /// an archived one.
    async fn create_or_adopt(&self, name: &str, bot_member: &str) -> Result<Option<Value>, Error> {
        let created =
            self.methods.write_unless(methods::CREATE, &json!({"name": name}), &["name_taken"]).await?;
        if let Some(mut created) = created {
            return Ok(Some(created["channel"].take()));
        }
        let fields = [("exclude_archived", "true"), ("limit", "999")];
        let found =
            self.search(methods::LIST, (&fields, "channels"), |channel| channel["name"] == name).await?;
        Ok(found.filter(|channel| channel["creator"] == bot_member))
    }

    fn summary(&self, conversation: &str, card: &Card) -> Value {
        let mut message = markup::message(&card.text);
        message["blocks"][0]["block_id"] = json!(SUMMARY_BLOCK);
        if let Some(all) =
            message["blocks"].as_array_mut().filter(|_| self.has_buttons && !card.buttons.is_empty())
        {
            all.push(blocks::actions(&blocks::shared_buttons(&card.buttons, &card.target)));
        }
        message["channel"] = json!(conversation);
        message["unfurl_links"] = json!(false);
        message
    }
}

impl Workspace for SlackWorkspace {
    fn channel(&self) -> Channel {
        Channel::Slack
    }

    fn settings(&self) -> &IncidentChannelSettings {
        &self.settings
    }

    fn find_member<'a>(&'a self, email: &'a str) -> BoxFuture<'a, Result<Option<Member>, Error>> {
        Box::pin(async move {
            match self.directory.known(email) {
                Some(known) => Ok(known),
                None => self.methods.paced(methods::LOOKUP, self.directory.find(email)).await,
            }
        })
    }

    fn create_channel<'a>(&'a self, name: &'a str) -> BoxFuture<'a, Result<NewChannel, Error>> {
        Box::pin(async move {
            let identity = self.directory.identity().await.map_err(|error| error.for_chat(""))?;
            for attempt in 1..=NAMES_MAX {
                let name = if attempt == 1 { name.to_owned() } else { format!("{name}-{attempt}") };
                if let Some(channel) = self.create_or_adopt(&name, &identity.bot_member).await? {
                    let id = required(&channel["id"], "channel ID")?;
                    return Ok(NewChannel { url: format!("{}archives/{id}", identity.url), id, name });
                }
            }
            Err(Error::Rejected(format!("the name #{name} is taken; rename that channel")))
        })
    }

    fn invite<'a>(&'a self, conversation: &'a str, member: &'a str) -> BoxFuture<'a, Result<(), Error>> {
        const FINAL: [&str; 5] =
            ["already_in_channel", "cant_invite", "user_is_restricted", "ura_max_channels", "user_not_found"];
        Box::pin(async move {
            let body = json!({"channel": conversation, "users": member});
            self.methods.write_unless(methods::INVITE, &body, &FINAL).await.map(drop)
        })
    }

    fn post_summary<'a>(
        &'a self,
        conversation: &'a str,
        card: &'a Card,
    ) -> BoxFuture<'a, Result<String, Error>> {
        Box::pin(async move {
            let posted = self.methods.write(methods::POST, &self.summary(conversation, card)).await?;
            required(&posted["ts"], "message ID")
        })
    }

    fn find_summary<'a>(&'a self, conversation: &'a str) -> BoxFuture<'a, Result<Option<String>, Error>> {
        Box::pin(async move {
            let identity = self.directory.identity().await.map_err(|error| error.for_chat(""))?;
            let is_summary = |message: &Value| {
                message["user"] == identity.bot_member.as_str()
                    && message["blocks"][0]["block_id"] == SUMMARY_BLOCK
            };
            let fields = [("channel", conversation), ("limit", "200")];
            let found = self.search(methods::HISTORY, (&fields, "messages"), is_summary).await?;
            found.map(|message| required(&message["ts"], "message ID")).transpose()
        })
    }

    fn update_summary<'a>(
        &'a self,
        conversation: &'a str,
        message: &'a str,
        card: &'a Card,
    ) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move {
            let mut body = self.summary(conversation, card);
            body["ts"] = json!(message);
            self.methods.write_unless(methods::UPDATE, &body, &["message_not_found"]).await.map(drop)
        })
    }

    fn pin<'a>(&'a self, conversation: &'a str, message: &'a str) -> BoxFuture<'a, Result<(), Error>> {
        const FINAL: [&str; 4] =
            ["already_pinned", "message_not_found", "too_many_pins", "restricted_action"];
        Box::pin(async move {
            let body = json!({"channel": conversation, "timestamp": message});
            self.methods.write_unless(methods::PIN, &body, &FINAL).await.map(drop)
        })
    }

    fn show_in_topic<'a>(
        &'a self,
        conversation: &'a str,
        label: &'a str,
        text: &'a str,
    ) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move {
            self.methods.check(methods::SET_TOPIC)?;
            // Each change posts a message in the channel, so compare first.
            let info = self.methods.read(methods::INFO, &[("channel", conversation)]).await?;
            let current = info["channel"]["topic"]["value"].as_str().unwrap_or_default();
            let topic = markup::merge_topic(current, label, text);
            let topic =
                topic.ok_or_else(|| Error::Rejected("the topic has no room left; shorten it".to_owned()))?;
            if topic != current {
                self.methods
                    .write(methods::SET_TOPIC, &json!({"channel": conversation, "topic": topic}))
                    .await?;
            }
            Ok(())
        })
    }

    fn archive<'a>(&'a self, conversation: &'a str) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move {
            let body = json!({"channel": conversation});
            self.methods.write_unless(methods::ARCHIVE, &body, &["already_archived"]).await.map(drop)
        })
    }

    fn set_group<'a>(&'a self, handle: &'a str, members: &'a [String]) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(self.groups.set(&self.methods, handle, members))
    }
}

pub(super) fn required(value: &Value, what: &str) -> Result<String, Error> {
    value
        .as_str()
        .map(str::to_owned)
        .ok_or_else(|| Error::Unavailable(format!("Slack did not return a {what}")))
}
