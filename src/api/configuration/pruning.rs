//! Decides what pruning does with the objects that a configuration omits.

use pd_as_code::Unmanaged;
use pd_base::time::Timestamp;
use pd_domain::access::actor::Agent;
use pd_domain::command::desired::{Deletion, Desired};
use pd_domain::decide::{authorize_configuration, dry_run_configuration};
use pd_domain::id::TeamId;
use pd_domain::service::OWN_SERVICE;
use pd_domain::state::State;
use pd_wire::configuration::UnmanagedObject;

use super::{STEP, error_lines};
use crate::rest::context::RequestContext;
use crate::rest::error::Error;

/// Takes the self-monitoring service out of the objects to prune, along with the omitted objects that it pages through.
/// Returns a note that lists them, if there are any.
pub(super) fn keep_self_monitoring(state: &State, unmanaged: &mut Vec<Unmanaged>) -> Option<String> {
    let service = state.services.with_name(OWN_SERVICE).next()?;
    let label = |object: Unmanaged| format!("{} `{}`", object.kind, object.name);
    // The server sends its events to the first integration.
    let integration = service.integrations.first().map(|first| Deletion::Integration(service.id, first.id));
    let mut kept: Vec<String> =
        unmanaged.extract_if(.., |object| Some(object.deletion) == integration).map(label).collect();
    let mut needed = vec![service.id.object_id()];
    while let Some(id) = needed.pop() {
        let is_needed = |object: &Unmanaged| object.deletion.object().1 == id && !is_part(object);
        let Some(index) = unmanaged.iter().position(is_needed) else { continue };
        let object = unmanaged.remove(index);
        match object.deletion {
            // A team is kept only so that its objects keep their owner. Its members can go.
            Deletion::Team(team) => needed.extend(state.team_lineage(team).map(TeamId::object_id)),
            other => {
                let (kind, _) = other.object();
                needed.extend(state.object(kind, id).map(|object| object.references()).unwrap_or_default());
                needed.extend(state.owners(kind, id).into_iter().map(TeamId::object_id));
            }
        }
        kept.push(label(object));
    }
    (!kept.is_empty())
        .then(|| format!("not pruned, because pd needs them to report its own problems: {}", kept.join(", ")))
}

/// Whether the object is part of a user or a service.
pub(super) fn is_part(object: &Unmanaged) -> bool {
    matches!(object.deletion, Deletion::ContactMethod(..) | Deletion::Integration(..))
}

/// Tries the deletions on a copy of the state, in the order of pruning, and reports why any of them would fail.
pub(super) async fn preview(
    cx: &RequestContext,
    mut state: State,
    objects: &[&Unmanaged],
    now: Timestamp,
) -> Result<Vec<UnmanagedObject>, Error> {
    let agent = cx.actor()?.user.map_or(Agent::Account, Agent::User);
    let self_deletion = cx.token.user.map(Deletion::User);
    let mut found = Vec::new();
    for part in objects.chunks(STEP) {
        for object in part {
            if Some(object.deletion) == self_deletion {
                found.push(listed(object, Some("this is your own user; add it to the files".to_owned())));
                continue;
            }
            let dry_run = dry_run_configuration(&state, agent, &[Desired::Gone(object.deletion)], now);
            let denial = authorize_configuration(&state, &dry_run.state, cx.principal(), now).err();
            let rejection = dry_run.results.into_iter().find_map(Result::err).or(denial);
            state = dry_run.state;
            found.push(listed(object, rejection.and_then(|rejection| error_lines(rejection).next())));
        }
        // Yield so that other requests can proceed.
        tokio::task::yield_now().await;
    }
    Ok(found)
}

pub(super) fn listed(object: &Unmanaged, prune_error: Option<String>) -> UnmanagedObject {
    UnmanagedObject { kind: object.kind.to_owned(), name: object.name.clone(), prune_error }
}
