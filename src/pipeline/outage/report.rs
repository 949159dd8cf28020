//! Finalizes a replayed log: records the outage in the shared store, and removes the log.

use std::collections::BTreeSet;
use std::sync::Arc;

use pd_domain::access::actor::Actor;
use pd_domain::command::{CommandResult, Operation};
use pd_domain::incident::outage_page::OutagePageReport;
use pd_domain::span::Span;
use pd_domain::system::activity::{Activity, Disruption, DisruptionKind};
use pd_store::journal::{Error, FailureKind};
use uuid::Uuid;

use crate::buffer::{Buffer, RecordedPage};
use crate::ingest::{CommandIntake, Deps};

/// Maximum number of alerts per command. This keeps a command and its facts well below the size limit of a journal
/// entry.
const ALERTS_PER_COMMAND: usize = 400;

struct Outage {
    log: Uuid,
    span: Option<Span>,
    events: u64,
    local_pages: u64,
    /// The pages of a log that 0.4.0 wrote.
    pages: Vec<RecordedPage>,
}

/// Finalizes the oldest log if it is fully replayed, and returns whether it did. Every step is safe to repeat after
/// a failure or a restart.
pub(super) async fn report_oldest(
    buffer: &Buffer,
    commands: &CommandIntake,
    deps: &Deps,
) -> Result<bool, Error> {
    let oldest = buffer.with_logs(|logs| {
        let log = logs.first().filter(|log| log.is_drained)?;
        Some(Outage {
            log: log.id,
            span: log.span,
            events: log.events,
            local_pages: log.local_pages,
            pages: log.pages.values().cloned().collect(),
        })
    });
    let Some(outage) = oldest else { return Ok(false) };
    for (number, mut activity) in activities(&outage, deps).into_iter().enumerate() {
        activity.at = deps.clock.now();
        let key = format!("outage/{}/{number}", outage.log.simple());
        let result =
            commands.submit(Actor::SERVER, Some(key.into()), Operation::RecordActivity(Box::new(activity)));
        let result = result.await.map_err(|error| Error::unavailable(error, FailureKind::Unknown))?;
        if let CommandResult::Rejected(rejection) = result {
            tracing::warn!(%rejection, "cannot record the outage in timelines and reports");
        }
    }
    buffer.remove(outage.log).await?;
    Ok(true)
}

fn activities(outage: &Outage, deps: &Deps) -> Vec<Activity> {
    let mut activities = Vec::new();
    for RecordedPage { page, items } in &outage.pages {
        let page = Arc::new(page.clone());
        let alerts = Vec::from_iter(items.iter().map(|item| item.alert.clone()).collect::<BTreeSet<_>>());
        for alerts in alerts.chunks(ALERTS_PER_COMMAND) {
            let report = OutagePageReport { page: Arc::clone(&page), alerts: alerts.to_vec() };
            activities.push(Activity { outage_pages: vec![report], ..Activity::default() });
        }
    }
    if let Some(span) = outage.span {
        let recorded = outage.pages.iter().filter(|recorded| recorded.page.was_sent()).count() as u64;
        let is_merged = recorded == 0 && deps.state.borrow().has_format_8();
        let kind = DisruptionKind::Buffered {
            events: outage.events,
            outage_pages: recorded + outage.local_pages,
            is_merged,
        };
        let disruption = Disruption { span, node: deps.node.as_str().into(), kind };
        activities.push(Activity { disruptions: vec![disruption], ..Activity::default() });
    }
    activities
}
