//! Decides whether a receiver is reached directly or through the proxy, while still blocking private addresses.
//!
//! The proxy resolves host names itself, so each name is resolved and checked here before the request is passed to
//! the proxy. If this machine cannot resolve a name, TLS provides the check instead: only a server with a
//! certificate for that name receives the request.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use pd_base::clock::{SharedClock, within};
use pd_base::mutex::Mutex;
use url::{Host, Url};

use super::addresses::{AddressPolicy, ForbiddenAddress, is_public};
use super::resolver::Lookup;
use crate::proxy::{Proxy, is_within};

/// Timeout for a DNS lookup. On a network that cannot resolve external names, the resolver may never respond.
pub(super) const LOOKUP_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a name's addresses are cached.
const CACHE_TTL: Duration = Duration::from_secs(30);
const CACHED_NAMES_MAX: usize = 1024;
/// Domains that are never used on the public internet.
const PRIVATE_DOMAINS: [&str; 5] = ["localhost", "localdomain", "local", "internal", "home.arpa"];

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Route {
    /// Connect directly. A name's addresses are checked when the connection is made.
    Direct,
    Proxy,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub(super) enum NoRoute {
    #[error(transparent)]
    Forbidden(#[from] ForbiddenAddress),
    #[error(
        "cannot resolve the endpoint's hostname; unresolved names are passed to the proxy only for https \
         URLs on public domains"
    )]
    Unresolved,
}

#[derive(Debug)]
pub(super) struct Router {
    policy: Arc<AddressPolicy>,
    proxy: Proxy,
    lookup: Lookup,
    /// For each name, when it was looked up and the addresses found. A failed lookup has no addresses.
    cache: Mutex<BTreeMap<String, (Duration, Vec<IpAddr>)>>,
    clock: SharedClock,
}

impl Router {
    pub(super) fn new(policy: Arc<AddressPolicy>, proxy: Proxy, lookup: Lookup, clock: SharedClock) -> Self {
        Self { policy, proxy, lookup, cache: Mutex::default(), clock }
    }

    pub(super) async fn route(&self, url: &Url) -> Result<Route, NoRoute> {
        let has_proxy = self.proxy.applies_to(url);
        let addresses = match url.host() {
            Some(Host::Ipv4(address)) => vec![address.into()],
            Some(Host::Ipv6(address)) => vec![address.into()],
            Some(Host::Domain(name)) if has_proxy => self.addresses(name).await,
            Some(Host::Domain(_)) | None => return Ok(Route::Direct),
        };
        if addresses.is_empty() {
            let is_checked_by_tls = url.scheme() == "https" && url.domain().is_some_and(is_public_name);
            return if is_checked_by_tls { Ok(Route::Proxy) } else { Err(NoRoute::Unresolved) };
        }
        // Connect directly to an allowed private address, because it is on this machine's network, not the proxy's.
        if addresses.iter().any(|address| !is_public(*address) && self.policy.check(*address).is_ok()) {
            return Ok(Route::Direct);
        }
        // Check every address, because the proxy may choose any of them.
        addresses.iter().try_for_each(|address| self.policy.check(*address))?;
        Ok(if has_proxy { Route::Proxy } else { Route::Direct })
    }

    /// Evicts the URL's host from the cache. Call this after a failure, so that a transient DNS error does not also
    /// fail the next attempt.
    pub(super) fn forget(&self, url: &Url) {
        if let Some(name) = url.domain() {
            self.cache.lock().remove(name);
        }
    }

    async fn addresses(&self, name: &str) -> Vec<IpAddr> {
        let now = self.clock.monotonic();
        let cached = self.cache.lock().get(name).filter(|(at, _)| now < *at + CACHE_TTL).cloned();
        if let Some((_, addresses)) = cached {
            return addresses;
        }
        let found = within(&*self.clock, LOOKUP_TIMEOUT, (self.lookup)(name.to_owned())).await;
        let addresses: Vec<_> =
            found.and_then(Result::ok).into_iter().flatten().map(|address| address.ip()).collect();
        let mut cache = self.cache.lock();
        if cache.len() >= CACHED_NAMES_MAX {
            cache.clear();
        }
        cache.insert(name.to_owned(), (now, addresses.clone()));
        addresses
    }
}

/// Whether the host name could be on the public internet. A name without a dot does not count as public, because
/// the proxy would append its own search domain to it.
fn is_public_name(name: &str) -> bool {
    name.trim_end_matches('.').contains('.') && !PRIVATE_DOMAINS.iter().any(|domain| is_within(name, domain))
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test")]

    use std::net::SocketAddr;

    use pd_base::clock::VirtualClock;
    use pd_base::time::Timestamp;
    use pd_domain::user::channel::Channel;

    use super::*;
    use crate::proxy::tests::read;

    /// A fake DNS lookup. The router only makes decisions, so nothing connects to these addresses.
    const NAMES: Lookup = |name| {
        Box::pin(async move {
            let addresses: &[&str] = match name.as_str() {
                "public.example" => &["8.8.8.8"],
                "private.example" => &["192.168.0.1"],
                "mixed.example" => &["8.8.8.8", "192.168.0.1"],
                "allowed.example" => &["::1", "10.0.0.1"],
                "silent.example" => std::future::pending().await,
                _ => return Err(std::io::ErrorKind::NotFound.into()),
            };
            Ok(addresses.iter().map(|address| SocketAddr::new(address.parse().unwrap(), 0)).collect())
        })
    };

    #[tokio::test(start_paused = true)]
    async fn only_public_destinations_are_sent_to_proxy() {
        let allow = ["10.0.0.0/8", "8.8.4.4"].iter().map(|network| network.parse().unwrap()).collect();
        let policy = Arc::new(AddressPolicy::new(Channel::Webhook, allow));
        let proxy = read("", "ALL_PROXY=127.0.0.1:1 NO_PROXY=near.example,9.9.9.9,172.16.0.1").unwrap();
        let router =
            Router::new(policy, proxy, NAMES, Arc::new(VirtualClock::new(Timestamp::from_millis(0))));
        for (url, expected) in [
            ("http://8.8.8.8", "proxy"),
            ("http://8.8.4.4", "proxy"),
            ("http://9.9.9.9", "direct"),
            ("http://10.0.0.1", "direct"),
            ("http://172.16.0.1", "forbidden"),
            ("https://127.0.0.1:1", "forbidden"),
            ("http://[::ffff:192.168.0.1]", "forbidden"),
            ("http://public.example", "proxy"),
            ("https://private.example", "forbidden"),
            ("https://mixed.example", "forbidden"),
            ("http://allowed.example", "direct"),
            ("http://near.example", "direct"),
            ("https://unknown.example", "proxy"),
            ("https://silent.example", "proxy"),
            ("http://unknown.example", "unresolved"),
            ("http://silent.example", "unresolved"),
            ("https://vault", "unresolved"),
            ("https://vault.", "unresolved"),
            ("https://vault.corp.INTERNAL.", "unresolved"),
        ] {
            let actual = match router.route(&url.parse().unwrap()).await {
                Ok(Route::Direct) => "direct",
                Ok(Route::Proxy) => "proxy",
                Err(NoRoute::Forbidden(_)) => "forbidden",
                Err(NoRoute::Unresolved) => "unresolved",
            };
            assert_eq!(actual, expected, "{url}");
        }
    }
}
