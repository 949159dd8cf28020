//! Starts the tasks that poll providers for replies and cancel ringing notifications that are no longer needed.

use std::sync::Arc;

use pd_api::deps::Deps;
use pd_api::replies::{Peers, Polling, follow_ringing};
use pd_wire::buffer::Mode;

use super::Server;
use crate::status::peers;
use crate::stores::StoreKind;

impl Server {
    pub(super) fn start_polling(&self, deps: &Deps) {
        let reports = self.peers.subscribe();
        let clock = Arc::clone(&self.env.clock);
        let buffer = self.sources.buffer.clone();
        let peers = matches!(self.stores.kind, StoreKind::Clusters(_)).then(|| Peers {
            process: self.env.process,
            is_running: Arc::new(move |process| {
                // Status reports need the database. Without it, polling is assigned to the server that pages.
                buffer.as_ref().is_some_and(|buffer| buffer.mode() != Mode::Normal)
                    || peers::may_be_running(&reports.borrow(), process, clock.now())
            }),
        });
        for provider in &self.sources.transports.polled {
            let provider = Arc::clone(provider);
            let deps = Arc::new(deps.clone());
            let peers = peers.clone();
            tokio::spawn(self.serving.clone().run_until_cancelled_owned(async move {
                let intake = deps.answers();
                let ids = Arc::clone(&deps.ids);
                let polling = Polling { intake, confirmations: deps.clone(), peers, ids };
                let ringing = async {
                    if let Some(rings) = provider.rings() {
                        follow_ringing(&deps, rings).await;
                    }
                };
                tokio::join!(polling.run(&*provider), ringing);
            }));
        }
    }
}
