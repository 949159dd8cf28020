//! `/app/me`: how pages reach me, my feeds, tokens and sessions.

use std::time::Duration;

use askama::Template;
use axum::Form;
use axum::extract::Path;
use http::Method;
use pd_base::config::exact_duration;
use pd_domain::access::Access::{ManageSelf, Observe};
use pd_domain::command::Operation;
use pd_domain::id::{ContactMethodId, ObjectId, TokenId};
use pd_domain::user::{Channel, ContactMethod, NotificationRule, Occasion, Urgency};
use pd_wire::rest::contact_method::{self, ContactMethodUpdate};
use pd_wire::rest::envelope::One;
use pd_wire::rest::{feed, token};
use serde::Deserialize;
use serde_json::json;

use super::OWN_PAGE;
use super::frame::{self, Done, Frame, ME};
use super::visit::Visit;
use crate::on_call::contact_methods;
use crate::rest::auth::sha256_hex;
use crate::rest::error::{Error, Reply};
use crate::routes::Routes;
use crate::sign_in::sessions;

/// As for users whom `pd user create` makes: a call follows a text that nobody answers.
const CALL_AFTER_MINUTES: u64 = 2;

pub(super) fn routes() -> Routes {
    Routes::default()
        .get(OWN_PAGE, Observe, show)
        .post(OWN_PAGE, ManageSelf, set_zone)
        .post("/app/me/push", ManageSelf, add_device)
        .post("/app/me/contact_methods", ManageSelf, add_method)
        .post("/app/me/notification_rules", ManageSelf, add_rule)
        .post("/app/me/test", ManageSelf, test)
        .post("/app/me/code", ManageSelf, confirm)
        .post("/app/me/feeds", ManageSelf, create_feed)
        .post("/app/me/tokens", ManageSelf, create_token)
        .post("/app/me/remove/{id}", ManageSelf, remove)
}

/// Something that can be removed: its id, a line, and one below it.
type Item = (String, String, String);

