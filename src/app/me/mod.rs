//! `/app/me`: the user's contact methods, notification rules, calendar feeds, tokens and sessions.

mod method_forms;

use std::time::Duration;

use askama::Template;
use axum::Form;
use axum::extract::Path;
use pd_api::rest::auth::sha256_hex;
use pd_api::rest::error::{ApiResult, Error};
use pd_api::routes::Routes;
use pd_api::sign_in::sessions;
use pd_base::config::exact_duration;
use pd_domain::access::Access::{ManageSelf, Observe};
use pd_domain::id::{ContactMethodId, ObjectId, TokenId};
use pd_domain::query::access::destinations::needs_verification;
use pd_domain::user::{Channel, ContactMethod, NotificationRule, Occasion, Urgency, User};
use pd_wire::endpoints;
use pd_wire::rest::envelope::One;
use pd_wire::rest::feed::FeedCreate;
use pd_wire::rest::incident;
use pd_wire::rest::notification_rule::NotificationRuleUpdate;
use pd_wire::rest::reference::ReferenceInput;
use pd_wire::rest::sign_in::Revocation;
use pd_wire::rest::token::TokenCreate;
use pd_wire::rest::user::UserUpdate;
use serde::Deserialize;

pub(crate) use self::method_forms::send_test_page;
use self::method_forms::{add_device, add_method, add_rule, confirm, edit_method, test};
use super::PROFILE_PAGE;
use super::context::AppContext;
use super::frame::{self, Frame, ME};
use super::outcome::Outcome;
use super::prose::Prose;
use super::row::name_some;
use crate::sign_in::browser::render;

/// Maximum number of contact methods that a message lists by name.
const NAMED_MAX: usize = 4;
/// Maximum size of a rejected address that its form shows again.
const REPEATED_BYTES_MAX: usize = 2 << 10;

pub(crate) fn routes() -> Routes {
    Routes::default()
        .get(PROFILE_PAGE, Observe, show)
        .post(PROFILE_PAGE, ManageSelf, set_zone)
        .post("/app/me/push", ManageSelf, add_device)
        .post("/app/me/contact_methods", ManageSelf, add_method)
        .post("/app/me/contact_methods/{id}", ManageSelf, edit_method)
        .post("/app/me/notification_rules", ManageSelf, add_rule)
        .post("/app/me/test", ManageSelf, test)
        .post("/app/me/code", ManageSelf, confirm)
        .post("/app/me/feeds", ManageSelf, create_feed)
        .post("/app/me/tokens", ManageSelf, create_token)
        .post("/app/me/revocations", ManageSelf, revoke_devices)
        .post("/app/me/unlink", ManageSelf, unlink)
        .post("/app/me/remove/{id}", ManageSelf, remove)
}

/// A removable list item, as (ID, title, subtitle).
type Item = (String, String, String);

struct MethodItem {
    id: String,
    name: String,
    status: String,
    /// The address to edit, or `None` if it is not something that a person would type, such as a push subscription.
    editable_address: Option<String>,
    /// The notification rules that would be removed along with this contact method.
    rules: String,
}

