//! `/schedules/{id}/rotation`: who takes turns in a layer. An addition of `pd`.

use std::collections::BTreeSet;

use axum::extract::Path;
use pd_domain::access::Access::Configure;
use pd_domain::command::Operation;
use pd_domain::desired::fold_name;
use pd_domain::schedule::Schedule;
use pd_domain::schedule::rotation::RotationChange;
use pd_wire::rest::envelope::One;
use pd_wire::rest::shifts::RotationUpdate;

use crate::rest::body::Body;
use crate::rest::context::RequestContext;
use crate::rest::error::{Error, Reply};
use crate::rest::fields::ids_of;
use crate::rest::reply;
use crate::routes::Routes;

pub(crate) fn routes() -> Routes {
    Routes::default().put("/schedules/{id}/rotation", Configure, change).computes()
}

/// Layers of one name are one rotation whose rhythm changes.
async fn change(
    mut cx: RequestContext,
    Path(id): Path<String>,
    Body(One(update)): Body<One<RotationUpdate>>,
) -> Reply {
    let (schedule, now) = (cx.object::<Schedule>(&id)?, cx.deps().clock.now());
    let current = || schedule.layers.iter().filter(|layer| layer.end.is_none_or(|end| end > now));
    let layers: Vec<_> = current()
        .filter(|it| update.layer.as_ref().is_none_or(|name| fold_name(name) == fold_name(&it.name)))
        .collect();
    if BTreeSet::from_iter(layers.iter().map(|layer| fold_name(&layer.name))).len() != 1 {
        let names = Vec::from_iter(BTreeSet::from_iter(current().map(|layer| &*layer.name))).join(", ");
        return Err(Error::invalid(format!("name one of the layers of {}: {names}", schedule.name)));
    }
    let change = RotationChange {
        order: ids_of("rotation.order", update.order.iter())?,
        add: ids_of("rotation.add", update.add.iter())?,
        remove: ids_of("rotation.remove", update.remove.iter())?,
    };
    let layers = layers.iter().map(|layer| layer.id).collect();
    reply::one(cx.change_shifts(Operation::ChangeRotation { schedule: schedule.id, layers, change }).await?.0)
}
