//! Validates team channels.

use pd_base::time::Timestamp;

use crate::command::stored_object::StoredObject;
use crate::decide::configuration::object::ObjectRules;
use crate::id::{ObjectId, ScheduleId, TeamId};
use crate::notification::team_channel::{
    ANNOUNCERS_MAX, COUNT_MAX, HANDOFFS_MAX, NAME_MAX, ON_CALL_MAX, OnCallSync, TeamChannel,
};
use crate::object::validation::Errors;
use crate::state::State;
use crate::user::channel::{Channel, ExtraField};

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
            let others = state.handoff_channels(*schedule).filter(|other| other.id != id);
            errors.unless(others.count() < ANNOUNCERS_MAX, || {
                format!("handoffs: at most {ANNOUNCERS_MAX} team channels can announce one schedule")
            });
        }
        if let Some(sync) = &self.on_call {
            self.check_on_call(sync, state, id, errors);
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
        let mut schedules = ids.map(ScheduleId::from);
        let on_call = self.on_call.clone().map(|sync| OnCallSync {
            schedules: schedules.by_ref().take(sync.schedules.len()).collect(),
            ..sync
        });
        Self { team, on_call, handoffs: schedules.collect(), ..self.clone() }.stored()
    }
}

impl TeamChannel {
    fn check_on_call(&self, sync: &OnCallSync, state: &State, id: ObjectId, errors: &mut Errors) {
        errors.unless(self.channel == Channel::Slack, || {
            "on_call: only a Slack channel can show who is on call".to_owned()
        });
        errors.unless((1..=ON_CALL_MAX).contains(&sync.schedules.len()), || {
            format!("on_call: name 1 to {ON_CALL_MAX} schedules for the topic and the user group to follow")
        });
        errors.unless(!sync.keep_topic || sync.user_group.is_some(), || {
            "keep_topic: nothing would show who is on call; name a user group, or let pd set the topic"
                .to_owned()
        });
        for schedule in &sync.schedules {
            errors.unless(state.schedules.contains_key(schedule), || {
                format!("on_call: schedule {schedule} not found")
            });
        }
        if let Some(handle) = &sync.user_group {
            let is_allowed = |letter: char| letter.is_alphanumeric() || "-_.".contains(letter);
            errors.unless(handle.chars().all(is_allowed) && handle.chars().count() <= NAME_MAX, || {
                "user_group: expected a handle such as ops-oncall, with letters, digits, `-`, `_` or `.`"
                    .to_owned()
            });
        }
        // Two team channels would keep overwriting each other.
        for other in state.team_channels.values().filter(|other| other.id != id) {
            let Some(theirs) = &other.on_call else { continue };
            errors.unless(sync.user_group.is_none() || sync.user_group != theirs.user_group, || {
                format!("user_group: team channel `{}` already manages this group", other.name)
            });
            let is_same_room = other.endpoint.address.fingerprint == self.endpoint.address.fingerprint;
            errors.unless(!is_same_room || sync.keep_topic || theirs.keep_topic, || {
                format!("on_call: team channel `{}` already sets the topic of this channel", other.name)
            });
        }
    }
}
