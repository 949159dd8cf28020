//! Normalizes request paths. Duplicate and trailing slashes are accepted without a redirect, because some clients
//! treat a redirect as a server error.

use axum::Router;
use axum::extract::Request;
use http::Uri;
use http::uri::PathAndQuery;
use tower::ServiceBuilder;
use tower::util::MapRequestLayer;

/// Wraps the process's top-level router, so that `//users/` is routed to `/users`.
pub fn normalize_paths(router: Router) -> Router {
    // Wrap the router from outside, because a layer inside it would run only after the route has been chosen.
    let inner = ServiceBuilder::new().layer(MapRequestLayer::new(normalize)).service(router);
    Router::new().fallback_service(inner)
}

fn normalize(mut request: Request) -> Request {
    if let Some(uri) = normalized_uri(request.uri()) {
        *request.uri_mut() = uri;
    }
    request
}

/// Returns the URI with a normalized path, or `None` if the path is already normalized.
fn normalized_uri(uri: &Uri) -> Option<Uri> {
    let path = uri.path();
    let is_normalized = !path.contains("//") && (path == "/" || !path.ends_with('/'));
    if is_normalized {
        return None;
    }
    let segments: Vec<&str> = path.split('/').filter(|segment| !segment.is_empty()).collect();
    let query = uri.query().map_or_else(String::new, |query| format!("?{query}"));
    let text = format!("/{}{query}", segments.join("/"));
    let mut parts = uri.clone().into_parts();
    parts.path_and_query = Some(PathAndQuery::try_from(text).ok()?);
    Uri::from_parts(parts).ok()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test may fail")]

    use super::*;

    #[test]
    fn duplicate_and_trailing_slashes_are_removed() {
        for (input, expected) in [
            ("/users", None),
            ("/", None),
            ("/users?a=//", None),
            ("/users/", Some("/users")),
            ("//users//P1/", Some("/users/P1")),
            ("/users/?limit=1", Some("/users?limit=1")),
            ("/users/?", Some("/users?")),
            ("//", Some("/")),
            ("http://h/users/", Some("http://h/users")),
        ] {
            let uri: Uri = input.parse().unwrap();
            assert_eq!(normalized_uri(&uri).map(|uri| uri.to_string()).as_deref(), expected, "{input}");
        }
    }
}