#[derive(Template)]
#[template(path = "app/me.html")]
struct Me {
    frame: Frame,
    name: String,
    /// What was just created, and its secret, which is shown once.
    secret: Option<(&'static str, String)>,
    methods: Vec<Item>,
    rules: Vec<Item>,
    feeds: Vec<Item>,
    tokens: Vec<Item>,
    /// The others.
    sessions: Vec<Item>,
    session: String,
    is_tested: bool,
    awaits_code: bool,
    /// The value and the label of each way that can be added.
    channels: Vec<(&'static str, &'static str)>,
    push_key: String,
    pushes: String,
    /// The name of the identity provider.
    provider: Option<String>,
    base: String,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Fields {
    /// A channel's name, or `telephone` for texts and calls.
    channel: String,
    address: String,
    method: String,
    urgency: String,
    minutes: u64,
    code: String,
    label: String,
    zone: String,
}

async fn show(visit: Visit) -> Reply {
    page(&visit, None)
}

fn page(visit: &Visit, secret: Option<(&'static str, String)>) -> Reply {
    let (cx, user) = (&visit.cx, &visit.user);
    let (state, usable) = (&cx.state, &cx.deps().settings.channels);
    let since = |at| format!("since {}", visit.time(at));
    let others = sessions::valid(cx).filter(|it| it.user == Some(user.id) && it.id != cx.token.id);
    let tokens = state.tokens.referrers(user.id).filter(|token| token.session.is_none());
    let typed = Channel::of_users()
        .filter(|it| !matches!(it, Channel::Sms | Channel::Phone | Channel::Console | Channel::WebPush));
    let mut channels =
        Vec::from_iter(typed.filter(|it| usable.contains(it)).map(|it| (it.name(), it.spec().label)));
    if usable.contains(&Channel::Sms) || usable.contains(&Channel::Phone) {
        channels.insert(0, ("telephone", "Telephone"));
    }
    let mut rules = Vec::from_iter(user.notification_rules.iter().filter(|rule| rule.on == Occasion::Page));
    rules.sort_by_key(|rule| (rule.urgency, rule.delay));
    frame::show(&Me {
        frame: visit.frame(ME, ""),
        name: user.name.to_string(),
        secret,
        methods: user
            .contact_methods
            .iter()
            .map(|it| (it.id.to_string(), method_name(visit, it), standing(visit, it)))
            .collect(),
        rules: rules.into_iter().map(|it| rule(visit, it)).collect(),
        feeds: state
            .feeds
            .referrers(user.id)
            .map(|it| (it.id.to_string(), "Your shifts".to_owned(), since(it.created_at)))
            .collect(),
        tokens: tokens.map(|it| (it.id.to_string(), it.label.to_string(), since(it.created_at))).collect(),
        sessions: others.map(|it| (it.id.to_string(), it.label.to_string(), since(it.created_at))).collect(),
        session: cx.token.id.to_string(),
        is_tested: user.contact_methods.iter().any(|it| it.health.test_answered_at.is_some()),
        awaits_code: user.contact_methods.iter().any(|it| it.health.unverified),
        channels,
        push_key: pd_channels::web_push::public_key(&cx.deps().keyring.push_key()).unwrap_or_default(),
        pushes: pushes(visit),
        provider: cx.deps().oidc.as_ref().map(|oidc| oidc.name().to_owned()),
        base: visit.browser.base().to_owned(),
    })
}

/// The hashes of the user's working subscriptions, by which a browser finds its own.
pub(super) fn pushes(visit: &Visit) -> String {
    let devices = visit
        .user
        .contact_methods
        .iter()
        .filter(|it| it.channel == Channel::WebPush && !it.health.has_failed());
    let hash = |it: &ContactMethod| {
        sha256_hex(visit.cx.view_open(&visit.user, &it.address).split('#').next().unwrap_or_default())
    };
    Vec::from_iter(devices.map(hash)).join(" ")
}

fn method_name(visit: &Visit, method: &ContactMethod) -> String {
    let code = method.country_code.map(|code| format!("+{code} ")).unwrap_or_default();
    match method.channel {
        Channel::WebPush => format!("Push to {}", method.label),
        Channel::Console => "The server's console".to_owned(),
        channel => {
            format!("{} {code}{}", channel.spec().label, visit.cx.view_open(&visit.user, &method.address))
        }
    }
}

fn standing(visit: &Visit, method: &ContactMethod) -> String {
    match (&method.health.failure, method.health.test_answered_at, method.health.sent_at) {
        _ if !visit.cx.deps().settings.channels.contains(&method.channel) => {
            "✕ This server cannot send such messages.".to_owned()
        }
        (Some(why), ..) => format!("✕ The last message failed: {why}"),
        (None, Some(at), _) => format!("✓ You answered a test at {}.", visit.time(at)),
        (None, None, Some(at)) => format!("Last sent at {}; no test was answered.", visit.time(at)),
        (None, None, None) => "Not tested.".to_owned(),
    }
}

fn rule(visit: &Visit, rule: &NotificationRule) -> Item {
    let urgency = if rule.urgency == Urgency::High { "▲ Urgent" } else { "▽ Not urgent" };
    let when = if rule.delay == Duration::ZERO {
        "at once".to_owned()
    } else {
        format!("after {}", exact_duration(rule.delay))
    };
    let method = visit.user.contact_method(rule.contact_method).map(|method| method_name(visit, method));
    (rule.id.to_string(), format!("{urgency}, {when}"), method.unwrap_or_default())
}

impl Visit {
    /// Leads to the page for signing in, unless that was done just now.
    fn sign_in_again(&self) -> Option<Reply> {
        (!self.browser.has_signed_in_recently(&self.cx.token))
            .then(|| Ok(self.browser.ask_to_sign_in("again", OWN_PAGE)))
    }

    fn own(&self, part: &str) -> String {
        format!("/users/{}{part}", self.user.id)
    }

    async fn create_rule(&self, method: &str, urgency: &str, minutes: u64) -> Result<(), Error> {
        let rule =
            json!({"contact_method": {"id": method}, "urgency": urgency, "start_delay_in_minutes": minutes});
        self.send(Method::POST, &self.own("/notification_rules"), &json!({"notification_rule": rule})).await
    }
}

async fn set_zone(visit: Visit, Form(form): Form<Fields>) -> Reply {
    visit.send(Method::PUT, &visit.own(""), &json!({"user": {"time_zone": form.zone}})).await?;
    Ok(visit.done(OWN_PAGE, Done::Saved))
}

/// Only sessions have devices, so the REST API has no route for this.
async fn add_device(mut visit: Visit, Form(form): Form<Fields>) -> Reply {
    if let Some(again) = visit.sign_in_again() {
        return again;
    }
    let (kind, label) =
        (Some(Channel::WebPush.spec().contact_type.to_owned()), Some(visit.cx.token.label.to_string()));
    let new =
        ContactMethodUpdate { kind, label, address: Some(form.address), ..ContactMethodUpdate::default() };
    let method = contact_methods::new_method(&visit.cx, &visit.user, new)?;
    visit.cx.submit(Operation::AddDevice { session: visit.cx.token.id, method }, None).await?;
    Ok(visit.done(OWN_PAGE, Done::Push))
}

/// With a rule for urgent pages.
async fn add_method(visit: Visit, Form(form): Form<Fields>) -> Reply {
    if let Some(again) = visit.sign_in_again() {
        return again;
    }
    let wanted = match form.channel.as_str() {
        "telephone" => vec![(Channel::Sms, 0), (Channel::Phone, CALL_AFTER_MINUTES)],
        name => vec![(Channel::named(name).map_err(Error::invalid)?, 0)],
    };
    for (channel, minutes) in
        wanted.into_iter().filter(|(channel, _)| visit.cx.deps().settings.channels.contains(channel))
    {
        let body = json!({"contact_method": {"type": channel.spec().contact_type, "address": form.address}});
        let One::<contact_method::ContactMethod>(made) =
            visit.ask(Method::POST, &visit.own("/contact_methods"), &body).await?;
        visit.create_rule(&made.head.id, "high", minutes).await?;
    }
    Ok(visit.done(OWN_PAGE, Done::Telephone))
}

async fn add_rule(visit: Visit, Form(form): Form<Fields>) -> Reply {
    visit.create_rule(&form.method, &form.urgency, form.minutes).await?;
    Ok(visit.done(OWN_PAGE, Done::Saved))
}

async fn test(visit: Visit) -> Reply {
    visit.send(Method::POST, &visit.own("/test_messages"), &json!({})).await?;
    Ok(visit.done(OWN_PAGE, Done::Test))
}

async fn confirm(visit: Visit, Form(form): Form<Fields>) -> Reply {
    visit
        .send(Method::POST, &visit.own("/verifications"), &json!({"verification": {"code": form.code}}))
        .await?;
    Ok(visit.done(OWN_PAGE, Done::Confirmed))
}

async fn create_feed(visit: Visit) -> Reply {
    let body = json!({"feed": {"of": {"id": visit.user.id, "type": "user_reference"}}});
    let One::<feed::Feed>(made) = visit.ask(Method::POST, "/feeds", &body).await?;
    with_secret(visit, "Subscribe to this address in your calendar", made.url)
}

async fn create_token(visit: Visit, Form(form): Form<Fields>) -> Reply {
    if let Some(again) = visit.sign_in_again() {
        return again;
    }
    let body = json!({"token": {"label": form.label, "user": {"id": visit.user.id}}});
    let One::<token::Token>(made) = visit.ask(Method::POST, "/tokens", &body).await?;
    with_secret(visit, "Your new token", made.token)
}

fn with_secret(mut visit: Visit, what: &'static str, secret: Option<String>) -> Reply {
    let latest = visit.cx.deps().incidents.borrow().clone();
    visit.cx.state = latest;
    page(&visit, secret.map(|secret| (what, secret)))
}

/// Removes whatever of the user has this id.
async fn remove(visit: Visit, Path(id): Path<ObjectId>) -> Reply {
    let (state, user) = (&visit.cx.state, &visit.user);
    let token = state.tokens.get(&TokenId::from(id)).filter(|token| token.user == Some(user.id));
    let (list, done) = match token {
        Some(token) if token.session.is_some() => ("/sessions".to_owned(), Done::SessionEnded),
        Some(_) => ("/tokens".to_owned(), Done::Removed),
        None if state.feeds.referrers(user.id).any(|feed| feed.id.object_id() == id) => {
            ("/feeds".to_owned(), Done::Removed)
        }
        None if user.contact_method(ContactMethodId::from(id)).is_some() => {
            (visit.own("/contact_methods"), Done::Removed)
        }
        None => (visit.own("/notification_rules"), Done::Removed),
    };
    visit.send(Method::DELETE, &format!("{list}/{id}"), &json!({})).await?;
    if visit.cx.token.id.object_id() == id {
        return Ok(visit.browser.forget_session(visit.browser.ask_to_sign_in("out", super::HOME)));
    }
    Ok(visit.done(OWN_PAGE, done))
}
