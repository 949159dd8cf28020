//! `/format`: enables a newer storage format. This is a `pd` extension to PagerDuty's API.

use std::time::Duration;

use pd_base::clock::within;
use pd_base::time::Timestamp;
use pd_domain::command::Operation;
use pd_domain::format;
use pd_wire::endpoints;
use pd_wire::rest::envelope::One;
use pd_wire::status::{Format, Process, ProcessReport, upgrade_blocker};

use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};
use crate::routes::Routes;

/// How long to wait for the store to list the servers.
const PEER_REFRESH_TIMEOUT: Duration = Duration::from_secs(5);

pub(crate) fn routes() -> Routes {
    Routes::default().add(endpoints::SET_FORMAT, enable)
}

/// Enables the requested storage format for journal entries and snapshots, provided that every process can read
/// that format. This cannot be undone.
async fn enable(mut cx: RequestContext, One(requested): One<Format>) -> ApiResult<One<Format>> {
    let deps = cx.deps();
    let process = deps.process.borrow().clone();
    let mut peers = deps.peers.clone();
    if process.shares_store() {
        // Refresh the list of peers. The cached list is several seconds old, and could miss an outdated server that
        // has just started.
        peers.mark_unchanged();
        deps.refresh_peers.notify_one();
        if !matches!(within(&*deps.clock, PEER_REFRESH_TIMEOUT, peers.changed()).await, Some(Ok(()))) {
            return Err(Error::conflict(
                "cannot check the versions of the other servers: run `pd status` to check the database",
            ));
        }
    }
    let peers = peers.borrow().clone();
    format_blocker(requested.version, &process, &peers, deps.clock.now()).map_or(Ok(()), Err)?;
    cx.submit(Operation::EnableFormat { format: requested.version }, None).await?;
    Ok(One(Format { version: format::of(cx.state.format) }))
}

/// Returns an error if a process cannot read the format, or if there may be processes that have not been discovered
/// yet.
fn format_blocker(
    requested: u16,
    process: &Process,
    peers: &[ProcessReport],
    now: Timestamp,
) -> Option<Error> {
    if process.shares_store() && !peers.iter().any(|peer| peer.process.process == process.process) {
        let reason = "this server has not discovered the other servers yet: try again in 30 seconds";
        return Some(Error::conflict(reason));
    }
    upgrade_blocker(requested, peers, now).map(Error::conflict)
}

#[cfg(test)]
mod tests {
    use pd_wire::status::Stage;

    use super::*;

    #[test]
    fn format_upgrade_is_blocked_until_every_live_process_supports_it() {
        let now = Timestamp::parse("2027-01-01T12:00:00Z").expect("a time");
        let stage = |works_on| Stage { works_on, ..Stage::default() };
        let process = |node: &str, newest_format, works_on| Process {
            node: node.to_owned(),
            process: node.to_owned(),
            version: "0.1.0".to_owned(),
            newest_format,
            stages: vec![stage(works_on)],
            ..Process::default()
        };
        let peer = |node, newest_format, reported_at: &str| ProcessReport {
            process: process(node, newest_format, Some(Vec::new())),
            told_at: reported_at.to_owned(),
        };
        let recently = "2027-01-01T11:59:50Z";
        let long_ago = "2027-01-01T11:00:00Z";
        let me = process("a", 2, Some(Vec::new()));
        let alone = process("a", 2, None);
        let blocker = |process: &Process, peers: &[ProcessReport]| {
            format_blocker(2, process, peers, now).map(|error| format!("{error:?}"))
        };
        assert_eq!(blocker(&alone, &[]), None);
        assert!(blocker(&me, &[]).expect("not known yet").contains("try again"));
        assert_eq!(blocker(&me, &[peer("a", 2, recently), peer("b", 2, recently)]), None);
        let old = blocker(&me, &[peer("a", 2, recently), peer("b", 0, recently)]).expect("an old one");
        assert!(old.contains("format 2: b (0.1.0)."), "{old}");
        assert_eq!(blocker(&me, &[peer("a", 2, recently), peer("b", 0, long_ago)]), None);
    }
}
