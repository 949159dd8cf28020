//! The task that computes weekly reports. They need the archive, which the rules cannot read.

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
    // Most installations have no subscriber, and need no timer.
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
    let (state, now) = (deps.incidents.borrow().clone(), deps.clock.now());
    let mut weeks: BTreeMap<Span, Vec<&User>> = BTreeMap::new();
    for user in state.users.values() {
        if let Some(week) = user.week_to_report(&state, now) {
            weeks.entry(week).or_default().push(user);
        }
    }
    for (week, readers) in weeks {
        for (user, sums) in readers.iter().zip(compute_totals(deps, &state, week, &readers).await?) {
            let report = Arc::new(sums.report(&state, week));
            deps.commands
                .submit(Actor::SERVER, None, Operation::ReportWeek { user: user.id, report })
                .await?;
        }
    }
    Ok(())
}

/// Reads the week's incidents once for all readers.
async fn compute_totals(
    deps: &Deps,
    state: &State,
    week: Span,
    readers: &[&User],
) -> Result<Vec<Week>, Error> {
    let mut sums: Vec<Week> = readers.iter().map(|_| Week::default()).collect();
    let mut incidents = history::incidents_for_services(state, &*deps.archive, Vec::new(), week).await?;
    while let Some(found) = incidents.try_next().await? {
        for (reader, sums) in readers.iter().zip(&mut sums) {
            if reader.subscribes_to(Topic::WeeklyReport, state, found.incident()) {
                sums.add(history::service_name(state, &found), found.incident());
            }
        }
    }
    Ok(sums)
}
