//! `/app/on_call/swap`: previews a swap of two users' shifts, and then makes it.
//!
//! As in `pd override swap`, a shift that is limited to certain hours is swapped with all of its days.

use std::time::Duration;

use askama::Template;
use axum::Form;
use pd_api::rest::auth::sha256_hex;
use pd_api::rest::error::{ApiResult, Error};
use pd_api::routes::Routes;
use pd_api::view::View;
use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use pd_domain::access::Access::Respond;
use pd_domain::id::UserId;
use pd_domain::on_call::schedule::{Schedule, Shift};
use pd_domain::span::{Span, clip};
use pd_wire::endpoints;
use pd_wire::rest::envelope::One;
use pd_wire::rest::reference::ReferenceInput;
use pd_wire::rest::schedule::{OverrideCreate, OverridesCreate};
use serde::Deserialize;

use super::COST_MAX;
use super::shift::{selection, shift_query};
use crate::context::AppContext;
use crate::frame::{self, Frame, ON_CALL};
use crate::on_call::span_text;
use crate::outcome::Outcome;
use crate::prose::Prose;

const PATH: &str = "/app/on_call/swap";
/// How far before and after a shift to look for shifts to swap it with.
const REACH: Duration = Duration::from_hours(8 * 7 * 24);
const CANDIDATES_MAX: usize = 30;

pub(super) fn routes() -> Routes {
    Routes::default().get(PATH, Respond, preview).post(PATH, Respond, confirm)
}

pub(super) struct Candidate {
    pub(super) at: String,
    pub(super) label: String,
}

/// Returns other users' upcoming shifts that are closest to this one, in chronological order.
pub(super) fn candidates(
    cx: &AppContext,
    view: &View<'_>,
    schedule: &Schedule,
    shift: Shift,
) -> Vec<Candidate> {
    let start = shift.span.start.max(cx.now);
    let range = Span { start: start.minus(REACH).max(cx.now), end: start.plus(REACH) };
    if view.state.render_cost(schedule.id, range) > COST_MAX {
        return Vec::new();
    }
    let mut others = view.state.resolve_schedule(schedule).shifts(range);
    others.retain(|other| other.on_call.user != shift.on_call.user);
    others.sort_by_key(|other| other.span.start.since(start).max(start.since(other.span.start)));
    let mut sides: Vec<Side> = Vec::new();
    for other in others {
        let is_listed = sides.iter().flat_map(|side| &side.spans).any(|span| span.contains(other.span.start));
        if !is_listed && sides.len() < CANDIDATES_MAX {
            sides.extend(Side::at(cx, schedule, other.span.start));
        }
    }
    sides.sort_by_key(|side| side.extent);
    let candidate = |side: &Side| Candidate {
        at: side.extent.start.to_iso_millis(),
        label: format!("{}: {}", cx.person(side.user), span_text(cx, side.extent)),
    };
    sides.iter().map(candidate).collect()
}

/// What one user gives up.
struct Side {
    user: UserId,
    spans: Vec<Span>,
    /// From the start of the first span to the end of the last.
    extent: Span,
}

impl Side {
    fn at(cx: &AppContext, schedule: &Schedule, at: Timestamp) -> Option<Self> {
        let resolved = cx.cx.state.resolve_schedule(schedule);
        let user = resolved.on_call(at)?.user;
        let future = Span { start: cx.now.whole_second(), ..Span::ALWAYS };
        let whole = resolved.turn_of(user, Span { start: at, end: at.plus(Duration::from_secs(1)) });
        let spans = Vec::from_iter(whole.into_iter().filter_map(|span| clip(span, future)));
        Some(Self { user, extent: Span { start: spans.first()?.start, end: spans.last()?.end }, spans })
    }
}

struct Swap([Side; 2]);

impl Swap {
    fn new(cx: &AppContext, schedule: &Schedule, at: Timestamp, with: &str) -> Result<Self, Error> {
        let other = Timestamp::parse(with).and_then(|with| Side::at(cx, schedule, with.max(cx.now)));
        let sides = Side::at(cx, schedule, at).zip(other).filter(|(one, other)| one.user != other.user);
        sides.map(|sides| Self(sides.into())).ok_or_else(|| {
            Error::conflict("these shifts cannot be swapped; select them again in the calendar")
        })
    }

    /// Returns who takes which period.
    fn assignments(&self) -> impl Iterator<Item = (UserId, Span)> {
        let [one, other] = &self.0;
        [(other.user, one), (one.user, other)]
            .into_iter()
            .flat_map(|(user, side)| side.spans.iter().map(move |span| (user, *span)))
    }

    fn overrides(&self) -> OverridesCreate {
        let overrides = self.assignments().map(|(user, span)| OverrideCreate {
            start: span.start.to_iso(),
            end: span.end.to_iso(),
            user: ReferenceInput::new(Kind::User, user.as_str()),
        });
        OverridesCreate { one: None, many: Some(overrides.collect()) }
    }

    /// Identifies the swap that was previewed. Start times are left out, because a running shift's start advances.
    fn digest(&self) -> String {
        sha256_hex(&String::from_iter(
            self.assignments().map(|(user, span)| user.to_string() + &span.end.to_iso()),
        ))
    }
}

#[derive(Template)]
#[template(path = "swap.html")]
struct SwapPage {
    frame: Frame,
    query: String,
    form: Confirmation,
    assignments: Vec<(String, String)>,
    warnings: Vec<Prose>,
}

#[derive(Deserialize)]
struct Confirmation {
    with: String,
    digest: String,
}

async fn preview(mut cx: AppContext) -> ApiResult {
    let (schedule, at) = selection(&mut cx)?;
    let with = cx.cx.query.get("with").unwrap_or_default().to_owned();
    let swap = Swap::new(&cx, &schedule, at, &with)?;
    let One(effect) =
        cx.call(endpoints::PREVIEW_OVERRIDES.send_to(schedule.id.as_str(), swap.overrides())).await?;
    frame::show(&SwapPage {
        frame: Frame { title: format!("Swap shifts in {}", schedule.name), ..cx.frame(ON_CALL, "") },
        query: shift_query(&cx, &schedule, at),
        form: Confirmation { with, digest: swap.digest() },
        assignments: swap.assignments().map(|(user, span)| (cx.person(user), span_text(&cx, span))).collect(),
        warnings: effect.warnings.iter().map(Prose::of_warning).collect(),
    })
}

async fn confirm(mut cx: AppContext, Form(form): Form<Confirmation>) -> ApiResult {
    let (schedule, at) = selection(&mut cx)?;
    let swap = Swap::new(&cx, &schedule, at, &form.with)?;
    if swap.digest() != form.digest {
        return Err(Error::conflict("these shifts have changed since the preview; check the calendar"));
    }
    cx.send(endpoints::SWAP_SHIFTS.send_to(schedule.id.as_str(), swap.overrides())).await?;
    let [one, other] = &swap.0;
    let outcome =
        Outcome::new(format!("Swapped the shifts of {} and {}.", cx.person(one.user), cx.person(other.user)));
    Ok(cx.done(&super::path(&cx, &schedule, one.extent), outcome.undoable()))
}
