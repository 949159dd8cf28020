//! Starts the event forwarding task.

use std::sync::Arc;

use pd_channels::forward_client::Forwarder;
use pd_channels::forwarding::Forwarding;
use pd_pipeline::intake_journal::RawEvents;

use super::Server;
use crate::config::Config;

impl Server {
    pub(super) fn start_forwarding(&self, config: &Config) {
        let mut state = self.incidents.state.clone();
        let commands = self.commands.clone();
        let settings = config.deliver.webhook.clone();
        let clock = Arc::clone(&self.env.clock);
        let ids = Arc::clone(&self.env.ids);
        let keyring = Arc::clone(&self.data_dir.keyring);
        let node = self.data_dir.node.as_str().into();
        let proxy = config.deliver.proxy.clone();
        let events = RawEvents::new(Arc::clone(&self.stores.intakes), Arc::clone(&self.stores.archive));
        tokio::spawn(self.serving.clone().run_until_cancelled_owned(async move {
            // Most installations do not forward events, so create the client and the timer only once a forward is
            // configured.
            if state.wait_for(|state| !state.forwards.is_empty()).await.is_err() {
                return;
            }
            let installation: String =
                keyring.fingerprint("forward").chars().filter(char::is_ascii_alphanumeric).take(12).collect();
            match Forwarder::new(settings, &installation, &proxy, Arc::clone(&clock)) {
                Ok(forwarder) => {
                    let client = Box::new(forwarder);
                    Forwarding { state, commands, events, client, keyring, node, clock, ids }.run().await
                }
                Err(error) => tracing::error!(%error, "cannot start event forwarding"),
            }
        }));
    }
}
