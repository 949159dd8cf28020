//! A transport that wraps each channel's provider for drills. It intercepts canary messages, and fails all messages
//! while a drill simulates an outage of the provider.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use pd_domain::user::channel::Channel;
use pd_pipeline::notify::transport::{Message, Outcome, Transport};
use tokio::sync::watch;

struct DrillTransport {
    channel: Channel,
    provider: Arc<dyn Transport>,
    down: watch::Receiver<Option<Channel>>,
}

/// Wraps each provider in a drill transport. `down` is the channel whose provider is treated as down.
pub(crate) fn wrap(
    providers: BTreeMap<Channel, Arc<dyn Transport>>,
    down: &watch::Sender<Option<Channel>>,
) -> BTreeMap<Channel, Arc<dyn Transport>> {
    let wrap = |(channel, provider)| {
        let transport = DrillTransport { channel, provider, down: down.subscribe() };
        (channel, Arc::new(transport) as Arc<dyn Transport>)
    };
    providers.into_iter().map(wrap).collect()
}

impl Transport for DrillTransport {
    fn timeout(&self) -> Duration {
        self.provider.timeout()
    }

    fn send<'a>(&'a self, message: &'a Message) -> BoxFuture<'a, Outcome> {
        Box::pin(async move {
            if *self.down.borrow() == Some(self.channel) {
                // Nothing has left the process, so the message was definitely not delivered.
                return Outcome::Retry {
                    after: None,
                    reason: "provider outage simulated by a drill".into(),
                    todo: None,
                };
            }
            if self.channel.spec().canary == Some(message.to.address.as_str()) {
                return Outcome::sent("canary received by the drill");
            }
            self.provider.send(message).await
        })
    }
}
