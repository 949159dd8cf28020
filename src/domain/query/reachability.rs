//! Predicts whether a page would reach a user.

use std::collections::BTreeSet;
use std::time::Duration;

use pd_base::time::Timestamp;

use crate::notification::page::page_steps;
use crate::user::{Channel, Urgency, User};

/// The expected result of paging a user.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Reachability {
    /// A message can be sent.
    Reached {
        channel: Channel,
        /// The delay between the page and the message. Earlier notifications that cannot be sent fail immediately,
        /// so they add no delay.
        after: Duration,
        /// Whether a notification rule sends the message. If the user has no rule for this urgency, their first
        /// contact method is used immediately.
        by_rule: bool,
    },
    /// The user has no contact method.
    NoContactMethod,
    /// The page would use only these channels, and none of them has a provider configured.
    NoProvider(Vec<Channel>),
}

impl Reachability {
    pub fn is_reachable(&self) -> bool {
        matches!(self, Self::Reached { .. })
    }
}

/// Returns the expected result of paging `user` at this urgency. `channels` lists the channels that have a
/// provider.
pub fn reachability(user: &User, urgency: Urgency, channels: &BTreeSet<Channel>) -> Reachability {
    let steps = page_steps(user, urgency, Timestamp::EPOCH);
    if steps.is_empty() {
        return Reachability::NoContactMethod;
    }
    match steps.iter().find(|step| channels.contains(&step.contact.channel)) {
        // Earlier steps fail immediately, and a failure starts the next step without its delay. Only the first
        // step's delay counts.
        Some(step) => Reachability::Reached {
            channel: step.contact.channel,
            after: steps[0].due.since(Timestamp::EPOCH),
            by_rule: step.rule.is_some(),
        },
        None => {
            let channels: BTreeSet<Channel> = steps.iter().map(|step| step.contact.channel).collect();
            Reachability::NoProvider(channels.into_iter().collect())
        }
    }
}
