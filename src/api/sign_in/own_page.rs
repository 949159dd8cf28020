//! `/me`: a user's own page, with what it takes to be paged: a telephone, a test, and where they are signed in.

use std::sync::Arc;
use std::time::Duration;

use askama::Template;
use axum::extract::{Form, Path, Query};
use axum::response::{IntoResponse as _, Response};
use http::StatusCode;
use pd_base::zone::Zone;
use pd_domain::access::Access::{ManageSelf, Observe};
use pd_domain::command::{NotificationRuleFields, Operation};
use pd_domain::user::{Channel, ContactMethod, Occasion, Urgency, User};
use pd_wire::rest::contact_method::ContactMethodUpdate;
use serde::Deserialize;

use super::browser::{Browser, HOME, render};
use super::sessions;
use crate::on_call::{contact_checks, contact_methods};
use crate::rest::context::RequestContext;
use crate::rest::error::Error;
use crate::routes::Routes;

/// As for users whom `pd user create` makes: a call follows a text that nobody answers.
const CALL_AFTER: Duration = Duration::from_secs(2 * 60);

pub(super) fn routes() -> Routes {
    Routes::default()
        .get(HOME, Observe, show)
        .post("/me/telephone", ManageSelf, add_telephone)
        .post("/me/test", ManageSelf, test)
        .post("/me/code", ManageSelf, confirm)
        .post("/me/sessions/{id}/end", ManageSelf, end_session)
}

#[derive(Template)]
#[template(path = "me.html")]
struct OwnPage<'a> {
    heading: &'a str,
    base: &'a str,
    said: Option<String>,
    /// Each with how it stands.
    methods: Vec<(String, String)>,
    is_tested: bool,
    awaits_code: bool,
    takes_numbers: bool,
    takes_ntfy: bool,
    /// The id and a description of each other session.
    sessions: Vec<(String, String)>,
    session: String,
    /// The name of the identity provider.
    provider: Option<&'a str>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Fields {
    number: String,
    ntfy: String,
    code: String,
    /// What the form before has done.
    done: String,
}

fn own_user(cx: &RequestContext) -> Result<Arc<User>, Error> {
    cx.object::<User>(cx.token.user.as_ref().map_or("", |id| id.as_str()))
}

fn page(browser: &Browser, cx: &RequestContext, status: StatusCode, said: Option<String>) -> Response {
    let user = match own_user(cx) {
        Ok(user) => user,
        Err(error) => return error.into_response(),
    };
    let (zone, channels) = (Zone::named_or_utc(&user.time_zone), &cx.deps().settings.channels);
    let method = |it: &ContactMethod| {
        let code = it.country_code.map(|code| format!("+{code} ")).unwrap_or_default();
        (
            format!("{} {code}{}", it.channel.name(), cx.view_open(&user, &it.address)),
            standing(it, channels.contains(&it.channel), &zone),
        )
    };
    let others = sessions::valid(cx).filter(|it| it.user == Some(user.id) && it.id != cx.token.id);
    let page = OwnPage {
        heading: &user.name,
        base: browser.base(),
        said,
        methods: user.contact_methods.iter().map(method).collect(),
        is_tested: user.contact_methods.iter().any(|it| it.health.test_answered_at.is_some()),
        awaits_code: user.contact_methods.iter().any(|it| it.health.unverified),
        takes_numbers: channels.contains(&Channel::Sms) || channels.contains(&Channel::Phone),
        takes_ntfy: channels.contains(&Channel::Ntfy),
        sessions: others
            .map(|it| (it.id.to_string(), format!("{}, since {}", it.label, zone.format(it.created_at))))
            .collect(),
        session: cx.token.id.to_string(),
        provider: cx.deps().oidc.as_ref().map(|oidc| oidc.name()),
    };
    render(status, &page)
}

fn standing(method: &ContactMethod, has_provider: bool, zone: &Zone) -> String {
    match (&method.health.failure, method.health.test_answered_at, method.health.sent_at) {
        _ if !has_provider => "This server cannot send such messages.".to_owned(),
        (Some(why), ..) => format!("The last message failed: {why}"),
        (None, Some(at), _) => format!("You answered a test on {}.", zone.format(at)),
        (None, None, Some(at)) => format!("Last sent on {}; no test was answered.", zone.format(at)),
        (None, None, None) => "Not tested.".to_owned(),
    }
}

