//! `/users/{id}/contact_methods`

use std::sync::Arc;

use pd_channels::{ContactAddress, check_address, check_supported_by_all_servers};
use pd_domain::command::{ContactMethodChange, NewContactMethod, Operation};
use pd_domain::id::ContactMethodId;
use pd_domain::query::privacy::{address_placeholder, placeholder_id};
use pd_domain::user::{Channel, ContactMethod, DEFAULT_EMAIL_LABEL, User};
use pd_wire::endpoint::Ids;
use pd_wire::endpoints;
use pd_wire::rest::contact_method::{self as wire, ContactMethodUpdate};
use pd_wire::rest::envelope::{Many, One};

use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};
use crate::rest::fields::id_in_path;
use crate::routes::Routes;

/// Returns the contact method routes. Only administrators may change another user's contact methods, because doing
/// so can redirect that user's pages.
pub(crate) fn routes() -> Routes {
    Routes::default()
        .add(endpoints::LIST_CONTACT_METHODS, list)
        .add(endpoints::CREATE_CONTACT_METHOD, create)
        .add(endpoints::GET_CONTACT_METHOD, get)
        .add(endpoints::UPDATE_CONTACT_METHOD, update)
        .add(endpoints::DELETE_CONTACT_METHOD, delete)
}

async fn list(cx: RequestContext, id: String) -> ApiResult<Many<wire::ContactMethod>> {
    let user = cx.object::<User>(&id)?;
    let view = cx.view()?;
    Ok(Many(user.contact_methods.iter().map(|method| view.contact_method(&user, method)).collect()))
}

async fn get(cx: RequestContext, (id, method_id): Ids) -> ApiResult<One<wire::ContactMethod>> {
    Ok(One(show(&cx, &id, &method_id)?))
}

async fn create(
    mut cx: RequestContext,
    id: String,
    One(new): One<ContactMethodUpdate>,
) -> ApiResult<One<wire::ContactMethod>> {
    let user = cx.object::<User>(&id)?;
    let method = new_method(&cx, &user, new)?;
    if let Some(adopted) = default_email_to_adopt(&user, &method) {
        let change = Box::new(ContactMethodChange {
            label: Some(method.label),
            send_short_email: Some(method.send_short_email),
            ..ContactMethodChange::default()
        });
        cx.submit(Operation::UpdateContactMethod { user: user.id, id: adopted, change }, Some(&id)).await?;
        return Ok(One(show(&cx, &id, adopted.as_str())?));
    }
    let created = cx
        .submit_new(Operation::CreateContactMethod { user: user.id, method }, Some(&id), "contact method")
        .await?;
    Ok(One(show(&cx, &id, created.as_str())?))
}

/// Returns the ID of the user's default email contact method if `new` would duplicate it. The caller then relabels
/// that method instead of creating a new one.
///
/// Terraform configurations declare a contact method for the user's own email address, but a default contact method
/// for that address already exists. Relabeling it avoids a duplicate that would page the user twice. This works
/// only once, because the method no longer has the default label afterward.
fn default_email_to_adopt(user: &User, new: &NewContactMethod) -> Option<ContactMethodId> {
    let has_own_label = ![DEFAULT_EMAIL_LABEL, Channel::Email.spec().label].contains(&&*new.label);
    let default = user.contact_methods.iter().find(|method| {
        method.channel == Channel::Email
            && &*method.label == DEFAULT_EMAIL_LABEL
            && method.address.fingerprint == new.address.fingerprint
    })?;
    (new.channel == Channel::Email && has_own_label).then_some(default.id)
}

pub fn new_method(
    cx: &RequestContext,
    user: &User,
    new: ContactMethodUpdate,
) -> Result<Box<NewContactMethod>, Error> {
    let channel = channel(new.kind.as_deref())?;
    let parsed = address(channel, new.address.as_deref(), new.country_code)?;
    check_usable(cx, channel, new.address.as_deref().unwrap_or_default(), new.country_code)?;
    let secret = new.secret.flatten().map(|secret| cx.seal(user, &secret)).transpose()?;
    Ok(Box::new(NewContactMethod {
        channel,
        label: new
            .label
            .filter(|label| !label.is_empty())
            .unwrap_or_else(|| channel.spec().label.to_owned())
            .into(),
        address: cx.seal(user, &parsed.address)?,
        country_code: parsed.country_code,
        send_short_email: new.send_short_email.unwrap_or(false),
        secret,
    }))
}

