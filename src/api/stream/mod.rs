//! `GET /stream`: a live stream of changes, delivered as server-sent events.
//!
//! A single task, the [`Hub`], compares the newest state with the previous one. It renders the changes once for
//! each base URL that clients use, and pushes the result into each reader's bounded queue. A new client first
//! receives the current state, or the changes since the last event that it saw. That initial data is rendered from
//! whichever state is current when it is sent, so no reader holds on to an old state.
//!
//! Reading order: `position`, `changes`, `history`, `frames`, `hub`, `reader`.

mod changes;
mod frames;
mod history;
mod hub;
mod position;
mod reader;
mod traffic;

use std::time::Duration;

use axum::Extension;
use axum::body::Body;
use axum::response::{IntoResponse as _, Response};
use futures_util::{StreamExt as _, stream};
use http::{HeaderMap, header};
use tokio::sync::{mpsc, oneshot};

pub use self::hub::Hub;
use pd_base::clock::within;
use pd_wire::endpoints;
use pd_wire::stream::Hello;

use self::hub::StreamStart;
use self::position::Position;
use self::reader::Reader;
use crate::deps::Deps;
use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};
use crate::rest::links::Links;
use crate::routes::Routes;

/// Maximum number of clients waiting to be accepted.
const PENDING_MAX: usize = 64;
/// How long a rejected client should wait before retrying.
const RETRY_AFTER: Duration = Duration::from_secs(15);
/// How long to wait for this process to catch up when a client reconnects from another process that was further
/// ahead.
const CATCH_UP_MAX: Duration = Duration::from_secs(2);
/// How often to check whether this process has caught up.
const CATCH_UP_INTERVAL: Duration = Duration::from_millis(50);

/// The handle through which handlers subscribe clients to the stream.
#[derive(Clone, Debug)]
pub struct Subscriptions(mpsc::Sender<SubscribeRequest>);

/// The queue of clients waiting for the hub to accept them.
#[derive(Debug)]
pub struct SubscribeQueue(mpsc::Receiver<SubscribeRequest>);

/// Creates the subscription queue, and returns the handlers' end and the hub's end.
pub fn subscribe_queue() -> (Subscriptions, SubscribeQueue) {
    let (send, receive) = mpsc::channel(PENDING_MAX);
    (Subscriptions(send), SubscribeQueue(receive))
}

#[derive(Debug)]
struct SubscribeRequest {
    links: Links,
    resume: Option<Position>,
    /// Receives `None` if there are too many clients.
    reply: oneshot::Sender<Option<StreamStart>>,
}

pub(super) fn routes() -> Routes {
    Routes::default().add_raw(endpoints::STREAM_CHANGES, open)
}

async fn open(
    cx: RequestContext,
    Extension(subscriptions): Extension<Subscriptions>,
    headers: HeaderMap,
) -> ApiResult {
    let resume = headers.get("last-event-id").and_then(|id| id.to_str().ok()?.trim().parse().ok());
    if let Some(position) = resume {
        catch_up(cx.deps(), position).await;
    }
    let (reply, response) = oneshot::channel();
    let request = SubscribeRequest { links: cx.links.clone(), resume, reply };
    let closing =
        || Error::unavailable("the event stream is currently unavailable on this server", RETRY_AFTER);
    subscriptions.0.send(request).await.map_err(|_| closing())?;
    let joined = response.await.map_err(|_| closing())?.ok_or_else(|| {
        let limit = cx.deps().settings.streams_max;
        Error::unavailable(format!("stream connection limit ({limit}) reached"), RETRY_AFTER)
    })?;
    let hello = hello(&cx, joined.resumed)?;
    let reader = Reader::new(cx.deps().clone(), cx.links, cx.token, &hello, joined);
    Ok(events(reader))
}

/// Waits, up to a timeout, until this process has caught up with the process that issued `position`.
async fn catch_up(deps: &Deps, position: Position) {
    let caught_up = async {
        while deps.state_reader.current().next_slot < position.next_slot {
            deps.clock.sleep(CATCH_UP_INTERVAL).await;
        }
    };
    within(&*deps.clock, CATCH_UP_MAX, caught_up).await;
}

fn hello(cx: &RequestContext, resumed: bool) -> Result<Hello, Error> {
    let user = cx.token.user.and_then(|id| cx.state.users.get(&id));
    let view = cx.view()?;
    let shown = user.map(|user| serde_json::to_value(view.user(user))).transpose();
    let process = cx.deps().process.borrow();
    Ok(Hello {
        version: env!("CARGO_PKG_VERSION").to_owned(),
        node: process.node.clone(),
        at: cx.deps().clock.now().to_iso_millis(),
        resumed,
        user: shown.map_err(|error| Error::internal(error.to_string()))?,
        may_act: cx.may_respond(),
    })
}

fn events(reader: Reader) -> Response {
    let chunks = stream::unfold(reader, |mut reader| async move {
        let bytes = reader.next().await?;
        Some((Ok::<_, std::convert::Infallible>(bytes), reader))
    })
    .fuse();
    let headers = [
        (header::CONTENT_TYPE, "text/event-stream; charset=utf-8"),
        (header::CACHE_CONTROL, "no-store"),
        // Some proxies buffer the stream unless this is set.
        (header::HeaderName::from_static("x-accel-buffering"), "no"),
    ];
    (headers, Body::from_stream(chunks)).into_response()
}
