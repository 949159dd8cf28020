//! Responses parsed into `wire` types, each paired with the JSON that it was parsed from.

use std::borrow::Borrow;
use std::collections::BTreeSet;
use std::ops::Deref;

use pd_wire::endpoint::Call;
use pd_wire::rest::envelope::{Continuation, Many, Named, One, Paged};
use pd_wire::tolerant;
use serde::de::DeserializeOwned;
use serde::{Serialize, Serializer};
use serde_json::Value;

use super::error::Error;
use super::http::{Client, Response};
use super::request::Request;

/// The maximum page size that the API allows.
const PAGE_SIZE: usize = 100;
/// Maximum number of items fetched for a full list. This is a safety limit that should never be reached in normal
/// use.
const ALL_MAX: usize = 10_000;

/// An object from a response, kept both as a parsed `T` and as the original JSON. Machine-readable output uses the
/// JSON, because the server may send more or fewer fields than `T` has.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Typed<T> {
    value: T,
    json: Value,
}

impl<T> Typed<T> {
    /// Parses `json` as `T`, keeping the original JSON.
    ///
    /// # Errors
    /// Returns an error if [`tolerant::read`] fails.
    pub fn read(json: Value) -> Result<Self, serde_json::Error>
    where
        T: DeserializeOwned,
    {
        Ok(Self { value: tolerant::read(&json)?, json })
    }

    /// Returns the JSON exactly as the server sent it.
    pub fn json(&self) -> &Value {
        &self.json
    }

    /// Parses the embedded list named `E::MANY`, keeping each object's JSON.
    ///
    /// # Errors
    /// Returns an error if [`tolerant::read`] fails.
    pub fn embedded<E: Named + DeserializeOwned>(&self) -> Result<Vec<Typed<E>>, serde_json::Error> {
        self.json[E::MANY].as_array().into_iter().flatten().cloned().map(Typed::read).collect()
    }

    pub fn into_json(self) -> Value {
        self.json
    }

    pub fn into_inner(self) -> T {
        self.value
    }
}

impl<T> Deref for Typed<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.value
    }
}

impl<T> Borrow<Value> for Typed<T> {
    fn borrow(&self) -> &Value {
        &self.json
    }
}

impl<T: Named> Named for Typed<T> {
    const ONE: &'static str = T::ONE;
    const MANY: &'static str = T::MANY;
}

impl<T> Serialize for Typed<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.json.serialize(serializer)
    }
}

/// The first items of a paginated list.
#[derive(Clone, Debug)]
pub struct Listed<T> {
    /// The items, in the order that the API returned them.
    pub items: Vec<Typed<T>>,
    pub more: bool,
    /// Whether the server reported that items may be missing.
    pub incomplete: bool,
}

impl Response {
    /// Parses the whole body.
    ///
    /// # Errors
    /// Returns [`Error::InvalidResponse`] if the body cannot be parsed as `T`.
    pub fn read<T: DeserializeOwned>(&self) -> Result<Typed<T>, Error> {
        Typed::read(self.json()?).map_err(|error| self.invalid(error.to_string()))
    }
}

/// These methods fail in the same way as [`Client::send`]. They also return [`Error::InvalidResponse`] if the
/// response lacks the expected key.
impl Client {
    /// Sends a call and returns the raw response.
    pub async fn call<R>(&self, call: &Call<R>) -> Result<Response, Error> {
        self.send(&call.into()).await
    }

    /// Sends a command with a new idempotency key, so that it can be retried.
    pub async fn execute<R>(&self, call: Call<R>) -> Result<Response, Error> {
        self.call(&call.with_key(self.fresh_key())).await
    }

    /// Like [`Self::execute`], but returns the object in the response.
    pub async fn submit<T: Named + DeserializeOwned>(&self, call: Call<One<T>>) -> Result<Typed<T>, Error> {
        self.one(&call.with_key(self.fresh_key())).await
    }

    /// Sends a call and returns the object in the response.
    pub async fn one<T: Named + DeserializeOwned>(&self, call: &Call<One<T>>) -> Result<Typed<T>, Error> {
        self.one_at(&call.into(), T::ONE).await
    }

    pub async fn one_at<T: DeserializeOwned>(&self, request: &Request, key: &str) -> Result<Typed<T>, Error> {
        self.read(self.send(request).await?.field(key)?)
    }

