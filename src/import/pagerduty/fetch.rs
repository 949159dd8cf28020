//! Fetches everything that can be imported from an account.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use pd_base::time::Timestamp;
use pd_client::{Client, Error, Request, Typed};
use serde_json::{Value, json};

use crate::json::{id, text};
use crate::routing::{ALERTS_LOOKBACK, ALERTS_MAX};
use crate::shift_comparison::COMPARISON_PERIOD;

/// Maximum number of items that PagerDuty returns for a list.
const LIST_MAX: usize = 10_000;
/// The time range of one request for overrides. The API limits the range, so fetching a year takes several
/// requests.
const OVERRIDES_SPAN: Duration = Duration::from_secs(90 * 24 * 60 * 60);
const OVERRIDES_SPANS: u32 = 4;
/// Resources that affect incidents in the source but are not imported. Only a `pd` source has `calendars`.
const UNIMPORTED_LISTS: [&str; 4] =
    ["webhook_subscriptions", "extensions", "incident_workflows", "calendars"];

/// An account as the API returned it.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Account {
    /// Users, with their contact methods and notification rules.
    pub users: Vec<Value>,
    /// Teams, with their members under `members`.
    pub teams: Vec<Value>,
    /// Layer-based schedules, with their layers.
    pub schedules: Vec<Value>,
    /// The next year's overrides for each schedule, in the same order as `schedules`.
    pub overrides: Vec<Vec<Value>>,
    /// Escalation policies, with their levels.
    pub policies: Vec<Value>,
    /// Shift-based schedules, with their `overrides` and their shifts for the next year.
    pub shift_based: Vec<Value>,
    /// Alert grouping settings, each with its services.
    pub grouping: Vec<Value>,
    /// Services, with their integrations, `orchestration` and legacy `rules`. `active` is true if the orchestration
    /// is used instead of the rules.
    pub services: Vec<Value>,
    /// Current and future maintenance windows.
    pub windows: Vec<Value>,
    /// Global event orchestrations, with their `global` rules and their `router`.
    pub orchestrations: Vec<Value>,
    pub rulesets: Vec<Value>,
    pub priorities: Vec<Value>,
    pub business_services: Vec<Value>,
    /// Dependencies between technical and business services. Each appears twice, once for each side.
    pub relationships: Vec<Value>,
    /// Tags, with their `users`, `teams` and `escalation_policies`.
    pub tags: Vec<Value>,
    /// The most recent incidents, each with its first `alert`. If an incident's policy or urgency differs from its
    /// service's default, its `log` is included to show whether someone changed it.
    pub incidents: Vec<Value>,
    /// The exported configuration, if the source is another `pd` server.
    pub export: Option<Value>,
    /// The objects that are reported but not imported, as pairs of list name and object name.
    pub others: Vec<(&'static str, String)>,
    /// The names of lists that exceeded the API's maximum length.
    pub truncated: Vec<&'static str>,
    /// Lists that this account or key may not read, with the API's message.
    pub rejected: BTreeMap<&'static str, String>,
}

/// Fetches the account. `progress` is called with the resource being read, the number of items done, and the total.
///
/// # Errors
/// Returns an error if an API request fails. Rate-limited requests are retried within the client's timeouts.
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
            .with("until", now.plus(COMPARISON_PERIOD).to_iso());
        let mut body: Value = client.send(&request).await?.json()?;
        account.schedules.push(body["schedule"].take());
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
    account.policies = policies(client, &mut account.truncated).await?;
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
    let export =
        account.part(client, "the configuration", "/configuration".to_owned(), "configuration").await?;
    account.export = Some(export).filter(Value::is_object);
    if account.export.is_none() {
        account.read_handoff_rules(client, &mut progress).await?;
        account.read_event_rules(client, &mut progress).await?;
    }
    account.read_catalog(client, &mut progress).await?;
    for name in UNIMPORTED_LISTS {
        let objects = account.optional_list(client, name).await?;
        let name_of = |object: &Value| {
            ["name", "description", "id"].iter().find_map(|field| crate::json::non_blank(&object[field]))
        };
        account.others.extend(objects.iter().filter_map(name_of).map(|object_name| (name, object_name)));
    }
    let incidents = incidents(client, &account.services, now, &mut progress).await;
    account.incidents = account.optional("past incidents", incidents)?;
    Ok(account)
}

impl Account {
    /// Handles the result for a resource that not every account has. A missing resource is treated as empty, and a
    /// denied request is recorded instead of failing the import.
    fn optional<T: Default>(&mut self, resource: &'static str, result: Result<T, Error>) -> Result<T, Error> {
        match result {
            Err(Error::NotFound { .. } | Error::PdOnly { .. }) => Ok(T::default()),
            Err(Error::Auth { message, .. } | Error::Rejected { message, .. }) => {
                self.rejected.insert(resource, message);
                Ok(T::default())
            }
            other => other,
        }
    }

