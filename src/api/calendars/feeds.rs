//! `/feeds` and `/ical`, a `pd` extension. Calendar apps cannot sign in, so each feed has a secret URL.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::{Path, State as Extract};
use axum::response::{IntoResponse as _, Response};
use http::{HeaderValue, StatusCode, header};
use pd_domain::command::Operation;
use pd_domain::id::{FeedId, UserId};
use pd_domain::on_call::schedule::changes::NewFeed;
use pd_domain::on_call::schedule::{Feed, FeedScope};
use pd_domain::span::Span;
use pd_wire::endpoint::COMPUTE_BUDGET;
use pd_wire::endpoints;
use pd_wire::rest::envelope::One;
use pd_wire::rest::feed::{self as wire, FeedCreate};
use pd_wire::rest::reference::Reference;

use super::ical;
use crate::configuration::tokens;
use crate::rest::auth::{find_by_secret, sha256_hex};
use crate::rest::context::{Api, RequestContext};
use crate::rest::error::{ApiResult, Error};
use crate::rest::fields::{id_in_path, id_of};
use crate::rest::listing::Order;
use crate::rest::resource::{Resource, get, list};
use crate::routes::Routes;
use crate::view::View;

/// How far a feed extends into the past and the future.
const BACK: Duration = Duration::from_secs(30 * 24 * 60 * 60);
const AHEAD: Duration = Duration::from_secs(180 * 24 * 60 * 60);

pub(crate) fn routes() -> Routes {
    Routes::default()
        .add(endpoints::LIST_FEEDS, list::<Feed>)
        .add(endpoints::CREATE_FEED, create)
        .add(endpoints::GET_FEED, get::<Feed>)
        .add(endpoints::DELETE_FEED, delete)
}

impl Resource for Feed {
    type Shown = wire::Feed;
    const ORDER: Order = Order::Age;
    const DELETE: fn(FeedId) -> Operation = |id| Operation::RevokeFeed { id };

    /// Omits the URL, which is only returned when the feed is created.
    fn show(&self, view: &View<'_>) -> Result<wire::Feed, Error> {
        let subject = match self.of {
            FeedScope::User(id) => view.reference(id),
            FeedScope::Schedule(id) => view.reference(id),
            FeedScope::Board(id) => view.reference(id),
        };
        let content = if matches!(self.of, FeedScope::Board(_)) { "board" } else { "shifts" };
        let summary = subject.summary.as_ref().map(|name| format!("{content} for {name}"));
        Ok(wire::Feed {
            head: Reference { summary, html_url: None, ..view.head(self) },
            of: subject,
            created_at: self.created_at.to_iso(),
            expires_at: self.expires_at().map(|at| at.to_iso()),
            url: None,
        })
    }
}

/// Creates a feed. This is the only response that contains its URL.
async fn create(mut cx: RequestContext, One(new): One<FeedCreate>) -> ApiResult<One<wire::Feed>> {
    let kind = new.of.kind.as_deref().unwrap_or_default();
    let scope = match kind.strip_suffix("_reference").unwrap_or(kind) {
        "user" => FeedScope::User(id_of("feed.of", &new.of)?),
        "schedule" => FeedScope::Schedule(id_of("feed.of", &new.of)?),
        "team" => FeedScope::Board(id_of("feed.of", &new.of)?),
        _ => {
            return Err(Error::invalid(format!(
                "feed.of.type: `{kind}` is not one of user_reference, schedule_reference, team_reference"
            )));
        }
    };
    cx.require_permission_for(user_of(scope))?;
    let ids = &cx.deps().ids;
    // The secret is twice as long as a token, because attempts to guess a feed URL are not rate limited.
    let secret = format!("{}{}", tokens::random_token(&**ids), tokens::random_token(&**ids));
    let sha256: Arc<str> = sha256_hex(&secret).into();
    let operation = Operation::IssueFeed(Box::new(NewFeed { sha256: sha256.clone(), of: scope }));
    let id = cx.submit_new(operation, None, "feed").await?;
    let stored = cx.object::<Feed>(id.as_str())?;
    // A retry with the same idempotency key returns the existing feed. Only a hash of that feed's secret is stored,
    // so the response cannot include the URL.
    let path = if matches!(scope, FeedScope::Board(_)) {
        format!("/board/{secret}")
    } else {
        format!("/ical/{secret}.ics")
    };
    let url = (stored.sha256 == sha256).then(|| cx.links.external_url(&path));
    Ok(One(wire::Feed { url, ..stored.show(&cx.view()?)? }))
}

async fn delete(mut cx: RequestContext, id: String) -> ApiResult<()> {
    let key: FeedId = id_in_path("feed", &id)?;
    cx.require_permission_for(cx.state.feeds.get(&key).and_then(|feed| user_of(feed.of)))?;
    cx.submit(Feed::DELETE(key), Some(&id)).await?;
    Ok(())
}

/// Returns the user whose shifts the feed shows, or `None` if it shows a schedule or a board.
fn user_of(scope: FeedScope) -> Option<UserId> {
    match scope {
        FeedScope::User(id) => Some(id),
        FeedScope::Schedule(_) | FeedScope::Board(_) => None,
    }
}

/// `GET /ical/{secret}.ics`. No token is required, because the URL is the secret.
pub(crate) async fn ical(Extract(api): Extract<Arc<Api>>, Path(file): Path<String>) -> Response {
    let state = api.deps.incidents.borrow().clone();
    let find = |secret| find_by_secret(state.feeds.values(), secret, |feed| &feed.sha256);
    let now = api.deps.clock.now();
    let feed = file.strip_suffix(".ics").and_then(find);
    let Some(feed) = feed.filter(|feed| feed.is_valid(now) && !matches!(feed.of, FeedScope::Board(_))) else {
        // The response is the same for every failure, so that it reveals nothing about secrets.
        return Error::not_found("calendar not found").into_response();
    };
    let range = Span { start: now.minus(BACK), end: now.plus(AHEAD) };
    let scope = feed.of;
    let kind = HeaderValue::from_static("text/calendar; charset=utf-8");
    let private = HeaderValue::from_static("private, max-age=300");
    let headers = [(header::CONTENT_TYPE, kind), (header::CACHE_CONTROL, private)];
    let work =
        async move { (StatusCode::OK, headers, ical::write(&state, scope, range, now)).into_response() };
    api.computing.run(COMPUTE_BUDGET, Box::pin(work)).await
}
