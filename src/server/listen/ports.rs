//! Everything that the server listens on, with the certificate of each.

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
    /// For clients on this machine.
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
        let of_acme = renewal.as_ref().map(|renewal| &renewal.current);
        let of_https = certificates.http.as_ref().or(of_acme);
        let mut http = Vec::new();
        let plain_or_not = (config.listen, of_https.filter(|_| config.is_https()));
        for (address, tls) in std::iter::once(plain_or_not).chain(config.tls_listen.map(|it| (it, of_https)))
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
            http.first().and_then(|it| it.listener.local_addr().ok()).unwrap_or(config.listen);
        let email =
            EmailListener::bind(config, certificates.email.as_ref().or(of_acme).cloned(), sockets, clock)
                .await?;
        Ok(Self { http, url: super::base_url(config, address), email, certificates, renewal })
    }
}
