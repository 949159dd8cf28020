//! Reads paginated lists.

use serde_json::Value;

use super::error::Error;
use super::http::{Client, Request};

/// The API's limit.
const PAGE_SIZE: usize = 100;

#[derive(Clone, Debug, Default)]
pub(super) struct PagedItems {
    /// In the API's order.
    pub(super) items: Vec<Value>,
    pub(super) more: bool,
}

/// Gets at most `limit` items from the field `name` of the responses.
///
/// # Errors
/// As the server answered; [`Error::InvalidResponse`] if the field is no list.
pub(super) async fn list(
    client: &Client,
    request: &Request,
    name: &str,
    limit: usize,
) -> Result<PagedItems, Error> {
    let mut listed = PagedItems::default();
    loop {
        let wanted = (limit - listed.items.len()).min(PAGE_SIZE);
        let page =
            request.clone().with("limit", wanted.to_string()).with("offset", listed.items.len().to_string());
        let answer = client.send(&page).await?;
        let mut body: Value = answer.json()?;
        let Some(Value::Array(items)) = body.get_mut(name).map(Value::take) else {
            let reason = format!("it has no list called `{name}`");
            return Err(Error::InvalidResponse { url: answer.url, reason });
        };
        let came = items.len();
        listed.items.extend(items.into_iter().take(wanted));
        listed.more = body.get("more").and_then(Value::as_bool).unwrap_or(false);
        // An empty page would be requested again forever.
        if !listed.more || came == 0 || listed.items.len() >= limit {
            return Ok(listed);
        }
    }
}
