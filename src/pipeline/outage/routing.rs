//! Keeps track of the peers, and chooses whether to reach the store directly or through one of them.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::try_join_all;
use pd_base::clock::within;
use pd_base::mutants::{self, Mutant};
use pd_store::journal::JournalName;
use pd_wire::buffer::Mode;

use super::{Deps, Outage, TICK};

/// How often the peers are called while the store works, so that a wrong address is noticed before it matters.
const HEALTHY_SURVEY_INTERVAL: Duration = Duration::from_secs(5);
/// How long a relay is kept before the direct connection is tried. This limits flapping.
const RELAY_MIN: Duration = Duration::from_secs(5);
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);

pub(super) async fn run(outage: &Outage) {
    let Deps { buffer, env, .. } = &outage.deps;
    let peers = buffer.peers();
    // The addresses come from the store, so a server that starts without it needs a copy.
    let mut saved = buffer.blobs("peers");
    let stored = saved.load().await.unwrap_or_default().pop();
    let mut urls: BTreeMap<String, String> =
        stored.and_then(|blob| serde_json::from_slice(&blob.bytes).ok()).unwrap_or_default();
    for (node, url) in urls.iter().filter(|(node, _)| !peers.urls().contains_key(*node)) {
        peers.add(node, url);
    }
    let (mut survey_at, mut probe_at) = (Duration::ZERO, Duration::ZERO);
    loop {
        let now = outage.monotonic();
        if urls != peers.urls() {
            urls = peers.urls();
            survey_at = now;
            let bytes = serde_json::to_vec(&urls).expect("names and addresses are strings");
            if let Err(error) = saved.replace(&bytes, env.clock.now()).await {
                tracing::warn!(%error, "cannot save the addresses of the other servers");
            }
        }
        if now >= survey_at || buffer.mode() != Mode::Normal {
            peers.survey().await;
            survey_at = now + HEALTHY_SURVEY_INTERVAL;
            *outage.surveyed_at.lock() = now;
            choose_route(&outage.deps, &mut probe_at).await;
        }
        env.clock.sleep(TICK + env.ids.jitter(TICK)).await;
    }
}

async fn choose_route(deps: &Deps, probe_at: &mut Duration) {
    let peers = deps.buffer.peers();
    let now = deps.env.clock.monotonic();
    let mut healthy = peers.present();
    healthy.retain(|peer| peer.has_database && !mutants::is(Mutant::RelayUnused));
    if let Some(relay) = peers.relay() {
        let mut is_needed = healthy.iter().any(|peer| peer.node == relay);
        if is_needed && now >= *probe_at {
            *probe_at = now + PROBE_TIMEOUT;
            is_needed = !can_read_directly(deps).await;
        }
        if !is_needed {
            tracing::info!(peer = relay, "no longer reaching the database through another server");
            peers.set_relay(None);
        }
    } else if let Some(peer) = healthy.first().filter(|_| deps.buffer.mode().is_cut_off()) {
        tracing::warn!(peer = peer.node, "reaching the database through another server");
        *probe_at = now + RELAY_MIN;
        peers.set_relay(Some(peer.node.clone()));
    }
}

async fn can_read_directly(deps: &Deps) -> bool {
    let journals = [JournalName::intake_index(), JournalName::incidents(), JournalName::notify()];
    let reads = journals.map(|journal| async move { deps.direct.store(&journal).extent(&journal).await });
    matches!(within(&*deps.env.clock, PROBE_TIMEOUT, try_join_all(reads)).await, Some(Ok(_)))
}
