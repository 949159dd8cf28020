//! A mock PagerDuty account whose API key is `secret`. Since `pd` implements PagerDuty's API, the mock simply
//! proxies requests to a `pd` server.

use super::Source;
use crate::rig::Rig;
use crate::rig::http::Connection;

pub fn serve(account: &Rig) -> Source {
    let address = account.context().address.clone();
    let token = account.context().token.clone();
    Source::start_with("Token token=secret", "ratelimit-reset", move |target| {
        let response = Connection::open(&address).unwrap().request("GET", target, &token, None).unwrap();
        (response.status == 200).then(|| response.json())
    })
}
