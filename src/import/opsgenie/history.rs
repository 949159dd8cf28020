//! Collects recent alerts and the users who were notified, so that the imported routing can be verified against
//! real traffic.

use serde_json::{Value, json};

use super::services::IntegrationNames;
use crate::builder::Builder;
use crate::field::{Field, id, items, text, time};
use crate::routing::{PastAlert, Reached};

/// Records the account's recent alerts. The API returns only the final form of each alert, after actions and
/// policies have modified it.
pub(super) fn alerts(out: &mut Builder, account: &Field, places: &IntegrationNames) {
    for alert in items(&account["alerts"]) {
        let (Some((service, integration)), Some(at)) =
            (places.get(&id(&alert["integration"])), time(&alert["createdAt"]))
        else {
            continue;
        };
        let first = items(&alert["recipients"]).filter_map(|recipient| time(&recipient["createdAt"])).min();
        let notified = items(&alert["recipients"])
            .filter(|recipient| time(&recipient["createdAt"]).is_none_or(|at| Some(at) == first));
        let users: std::collections::BTreeSet<_> =
            notified.map(|recipient| text(&recipient["user"]["username"]).to_lowercase()).collect();
        let reached = if users.is_empty() { Reached::Nobody } else { Reached::Users(users) };
        let service = service.clone();
        let integration = integration.clone();
        let title = text(&alert["message"]).to_owned();
        out.alerts.push(PastAlert { service, integration, title, at, body: body(alert), reached });
    }
}

/// Reconstructs the request body that would create the alert.
fn body(alert: &Field) -> Value {
    let texts = ["message", "alias", "description", "source", "entity", "priority"];
    let mut body: Value = texts.into_iter().map(|name| (name, text(&alert[name]))).collect();
    body["tags"] = items(&alert["tags"]).map(text).collect();
    body["details"] = alert["details"].entries().map(|(name, detail)| (name, text(detail))).collect();
    // If a team is among the responders, keep only the teams. The other responders may have been added later, by
    // routing rules or manually.
    let has_team = items(&alert["responders"]).any(|responder| responder["type"] == "team");
    let responders = items(&alert["responders"]).filter(|responder| !has_team || responder["type"] == "team");
    body["responders"] =
        responders.map(|responder| json!({"type": text(&responder["type"]), "id": id(responder)})).collect();
    body
}
