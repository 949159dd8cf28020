//! Buffers each request body before its handler runs, up to the limit that the route declares.

use std::sync::Arc;

use axum::body::{HttpBody as _, to_bytes};
use axum::extract::{MatchedPath, Request, State as Extract};
use axum::middleware::Next;
use axum::response::{IntoResponse as _, Response};
use pd_base::clock::is_timeout;
use pd_domain::access::Access;
use pd_wire::endpoint::BodyLimit;
use pd_wire::endpoint::Route;
use tokio::sync::Semaphore;

use super::auth::find_route;
use super::context::Api;
use super::error::Error;

const LARGE_BODIES_MAX: usize = 2;

/// Limits how many large bodies are in memory at once, because applying a 16 MiB configuration uses more than a
/// gigabyte of memory. Requests over the limit wait. Each access level has its own permits, so that an observer's
/// slow upload cannot block `pd apply`.
#[derive(Debug)]
pub(crate) struct LargeBodies {
    managers: Semaphore,
    responders: Semaphore,
    observers: Semaphore,
    /// Permits for calendars that are downloaded while handling a request.
    pub(crate) downloads: Semaphore,
}

impl Default for LargeBodies {
    fn default() -> Self {
        Self {
            managers: Semaphore::new(LARGE_BODIES_MAX),
            responders: Semaphore::new(1),
            observers: Semaphore::new(1),
            downloads: Semaphore::new(LARGE_BODIES_MAX),
        }
    }
}

impl LargeBodies {
    fn permits(&self, access: Access) -> &Semaphore {
        match access {
            Access::Administer | Access::Configure => &self.managers,
            Access::Respond => &self.responders,
            Access::ManageSelf | Access::Observe => &self.observers,
        }
    }
}

/// Middleware that enforces the body limit on routes that need no token or session.
pub(crate) async fn limit_public(
    Extract((api, table)): Extract<(Arc<Api>, Arc<[Route]>)>,
    request: Request,
    next: Next,
) -> Response {
    let path = request.extensions().get::<MatchedPath>().map_or("", MatchedPath::as_str);
    let route = find_route(&table, request.method(), path);
    let response = run(&api, route.body_limit, Access::Observe, request, next).await;
    response.unwrap_or_else(Error::into_response)
}

/// Runs the handler with the complete body. Call this only after checking the caller's permissions.
pub async fn run(
    api: &Api,
    limit: BodyLimit,
    access: Access,
    request: Request,
    next: Next,
) -> Result<Response, Error> {
    if request.body().is_end_stream() {
        return Ok(next.run(request).await);
    }
    let bytes_max = limit.bytes();
    let too_large = || Error::too_large(format!("request body exceeds {bytes_max} bytes"));
    let size = request.body().size_hint();
    if size.lower() > bytes_max as u64 {
        return Err(too_large());
    }
    let may_be_large = size.upper().unwrap_or(bytes_max as u64) > BodyLimit::Document.bytes() as u64;
    let _permit = if may_be_large { api.large_bodies.permits(access).acquire().await.ok() } else { None };
    let (head, body) = request.into_parts();
    let bytes = to_bytes(body, bytes_max).await.map_err(|error| {
        if std::error::Error::source(&error)
            .is_some_and(|cause| cause.is::<http_body_util::LengthLimitError>())
        {
            too_large()
        } else if is_timeout(&error) {
            Error::body_timeout(format!("timed out reading the request body: {error}"))
        } else {
            Error::invalid(format!("failed to read the request body: {error}"))
        }
    })?;
    Ok(next.run(Request::from_parts(head, bytes.into())).await)
}
