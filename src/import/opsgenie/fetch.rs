//! Fetches everything that can be imported. Requests are sent one at a time, because Opsgenie's rate limit applies
//! to the whole account.

use std::collections::BTreeSet;

use pd_base::time::Timestamp;
use pd_client::{Client, Error, Request};
use serde_json::Value;

use super::integrations::API_TYPES;
use crate::field::Field;
use crate::json::{id, items, number, text, time};
use crate::routing::{ALERTS_LOOKBACK, ALERTS_MAX};

const PAGE_SIZE: usize = 100;
const LIST_MAX: usize = 50_000;
/// How many months of each schedule's timeline to fetch. A timeline starts at the beginning of the current month,
/// so this covers at least four months ahead.
const TIMELINE_MONTHS: &str = "5";

/// An account as the API returned it. It has a field for each list, and a `refused` field that names the resources
/// the API key may not read. Details that require separate requests are nested in their parent objects.
#[derive(Debug)]
pub struct Account(pub(super) Field);

/// Fetches the account. `progress` is called with the resource being read, the number of items done, and the total.
///
/// # Errors
/// Returns an error if an API request fails. Rate-limited requests are retried within the client's timeouts.
pub async fn fetch(
    client: &Client,
    now: Timestamp,
    progress: impl Fn(&'static str, u64, u64),
) -> Result<Account, Error> {
    let api = Api(client);
    let mut denied = DeniedResources::default();
    let [mut users, mut teams, mut schedules, mut integrations] = [const { Vec::new() }; 4];
    let progress = &progress;
    let counted = |resource, all: Vec<Value>| {
        let total = all.len() as u64;
        (0..).zip(all).map(move |(done, object)| {
            progress(resource, done, total);
            object
        })
    };
    for mut user in counted("users", api.users().await?) {
        let path = format!("/v2/users/{}", id(&user));
        user["contacts"] = api.part(&format!("{path}/contacts")).await?;
        let path = format!("{path}/notification-rules");
        let rules = api.part(&path).await?;
        let (pages, others): (Vec<_>, Vec<_>) = items(&rules)
            .filter(|rule| rule["enabled"] != false)
            .partition(|rule| rule["actionType"] == "create-alert");
        user["rules"] = api.each(pages, |id| format!("{path}/{id}")).await?.into();
        user["otherRules"] = others.into_iter().cloned().collect();
        users.push(user);
    }
    for team in counted("teams", api.list("/v2/teams").await?) {
        let team = id(&team);
        let mut details @ Value::Object(_) = api.part(&format!("/v2/teams/{team}")).await? else { continue };
        details["routes"] = api.part(&format!("/v2/teams/{team}/routing-rules")).await?;
        for (field, kind) in [("policies", "notification"), ("alertPolicies", "alert")] {
            details[field] =
                denied.optional("policies", api.policies(kind, &format!("?teamId={team}")).await)?;
        }
        teams.push(details);
    }
    for mut schedule in counted("schedules", api.list("/v2/schedules?expand=rotation").await?) {
        let path = format!("/v2/schedules/{}", id(&schedule));
        schedule["overrides"] = api.part(&format!("{path}/overrides")).await?;
        schedule["timeline"] = api
            .part(&format!(
                "{path}/timeline?interval={TIMELINE_MONTHS}&intervalUnit=months&date={}",
                now.to_iso()
            ))
            .await?;
        schedules.push(schedule);
    }
    for mut integration in counted("integrations", api.list("/v2/integrations").await?) {
        // Skip webhooks: their details contain secrets, and they do not create alerts.
        if integration["type"] != "Webhook" {
            let path = format!("/v2/integrations/{}", id(&integration));
            integration["details"] = denied.optional("integration details", api.part(&path).await)?;
            integration["actions"] =
                denied.optional("integration actions", api.part(&format!("{path}/actions")).await)?;
        }
        integrations.push(integration);
    }
    let windows = denied.optional("maintenance", api.list("/v1/maintenance?type=non-expired").await)?;
    let alerts = denied.optional("alerts", api.alerts(now, progress).await)?;
    let lists: [(&str, Value); 11] = [
        ("users", users.into()),
        ("teams", teams.into()),
        ("schedules", schedules.into()),
        ("integrations", integrations.into()),
        ("alerts", alerts.into()),
        ("escalations", api.list("/v2/escalations").await?.into()),
        ("forwardings", denied.optional("forwarding rules", api.list("/v2/forwarding-rules").await)?.into()),
        ("alertPolicies", denied.optional("policies", api.policies("alert", "").await)?),
        (
            "heartbeats",
            denied.optional("heartbeats", api.part("/v2/heartbeats").await)?["heartbeats"].clone(),
        ),
        ("maintenance", api.each(&windows, |id| format!("/v1/maintenance/{id}")).await?.into()),
        ("refused", denied.0.into_iter().collect()),
    ];
    Ok(Account(Value::from_iter(lists).into()))
}

#[derive(Default)]
struct DeniedResources(BTreeSet<&'static str>);

impl DeniedResources {
    fn optional<T: Default>(&mut self, resource: &'static str, result: Result<T, Error>) -> Result<T, Error> {
        match result {
            // The account's plan does not include this feature.
            Err(Error::Rejected { status: 402, .. }) => Ok(T::default()),
            Err(Error::Auth { .. } | Error::Rejected { .. } | Error::NotFound { .. }) => {
                self.0.insert(resource);
                Ok(T::default())
            }
            other => other,
        }
    }
}

struct Api<'a>(&'a Client);

impl Api<'_> {
    async fn list(&self, path: &str) -> Result<Vec<Value>, Error> {
        Ok(items(&self.0.send(&Request::get(path)).await?.field("data")?)
            .filter(|item| item.is_object())
            .cloned()
            .collect())
    }

    /// Fetches one resource, or returns null if it was deleted after being listed. Some responses are not wrapped
    /// in `data`.
    async fn part(&self, path: &str) -> Result<Value, Error> {
        match self.0.send(&Request::get(path)).await {
            Err(Error::NotFound { .. }) => Ok(Value::Null),
            response => response?
                .json::<Value>()
                .map(|mut body| body.get_mut("data").map(Value::take).unwrap_or(body)),
        }
    }

    async fn each(
        &self,
        summaries: impl IntoIterator<Item = &Value>,
        path: impl Fn(&str) -> String,
    ) -> Result<Vec<Value>, Error> {
        let mut details = Vec::new();
        for summary in summaries {
            details.extend(Some(self.part(&path(&id(summary))).await?).filter(Value::is_object));
        }
        Ok(details)
    }

    /// Fetches the enabled policies, sorted by their `order` field. That field appears only in the list response.
    async fn policies(&self, kind: &str, query: &str) -> Result<Value, Error> {
        let mut all = self.list(&format!("/v2/policies/{kind}{query}")).await?;
        all.retain(|policy| policy["enabled"] != false);
        all.sort_by_key(|policy| number(&policy["order"]));
        Ok(self.each(&all, |id| format!("/v2/policies/{id}{query}")).await?.into())
    }

    /// Fetches the most recent alerts that were created through the Alert API, with their `recipients`. Other
    /// alerts are skipped, because their original request bodies cannot be reconstructed.
    async fn alerts(
        &self,
        now: Timestamp,
        progress: impl Fn(&'static str, u64, u64),
    ) -> Result<Vec<Value>, Error> {
        let mut listed = Vec::new();
        let since = Some(now.minus(ALERTS_LOOKBACK));
        for offset in (0..ALERTS_MAX).step_by(PAGE_SIZE) {
            let mut page = self
                .list(&format!("/v2/alerts?sort=createdAt&order=desc&limit={PAGE_SIZE}&offset={offset}"))
                .await?;
            page.retain(|alert| time(&alert["createdAt"]) >= since);
            let is_last = page.len() < PAGE_SIZE;
            listed.extend(page);
            if is_last {
                break;
            }
        }
        // New alerts shift older ones to the next page, so an alert can be listed twice.
        let mut seen = BTreeSet::new();
        listed.retain(|alert| {
            API_TYPES.contains(&text(&alert["integration"]["type"])) && seen.insert(id(alert))
        });
        let mut all = Vec::new();
        for (done, alert) in (0..).zip(&listed) {
            progress("alerts", done, listed.len() as u64);
            let path = format!("/v2/alerts/{}", id(alert));
            let mut details @ Value::Object(_) = self.part(&path).await? else { continue };
            details["recipients"] = self.part(&format!("{path}/recipients")).await?;
            all.push(details);
        }
        Ok(all)
    }

    /// Fetches all users. Computes each offset instead of following the `next` URL, so that the API key is sent
    /// only to the configured address.
    async fn users(&self) -> Result<Vec<Value>, Error> {
        let mut all = Vec::new();
        loop {
            let before = all.len();
            let page = self
                .0
                .send(&Request::get(format!("/v2/users?limit={PAGE_SIZE}&offset={}", all.len())))
                .await?;
            all.extend(items(&page.field("data")?).filter(|user| user.is_object()).cloned());
            if all.len() == before || page.json::<Value>()?["paging"]["next"].is_null() {
                return Ok(all);
            }
            if all.len() > LIST_MAX {
                return Err(Error::InvalidResponse {
                    url: page.url,
                    reason: format!("the API returned more than {LIST_MAX} users"),
                });
            }
        }
    }
}