    /// Fetches an optional resource and returns one field of the response.
    async fn part(
        &mut self,
        client: &Client,
        resource: &'static str,
        path: String,
        field: &str,
    ) -> Result<Value, Error> {
        let body = client.send(&Request::get(path)).await.and_then(|response| response.json::<Value>());
        Ok(self.optional(resource, body)?.get_mut(field).map(Value::take).unwrap_or_default())
    }

    /// Fetches an optional list whose path is the same as its name.
    async fn optional_list(&mut self, client: &Client, name: &'static str) -> Result<Vec<Value>, Error> {
        let objects = list(client, &Request::get(format!("/{name}")), name, &mut self.truncated).await;
        self.optional(name, objects)
    }

    /// Fetches each user's handoff notification rules. This is unnecessary for a `pd` source, whose user objects
    /// already include these rules.
    async fn read_handoff_rules(
        &mut self,
        client: &Client,
        progress: &mut Progress<'_>,
    ) -> Result<(), Error> {
        const FIELD: &str = "oncall_handoff_notification_rules";
        for index in 0..self.users.len() {
            progress("handoff notification rules", index as u64, self.users.len() as u64);
            let path = format!("/users/{}/{FIELD}", id(&self.users[index]));
            self.users[index][FIELD] = self.part(client, "handoff notification rules", path, FIELD).await?;
        }
        Ok(())
    }

    /// Fetches business services, dependencies and tags.
    async fn read_catalog(&mut self, client: &Client, progress: &mut Progress<'_>) -> Result<(), Error> {
        self.business_services = self.optional_list(client, "business_services").await?;
        let technical = self.services.iter().map(|service| format!("technical_services/{}", id(service)));
        let business =
            self.business_services.iter().map(|service| format!("business_services/{}", id(service)));
        let services: Vec<String> = technical.chain(business).collect();
        for (done, service) in (0..).zip(&services) {
            progress("service dependencies", done, services.len() as u64);
            let path = format!("/service_dependencies/{service}");
            if let Value::Array(found) =
                self.part(client, "service dependencies", path, "relationships").await?
            {
                self.relationships.extend(found);
            }
        }
        let tags = self.optional_list(client, "tags").await?;
        let total = tags.len() as u64;
        for (done, mut tag) in (0..).zip(tags) {
            progress("tags", done, total);
            for kind in ["users", "teams", "escalation_policies"] {
                let request = Request::get(format!("/tags/{}/{kind}", id(&tag)));
                let tagged = list(client, &request, kind, &mut self.truncated).await;
                tag[kind] = self.optional("tags", tagged)?.into();
            }
            self.tags.push(tag);
        }
        Ok(())
    }

    async fn read_event_rules(&mut self, client: &Client, progress: &mut Progress<'_>) -> Result<(), Error> {
        const RESOURCE: &str = "event orchestrations";
        let known =
            list(client, &Request::get("/event_orchestrations"), "orchestrations", &mut self.truncated).await;
        for mut orchestration in self.optional(RESOURCE, known)? {
            let path = format!("/event_orchestrations/{}", id(&orchestration));
            let details = self.part(client, RESOURCE, path.clone(), "orchestration").await?;
            orchestration["integrations"] = details["integrations"].clone();
            for name in ["global", "router"] {
                orchestration[name] =
                    self.part(client, RESOURCE, format!("{path}/{name}"), "orchestration_path").await?;
            }
            self.orchestrations.push(orchestration);
        }
        self.rulesets = self.optional_list(client, "rulesets").await?;
        self.priorities = self.optional_list(client, "priorities").await?;
        for index in 0..self.services.len() {
            progress("service rules", index as u64, self.services.len() as u64);
            let id = id(&self.services[index]);
            let path = format!("/event_orchestrations/services/{id}");
            let orchestration = self.part(client, RESOURCE, path.clone(), "orchestration_path").await?;
            let active = self.part(client, RESOURCE, format!("{path}/active"), "active").await?;
            let rules = match active.as_bool() {
                Some(true) => Value::Null,
                _ => self.part(client, "event rules", format!("/services/{id}/rules"), "rules").await?,
            };
            let service = &mut self.services[index];
            (service["orchestration"], service["active"], service["rules"]) = (orchestration, active, rules);
        }
        Ok(())
    }
}

type Progress<'a> = dyn FnMut(&'static str, u64, u64) + 'a;

/// Fetches escalation policies with their assignment strategies. If the account's pricing plan lacks round robin,
/// PagerDuty rejects the request, so it is retried without the strategies.
async fn policies(client: &Client, truncated: &mut Vec<&'static str>) -> Result<Vec<Value>, Error> {
    let plain = Request::get("/escalation_policies");
    let with_strategies = plain.clone().with("include[]", "escalation_rule_assignment_strategies");
    match list(client, &with_strategies, "escalation_policies", truncated).await {
        Err(Error::Auth { .. }) => list(client, &plain, "escalation_policies", truncated).await,
        other => other,
    }
}

