//! Binds endpoints to handlers. The compiler checks that a handler's types match its endpoint's declaration.

use std::sync::Arc;

use axum::Router;
use axum::extract::{FromRequestParts as _, Path, Request};
use axum::handler::Handler;
use axum::middleware::from_fn_with_state;
use axum::response::{IntoResponse as _, Response};
use axum::routing::{MethodFilter, on};
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use http::{Method, StatusCode};
use pd_domain::access::Access;
use pd_wire::endpoint::{Endpoint, Route, undocumented};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::rest::context::{Api, RequestContext};
use crate::rest::error::{ApiResult, Error};
use crate::rest::{body, body_limit, response};

/// Routes with their handlers.
#[derive(Default)]
pub struct Routes {
    pub table: Vec<Route>,
    pub router: Router<Arc<Api>>,
}

impl Routes {
    pub(crate) fn add<P, B, R, Args>(
        self,
        endpoint: Endpoint<P, B, R>,
        handler: impl EndpointHandler<P, B, R, Args>,
    ) -> Self
    where
        P: DeserializeOwned + Send + 'static,
        B: DeserializeOwned + Send + 'static,
        R: Serialize + 'static,
    {
        let route = endpoint.route;
        let status = StatusCode::from_u16(route.status).expect("endpoints declare valid statuses");
        let serve = move |request: Request, api: Arc<Api>| async move {
            let (cx, path, body) = extract_arguments::<P, B>(request, api, route.optional_envelope).await?;
            Ok(response::json(status, &handler.call(cx, path, body).await?))
        };
        self.insert(route, BoxedHandler(Arc::new(move |request, api| serve(request, api).boxed())))
    }

    /// Adds a handler that needs the raw HTTP request or builds its own response, so its types cannot be checked.
    pub fn add_raw<P, B, R, T: 'static>(
        self,
        endpoint: Endpoint<P, B, R>,
        handler: impl Handler<T, Arc<Api>>,
    ) -> Self {
        let serve = move |request, api| handler.clone().call(request, api).map(Ok).boxed();
        self.insert(endpoint.route, BoxedHandler(Arc::new(serve)))
    }

    /// Adds a page or another route that is not part of the documented API.
    pub fn get<T: 'static>(
        self,
        path: &'static str,
        access: Access,
        handler: impl Handler<T, Arc<Api>>,
    ) -> Self {
        self.add_raw(undocumented("GET", path, access), handler)
    }

    /// Adds an undocumented route that handles a form submission.
    pub fn post<T: 'static>(
        self,
        path: &'static str,
        access: Access,
        handler: impl Handler<T, Arc<Api>>,
    ) -> Self {
        self.add_raw(undocumented("POST", path, access), handler)
    }

    fn insert(mut self, route: Route, handler: BoxedHandler) -> Self {
        let method = route.method.parse::<Method>().ok().and_then(|method| method.try_into().ok());
        let method: MethodFilter = method.expect("endpoints declare standard methods");
        self.table.push(route);
        self.router = self.router.route(route.path, on(method, handler));
        self
    }

    /// Builds a router that requires no token or session. The routes' body limits still apply.
    pub fn into_public(self, api: &Arc<Api>) -> Router<Arc<Api>> {
        let state = (Arc::clone(api), Arc::<[Route]>::from(self.table));
        self.router.route_layer(from_fn_with_state(state, body_limit::limit_public))
    }

    pub fn merge(mut self, other: Self) -> Self {
        self.table.extend(other.table);
        self.router = self.router.merge(other.router);
        self
    }
}

/// Extracts a handler's arguments from a request. This is a separate function so that it is compiled once for each
/// pair of argument types, instead of once for each handler.
async fn extract_arguments<P, B>(
    request: Request,
    api: Arc<Api>,
    optional_envelope: Option<&str>,
) -> ApiResult<(RequestContext, P, B)>
where
    P: DeserializeOwned + Send,
    B: DeserializeOwned,
{
    let (mut head, body) = request.into_parts();
    let cx = RequestContext::from_request_parts(&mut head, &api).await?;
    let path = Path::<P>::from_request_parts(&mut head, &api).await;
    let path = path.map_err(|rejection| Error::invalid(rejection.body_text()))?.0;
    let body = body::read::<B>(body, optional_envelope).await?;
    Ok((cx, path, body))
}

