//! The routes that need a token, each with the access that it needs. Every file of handlers declares its own.

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::Request;
use axum::handler::Handler;
use axum::response::Response;
use axum::routing::{self, MethodRouter};
use futures_util::future::BoxFuture;
use http::Method;
use pd_domain::access::Access;

use crate::rest::computing::BUDGET;
use crate::rest::context::Api;

#[derive(Clone, Copy, Debug)]
pub struct Route {
    /// `GET` is also for HEAD.
    pub method: &'static str,
    /// Such as `/users/{id}`.
    pub path: &'static str,
    /// Needed to do it for every user and object.
    pub access: Access,
    /// What users with less access may do here for themselves.
    pub self_service: Option<SelfService>,
    /// How long it may compute, off the threads that take events; `None`: its work is brief.
    pub budget: Option<Duration>,
}

/// What users may do for themselves, in the words of the table in `docs/access.md`.
#[derive(Clone, Copy, Debug)]
pub enum SelfService {
    /// The path begins with the caller's own user.
    OwnPath(&'static str),
    /// The request concerns the caller itself: the handler checks it with `RequestContext::require_permission_for`.
    CheckedByHandler(&'static str),
}

/// Routes with their handlers.
#[derive(Default)]
pub(super) struct Routes {
    pub(super) table: Vec<Route>,
    pub(super) router: Router<Arc<Api>>,
}

impl Routes {
    pub(super) fn get<T: 'static>(
        self,
        path: &'static str,
        access: Access,
        handler: impl Handler<T, Arc<Api>>,
    ) -> Self {
        self.add("GET", path, access, routing::get(BoxedHandler::new(handler)))
    }

    pub(super) fn post<T: 'static>(
        self,
        path: &'static str,
        access: Access,
        handler: impl Handler<T, Arc<Api>>,
    ) -> Self {
        self.add("POST", path, access, routing::post(BoxedHandler::new(handler)))
    }

    pub(super) fn put<T: 'static>(
        self,
        path: &'static str,
        access: Access,
        handler: impl Handler<T, Arc<Api>>,
    ) -> Self {
        self.add("PUT", path, access, routing::put(BoxedHandler::new(handler)))
    }

    pub(super) fn delete<T: 'static>(
        self,
        path: &'static str,
        access: Access,
        handler: impl Handler<T, Arc<Api>>,
    ) -> Self {
        self.add("DELETE", path, access, routing::delete(BoxedHandler::new(handler)))
    }

    fn add(
        mut self,
        method: &'static str,
        path: &'static str,
        access: Access,
        handler: MethodRouter<Arc<Api>>,
    ) -> Self {
        self.table.push(Route { method, path, access, self_service: None, budget: None });
        self.router = self.router.route(path, handler);
        self
    }

    /// What users with less access may do for themselves by the route before.
    pub(super) fn or_self(mut self, own: SelfService) -> Self {
        if let Some(route) = self.table.last_mut() {
            route.self_service = Some(own);
        }
        self
    }

    /// The route before may compute long.
    pub(super) fn computes(self) -> Self {
        self.computes_for(BUDGET)
    }

    pub(super) fn computes_for(mut self, budget: Duration) -> Self {
        if let Some(route) = self.table.last_mut() {
            route.budget = Some(budget);
        }
        self
    }

    pub(super) fn merge(mut self, other: Self) -> Self {
        self.table.extend(other.table);
        self.router = self.router.merge(other.router);
        self
    }
}

/// Hides a handler's type from axum, which would otherwise compile its stack of services again for every route.
#[derive(Clone)]
struct BoxedHandler(Arc<dyn Fn(Request, Arc<Api>) -> ResponseFuture + Send + Sync>);

type ResponseFuture = BoxFuture<'static, Response>;

impl BoxedHandler {
    fn new<T: 'static>(handler: impl Handler<T, Arc<Api>>) -> Self {
        Self(Arc::new(move |request, api| Box::pin(handler.clone().call(request, api))))
    }
}

impl Handler<(), Arc<Api>> for BoxedHandler {
    type Future = ResponseFuture;

    fn call(self, request: Request, api: Arc<Api>) -> ResponseFuture {
        (self.0)(request, api)
    }
}

/// All routes that need a token.
pub fn table() -> Vec<Route> {
    super::routes_with_token().table
}

/// All pages that need a session instead.
pub fn page_table() -> Vec<Route> {
    super::app::pages().table
}

/// A route that is not in the table is for administrators.
pub(super) fn find(table: &[Route], method: &Method, path: &str) -> Route {
    let method = if *method == Method::HEAD { &Method::GET } else { method };
    let found = table.iter().find(|route| route.method == method.as_str() && route.path == path);
    found.copied().unwrap_or(Route {
        method: "",
        path: "",
        access: Access::Administer,
        self_service: None,
        budget: None,
    })
}

#[cfg(test)]
mod tests {
    use pd_base::kind::Kind;
    use pd_domain::access::Access::{Administer, Configure, Observe, Respond};

    use super::*;

    #[test]
    fn what_is_unknown_is_for_administrators() {
        let table = table();
        for (method, route, expected) in [
            (Method::GET, "/users/{id}", Observe),
            (Method::HEAD, "/users/{id}", Observe),
            (Method::POST, "/undo", Respond),
            (Method::PUT, "/services/{id}", Configure),
            (Method::GET, "/audit/records", Administer),
            (Method::POST, "/something/new", Administer),
            (Method::PATCH, "/services/{id}", Administer),
        ] {
            assert_eq!(find(&table, &method, route).access, expected, "{method} {route}");
        }
    }

    #[test]
    fn acknowledging_never_takes_turns_with_reports() {
        let table = table();
        let budget = |method, path| find(&table, &method, path).budget;
        for path in ["/reports/people", "/calendars", "/simulate", "/event_rules/trial"] {
            assert_eq!(budget(Method::POST, path), Some(BUDGET), "{path}");
        }
        for path in ["/incidents", "/incidents/{id}"] {
            assert_eq!([budget(Method::GET, path), budget(Method::PUT, path)], [None, None], "{path}");
        }
    }

    #[test]
    fn every_kind_of_object_has_a_list() {
        let table = table();
        for kind in Kind::ALL {
            let path = format!("/{}", kind.names().plural);
            assert!(table.iter().any(|route| route.method == "GET" && route.path == path), "{path}");
        }
    }
}
