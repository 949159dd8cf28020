//! Fetches everything that can be imported. The API allows only 300 requests per minute, so this module reads whole
//! lists instead of individual objects.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use pd_base::time::Timestamp;
use pd_base::zone::Zone;
use pd_client::{Client, Error, Request};
use pd_wire::configuration::seconds::DAY;
use serde_json::Value;

use crate::field::{self, Field};
use crate::json::{id, items, number, text, time};
use crate::routing::{ALERTS_LOOKBACK, ALERTS_MAX};

const PAGES_MAX: u64 = 1_000;
/// How far ahead shifts are fetched. The API returns at most one year.
const SHIFTS_PERIOD: Duration = Duration::from_secs(364 * DAY);
const LISTS: [&str; 9] = [
    "users",
    "personal_notification_rules",
    "teams",
    "schedules",
    "on_call_shifts",
    "escalation_chains",
    "escalation_policies",
    "integrations",
    "routes",
];

/// Objects grouped by their owner's ID, and ordered by position and then by creation time.
#[derive(Debug, Default)]
pub(super) struct Grouped(BTreeMap<String, Vec<Field>>);

impl Grouped {
    fn by(owner: &str, mut all: Vec<Value>) -> Self {
        all.sort_by_key(|object| (number(&object["position"]), time(&object["created_at"])));
        let mut grouped = Self::default();
        for object in all.into_iter().map(Field::from) {
            grouped.0.entry(field::text(&object[owner]).to_owned()).or_default().push(object);
        }
        grouped
    }

    pub(super) fn get(&self, id: &Field) -> &[Field] {
        self.0.get(field::text(id)).map_or(&[], Vec::as_slice)
    }

    pub(super) fn all(&self) -> impl Iterator<Item = &Field> {
        self.0.values().flatten()
    }
}