    /// Fetches an unpaginated list.
    pub async fn many<T: Named + DeserializeOwned>(
        &self,
        call: &Call<Many<T>>,
    ) -> Result<Vec<Typed<T>>, Error> {
        self.items(&self.call(call).await?)
    }

    /// Returns the items of a single page, such as the objects that a bulk command changed.
    pub async fn page<T: Named + DeserializeOwned>(
        &self,
        call: &Call<Paged<T>>,
    ) -> Result<Vec<Typed<T>>, Error> {
        self.items(&self.call(call).await?)
    }

    fn items<T: Named + DeserializeOwned>(&self, response: &Response) -> Result<Vec<Typed<T>>, Error> {
        let Value::Array(items) = response.field(T::MANY)? else {
            return Err(response.invalid(format!("`{}` is not a list", T::MANY)));
        };
        self.read_each(items)
    }

    /// Fetches at most `limit` items of a paginated list.
    pub async fn list<T: Named + DeserializeOwned>(
        &self,
        call: &Call<Paged<T>>,
        limit: usize,
    ) -> Result<Listed<T>, Error> {
        self.list_at(&call.into(), T::MANY, limit).await
    }

    pub async fn list_at<T: DeserializeOwned>(
        &self,
        request: &Request,
        key: &str,
        limit: usize,
    ) -> Result<Listed<T>, Error> {
        let mut items = Vec::new();
        let mut seen = BTreeSet::new();
        let mut offset = 0;
        let mut cursor: Option<String> = None;
        let offset_max = limit.max(ALL_MAX);
        loop {
            // Once a duplicate has been seen, request full pages. If objects keep being created, short pages might
            // contain only duplicates and never make progress.
            let missing = if offset > items.len() { PAGE_SIZE } else { limit - items.len() };
            let page_size = missing.min(PAGE_SIZE).min(offset_max - offset);
            let page = request.clone().with("limit", page_size.to_string());
            // Prefer a cursor if the list has one, because the server then does not reread the earlier pages.
            let page = match cursor.take() {
                Some(cursor) => page.with("cursor", cursor),
                None => page.with("offset", offset.to_string()),
            };
            let response = self.send(&page).await?;
            let mut body: Value = response.json()?;
            let Some(Value::Array(mut page)) = body.get_mut(key).map(Value::take) else {
                return Err(response.invalid(format!("missing list `{key}`")));
            };
            let Continuation { next_cursor, incomplete } = tolerant::read(&body).unwrap_or_default();
            if page.len() <= page_size {
                cursor = next_cursor;
            }
            page.truncate(page_size);
            // Stop at an empty page, because the offset would not advance and the same page would be requested
            // forever.
            let is_empty = page.is_empty();
            offset += page.len();
            // Deduplicate by ID. An object that is created between two requests shifts the last item of one page
            // onto the next page.
            page.retain(|item| item["id"].as_str().is_none_or(|id| !seen.contains(id)));
            seen.extend(page.iter().filter_map(|item| item["id"].as_str()).map(str::to_owned));
            items.extend(page);
            let more = items.len() > limit || body["more"] == true;
            items.truncate(limit);
            if !more || is_empty || items.len() >= limit || offset >= offset_max {
                return Ok(Listed { items: self.read_each(items)?, more, incomplete });
            }
        }
    }

    /// Fetches all items of a paginated list.
    pub async fn all<T: Named + DeserializeOwned>(
        &self,
        call: &Call<Paged<T>>,
    ) -> Result<Vec<Typed<T>>, Error> {
        self.all_at(&call.into(), T::MANY).await
    }

    pub async fn all_at<T: DeserializeOwned>(
        &self,
        request: &Request,
        key: &str,
    ) -> Result<Vec<Typed<T>>, Error> {
        Ok(self.list_at(request, key, ALL_MAX).await?.items)
    }

    fn read_each<T: DeserializeOwned>(&self, items: Vec<Value>) -> Result<Vec<Typed<T>>, Error> {
        items.into_iter().map(|json| self.read(json)).collect()
    }

    fn read<T: DeserializeOwned>(&self, json: Value) -> Result<Typed<T>, Error> {
        let url = || self.target().display_urls();
        Typed::read(json).map_err(|error| Error::InvalidResponse { url: url(), reason: error.to_string() })
    }
}
