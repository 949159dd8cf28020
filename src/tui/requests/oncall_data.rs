//! Loads the data for the on-call screen. It requests the policies, the schedules and each schedule's shifts, one
//! after another.

use std::time::Duration;

use pd_base::backoff::Backoff;
use pd_base::ids::SharedIds;
use pd_client::{Client, Error};
use pd_wire::rest::schedule as wire;
use pd_wire::{endpoints, param};

use crate::message::Message;
use crate::model::oncall_data::{
    OnCallResponse, POLICIES_MAX, Policy, SCHEDULES_MAX, Schedule, ScheduleResult, TimeRange,
};
use crate::model::read::Reference;
use crate::text::clean;

/// Backoff between attempts.
const BACKOFF: Backoff = Backoff::new(Duration::from_secs(4), Duration::from_secs(60));
const PAUSE_MIN: Duration = Duration::from_secs(1);

/// Loads the on-call data for the time range `window`. `tries` is the number of failed attempts so far.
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
    let policies = client.list(&endpoints::LIST_POLICIES.call(), POLICIES_MAX).await?;
    let listed = client.list(&endpoints::LIST_SCHEDULES.call(), SCHEDULES_MAX).await?;
    let mut schedules = Vec::new();
    for schedule in &listed.items {
        let schedule = Reference::named(&schedule.head, &schedule.name);
        let request = endpoints::GET_SCHEDULE
            .call_at(&schedule.id)
            .with(param::SINCE, window.from.to_iso())
            .with(param::UNTIL, window.until.to_iso())
            .with(param::TIME_ZONE, "UTC");
        match client.one::<wire::Schedule>(&request).await {
            Ok(response) => schedules.push(ScheduleResult::Loaded(Schedule::read(&response))),
            // The schedule was deleted after it was listed.
            Err(Error::NotFound { .. }) => {}
            // The server is unavailable, so the remaining requests would also fail.
            Err(error) if error.is_unavailable() => return Err(error),
            Err(error) => {
                schedules.push(ScheduleResult::Failed { schedule, reason: clean(&error.to_string()) });
            }
        }
    }
    let policies = policies.items.iter().map(|policy| Policy::read(policy)).collect();
    Ok(OnCallResponse { schedules, policies, more: listed.more })
}
