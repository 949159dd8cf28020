//! The app's files, which need no session.

use std::sync::{Arc, LazyLock};

use axum::Router;
use axum::response::{IntoResponse as _, Response};
use axum::routing::get;
use http::{HeaderMap, StatusCode, header};

use super::delivery::compress;
use crate::answers::page::notice;
use crate::answers::page_content::Notice;
use crate::rest::auth::sha256_hex;
use crate::rest::context::Api;

const SCRIPT: &str = include_str!("../assets/app.js");
const JAVASCRIPT: &str = "text/javascript; charset=utf-8";

/// It changes with the script, so browsers keep that for good.
pub(crate) fn script_path() -> &'static str {
    static PATH: LazyLock<String> = LazyLock::new(|| format!("/app/app.js?{}", &sha256_hex(SCRIPT)[..12]));
    &PATH
}

pub(super) fn router() -> Router<Arc<Api>> {
    let file = |kind: &'static str, kept: &'static str, bytes: &'static [u8]| {
        let headers = [
            (header::CONTENT_TYPE, kind),
            (header::CACHE_CONTROL, kept),
            (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        ];
        get(move |asked: HeaderMap| async move { compress(&asked, (headers, bytes).into_response()).await })
    };
    Router::new()
        .route("/app/app.js", file(JAVASCRIPT, "max-age=31536000, immutable", SCRIPT.as_bytes()))
        .route("/app/worker.js", file(JAVASCRIPT, "no-cache", include_bytes!("../assets/worker.js")))
        .route(
            "/app/manifest.json",
            file("application/manifest+json", "no-cache", include_bytes!("../assets/manifest.json")),
        )
        .route("/app/icon.png", file("image/png", "max-age=86400", include_bytes!("../assets/icon.png")))
        .route("/app/offline", get(offline))
}

/// The worker keeps it, and shows it instead of any page that does not come.
async fn offline() -> Response {
    let text = "This device cannot reach pd, so nothing can be acknowledged here. Check the network or the VPN. You \
                can also answer a text message or a call.";
    notice(StatusCode::OK, &Notice::new("No connection", text).leading_to("Try again", String::new()))
}
