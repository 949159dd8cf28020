//! Reads everything from an account that can be imported.

use std::collections::BTreeSet;
use std::time::Duration;

use pd_base::time::Timestamp;
use pd_client::{Client, Error, Request, Typed};
use serde_json::{Value, json};

use crate::json::text;
use crate::proof::PROVED_FOR;

/// PagerDuty returns no more items of a list.
const LIST_MAX: usize = 10_000;
/// Overrides are requested for a year, in several spans, as one request may cover only so much.
const OVERRIDES_SPAN: Duration = Duration::from_secs(90 * 24 * 60 * 60);
const OVERRIDES_SPANS: u32 = 4;

/// An account as the API returned it.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Account {
    /// With their contact methods and notification rules.
    pub users: Vec<Value>,
    /// Teams, with their members under `members`.
    pub teams: Vec<Value>,
    /// With their layers.
    pub schedules: Vec<Value>,
    /// Of each schedule, in the same order, for a year.
    pub overrides: Vec<Vec<Value>>,
    /// With their levels.
    pub policies: Vec<Value>,
    /// Schedules made of shifts instead of layers, with their `overrides` and the shifts of the next year.
    pub shift_based: Vec<Value>,
    /// Alert grouping settings, each with its services.
    pub grouping: Vec<Value>,
    /// With their integrations.
    pub services: Vec<Value>,
    /// Current and future maintenance windows.
    pub windows: Vec<Value>,
    /// Names of the lists that were longer than the API returns.
    pub truncated: Vec<&'static str>,
    /// Lists that this account or key may not read, with the API's message.
    pub refused: Vec<(&'static str, String)>,
}

