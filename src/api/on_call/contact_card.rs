//! `/contact_card`: a vCard with the numbers and addresses that notifications are sent from, so that users can
//! exempt those senders from Do Not Disturb. This is a `pd` extension to PagerDuty's API.

use std::fmt::Write as _;
use std::sync::Arc;

use axum::extract::State as Extract;
use axum::response::{IntoResponse as _, Response};
use http::{HeaderMap, StatusCode, Uri, header};
use pd_pipeline::keyring::links::{LinkGrant, LinkTarget};
use pd_wire::endpoints;
use pd_wire::rest::contact_card::ContactCard;
use pd_wire::rest::envelope::One;

use crate::rest::auth::authenticate;
use crate::rest::context::{Api, RequestContext};
use crate::rest::error::{ApiResult, Error};
use crate::rest::links::Links;
use crate::rest::query::Query;
use crate::routes::Routes;

/// Maximum length of a vCard line. Longer lines are folded.
const LINE_BYTES_MAX: usize = 75;

pub(crate) fn routes() -> Routes {
    Routes::default().add(endpoints::GET_CONTACT_CARD, card)
}

/// Returns the card, along with a signed link that a phone can open without an API token.
async fn card(cx: RequestContext) -> ApiResult<One<ContactCard>> {
    let deps = cx.deps();
    let grant = LinkGrant::new(deps.clock.now(), cx.state.links_revoked_at, false);
    let signature = deps.keyring.sign_link(LinkTarget::ContactCard, &grant);
    let senders = senders(deps.settings.senders.values().flatten());
    Ok(One(ContactCard {
        url: cx.links.html(format!("contact_card.vcf?s={signature}")),
        vcard: vcard(&senders, &cx.links.html("")),
        senders,
    }))
}

/// `GET /contact_card.vcf`. Requires either a token or a signed link.
pub(crate) async fn file(Extract(api): Extract<Arc<Api>>, uri: Uri, headers: HeaderMap) -> Response {
    let deps = &api.deps;
    let query = Query::parse(uri.query().unwrap_or(""));
    let state = Arc::clone(&deps.incidents.borrow());
    let now = deps.clock.now();
    let grant =
        query.get("s").and_then(|signature| deps.keyring.read_link(LinkTarget::ContactCard, signature));
    let is_valid = |grant: &LinkGrant| {
        !grant.is_revoked(state.links_revoked_at) && grant.expires_at.is_some_and(|at| now < at)
    };
    if !grant.as_ref().is_some_and(is_valid) && authenticate(&state, &headers, now).is_err() {
        let hint = "this link is no longer valid; run `pd user card` to create a new one";
        return Error::denied(hint).into_response();
    }
    let links = Links::of(&deps.settings, &uri, &headers);
    let card = vcard(&senders(deps.settings.senders.values().flatten()), &links.html(""));
    let headers = [
        (header::CONTENT_TYPE, "text/vcard; charset=utf-8"),
        (header::CONTENT_DISPOSITION, "inline; filename=\"pd.vcf\""),
        (header::CACHE_CONTROL, "no-store"),
    ];
    (StatusCode::OK, headers, card).into_response()
}

/// Deduplicates the senders, because the same number may be used for both SMS and calls.
fn senders<'a>(all: impl Iterator<Item = &'a String>) -> Vec<String> {
    let mut senders: Vec<String> = Vec::new();
    for sender in all {
        if !senders.contains(sender) {
            senders.push(sender.clone());
        }
    }
    senders
}

/// Renders the card as vCard 3.0, which both iOS and Android can read.
fn vcard(senders: &[String], url: &str) -> String {
    let mut card = String::new();
    let mut line = |text: &str| fold(&mut card, text);
    line("BEGIN:VCARD");
    line("VERSION:3.0");
    line("N:;pd on call;;;");
    line("FN:pd on call");
    for sender in senders {
        let text = escape(sender);
        line(&if sender.contains('@') {
            format!("EMAIL;TYPE=INTERNET:{text}")
        } else {
            format!("TEL;TYPE=CELL:{text}")
        });
    }
    line(&format!("URL:{url}"));
    line("NOTE:Allow calls and messages from this contact to bypass Do Not Disturb.");
    line("END:VCARD");
    card
}

fn escape(text: &str) -> String {
    let text = text.replace(['\r', '\n'], " ");
    text.replace('\\', "\\\\").replace(',', "\\,").replace(';', "\\;")
}

fn fold(card: &mut String, mut line: &str) {
    while line.len() > LINE_BYTES_MAX {
        // Leave one byte for the space that starts a continuation line.
        let (first, rest) = line.split_at(line.floor_char_boundary(LINE_BYTES_MAX - 1));
        let _ = write!(card, "{first}\r\n ");
        line = rest;
    }
    let _ = write!(card, "{line}\r\n");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn card_lists_each_number_and_address_once() {
        let all = ["+15550100100", "pd@example.com", "+15550100100", "32665"].map(str::to_owned);
        let card = vcard(&senders(all.iter()), "https://pd.example.com/");
        let lines: Vec<_> = card.split_terminator("\r\n").collect();
        assert_eq!(
            lines[4..8],
            [
                "TEL;TYPE=CELL:+15550100100",
                "EMAIL;TYPE=INTERNET:pd@example.com",
                "TEL;TYPE=CELL:32665",
                "URL:https://pd.example.com/",
            ]
        );
        assert_eq!((lines[0], lines[lines.len() - 1]), ("BEGIN:VCARD", "END:VCARD"));
    }

    #[test]
    fn vcard_escapes_values_and_folds_long_lines() {
        let card = vcard(&["a;b,c\r\nNOTE:x@y".to_owned()], &format!("https://{}", "ü".repeat(100)));
        assert!(card.contains("EMAIL;TYPE=INTERNET:a\\;b\\,c  NOTE:x@y\r\n"), "{card}");
        assert!(card.split("\r\n").all(|line| line.len() <= LINE_BYTES_MAX), "{card}");
        assert!(card.replace("\r\n ", "").contains(&"ü".repeat(100)), "{card}");
    }
}
