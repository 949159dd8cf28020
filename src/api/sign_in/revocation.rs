//! `/users/{id}/revocations`, which revokes a lost device's access, and `/users/{id}/sso_account`. Both are `pd`
//! extensions to PagerDuty's API.

use pd_domain::access::sign_in::CodeKind;
use pd_domain::access::token::Token;
use pd_domain::command::Operation;
use pd_domain::on_call::schedule::{Feed, FeedScope};
use pd_domain::query::access::revocation::Revocation;
use pd_domain::user::User;
use pd_wire::endpoints;
use pd_wire::rest::envelope::One;
use pd_wire::rest::sign_in as wire;

use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};
use crate::routes::Routes;
use crate::view::View;

pub(crate) fn routes() -> Routes {
    Routes::default()
        .add(endpoints::REVOKE_DEVICES, revoke_devices)
        .add(endpoints::UNLINK_SSO_ACCOUNT, unlink)
}

/// Revokes access from a lost device. With `dry_run`, only responds with the plan.
async fn revoke_devices(mut cx: RequestContext, id: String) -> ApiResult<One<wire::Revocation>> {
    let user = cx.object::<User>(&id)?;
    let shown = lost_device_plan(&cx, &user)?;
    if !cx.query.flag("dry_run")? {
        cx.submit(Operation::RevokeDevices { user: user.id }, Some(&id)).await?;
    }
    Ok(One(shown))
}

async fn unlink(mut cx: RequestContext, id: String) -> ApiResult<()> {
    let user = cx.object::<User>(&id)?;
    cx.submit(Operation::UnlinkIdentity { user: user.id }, Some(&id)).await?;
    Ok(())
}

fn lost_device_plan(cx: &RequestContext, user: &User) -> Result<wire::Revocation, Error> {
    let plan = Revocation::for_lost_device(&cx.state, user, Some(cx.token.id), cx.deps().clock.now());
    let mut shown = describe(&cx.view()?, &plan);
    shown.revoked.push("acknowledge and resolve links in notifications already sent".to_owned());
    for method in user.contact_methods.iter().filter(|method| method.channel.spec().needs_code) {
        shown.kept.push(format!(
            "{} contact method {}: still receives pages and can reply to them, but receives no sign-in \
             codes until it is verified again",
            method.channel.spec().label,
            method.id
        ));
    }
    shown.kept.push("email sign-in: also sign out of your email account on the lost device".to_owned());
    if cx.state.sign_ins.get(&user.id).is_some_and(|sign_ins| sign_ins.identity.is_some()) {
        shown.kept.push("SSO sign-in: revoke the lost device's session in the identity provider".to_owned());
    }
    Ok(shown)
}

pub(crate) fn describe(view: &View<'_>, plan: &Revocation) -> wire::Revocation {
    let mut revoked: Vec<_> = plan.tokens.iter().map(|token| describe_token(view, token)).collect();
    for (user, code) in &plan.codes {
        let kind = match code.kind {
            CodeKind::Shown | CodeKind::Sent(_) => "sign-in code",
            CodeKind::Invitation(_) => "invitation",
            CodeKind::Terminal => "CLI authorization",
        };
        revoked.push(format!("unused {kind} for {}", view.name(*user)));
    }
    revoked.extend(plan.feeds.iter().map(|feed| describe_feed(view, feed)));

    let note = |is_known: bool| if is_known { "" } else { " (creator unknown)" };
    let mut kept = Vec::new();
    for token in &plan.kept_tokens {
        let is_known = token.origin.is_some() || token.user.is_some();
        kept.push(format!("{}{}", describe_token(view, token), note(is_known)));
    }
    for feed in &plan.kept_feeds {
        kept.push(format!("{}{}", describe_feed(view, feed), note(feed.origin.is_some())));
    }
    wire::Revocation { revoked, kept }
}

fn describe_token(view: &View<'_>, token: &Token) -> String {
    let owner = token.user.map_or_else(|| "the account".to_owned(), |user| view.name(user).to_string());
    if token.session.is_none() {
        return format!("API token {} `{}` for {owner}", token.id, token.label);
    }
    let sign_ins = token.user.and_then(|user| view.state.sign_ins.get(&user));
    let has_push = sign_ins.is_some_and(|sign_ins| sign_ins.devices.contains_key(&token.id));
    let push = if has_push { " and its push notifications" } else { "" };
    format!("session {} for {owner} ({}){push}", token.id, token.label)
}

fn describe_feed(view: &View<'_>, feed: &Feed) -> String {
    match feed.of {
        FeedScope::User(user) => format!("calendar feed {} for {}", feed.id, view.name(user)),
        FeedScope::Schedule(schedule) => {
            format!("calendar feed {} for schedule {}", feed.id, view.name(schedule))
        }
        FeedScope::Board(team) => format!("board {} for team {}", feed.id, view.name(team)),
    }
}
