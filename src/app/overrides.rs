//! `/app/on_call/override`: previews a schedule override and its conflicts, and then creates it. The override can
//! be for any user.

use std::collections::BTreeSet;

use askama::Template;
use axum::Form;
use axum::extract::Query;
use http::StatusCode;
use pd_api::rest::error::{ApiResult, Error};
use pd_api::routes::Routes;
use pd_base::zone::Zone;
use pd_domain::access::Access::Respond;
use pd_domain::id::ScheduleId;
use pd_domain::on_call::schedule::Schedule;
use pd_domain::span::Span;
use pd_domain::user::User;
use pd_wire::endpoints;
use pd_wire::rest::envelope::One;
use pd_wire::rest::schedule::{OverrideCreate, OverridesCreate, OverridesCreated};
use serde::Deserialize;

use super::calendar;
use super::context::{AppContext, invalid_time};
use super::frame::{self, Frame, ON_CALL};
use super::on_call::{parse_span, span_text};
use super::outcome::Outcome;
use super::picker::{PEOPLE, Suggestions};
use super::prose::{Prose, without_command};

const PATH: &str = "/app/on_call/override";

pub(crate) fn routes() -> Routes {
    Routes::default().get(PATH, Respond, show).post(PATH, Respond, confirm)
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Fields {
    schedule: String,
    user: String,
    /// The start time. If empty, the override starts now.
    from: String,
    until: String,
    /// The `replaced_users` that the preview showed.
    replaced: Option<String>,
    /// Whether to show the form instead of the preview. Showing both would let someone confirm after editing the form.
    edit: bool,
}

#[derive(Template)]
#[template(path = "override.html")]
struct OverridePage {
    frame: Frame,
    schedule_name: String,
    form: Fields,
    people: Suggestions,
    preview: Option<Preview>,
    problem: Option<Prose>,
}

struct Preview {
    /// The path of the form with the same values.
    edit: String,
    new: OverrideCreate,
    user_name: String,
    when: String,
    /// The same time span in the schedule's time zone, if that differs from the current user's zone.
    when_in_schedule: Option<String>,
    /// Who is replaced, and when.
    replaced: Vec<(String, String)>,
    replaced_users: String,
    warnings: Vec<Prose>,
}

impl Fields {
    fn span(&self, cx: &AppContext) -> Result<Span, Error> {
        let parser = cx.time_parser();
        let start =
            parser.start(if self.from.is_empty() { "now" } else { &self.from }).map_err(invalid_time)?;
        let end = parser.end(&self.until, start).map_err(invalid_time)?;
        if end <= start {
            return Err(Error::invalid("the end must be after the start"));
        }
        Ok(Span { start, end })
    }

    fn to_override(&self, cx: &AppContext, span: Span) -> Result<OverrideCreate, Error> {
        let user = PEOPLE.reference(cx, &self.user).map_err(Error::invalid)?;
        Ok(OverrideCreate { start: span.start.to_iso(), end: span.end.to_iso(), user })
    }
}

async fn show(mut cx: AppContext, Query(form): Query<Fields>) -> ApiResult {
    cx.use_requested_zone()?;
    let schedule = cx.cx.object::<Schedule>(&form.schedule)?;
    let mut preview = None;
    let mut problem = None;
    if !form.edit && (!form.user.is_empty() || !form.until.is_empty()) {
        match make_preview(&cx, &schedule, &form).await {
            Ok(result) => preview = Some(result),
            // Show the form again with the error, so that the user does not have to retype anything.
            Err(error) if error.status() == StatusCode::BAD_REQUEST => {
                problem = Some(Prose::of_error(&error.text()))
            }
            Err(error) => return Err(error),
        }
    }
    frame::show(&OverridePage {
        frame: cx.frame(ON_CALL, ""),
        schedule_name: schedule.name.to_string(),
        people: PEOPLE.responders(&cx),
        form,
        preview,
        problem,
    })
}

async fn make_preview(cx: &AppContext, schedule: &Schedule, form: &Fields) -> Result<Preview, Error> {
    let span = form.span(cx)?;
    let new = form.to_override(cx, span)?;
    let One(effect) =
        cx.call(endpoints::PREVIEW_OVERRIDES.send_to(schedule.id.as_str(), single(&new))).await?;
    let zone = Zone::named_or_utc(&schedule.time_zone);
    let start = span.start.max(cx.now);
    let has_same_offset = [start, span.end].iter().all(|at| zone.offset(*at) == cx.reader.zone.offset(*at));
    let replaced = effect.moves.iter().map(|change| {
        let who = match &change.from {
            Some(name) => format!("Replaces {}", cx.person_in_response(change.from_id.as_deref(), name)),
            None => "Fills a gap".to_owned(),
        };
        let more = if change.more > 0 { format!(", and {} more", change.more) } else { String::new() };
        (who, span_text(cx, parse_span(&change.start, Some(&change.end))) + &more)
    });
    let typed = [
        ("schedule", form.schedule.as_str()),
        ("user", &form.user),
        ("from", &form.from),
        ("until", &form.until),
        ("zone", cx.reader.zone.name()),
        ("edit", "true"),
    ];
    Ok(Preview {
        edit: format!("{PATH}{}", frame::query(&typed)),
        user_name: cx.person(cx.cx.object::<User>(&new.user.id)?.id),
        new,
        when: span_text(cx, span),
        when_in_schedule: (!has_same_offset)
            .then(|| format!("{} in {}", zone.format_range(start, span.end, cx.now), zone.name())),
        replaced: replaced.collect(),
        replaced_users: replaced_users(cx, schedule, span),
        warnings: effect.warnings.iter().map(Prose::of_warning).collect(),
    })
}

async fn confirm(mut cx: AppContext, Form(form): Form<Fields>) -> ApiResult {
    cx.use_requested_zone()?;
    let span = form.span(&cx)?;
    let schedule = cx.cx.object::<Schedule>(&form.schedule)?;
    if form.replaced.as_ref().is_some_and(|previewed| *previewed != replaced_users(&cx, &schedule, span)) {
        return Err(Error::conflict(
            "these shifts have changed since the preview; preview the override again",
        ));
    }
    let outcome = create(&cx, schedule.id, form.to_override(&cx, span)?).await?;
    Ok(cx.done(&calendar::path(&cx, &schedule, span), outcome))
}

/// Returns the IDs of the users who are on call in the rest of this span.
fn replaced_users(cx: &AppContext, schedule: &Schedule, span: Span) -> String {
    let rest = Span { start: span.start.max(cx.now), ..span };
    if rest.is_empty() || cx.cx.state.render_cost(schedule.id, rest) > calendar::COST_MAX {
        return String::new();
    }
    let shifts = cx.cx.state.resolve_schedule(schedule).shifts(rest);
    BTreeSet::from_iter(shifts.iter().map(|shift| shift.on_call.user.as_str())).into_iter().collect()
}

/// Creates an override. The outcome reports the times that the server stored, and any conflicts.
pub(crate) async fn create(
    cx: &AppContext,
    schedule: ScheduleId,
    new: OverrideCreate,
) -> Result<Outcome, Error> {
    // The preview only provides warnings, so ignore its errors. A user must be able to take over even if a busy
    // server throttles the preview.
    let preview = cx.call(endpoints::PREVIEW_OVERRIDES.send_to(schedule.as_str(), single(&new))).await;
    let created = cx.call(endpoints::CREATE_OVERRIDES.send_to(schedule.as_str(), single(&new))).await?;
    let OverridesCreated::One(created) = created else {
        return Err(Error::internal("creating an override returned an unexpected result"));
    };
    let One(created) = *created;
    let view = cx.cx.view()?;
    let span = parse_span(&created.start, Some(&created.end));
    let who = if created.user.id == cx.user.id.as_str() {
        "You are".to_owned()
    } else {
        format!("{} is", cx.person_in_response(Some(&created.user.id), created.user.name()))
    };
    // If the requested start is in the past, the server starts the override when it processes the request. That is
    // later than `cx.now`, so compare with a fresh timestamp.
    let text = if span.start <= view.now {
        format!("{who} now on call for {} until {}.", view.name(schedule), cx.time(span.end))
    } else {
        format!("{who} on call for {}: {}.", view.name(schedule), span_text(cx, span))
    };
    let warnings = preview.map(|One(effect)| effect.warnings).unwrap_or_default();
    Ok(warnings.iter().fold(Outcome::new(text).undoable(), |outcome, warning| {
        outcome.warn(&format!("{}.", without_command(warning)))
    }))
}

fn single(new: &OverrideCreate) -> OverridesCreate {
    OverridesCreate { one: Some(new.clone()), many: None }
}
