//! Starts the tasks that poll providers for replies and cancel ringing notifications that are no longer needed.

use std::sync::Arc;

use pd_api::deps::Deps;
use pd_api::replies::{Peers, Polling, follow_ringing};
use pd_wire::buffer::Mode;

use super::Server;
use crate::status::peers;
use crate::stores::StoreKind;

impl Server {
    pub(super) fn polling(&self, deps: &Deps) -> Polling {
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
        Polling {
            intake: deps.answers(),
            confirmations: Arc::new(deps.clone()),
            peers,
            ids: Arc::clone(&deps.ids),
        }
    }

    pub(super) fn start_polling(&self, deps: &Deps) {
        for provider in &self.sources.transports.polled {
            let provider = Arc::clone(provider);
            let polling = self.polling(deps);
            let deps = deps.clone();
            tokio::spawn(self.serving.clone().run_until_cancelled_owned(async move {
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
