//! Commands for dependencies between services.

use std::collections::BTreeMap;

use crate::command::{CommandOutput, Rejection};
use crate::decide::check::{self, Errors};
use crate::decide::draft::Draft;
use crate::fact::Fact;
use crate::id::ObjectId;
use crate::service::dependency::{DEPENDENCIES_MAX, Dependency};

/// Maximum number of dependencies per command. The limit ensures that the command's facts fit into one journal
/// entry.
const CHANGES_MAX: usize = 100;

pub(crate) fn add(draft: &mut Draft, dependencies: &[Dependency]) -> Result<CommandOutput, Rejection> {
    change(draft, dependencies, |depends_on, supporting| depends_on.push(supporting))
}

pub(crate) fn remove(draft: &mut Draft, dependencies: &[Dependency]) -> Result<CommandOutput, Rejection> {
    change(draft, dependencies, |depends_on, supporting| {
        depends_on.retain(|existing| *existing != supporting)
    })
}

fn change(
    draft: &mut Draft,
    dependencies: &[Dependency],
    edit: fn(&mut Vec<ObjectId>, ObjectId),
) -> Result<CommandOutput, Rejection> {
    if dependencies.len() > CHANGES_MAX {
        let count = dependencies.len();
        return Err(check::invalid(format!(
            "too many relationships in one request: {count} (maximum {CHANGES_MAX})"
        )));
    }
    let mut lists = BTreeMap::new();
    for Dependency { dependent, supporting } in dependencies {
        let list =
            lists.entry(*dependent).or_insert_with(|| draft.state.supporting_services(*dependent).to_vec());
        edit(list, *supporting);
    }
    for (dependent, depends_on) in lists {
        set(draft, dependent, depends_on)?;
    }
    Ok(CommandOutput::Changed)
}

/// Replaces all dependencies of a service or a business service.
pub(crate) fn set(
    draft: &mut Draft,
    dependent: ObjectId,
    mut depends_on: Vec<ObjectId>,
) -> Result<(), Rejection> {
    depends_on.sort_unstable();
    depends_on.dedup();
    if depends_on == draft.state.supporting_services(dependent) {
        return Ok(());
    }
    let mut errors = Errors::default();
    errors.unless(depends_on.len() <= DEPENDENCIES_MAX, || {
        format!("a service can depend on at most {DEPENDENCIES_MAX} others")
    });
    errors.unless(!depends_on.contains(&dependent), || "a service cannot depend on itself".to_owned());
    errors.unless(draft.state.service_kind(dependent).is_some(), || format!("service {dependent} not found"));
    for supporting in depends_on.iter().copied().take(DEPENDENCIES_MAX) {
        errors.unless(draft.state.service_kind(supporting).is_some(), || {
            format!("service {supporting} not found")
        });
        let others = draft.state.dependent_services(supporting).filter(|other| *other != dependent).count();
        errors.unless(others < DEPENDENCIES_MAX, || {
            format!("{DEPENDENCIES_MAX} services already depend on {supporting}: remove a dependency first")
        });
    }
    errors.into_invalid()?;
    draft.emit(Fact::DependenciesSet { dependent, depends_on });
    Ok(())
}