async fn update(
    mut cx: RequestContext,
    (id, method_id): Ids,
    One(update): One<ContactMethodUpdate>,
) -> ApiResult<One<wire::ContactMethod>> {
    let (user, method) = find(&cx, &id, &method_id)?;
    if update.kind.is_some() && channel(update.kind.as_deref())? != method.channel {
        return Err(Error::invalid(format!(
            "contact_method.type: cannot be changed from {}; create a new contact method instead",
            method.channel.spec().contact_type
        )));
    }
    // A client that is not allowed to see the address sends back the redacted placeholder. Treat the placeholder as
    // no change.
    let is_hidden = |text: &String| {
        *text.trim() == address_placeholder(&method, &cx.open_or_empty(&user, &method.address))
    };
    let new_address = update.address.filter(|text| !is_hidden(text));
    let parse = |text: &str| address(method.channel, Some(text), update.country_code);
    let parsed = new_address.as_deref().map(parse).transpose()?;
    // PagerDuty clients send the number and the country code separately, so keep the stored country code if the
    // request omits it. A country code of zero removes the stored one.
    let country_code = parsed.as_ref().and_then(|parsed| parsed.country_code).or(update.country_code);
    let country_code = country_code.or(method.country_code).filter(|code| *code != 0);
    let old_address = cx.open_or_empty(&user, &method.address);
    // Ignore an unchanged address, because encrypting it again would look like a change.
    let address = parsed.map(|parsed| parsed.address).filter(|address| *address != old_address);
    if address.is_some() || country_code != method.country_code {
        let hidden = || Error::invalid("contact_method.country_code: provide `address` as well");
        match &new_address {
            Some(text) => check_usable(&cx, method.channel, text, country_code)?,
            // The usual error quotes the address, and this caller may not be allowed to see it. Return a different
            // error instead.
            None => check_usable(&cx, method.channel, &old_address, country_code).map_err(|_| hidden())?,
        }
    }
    let address = address.map(|address| cx.seal(&user, &address)).transpose()?;
    let secret = match update.secret {
        None => None,
        Some(None) => Some(None),
        Some(Some(secret)) => Some(Some(cx.seal(&user, &secret)?)),
    };
    let change = Box::new(ContactMethodChange {
        label: update.label.map(Into::into),
        address,
        country_code: (country_code != method.country_code).then_some(country_code),
        send_short_email: update.send_short_email,
        secret,
    });
    let operation = Operation::UpdateContactMethod { user: user.id, id: method.id, change };
    cx.submit(operation, Some(&method_id)).await?;
    Ok(One(show(&cx, &id, &method_id)?))
}

async fn delete(mut cx: RequestContext, (id, method_id): Ids) -> ApiResult<()> {
    let (user, method) = find(&cx, &id, &method_id)?;
    cx.submit(Operation::DeleteContactMethod { user: user.id, id: method.id }, Some(&method_id)).await?;
    Ok(())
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
    Channel::from_contact_type(kind).ok_or_else(|| {
        let kinds: Vec<_> = Channel::for_users().map(|channel| channel.spec().contact_type).collect();
        Error::invalid(format!("contact_method.type: `{kind}` is not one of {}", kinds.join(", ")))
    })
}

fn address(channel: Channel, text: Option<&str>, country_code: Option<u16>) -> Result<ContactAddress, Error> {
    if text.and_then(placeholder_id).is_some() {
        return Err(Error::invalid(
            "contact_method.address: this value is redacted; provide the actual address",
        ));
    }
    check_address(channel, text.unwrap_or(""), country_code)
        .map_err(|error| Error::invalid(format!("contact_method.address: {error}")))
}

fn check_usable(
    cx: &RequestContext,
    channel: Channel,
    text: &str,
    country_code: Option<u16>,
) -> Result<(), Error> {
    let checked = check_supported_by_all_servers(&cx.state, channel, text)
        .and_then(|()| cx.deps().settings.address_rules.check_new(channel, text, country_code));
    checked.map(drop).map_err(|error| Error::invalid(format!("contact_method.address: {error}")))
}
