//! Binds all the ports that the server listens on, and sets up their TLS certificates.

use std::net::SocketAddr;
use std::path::Path;

use pd_base::clock::Clock;
use pd_listener::Socket;
use pd_pipeline::self_monitor::resource_health::ResourceHealth;
use tokio::sync::watch;
use url::Url;

use super::acme::Renewal;
use super::email_listener::EmailListener;
use super::tls::{self, FileCertificates};
use crate::Error;
use crate::config::Config;
use crate::systemd::sockets::Sockets;

pub(crate) struct Ports {
    pub(crate) http: Vec<Socket>,
    /// The server's URL for clients on this machine.
    pub(crate) url: Url,
    pub(crate) email: Option<EmailListener>,
    pub(crate) certificates: FileCertificates,
    pub(crate) renewal: Option<Renewal>,
}

impl Ports {
    pub(crate) async fn bind(
        config: &Config,
        data: &Path,
        sockets: &mut Sockets,
        resource_health: &watch::Sender<ResourceHealth>,
        clock: &dyn Clock,
    ) -> Result<Self, Error> {
        let certificates = FileCertificates::load(config, resource_health.clone())?;
        let renewal = config.acme.as_ref().map(|acme| Renewal::open(acme, data));
        let acme_cert = renewal.as_ref().map(|renewal| &renewal.current);
        let https_cert = certificates.http.as_ref().or(acme_cert);
        let mut http = Vec::new();
        let primary = (config.listen, https_cert.filter(|_| config.is_https()));
        for (address, tls) in
            std::iter::once(primary).chain(config.tls_listen.map(|tls_address| (tls_address, https_cert)))
        {
            let listeners =
                sockets.listen(address, clock).await.map_err(|reason| Error::Listen { address, reason })?;
            http.extend(
                listeners
                    .into_iter()
                    .map(|listener| Socket { listener, tls: tls.map(tls::Current::subscribe) }),
            );
        }
        let address: SocketAddr =
            http.first().and_then(|socket| socket.listener.local_addr().ok()).unwrap_or(config.listen);
        let email =
            EmailListener::bind(config, certificates.email.as_ref().or(acme_cert).cloned(), sockets, clock)
                .await?;
        Ok(Self { http, url: super::base_url(config, address), email, certificates, renewal })
    }
}
