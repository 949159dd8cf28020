//! `/cover/TOKEN`: the page on which a colleague accepts a cover request. As with the reply page, opening the page
//! changes nothing; only pressing its button does.

use std::sync::Arc;

use axum::extract::{Form, FromRequest as _, Path, Request, State as Extract};
use axum::response::Response;
use http::StatusCode;
use pd_base::zone::Zone;
use pd_domain::access::actor::Actor;
use pd_domain::command::{CommandResult, Operation};
use pd_domain::id::UserId;
use pd_domain::on_call::cover::{CoverRequest, CoverStatus};
use pd_domain::state::State;
use serde::Deserialize;

use super::page::{SCAN_TIME, done, exceeds_invalid_link_limit, has_responded_before};
use crate::html::{Notice, notice};
use crate::rest::context::Api;

const BUTTON: &str = "Accept";

#[derive(Deserialize)]
struct ButtonPress {
    /// Set when the user presses the button a second time, to confirm.
    sure: Option<String>,
}

pub(crate) async fn show(
    Extract(api): Extract<Arc<Api>>,
    Path(token): Path<String>,
    request: Request,
) -> Response {
    let state = api.deps.incidents.borrow().clone();
    match api.deps.keyring.read_cover(&token, &state) {
        Some((reader, cover)) => notice(StatusCode::OK, &status_notice(&api, &state, reader, cover)),
        None => invalid_link(&api, &request),
    }
}

pub(crate) async fn accept(
    Extract(api): Extract<Arc<Api>>,
    Path(token): Path<String>,
    request: Request,
) -> Response {
    let state = api.deps.incidents.borrow().clone();
    let Some((reader, cover)) = api.deps.keyring.read_cover(&token, &state) else {
        return invalid_link(&api, &request);
    };
    let may_be_scanner =
        api.deps.clock.now().since(cover.created_at) < SCAN_TIME && !has_responded_before(request.headers());
    let is_confirmed =
        Form::<ButtonPress>::from_request(request, &()).await.is_ok_and(|form| form.sure.is_some());
    let retry_notice = |heading, text: &str| Notice {
        button: Some((BUTTON, vec![("sure", "yes".to_owned())])),
        ..Notice::new(heading, text)
    };
    if may_be_scanner && !is_confirmed {
        return notice(
            StatusCode::OK,
            &retry_notice(
                "Tap again to confirm",
                "This extra step stops link scanners from acting on your behalf.",
            ),
        );
    }
    let actor = Actor { user: Some(reader), token: None };
    match api.deps.commands.submit(actor, None, Operation::AcceptCover { number: cover.number }).await {
        Ok(CommandResult::Done(_)) => done(&token),
        Ok(CommandResult::Rejected(rejection)) => {
            notice(StatusCode::CONFLICT, &Notice::new("Nothing was done", format!("{rejection}.")))
        }
        Err(_) => {
            let text = "The server could not confirm your response. Tap to try again.";
            notice(StatusCode::SERVICE_UNAVAILABLE, &retry_notice("NOT confirmed", text))
        }
    }
}

fn invalid_link(api: &Api, request: &Request) -> Response {
    let status = if exceeds_invalid_link_limit(api, request) {
        StatusCode::TOO_MANY_REQUESTS
    } else {
        StatusCode::FORBIDDEN
    };
    notice(
        status,
        &Notice::new(
            "Invalid link",
            "This link is invalid or has expired. Run `pd cover list` to see open cover requests.",
        ),
    )
}

fn status_notice(api: &Api, state: &State, reader: UserId, cover: &CoverRequest) -> Notice {
    let offer = &cover.offer;
    let now = api.deps.clock.now();
    let name = |id| state.users.get(&id).map_or("(removed)", |user| &user.name);
    let zone = state.users.get(&reader).map_or_else(Zone::utc, |user| Zone::named_or_utc(&user.time_zone));
    let schedule = state.schedules.get(&offer.schedule).map_or("(removed)", |schedule| &schedule.name);
    let remaining = offer.remaining(state, now);
    let shifts = if cover.status == CoverStatus::Open { &remaining } else { &offer.shifts };
    let times =
        shifts.iter().map(|shift| format!("from {} to {}", zone.format(shift.start), zone.format(shift.end)));
    let description =
        format!("{} in {schedule} {} ({})", name(offer.user), Vec::from_iter(times).join("; "), zone.name());
    match cover.status {
        CoverStatus::Open if remaining.is_empty() => {
            Notice::new("Nothing to cover", "These shifts have ended or were reassigned.")
        }
        CoverStatus::Open => {
            let text =
                format!("{}, you would be on call instead of {description}. {}", name(reader), offer.note);
            Notice { button: Some((BUTTON, Vec::new())), ..Notice::new("Can you cover?", text) }
        }
        CoverStatus::Taken(user) if user == reader => {
            Notice::new("Cover confirmed", format!("You are covering for {description}."))
        }
        CoverStatus::Taken(user) => Notice::new(
            "Already covered",
            format!("{} accepted first. Your shifts are unchanged.", name(user)),
        ),
        CoverStatus::Withdrawn => Notice::new("Nothing to cover", "The request was withdrawn."),
    }
}