/// A Grafana OnCall instance, as returned by the API.
#[derive(Debug)]
pub struct Account {
    pub(super) users: Vec<Field>,
    pub(super) rules: Grouped,
    pub(super) teams: Vec<Field>,
    /// The schedules, each with its `final_shifts` up to `shifts_until`.
    pub(super) schedules: Vec<Field>,
    pub(super) shifts_until: Timestamp,
    pub(super) shifts: Grouped,
    /// Shift swaps. Any swap that ends after `shifts_until` has its own `final_shifts`.
    pub(super) swaps: Grouped,
    pub(super) chains: Vec<Field>,
    pub(super) steps: Grouped,
    pub(super) integrations: Vec<Field>,
    pub(super) routes: Grouped,
    pub(super) webhooks: Vec<Field>,
    /// The most recent alert groups, each with the `payload` that opened it.
    pub(super) alert_groups: Vec<Value>,
    /// The lists that could not be read, with the reason for each.
    pub(super) read_errors: Vec<(&'static str, String)>,
}

impl Account {
    /// Builds an account from `lists`, which is keyed by the API's resource names.
    pub(super) fn new(mut lists: BTreeMap<&str, Vec<Value>>, shifts_until: Timestamp) -> Self {
        let mut take = |name: &str| lists.remove(name).unwrap_or_default();
        let fields = |all: Vec<Value>| all.into_iter().map(Field::from).collect();
        Self {
            users: fields(take("users")),
            rules: Grouped::by("user_id", take("personal_notification_rules")),
            teams: fields(take("teams")),
            schedules: fields(take("schedules")),
            shifts_until,
            shifts: Grouped::by("id", take("on_call_shifts")),
            swaps: Grouped::by("schedule", take("shift_swaps")),
            chains: fields(take("escalation_chains")),
            steps: Grouped::by("escalation_chain_id", take("escalation_policies")),
            integrations: fields(take("integrations")),
            routes: Grouped::by("integration_id", take("routes")),
            webhooks: fields(take("webhooks")),
            alert_groups: take("alert_groups"),
            read_errors: Vec::new(),
        }
    }
}

/// Fetches the account. `progress` is called with the resource being read, the number of items done, and the total.
///
/// # Errors
/// Returns an error if an API request fails. Rate-limited requests are retried within the client's timeouts.
pub async fn fetch(
    client: &Client,
    now: Timestamp,
    progress: impl Fn(&'static str, u64, u64),
) -> Result<Account, Error> {
    let mut lists = BTreeMap::new();
    let mut read_errors = Vec::new();
    for name in LISTS {
        lists.insert(
            name,
            list(client, request(name), usize::MAX, |done, total| progress(name, done, total)).await?,
        );
    }
    let schedules = lists.entry("schedules").or_default();
    let total = schedules.len() as u64;
    for (done, schedule) in (0..).zip(schedules) {
        progress("shifts", done, total);
        schedule["final_shifts"] = final_shifts(client, &id(schedule), now).await?;
    }
    // The API does not return the last day in full.
    let shifts_until = now.plus(SHIFTS_PERIOD).minus(Duration::from_secs(DAY));
    let optional = [
        ("shift_swaps", swaps(client, now, shifts_until).await),
        ("webhooks", list(client, request("webhooks"), usize::MAX, |_, _| {}).await),
        ("alert_groups", alert_groups(client, now, &progress).await),
    ];
    for (name, result) in optional {
        match result {
            Ok(all) => _ = lists.insert(name, all),
            // Older versions lack some of these endpoints.
            Err(Error::NotFound { .. }) => {}
            Err(error) if error.is_unavailable() => return Err(error),
            Err(error) => read_errors.push((name, format!("could not be read: {error}"))),
        }
    }
    Ok(Account { read_errors, ..Account::new(lists, shifts_until) })
}

fn request(path: &str) -> Request {
    Request::get(format!("/api/v1/{path}"))
}

async fn final_shifts(client: &Client, schedule: &str, from: Timestamp) -> Result<Value, Error> {
    let date = |at| Zone::utc().civil(at).date().to_string();
    let shifts = request(&format!("schedules/{schedule}/final_shifts"))
        .with("start_date", date(from))
        .with("end_date", date(from.plus(SHIFTS_PERIOD)));
    Ok(list(client, shifts, usize::MAX, |_, _| {}).await?.into())
}

async fn swaps(client: &Client, now: Timestamp, shifts_until: Timestamp) -> Result<Vec<Value>, Error> {
    // By default, the API omits swaps that have already started.
    let all = request("shift_swaps").with("starting_after", Timestamp::EPOCH.to_iso());
    let mut swaps = list(client, all, usize::MAX, |_, _| {}).await?;
    for swap in swaps
        .iter_mut()
        .filter(|swap| swap["status"] == "taken" && time(&swap["swap_end"]) > Some(shifts_until))
    {
        let from = time(&swap["swap_start"]).map_or(now, |start| start.max(now));
        swap["final_shifts"] = final_shifts(client, text(&swap["schedule"]), from).await?;
    }
    Ok(swaps)
}

/// Fetches recent alert groups, each with the payload of its first alert. The list endpoint includes only a group's
/// last alert, but it was the first alert that determined the group's route.
async fn alert_groups(
    client: &Client,
    now: Timestamp,
    progress: impl Fn(&'static str, u64, u64),
) -> Result<Vec<Value>, Error> {
    let mut groups = list(client, request("alert_groups"), ALERTS_MAX, |_, _| {}).await?;
    groups.retain(|group| time(&group["created_at"]) > Some(now.minus(ALERTS_LOOKBACK)));
    let total = groups.len() as u64;
    for (done, group) in (0..).zip(&mut groups) {
        progress("alerts", done, total);
        let count = number(&group["alerts_count"]);
        group["payload"] = group["last_alert"]["payload"].clone();
        if count > 1 || (count == 1 && group["payload"].is_null()) {
            let first = request("alerts").with("alert_group_id", id(group));
            let first = first.with("perpage", "1").with("page", count.to_string());
            group["payload"] = client.send(&first).await?.json::<Value>()?["results"][0]["payload"].clone();
        }
    }
    Ok(groups)
}

/// Fetches a paginated list and drops duplicates. Stops requesting pages once there are at least `min_items` items.
///
/// Pages are requested by number instead of by following the `next` URL. Grafana OnCall builds that URL from what
/// it believes its own address to be, so the URL may be wrong.
async fn list(
    client: &Client,
    request: Request,
    min_items: usize,
    progress: impl Fn(u64, u64),
) -> Result<Vec<Value>, Error> {
    let mut all = Vec::new();
    let mut seen = BTreeSet::new();
    let invalid = |reason: &str| Error::InvalidResponse {
        url: client.target().display_urls(),
        reason: reason.to_owned(),
    };
    for page in 1..=PAGES_MAX {
        let body: Value = client
            .send(&request.clone().with("perpage", "100").with("page", page.to_string()))
            .await?
            .json()?;
        let results = body.get("results").ok_or_else(|| {
            invalid("the response has no `results`: use the URL of the OnCall engine, not Grafana")
        })?;
        all.extend(
            items(results)
                .filter(|item| item.is_object() && (item["id"].is_null() || seen.insert(id(item))))
                .cloned(),
        );
        progress(page, number(&body["total_pages"]));
        if body["next"].is_null() || all.len() >= min_items {
            return Ok(all);
        }
    }
    Err(invalid("the API returned too many pages"))
}
