//! Reads everything that can be imported, one request at a time: Opsgenie limits requests for the whole account.

use std::collections::BTreeSet;

use pd_base::time::Timestamp;
use pd_client::{Client, Error, Request};
use serde_json::Value;

use crate::json::{id, items};

const LIST_MAX: usize = 50_000;
/// A timeline begins with its month, so this gives at least four more.
const TIMELINE_MONTHS: &str = "5";

/// An account as the API returned it. The parts that need requests of their own are within their objects.
#[derive(Debug, Default)]
pub struct Account {
    /// With `contacts` and `rules`.
    pub(super) users: Vec<Value>,
    /// With `routes` and `policies`.
    pub(super) teams: Vec<Value>,
    /// With `timeline` and `overrides`.
    pub(super) schedules: Vec<Value>,
    pub(super) escalations: Vec<Value>,
    /// With `actions`.
    pub(super) integrations: Vec<Value>,
    pub(super) heartbeats: Vec<Value>,
    pub(super) maintenance: Vec<Value>,
    pub(super) alert_policies: Vec<Value>,
    /// What the account's plan or the key does not allow to read.
    pub(super) refused: BTreeSet<&'static str>,
}

/// `progress` gets what is being read, how much of it is done, and the total.
///
/// # Errors
/// As the API answered. Rate limits are waited out within the client's timeouts.
pub async fn fetch(
    client: &Client,
    now: Timestamp,
    progress: impl Fn(&'static str, u64, u64),
) -> Result<Account, Error> {
    let (api, mut account) = (Api(client), Account::default());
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
        let pages = items(&rules).filter(|it| it["actionType"] == "create-alert" && it["enabled"] != false);
        user["rules"] = api.each(pages, |id| format!("{path}/{id}")).await?.into();
        account.users.push(user);
    }
    for team in counted("teams", api.list("/v2/teams").await?) {
        let team = id(&team);
        let mut whole @ Value::Object(_) = api.part(&format!("/v2/teams/{team}")).await? else { continue };
        whole["routes"] = api.part(&format!("/v2/teams/{team}/routing-rules")).await?;
        let policies = account
            .optional("policies", api.list(&format!("/v2/policies/notification?teamId={team}")).await)?;
        whole["policies"] =
            api.each(&policies, |id| format!("/v2/policies/{id}?teamId={team}")).await?.into();
        let rewriting =
            account.optional("policies", api.list(&format!("/v2/policies/alert?teamId={team}")).await)?;
        account.alert_policies.extend(rewriting);
        account.teams.push(whole);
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
        account.schedules.push(schedule);
    }
    account.escalations = api.list("/v2/escalations").await?;
    for mut it in counted("integrations", api.list("/v2/integrations").await?) {
        // The details of a webhook have its secrets, and it brings no alerts.
        if it["type"] != "Webhook" {
            let path = format!("/v2/integrations/{}", id(&it));
            it["details"] = account.optional("details of integrations", api.part(&path).await)?;
            it["actions"] =
                account.optional("actions of integrations", api.part(&format!("{path}/actions")).await)?;
        }
        account.integrations.push(it);
    }
    let global = account.optional("policies", api.list("/v2/policies/alert").await)?;
    account.alert_policies.extend(global);
    account.heartbeats =
        items(&account.optional("heartbeats", api.part("/v2/heartbeats").await)?["heartbeats"])
            .cloned()
            .collect();
    let windows = account.optional("maintenance", api.list("/v1/maintenance?type=non-expired").await)?;
    account.maintenance = api.each(&windows, |id| format!("/v1/maintenance/{id}")).await?;
    Ok(account)
}

impl Account {
    fn optional<T: Default>(&mut self, what: &'static str, result: Result<T, Error>) -> Result<T, Error> {
        match result {
            Err(Error::Auth { .. } | Error::Refused { .. } | Error::NotFound { .. }) => {
                self.refused.insert(what);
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
            answer => answer?.json::<Value>().map(|mut it| it.get_mut("data").map(Value::take).unwrap_or(it)),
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

    /// Counts by itself: `next` is a URL, and the key goes to no other address than the one given.
    async fn users(&self) -> Result<Vec<Value>, Error> {
        let mut all = Vec::new();
        loop {
            let (before, page) = (
                all.len(),
                self.0.send(&Request::get(format!("/v2/users?limit=100&offset={}", all.len()))).await?,
            );
            all.extend(items(&page.field("data")?).filter(|it| it.is_object()).cloned());
            if all.len() == before || page.json::<Value>()?["paging"]["next"].is_null() {
                return Ok(all);
            }
            if all.len() > LIST_MAX {
                return Err(Error::InvalidResponse {
                    url: page.url,
                    reason: format!("it has more than {LIST_MAX} users"),
                });
            }
        }
    }
}
