//! `/app/invite`: creates a user and sends them an invitation.

use askama::Template;
use axum::Form;
use axum::extract::Path;
use pd_api::rest::error::ApiResult;
use pd_api::routes::Routes;
use pd_base::address;
use pd_domain::access::Access::{Administer, Configure};
use pd_domain::user::User;
use pd_domain::user::team::Team;
use pd_wire::endpoints;
use pd_wire::rest::envelope::One;
use pd_wire::rest::team::Membership;
use pd_wire::rest::user::{Role, UserUpdate};
use serde::Deserialize;

use super::context::AppContext;
use super::frame::{self, Frame, SETUP};
use super::outcome::Outcome;
use super::prose::Prose;
use super::row::{Choices, by_name, choices};
use crate::sign_in::browser::render;

const PATH: &str = "/app/invite";

pub(crate) fn routes() -> Routes {
    Routes::default().get(PATH, Configure, show).post(PATH, Configure, invite).post(
        "/app/invite/{id}",
        Administer,
        invite_existing,
    )
}

#[derive(Deserialize)]
struct Fields {
    email: String,
    #[serde(default)]
    name: String,
    role: Role,
    zone: String,
    #[serde(default)]
    team: String,
}

#[derive(Template)]
#[template(path = "invite.html")]
struct InvitePage {
    frame: Frame,
    is_admin: bool,
    form: Fields,
    problem: Option<Prose>,
    teams: [Choices; 1],
    /// The new user's name and sign-in link, shown if the server cannot email the link.
    link: Option<(String, String)>,
}

fn page(cx: &AppContext) -> InvitePage {
    let principal = cx.cx.principal();
    let is_managed = |team: &Team| principal.access_in(team) >= Configure;
    let role = match cx.cx.state.chosen_user_role().map(|role| role.access().role_name()) {
        Some("observer") => Role::Observer,
        Some("manager") => Role::User,
        _ => Role::LimitedUser,
    };
    let team = cx.cx.query.get("team").unwrap_or_default().to_owned();
    InvitePage {
        form: Fields {
            email: String::new(),
            name: String::new(),
            role,
            zone: cx.reader.zone.name().to_owned(),
            team,
        },
        problem: None,
        frame: cx.frame(SETUP, ""),
        is_admin: cx.cx.access() >= Administer,
        teams: [choices("Teams", &cx.cx.state.teams, |team| by_name(team).filter(|_| is_managed(team)))],
        link: None,
    }
}

async fn show(cx: AppContext) -> ApiResult {
    frame::show(&page(&cx))
}

async fn invite(cx: AppContext, Form(form): Form<Fields>) -> ApiResult {
    // If the address is invalid, send it unchanged, so that the API rejects it with an explanation.
    let email = address::email(&form.email).unwrap_or_else(|_| form.email.clone());
    let name = match form.name.trim() {
        "" => email.split('@').next().unwrap_or_default(),
        name => name,
    };
    let team_role = if form.role == Role::Observer { "observer" } else { "responder" };
    let new = UserUpdate {
        name: Some(name.to_owned()),
        email: Some(email.clone()),
        role: Some(form.role),
        time_zone: Some(form.zone.clone()),
        ..UserUpdate::default()
    };
    let invitation = match cx.call(endpoints::INVITE_NEW_USER.send(One(new))).await {
        Ok(One(invitation)) => invitation,
        Err(error) => {
            let problem = Some(Prose::of_error(&error.text()));
            return Ok(render(error.status(), &InvitePage { form, problem, ..page(&cx) }));
        }
    };
    let name = invitation.user.name().to_owned();
    let mut outcome = Outcome::new(format!("Created {name}."));
    if !form.team.is_empty() {
        let membership = Some(Membership { role: Some(team_role.to_owned()) });
        let join = endpoints::ADD_TEAM_MEMBER.send_to((&form.team, &invitation.user.id), membership);
        // The invitation remains valid even if adding the user to the team fails.
        outcome = match cx.send(join).await {
            Ok(()) => outcome.and("Added them to the team."),
            Err(error) => outcome.warn(&format!("They were not added to the team: {}.", error.text())),
        };
    }
    report(&cx, outcome, name, &email, invitation.url)
}

/// Invites a user who was imported, or whose invitation has expired.
async fn invite_existing(cx: AppContext, Path(id): Path<String>) -> ApiResult {
    let user = cx.cx.object::<User>(&id)?;
    let One(invitation) = cx.call(endpoints::INVITE_USER.call_at(&id)).await?;
    let email = cx.cx.open_or_empty(&user, &user.email);
    report(&cx, Outcome::new("Invitation created."), user.name.to_string(), &email, invitation.url)
}

/// `url` is the invitation link, if it could not be emailed.
fn report(cx: &AppContext, outcome: Outcome, name: String, email: &str, url: Option<String>) -> ApiResult {
    let Some(url) = url else {
        return Ok(cx.done("/app/users", outcome.and(&format!("Sending an invitation to {email}."))));
    };
    // The link is a credential, so render it directly instead of putting it in the outcome cookie.
    let mut page = InvitePage { link: Some((name, url)), ..page(cx) };
    page.frame.outcome = Some(outcome);
    frame::show(&page)
}
