//! Incident channels: chat rooms that `pd` creates for one incident each, and archives afterward.
//!
//! The chat platform is updated outside the stages. This record holds the progress, so that any server can continue
//! the work without repeating a step. Since format 8.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::id::{IncidentNumber, UserId};

/// Maximum number of channels that are not archived.
pub const OPEN_MAX: usize = 500;
/// While this many channels are not archived, no more are created automatically.
pub const AUTOMATIC_OPEN_MAX: usize = 100;
/// Maximum number of channels that are created automatically within [`AUTOMATIC_PERIOD`].
pub const AUTOMATIC_MAX: usize = 10;
pub const AUTOMATIC_PERIOD: Duration = Duration::from_mins(15);
/// How long after an incident reaches the priority it can still get a channel automatically. This is shorter than
/// [`AUTOMATIC_PERIOD`], so that the rest of a storm is not worked off in later periods.
pub const AUTOMATIC_WITHIN: Duration = Duration::from_mins(10);
/// Maximum number of users who are invited to one channel.
pub const INVITED_MAX: usize = 200;
/// How long one server has to post the summary before another may look for it and try again.
pub const SUMMARY_CLAIM: Duration = Duration::from_secs(20);

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct IncidentChannel {
    /// The name to give the channel. It is fixed in advance, because a retry finds the channel by its name.
    pub name: Arc<str>,
    pub requested_at: Timestamp,
    /// Whether the incident's priority caused the channel, rather than a user.
    pub is_automatic: bool,
    /// The users who asked for the channel. They are invited even if they are not responders.
    pub requesters: BTreeSet<UserId>,
    /// The platform's ID for the channel, once it exists.
    pub conversation: Option<Arc<str>>,
    pub summary: Summary,
    /// A hash of what the summary and the topic show. It is empty while they differ from each other.
    pub shown: Option<Arc<str>>,
    /// The users who have been invited, or whom the platform does not know. Nobody is invited twice, so that people
    /// can leave.
    pub invited: BTreeSet<UserId>,
    /// When the channel first showed that the incident is resolved.
    pub closed_at: Option<Timestamp>,
    pub is_archived: bool,
    /// Why the latest step failed.
    pub failure: Option<Arc<str>>,
}

/// Returns a channel name such as `inc-12-disk-full-on-db1`.
pub(crate) fn channel_name(number: IncidentNumber, title: &str) -> String {
    const CHARS_MAX: usize = 50;
    let mut name = format!("inc-{number}");
    // Chat platforms agree only on lowercase ASCII letters, digits and hyphens.
    for word in title.split(|letter: char| !letter.is_alphanumeric()).filter(|word| word.is_ascii()) {
        if name.len() + word.len() >= CHARS_MAX {
            break;
        }
        if !word.is_empty() {
            name = format!("{name}-{}", word.to_lowercase());
        }
    }
    name
}

/// The pinned message that describes the incident.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Summary {
    #[default]
    Missing,
    /// A server was about to post the message at this time, so it may exist.
    Claimed(Timestamp),
    /// The platform's ID for the message.
    Posted(Arc<str>),
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum IncidentChannelChange {
    /// A user asks for the channel and for an invitation. If the server asks, the channel is automatic.
    Request,
    Created {
        conversation: Arc<str>,
        name: Arc<str>,
        url: Arc<str>,
    },
    /// Reserves the right to post the summary. This changes nothing while another claim is recent.
    ClaimSummary,
    SummaryPosted(Arc<str>),
    Shown(Arc<str>),
    Invited(UserId),
    Closed,
    Archived,
    /// The incident is open again.
    Reopened,
    /// `None` clears the failure.
    Failed(Option<Arc<str>>),
    /// Deletes the record.
    Forget,
}
