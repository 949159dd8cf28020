//! Builds the server's endpoints: event ingestion for alert sources, the REST API, and SMTP.

use std::sync::Arc;

use axum::Router;
use pd_api::deps::Commands;
use pd_api::inbound::{self, Inbound};
use pd_channels::twilio::incoming::Calls;
use pd_pipeline::ingest;
use pd_pipeline::intake_journal::RawEvents;

use super::Server;
use crate::Error;
use crate::adapters::email_relays::EmailRelays;
use crate::adapters::state_reader::IncidentStateReader;
use crate::adapters::{self, message_previews};
use crate::config::Config;
use crate::listen::email_listener::EmailListener;
use crate::listen::request_limits;
use crate::listen::state_gate::StateGate;
use crate::status::metrics;
use crate::stores::StoreKind;

impl Server {
    pub(super) fn start_endpoints(
        &mut self,
        config: &Config,
        email: Option<EmailListener>,
    ) -> Result<Router, Error> {
        let intakes = match &self.stores.kind {
            StoreKind::Files(intakes) => Some(Arc::clone(intakes)),
            StoreKind::Clusters(_) => None,
        };
        let raw_events = RawEvents::new(Arc::clone(&self.stores.intakes), Arc::clone(&self.stores.archive))
            .with_buffer(self.sources.buffer.clone());
        let (streams, joins) = pd_api::stream::subscribe_queue();
        let inbound = self.inbound(config, raw_events.clone())?;
        let event_routes = ingest::router(self.events.clone()).merge(inbound.router());
        let commands: Arc<dyn Commands> = Arc::new(adapters::CommandSubmitter {
            intake: self.commands.clone(),
            key_guard: self.key_guard.clone(),
            keyring: Arc::clone(&self.data_dir.keyring),
        });
        let (process, predecessor) = self.publish_status();
        let token_uses = Arc::default();
        let recorder = Arc::new(self.start_recorder(predecessor, Arc::clone(&token_uses)));
        let oidc = crate::preflight::identity_provider(config, &self.env.clock)?;
        let deps = pd_api::deps::Deps {
            incidents: self.incidents.view(),
            notify: self.sources.notify.view(),
            state_reader: Arc::new(IncidentStateReader {
                incidents: self.incidents.clone(),
                barrier: self.barrier.clone(),
                intakes: Arc::clone(&self.stores.intakes),
                buffer: self.sources.buffer.clone(),
                clock: Arc::clone(&self.env.clock),
            }),
            archive: Arc::clone(&self.stores.archive),
            events: Arc::new(adapters::RawEventSource(raw_events)),
            commands,
            sources: inbound.clone(),
            event_routes: event_routes.clone(),
            keyring: Arc::clone(&self.data_dir.keyring),
            ids: Arc::clone(&self.env.ids),
            clock: Arc::clone(&self.env.clock),
            settings: pd_api::deps::Settings {
                public_url: config.public_url.clone(),
                html_origin: config.html_origin.clone(),
                tls: config.is_https(),
                requests_per_minute: config.limits.requests_per_minute,
                streams_max: usize::try_from(config.limits.streams).unwrap_or(usize::MAX),
                on_call_contacts: config.on_call_contacts,
                sso_teams: config
                    .oidc
                    .iter()
                    .flat_map(|oidc| &oidc.teams)
                    .map(|mapped| Arc::clone(&mapped.team))
                    .collect(),
                channels: self.sources.transports.usable(),
                senders: self.sources.transports.senders(),
                address_rules: self.sources.transports.address_rules(),
            },
            process,
            token_uses,
            recorder,
            peers: self.peers.subscribe(),
            refresh_peers: Arc::clone(&self.refresh_peers),
            drills: Arc::new(adapters::DrillService(self.start_drills())),
            email_relays: Arc::new(EmailRelays::new(
                self.sources.transports.email.clone(),
                Arc::clone(&self.env.clock),
            )),
            previews: message_previews::create(
                config,
                &self.sources.transports,
                &self.data_dir,
                &self.stores,
                &self.env,
                &self.url,
            ),
            downloads: pd_channels::receivers::Downloads {
                settings: config.deliver.webhook.clone(),
                proxy: config.deliver.proxy.clone(),
                clock: Arc::clone(&self.env.clock),
            },
            callbacks: self.sources.transports.callbacks.clone(),
            chats: self.sources.transports.chats.clone(),
            providers: self.sources.transports.providers.clone(),
            metrics: metrics::renderer(
                Arc::clone(&self.sources),
                Arc::clone(self.dispatcher.metrics()),
                Arc::clone(self.events.tally()),
                move || intakes.as_ref().map(|intakes| intakes.commits()),
            ),
        };
        if let Some(email) = email {
            email.start(config, inbound, Arc::new(deps.clone()), self.serving.clone());
        }
        tokio::spawn(pd_api::stream::Hub::new(deps.clone(), joins).run(self.serving.clone()));
        self.start_polling(&deps);
        let base_url = config.public_url.as_ref().unwrap_or(&self.url).to_string();
        let chat = pd_chat::run(deps.clone(), streams.clone(), base_url, self.polling(&deps));
        tokio::spawn(self.serving.clone().run_until_cancelled_owned(chat));
        tokio::spawn(self.serving.clone().run_until_cancelled_owned(pd_api::read_calendars(deps.clone())));
        tokio::spawn(
            self.serving.clone().run_until_cancelled_owned(pd_api::send_weekly_reports(deps.clone())),
        );
        let gate = StateGate {
            clock: Arc::clone(&self.env.clock),
            incidents: self.incidents.clone(),
            barrier: self.barrier.clone(),
            key_guard: self.key_guard.clone(),
            buffer: self.sources.buffer.clone(),
        };
        let rest = gate.wrap(pd_app::router(deps, streams, oidc));
        let ids = Arc::clone(&self.env.ids);
        let rest = request_limits::requests(rest, config.limits.requests, self.sources.load.clone(), ids);
        let rest = crate::listen::rollout_check::wrap(rest, &self.sources, &self.data_dir);
        Ok(pd_api::normalize_paths(event_routes.merge(self.peer_routes.clone()).fallback_service(rest)))
    }

    fn inbound(&self, config: &Config, events: RawEvents) -> Result<Arc<Inbound>, Error> {
        let email = config.deliver.email.as_ref();
        Ok(Inbound::new(inbound::Deps {
            intake: self.events.clone(),
            events,
            keyring: Arc::clone(&self.data_dir.keyring),
            clock: Arc::clone(&self.env.clock),
            ids: Arc::clone(&self.env.ids),
            public_url: config.public_url.as_ref().unwrap_or(&self.url).clone(),
            calls: config.deliver.twilio.as_ref().map(Calls::new).transpose().map_err(Error::Calls)?,
            sns_url: config.sns_url.clone(),
            proxy: config.deliver.proxy.clone(),
            email_domain: email.map(|settings| settings.from.email.domain().to_owned()),
            reply_to: email.and_then(|settings| settings.reply_to.clone()),
            emails_per_minute: config.smtp.emails_per_minute,
        }))
    }
}
