//! Responses as the types of `wire`, each with the JSON that it was read from.

use std::borrow::Borrow;
use std::ops::Deref;

use http::Method;
use pd_wire::rest::envelope::Named;
use pd_wire::tolerant;
use serde::de::DeserializeOwned;
use serde::{Serialize, Serializer};
use serde_json::Value;

use super::error::Error;
use super::http::{Client, Request, Response};

/// The API's limit.
const PAGE_SIZE: usize = 100;
/// Maximum number of items of a whole list, which only an error would reach.
const ALL_MAX: usize = 10_000;

/// An object of a response. Programs get its JSON, which may have more fields than `T`, or fewer.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Typed<T> {
    value: T,
    json: Value,
}

impl<T> Typed<T> {
    /// # Errors
    /// As [`tolerant::read`].
    pub fn read(json: Value) -> Result<Self, serde_json::Error>
    where
        T: DeserializeOwned,
    {
        Ok(Self { value: tolerant::read(&json)?, json })
    }

    /// As the server sent it.
    pub fn json(&self) -> &Value {
        &self.json
    }

    /// The objects of its list `E::MANY`, each with its own JSON.
    ///
    /// # Errors
    /// As [`tolerant::read`].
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

impl<T> Serialize for Typed<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.json.serialize(serializer)
    }
}

/// The first items of a list.
#[derive(Clone, Debug)]
pub struct Listed<T> {
    /// In the API's order.
    pub items: Vec<Typed<T>>,
    pub more: bool,
}

impl Response {
    /// The whole body.
    ///
    /// # Errors
    /// [`Error::InvalidResponse`].
    pub fn read<T: DeserializeOwned>(&self) -> Result<Typed<T>, Error> {
        Typed::read(self.json()?).map_err(|error| self.invalid(error.to_string()))
    }
}

/// All of these fail as [`Client::send`] does, and with [`Error::InvalidResponse`] if the response lacks the key.
impl Client {
    /// The object of a response.
    pub async fn one<T: Named + DeserializeOwned>(&self, request: &Request) -> Result<Typed<T>, Error> {
        self.one_at(request, T::ONE).await
    }

    pub async fn one_at<T: DeserializeOwned>(&self, request: &Request, key: &str) -> Result<Typed<T>, Error> {
        self.read(self.send(request).await?.field(key)?)
    }

    /// Sends a command with a new idempotency key, and returns the object of the response.
    pub async fn submit<T: Named + DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        body: Value,
    ) -> Result<Typed<T>, Error> {
        self.one(&Request::command(method, path, body).with_key(self.fresh_key())).await
    }

    /// A list without pages.
    pub async fn many<T: Named + DeserializeOwned>(&self, request: &Request) -> Result<Vec<Typed<T>>, Error> {
        let response = self.send(request).await?;
        let Value::Array(items) = response.field(T::MANY)? else {
            return Err(response.invalid(format!("its `{}` are no list", T::MANY)));
        };
        self.read_each(items)
    }

    /// At most `limit` items of a list with pages.
    pub async fn list<T: Named + DeserializeOwned>(
        &self,
        request: &Request,
        limit: usize,
    ) -> Result<Listed<T>, Error> {
        self.list_at(request, T::MANY, limit).await
    }

    pub async fn list_at<T: DeserializeOwned>(
        &self,
        request: &Request,
        key: &str,
        limit: usize,
    ) -> Result<Listed<T>, Error> {
        let mut items = Vec::new();
        loop {
            let wanted = (limit - items.len()).min(PAGE_SIZE);
            let page =
                request.clone().with("limit", wanted.to_string()).with("offset", items.len().to_string());
            let response = self.send(&page).await?;
            let mut body: Value = response.json()?;
            let Some(Value::Array(page)) = body.get_mut(key).map(Value::take) else {
                return Err(response.invalid(format!("it has no list called `{key}`")));
            };
            // An empty page would be requested again forever.
            let is_empty = page.is_empty();
            items.extend(page.into_iter().take(wanted));
            let more = body.get("more").and_then(Value::as_bool).unwrap_or(false);
            if !more || is_empty || items.len() >= limit {
                return Ok(Listed { items: self.read_each(items)?, more });
            }
        }
    }

    /// All items of a list with pages.
    pub async fn all<T: Named + DeserializeOwned>(&self, request: &Request) -> Result<Vec<Typed<T>>, Error> {
        self.all_at(request, T::MANY).await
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
