//! `GET /reports/promise`: how well the server has kept its promise. An addition of `pd`.

use std::sync::Arc;
use std::time::Duration;

use futures_util::TryStreamExt as _;
use pd_domain::access::Access::Observe;
use pd_domain::activity::{AwayCause, Lapse, LapseKind};
use pd_domain::analysis::report::promise::{FirstPage, MissCause, MissedPage, first_page, intake};
use pd_domain::id::IncidentNumber;
use pd_domain::incident::UnreachedReason;
use pd_wire::rest::report::{Miss, Promise};

use crate::incidents::history;
use crate::rest::context::RequestContext;
use crate::rest::error::Reply;
use crate::rest::reply;
use crate::routes::Routes;
use crate::view::View;

/// Missed pages that are listed; all are counted.
const LISTED_MAX: usize = 5_000;

pub(crate) fn routes() -> Routes {
    Routes::default().get("/reports/promise", Observe, report).computes()
}

async fn report(cx: RequestContext) -> Reply {
    cx.deps().recorder.catch_up().await;
    let (range, now, view) = (history::range(&cx)?, cx.deps().clock.now(), cx.view()?);
    let latest = Arc::clone(&cx.deps().incidents.borrow());
    let served = intake(&latest.ledger, range);
    let mut misses: Vec<Miss> = served.lapses.iter().map(|it| lapse(it)).collect();
    let (mut in_time, mut missed) = (0, 0);
    let mut incidents = history::incidents(&cx, range).await?;
    while let Some(found) = incidents.try_next().await? {
        match first_page(&cx.state, found.incident(), now) {
            FirstPage::NotOwed | FirstPage::Open => {}
            FirstPage::InTime => in_time += 1,
            FirstPage::Missed(page) => {
                missed += 1;
                misses.extend(
                    (missed <= LISTED_MAX).then(|| missed_page(&view, found.incident().number, &page)),
                );
            }
        }
    }
    misses.sort_by(|one, other| one.at.cmp(&other.at));
    let mut notes = Vec::new();
    match latest.ledger.covered {
        None => notes.push("events and time away are recorded only after `pd store upgrade`".to_owned()),
        Some(covered) if covered.start > range.start => {
            notes.push(format!("events and time away are known since {}", covered.start.to_iso()));
        }
        Some(_) => {}
    }
    notes.extend((missed > LISTED_MAX).then(|| format!("only the first {LISTED_MAX} late pages are listed")));
    let pages = in_time + missed as u64;
    reply::one(Promise {
        since: range.start.to_iso(),
        until: range.end.to_iso(),
        events_accepted: served.accepted,
        events_refused: served.refused,
        accepted_share: share(served.accepted, served.accepted + served.refused),
        urgent_first_pages: pages,
        pages_in_time: in_time,
        in_time_share: share(in_time, pages),
        away_seconds: served.away.as_secs_f64(),
        misses,
        notes,
    })
}

fn share(part: u64, all: u64) -> Option<f64> {
    (all > 0).then(|| part as f64 / all as f64)
}

fn lapse(lapse: &Lapse) -> Miss {
    let (kind, summary, cause) = match &lapse.kind {
        LapseKind::Away(cause) => {
            let cause = match cause {
                AwayCause::Stopped => "it was stopped",
                AwayCause::Crashed => "it was killed, it crashed, or its machine failed",
                AwayCause::Unknown => "no process ran, and none has left a reason",
            };
            ("away", "the server was away".to_owned(), cause.to_owned())
        }
        LapseKind::Refused { count, reason, cause: _ } => {
            let requests = if *count == 1 { "request" } else { "requests" };
            ("events_refused", format!("{} refused {count} {requests}", lapse.node), reason.to_string())
        }
    };
    let seconds = Some(lapse.span.end.since(lapse.span.start).as_secs_f64());
    Miss {
        at: lapse.span.start.to_iso_millis(),
        kind: kind.to_owned(),
        seconds,
        incident_number: None,
        summary,
        cause,
    }
}

fn missed_page(view: &View<'_>, number: IncidentNumber, page: &MissedPage) -> Miss {
    let cause = match &page.cause {
        MissCause::DecidedLate(waited) => {
            format!("its event waited {:.1} s: the server was away or behind", waited.as_secs_f64())
        }
        MissCause::Failed { channel, reason } => format!("{} failed: {reason}", channel.log_name()),
        MissCause::Unconfirmed { channel, reason } => {
            format!("{} is unconfirmed: {reason}", channel.log_name())
        }
        MissCause::NobodyReached(UnreachedReason::NobodyOnCall) => "nobody was on call".to_owned(),
        MissCause::NobodyReached(UnreachedReason::NoContactMethod) => {
            "nobody on call had a contact method".to_owned()
        }
        MissCause::NobodyReached(UnreachedReason::EveryMessageFailed) => {
            "no provider took a message".to_owned()
        }
        MissCause::RuleWaits { user, delay } => {
            format!("the first notification rule of {} waits {} s", view.name(*user), delay.as_secs())
        }
        MissCause::Waited => "the message waited for its provider, or was bundled with others".to_owned(),
    };
    Miss {
        at: page.owed_at.to_iso_millis(),
        kind: "page_late".to_owned(),
        seconds: page.took.as_ref().map(Duration::as_secs_f64),
        incident_number: Some(number.get()),
        summary: format!(
            "#{number} {}",
            if page.took.is_some() { "was paged late" } else { "has no confirmed page" }
        ),
        cause,
    }
}
