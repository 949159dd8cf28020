//! Decides who can see keys and private data, and provides the placeholders that everyone else sees.
//!
//! A hidden value is shown as `(hidden PXXXXXX)`, where `PXXXXXX` is the ID of the object that holds the value.
//! Sending that placeholder back in an update leaves the value unchanged.

mod keys;

use std::collections::BTreeSet;
use std::sync::OnceLock;

use pd_base::time::Timestamp;
use url::Url;

use super::on_call::{OnCallQuery, on_call_entries};
use crate::access::Access;
use crate::event::routing_key::RoutingKey;
use crate::id::{HeartbeatId, IntegrationId, ObjectId, UserId};
use crate::on_call::schedule::Calendar;
use crate::span::Span;
use crate::state::State;
use crate::user::channel::PrivateData;
use crate::user::{ContactMethod, User};

pub use self::keys::{hide_keys, hide_keys_from, without_keys};

/// The viewer's relationship to the owner of the data.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Relation {
    SameUser,
    /// The viewer and the owner are currently on call together, and the account lets such users see each other's
    /// contact data.
    Colleague,
    Other,
}

/// Whether a viewer with this access level and relation can see the data. Visibility depends on nothing else.
pub fn is_visible(data: PrivateData, access: Access, relation: Relation) -> bool {
    match data {
        PrivateData::Key => access >= Access::Configure,
        PrivateData::Credential | PrivateData::CalendarDetails => {
            access >= Access::Administer || relation == Relation::SameUser
        }
        PrivateData::Contact => access >= Access::Administer || relation != Relation::Other,
    }
}

/// Returns the category of private data that a contact method's address belongs to, or `None` if the address is
/// public.
pub(crate) fn contact_privacy(user: &User, method: &ContactMethod) -> Option<PrivateData> {
    // A user's primary email address is visible to everyone.
    method.channel.spec().privacy.filter(|_| method.address.fingerprint != user.email.fingerprint)
}

/// A user or token that views other users' data.
#[derive(Debug)]
pub struct Viewer<'a> {
    access: Access,
    user: Option<UserId>,
    /// The state and time used to find colleagues. Set only if colleagues can see each other's contact data.
    on_call: Option<(&'a State, Timestamp)>,
    colleagues: OnceLock<BTreeSet<UserId>>,
}

