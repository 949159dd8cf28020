//! What all pages share: one look, the headers that confine them, and that a user's text stays text.

use std::sync::LazyLock;

use askama::Template;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use http::{HeaderName, header};
use sha2::{Digest as _, Sha256};

/// Each page has its styles in it, so that it comes in one round trip.
pub(crate) const STYLE: &str = include_str!("assets/page.css");
pub(crate) const APP_STYLE: &str = include_str!("assets/app.css");

/// Loads the page of an incident again with its reader's time zone.
pub(crate) const ZONE_SCRIPT: &str = "const url = new URL(location), zone = Intl.DateTimeFormat().resolvedOptions().timeZone; if (zone && url.searchParams.get('time_zone') !== zone) { url.searchParams.set('time_zone', zone); location.replace(url) }";

/// What lets somebody see a page.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Reached {
    /// Its address, of which no other site may learn. It loads nothing.
    ByLink,
    /// The same for a board, which has the app's script.
    AsBoard,
    /// A session, or nothing. Without a referrer, its forms would not say where they come from.
    BySession,
}

static POLICIES: LazyLock<[String; 2]> = LazyLock::new(|| {
    let [style, app_style, script] = [STYLE, APP_STYLE, ZONE_SCRIPT]
        .map(|text| format!("'sha256-{}'", STANDARD.encode(Sha256::digest(text))));
    let shared = format!(
        "default-src 'none'; style-src {style} {app_style}; frame-ancestors 'none'; form-action 'self'; base-uri 'none'"
    );
    [
        format!("{shared}; script-src {script}"),
        format!("{shared}; script-src 'self'; connect-src 'self'; img-src 'self'; manifest-src 'self'"),
    ]
});

impl Reached {
    pub(crate) fn headers(self) -> [(HeaderName, &'static str); 5] {
        [
            (header::CACHE_CONTROL, "no-store"),
            (header::CONTENT_SECURITY_POLICY, &POLICIES[usize::from(self != Self::ByLink)]),
            (header::REFERRER_POLICY, if self == Self::BySession { "same-origin" } else { "no-referrer" }),
            (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
            (header::X_FRAME_OPTIONS, "DENY"),
        ]
    }
}

/// Templates escape HTML, but no marks of direction, which would turn around what follows them. These are spelled out.
pub(crate) fn render(page: &impl Template) -> Result<String, String> {
    let is_mark = |c: char| matches!(c, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    let html = page.render().map_err(|error| error.to_string())?;
    if !html.contains(is_mark) {
        return Ok(html);
    }
    Ok(html
        .chars()
        .map(|c| if is_mark(c) { c.escape_unicode().to_string() } else { c.to_string() })
        .collect())
}
