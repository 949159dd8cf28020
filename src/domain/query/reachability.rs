//! Whether a page would reach a user.

use std::collections::BTreeSet;
use std::time::Duration;

use pd_base::time::Timestamp;

use crate::notification::page::page_steps;
use crate::user::{Channel, Urgency, User};

/// Result of a page to a user.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Reachability {
    /// A message can be sent.
    Reached {
        channel: Channel,
        /// The delay after the page. Notifications before it cannot be sent, and are given up at once.
        after: Duration,
        /// `false`: there is no rule for this urgency, so the first contact method is used at once.
        by_rule: bool,
    },
    /// The user has no contact method.
    NoContactMethod,
    /// No provider is configured for these channels, and the page would use no others.
    NoProvider(Vec<Channel>),
}

impl Reachability {
    pub fn is_reachable(&self) -> bool {
        matches!(self, Self::Reached { .. })
    }
}

/// Result of a page of this urgency, if messages can be sent by these channels.
pub fn reachability(user: &User, urgency: Urgency, channels: &BTreeSet<Channel>) -> Reachability {
    let steps = page_steps(user, urgency, Timestamp::EPOCH);
    if steps.is_empty() {
        return Reachability::NoContactMethod;
    }
    match steps.iter().find(|step| channels.contains(&step.contact.channel)) {
        // Notifications before it fail at once, and then the next planned one is not waited for.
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