impl<'a> Viewer<'a> {
    /// Creates a viewer with this access, acting as `user`. If `on_call` is set, users who are on call together at
    /// that time can see each other's contact data.
    pub fn new(access: Access, user: Option<UserId>, on_call: Option<(&'a State, Timestamp)>) -> Self {
        Self { access, user, on_call, colleagues: OnceLock::new() }
    }

    /// Creates a read-only viewer that has no user.
    pub fn anonymous() -> Self {
        Self::new(Access::Observe, None, None)
    }

    /// Returns a contact method's address, redacted if the viewer may not see it. `plain` is the decrypted address.
    pub fn address(&self, user: &User, method: &ContactMethod, plain: String) -> String {
        match contact_privacy(user, method) {
            Some(data) if !self.can_see(data, user.id) => address_placeholder(method, &plain),
            _ => plain,
        }
    }

    /// Returns the address of an event subscriber, redacted if the viewer may not see it.
    pub fn subscriber_address(&self, id: ObjectId, plain: String) -> String {
        let is_visible = is_visible(PrivateData::Key, self.access, Relation::Other);
        if is_visible { plain } else { url_placeholder(&plain, id) }
    }

    /// Whether the viewer may see the calendar's event titles, or anything derived from them.
    pub fn sees_calendar_details(&self, calendar: &Calendar) -> bool {
        // A manager can create a feed for any user, so being a feed's only user does not prove ownership. The owner
        // is the user who supplied the URL.
        let is_own = self.user.is_some_and(|user| match calendar.url() {
            Some(url) => url.added_by == Some(user),
            None => calendar.users == [user],
        });
        is_visible(
            PrivateData::CalendarDetails,
            self.access,
            if is_own { Relation::SameUser } else { Relation::Other },
        )
    }

    fn can_see(&self, data: PrivateData, owner: UserId) -> bool {
        let relation = if self.user == Some(owner) { Relation::SameUser } else { Relation::Other };
        // Colleagues are computed only if they can affect the result.
        is_visible(data, self.access, relation)
            || is_visible(data, self.access, Relation::Colleague) && self.colleagues().contains(&owner)
    }

    fn colleagues(&self) -> &BTreeSet<UserId> {
        self.colleagues.get_or_init(|| match (self.user, self.on_call) {
            (Some(user), Some((state, now))) => colleagues(state, user, now),
            _ => BTreeSet::new(),
        })
    }
}

/// Returns the users who are on call at `now` for any of the same escalation policies as `user`.
fn colleagues(state: &State, user: UserId, now: Timestamp) -> BTreeSet<UserId> {
    let range = Span { start: now, end: now };
    let query =
        |users, policies| OnCallQuery { users, policies, schedules: Vec::new(), range, first_only: false };
    let policies: BTreeSet<_> = on_call_entries(state, &query(vec![user], Vec::new()))
        .into_iter()
        .map(|entry| entry.policy)
        .collect();
    if policies.is_empty() {
        // An empty list would match all policies.
        return BTreeSet::new();
    }
    let all = on_call_entries(state, &query(Vec::new(), policies.into_iter().collect()));
    all.into_iter().map(|entry| entry.user).collect()
}

/// Returns the placeholder shown instead of a value that belongs to the object with this ID.
pub fn placeholder(id: ObjectId) -> String {
    format!("{PLACEHOLDER_START}{id})")
}

const PLACEHOLDER_START: &str = "(hidden ";

/// Returns the placeholder for a contact method's address. For a URL, it keeps the origin and hides the parts that
/// may contain credentials.
pub fn address_placeholder(method: &ContactMethod, plain: &str) -> String {
    url_placeholder(plain, method.id.object_id())
}

fn url_placeholder(plain: &str, id: ObjectId) -> String {
    let url = Url::parse(plain.trim()).ok();
    let origin = url.map(|url| url.origin()).filter(url::Origin::is_tuple);
    origin.map_or_else(
        || placeholder(id),
        |origin| format!("{}/{}", origin.ascii_serialization(), placeholder(id)),
    )
}

/// Returns the ID of the object that a placeholder refers to, or `None` if `text` is not a placeholder.
pub fn placeholder_id(text: &str) -> Option<ObjectId> {
    let (_, id) = text.trim().strip_suffix(')')?.rsplit_once(PLACEHOLDER_START)?;
    id.parse().ok()
}

pub fn key_of(state: &State, id: ObjectId) -> Option<RoutingKey> {
    let integration = state.integration(IntegrationId::from(id));
    let heartbeat = || state.heartbeats.get(&HeartbeatId::from(id)).map(|heartbeat| heartbeat.key);
    integration.map(|(_, integration)| integration.routing_key).or_else(heartbeat)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test may fail")]

    use super::*;
    use Access::{Administer, Configure, Observe, Respond};
    use Relation::{Colleague, Other, SameUser};

    #[test]
    fn visibility_depends_on_access_level_and_relationship_to_owner() {
        for (data, access, expected) in [
            // The results are for the same user, an on-call colleague, and anyone else.
            (PrivateData::Key, Observe, [false, false, false]),
            (PrivateData::Key, Respond, [false, false, false]),
            (PrivateData::Key, Configure, [true, true, true]),
            (PrivateData::Key, Administer, [true, true, true]),
            (PrivateData::Credential, Observe, [true, false, false]),
            (PrivateData::Credential, Respond, [true, false, false]),
            (PrivateData::Credential, Configure, [true, false, false]),
            (PrivateData::Credential, Administer, [true, true, true]),
            (PrivateData::Contact, Observe, [true, true, false]),
            (PrivateData::Contact, Respond, [true, true, false]),
            (PrivateData::Contact, Configure, [true, true, false]),
            (PrivateData::Contact, Administer, [true, true, true]),
        ] {
            let seen = [SameUser, Colleague, Other].map(|relation| is_visible(data, access, relation));
            assert_eq!(seen, expected, "{data:?} {access:?}");
        }
    }

    #[test]
    fn url_placeholder_shows_only_the_origin() {
        let id: ObjectId = "PABC123".parse().unwrap();
        for (plain, shown) in [
            ("https://hooks.example.org/T0/B0/secret", "https://hooks.example.org/(hidden PABC123)"),
            ("https://ann:secret@Example.org:8443?k=secret", "https://example.org:8443/(hidden PABC123)"),
            (r"https:\\example.org\secret", "https://example.org/(hidden PABC123)"),
            ("token:secret", "(hidden PABC123)"),
            ("secret", "(hidden PABC123)"),
        ] {
            assert_eq!(url_placeholder(plain, id), shown);
            assert_eq!(placeholder_id(shown), Some(id), "{shown}");
        }
        for value in ["", "+49 151 1", "https://example.org/(hidden)", "(hidden PABC123) x", "(hidden x)"] {
            assert_eq!(placeholder_id(value), None, "{value}");
        }
    }
}
