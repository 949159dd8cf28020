//! `/last_resort`: the user who is paged when an escalation reaches no one else. This is a `pd` extension to
//! PagerDuty's API.

use pd_domain::command::Operation;
use pd_domain::user::channel::Channel;
use pd_wire::endpoints;
use pd_wire::rest::analysis::Finding;
use pd_wire::rest::envelope::One;
use pd_wire::rest::user::{LastResort, LastResortUpdate};

use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};
use crate::rest::fields::id_of;
use crate::routes::Routes;
use crate::view::View;
use crate::view::analysis_text::WARNING;

pub(crate) fn routes() -> Routes {
    Routes::default().add(endpoints::GET_LAST_RESORT, show).add(endpoints::SET_LAST_RESORT, choose)
}

async fn show(cx: RequestContext) -> ApiResult<One<LastResort>> {
    let user = cx.state.last_resort().ok_or_else(Error::unauthenticated)?;
    Ok(One(LastResort { user: cx.view()?.reference(user) }))
}

async fn choose(mut cx: RequestContext, One(update): One<LastResortUpdate>) -> ApiResult<One<LastResort>> {
    let user = id_of("last_resort.user", &update.user)?;
    cx.submit(Operation::ChooseLastResort { user }, None).await?;
    show(cx).await
}

/// Returns a warning if there are several users but the last resort can only be notified on the server console. The
/// user that is created on first start has only that contact method.
pub(super) fn only_on_console(view: &View<'_>) -> Option<Finding> {
    let user = view.state.users.get(&view.state.last_resort()?)?;
    let has_console_only = !user.contact_methods.is_empty()
        && user.contact_methods.iter().all(|method| method.channel == Channel::Console);
    if !has_console_only || view.state.users.len() == 1 {
        return None;
    }
    let own_service = view.state.services.values().find(|service| &*service.name == "pd");
    let pages_user = |policy| view.state.policies.referrers(user.id).any(|referrer| referrer.id == policy);
    let own_incidents = if own_service.is_some_and(|service| pages_user(service.escalation_policy)) {
        ", and assign your team's escalation policy to the `pd` service, which receives the server's own incidents"
    } else {
        ""
    };
    let summary = format!(
        "the last resort, {}, can only be notified on the server console, which will not wake anyone; \
         choose someone else with `pd user last-resort USER`{own_incidents}",
        user.name
    );
    Some(Finding::at_all_times(WARNING, "last_resort_on_console", summary, view.reference(user.id)))
}
