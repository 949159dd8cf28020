//! Finds the state's table for a type or a kind of object.

use std::sync::Arc;

use pd_base::kind::Kind;
use serde::Serialize;

use super::State;
use crate::access::token::Token;
use crate::command::stored_object::StoredObject;
use crate::id::ObjectId;
use crate::map_diff::changed_keys;
use crate::notification::forward::Forward;
use crate::notification::team_channel::TeamChannel;
use crate::notification::webhook::WebhookSubscription;
use crate::object::tag::Tag;
use crate::object::{AnyObject, Object, Table};
use crate::on_call::policy::EscalationPolicy;
use crate::on_call::schedule::{Calendar, Feed, Schedule};
use crate::service::Service;
use crate::service::business_service::BusinessService;
use crate::service::heartbeat::Heartbeat;
use crate::service::maintenance::MaintenanceWindow;
use crate::user::User;
use crate::user::team::Team;

/// An object type that has a table in the state.
pub trait InState: Object {
    fn table(state: &State) -> &Table<Self>;

    fn table_mut(state: &mut State) -> &mut Table<Self>;
}

macro_rules! in_state {
    ($($object:ty => $table:ident,)+) => {$(
        impl InState for $object {
            fn table(state: &State) -> &Table<Self> {
                &state.$table
            }

            fn table_mut(state: &mut State) -> &mut Table<Self> {
                &mut state.$table
            }
        }
    )+};
}

in_state! {
    BusinessService => business_services,
    Calendar => calendars,
    EscalationPolicy => policies,
    Feed => feeds,
    Forward => forwards,
    Heartbeat => heartbeats,
    MaintenanceWindow => windows,
    Schedule => schedules,
    Service => services,
    Tag => tags,
    Team => teams,
    TeamChannel => team_channels,
    Token => tokens,
    User => users,
    WebhookSubscription => webhooks,
}

impl StoredObject {
    /// Inserts or replaces the object in its table. Returns whether it is new.
    pub(crate) fn insert_into(&self, state: &mut State) -> bool {
        fn insert<T: InState>(state: &mut State, object: &T) -> bool {
            T::table_mut(state).insert(Arc::new(object.clone())).is_none()
        }
        match self {
            Self::Webhook(webhook) => insert(state, webhook),
            Self::TeamChannel(channel) => insert(state, channel),
            Self::Forward(forward) => insert(state, forward),
            Self::BusinessService(service) => insert(state, service),
            Self::Tag(tag) => insert(state, tag),
        }
    }
}

/// A type-erased table for any kind of object.
pub trait AnyTable {
    fn object(&self, id: ObjectId) -> Option<&dyn AnyObject>;

    fn count(&self) -> usize;

    fn id_by_unique_key(&self, key: &str) -> Option<ObjectId>;

    /// Returns the IDs of the objects with this name, in ID order.
    fn ids_by_name(&self, name: &str) -> Vec<ObjectId>;

    /// Returns the names of the objects in this table that refer to `id`. An object without a name is identified by
    /// its ID.
    fn referrer_names(&self, id: ObjectId) -> Vec<String>;

    /// Returns a function that removes an object from the corresponding table of a given state.
    fn remover(&self) -> fn(&mut State, ObjectId);

    /// Returns the IDs of the objects that were created, changed or deleted since `old`, in ID order.
    fn changed_since(&self, old: &State) -> Vec<ObjectId>;
}

impl<T: InState + PartialEq + Serialize> AnyTable for Table<T> {
    fn object(&self, id: ObjectId) -> Option<&dyn AnyObject> {
        self.get(&T::Id::from(id)).map(|object| &**object as &dyn AnyObject)
    }

    fn count(&self) -> usize {
        self.len()
    }

    fn id_by_unique_key(&self, key: &str) -> Option<ObjectId> {
        self.with_unique_key(key).map(|object| object.id().into())
    }

    fn ids_by_name(&self, name: &str) -> Vec<ObjectId> {
        self.with_name(name).map(|object| object.id().into()).collect()
    }

    fn referrer_names(&self, id: ObjectId) -> Vec<String> {
        let name_or_id = |object: &T| match Object::name(object).trim() {
            "" => Into::<ObjectId>::into(object.id()).to_string(),
            name => name.to_owned(),
        };
        self.referrers(id).map(|object| name_or_id(object)).collect()
    }

    fn remover(&self) -> fn(&mut State, ObjectId) {
        |state, id| _ = T::table_mut(state).remove(&T::Id::from(id))
    }

    fn changed_since(&self, old: &State) -> Vec<ObjectId> {
        changed_keys(T::table(old), self).map(Into::into).collect()
    }
}

impl State {
    /// Returns the table for `kind`, or `None` if that kind has no table.
    pub fn table(&self, kind: Kind) -> Option<&dyn AnyTable> {
        Some(match kind {
            Kind::User => &self.users,
            Kind::Team => &self.teams,
            Kind::TeamChannel => &self.team_channels,
            Kind::Schedule => &self.schedules,
            Kind::Policy => &self.policies,
            Kind::Service => &self.services,
            Kind::Heartbeat => &self.heartbeats,
            Kind::Window => &self.windows,
            Kind::Webhook => &self.webhooks,
            Kind::Forward => &self.forwards,
            Kind::BusinessService => &self.business_services,
            Kind::Tag => &self.tags,
            Kind::Calendar => &self.calendars,
            Kind::Feed => &self.feeds,
            Kind::Token => &self.tokens,
            Kind::EventRule | Kind::Priority => return None,
        })
    }

    /// Returns the objects of this kind as [`StoredObject`]s. Empty for kinds that have no such variant.
    pub(crate) fn stored(&self, kind: Kind) -> Box<dyn Iterator<Item = Box<StoredObject>> + Send + '_> {
        match kind {
            Kind::Webhook => Box::new(
                self.webhooks.values().map(|webhook| Box::new(StoredObject::Webhook((**webhook).clone()))),
            ),
            Kind::Forward => Box::new(self.forwards.values().map(|forward| (**forward).clone().stored())),
            Kind::TeamChannel => {
                Box::new(self.team_channels.values().map(|channel| (**channel).clone().stored()))
            }
            Kind::BusinessService => {
                Box::new(self.business_services.values().map(|business| (**business).clone().stored()))
            }
            Kind::Tag => Box::new(self.tags.values().map(|tag| (**tag).clone().stored())),
            Kind::User
            | Kind::Team
            | Kind::Schedule
            | Kind::Policy
            | Kind::Service
            | Kind::Heartbeat
            | Kind::EventRule
            | Kind::Window
            | Kind::Calendar
            | Kind::Feed
            | Kind::Token
            | Kind::Priority => Box::new(std::iter::empty()),
        }
    }

    /// Returns the objects that were created, changed or deleted since `old`, ordered by kind.
    pub fn changed_objects(&self, old: &State) -> impl Iterator<Item = (Kind, ObjectId)> {
        let tables = Kind::ALL.iter().filter_map(move |kind| Some((*kind, self.table(*kind)?)));
        tables.flat_map(move |(kind, table)| table.changed_since(old).into_iter().map(move |id| (kind, id)))
    }

    pub fn object(&self, kind: Kind, id: ObjectId) -> Option<&dyn AnyObject> {
        self.table(kind)?.object(id)
    }
}
