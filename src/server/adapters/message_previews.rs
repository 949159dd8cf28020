//! Renders previews of notifications, so that users can see what they would receive.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use pd_api::deps as api;
use pd_channels::Transports;
use pd_channels::preview::Preview;
use pd_domain::id::UserId;
use pd_domain::incident::Incident;
use pd_domain::state::State;
use pd_domain::user::channel::Channel;
use pd_pipeline::intake_journal::RawEvents;
use pd_pipeline::notify::compose::Links;
use pd_pipeline::notify::events::EventLoader;
use pd_pipeline::notify::preview::Previewer;
use pd_pipeline::stage::ProcessEnv;
use pd_wire::rest::message_preview::MessagePreview;
use url::Url;

use crate::config::Config;
use crate::startup::data_dir::DataDir;
use crate::stores::Stores;

struct MessagePreviews {
    previewer: Previewer,
    transports: Arc<Transports>,
}

pub(crate) fn create(
    config: &Config,
    transports: &Arc<Transports>,
    data_dir: &DataDir,
    stores: &Stores,
    world: &ProcessEnv,
    url: &Url,
) -> Arc<dyn api::MessagePreviews> {
    let events = RawEvents::new(Arc::clone(&stores.intakes), Arc::clone(&stores.archive));
    let previewer = Previewer {
        keyring: Arc::clone(&data_dir.keyring),
        links: Links::new(config.public_url.as_ref().unwrap_or(url).as_str()),
        events: EventLoader::new(Arc::new(events)),
        clock: Arc::clone(&world.clock),
    };
    Arc::new(MessagePreviews { previewer, transports: Arc::clone(transports) })
}

impl api::MessagePreviews for MessagePreviews {
    fn preview<'a>(
        &'a self,
        state: &'a State,
        user: UserId,
        incident: &'a Arc<Incident>,
        channel: Channel,
    ) -> BoxFuture<'a, Option<MessagePreview>> {
        Box::pin(async move {
            let message = self.previewer.message(state, user, incident, channel).await?;
            let Preview { subject, text, body } = self.transports.preview(channel, &message);
            Some(MessagePreview { channel: channel.name().to_owned(), subject, text, body })
        })
    }
}
