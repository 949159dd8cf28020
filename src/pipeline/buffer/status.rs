//! Describes the buffer for `pd status`.

use std::sync::Arc;

use pd_domain::event::ellipsis;
use pd_domain::incident::{Incident, Status};
use pd_domain::user::Urgency;
use pd_wire::buffer::{self as wire, Mode};

use super::{Buffer, LocalView, Log};

/// The limit is low because every status report includes the list.
const ALERTS_LISTED: usize = 20;
const TITLE_CHARS_MAX: usize = 160;

impl Buffer {
    pub fn status(&self) -> wire::Buffer {
        let (enabled, mode, is_replaying) = (self.is_usable(), self.mode(), self.is_replaying());
        let (alerts, more_alerts) = self.local().as_ref().map(new_alerts).unwrap_or_default();
        let peers = self.peers();
        let peer = match mode {
            Mode::Standby => peers.leader().map(|leader| leader.node),
            Mode::Relayed => peers.relay(),
            Mode::Normal | Mode::Paging | Mode::Recovering => None,
        };
        let outage_pages = self.0.observed.lock().outage_pages;
        let logs = self.0.logs.lock();
        let events = logs.iter().map(Log::waiting).sum();
        let since = logs.last().and_then(|log| log.span).filter(|_| events > 0);
        wire::Buffer {
            enabled,
            mode,
            peer,
            peer_url: Some(peers.own_url().to_owned()),
            reachable_peers: peers.reachable(),
            replaying: is_replaying && events > 0,
            events,
            since: since.map(|span| span.start.to_iso()),
            bytes: logs.iter().map(|log| log.bytes).sum(),
            bytes_max: self.0.settings.bytes_max,
            rejected: logs.iter().map(|log| log.rejected).sum(),
            outage_pages,
            alerts,
            more_alerts,
        }
    }
}

/// Returns the first open incidents of the outage, and the number of further ones.
fn new_alerts(local: &LocalView) -> (Vec<wire::BufferedAlert>, u64) {
    let state = &local.state;
    let describe = |incident: &Arc<Incident>| {
        let status = match &incident.hold {
            _ if incident.status != Status::Triggered => "acknowledged",
            _ if incident.urgency == Urgency::Low => "low urgency",
            Some(hold) if hold.until.is_some() => "held",
            Some(_) => "suppressed",
            None => "paging",
        };
        Some(wire::BufferedAlert {
            title: ellipsis(&incident.title, TITLE_CHARS_MAX).to_string(),
            service: state.services.get(&incident.service)?.name.to_string(),
            arrived_at: incident.created_at.to_iso(),
            status: status.to_owned(),
        })
    };
    let first =
        pd_domain::id::IncidentNumber::new(state.outages.local.map_or(u64::MAX, |numbers| numbers.from));
    let mut open =
        state.incidents.range(first..).map(|(_, incident)| incident).filter(|incident| incident.is_open());
    let listed = open.by_ref().take(ALERTS_LISTED).filter_map(describe).collect();
    (listed, open.count() as u64)
}
