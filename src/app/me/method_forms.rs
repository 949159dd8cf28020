//! The forms that add, edit, test and verify contact methods.

use axum::Form;
use axum::extract::Path;
use pd_api::on_call::contact_methods;
use pd_api::rest::error::{ApiResult, Error};
use pd_domain::command::Operation;
use pd_domain::id::ContactMethodId;
use pd_domain::user::{Channel, ContactMethod, Urgency, User};
use pd_wire::endpoints;
use pd_wire::rest::contact_method::{ContactMethodUpdate, Verification};
use pd_wire::rest::envelope::One;
use pd_wire::rest::incident;

use super::{Fields, full_address, method_names, rule, show_rejected};
use crate::PROFILE_PAGE;
use crate::context::AppContext;
use crate::outcome::Outcome;

/// How long to wait after an unanswered SMS before calling the user. Matches the rules that `pd user create` sets
/// up.
const CALL_AFTER_MINUTES: u64 = 2;

/// Registers a push device. Devices belong to sessions, so the REST API has no route for this.
pub(crate) async fn add_device(mut cx: AppContext, Form(form): Form<Fields>) -> ApiResult {
    // A renewal does not require a recent sign-in. The service worker renews subscriptions in the background, where
    // it cannot ask the user to sign in.
    let sign_ins = cx.cx.state.sign_ins.get(&cx.user.id);
    let is_renewal = sign_ins.is_some_and(|known| known.devices.contains_key(&cx.cx.token.id));
    if let Some(redirect) = cx.require_recent_sign_in().filter(|_| !is_renewal) {
        return redirect;
    }
    let kind = Some(Channel::WebPush.spec().contact_type.to_owned());
    let label = Some(cx.cx.token.label.to_string());
    let new =
        ContactMethodUpdate { kind, label, address: Some(form.address), ..ContactMethodUpdate::default() };
    let method = contact_methods::new_method(&cx.cx, &cx.user, new)?;
    cx.cx.submit(Operation::AddDevice { session: cx.cx.token.id, method }, None).await?;
    Ok(cx.done(PROFILE_PAGE, method_added(&format!("Push to {}", cx.cx.token.label))))
}

fn method_added(name: &str) -> Outcome {
    Outcome::new(format!("Contact method added for high-urgency pages: {name}. Send yourself a test page."))
}

/// Adds a contact method, along with a notification rule for high-urgency pages.
pub(crate) async fn add_method(mut cx: AppContext, Form(form): Form<Fields>) -> ApiResult {
    if let Some(redirect) = cx.require_recent_sign_in() {
        return redirect;
    }
    let requested = match form.channel.as_str() {
        "telephone" => vec![(Channel::Sms, 0), (Channel::Phone, CALL_AFTER_MINUTES)],
        name => vec![(Channel::named(name).map_err(Error::invalid)?, 0)],
    };
    let mut added = Vec::new();
    let mut warning = None;
    for (channel, minutes) in
        requested.into_iter().filter(|(channel, _)| cx.cx.deps().settings.channels.contains(channel))
    {
        let kind = Some(channel.spec().contact_type.to_owned());
        let new = ContactMethodUpdate { kind, address: Some(form.address.clone()), ..Default::default() };
        let created =
            match cx.call(endpoints::CREATE_CONTACT_METHOD.send_to(cx.user.id.as_str(), One(new))).await {
                Ok(One(created)) => created,
                Err(error) => return show_rejected(cx, form, &error),
            };
        cx.create_rule(created.head.id.clone(), Some(incident::Urgency::High), minutes).await?;
        added.push(created.head.id);
        warning = created.health.address_warning;
    }
    if added.is_empty() {
        return Err(Error::invalid("this server has no provider for that type of contact method"));
    }
    // Email wakes nobody, so it is the only type that gets low-urgency incidents without being asked to.
    let fills_low_urgency = form.channel == Channel::Email.name()
        && cx.cx.view()?.paged_recipients([cx.user.id], Urgency::Low).is_empty();
    if fills_low_urgency {
        cx.create_rule(added[0].clone(), Some(incident::Urgency::Low), 0).await?;
    }
    cx.reload();
    let mut outcome = method_added(&method_names(&cx, &cx.user, cx.methods_with_ids(&added)));
    if fills_low_urgency {
        outcome = outcome.and("It also gets low-urgency incidents, which could not reach you.");
    }
    if let Some(warning) = warning {
        outcome = outcome.warn(&format!("{warning}."));
    }
    Ok(cx.done(PROFILE_PAGE, outcome))
}

