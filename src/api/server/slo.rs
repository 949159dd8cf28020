//! `GET /reports/promise`: how well the server has met its SLO. This is a `pd` extension to PagerDuty's API.

use std::sync::Arc;
use std::time::Duration;

use futures_util::TryStreamExt as _;
use pd_base::text::count_of;
use pd_domain::analysis::report::slo::{FirstPage, MissCause, MissedPage, first_page, intake_stats};
use pd_domain::id::IncidentNumber;
use pd_domain::incident::UnreachedReason;
use pd_domain::system::activity::{Disruption, DisruptionKind, DowntimeCause, hour_of};
use pd_wire::endpoints;
use pd_wire::rest::envelope::One;
use pd_wire::rest::report::{Miss, Promise};

use crate::incidents::history;
use crate::rest::context::RequestContext;
use crate::rest::error::ApiResult;
use crate::rest::listing::TeamFilter;
use crate::routes::Routes;
use crate::view::View;
use crate::view::timeline_text::channel_name;

/// Maximum number of missed pages to list. The reported total counts all missed pages, including those that are not
/// listed.
const LISTED_MAX: usize = 5_000;

pub(crate) fn routes() -> Routes {
    Routes::default().add(endpoints::REPORT_SLO, report)
}

async fn report(cx: RequestContext) -> ApiResult<One<Promise>> {
    cx.deps().recorder.catch_up().await;
    let range = history::range(&cx)?;
    let now = cx.deps().clock.now();
    let view = cx.view()?;
    let latest = Arc::clone(&cx.deps().incidents.borrow());
    let served = intake_stats(&latest.ledger, range);
    let mut misses: Vec<Miss> = merge_outages(&served.disruptions).iter().map(disruption_miss).collect();
    let mut in_time = 0;
    let mut missed = 0;
    let mut incidents = history::team_incidents(&cx, range).await?;
    while let Some(found) = incidents.try_next().await? {
        match first_page(&latest, found.incident(), now) {
            FirstPage::NotRequired | FirstPage::Pending => {}
            FirstPage::InTime => in_time += 1,
            FirstPage::Missed(page) => {
                missed += 1;
                misses.extend(
                    (missed <= LISTED_MAX).then(|| missed_page(&view, found.incident().number, &page)),
                );
            }
        }
    }
    misses.sort_by(|a, b| a.at.cmp(&b.at));
    let mut notes = Vec::new();
    if TeamFilter::parse(&cx.query, &cx.state)?.is_set() || !history::services(&cx)?.is_empty() {
        notes.push(
            "only first pages are filtered; the other figures are for the whole installation".to_owned(),
        );
    }
    match latest.ledger.covered {
        None => notes.push("event counts and downtime are only recorded after `pd store upgrade`".to_owned()),
        Some(covered) if covered.start > range.start => {
            notes.push(format!(
                "event counts and downtime have been recorded since {}",
                view.time(covered.start)
            ));
        }
        Some(_) => {}
    }
    let counted_from = hour_of(range.start);
    if counted_from < range.start && latest.ledger.accepted.contains_key(&counted_from) {
        notes.push(format!(
            "events are counted by the hour, so the counts start at {}",
            view.time(counted_from)
        ));
    }
    notes.extend((missed > LISTED_MAX).then(|| format!("only the first {LISTED_MAX} late pages are listed")));
    if !served.is_complete() {
        notes.push("events sent during an outage may be missing from the counts".to_owned());
    }
    let pages = in_time + missed as u64;
    Ok(One(Promise {
        since: range.start.to_iso(),
        until: range.end.to_iso(),
        events_accepted: served.accepted,
        events_refused: served.rejected,
        counts_incomplete: !served.is_complete(),
        accepted_share: share(served.accepted, served.accepted + served.rejected),
        urgent_first_pages: pages,
        pages_in_time: in_time,
        in_time_share: share(in_time, pages),
        outage_pages: served.disruptions.iter().map(|disruption| outage_pages(disruption)).sum(),
        away_seconds: served.downtime.as_secs_f64(),
        misses,
        notes,
    }))
}

fn outage_pages(disruption: &Disruption) -> u64 {
    if let DisruptionKind::Buffered { outage_pages, .. } = disruption.kind { outage_pages } else { 0 }
}

fn share(part: u64, total: u64) -> Option<f64> {
    (total > 0).then(|| part as f64 / total as f64)
}

