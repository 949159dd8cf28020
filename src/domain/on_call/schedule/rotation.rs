//! Changes who takes turns in a layer, so that the present turn stays with its user.
//!
//! A turn's user follows from its number and the number of users. Just adding one to the list would put anybody on call.

use pd_base::time::Timestamp;
use pd_base::zone::Zone;
use serde::{Deserialize, Serialize};

use super::Layer;
use crate::id::UserId;

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct RotationChange {
    /// All users, in the order in which they follow each other; empty: as before.
    pub order: Vec<UserId>,
    /// Their turns come after everybody else's next.
    pub add: Vec<UserId>,
    /// Those after them move up.
    pub remove: Vec<UserId>,
    /// When it takes effect; `None`: now. From format 7.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub from: Option<Timestamp>,
}

impl Layer {
    /// Its list of users after the change. If the user whose turn it is goes, the next one has the rest of that turn.
    pub fn users_after(&self, change: &RotationChange, zone: &Zone, now: Timestamp) -> Vec<UserId> {
        let at = now.max(self.start);
        let mut users = self.users.clone();
        users.rotate_left(self.turn_among(self.users.len(), zone, at).1);
        if !change.order.is_empty() {
            let first = users.iter().find_map(|user| change.order.iter().position(|it| it == user));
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
