//! `/users/{id}/contact_methods`

use std::sync::Arc;

use axum::extract::Path;
use pd_channels::{ContactAddress, check_address};
use pd_domain::access::Access::{Administer, Observe};
use pd_domain::command::{ContactMethodChange, NewContactMethod, Operation};
use pd_domain::id::ContactMethodId;
use pd_domain::privacy::{address_placeholder, placeholder_id};
use pd_domain::user::{Channel, ContactMethod, User};
use pd_wire::rest::contact_method as wire;
use pd_wire::rest::contact_method::ContactMethodUpdate;
use pd_wire::rest::envelope::One;

use crate::rest::body::Body;
use crate::rest::context::RequestContext;
use crate::rest::error::{Error, Reply};
use crate::rest::fields::id_in_path;
use crate::rest::reply;
use crate::routes::{Routes, SelfService};

/// Whoever changes another user's contact methods gets their pages, so only administrators may.
pub(crate) fn routes() -> Routes {
    let own = SelfService::OwnPath("one's own");
    Routes::default()
        .get("/users/{id}/contact_methods", Observe, list)
        .post("/users/{id}/contact_methods", Administer, create)
        .or_self(own)
        .get("/users/{id}/contact_methods/{method_id}", Observe, get)
        .put("/users/{id}/contact_methods/{method_id}", Administer, update)
        .or_self(own)
        .delete("/users/{id}/contact_methods/{method_id}", Administer, delete)
        .or_self(own)
}

async fn list(cx: RequestContext, Path(id): Path<String>) -> Reply {
    let user = cx.object::<User>(&id)?;
    let view = cx.view()?;
    reply::many(user.contact_methods.iter().map(|method| view.contact_method(&user, method)).collect())
}

async fn get(cx: RequestContext, Path((id, method_id)): Path<(String, String)>) -> Reply {
    reply::one(show(&cx, &id, &method_id)?)
}

async fn create(
    mut cx: RequestContext,
    Path(id): Path<String>,
    Body(One(new)): Body<One<ContactMethodUpdate>>,
) -> Reply {
    let user = cx.object::<User>(&id)?;
    let method = new_method(&cx, &user, new)?;
    let made = cx
        .submit_new(Operation::CreateContactMethod { user: user.id, method }, Some(&id), "contact method")
        .await?;
    reply::created(show(&cx, &id, made.as_str())?)
}

pub(crate) fn new_method(
    cx: &RequestContext,
    user: &User,
    new: ContactMethodUpdate,
) -> Result<Box<NewContactMethod>, Error> {
    let channel = channel(new.kind.as_deref())?;
    let reached = address(channel, new.address.as_deref(), new.country_code)?;
    let secret = new.secret.flatten().map(|secret| cx.seal(user, &secret)).transpose()?;
    Ok(Box::new(NewContactMethod {
        channel,
        label: new
            .label
            .filter(|label| !label.is_empty())
            .unwrap_or_else(|| channel.spec().label.to_owned())
            .into(),
        address: cx.seal(user, &reached.address)?,
        country_code: reached.country_code,
        send_short_email: new.send_short_email.unwrap_or(false),
        secret,
    }))
}

async fn update(
    mut cx: RequestContext,
    Path((id, method_id)): Path<(String, String)>,
    Body(One(update)): Body<One<ContactMethodUpdate>>,
) -> Reply {
    let (user, method) = find(&cx, &id, &method_id)?;
    if update.kind.is_some() && channel(update.kind.as_deref())? != method.channel {
        return Err(Error::invalid(format!(
            "contact_method.type: a {} cannot change its type; create another contact method",
            method.channel.spec().contact_type
        )));
    }
    // A client that may not see the address sends it back in its hidden form: it stays unchanged.
    let is_hidden =
        |text: &String| *text.trim() == address_placeholder(&method, &cx.view_open(&user, &method.address));
    let given = update.address.filter(|text| !is_hidden(text));
    let read = |text: String| address(method.channel, Some(&text), update.country_code);
    let reached = given.map(read).transpose()?;
    let country_code = reached.as_ref().and_then(|it| it.country_code).or(update.country_code);
    let address = reached.map(|it| it.address);
    let address = match address.filter(|address| *address != cx.view_open(&user, &method.address)) {
        // Sealing the same address again would look like a change.
        None => None,
        Some(address) => Some(cx.seal(&user, &address)?),
    };
    let secret = match update.secret {
        None => None,
        Some(None) => Some(None),
        Some(Some(secret)) => Some(Some(cx.seal(&user, &secret)?)),
    };
    let change = Box::new(ContactMethodChange {
        label: update.label.map(Into::into),
        address,
        country_code: country_code.map(Some),
        send_short_email: update.send_short_email,
        secret,
    });
    let ask = Operation::UpdateContactMethod { user: user.id, id: method.id, change };
    cx.submit(ask, Some(&method_id)).await?;
    reply::one(show(&cx, &id, &method_id)?)
}

async fn delete(mut cx: RequestContext, Path((id, method_id)): Path<(String, String)>) -> Reply {
    let (user, method) = find(&cx, &id, &method_id)?;
    cx.submit(Operation::DeleteContactMethod { user: user.id, id: method.id }, Some(&method_id)).await?;
    reply::no_content()
}

fn find(cx: &RequestContext, user_id: &str, id: &str) -> Result<(Arc<User>, ContactMethod), Error> {
    let user = cx.object::<User>(user_id)?;
    let key: ContactMethodId = id_in_path("contact method", id)?;
    let method = user.contact_method(key).cloned().ok_or_else(|| Error::unknown_id("contact method", id))?;
    Ok((user, method))
}

fn show(cx: &RequestContext, user_id: &str, id: &str) -> Result<wire::ContactMethod, Error> {
    let (user, method) = find(cx, user_id, id)?;
    Ok(cx.view()?.contact_method(&user, &method))
}

fn channel(kind: Option<&str>) -> Result<Channel, Error> {
    let kind = kind.ok_or_else(|| Error::invalid("contact_method: missing field `type`"))?;
    Channel::of_contact_type(kind).ok_or_else(|| {
        let kinds: Vec<_> = Channel::of_users().map(|channel| channel.spec().contact_type).collect();
        Error::invalid(format!("contact_method.type: `{kind}` is not one of {}", kinds.join(", ")))
    })
}

fn address(channel: Channel, text: Option<&str>, country_code: Option<u16>) -> Result<ContactAddress, Error> {
    if text.and_then(placeholder_id).is_some() {
        return Err(Error::invalid("contact_method.address: this one is hidden: write the address itself"));
    }
    check_address(channel, text.unwrap_or(""), country_code)
        .map_err(|error| Error::invalid(format!("contact_method.address: {error}")))
}
