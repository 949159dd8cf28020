//! Team channels: chat rooms and mailing lists in which levels of escalation policies post. Nobody is known to read them,
//! so a post never counts as reaching somebody.

use std::sync::Arc;

use pd_base::fields::is_default;
use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::channel::{Channel, ExtraField};
use super::errors::Errors;
use super::id::{ObjectId, ScheduleId, TeamId};
use super::incident::Incident;
use super::incident_event::EventType;
use super::incidents::state::{State, StoredObject};
use super::incidents::table::{Object, ObjectRules, object_fields};
use super::subscriber::{Endpoint, Subscriber};
use super::user::ContactHealth;

const COUNT_MAX: usize = 2_000;
const NAME_MAX: usize = 100;
const HANDOFFS_MAX: usize = 50;
/// So that the posts for the handoffs of one decision fit into a journal entry.
const ANNOUNCERS_MAX: usize = 5;

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct TeamChannel {
    pub id: ObjectId,
    /// Unique, because policies in files refer to it.
    pub name: Arc<str>,
    /// Never changes: posts that wait are queued by it.
    pub channel: Channel,
    #[serde(flatten)]
    pub endpoint: Endpoint,
    /// The schedules whose handoffs are announced here. From format 7.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub handoffs: Vec<ScheduleId>,
    /// Ignored in requests.
    #[serde(default, skip_serializing_if = "is_default")]
    pub health: ContactHealth,
    pub created_at: Timestamp,
}

impl TeamChannel {
    /// As requested: it gets its id and time when the command is decided.
    pub fn requested(
        name: &str,
        channel: Channel,
        endpoint: Endpoint,
        handoffs: Vec<ScheduleId>,
    ) -> Box<StoredObject> {
        let (id, health, created_at) = (ObjectId::FIRST, ContactHealth::default(), Timestamp::EPOCH);
        Self { id, name: name.trim().into(), channel, endpoint, handoffs, health, created_at }.stored()
    }

    pub fn stored(self) -> Box<StoredObject> {
        Box::new(StoredObject::TeamChannel(self))
    }

    /// The channel with this name, if teams can have it.
    ///
    /// # Errors
    /// Lists those that they can have.
    pub fn channel_named(name: &str) -> Result<Channel, String> {
        let all = || Channel::of_users().filter(|channel| channel.spec().for_teams);
        all().find(|channel| channel.name().eq_ignore_ascii_case(name.trim())).ok_or_else(|| {
            format!("`{name}` is not one of {}", all().map(Channel::name).collect::<Vec<_>>().join(", "))
        })
    }
}

impl Object for TeamChannel {
    object_fields!(Kind::TeamChannel, id: ObjectId, name: name, table: team_channels);

    fn references(&self) -> Vec<ObjectId> {
        self.handoffs.iter().map(|id| id.object_id()).collect()
    }
}

impl ObjectRules for TeamChannel {
    fn count_max(&self) -> usize {
        COUNT_MAX
    }

    fn accept(
        &self,
        state: &State,
        id: ObjectId,
        created_at: Timestamp,
        errors: &mut Errors,
    ) -> Box<StoredObject> {
        errors.required_text("name", &self.name, NAME_MAX);
        errors.unless(state.team_channels.with_name(&self.name).all(|other| other.id == id), || {
            format!("a team channel named `{}` already exists: choose another name", self.name)
        });
        let takes_secret = self.channel.spec().extra == Some(ExtraField::Secret);
        errors.unless(takes_secret || self.endpoint.secret.is_none(), || {
            "secret: not supported for this channel type".to_owned()
        });
        errors.unless(self.handoffs.len() <= HANDOFFS_MAX, || {
            format!("handoffs: a team channel can announce at most {HANDOFFS_MAX} schedules")
        });
        for schedule in &self.handoffs {
            errors.unless(state.schedules.contains_key(schedule), || {
                format!("handoffs: schedule {schedule} not found")
            });
            let others = state.team_channels.referrers(*schedule).filter(|other| other.id != id);
            errors.unless(others.count() < ANNOUNCERS_MAX, || {
                format!("handoffs: at most {ANNOUNCERS_MAX} team channels can announce one schedule")
            });
        }
        let old = state.team_channels.get(&id);
        errors.unless(old.is_none_or(|old| old.channel == self.channel), || {
            "the type of a team channel cannot be changed: create a new channel".to_owned()
        });
        let same = old.filter(|old| old.endpoint.address == self.endpoint.address);
        let health = same.map(|old| old.health.clone()).unwrap_or_default();
        Self { id, health, created_at, ..self.clone() }.stored()
    }

    fn with_references(&self, ids: &[ObjectId]) -> Box<StoredObject> {
        Self { handoffs: ids.iter().copied().map(ScheduleId::from).collect(), ..self.clone() }.stored()
    }
}

impl Subscriber for TeamChannel {
    fn endpoint(&self) -> &Endpoint {
        &self.endpoint
    }

    /// Policies say what is posted there.
    fn wants(&self, _: EventType, _: &Incident, _: &[TeamId]) -> bool {
        false
    }

    fn with_endpoint(&self, endpoint: Endpoint) -> Box<StoredObject> {
        Self { endpoint, ..self.clone() }.stored()
    }
}
