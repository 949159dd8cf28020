//! Validates business services.

use pd_base::time::Timestamp;

use crate::command::stored_object::StoredObject;
use crate::decide::configuration::object::ObjectRules;
use crate::id::{ObjectId, TeamId};
use crate::object::validation::{Errors, LABEL_MAX, TEXT_MAX};
use crate::service::business_service::{BusinessService, COUNT_MAX};
use crate::state::State;

impl ObjectRules for BusinessService {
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
        errors.required_text("name", &self.name, LABEL_MAX);
        errors.unless(state.business_services.with_name(&self.name).all(|other| other.id == id), || {
            format!("a business service named `{}` already exists: choose another name", self.name)
        });
        errors.text("description", self.description.as_deref().unwrap_or_default(), TEXT_MAX);
        errors.text("point_of_contact", self.point_of_contact.as_deref().unwrap_or_default(), LABEL_MAX);
        if let Some(team) = self.team {
            errors.unless(state.teams.contains_key(&team), || format!("team: no team with ID {team}"));
        }
        let depends_on =
            state.business_services.get(&id).map(|old| old.depends_on.clone()).unwrap_or_default();
        Self { id, depends_on, created_at, ..self.clone() }.stored()
    }

    fn with_references(&self, ids: &[ObjectId]) -> Box<StoredObject> {
        Self { team: ids.first().copied().map(TeamId::from), ..self.clone() }.stored()
    }
}
