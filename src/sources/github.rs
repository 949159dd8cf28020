//! Translates GitHub webhooks. Failed workflows and deployments become alerts. Pushes, releases and successful
//! deployments become change events.
//!
//! The event type is inferred from the body rather than from the event header, because only the body is signed.

use pd_domain::event::change_event::ChangeReport;
use pd_domain::event::source_order::SourceOrder;
use serde_json::{Value, json};

use super::json::{first_text, links, pick, text};
use super::{NewEvent, Translation, pagerduty};

const CLIENT: &str = "GitHub";

pub(super) fn translate(body: &Value) -> Option<Translation> {
    body["sender"].get("login").or(body.get("zen"))?;
    let (repository, branch) =
        (text(&body["repository"]["full_name"]), text(&body["repository"]["default_branch"]));
    let changed = |description: String, url: &Value| Translation {
        change: change(body, &description, url),
        ..Translation::default()
    };
    let about = format!("{repository} {}", first_text([&body["workflow_run"]["name"], &body["action"]]));
    let translation = if body.get("deployment_status").is_some() {
        deployment(body, repository)
    } else if body.get("workflow_run").is_some() && body["action"] == "completed" {
        workflow(&body["workflow_run"], repository, &branch)
    } else if body["ref"] == format!("refs/heads/{branch}") && body["head_commit"].is_object() {
        let message = text(&body["head_commit"]["message"]);
        changed(
            format!("pushed to {branch}: {}", message.lines().next().unwrap_or_default()),
            &body["compare"],
        )
    } else if body["action"] == "published" && body["release"].is_object() {
        changed(format!("released {}", text(&body["release"]["tag_name"])), &body["release"]["html_url"])
    } else {
        Translation::ignored(
            "not a completed workflow run, deployment, release, or push to the default branch",
        )
    };
    Some(translation.about(about.trim()))
}

/// Returns the event's ordering key. The key is needed because runs and deployments do not always finish in the
/// order in which they started.
fn order(number: &Value, step: &Value) -> Option<SourceOrder> {
    Some(SourceOrder::Numbered(number.as_u64()?, step.as_u64().unwrap_or(1)))
}

fn workflow(run: &Value, repository: String, branch: &str) -> Translation {
    // Ignore pull request runs even if the branch name matches: anyone can open a pull request from a fork whose
    // branch has the same name as the default branch.
    if run["head_branch"] != branch || text(&run["event"]).starts_with("pull_request") {
        return Translation::ignored("the workflow did not run on the default branch");
    }
    // Dependabot runs fail whenever a dependency cannot be updated, which does not mean that the branch is broken.
    let is_dependabot = text(&run["path"]).starts_with("dynamic/dependabot/") || run["path"].is_null();
    if run["event"] == "dynamic" && is_dependabot {
        return Translation::ignored("the workflow is a Dependabot update");
    }
    let conclusion = text(&run["conclusion"]);
    if !matches!(&*conclusion, "success" | "failure" | "timed_out" | "startup_failure") {
        return Translation::ignored(format!("the workflow concluded with `{conclusion}`"));
    }
    // The key identifies the workflow rather than the run, so the next successful run resolves the alert.
    let key = format!("{repository}/workflow/{}", text(&run["workflow_id"]));
    Translation::of([NewEvent {
        summary: format!("Workflow {} failed on {branch} of {repository}", text(&run["name"])),
        source: repository,
        details: pick(run, &["display_title", "conclusion", "head_sha", "run_number"]),
        links: links([("Run", &run["html_url"])]),
        ..NewEvent::trigger_or_resolve(CLIENT, conclusion == "success", key)
    }
    .ordered(order(&run["run_number"], &run["run_attempt"]))])
}

fn deployment(body: &Value, repository: String) -> Translation {
    let status = &body["deployment_status"];
    let deployment = &body["deployment"];
    let state = text(&status["state"]);
    let to = text(&deployment["environment"]);
    let version = text(&deployment["ref"]);
    if !matches!(&*state, "success" | "failure" | "error") {
        return Translation::ignored(format!("the deployment is `{state}`"));
    }
    let succeeded = state == "success";
    let log = first_text([&status["log_url"], &status["target_url"]]).into();
    let key = format!("{repository}/deployment/{to}");
    let event = NewEvent {
        summary: format!("Deployment of {repository} {version} to {to} failed"),
        source: repository,
        group: to.clone(),
        details: pick(status, &["description"]),
        links: links([("Log", &log)]),
        ..NewEvent::trigger_or_resolve(CLIENT, succeeded, key)
    }
    .ordered(order(&deployment["id"], &status["id"]))
    .updating_title();
    let change = change(body, &format!("deployed {version} to {to}"), &log).filter(|_| succeeded);
    Translation { change, ..Translation::of([event]) }
}

fn change(body: &Value, description: &str, url: &Value) -> Option<ChangeReport> {
    let who = text(&body["sender"]["login"]);
    let source = &body["repository"]["full_name"];
    let payload = json!({"summary": format!("{who} {description}"), "source": source});
    pagerduty::change(&json!({"payload": payload, "links": [{"href": url, "text": CLIENT}]}))
}
