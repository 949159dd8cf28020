//! Generic handlers to list, get, create, update and delete any kind of configuration object.

use pd_domain::command::Operation;
use pd_domain::id::ObjectId;
use pd_domain::state::tables::InState;
use pd_domain::system::config_source::{ConfigItem, ConfigSource};
use pd_wire::rest::envelope::{Named, One, Paged};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::context::RequestContext;
use super::error::{ApiResult, Error};
use super::listing::{Filter, Order, list_page};
use crate::view::View;

/// A kind of object that clients can read and delete.
pub(crate) trait Resource: InState + Send + Sync {
    /// The object's representation in responses.
    type Shown: Named + Serialize + Send;

    /// The default sort order of the list.
    const ORDER: Order = Order::Name;
    /// Whether `sort_by` can change the order.
    const SORTABLE: bool = false;
    const DELETE: fn(Self::Id) -> Operation;

    fn show(&self, view: &View<'_>) -> Result<Self::Shown, Error>;

    /// Adds data that is only available from the archive.
    fn add_archived(_: &RequestContext, _: &mut [Self::Shown]) -> impl Future<Output = ()> + Send {
        async {}
    }

    fn filter(_: &RequestContext) -> Result<Filter<'_, Self>, Error> {
        Ok(None)
    }
}

/// A kind of object that can be created or updated with a single command.
pub(crate) trait Editable: Resource {
    /// The body of both create and update requests.
    type Body: Named + DeserializeOwned + Send + 'static;

    /// Builds the command that updates `old`, or that creates a new object if `old` is `None`.
    fn edit(cx: &RequestContext, old: Option<&Self>, body: Self::Body) -> Result<Operation, Error>;
}

pub(crate) async fn list<T: Resource>(cx: RequestContext) -> ApiResult<Paged<T::Shown>> {
    let (mut shown, page) = {
        let filter = T::filter(&cx)?;
        let order = if T::SORTABLE { Order::parse(&cx.query, T::ORDER)? } else { T::ORDER };
        let (found, page) = list_page(T::table(&cx.state), order, cx.query.page()?, filter.as_deref());
        let view = cx.view()?;
        (found.into_iter().map(|object| object.show(&view)).collect::<Result<Vec<_>, _>>()?, page)
    };
    T::add_archived(&cx, &mut shown).await;
    Ok(Paged::new(shown, page))
}

pub(crate) async fn get<T: Resource>(cx: RequestContext, id: String) -> ApiResult<One<T::Shown>> {
    Ok(One(shown::<T>(&cx, &id).await?))
}

pub(crate) async fn create<T: Editable>(
    mut cx: RequestContext,
    One(new): One<T::Body>,
) -> ApiResult<One<T::Shown>> {
    let operation = T::edit(&cx, None, new)?;
    let id = cx.submit_new(operation, None, T::KIND.names().label).await?;
    mark_if_terraform::<T>(&mut cx, id).await;
    Ok(One(shown::<T>(&cx, id.as_str()).await?))
}

pub(crate) async fn update<T: Editable>(
    mut cx: RequestContext,
    id: String,
    One(update): One<T::Body>,
) -> ApiResult<One<T::Shown>> {
    let old = cx.object::<T>(&id)?;
    let key = old.id().into();
    let operation = T::edit(&cx, Some(&old), update)?;
    cx.submit(operation, Some(&id)).await?;
    mark_if_terraform::<T>(&mut cx, key).await;
    Ok(One(shown::<T>(&cx, &id).await?))
}

pub(crate) async fn delete<T: Resource>(mut cx: RequestContext, id: String) -> ApiResult<()> {
    let key = cx.object::<T>(&id)?.id();
    cx.submit(T::DELETE(key), Some(&id)).await?;
    Ok(())
}

async fn shown<T: Resource>(cx: &RequestContext, id: &str) -> Result<T::Shown, Error> {
    let mut shown = cx.object::<T>(id)?.show(&cx.view()?)?;
    T::add_archived(cx, std::slice::from_mut(&mut shown)).await;
    Ok(shown)
}

async fn mark_if_terraform<T: Resource>(cx: &mut RequestContext, id: ObjectId) {
    if cx.is_from_terraform {
        cx.record_source(vec![ConfigItem::Object(T::KIND, id)], ConfigSource::Terraform).await;
    }
}
