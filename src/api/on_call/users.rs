//! `/users`

use std::sync::Arc;

use axum::response::Response;
use http::StatusCode;
use pd_base::address;
use pd_domain::command::{NewUser, Operation, UserChange};
use pd_domain::id::UserId;
use pd_domain::object::sealed::{Sealed, SealedKey};
use pd_domain::user::User;
use pd_wire::endpoints;
use pd_wire::rest::compat::License;
use pd_wire::rest::envelope::One;
use pd_wire::rest::user::{self as wire, UserUpdate};
use serde_json::json;

use crate::deps::Deps;
use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};
use crate::rest::fields::{self, contains};
use crate::rest::listing::{Filter, TeamFilter};
use crate::rest::resource::{Editable, Resource, create, delete, get, list, update};
use crate::rest::response;
use crate::routes::Routes;
use crate::view::{View, role_of};

pub(crate) fn routes() -> Routes {
    Routes::default()
        .add(endpoints::LIST_USERS, list::<User>)
        .add(endpoints::CREATE_USER, create::<User>)
        .add_raw(endpoints::GET_CURRENT_USER, me)
        .add(endpoints::GET_USER, get::<User>)
        .add(endpoints::UPDATE_USER, update::<User>)
        .add(endpoints::DELETE_USER, delete::<User>)
        .add(endpoints::GET_USER_LICENSE, license)
        .add(endpoints::GET_DEFAULT_USER_ROLE, default_role)
        .add(endpoints::SET_DEFAULT_USER_ROLE, set_default_role)
        .add(endpoints::RESET_DEFAULT_USER_ROLE, reset_default_role)
}

impl Resource for User {
    type Shown = wire::User;
    const DELETE: fn(UserId) -> Operation = |id| Operation::DeleteUser { id };

    fn show(&self, view: &View<'_>) -> Result<wire::User, Error> {
        Ok(view.user(self))
    }

    fn filter(cx: &RequestContext) -> Result<Filter<'_, Self>, Error> {
        let view = cx.view()?;
        let teams = TeamFilter::parse(&cx.query, &cx.state)?;
        let query = cx.query.get("query").unwrap_or("");
        if query.is_empty() && !teams.is_set() {
            return Ok(None);
        }
        Ok(Some(Box::new(move |user| {
            teams.matches(user.id)
                && (contains(&user.name, query) || contains(&view.open(user, &user.email), query))
        })))
    }
}

impl Editable for User {
    type Body = UserUpdate;

    fn edit(cx: &RequestContext, old: Option<&Self>, body: UserUpdate) -> Result<Operation, Error> {
        let email = body.email.map(|text| email(&text)).transpose()?;
        let role = body.role.map(role_of);
        let Some(old) = old else {
            for (field, values) in
                [("contact_methods", &body.contact_methods), ("notification_rules", &body.notification_rules)]
            {
                if values.as_ref().is_some_and(|values| !values.is_empty()) {
                    return Err(Error::invalid(format!(
                        "user.{field}: cannot be set here; create the user, then use POST /users/ID/{field}"
                    )));
                }
            }
            let missing = |name: &str| Error::invalid(format!("user: missing field `{name}`"));
            let email = email.ok_or_else(|| missing("email"))?;
            let deps = cx.deps();
            let key = deps.keyring.new_user_key(&*deps.ids);
            return Ok(Operation::CreateUser(Box::new(NewUser {
                name: body.name.ok_or_else(|| missing("name"))?.into(),
                email: sealed(deps, &key, &email)?,
                key,
                role: role.unwrap_or(cx.state.default_user_role()),
                time_zone: time_zone(body.time_zone.as_deref().unwrap_or("UTC"))?,
                job_title: body.job_title.flatten().map(Into::into),
                description: body.description.flatten().map(Into::into),
                color: body.color.map(Into::into),
            })));
        };
        // Ignore an unchanged address, because encrypting it again would look like a change.
        let email = email.filter(|email| *email != cx.open_or_empty(old, &old.email));
        let role = role.filter(|role| *role != old.role);
        if !cx.may_act_for_others() && (role.is_some() || email.is_some()) {
            return Err(Error::denied("only an owner or admin can change a user's role or email address"));
        }
        let change = Box::new(UserChange {
            name: body.name.map(Into::into),
            email: email.map(|email| cx.seal(old, &email)).transpose()?,
            role,
            time_zone: body.time_zone.as_deref().map(time_zone).transpose()?,
            job_title: body.job_title.map(|text| text.map(Into::into)),
            description: body.description.map(|text| text.map(Into::into)),
            color: body.color.map(Into::into),
        });
        Ok(Operation::UpdateUser { id: old.id, change })
    }
}

/// Returns the user that the token acts for. For an account-level token, the response is an error in the form of a
/// plain string. Clients rely on that string's exact wording.
async fn me(cx: RequestContext) -> Result<Response, Error> {
    match cx.token.user {
        Some(id) => {
            Ok(response::json(StatusCode::OK, &One(cx.view()?.user(&*cx.object::<User>(&id.to_string())?))))
        }
        None => Ok(response::json(
            StatusCode::BAD_REQUEST,
            &json!({"error": "The current user cannot be determined from an account-level access token"}),
        )),
    }
}

async fn license(cx: RequestContext, id: String) -> ApiResult<One<License>> {
    cx.object::<User>(&id)?;
    Ok(One(crate::compat::license(&cx, None)?))
}

async fn default_role(cx: RequestContext) -> ApiResult<One<wire::DefaultUserRole>> {
    let role = crate::view::role(cx.state.default_user_role()).into();
    Ok(One(wire::DefaultUserRole { role, is_set: cx.state.chosen_user_role().is_some() }))
}

async fn set_default_role(
    mut cx: RequestContext,
    One(update): One<wire::DefaultUserRoleUpdate>,
) -> ApiResult<One<wire::DefaultUserRole>> {
    cx.submit(Operation::SetDefaultUserRole { role: Some(role_of(update.role)) }, None).await?;
    default_role(cx).await
}

async fn reset_default_role(mut cx: RequestContext) -> ApiResult<()> {
    cx.submit(Operation::SetDefaultUserRole { role: None }, None).await?;
    Ok(())
}

impl RequestContext {
    /// Decrypts a user's contact data. Returns an empty string if decryption fails.
    pub fn open_or_empty(&self, user: &User, sealed: &Sealed) -> String {
        self.deps().keyring.open(&user.key, sealed).unwrap_or_default()
    }

    pub(crate) fn seal(&self, user: &User, plain: &str) -> Result<Sealed, Error> {
        sealed(self.deps(), &user.key, plain)
    }
}

fn sealed(deps: &Deps, key: &SealedKey, plain: &str) -> Result<Sealed, Error> {
    deps.keyring.seal(key, plain, &*deps.ids).map_err(|error| Error::internal(error.to_string()))
}

fn email(text: &str) -> Result<String, Error> {
    address::email(text).map_err(|error| Error::invalid(format!("email: {error}")))
}

fn time_zone(name: &str) -> Result<Arc<str>, Error> {
    fields::time_zone("user.time_zone", name)
}
