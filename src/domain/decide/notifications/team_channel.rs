//! Validates team channels.

use pd_base::time::Timestamp;

use crate::command::stored_object::StoredObject;
use crate::decide::configuration::object::ObjectRules;
use crate::id::{ObjectId, ScheduleId, TeamId};
use crate::notification::team_channel::{ANNOUNCERS_MAX, COUNT_MAX, HANDOFFS_MAX, NAME_MAX, TeamChannel};
use crate::object::validation::Errors;
use crate::state::State;
use crate::user::channel::ExtraField;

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
        if let Some(team) = self.team {
            errors.unless(state.teams.contains_key(&team), || format!("team: team {team} not found"));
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
        let mut ids = ids.iter().copied();
        let team = self.team.and_then(|_| ids.next()).map(TeamId::from);
        Self { team, handoffs: ids.map(ScheduleId::from).collect(), ..self.clone() }.stored()
    }
}
