//! `/app/last_resort`: chooses the user who is paged when an escalation reaches nobody else.

use askama::Template;
use axum::Form;
use pd_api::rest::error::{ApiResult, Error};
use pd_api::routes::Routes;
use pd_domain::access::Access::Administer;
use pd_domain::user::{Urgency, User};
use pd_wire::endpoints;
use pd_wire::rest::envelope::One;
use pd_wire::rest::user::LastResortUpdate;
use serde::Deserialize;

use crate::context::AppContext;
use crate::frame::{self, Frame, SETUP};
use crate::outcome::Outcome;
use crate::picker::{PEOPLE, Suggestions};
use crate::prose::Prose;
use crate::sign_in::browser::render;

pub(super) const PATH: &str = "/app/last_resort";

pub(super) fn routes() -> Routes {
    Routes::default().get(PATH, Administer, show).post(PATH, Administer, choose)
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Fields {
    user: String,
}

#[derive(Template)]
#[template(path = "last_resort.html")]
struct LastResortPage {
    frame: Frame,
    current: String,
    form: Fields,
    people: Suggestions,
    problem: Option<Prose>,
}

fn page(cx: &AppContext) -> LastResortPage {
    LastResortPage {
        frame: Frame { title: "Last resort".to_owned(), ..cx.frame(SETUP, "") },
        current: cx.cx.state.last_resort().map_or_else(|| "nobody".to_owned(), |user| cx.person(user)),
        form: Fields::default(),
        people: PEOPLE.responders(cx),
        problem: None,
    }
}

async fn show(cx: AppContext) -> ApiResult {
    frame::show(&page(&cx))
}

async fn choose(cx: AppContext, Form(form): Form<Fields>) -> ApiResult {
    match save(&cx, &form).await {
        Ok(outcome) => Ok(cx.done(PATH, outcome)),
        Err(error) => {
            let problem = Some(Prose::of_error(&error.text()));
            Ok(render(error.status(), &LastResortPage { form, problem, ..page(&cx) }))
        }
    }
}

async fn save(cx: &AppContext, form: &Fields) -> Result<Outcome, Error> {
    let reference = PEOPLE.reference(cx, &form.user).map_err(Error::invalid)?;
    let user = cx.cx.object::<User>(&reference.id)?.id;
    let name = cx.person(user);
    if cx.cx.view()?.paged_recipients([user], Urgency::High).is_empty() {
        return Err(Error::invalid(format!("no contact method can reach {name}; choose someone else")));
    }
    cx.send(endpoints::SET_LAST_RESORT.send(One(LastResortUpdate { user: reference }))).await?;
    Ok(Outcome::new(format!("{name} is now the last resort.")))
}