/// Reads the account. `progress` gets what is being read, how much of it is done, and the total.
///
/// # Errors
/// As the API answered. Rate limits are waited out within the client's timeouts.
pub async fn fetch(
    client: &Client,
    now: Timestamp,
    mut progress: impl FnMut(&'static str, u64, u64),
) -> Result<Account, Error> {
    let mut account = Account::default();
    progress("users", 0, 1);
    let users =
        Request::get("/users").with("include[]", "contact_methods").with("include[]", "notification_rules");
    account.users = list(client, &users, "users", &mut account.truncated).await?;
    progress("teams", 0, 1);
    account.teams = list(client, &Request::get("/teams"), "teams", &mut account.truncated).await?;
    for team in &mut account.teams {
        let members = Request::get(format!("/teams/{}/members", text(&team["id"])));
        team["members"] = list(client, &members, "members", &mut account.truncated).await?.into();
    }
    let known = list(client, &Request::get("/schedules"), "schedules", &mut account.truncated).await?;
    for (done, schedule) in (0u64..).zip(&known) {
        progress("schedules", done, known.len() as u64);
        let id = text(&schedule["id"]);
        let request = Request::get(format!("/schedules/{id}"))
            .with("since", now.to_iso())
            .with("until", now.plus(PROVED_FOR).to_iso());
        let mut whole: Value = client.send(&request).await?.json()?;
        account.schedules.push(whole["schedule"].take());
        account.overrides.push(overrides(client, id, now).await?);
    }
    let shift_based = list(client, &Request::get("/v3/schedules"), "schedules", &mut account.truncated).await;
    let shift_based = account.optional("shift-based schedules", shift_based)?;
    for (done, schedule) in (0u64..).zip(&shift_based) {
        progress("shift-based schedules", done, shift_based.len() as u64);
        account
            .shift_based
            .push(shift_schedule(client, text(&schedule["id"]), now, &mut account.truncated).await?);
    }
    progress("escalation policies", 0, 1);
    account.policies =
        list(client, &Request::get("/escalation_policies"), "escalation_policies", &mut account.truncated)
            .await?;
    progress("services", 0, 1);
    let services = Request::get("/services")
        .with("include[]", "integrations")
        .with("include[]", "auto_pause_notifications_parameters");
    account.services = list(client, &services, "services", &mut account.truncated).await?;
    let grouping = grouping(client).await;
    account.grouping = account.optional("alert grouping settings", grouping)?;
    progress("maintenance windows", 0, 1);
    let windows = Request::get("/maintenance_windows").with("filter", "open");
    account.windows = list(client, &windows, "maintenance_windows", &mut account.truncated).await?;
    Ok(account)
}

impl Account {
    /// For lists that not every account has: a missing one is empty, and a refused one is recorded instead of failing.
    fn optional(
        &mut self,
        what: &'static str,
        asked: Result<Vec<Value>, Error>,
    ) -> Result<Vec<Value>, Error> {
        match asked {
            Err(Error::NotFound { .. }) => Ok(Vec::new()),
            Err(Error::Auth { message } | Error::Refused { message, .. }) => {
                self.refused.push((what, message));
                Ok(Vec::new())
            }
            other => other,
        }
    }
}

async fn list(
    client: &Client,
    request: &Request,
    name: &'static str,
    cut: &mut Vec<&'static str>,
) -> Result<Vec<Value>, Error> {
    let listed = client.list_at::<Value>(request, name, LIST_MAX).await?;
    if listed.more {
        cut.push(name);
    }
    Ok(listed.items.into_iter().map(Typed::into_json).collect())
}

/// The next year, in spans that one request may cover.
fn spans(now: Timestamp) -> impl Iterator<Item = (String, String)> {
    (0..OVERRIDES_SPANS).map(move |span| {
        let since = now.plus(OVERRIDES_SPAN * span);
        (since.to_iso(), since.plus(OVERRIDES_SPAN).to_iso())
    })
}

/// The overrides of the next year, each once.
async fn overrides(client: &Client, schedule: &str, now: Timestamp) -> Result<Vec<Value>, Error> {
    let mut found = Vec::new();
    let mut seen = BTreeSet::new();
    for (since, until) in spans(now) {
        let request = Request::get(format!("/schedules/{schedule}/overrides"))
            .with("since", since)
            .with("until", until)
            // Complete, also where they reach beyond the span.
            .with("overflow", "true");
        let mut body: Value = client.send(&request).await?.json()?;
        let Value::Array(part) = body["overrides"].take() else { continue };
        found.extend(part.into_iter().filter(|it| seen.insert(text(&it["id"]).to_owned())));
    }
    Ok(found)
}

/// A shift-based schedule with its shifts and overrides.
async fn shift_schedule(
    client: &Client,
    id: &str,
    now: Timestamp,
    cut: &mut Vec<&'static str>,
) -> Result<Value, Error> {
    let mut schedule = Value::Null;
    let (mut serving, mut overrides) = (Vec::new(), Vec::new());
    let mut seen = BTreeSet::new();
    for (since, until) in spans(now) {
        // Complete, also where they reach beyond the span: a repeated import must find the same ones.
        let part = |path: String| {
            Request::get(path).with("since", &since).with("until", &until).with("overflow", "true")
        };
        let whole = part(format!("/v3/schedules/{id}")).with("include[]", "final_schedule");
        let mut body: Value = client.send(&whole).await?.json()?;
        schedule = body["schedule"].take();
        if let Value::Array(part) = schedule["final_schedule"]["computed_shift_assignments"].take() {
            serving.extend(part);
        }
        let request = part(format!("/v3/schedules/{id}/overrides"));
        let part = list(client, &request, "overrides", cut).await?;
        overrides.extend(part.into_iter().filter(|it| seen.insert(text(&it["id"]).to_owned())));
    }
    schedule["final_schedule"] = json!({ "computed_shift_assignments": serving });
    schedule["overrides"] = overrides.into();
    Ok(schedule)
}

/// Alert grouping settings, which are paginated by a cursor instead of numbers.
async fn grouping(client: &Client) -> Result<Vec<Value>, Error> {
    let mut found: Vec<Value> = Vec::new();
    let mut after = String::new();
    loop {
        let mut request = Request::get("/alert_grouping_settings").with("limit", "100");
        if !after.is_empty() {
            request = request.with("after", &after);
        }
        let mut body: Value = client.send(&request).await?.json()?;
        let Value::Array(page) = body["alert_grouping_settings"].take() else { return Ok(found) };
        let next = text(&body["after"]);
        let done = page.is_empty() || next.is_empty() || next == after || found.len() >= LIST_MAX;
        found.extend(page);
        if done {
            return Ok(found);
        }
        next.clone_into(&mut after);
    }
}
