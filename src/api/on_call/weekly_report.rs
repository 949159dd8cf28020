//! The background task that computes weekly reports. The domain rules cannot compute them, because the reports need
//! data from the archive.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::TryStreamExt as _;
use pd_domain::access::actor::Actor;
use pd_domain::analysis::report::Week;
use pd_domain::command::Operation;
use pd_domain::span::Span;
use pd_domain::state::State;
use pd_domain::user::User;
use pd_domain::user::subscription::Topic;

use crate::deps::Deps;
use crate::incidents::history;
use crate::rest::error::Error;

const CHECK_INTERVAL: Duration = Duration::from_secs(10);
const RETRY_AFTER: Duration = Duration::from_secs(15 * 60);

pub async fn send_weekly_reports(mut deps: Deps) {
    // Most installations have no subscribers, so wait for the first one before starting a timer.
    let mut users = deps.incidents.borrow().users.clone();
    while users.values().all(|user| user.scopes(Topic::WeeklyReport).next().is_none()) {
        let Ok(state) = deps.incidents.wait_for(|state| !state.users.ptr_eq(&users)).await else { return };
        users = state.users.clone();
    }
    loop {
        let pause = match send_due(&deps).await {
            Ok(()) => CHECK_INTERVAL,
            Err(error) => {
                tracing::warn!(errors = ?error.into_errors(), "failed to send weekly reports; will retry");
                RETRY_AFTER + RETRY_AFTER.mul_f64((deps.ids.random() % 100) as f64 / 100.0)
            }
        };
        deps.clock.sleep(pause).await;
    }
}

async fn send_due(deps: &Deps) -> Result<(), Error> {
    let state = deps.incidents.borrow().clone();
    let now = deps.clock.now();
    let mut weeks: BTreeMap<Span, Vec<&User>> = BTreeMap::new();
    for user in state.users.values() {
        if let Some(week) = user.week_to_report(&state, now) {
            weeks.entry(week).or_default().push(user);
        }
    }
    for (week, subscribers) in weeks {
        for (user, sums) in subscribers.iter().zip(compute_totals(deps, &state, week, &subscribers).await?) {
            let report = Arc::new(sums.report(&state, week));
            deps.commands
                .submit(Actor::SERVER, None, Operation::ReportWeek { user: user.id, report })
                .await?;
        }
    }
    Ok(())
}

/// Computes each subscriber's totals in a single pass over the week's incidents.
async fn compute_totals(
    deps: &Deps,
    state: &State,
    week: Span,
    subscribers: &[&User],
) -> Result<Vec<Week>, Error> {
    let mut sums: Vec<Week> = subscribers.iter().map(|_| Week::default()).collect();
    let mut incidents = history::incidents_for_services(state, &*deps.archive, Vec::new(), week).await?;
    while let Some(found) = incidents.try_next().await? {
        for (subscriber, sums) in subscribers.iter().zip(&mut sums) {
            if subscriber.subscribes_to(Topic::WeeklyReport, state, found.incident()) {
                sums.add(history::service_name(state, &found), found.incident());
            }
        }
    }
    Ok(sums)
}
