//! Validates event forwarding destinations, and records their progress.

use pd_base::time::Timestamp;

use crate::command::stored_object::StoredObject;
use crate::command::{CommandOutput, Rejection};
use crate::decide::check;
use crate::decide::configuration::object::ObjectRules;
use crate::decide::draft::Draft;
use crate::fact::Fact;
use crate::id::{ObjectId, ServiceId};
use crate::notification::forward::queue::Progress;
use crate::notification::forward::{COUNT_MAX, Forward, NAME_MAX, PER_SERVICE_MAX, Receiver};
use crate::object::validation::Errors;
use crate::state::State;

pub(crate) fn advance(draft: &mut Draft, progress: &Progress) -> Result<CommandOutput, Rejection> {
    check::find::<Forward>(draft, progress.forward)?;
    draft.emit(Fact::ForwardAdvanced { progress: Box::new(progress.clone()), at: draft.now });
    Ok(CommandOutput::Changed)
}

impl ObjectRules for Forward {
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
        errors.unless(state.forwards.with_name(&self.name).all(|other| other.id == id), || {
            format!("a forward named `{}` already exists: choose another name", self.name)
        });
        errors.unless(state.services.contains_key(&self.service), || {
            format!("service: no service with ID {}", self.service)
        });
        let others = state.forwards.referrers(self.service).filter(|other| other.id != id);
        errors.unless(others.count() < PER_SERVICE_MAX, || {
            format!("the service already has {PER_SERVICE_MAX} forwards: delete one first")
        });
        let needs_key = matches!(self.to, Receiver::Pagerduty | Receiver::Opsgenie);
        errors.unless(!needs_key || self.endpoint.secret.is_some(), || {
            "key is required: use the key of an integration at the destination".to_owned()
        });
        Self { id, created_at, ..self.clone() }.stored()
    }

    fn with_references(&self, ids: &[ObjectId]) -> Box<StoredObject> {
        Self { service: ids.first().map_or(self.service, |id| ServiceId::from(*id)), ..self.clone() }.stored()
    }
}
