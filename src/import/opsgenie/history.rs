//! The latest alerts with those who were told of them, for the proof of routing.

use serde_json::{Value, json};

use super::services::IntegrationNames;
use crate::builder::Builder;
use crate::field::{Field, id, items, text, time};
use crate::routing::{PastAlert, Reached};

/// An alert is known only as its actions and policies have left it.
pub(super) fn alerts(out: &mut Builder, account: &Field, places: &IntegrationNames) {
    for alert in items(&account["alerts"]) {
        let (Some((service, integration)), Some(at)) =
            (places.get(&id(&alert["integration"])), time(&alert["createdAt"]))
        else {
            continue;
        };
        let first = items(&alert["recipients"]).filter_map(|it| time(&it["createdAt"])).min();
        let told = items(&alert["recipients"])
            .filter(|it| time(&it["createdAt"]).is_none_or(|at| Some(at) == first));
        let users: std::collections::BTreeSet<_> =
            told.map(|it| text(&it["user"]["username"]).to_lowercase()).collect();
        let reached = if users.is_empty() { Reached::Nobody } else { Reached::Users(users) };
        let (service, integration, title) =
            (service.clone(), integration.clone(), text(&alert["message"]).to_owned());
        out.alerts.push(PastAlert { service, integration, title, at, body: body(alert), reached });
    }
}

/// The request that would create it.
fn body(alert: &Field) -> Value {
    let texts = ["message", "alias", "description", "source", "entity", "priority"];
    let mut body: Value = texts.into_iter().map(|name| (name, text(&alert[name]))).collect();
    body["tags"] = items(&alert["tags"]).map(text).collect();
    body["details"] = alert["details"].entries().map(|(name, detail)| (name, text(detail))).collect();
    // Beside a team, the others may have been added by its routing, or by hand.
    let has_team = items(&alert["responders"]).any(|it| it["type"] == "team");
    let responders = items(&alert["responders"]).filter(|it| !has_team || it["type"] == "team");
    body["responders"] = responders.map(|it| json!({"type": text(&it["type"]), "id": id(it)})).collect();
    body
}
