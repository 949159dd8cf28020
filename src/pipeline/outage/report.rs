//! Finalizes a replayed log: records the outage and its pages in the shared store, sends the all-clear, and removes
//! the log.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures_util::stream::{self, StreamExt as _};
use pd_domain::access::actor::Actor;
use pd_domain::command::{CommandResult, Operation};
use pd_domain::decide::outage::all_clear_contact;
use pd_domain::id::UserId;
use pd_domain::incident::NotifyOutcome;
use pd_domain::incident::outage_page::{OutagePage, OutagePageReport};
use pd_domain::span::Span;
use pd_domain::system::activity::{Activity, Disruption, DisruptionKind};
use pd_store::journal::{Error, FailureKind};
use uuid::Uuid;

use super::Messenger;
use super::messages::{self, SENDS_MAX};
use crate::buffer::{Buffer, Note, RecordedPage};
use crate::ingest::CommandIntake;

/// Maximum number of alerts per command. This keeps a command and its facts well below the size limit of a journal
/// entry.
const ALERTS_PER_COMMAND: usize = 400;

struct Outage {
    log: Uuid,
    span: Option<Span>,
    events: u64,
    pages: Vec<RecordedPage>,
}

/// Finalizes the oldest log if it is fully replayed, and returns whether it did. Every step is safe to repeat after
/// a failure or a restart.
pub(super) async fn report_oldest(
    buffer: &Buffer,
    commands: &CommandIntake,
    messenger: &Messenger,
) -> Result<bool, Error> {
    let oldest = buffer.with_logs(|logs| {
        let log = logs.first().filter(|log| log.is_drained && log.pages_in_flight == 0)?;
        Some(Outage {
            log: log.id,
            span: log.span,
            events: log.events,
            pages: log.pages.values().cloned().collect(),
        })
    });
    let Some(outage) = oldest else { return Ok(false) };
    for (number, mut activity) in activities(&outage, &messenger.node).into_iter().enumerate() {
        activity.at = messenger.clock.now();
        let key = format!("outage/{}/{number}", outage.log.simple());
        let result =
            commands.submit(Actor::SERVER, Some(key.into()), Operation::RecordActivity(Box::new(activity)));
        let result = result.await.map_err(|error| Error::unavailable(error, FailureKind::Unknown))?;
        if let CommandResult::Rejected(rejection) = result {
            tracing::warn!(%rejection, "cannot record the outage in timelines and reports");
        }
    }
    send_all_clears(buffer, messenger, &outage).await;
    buffer.remove(outage.log).await?;
    Ok(true)
}

fn activities(outage: &Outage, node: &Arc<str>) -> Vec<Activity> {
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
        let outage_pages = outage.pages.iter().filter(|recorded| recorded.page.was_sent()).count() as u64;
        let kind = DisruptionKind::Buffered { events: outage.events, outage_pages };
        let disruption = Disruption { span, node: Arc::clone(node), kind };
        activities.push(Activity { disruptions: vec![disruption], ..Activity::default() });
    }
    activities
}

async fn send_all_clears(buffer: &Buffer, messenger: &Messenger, outage: &Outage) {
    let send = |page: OutagePage| async move {
        let state = buffer.last_known_state();
        let Some(contact) = all_clear_contact(&state, &page) else { return };
        if let Err(error) = buffer.write_note(outage.log, &Note::AllClear { user: page.user }).await {
            tracing::warn!(%error, "cannot record the all-clear; sending it anyway");
        }
        let message = messenger.prepare(&state, page.user, &contact, messenger.new_id(), |_| {
            messages::all_clear(&messenger.node)
        });
        if let NotifyOutcome::Failed { reason } = messenger.send(contact.channel, message).await {
            tracing::warn!(user = %page.user, %reason, "the all-clear was not delivered");
        }
    };
    stream::iter(all_clear_recipients(buffer, outage).into_values())
        .for_each_concurrent(SENDS_MAX, send)
        .await;
}

/// Returns each user who may have received an outage page, along with their latest page. A user who was also paged
/// in a later outage is left out, and gets a single all-clear after that outage.
fn all_clear_recipients(buffer: &Buffer, outage: &Outage) -> BTreeMap<UserId, OutagePage> {
    let may_have_arrived = |page: &&OutagePage| !matches!(page.outcome, NotifyOutcome::Failed { .. });
    let mut pages: Vec<_> =
        outage.pages.iter().map(|recorded| &recorded.page).filter(may_have_arrived).collect();
    pages.sort_by_key(|page| (page.was_sent(), page.sent_at));
    let mut recipients: BTreeMap<_, _> = pages.into_iter().map(|page| (page.user, page.clone())).collect();
    buffer.with_logs(|logs| {
        for log in logs {
            if log.id == outage.log {
                recipients.retain(|user, _| !log.all_clears.contains(user));
            } else {
                for page in log.pages.values().map(|recorded| &recorded.page).filter(may_have_arrived) {
                    recipients.remove(&page.user);
                }
            }
        }
    });
    recipients
}