/// After a success it leads back to the page, so that reloading repeats nothing.
fn outcome(browser: &Browser, cx: &RequestContext, result: Result<(), Error>, done: &str) -> Response {
    match result {
        Ok(()) => browser.redirect(&format!("{HOME}?done={done}")),
        Err(error) => {
            page(browser, cx, error.status(), Some(format!("That did not work: {}.", error.text())))
        }
    }
}

async fn show(browser: Browser, cx: RequestContext, Query(form): Query<Fields>) -> Response {
    let said = match form.done.as_str() {
        "telephone" => Some("Urgent pages go there from now on. Send yourself a test page."),
        "test" => Some("A test page is on its way. Answer it like a real one."),
        "code" => Some("It is confirmed."),
        "session" => Some("That session has ended."),
        _ => None,
    };
    page(&browser, &cx, StatusCode::OK, said.map(str::to_owned))
}

async fn add_telephone(browser: Browser, mut cx: RequestContext, Form(form): Form<Fields>) -> Response {
    if !browser.has_signed_in_recently(&cx.token) {
        return browser.ask_to_sign_in("again", HOME);
    }
    let wanted = [
        (Channel::Ntfy, &form.ntfy, Duration::ZERO),
        (Channel::Sms, &form.number, Duration::ZERO),
        (Channel::Phone, &form.number, CALL_AFTER),
    ];
    let channels = &cx.deps().settings.channels;
    let wanted: Vec<_> = wanted
        .into_iter()
        .filter(|(channel, address, _)| channels.contains(channel) && !address.trim().is_empty())
        .collect();
    let result = page_by(&mut cx, &wanted).await;
    outcome(&browser, &cx, result, "telephone")
}

/// Adds the contact methods, and rules for urgent pages after these delays, as far as they are missing.
async fn page_by(cx: &mut RequestContext, wanted: &[(Channel, &String, Duration)]) -> Result<(), Error> {
    let user = own_user(cx)?;
    let methods = wanted.iter().map(|(channel, address, delay)| {
        let (kind, address) = (Some(channel.spec().contact_type.to_owned()), Some((*address).clone()));
        contact_methods::new_method(cx, &user, ContactMethodUpdate { kind, address, ..Default::default() })
            .map(|new| (new, *delay))
    });
    let methods = methods.collect::<Result<Vec<_>, _>>()?;
    if methods.is_empty() {
        return Err(Error::invalid("give a number or a topic"));
    }
    for (method, delay) in methods {
        let known = user.contact_methods.iter().find(|it| {
            (it.channel, &it.address.fingerprint) == (method.channel, &method.address.fingerprint)
        });
        let contact_method = match known {
            Some(known) => known.id,
            None => cx
                .submit_new(Operation::CreateContactMethod { user: user.id, method }, None, "contact method")
                .await?
                .into(),
        };
        let rule =
            NotificationRuleFields { on: Occasion::Page, urgency: Urgency::High, delay, contact_method };
        if !user.notification_rules.iter().any(|known| known.fields() == rule) {
            cx.submit_part(Operation::CreateNotificationRule { user: user.id, rule }).await?;
        }
    }
    Ok(())
}

async fn test(browser: Browser, mut cx: RequestContext) -> Response {
    let user = own_user(&cx);
    let result = async { contact_checks::send_test(&mut cx, &*user?).await }.await;
    outcome(&browser, &cx, result, "test")
}

async fn confirm(browser: Browser, mut cx: RequestContext, Form(form): Form<Fields>) -> Response {
    let user = own_user(&cx);
    let result = async { contact_checks::confirm(&mut cx, &*user?, &form.code).await }.await;
    outcome(&browser, &cx, result.map(drop), "code")
}

async fn end_session(browser: Browser, mut cx: RequestContext, Path(id): Path<String>) -> Response {
    let own =
        sessions::valid(&cx).find(|it| it.id.as_str() == id && it.user == cx.token.user).map(|it| it.id);
    let result = match own {
        Some(id) => cx.submit_part(Operation::RevokeToken { id }).await.map(drop),
        None => Err(Error::unknown_id("session of yours", &id)),
    };
    if result.is_ok() && own == Some(cx.token.id) {
        return browser.forget_session(browser.ask_to_sign_in("out", HOME));
    }
    outcome(&browser, &cx, result, "session")
}
