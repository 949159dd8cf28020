//! The chat checks of `pd doctor`: whether each app's token works, and which scopes it lacks.

use pd_client::{Client, Error};
use pd_wire::endpoints;
use pd_wire::rest::chat::ChatApp;

use super::Finding;

pub(super) async fn check_all(client: &Client) -> Vec<Finding> {
    match client.one(&endpoints::CHECK_CHAT.call()).await {
        Ok(setup) => setup.apps.iter().flat_map(findings).collect(),
        // An older server has no such endpoint.
        Err(Error::NotFound { .. } | Error::PdOnly { .. }) => Vec::new(),
        Err(error) => vec![Finding::warn("chat", error.to_string(), "try again")],
    }
}

fn findings(app: &ChatApp) -> Vec<Finding> {
    let name = &app.name;
    if let Some(problem) = &app.problem {
        let fix = format!("check [deliver.{}] and the connection to {name}", name.to_lowercase());
        return vec![Finding::fail("chat", format!("{name}: {problem}"), fix)];
    }
    if app.missing_scopes.is_empty() {
        return vec![Finding::ok(
            "chat",
            format!("{name} accepts the app's token and reports nothing missing"),
        )];
    }
    let fix = match &**name {
        "Slack" => "update the app with the manifest from `pd setup slack`, and reinstall it",
        _ => "turn this on in the System Console",
    };
    let by_feature = app.missing_scopes.chunk_by(|one, other| one.needed_for == other.needed_for);
    let finding = by_feature.map(|missing| {
        let scopes: Vec<_> = missing.iter().map(|missing| &*missing.scope).collect();
        let message = format!("{name} lacks {}, needed for {}", scopes.join(", "), missing[0].needed_for);
        if missing[0].required {
            Finding::fail("chat", message, fix)
        } else {
            Finding::warn("chat", message, fix)
        }
    });
    finding.collect()
}
