//! The app's static files, which do not require a session.

use std::sync::{Arc, LazyLock};

use axum::Router;
use axum::response::{IntoResponse as _, Response};
use axum::routing::get;
use http::{HeaderMap, StatusCode, header};
use pd_api::html::{self, Notice, notice};
use pd_api::rest::auth::sha256_hex;
use pd_api::rest::context::Api;

use super::middleware::compress;

pub(crate) const STYLE: &str = include_str!("assets/app.css");
/// Styles for calendars, reports and setup. The incident screens must load in one round trip, so they omit these.
pub(crate) const MANAGE_STYLE: &str = include_str!("assets/manage.css");
pub(crate) const EDITOR_STYLE: &str = include_str!("assets/editor.css");
const JAVASCRIPT: &str = "text/javascript; charset=utf-8";

/// The app's script with its comments stripped. The script and a page must both fit in the first round trip, and
/// comments would make up a fifth of the script's compressed size.
static SCRIPT: LazyLock<String> = LazyLock::new(|| without_comment_lines(include_str!("assets/app.js")));

/// Returns the security headers for a page that loads these files.
pub(crate) fn page_headers(referrer_policy: &'static str) -> html::Headers {
    const SOURCES: &str = "script-src 'self'; connect-src 'self'; img-src 'self'; manifest-src 'self'";
    static POLICY: LazyLock<String> =
        LazyLock::new(|| html::content_policy(&[html::STYLE, STYLE, MANAGE_STYLE, EDITOR_STYLE], SOURCES));
    html::headers(&POLICY, referrer_policy)
}

/// Returns the script's URL. It contains a hash of the script, so browsers can cache it indefinitely.
pub(crate) fn script_path() -> &'static str {
    static PATH: LazyLock<String> = LazyLock::new(|| format!("/app/app.js?{}", &sha256_hex(&SCRIPT)[..12]));
    &PATH
}

pub(crate) fn router() -> Router<Arc<Api>> {
    let file = |content_type: &'static str, cache_control: &'static str, bytes: &'static [u8]| {
        let headers = [
            (header::CONTENT_TYPE, content_type),
            (header::CACHE_CONTROL, cache_control),
            (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        ];
        get(move |request_headers: HeaderMap| async move {
            compress(&request_headers, (headers, bytes).into_response()).await
        })
    };
    Router::new()
        .route("/app/app.js", file(JAVASCRIPT, "max-age=31536000, immutable", SCRIPT.as_bytes()))
        .route("/app/editor.js", file(JAVASCRIPT, "no-cache", include_bytes!("assets/editor.js")))
        .route("/app/worker.js", file(JAVASCRIPT, "no-cache", include_bytes!("assets/worker.js")))
        .route(
            "/app/manifest.json",
            file("application/manifest+json", "no-cache", include_bytes!("assets/manifest.json")),
        )
        .route("/app/icon.png", file("image/png", "max-age=86400", include_bytes!("assets/icon.png")))
        .route("/app/offline", get(offline))
}

/// Blanks out comment lines instead of removing them, so that line numbers in browser errors match the source.
fn without_comment_lines(script: &str) -> String {
    let is_comment = |line: &str| ["//", "/*", "*"].iter().any(|start| line.trim_start().starts_with(start));
    Vec::from_iter(script.lines().map(|line| if is_comment(line) { "" } else { line.trim_start() }))
        .join("\n")
}

/// The offline page. The service worker caches it, and shows it in place of any page that fails to load.
async fn offline() -> Response {
    let text = "This device cannot reach pd, so nothing can be acknowledged here. Check your network or \
     VPN. You can still respond by SMS or voice call.";
    notice(StatusCode::OK, &Notice::new("No connection", text).with_link("Try again", String::new()))
}
