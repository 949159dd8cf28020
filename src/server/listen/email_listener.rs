//! The SMTP server's sockets and certificate.

use std::sync::Arc;

use pd_api::inbound::email::Replies;
use pd_api::inbound::{Inbound, smtp};
use pd_base::clock::Clock;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

use super::tls;
use crate::config::Config;
use crate::systemd::sockets::Sockets;
use crate::{Error, logging};

pub(crate) struct EmailListener {
    listeners: Vec<TcpListener>,
    certificate: Option<tls::Current>,
}

impl EmailListener {
    /// Binds the SMTP address, or returns `None` if none is configured.
    pub(crate) async fn bind(
        config: &Config,
        certificate: Option<tls::Current>,
        sockets: &mut Sockets,
        clock: &dyn Clock,
    ) -> Result<Option<Self>, Error> {
        let Some(address) = config.smtp.listen else { return Ok(None) };
        let listeners = sockets
            .listen(address, clock)
            .await
            .map_err(|reason| Error::ListenForEmail { address, reason })?;
        Ok(Some(Self { listeners, certificate }))
    }

    pub(crate) fn start(
        self,
        config: &Config,
        inbound: Arc<Inbound>,
        replies: Arc<dyn Replies>,
        shutdown: CancellationToken,
    ) {
        let server = || smtp::Server {
            inbound: Arc::clone(&inbound),
            replies: Arc::clone(&replies),
            shutdown: shutdown.clone(),
            tls: self.certificate.as_ref().map(tls::Current::subscribe),
            name: config
                .public_url
                .as_ref()
                .and_then(|url| url.domain())
                .unwrap_or("pd.localhost")
                .to_owned(),
            email_bytes_max: config.smtp.email_bytes,
            connections_max: config.smtp.connections,
        };
        for listener in self.listeners {
            if let Ok(address) = listener.local_addr() {
                logging::print_line(&format!("accepting email on {address}"));
            }
            tokio::spawn(server().run(listener));
        }
    }
}
