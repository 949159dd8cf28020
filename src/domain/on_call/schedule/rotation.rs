//! Changes the users in a layer's rotation without changing who has the current shift.
//!
//! The user for a shift is derived from the shift number and the number of users, so simply appending a user to the
//! list could hand the current shift to someone else.

use pd_base::time::Timestamp;
use pd_base::zone::Zone;
use serde::{Deserialize, Serialize};

use super::Layer;
use crate::id::UserId;

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct RotationChange {
    /// All users in their new rotation order. If empty, the order is unchanged.
    pub order: Vec<UserId>,
    /// Users to add. They join the end of the rotation, after every existing user's next shift.
    pub add: Vec<UserId>,
    /// Users to remove. The users after them move up.
    pub remove: Vec<UserId>,
    /// When the change takes effect. If `None`, it takes effect immediately. Added in format 7.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub from: Option<Timestamp>,
}

impl Layer {
    /// Returns the layer's users after the change. If the user who has the current shift is removed, the next user
    /// takes over the rest of that shift.
    pub fn users_after(&self, change: &RotationChange, zone: &Zone, now: Timestamp) -> Vec<UserId> {
        let at = now.max(self.start);
        let mut users = self.users.clone();
        users.rotate_left(self.turn_among(self.users.len(), zone, at).1);
        if !change.order.is_empty() {
            let first = users.iter().find_map(|user| change.order.iter().position(|ordered| ordered == user));
            users.clone_from(&change.order);
            users.rotate_left(first.unwrap_or(0));
        }
        users.retain(|user| !change.remove.contains(user));
        for user in &change.add {
            if !users.contains(user) {
                users.push(*user);
            }
        }
        let index = self.turn_among(users.len(), zone, at).1;
        users.rotate_right(index);
        users
    }
}
