//! Loads the data for the on-call screen. It requests the policies, the schedules and each schedule's shifts, one
//! after another.

use std::time::Duration;

use pd_base::backoff::Backoff;
use pd_base::ids::SharedIds;
use pd_client::{Client, Error};
use pd_wire::rest::schedule as wire;
use pd_wire::{endpoints, param};

use super::for_team;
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
    team: Option<Reference>,
    window: TimeRange,
    tries: u32,
) -> Message {
    let result = load(&client, team.as_ref(), window)
        .await
        .map_err(|error| (clean(&error.to_string()), BACKOFF.after(tries).next_pause(&*ids).max(PAUSE_MIN)));
    Message::OnCallData { window, result }
}

async fn load(client: &Client, team: Option<&Reference>, window: TimeRange) -> Result<OnCallResponse, Error> {
    let policies = client.list(&for_team(endpoints::LIST_POLICIES.call(), team), POLICIES_MAX).await?;
    let policies: Vec<Policy> = policies.items.iter().map(|policy| Policy::read(policy)).collect();
    let listed = client.list(&for_team(endpoints::LIST_SCHEDULES.call(), team), SCHEDULES_MAX).await?;
    let mut wanted =
        Vec::from_iter(listed.items.iter().map(|schedule| Reference::named(&schedule.head, &schedule.name)));
    // A team's policies may also page schedules that it does not own.
    if team.is_some() {
        for target in policies.iter().flat_map(|policy| &policy.levels).flatten() {
            if target.is_schedule && !wanted.contains(&target.who) {
                wanted.push(target.who.clone());
            }
        }
    }
    let more = listed.more || wanted.len() > SCHEDULES_MAX;
    let mut schedules = Vec::new();
    for schedule in wanted.into_iter().take(SCHEDULES_MAX) {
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
    Ok(OnCallResponse { schedules, policies, more })
}