#[derive(Template)]
#[template(path = "me.html")]
struct Me {
    frame: Frame,
    name: String,
    /// A label and the secret for a newly created token or feed. The secret is shown only once.
    secret: Option<(&'static str, String)>,
    /// What was revoked, if the user has just submitted the "I lost a device" form.
    revocation: Option<Revocation>,
    methods: Vec<MethodItem>,
    rules: Vec<Item>,
    feeds: Vec<Item>,
    tokens: Vec<Item>,
    /// The user's sessions, except the current one.
    sessions: Vec<Item>,
    session: String,
    is_tested: bool,
    awaits_code: bool,
    /// The types of contact method that can be added, as (value, label).
    channels: Vec<(&'static str, &'static str)>,
    push_key: String,
    pushes: String,
    /// The name of the identity provider.
    provider: Option<String>,
    has_sso_account: bool,
    base: String,
    /// The fields of a rejected form.
    typed: Fields,
    problem: Option<Prose>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Fields {
    /// A channel name, or `telephone` for both SMS and voice calls.
    channel: String,
    address: String,
    method: String,
    urgency: Option<incident::Urgency>,
    minutes: u64,
    code: String,
    label: String,
    zone: String,
}

async fn show(cx: AppContext) -> ApiResult {
    frame::show(&page(&cx))
}

/// Shows the page again with a rejected form open.
fn show_rejected(mut cx: AppContext, typed: Fields, error: &Error) -> ApiResult {
    if typed.address.len() > REPEATED_BYTES_MAX {
        return Err(error.clone());
    }
    cx.reload();
    Ok(render(error.status(), &Me { typed, problem: Some(Prose::of_error(&error.text())), ..page(&cx) }))
}

fn page(app: &AppContext) -> Me {
    let cx = &app.cx;
    let user = &app.user;
    let state = &cx.state;
    let usable = &cx.deps().settings.channels;
    let since = |at| format!("since {}", app.time(at));
    let others =
        sessions::valid(cx).filter(|session| session.user == Some(user.id) && session.id != cx.token.id);
    let tokens = state.tokens.referrers(user.id).filter(|token| token.session.is_none());
    let typed = Channel::for_users().filter(|channel| {
        !matches!(channel, Channel::Sms | Channel::Phone | Channel::Console | Channel::WebPush)
    });
    let mut channels = Vec::from_iter(
        typed
            .filter(|channel| usable.contains(channel))
            .map(|channel| (channel.name(), channel.spec().label)),
    );
    if usable.contains(&Channel::Sms) || usable.contains(&Channel::Phone) {
        channels.insert(0, ("telephone", "Phone"));
    }
    let mut rules = Vec::from_iter(user.notification_rules.iter().filter(|rule| rule.on == Occasion::Page));
    rules.sort_by_key(|rule| (rule.urgency, rule.delay));
    Me {
        frame: app.frame(ME, ""),
        name: user.name.to_string(),
        secret: None,
        revocation: None,
        methods: user.contact_methods.iter().map(|method| method_item(app, method)).collect(),
        rules: rules.into_iter().map(|page_rule| rule(app, page_rule)).collect(),
        feeds: state
            .feeds
            .referrers(user.id)
            .map(|feed| (feed.id.to_string(), "Your shifts".to_owned(), since(feed.created_at)))
            .collect(),
        tokens: tokens
            .map(|token| (token.id.to_string(), token.label.to_string(), since(token.created_at)))
            .collect(),
        sessions: others
            .map(|session| (session.id.to_string(), session.label.to_string(), since(session.created_at)))
            .collect(),
        session: cx.token.id.to_string(),
        is_tested: user.contact_methods.iter().any(|method| method.health.test_answered_at.is_some()),
        awaits_code: user.contact_methods.iter().any(|method| needs_verification(state, user, method)),
        channels,
        push_key: pd_channels::web_push::public_key(&cx.deps().keyring.push_key()).unwrap_or_default(),
        pushes: push_subscription_hashes(app),
        provider: app.browser.app.oidc.as_ref().map(|oidc| oidc.name().to_owned()),
        has_sso_account: state.sign_ins.get(&user.id).is_some_and(|known| known.identity.is_some()),
        base: app.cx.links.external_url(""),
        typed: Fields::default(),
        problem: None,
    }
}

/// Returns the hashes of the user's working push subscriptions. A browser uses them to find out whether it is
/// subscribed.
pub(crate) fn push_subscription_hashes(cx: &AppContext) -> String {
    let devices = cx
        .user
        .contact_methods
        .iter()
        .filter(|method| method.channel == Channel::WebPush && !method.health.has_failed());
    let hash = |method: &ContactMethod| {
        sha256_hex(cx.cx.open_or_empty(&cx.user, &method.address).split('#').next().unwrap_or_default())
    };
    Vec::from_iter(devices.map(hash)).join(" ")
}

fn method_item(cx: &AppContext, method: &ContactMethod) -> MethodItem {
    let is_typed = !matches!(method.channel, Channel::WebPush | Channel::Console | Channel::Push);
    MethodItem {
        id: method.id.to_string(),
        name: method_name(cx, &cx.user, method),
        status: method_status(cx, method),
        editable_address: is_typed.then(|| full_address(cx, &cx.user, method)),
        rules: rules_using(cx, method),
    }
}

fn method_names<'a>(
    cx: &AppContext,
    user: &User,
    methods: impl IntoIterator<Item = &'a ContactMethod>,
) -> String {
    name_some(&Vec::from_iter(methods.into_iter().map(|method| method_name(cx, user, method))), NAMED_MAX)
}

fn method_name(cx: &AppContext, user: &User, method: &ContactMethod) -> String {
    match method.channel {
        Channel::WebPush => format!("Push to {}", method.label),
        Channel::Console => "Server console".to_owned(),
        channel => format!("{} {}", channel.spec().label, full_address(cx, user, method)),
    }
}

fn full_address(cx: &AppContext, user: &User, method: &ContactMethod) -> String {
    let address = cx.cx.open_or_empty(user, &method.address);
    match method.country_code {
        Some(code) if !address.starts_with('+') => format!("+{code} {address}"),
        _ => address,
    }
}

/// Describes the notification rules that use this contact method. Returns an empty string if there are none.
fn rules_using(cx: &AppContext, method: &ContactMethod) -> String {
    let rules = cx.user.notification_rules.iter().filter(|rule| rule.contact_method == method.id);
    let occasions = rules.map(|used| match used.on {
        Occasion::Page => rule(cx, used).1,
        on if on.is_about_shifts() => "Shift reminder".to_owned(),
        _ => "Status change".to_owned(),
    });
    occasions.collect::<Vec<_>>().join("; ")
}

fn method_status(cx: &AppContext, method: &ContactMethod) -> String {
    match (&method.health.failure, method.health.test_answered_at, method.health.sent_at) {
        _ if !cx.cx.deps().settings.channels.contains(&method.channel) => {
            "✕ This server has no provider for this contact method.".to_owned()
        }
        (Some(reason), ..) => format!("✕ Last notification failed: {reason}"),
        _ if !method.health.unverified && needs_verification(&cx.cx.state, &cx.user, method) => {
            "Receives pages but not sign-in codes. To enable codes, sign in again, send a test page and \
             enter its code."
                .to_owned()
        }
        (None, Some(at), _) => format!("✓ Test page acknowledged at {}.", cx.time(at)),
        (None, None, Some(at)) => {
            format!("Last notified at {}. No test page acknowledged yet.", cx.time(at))
        }
        (None, None, None) => "Not tested.".to_owned(),
    }
}

fn rule(cx: &AppContext, rule: &NotificationRule) -> Item {
    let urgency = if rule.urgency == Urgency::High { "▲ High urgency" } else { "▽ Low urgency" };
    let when = if rule.delay == Duration::ZERO {
        "immediately".to_owned()
    } else {
        format!("after {}", exact_duration(rule.delay))
    };
    let method = cx.user.contact_method(rule.contact_method).map(|method| method_name(cx, &cx.user, method));
    (rule.id.to_string(), format!("{urgency}, {when}"), method.unwrap_or_default())
}

impl AppContext {
    /// Returns a redirect to the sign-in page, unless the user signed in recently.
    fn require_recent_sign_in(&self) -> Option<ApiResult> {
        (!self.browser.has_signed_in_recently(&self.cx.token))
            .then(|| Ok(self.browser.redirect_to_sign_in("again", PROFILE_PAGE)))
    }

