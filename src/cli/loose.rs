//! Look-ups in JSON, for the commands that do not read the types of `wire`.

use pd_base::kind::Kind;
use serde_json::{Value, json};

pub(crate) fn items(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

pub(crate) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

pub(crate) fn reference(kind: Kind, id: impl Into<Value>) -> Value {
    json!({"id": id.into(), "type": format!("{}_reference", kind.names().singular)})
}
