//! An account of PagerDuty, whose answers come from a `pd`, since that has the same API. Its key is `secret`.

use super::Source;
use crate::rig::Rig;
use crate::rig::http::Connection;

pub fn serve(account: &Rig) -> Source {
    let (address, token) = (account.context().address.clone(), account.context().token.clone());
    Source::start_with("Token token=secret", "ratelimit-reset", move |target| {
        let response = Connection::open(&address).unwrap().request("GET", target, &token, None).unwrap();
        (response.status == 200).then(|| response.json())
    })
}