    /// Creates a notification rule and returns its ID.
    async fn create_rule(
        &self,
        method: String,
        urgency: Option<incident::Urgency>,
        minutes: u64,
    ) -> Result<String, Error> {
        let contact_method = Some(ReferenceInput { id: method, kind: None });
        let rule = NotificationRuleUpdate {
            kind: None,
            start_delay_in_minutes: Some(minutes),
            urgency,
            contact_method,
        };
        let One(created) =
            self.call(endpoints::CREATE_NOTIFICATION_RULE.send_to(self.user.id.as_str(), One(rule))).await?;
        Ok(created.head.id)
    }

    /// Returns the user's contact methods that match these REST API IDs.
    fn methods_with_ids<'a>(&'a self, ids: &'a [String]) -> impl Iterator<Item = &'a ContactMethod> {
        self.user.contact_methods.iter().filter(|method| ids.iter().any(|id| id == method.id.as_str()))
    }
}

async fn set_zone(mut cx: AppContext, Form(form): Form<Fields>) -> ApiResult {
    let update = UserUpdate { time_zone: Some(form.zone), ..UserUpdate::default() };
    cx.send(endpoints::UPDATE_USER.send_to(cx.user.id.as_str(), One(update))).await?;
    cx.reload();
    Ok(cx.done(PROFILE_PAGE, Outcome::new(format!("Your time zone is now {}.", cx.user.time_zone))))
}

async fn create_feed(cx: AppContext) -> ApiResult {
    let One(created) =
        cx.call(endpoints::CREATE_FEED.send(One(FeedCreate { of: cx.user_reference() }))).await?;
    with_secret(cx, "Subscribe to this URL in your calendar app", created.url)
}

async fn create_token(cx: AppContext, Form(form): Form<Fields>) -> ApiResult {
    if let Some(redirect) = cx.require_recent_sign_in() {
        return redirect;
    }
    let new = TokenCreate { label: Some(form.label), user: Some(cx.user_reference()), ..Default::default() };
    let One(created) = cx.call(endpoints::CREATE_TOKEN.send(One(new))).await?;
    with_secret(cx, "Your new token", created.token)
}

fn with_secret(mut cx: AppContext, label: &'static str, secret: Option<String>) -> ApiResult {
    cx.reload();
    frame::show(&Me { secret: secret.map(|secret| (label, secret)), ..page(&cx) })
}

async fn revoke_devices(mut cx: AppContext) -> ApiResult {
    let One(result) = cx.call(endpoints::REVOKE_DEVICES.call_at(cx.user.id.as_str())).await?;
    cx.reload();
    frame::show(&Me { revocation: Some(result), ..page(&cx) })
}

async fn unlink(cx: AppContext) -> ApiResult {
    cx.send(endpoints::UNLINK_SSO_ACCOUNT.call_at(cx.user.id.as_str())).await?;
    Ok(cx.done(PROFILE_PAGE, Outcome::new("SSO account unlinked.")))
}

/// Removes the user's session, token, feed, contact method or notification rule with this ID.
async fn remove(mut cx: AppContext, Path(id): Path<ObjectId>) -> ApiResult {
    let state = &cx.cx.state;
    let user = &cx.user;
    let token = state.tokens.get(&TokenId::from(id)).filter(|token| token.user == Some(user.id));
    let (delete, text) = if let Some(session) = token.filter(|token| token.session.is_some()) {
        (endpoints::DELETE_SESSION.call_at(id.as_str()), format!("Session revoked: {}.", session.label))
    } else if let Some(token) = token {
        (endpoints::DELETE_TOKEN.call_at(id.as_str()), format!("Token revoked: {}.", token.label))
    } else if state.feeds.referrers(user.id).any(|feed| feed.id.object_id() == id) {
        (endpoints::DELETE_FEED.call_at(id.as_str()), "Calendar feed revoked.".to_owned())
    } else if let Some(method) = user.contact_method(ContactMethodId::from(id)) {
        let mut text = format!("Contact method removed: {}.", method_name(&cx, user, method));
        let rules = rules_using(&cx, method);
        if !rules.is_empty() {
            text = format!("{text} Its notification rules were also removed: {rules}.");
        }
        (endpoints::DELETE_CONTACT_METHOD.call_at((user.id.as_str(), id.as_str())), text)
    } else {
        let text = "Notification rule removed.".to_owned();
        (endpoints::DELETE_NOTIFICATION_RULE.call_at((user.id.as_str(), id.as_str())), text)
    };
    cx.send(delete).await?;
    if cx.cx.token.id.object_id() == id {
        return Ok(cx.browser.forget_session(cx.browser.redirect_to_sign_in("out", super::HOME)));
    }
    let destinations_before = urgent_destinations(&cx)?;
    cx.reload();
    let destinations = urgent_destinations(&cx)?;
    let mut outcome = Outcome::new(text);
    if destinations != destinations_before {
        if destinations.is_empty() {
            outcome = outcome.warn("Pages can no longer reach you.");
        } else {
            outcome = outcome.and(&format!("High-urgency pages now go to {}.", destinations.join(", ")));
        }
    }
    Ok(cx.done(PROFILE_PAGE, outcome))
}

/// Returns the destinations at which the current user receives high-urgency pages.
fn urgent_destinations(cx: &AppContext) -> Result<Vec<String>, Error> {
    let recipients = cx.cx.view()?.paged_recipients([cx.user.id], Urgency::High);
    Ok(recipients.users.iter().flat_map(|user| &user.destinations).map(ToString::to_string).collect())
}