/// An async function that takes the request context, followed by the path parameters and the body if the endpoint
/// has them. `Args` exists only to distinguish the implementations.
pub(crate) trait EndpointHandler<P, B, R, Args>: Copy + Send + Sync + 'static {
    fn call(self, cx: RequestContext, path: P, body: B) -> impl Future<Output = ApiResult<R>> + Send;
}

macro_rules! endpoint_handler {
    ($args:ty, $path:ty, $body:ty, |$p:pat_param, $b:pat_param| ($($arg:ident: $type:ident),*)) => {
        impl<F, Fut, R, $($type),*> EndpointHandler<$path, $body, R, $args> for F
        where
            F: Fn(RequestContext, $($type),*) -> Fut + Copy + Send + Sync + 'static,
            Fut: Future<Output = ApiResult<R>> + Send,
        {
            fn call(self, cx: RequestContext, $p: $path, $b: $body) -> impl Future<Output = ApiResult<R>> + Send {
                self(cx, $($arg),*)
            }
        }
    };
}

endpoint_handler!([(); 0], (), (), |_, _| ());
endpoint_handler!([(); 1], P, (), |path, _| (path: P));
endpoint_handler!([(); 2], (), B, |_, body| (body: B));
endpoint_handler!([(); 3], P, B, |path, body| (path: P, body: B));

/// Hides a handler's type from axum, which would otherwise compile its stack of services again for every route.
#[derive(Clone)]
struct BoxedHandler(Arc<dyn Fn(Request, Arc<Api>) -> ReplyFuture + Send + Sync>);

type ReplyFuture = BoxFuture<'static, ApiResult>;

impl Handler<(), Arc<Api>> for BoxedHandler {
    type Future = BoxFuture<'static, Response>;

    fn call(self, request: Request, api: Arc<Api>) -> Self::Future {
        (self.0)(request, api).map(|reply| reply.into_response()).boxed()
    }
}

#[cfg(test)]
mod tests {
    use pd_base::kind::Kind;
    use pd_domain::access::Access::{Administer, Configure, Observe, Respond};

    use pd_wire::endpoint::COMPUTE_BUDGET;

    use super::*;
    use crate::rest::auth::find_route;

    #[test]
    fn unknown_routes_require_admin_access() {
        let table = crate::table();
        for (method, route, expected) in [
            (Method::GET, "/users/{id}", Observe),
            (Method::HEAD, "/users/{id}", Observe),
            (Method::POST, "/undo", Respond),
            (Method::PUT, "/services/{id}", Configure),
            (Method::GET, "/audit/records", Administer),
            (Method::POST, "/something/new", Administer),
            (Method::PATCH, "/services/{id}", Administer),
        ] {
            assert_eq!(find_route(&table, &method, route).access, expected, "{method} {route}");
        }
    }

    #[test]
    fn incident_routes_do_not_share_the_compute_budget() {
        let table = crate::table();
        let budget = |method, path| find_route(&table, &method, path).budget;
        for path in ["/reports/people", "/calendars", "/simulate", "/event_rules/trial"] {
            assert_eq!(budget(Method::POST, path), Some(COMPUTE_BUDGET), "{path}");
        }
        for path in ["/incidents", "/incidents/{id}"] {
            assert_eq!([budget(Method::GET, path), budget(Method::PUT, path)], [None, None], "{path}");
        }
    }

    #[test]
    fn every_object_kind_has_a_list_endpoint() {
        let table = crate::table();
        for kind in Kind::ALL {
            let path = format!("/{}", kind.names().plural);
            assert!(table.iter().any(|route| route.method == "GET" && route.path == path), "{path}");
        }
    }
}