/// Merges overlapping records of the same outage, since every server records it separately.
fn merge_outages(disruptions: &[&Disruption]) -> Vec<Disruption> {
    let mut merged: Vec<Disruption> = Vec::new();
    for &disruption in disruptions {
        let is_same = |existing: &&mut Disruption| {
            let overlaps =
                existing.span.start <= disruption.span.end && disruption.span.start <= existing.span.end;
            // Servers may give different reasons for the same store outage.
            let is_same_kind = match (&existing.kind, &disruption.kind) {
                (DisruptionKind::Unavailable { .. }, DisruptionKind::Unavailable { .. }) => true,
                (one, other) => one == other,
            };
            overlaps && disruption.kind.is_outage() && is_same_kind
        };
        match merged.iter_mut().rev().find(is_same) {
            Some(existing) => {
                existing.span.start = existing.span.start.min(disruption.span.start);
                existing.span.end = existing.span.end.max(disruption.span.end);
            }
            None => merged.push(disruption.clone()),
        }
    }
    merged
}

fn disruption_miss(disruption: &Disruption) -> Miss {
    let (kind, summary, cause) = match &disruption.kind {
        DisruptionKind::Down(cause) => {
            let cause = match cause {
                DowntimeCause::Stopped => "the server was stopped",
                DowntimeCause::Crashed => "the server was killed or crashed, or its host failed",
                DowntimeCause::Unknown => "no server was running; cause unknown",
            };
            ("away", "the server was down".to_owned(), cause.to_owned())
        }
        DisruptionKind::Rejected { count, reason, cause: _ } => {
            let requests = count_of(count, "request");
            ("events_refused", format!("{} rejected {requests}", disruption.node), reason.to_string())
        }
        DisruptionKind::Unavailable { reason } => {
            ("unavailable", "no server could store events".to_owned(), reason.to_string())
        }
        DisruptionKind::Buffered { events, outage_pages, .. } => {
            let summary = format!(
                "{} buffered {} and sent {}",
                disruption.node,
                count_of(events, "event"),
                count_of(outage_pages, "outage page")
            );
            ("buffered", summary, delay_cause(&disruption.kind).to_owned())
        }
        DisruptionKind::DataLoss => {
            let cause = "the database was restored from a backup, or recovered after it lost data";
            ("data_loss", "accepted events may have been lost".to_owned(), cause.to_owned())
        }
        DisruptionKind::Stalled | DisruptionKind::Failover => {
            ("delay", "paging was delayed".to_owned(), delay_cause(&disruption.kind).to_owned())
        }
    };
    let seconds = Some(disruption.span.end.since(disruption.span.start).as_secs_f64());
    Miss {
        at: disruption.span.start.to_iso_millis(),
        kind: kind.to_owned(),
        seconds,
        incident_number: None,
        summary,
        cause,
    }
}

fn delay_cause(kind: &DisruptionKind) -> &'static str {
    match kind {
        DisruptionKind::Down(_) => "the server was down",
        DisruptionKind::Rejected { .. } => "the server was overloaded",
        DisruptionKind::Unavailable { .. } | DisruptionKind::Buffered { .. } => {
            "the database was unavailable"
        }
        DisruptionKind::Stalled => "the server was stalled",
        DisruptionKind::Failover => "a server failed or restarted, and another had to take over",
        DisruptionKind::DataLoss => "the database was restored or recovered",
    }
}

fn missed_page(view: &View<'_>, number: IncidentNumber, page: &MissedPage) -> Miss {
    let cause = match &page.cause {
        MissCause::DecidedLate(waited) => {
            format!(
                "the event was queued for {:.1} s: the server was down or had a backlog",
                waited.as_secs_f64()
            )
        }
        MissCause::Failed { channel, reason } => format!("{} failed: {reason}", channel_name(*channel)),
        MissCause::Unconfirmed { channel, reason } => {
            format!("{} delivery is unconfirmed: {reason}", channel_name(*channel))
        }
        MissCause::NobodyReached(UnreachedReason::NobodyOnCall) => "nobody was on call".to_owned(),
        MissCause::NobodyReached(UnreachedReason::NoContactMethod) => {
            "nobody on call had a contact method".to_owned()
        }
        MissCause::NobodyReached(UnreachedReason::EveryMessageFailed) => {
            "no provider accepted a notification".to_owned()
        }
        MissCause::RuleDelay { user, delay } => {
            format!("{}'s first notification rule has a {} s delay", view.name(*user), delay.as_secs())
        }
        MissCause::Disruption(kind) => delay_cause(kind).to_owned(),
        MissCause::OutagePage => {
            "the database was unavailable, so the first notification was an outage page".to_owned()
        }
        MissCause::Waited => "the notification was delayed by its provider or by bundling".to_owned(),
    };
    Miss {
        at: page.owed_at.to_iso_millis(),
        kind: "page_late".to_owned(),
        seconds: page.took.as_ref().map(Duration::as_secs_f64),
        incident_number: Some(number.get()),
        summary: format!(
            "#{number} {}",
            if page.took.is_some() { "was paged late" } else { "had no confirmed page delivery" }
        ),
        cause,
    }
}
