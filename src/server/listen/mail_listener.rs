//! The socket and the certificate of the SMTP server.

use std::sync::Arc;

use pd_senders::inbound::mail::Replies;
use pd_senders::inbound::{Inbound, smtp};
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::tls;
use crate::config::Config;
use crate::{Error, terminal};

pub(crate) struct MailListener {
    listener: TcpListener,
    pub(crate) certificate: Option<watch::Sender<Arc<rustls::ServerConfig>>>,
}

impl MailListener {
    /// `None` unless it is configured.
    pub(crate) async fn bind(config: &Config) -> Result<Option<Self>, Error> {
        let Some(address) = config.smtp.listen else { return Ok(None) };
        let certificate = config.smtp.tls.as_ref().map(tls::load).transpose()?.map(watch::Sender::new);
        let listener =
            super::bind(address).await.map_err(|reason| Error::ListenForMail { address, reason })?;
        Ok(Some(Self { listener, certificate }))
    }

    pub(crate) fn start(
        self,
        config: &Config,
        inbound: Arc<Inbound>,
        replies: Arc<dyn Replies>,
        shutdown: CancellationToken,
    ) {
        if let Ok(address) = self.listener.local_addr() {
            terminal::print_line(&format!("taking mail on {address}"));
        }
        let server = smtp::Server {
            inbound,
            replies,
            shutdown,
            tls: self.certificate.as_ref().map(watch::Sender::subscribe),
            name: config
                .public_url
                .as_ref()
                .and_then(|url| url.domain())
                .unwrap_or("pd.localhost")
                .to_owned(),
            mail_bytes_max: config.smtp.mail_bytes,
            connections_max: config.smtp.connections,
        };
        tokio::spawn(server.run(self.listener));
    }
}
