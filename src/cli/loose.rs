//! Look-ups in JSON, for the commands that do not read the types of `wire`.

use pd_base::kind::Kind;
use pd_client::{Client, Typed};
use pd_wire::rest::reference::Reference;
use pd_wire::tolerant;
use serde_json::{Value, json};

use crate::incidents::view;
use crate::output::{Cell, TimeFormat};
use crate::{lookup, object};

pub(crate) fn items(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

pub(crate) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

pub(crate) fn field(it: &Value, name: &str) -> Cell {
    Cell::new(text(&it[name]))
}

pub(crate) fn summary(reference: &Value) -> Cell {
    field(reference, "summary")
}

pub(crate) fn time_cell(value: &Value, moment: &TimeFormat) -> Cell {
    view::time_cell(&value.as_str().map(str::to_owned), moment)
}

pub(crate) fn names(references: &Value) -> String {
    if references.is_object() {
        return text(&references["summary"]).to_owned();
    }
    items(references).map(|it| text(&it["summary"])).collect::<Vec<_>>().join(", ")
}

pub(crate) fn labelled(label: &str, references: &Value) -> String {
    view::labelled(label, &tolerant::read::<Vec<Reference>>(references).unwrap_or_default())
}

pub(crate) fn head(it: &Value, lines: impl IntoIterator<Item = String>) -> String {
    object::head(text(&it["id"]), text(&it["name"]), it["email"].as_str(), lines)
}

pub(crate) fn reference(kind: Kind, id: impl Into<Value>) -> Value {
    json!({"id": id.into(), "type": format!("{}_reference", kind.names().singular)})
}

pub(crate) async fn find(client: &Client, kind: Kind, name: &str) -> anyhow::Result<Value> {
    Ok(lookup::find_as::<Value>(client, kind, name).await?.into_json())
}

pub(crate) async fn find_all(client: &Client, kind: Kind, names: &[String]) -> anyhow::Result<Vec<Value>> {
    Ok(lookup::find_all(client, kind, names).await?.into_iter().map(Typed::into_json).collect())
}

pub(crate) async fn find_target(client: &Client, name: &str) -> anyhow::Result<(Kind, Value)> {
    lookup::find_target(client, name).await.map(|(kind, found)| (kind, found.into_json()))
}
