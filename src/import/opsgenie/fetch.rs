//! Reads everything that can be imported, one request at a time: Opsgenie limits requests for the whole account.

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
/// A timeline begins with its month, so this gives at least four more.
const TIMELINE_MONTHS: &str = "5";

/// An account as the API returned it, with a field for each list, and `refused` for what the key may not read. The parts
/// that need requests of their own are within their objects.
#[derive(Debug)]
pub struct Account(pub(super) Field);

/// `progress` gets what is being read, how much of it is done, and the total.
///
/// # Errors
/// As the API answered. Rate limits are waited out within the client's timeouts.
pub async fn fetch(
    client: &Client,
    now: Timestamp,
    progress: impl Fn(&'static str, u64, u64),
) -> Result<Account, Error> {
    let (api, mut denied) = (Api(client), DeniedResources::default());
    let [mut users, mut teams, mut schedules, mut integrations] = [const { Vec::new() }; 4];
    let progress = &progress;
    let counted = |what, all: Vec<Value>| {
        let total = all.len() as u64;
        (0..).zip(all).map(move |(done, it)| {
            progress(what, done, total);
            it
        })
    };
    for mut user in counted("users", api.users().await?) {
        let path = format!("/v2/users/{}", id(&user));
        user["contacts"] = api.part(&format!("{path}/contacts")).await?;
        let path = format!("{path}/notification-rules");
        let rules = api.part(&path).await?;
        let (pages, others): (Vec<_>, Vec<_>) = items(&rules)
            .filter(|it| it["enabled"] != false)
            .partition(|it| it["actionType"] == "create-alert");
        user["rules"] = api.each(pages, |id| format!("{path}/{id}")).await?.into();
        user["otherRules"] = others.into_iter().cloned().collect();
        users.push(user);
    }
    for team in counted("teams", api.list("/v2/teams").await?) {
        let team = id(&team);
        let mut whole @ Value::Object(_) = api.part(&format!("/v2/teams/{team}")).await? else { continue };
        whole["routes"] = api.part(&format!("/v2/teams/{team}/routing-rules")).await?;
        for (field, kind) in [("policies", "notification"), ("alertPolicies", "alert")] {
            whole[field] =
                denied.optional("policies", api.policies(kind, &format!("?teamId={team}")).await)?;
        }
        teams.push(whole);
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
    for mut it in counted("integrations", api.list("/v2/integrations").await?) {
        // The details of a webhook have its secrets, and it brings no alerts.
        if it["type"] != "Webhook" {
            let path = format!("/v2/integrations/{}", id(&it));
            it["details"] = denied.optional("integration details", api.part(&path).await)?;
            it["actions"] =
                denied.optional("integration actions", api.part(&format!("{path}/actions")).await)?;
        }
        integrations.push(it);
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
    fn optional<T: Default>(&mut self, what: &'static str, result: Result<T, Error>) -> Result<T, Error> {
        match result {
            // The account's plan has none.
            Err(Error::Rejected { status: 402, .. }) => Ok(T::default()),
            Err(Error::Auth { .. } | Error::Rejected { .. } | Error::NotFound { .. }) => {
                self.0.insert(what);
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
            .filter(|it| it.is_object())
            .cloned()
            .collect())
    }

    /// Null if it was deleted since its list was read. Some responses have no `data` around them.
    async fn part(&self, path: &str) -> Result<Value, Error> {
        match self.0.send(&Request::get(path)).await {
            Err(Error::NotFound { .. }) => Ok(Value::Null),
            response => {
                response?.json::<Value>().map(|mut it| it.get_mut("data").map(Value::take).unwrap_or(it))
            }
        }
    }

    async fn each(
        &self,
        all: impl IntoIterator<Item = &Value>,
        path: impl Fn(&str) -> String,
    ) -> Result<Vec<Value>, Error> {
        let mut whole = Vec::new();
        for it in all {
            whole.extend(Some(self.part(&path(&id(it))).await?).filter(Value::is_object));
        }
        Ok(whole)
    }

    /// Only the list has their order.
    async fn policies(&self, kind: &str, query: &str) -> Result<Value, Error> {
        let mut all = self.list(&format!("/v2/policies/{kind}{query}")).await?;
        all.retain(|policy| policy["enabled"] != false);
        all.sort_by_key(|policy| number(&policy["order"]));
        Ok(self.each(&all, |id| format!("/v2/policies/{id}{query}")).await?.into())
    }

    /// The latest that came by the Alert API, with their `recipients`. Of others the body is not known.
    async fn alerts(
        &self,
        now: Timestamp,
        progress: impl Fn(&'static str, u64, u64),
    ) -> Result<Vec<Value>, Error> {
        let (mut listed, since) = (Vec::new(), Some(now.minus(ALERTS_LOOKBACK)));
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
        // New alerts move the others from page to page.
        let mut seen = BTreeSet::new();
        listed.retain(|alert| {
            API_TYPES.contains(&text(&alert["integration"]["type"])) && seen.insert(id(alert))
        });
        let mut all = Vec::new();
        for (done, alert) in (0..).zip(&listed) {
            progress("alerts", done, listed.len() as u64);
            let path = format!("/v2/alerts/{}", id(alert));
            let mut whole @ Value::Object(_) = self.part(&path).await? else { continue };
            whole["recipients"] = self.part(&format!("{path}/recipients")).await?;
            all.push(whole);
        }
        Ok(all)
    }

    /// Counts by itself: `next` is a URL, and the key goes to no other address than the one given.
    async fn users(&self) -> Result<Vec<Value>, Error> {
        let mut all = Vec::new();
        loop {
            let (before, page) = (
                all.len(),
                self.0
                    .send(&Request::get(format!("/v2/users?limit={PAGE_SIZE}&offset={}", all.len())))
                    .await?,
            );
            all.extend(items(&page.field("data")?).filter(|it| it.is_object()).cloned());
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
