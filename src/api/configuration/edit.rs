//! Edits a single object for the web app, with the validation, plan and permission check of `pd apply`.
//!
//! The caller's route must require the manager role, as the routes that apply a configuration do.

use std::collections::BTreeSet;

use pd_as_code::ConfigContext;
use pd_domain::access::Access;
use pd_domain::command::Operation;
use pd_domain::command::desired::{Deletion, Desired};
use pd_domain::id::ObjectId;
use pd_domain::state::State;
use pd_wire::configuration::{Apply, Configuration, Plan, Rename};

use super::commands::checked_size;
use super::{DryRun, Scope, config_context, plan, priorities};
use crate::rest::context::RequestContext;
use crate::rest::error::Error;

#[derive(Default)]
pub struct Edit {
    /// The object that is changed, or `None` for a new object or the global rules.
    pub id: Option<ObjectId>,
    pub configuration: Configuration,
    pub rename: Option<Rename>,
    /// What to delete, with its name.
    pub deletion: Option<(Deletion, String)>,
}

/// An edit that is valid and permitted.
pub struct PlannedEdit {
    pub plan: Plan,
    /// The state after the edit.
    pub state: State,
    desired: Vec<Desired>,
    revision: u64,
}

/// Exports the global rules, and the object with this ID.
pub fn export(cx: &RequestContext, state: &State, id: Option<ObjectId>) -> Result<Configuration, Error> {
    let view = cx.view()?;
    let priorities = priorities(cx)?;
    let only = BTreeSet::from_iter(id);
    let context =
        ConfigContext { only: Some(&only), ..config_context(cx, state, &priorities, None, view.now) };
    Ok(pd_as_code::export(context, &view.viewer))
}

impl Edit {
    pub async fn plan(self, cx: &RequestContext) -> Result<PlannedEdit, Error> {
        if self.configuration.users.is_some() && cx.access() < Access::Administer {
            return Err(Error::denied("only an admin can edit a user"));
        }
        let only = BTreeSet::from_iter(self.id);
        let scope = Scope { team: None, only: Some(&only), deletion: self.deletion };
        let request = Apply { configuration: self.configuration, rename: self.rename, ..Apply::default() };
        let DryRun { plan, desired, state } = plan(cx, scope, request).await?;
        for object in &desired {
            checked_size(object)?;
        }
        Ok(PlannedEdit { plan, state, desired, revision: cx.state.audit_total })
    }
}

impl PlannedEdit {
    /// Applies the edit atomically. Fails if someone has changed the same object since it was planned.
    pub async fn apply(&self, cx: &mut RequestContext) -> Result<(), Error> {
        let operation =
            Operation::ConfigureIfUnchanged { desired: self.desired.clone(), revision: self.revision };
        cx.submit_part(operation).await.map(drop)
    }
}
