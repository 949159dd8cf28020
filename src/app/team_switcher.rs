//! The team switcher, which limits lists and reports to one team. It never applies to Now, where it could hide a page.

use std::sync::Arc;
use std::time::Duration;

use askama::Template;
use axum::Form;
use pd_api::rest::error::{ApiResult, Error};
use pd_api::routes::Routes;
use pd_base::kind::Kind;
use pd_domain::access::Access::Observe;
use pd_domain::id::{ObjectId, TeamId};
use pd_domain::user::team::Team;
use serde::Deserialize;

use crate::context::AppContext;
use crate::frame::Frame;
use crate::outcome::Outcome;
use crate::picker::{Suggestions, TEAMS};

const COOKIE: &str = "pd-team";
const LIFETIME: Duration = Duration::from_hours(365 * 24);
/// Maximum number of teams that get a button. With more, the user's own teams do, and the others can be searched for.
const BUTTONS_MAX: usize = 6;

pub(crate) fn routes() -> Routes {
    Routes::default().post("/app/team", Observe, switch)
}

#[derive(Template)]
#[template(path = "team_switcher.html")]
pub(crate) struct TeamSwitcher {
    root: String,
    back: String,
    current: Option<Arc<Team>>,
    buttons: Vec<Arc<Team>>,
    search: Option<Suggestions>,
}

impl AppContext {
    /// Returns the selected team. A link's `team` parameter takes precedence over the switcher.
    pub(crate) fn team(&self) -> Option<&Arc<Team>> {
        let id: TeamId = self.cx.query.get("team").or_else(|| self.browser.cookie(COOKIE))?.parse().ok()?;
        self.cx.state.teams.get(&id)
    }

    /// Whether the selected team, if there is one, owns or uses the object.
    pub(crate) fn is_in_team(&self, kind: Kind, id: impl Into<ObjectId>) -> bool {
        let id = id.into();
        self.team().is_none_or(|team| match kind {
            Kind::User => team.role_of(id.into()).is_some(),
            _ => self.cx.state.affected_teams(kind, id).contains(&team.id),
        })
    }

    pub(crate) fn team_switcher(&self, frame: &Frame) -> TeamSwitcher {
        let teams = &self.cx.state.teams;
        let has_many = teams.len() > BUTTONS_MAX;
        let buttons = if has_many {
            teams.referrers(self.user.id).take(BUTTONS_MAX).cloned().collect()
        } else {
            teams.by_name().filter_map(|id| teams.get(&id)).cloned().collect()
        };
        TeamSwitcher {
            root: frame.root.clone(),
            back: frame.here.clone(),
            current: self.team().cloned(),
            buttons,
            search: has_many.then(|| TEAMS.suggestions(self)),
        }
    }
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Fields {
    team: String,
    back: String,
}

async fn switch(cx: AppContext, Form(form): Form<Fields>) -> ApiResult {
    if form.team.is_empty() {
        return Ok(cx.browser.remove_cookie(cx.done(&form.back, Outcome::new("Showing all teams.")), COOKIE));
    }
    let (kind, id) = TEAMS.resolve(&cx, &form.team).map_err(Error::invalid)?;
    let outcome = Outcome::new(format!("Showing only {}.", TEAMS.label(&cx, kind, id)));
    Ok(cx.browser.set_cookie(cx.done(&form.back, outcome), COOKIE, id.as_str(), LIFETIME))
}
