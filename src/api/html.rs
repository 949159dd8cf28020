//! Code that all HTML pages share: the stylesheet, the security headers, and the escaping of user-supplied text.

use std::sync::LazyLock;

use askama::Template;
use axum::response::{Html, IntoResponse as _, Response};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use http::{HeaderName, StatusCode, header};
use sha2::{Digest as _, Sha256};

/// The stylesheet, which is inlined so that a page loads in one round trip.
pub const STYLE: &str = include_str!("assets/page.css");

/// Reloads an incident page in the reader's time zone.
pub(crate) const ZONE_SCRIPT: &str = "const url = new URL(location), zone = Intl.DateTimeFormat().resolvedOptions().timeZone; if (zone && url.searchParams.get('time_zone') !== zone) { url.searchParams.set('time_zone', zone); location.replace(url) }";

pub type Headers = [(HeaderName, &'static str); 5];

/// Builds a content security policy that allows these inline styles, with `directives` appended.
pub fn content_policy(styles: &[&str], directives: &str) -> String {
    let styles = Vec::from_iter(styles.iter().map(|style| hash_source(style))).join(" ");
    format!(
        "default-src 'none'; style-src {styles}; frame-ancestors 'none'; form-action 'self'; base-uri 'none'; {directives}"
    )
}

fn hash_source(inline: &str) -> String {
    format!("'sha256-{}'", STANDARD.encode(Sha256::digest(inline)))
}

pub fn headers(content_policy: &'static str, referrer_policy: &'static str) -> Headers {
    [
        (header::CACHE_CONTROL, "no-store"),
        (header::CONTENT_SECURITY_POLICY, content_policy),
        (header::REFERRER_POLICY, referrer_policy),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (header::X_FRAME_OPTIONS, "DENY"),
    ]
}

/// Returns the headers for a page whose URL is a secret. Such a page loads no other resources and sends no
/// referrer.
pub(crate) fn link_headers() -> Headers {
    static POLICY: LazyLock<String> =
        LazyLock::new(|| content_policy(&[STYLE], &format!("script-src {}", hash_source(ZONE_SCRIPT))));
    headers(&POLICY, "no-referrer")
}

pub fn render(page: &impl Template) -> Result<String, String> {
    page.render().map(escape_bidi_controls).map_err(|error| error.to_string())
}

/// Replaces Unicode bidirectional controls with visible escape sequences. HTML escaping leaves these characters alone,
/// and they could reverse the text that follows them.
pub fn escape_bidi_controls(text: String) -> String {
    let is_bidi_control = |c: char| matches!(c, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    if !text.contains(is_bidi_control) {
        return text;
    }
    text.chars()
        .map(|c| if is_bidi_control(c) { c.escape_unicode().to_string() } else { c.to_string() })
        .collect()
}

/// A page with a single message and an optional button.
#[derive(Template)]
#[template(path = "answer_notice.html")]
pub struct Notice {
    pub(crate) heading: &'static str,
    pub(crate) text: String,
    /// The button's label, and the form fields that it submits.
    pub(crate) button: Option<(&'static str, Vec<(&'static str, String)>)>,
    /// The label and URL of a link that leads away from the page. An installed web app has no back button, so the
    /// user would be stuck without this link.
    pub(crate) way_on: Option<Box<(&'static str, String)>>,
}

impl Notice {
    pub fn new(heading: &'static str, text: impl Into<String>) -> Self {
        Self { heading, text: text.into(), button: None, way_on: None }
    }

    pub fn with_link(self, label: &'static str, href: String) -> Self {
        Self { way_on: Some(Box::new((label, href))), ..self }
    }
}

pub fn notice(status: StatusCode, notice: &Notice) -> Response {
    match render(notice) {
        Ok(html) => (status, link_headers(), Html(html)).into_response(),
        Err(reason) => failed(&reason),
    }
}

pub(crate) fn failed(reason: &str) -> Response {
    tracing::error!(reason, "failed to render notification page");
    (StatusCode::INTERNAL_SERVER_ERROR, link_headers(), Html("This page could not be displayed."))
        .into_response()
}
