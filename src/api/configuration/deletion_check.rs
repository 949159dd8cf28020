//! `/deletion_checks`: dry-runs a deletion on a copy of the state.

use pd_base::kind::Kind;
use pd_domain::command::Operation;
use pd_domain::notification::team_channel::TeamChannel;
use pd_domain::on_call::policy::EscalationPolicy;
use pd_domain::on_call::schedule::Schedule;
use pd_domain::service::Service;
use pd_domain::service::business_service::BusinessService;
use pd_domain::service::maintenance::MaintenanceWindow;
use pd_domain::user::User;
use pd_domain::user::team::Team;
use pd_wire::endpoint::Ids;

use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};
use crate::rest::resource::Resource;

pub(super) async fn check(cx: RequestContext, (collection, id): Ids) -> ApiResult<()> {
    let operation = match Kind::from_plural(&collection) {
        Some(Kind::User) => deletion::<User>(&cx, &id)?,
        Some(Kind::Team) => deletion::<Team>(&cx, &id)?,
        Some(Kind::TeamChannel) => deletion::<TeamChannel>(&cx, &id)?,
        Some(Kind::Schedule) => deletion::<Schedule>(&cx, &id)?,
        Some(Kind::Policy) => deletion::<EscalationPolicy>(&cx, &id)?,
        Some(Kind::Service) => deletion::<Service>(&cx, &id)?,
        Some(Kind::BusinessService) => deletion::<BusinessService>(&cx, &id)?,
        Some(Kind::Window) => deletion::<MaintenanceWindow>(&cx, &id)?,
        // Nothing refers to objects of the other kinds.
        Some(_) => return Ok(()),
        None => return Err(Error::unknown_id("collection", &collection)),
    };
    cx.dry_run(operation).map(drop)
}

fn deletion<T: Resource>(cx: &RequestContext, id: &str) -> Result<Operation, Error> {
    Ok(T::DELETE(cx.object::<T>(id)?.id()))
}
