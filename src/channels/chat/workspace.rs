//! The operations with which `pd` manages a platform's channels and user groups.

use std::time::Duration;

use futures_util::future::BoxFuture;
use pd_base::config::{Section, within};
use pd_domain::user::channel::Channel;

use super::{Button, ButtonTarget, Error, Member, Text};

/// Every operation except [`Self::post_summary`] is safe to repeat. None waits for a rate limit: it fails with
/// [`Error::Throttled`], so that the caller can do other work.
pub trait Workspace: Send + Sync + 'static {
    /// The type of the team channels that are in this workspace.
    fn channel(&self) -> Channel;

    fn settings(&self) -> &IncidentChannelSettings;

    /// Returns the member with this verified email address.
    fn find_member<'a>(&'a self, email: &'a str) -> BoxFuture<'a, Result<Option<Member>, Error>>;

    /// Creates a public channel, or returns the one that an earlier call with this name created.
    fn create_channel<'a>(&'a self, name: &'a str) -> BoxFuture<'a, Result<NewChannel, Error>>;

    /// Succeeds without an invitation if the platform does not allow this member in the channel.
    fn invite<'a>(&'a self, conversation: &'a str, member: &'a str) -> BoxFuture<'a, Result<(), Error>>;

    /// Posts an incident's summary, and returns the message's ID.
    fn post_summary<'a>(
        &'a self,
        conversation: &'a str,
        card: &'a Card,
    ) -> BoxFuture<'a, Result<String, Error>>;

    /// Looks for a summary that was posted without its ID being recorded.
    fn find_summary<'a>(&'a self, conversation: &'a str) -> BoxFuture<'a, Result<Option<String>, Error>>;

    /// Replaces the summary's content, unless someone has deleted the message.
    fn update_summary<'a>(
        &'a self,
        conversation: &'a str,
        message: &'a str,
        card: &'a Card,
    ) -> BoxFuture<'a, Result<(), Error>>;

    fn pin<'a>(&'a self, conversation: &'a str, message: &'a str) -> BoxFuture<'a, Result<(), Error>>;

    /// Puts `label` and `text` into the topic, in place of the part that has the same label. The rest of the topic is
    /// kept. Empty text removes the part.
    fn show_in_topic<'a>(
        &'a self,
        conversation: &'a str,
        label: &'a str,
        text: &'a str,
    ) -> BoxFuture<'a, Result<(), Error>>;

    fn archive<'a>(&'a self, conversation: &'a str) -> BoxFuture<'a, Result<(), Error>>;

    /// Replaces the members of a user group, which is created if necessary.
    fn set_group<'a>(&'a self, handle: &'a str, members: &'a [String]) -> BoxFuture<'a, Result<(), Error>>;
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NewChannel {
    pub id: String,
    /// The name that the channel got, which has a suffix if the requested name was taken.
    pub name: String,
    pub url: String,
}

/// A message about an incident, with buttons.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Card {
    pub text: Text,
    pub buttons: Vec<Button>,
    pub target: ButtonTarget,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct IncidentChannelSettings {
    /// The lowest priority that gets a channel automatically, such as 2 for P2.
    pub priority: Option<u8>,
    /// How long a channel stays open after its incident is resolved.
    pub archive_after: Duration,
}

impl IncidentChannelSettings {
    pub(crate) fn read(section: &mut Section<'_, '_>) -> Self {
        let priority = section.text("incident_channel_priority", |name| {
            let level = name.trim().strip_prefix(['P', 'p']).and_then(|digit| digit.parse().ok());
            level
                .filter(|level| (1..=5).contains(level))
                .ok_or_else(|| "expected \"P1\" to \"P5\"".to_owned())
        });
        let delay =
            |text: &str| within(text, Duration::from_secs(1), Duration::from_hours(30 * 24), "1s to 30d");
        let archive_after = section.text("archive_after", delay).unwrap_or(Duration::from_hours(24));
        Self { priority, archive_after }
    }
}
