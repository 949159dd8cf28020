//! Team channels are the chat rooms and mailing lists that a level of an escalation policy can post to. There is no
//! guarantee that anyone reads them, so a post never counts as reaching someone.

use std::sync::Arc;

use pd_base::fields::is_default;
use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::endpoint::Endpoint;
use crate::id::{ObjectId, ScheduleId, TeamId};
use crate::object::{Object, object_fields};
use crate::user::ContactHealth;
use crate::user::channel::Channel;

pub(crate) const COUNT_MAX: usize = 2_000;
pub(crate) const NAME_MAX: usize = 100;
pub(crate) const HANDOFFS_MAX: usize = 50;
/// Maximum number of schedules that one topic or user group follows.
pub(crate) const ON_CALL_MAX: usize = 20;
/// Maximum number of team channels that announce the handoffs of one schedule. The limit ensures that the handoff
/// posts of one decision fit in a journal entry.
pub(crate) const ANNOUNCERS_MAX: usize = 5;

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct TeamChannel {
    pub id: ObjectId,
    /// The name, which must be unique because policies in configuration files refer to team channels by name.
    pub name: Arc<str>,
    /// The kind of channel. It cannot be changed, because pending posts are queued by channel.
    pub channel: Channel,
    #[serde(flatten)]
    pub endpoint: Endpoint,
    /// The schedules whose handoffs are announced in this channel. Since format 7.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub handoffs: Vec<ScheduleId>,
    /// The team that owns the channel. Since format 8.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub team: Option<TeamId>,
    /// How Slack shows who is on call. Since format 8.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub on_call: Option<OnCallSync>,
    /// The delivery health of the team channel. If an API request sets this field, the value is ignored.
    #[serde(default, skip_serializing_if = "is_default")]
    pub health: ContactHealth,
    pub created_at: Timestamp,
}

/// Keeps a channel's topic, a user group, or both in step with who is on call.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct OnCallSync {
    pub schedules: Vec<ScheduleId>,
    /// Whether to leave the topic alone.
    pub keep_topic: bool,
    /// The group's handle, in lowercase and without the `@`.
    pub user_group: Option<Arc<str>>,
}

impl OnCallSync {
    /// Returns `None` if there are neither schedules nor a user group. A blank group counts as none.
    pub fn new(schedules: Vec<ScheduleId>, keep_topic: bool, user_group: Option<&str>) -> Option<Self> {
        let handle = user_group.map(|typed| typed.trim().trim_start_matches('@').to_lowercase());
        let user_group = handle.filter(|handle| !handle.is_empty()).map(Arc::from);
        (!schedules.is_empty() || user_group.is_some()).then_some(Self { schedules, keep_topic, user_group })
    }
}

impl TeamChannel {
    /// Returns the schedules that the topic or the user group follows.
    pub fn on_call_schedules(&self) -> &[ScheduleId] {
        self.on_call.as_ref().map_or(&[], |sync| &sync.schedules)
    }

    /// Returns the notification channel with this name, if team channels can use it.
    ///
    /// # Errors
    /// Returns an error that lists the available channels if the name matches none of them.
    pub fn channel_named(name: &str) -> Result<Channel, String> {
        let all = || Channel::for_users().filter(|channel| channel.spec().for_teams);
        all().find(|channel| channel.name().eq_ignore_ascii_case(name.trim())).ok_or_else(|| {
            format!("`{name}` is not one of {}", all().map(Channel::name).collect::<Vec<_>>().join(", "))
        })
    }
}

impl Object for TeamChannel {
    object_fields!(Kind::TeamChannel, id: ObjectId, name: name);

    fn references(&self) -> Vec<ObjectId> {
        let schedules = self.on_call_schedules().iter().chain(&self.handoffs).map(|id| id.object_id());
        self.team.map(TeamId::object_id).into_iter().chain(schedules).collect()
    }
}
