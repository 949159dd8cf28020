//! `/schedules/{id}/rotation`: changes the users in a layer's rotation. This is a `pd` extension to PagerDuty's
//! API.

use std::collections::BTreeSet;

use pd_base::zone::Zone;
use pd_domain::command::Operation;
use pd_domain::object::fold_name;
use pd_domain::on_call::schedule::Schedule;
use pd_domain::on_call::schedule::rotation::RotationChange;
use pd_wire::endpoints;
use pd_wire::rest::envelope::One;
use pd_wire::rest::shifts::{Effect, RotationUpdate};

use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};
use crate::rest::fields::ids_of;
use crate::rest::ranges::parse_time;
use crate::routes::Routes;

pub(crate) fn routes() -> Routes {
    Routes::default().add(endpoints::CHANGE_ROTATION, change)
}

/// Changes a rotation. Layers with the same name are treated as one rotation whose shift pattern changes over time.
async fn change(
    mut cx: RequestContext,
    id: String,
    One(update): One<RotationUpdate>,
) -> ApiResult<One<Effect>> {
    let schedule = cx.object::<Schedule>(&id)?;
    let now = cx.deps().clock.now();
    let zone = Zone::named_or_utc(&schedule.time_zone);
    let from = update.from.as_ref().map(|text| parse_time(&zone, "rotation.from", text)).transpose()?;
    let from = from.filter(|from| *from > now);
    let current =
        || schedule.layers.iter().filter(|layer| layer.end.is_none_or(|end| end > from.unwrap_or(now)));
    let layers: Vec<_> = current()
        .filter(|layer| update.layer.as_ref().is_none_or(|name| fold_name(name) == fold_name(&layer.name)))
        .collect();
    if BTreeSet::from_iter(layers.iter().map(|layer| fold_name(&layer.name))).len() != 1 {
        let names = Vec::from_iter(BTreeSet::from_iter(current().map(|layer| &*layer.name))).join(", ");
        return Err(Error::invalid(format!("specify one of the layers in {}: {names}", schedule.name)));
    }
    let change = RotationChange {
        order: ids_of("rotation.order", update.order.iter())?,
        add: ids_of("rotation.add", update.add.iter())?,
        remove: ids_of("rotation.remove", update.remove.iter())?,
        from,
    };
    let layers = layers.iter().map(|layer| layer.id).collect();
    Ok(One(cx.change_shifts(Operation::ChangeRotation { schedule: schedule.id, layers, change }).await?.0))
}
