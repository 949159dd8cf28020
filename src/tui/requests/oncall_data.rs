//! Loads the data of the on-call screen: the policies, the schedules, and the shifts of each, one after the other.

use std::time::Duration;

use pd_base::backoff::Backoff;
use pd_base::ids::SharedIds;
use pd_client::{Client, Error, Request, pages};
use serde_json::Value;

use crate::message::Message;
use crate::model::oncall_data::{
    OnCallResponse, POLICIES_MAX, Policy, SCHEDULES_MAX, Schedule, ScheduleResult, TimeRange,
};
use crate::model::read::{Reference, text};
use crate::text::clean;

/// Pauses before another attempt.
const BACKOFF: Backoff = Backoff::new(Duration::from_secs(4), Duration::from_secs(60));
const PAUSE_MIN: Duration = Duration::from_secs(1);

/// Loads the data; `tries` attempts have failed.
pub(crate) async fn load_oncall_data(
    client: Client,
    ids: SharedIds,
    window: TimeRange,
    tries: u32,
) -> Message {
    let result = load(&client, window)
        .await
        .map_err(|error| (clean(&error.to_string()), BACKOFF.after(tries).next_pause(&*ids).max(PAUSE_MIN)));
    Message::OnCallData { window, result }
}

async fn load(client: &Client, window: TimeRange) -> Result<OnCallResponse, Error> {
    let policies = Request::get("/escalation_policies");
    let policies = pages::list(client, &policies, "escalation_policies", POLICIES_MAX).await?;
    let listed = pages::list(client, &Request::get("/schedules"), "schedules", SCHEDULES_MAX).await?;
    let mut schedules = Vec::new();
    for it in &listed.items {
        let request = Request::get(format!("/schedules/{}", text(&it["id"])))
            .with("since", window.from.to_iso())
            .with("until", window.until.to_iso())
            .with("time_zone", "UTC");
        match client.send(&request).await.and_then(|answer| answer.json::<Value>()) {
            Ok(answer) => schedules.push(ScheduleResult::Loaded(Schedule::read(&answer))),
            // It was deleted meanwhile.
            Err(Error::NotFound { .. }) => {}
            // The other requests would fail, too.
            Err(error) if error.is_unavailable() => return Err(error),
            Err(error) => {
                let schedule = Reference { id: text(&it["id"]), name: text(&it["name"]) };
                schedules.push(ScheduleResult::Failed { schedule, reason: clean(&error.to_string()) });
            }
        }
    }
    let policies = policies.items.iter().map(Policy::read).collect();
    Ok(OnCallResponse { schedules, policies, more: listed.more })
}
