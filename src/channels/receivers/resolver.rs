//! A DNS resolver that returns only the addresses that may be reached.
//!
//! The client connects to exactly these addresses, which prevents DNS rebinding between the check and the
//! connection.

use std::error::Error;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use futures_util::future::BoxFuture;
use reqwest::dns::{Addrs, Name, Resolve, Resolving};

use super::addresses::{AddressPolicy, ForbiddenAddress};

/// A function that resolves a host name. The returned addresses have port 0, because the connector sets the port
/// later.
pub(super) type Lookup = fn(String) -> BoxFuture<'static, io::Result<Vec<SocketAddr>>>;

pub(super) const SYSTEM: Lookup =
    |name| Box::pin(async move { Ok(tokio::net::lookup_host((name, 0)).await?.collect()) });

/// Filters the results of a lookup through the address policy.
pub(super) struct Resolver {
    lookup: Lookup,
    address_policy: Arc<AddressPolicy>,
}

impl Resolver {
    pub(super) fn new(lookup: Lookup, address_policy: Arc<AddressPolicy>) -> Self {
        Self { lookup, address_policy }
    }
}

impl Resolve for Resolver {
    fn resolve(&self, name: Name) -> Resolving {
        let policy = self.address_policy.clone();
        let found = (self.lookup)(name.as_str().to_owned());
        Box::pin(async move {
            let reachable = filter(&policy, found.await?)?;
            Ok(Box::new(reachable.into_iter()) as Addrs)
        })
    }
}

/// Returns the addresses that the policy allows. If all are forbidden, returns the error for the first address.
fn filter(policy: &AddressPolicy, found: Vec<SocketAddr>) -> Result<Vec<SocketAddr>, ForbiddenAddress> {
    let mut first_error = None;
    let mut reachable = Vec::with_capacity(found.len());
    for address in found {
        match policy.check(address.ip()) {
            Ok(()) => reachable.push(address),
            Err(forbidden) => first_error = first_error.or(Some(forbidden)),
        }
    }
    match first_error {
        Some(forbidden) if reachable.is_empty() => Err(forbidden),
        _ => Ok(reachable),
    }
}

/// Returns the forbidden address that caused an HTTP client error, or `None` if the error has another cause.
pub(super) fn forbidden_cause(error: &(dyn Error + 'static)) -> Option<ForbiddenAddress> {
    std::iter::successors(Some(error), |error| (*error).source())
        .find_map(|error| error.downcast_ref().copied())
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test")]

    use super::*;
    use pd_domain::user::channel::Channel;

    #[test]
    fn private_addresses_are_removed_from_dns_results() {
        let addresses = |list: &[&str]| list.iter().map(|a| a.parse().unwrap()).collect::<Vec<SocketAddr>>();
        let policy = AddressPolicy::new(Channel::Webhook, Vec::new());
        let mixed = addresses(&["10.0.0.1:0", "8.8.8.8:0", "[::1]:0"]);
        assert_eq!(filter(&policy, mixed), Ok(addresses(&["8.8.8.8:0"])));
        let private = addresses(&["10.0.0.1:0", "[::1]:0"]);
        assert_eq!(filter(&policy, private).unwrap_err().address.to_string(), "10.0.0.1");
        assert_eq!(filter(&policy, Vec::new()), Ok(Vec::new()));
    }
}
