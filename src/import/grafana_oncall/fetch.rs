//! Reads everything that can be imported. Lists are read whole, not per object: the API allows 300 requests a minute.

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
/// The API gives the shifts of a year at most.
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

/// Objects by the id of what they belong to, in order of their positions or else of their creation.
#[derive(Debug, Default)]
pub(super) struct Grouped(BTreeMap<String, Vec<Field>>);

impl Grouped {
    fn by(owner: &str, mut all: Vec<Value>) -> Self {
        all.sort_by_key(|it| (number(&it["position"]), time(&it["created_at"])));
        let mut grouped = Self::default();
        for it in all.into_iter().map(Field::from) {
            grouped.0.entry(field::text(&it[owner]).to_owned()).or_default().push(it);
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

/// An instance as the API returned it.
#[derive(Debug)]
pub struct Account {
    pub(super) users: Vec<Field>,
    pub(super) rules: Grouped,
    pub(super) teams: Vec<Field>,
    /// With `final_shifts` until `shifts_until`.
    pub(super) schedules: Vec<Field>,
    pub(super) shifts_until: Timestamp,
    pub(super) shifts: Grouped,
    /// Those that end later have `final_shifts` of their own.
    pub(super) swaps: Grouped,
    pub(super) chains: Vec<Field>,
    pub(super) steps: Grouped,
    pub(super) integrations: Vec<Field>,
    pub(super) routes: Grouped,
    pub(super) webhooks: Vec<Field>,
    /// The latest, each with the `payload` that opened it.
    pub(super) alert_groups: Vec<Value>,
    /// What could not be read, and why.
    pub(super) read_errors: Vec<(&'static str, String)>,
}

impl Account {
    /// `lists` has the API's names.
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

/// `progress` gets what is being read, how much of it is done, and the total.
///
/// # Errors
/// As the API answered. Rate limits are waited out within the client's timeouts.
pub async fn fetch(
    client: &Client,
    now: Timestamp,
    progress: impl Fn(&'static str, u64, u64),
) -> Result<Account, Error> {
    let (mut lists, mut read_errors) = (BTreeMap::new(), Vec::new());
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
    // The last day is not given in full.
    let shifts_until = now.plus(SHIFTS_PERIOD).minus(Duration::from_secs(DAY));
    let optional = [
        ("shift_swaps", swaps(client, now, shifts_until).await),
        ("webhooks", list(client, request("webhooks"), usize::MAX, |_, _| {}).await),
        ("alert_groups", alert_groups(client, now, &progress).await),
    ];
    for (name, result) in optional {
        match result {
            Ok(all) => _ = lists.insert(name, all),
            // Older versions do not have all.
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
    // By default, swaps that have begun are left out.
    let all = request("shift_swaps").with("starting_after", Timestamp::EPOCH.to_iso());
    let mut swaps = list(client, all, usize::MAX, |_, _| {}).await?;
    for swap in
        swaps.iter_mut().filter(|it| it["status"] == "taken" && time(&it["swap_end"]) > Some(shifts_until))
    {
        let from = time(&swap["swap_start"]).map_or(now, |start| start.max(now));
        swap["final_shifts"] = final_shifts(client, text(&swap["schedule"]), from).await?;
    }
    Ok(swaps)
}

/// A group comes with its last alert only, but the first one chose its route.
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

/// Counts pages, since `next` has the address by which the engine knows itself. An object may come twice. It ends with the
/// page that makes `enough`.
async fn list(
    client: &Client,
    request: Request,
    enough: usize,
    progress: impl Fn(u64, u64),
) -> Result<Vec<Value>, Error> {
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
        let results = body.get("results").ok_or_else(|| {
            invalid("the response has no `results`: use the URL of the OnCall engine, not Grafana")
        })?;
        all.extend(
            items(results)
                .filter(|it| it.is_object() && (it["id"].is_null() || seen.insert(id(it))))
                .cloned(),
        );
        progress(page, number(&body["total_pages"]));
        if body["next"].is_null() || all.len() >= enough {
            return Ok(all);
        }
    }
    Err(invalid("the API returned too many pages"))
}