/// Changes a contact method's address and keeps its notification rules. The app stores a phone number as two
/// contact methods (SMS and voice), so changing a number updates both.
pub(crate) async fn edit_method(
    mut cx: AppContext,
    Path(id): Path<ContactMethodId>,
    Form(form): Form<Fields>,
) -> ApiResult {
    if let Some(redirect) = cx.require_recent_sign_in() {
        return redirect;
    }
    let user = cx.user.clone();
    let edited =
        user.contact_method(id).ok_or_else(|| Error::conflict("the contact method has been removed"))?;
    let is_phone = |method: &ContactMethod| matches!(method.channel, Channel::Sms | Channel::Phone);
    let old_address = full_address(&cx, &cx.user, edited);
    let same_phone = user.contact_methods.iter().filter(|other| {
        other.id != id
            && is_phone(edited)
            && is_phone(other)
            && full_address(&cx, &cx.user, other) == old_address
    });
    let ids: Vec<String> =
        [edited].into_iter().chain(same_phone).map(|method| method.id.to_string()).collect();
    let warning = cx.cx.deps().settings.address_rules.address_warning(edited.channel, &form.address);
    let update = ContactMethodUpdate::replacing_address(form.address.clone());
    for id in &ids {
        let call =
            endpoints::UPDATE_CONTACT_METHOD.send_to((user.id.as_str(), id.as_str()), One(update.clone()));
        if let Err(error) = cx.send(call).await {
            return show_rejected(cx, Fields { method: edited.id.to_string(), ..form }, &error);
        }
    }
    cx.reload();
    let changed =
        || cx.methods_with_ids(&ids).filter(|method| full_address(&cx, &cx.user, method) != old_address);
    if changed().next().is_none() {
        return Ok(cx.done(PROFILE_PAGE, Outcome::new("The address is unchanged.")));
    }
    let names = method_names(&cx, &cx.user, changed());
    let mut outcome =
        Outcome::new(format!("Contact method updated: {names}. Its notification rules were kept."));
    if let Some(warning) = warning {
        outcome = outcome.warn(&format!("{warning}."));
    }
    if changed().any(|method| method.health.unverified) {
        outcome = outcome.and("Verify the new address with the code that is sent to it.");
    }
    Ok(cx.done(PROFILE_PAGE, outcome))
}

pub(crate) async fn add_rule(mut cx: AppContext, Form(form): Form<Fields>) -> ApiResult {
    let id = cx.create_rule(form.method, form.urgency, form.minutes).await?;
    cx.reload();
    let created = cx.user.notification_rules.iter().find(|rule| rule.id.as_str() == id);
    let (_, when, method) =
        rule(&cx, created.ok_or_else(|| Error::conflict("the rule has since been removed"))?);
    Ok(cx.done(PROFILE_PAGE, Outcome::new(format!("Notification rule added: {when}, by {method}."))))
}

pub(crate) async fn test(cx: AppContext) -> ApiResult {
    Ok(cx.done(PROFILE_PAGE, send_test_page(&cx, &cx.user).await?))
}

/// Tests all of a user's contact methods. The outcome names their addresses, which only that user and admins can
/// see. The API lets nobody else send a test page.
pub(crate) async fn send_test_page(cx: &AppContext, user: &User) -> Result<Outcome, Error> {
    cx.send(endpoints::SEND_TEST_PAGE.call_at(user.id.as_str())).await?;
    let channels = &cx.cx.deps().settings.channels;
    let (usable, unusable): (Vec<_>, Vec<_>) =
        user.contact_methods.iter().partition(|method| channels.contains(&method.channel));
    let is_own = user.id == cx.user.id;
    let mut outcome = if usable.is_empty() {
        let who = if is_own { "Add" } else { "Ask them to add" };
        Outcome::default().warn(&format!("No test page was sent. {who} a contact method first."))
    } else {
        let who = if is_own { "Acknowledge it as you" } else { "Ask them to acknowledge it as they" };
        let names = method_names(cx, user, usable);
        Outcome::new(format!("A test page is on its way: {names}. {who} would a real one."))
    };
    if !unusable.is_empty() {
        outcome =
            outcome.warn(&format!("This server has no provider for {}.", method_names(cx, user, unusable)));
    }
    Ok(outcome)
}

pub(crate) async fn confirm(cx: AppContext, Form(form): Form<Fields>) -> ApiResult {
    let code = One(Verification { code: form.code });
    let One(verified) = cx.call(endpoints::VERIFY_CONTACT_METHOD.send_to(cx.user.id.as_str(), code)).await?;
    let name = method_names(&cx, &cx.user, cx.methods_with_ids(&[verified.head.id]));
    Ok(cx.done(PROFILE_PAGE, Outcome::new(format!("Contact method verified: {name}."))))
}
