//! Reads everything that can be imported. Lists are read whole, not per object: the API allows 300 requests a minute.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use pd_base::time::Timestamp;
use pd_base::zone::Zone;
use pd_client::{Client, Error, Request};
use serde_json::Value;

use crate::json::{id, items, number, text};

const PAGES_MAX: u64 = 1_000;
const SHIFTS_FOR: Duration = Duration::from_secs(120 * 24 * 60 * 60);

/// Objects by the id of what they belong to, in order of their positions.
#[derive(Debug, Default)]
pub(super) struct Grouped(BTreeMap<String, Vec<Value>>);

impl Grouped {
    fn by(field: &str, mut all: Vec<Value>) -> Self {
        all.sort_by_key(|it| number(&it["position"]));
        let mut grouped = Self::default();
        for it in all {
            grouped.0.entry(text(&it[field]).to_owned()).or_default().push(it);
        }
        grouped
    }

    pub(super) fn of(&self, id: &Value) -> &[Value] {
        self.0.get(text(id)).map_or(&[], Vec::as_slice)
    }
}

/// An instance as the API returned it.
#[derive(Debug)]
pub struct Account {
    pub(super) users: Vec<Value>,
    pub(super) rules: Grouped,
    pub(super) teams: Vec<Value>,
    /// With `final_shifts`.
    pub(super) schedules: Vec<Value>,
    pub(super) shifts: Grouped,
    pub(super) swaps: Grouped,
    pub(super) chains: Vec<Value>,
    pub(super) steps: Grouped,
    pub(super) integrations: Vec<Value>,
    pub(super) routes: Grouped,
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
    let request = |path: &str| Request::get(format!("/api/v1/{path}"));
    let all = async |name: &'static str| {
        list(client, request(name), |done, total| progress(name, done, total)).await
    };
    // By default, swaps that have begun are left out.
    let swaps = request("shift_swaps").with("starting_after", now.minus(SHIFTS_FOR).to_iso());
    let mut account = Account {
        users: all("users").await?,
        rules: Grouped::by("user_id", all("personal_notification_rules").await?),
        teams: all("teams").await?,
        schedules: all("schedules").await?,
        shifts: Grouped::by("id", all("on_call_shifts").await?),
        swaps: match list(client, swaps, |_, _| {}).await {
            // Older versions have none.
            Err(Error::NotFound { .. }) => Grouped::default(),
            swaps => Grouped::by("schedule", swaps?),
        },
        chains: all("escalation_chains").await?,
        steps: Grouped::by("escalation_chain_id", all("escalation_policies").await?),
        integrations: all("integrations").await?,
        routes: Grouped::by("integration_id", all("routes").await?),
    };
    let (total, date) = (account.schedules.len() as u64, |at| Zone::utc().civil(at).date().to_string());
    for (done, schedule) in (0..).zip(&mut account.schedules) {
        progress("shifts", done, total);
        let shifts = request(&format!("schedules/{}/final_shifts", id(schedule)))
            .with("start_date", date(now))
            .with("end_date", date(now.plus(SHIFTS_FOR)));
        schedule["final_shifts"] = list(client, shifts, |_, _| {}).await?.into();
    }
    Ok(account)
}

/// Counts pages, since `next` has the address by which the engine knows itself. An object may come twice.
async fn list(client: &Client, request: Request, progress: impl Fn(u64, u64)) -> Result<Vec<Value>, Error> {
    let (mut all, mut seen) = (Vec::new(), BTreeSet::new());
    let invalid = |reason: &str| Error::InvalidResponse {
        url: client.target().display_urls(),
        reason: reason.to_owned(),
    };
    for page in 1..=PAGES_MAX {
        let body: Value = client
            .send(&request.clone().with("perpage", "100").with("page", page.to_string()))
            .await?
            .json()?;
        let results = body
            .get("results")
            .ok_or_else(|| invalid("it has no `results`: name OnCall's engine, not Grafana"))?;
        all.extend(
            items(results)
                .filter(|it| it.is_object() && (it["id"].is_null() || seen.insert(id(it))))
                .cloned(),
        );
        progress(page, number(&body["total_pages"]));
        if body["next"].is_null() {
            return Ok(all);
        }
    }
    Err(invalid("a list does not end"))
}