async fn incidents(
    client: &Client,
    services: &[Value],
    now: Timestamp,
    progress: &mut Progress<'_>,
) -> Result<Vec<Value>, Error> {
    let request = Request::get("/incidents")
        .with("since", now.minus(ALERTS_LOOKBACK).to_iso())
        .with("until", now.plus(Duration::from_secs(1)).to_iso())
        .with("sort_by", "created_at:desc");
    let latest = client.list_at::<Value>(&request, "incidents", ALERTS_MAX).await?.items;
    let total = latest.len() as u64;
    let mut found = Vec::new();
    for (done, mut incident) in (0..).zip(latest.into_iter().map(Typed::into_json)) {
        progress("past incidents", done, total);
        let path = format!("/incidents/{}", id(&incident));
        let alerts =
            Request::get(format!("{path}/alerts")).with("sort_by", "created_at:asc").with("limit", "1");
        let mut body: Value = match client.send(&alerts).await {
            // The incident expired after it was listed.
            Err(Error::NotFound { .. }) => continue,
            response => response?.json()?,
        };
        let Some(alert) = body.pointer_mut("/alerts/0").map(Value::take) else { continue };
        incident["alert"] = alert;
        let matches_service_defaults = |service: &Value| {
            service["id"] == incident["service"]["id"]
                && service["escalation_policy"]["id"] == incident["escalation_policy"]["id"]
                && service["incident_urgency_rule"]["urgency"] == incident["urgency"]
        };
        if !services.iter().any(matches_service_defaults) {
            let log =
                list(client, &Request::get(format!("{path}/log_entries")), "log_entries", &mut Vec::new())
                    .await?;
            incident["log"] = log.into();
        }
        found.push(incident);
    }
    Ok(found)
}

async fn list(
    client: &Client,
    request: &Request,
    name: &'static str,
    truncated: &mut Vec<&'static str>,
) -> Result<Vec<Value>, Error> {
    let listed = client.list_at::<Value>(request, name, LIST_MAX).await?;
    if listed.more {
        truncated.push(name);
    }
    Ok(listed.items.into_iter().map(Typed::into_json).collect())
}

/// Splits the next year into spans that are short enough for one request.
fn spans(now: Timestamp) -> impl Iterator<Item = (String, String)> {
    (0..OVERRIDES_SPANS).map(move |span| {
        let since = now.plus(OVERRIDES_SPAN * span);
        (since.to_iso(), since.plus(OVERRIDES_SPAN).to_iso())
    })
}

/// Fetches a schedule's overrides for the next year, without duplicates.
async fn overrides(client: &Client, schedule: &str, now: Timestamp) -> Result<Vec<Value>, Error> {
    let mut found = Vec::new();
    let mut seen = BTreeSet::new();
    for (since, until) in spans(now) {
        let request = Request::get(format!("/schedules/{schedule}/overrides"))
            .with("since", since)
            .with("until", until)
            // Do not clip overrides that extend beyond the span.
            .with("overflow", "true");
        let mut body: Value = client.send(&request).await?.json()?;
        let Value::Array(part) = body["overrides"].take() else { continue };
        found.extend(part.into_iter().filter(|entry| seen.insert(text(&entry["id"]).to_owned())));
    }
    Ok(found)
}

/// Fetches a shift-based schedule with its shifts and overrides.
async fn shift_schedule(
    client: &Client,
    id: &str,
    now: Timestamp,
    truncated: &mut Vec<&'static str>,
) -> Result<Value, Error> {
    let mut schedule = Value::Null;
    let mut assignments = Vec::new();
    let mut overrides = Vec::new();
    let mut seen = BTreeSet::new();
    for (since, until) in spans(now) {
        // Do not clip shifts that extend beyond the span, so that running the import again yields identical shifts.
        let part = |path: String| {
            Request::get(path).with("since", &since).with("until", &until).with("overflow", "true")
        };
        let schedule_request = part(format!("/v3/schedules/{id}")).with("include[]", "final_schedule");
        let mut body: Value = client.send(&schedule_request).await?.json()?;
        schedule = body["schedule"].take();
        if let Value::Array(part) = schedule["final_schedule"]["computed_shift_assignments"].take() {
            assignments.extend(part);
        }
        let request = part(format!("/v3/schedules/{id}/overrides"));
        let part = list(client, &request, "overrides", truncated).await?;
        overrides.extend(part.into_iter().filter(|entry| seen.insert(text(&entry["id"]).to_owned())));
    }
    schedule["final_schedule"] = json!({ "computed_shift_assignments": assignments });
    schedule["overrides"] = overrides.into();
    Ok(schedule)
}

/// Fetches alert grouping settings, which are paginated by cursor instead of by offset.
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
