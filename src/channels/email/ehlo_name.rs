//! The name that is sent with `EHLO`. Many relays reject a bare host name, so a fully qualified name or an address
//! literal is used instead (RFC 5321, 4.1.4).

use std::net::IpAddr;
use std::time::Duration;

use dns_lookup::{AddrInfoHints, getaddrinfo};
use pd_base::clock::{Clock, within};
use pd_base::config::address_literal;
use tokio::sync::OnceCell;

/// Timeout for looking up this machine's name.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(2);

/// The `getaddrinfo` flag that requests the canonical host name. It has the same value on all systems that `pd`
/// supports.
const AI_CANONNAME: i32 = 2;

#[derive(Debug)]
pub(super) struct EhloName {
    configured: Option<String>,
    /// This machine's fully qualified name, if it has one. Looked up on first use.
    machine_fqdn: OnceCell<Option<String>>,
}

impl EhloName {
    pub(super) fn new(configured: Option<String>) -> Self {
        Self { configured, machine_fqdn: OnceCell::new() }
    }

    /// Returns the configured name, falling back to this machine's fully qualified name and then to the IP address
    /// `local`. The relay sees that same IP address unless there is NAT in between.
    pub(super) async fn name(&self, local: IpAddr, clock: &dyn Clock) -> String {
        if let Some(name) = &self.configured {
            return name.clone();
        }
        let lookup = async {
            within(clock, LOOKUP_TIMEOUT, tokio::task::spawn_blocking(machine_name)).await?.ok().flatten()
        };
        self.machine_fqdn.get_or_init(|| lookup).await.clone().unwrap_or_else(|| address_literal(local))
    }
}

/// Returns this machine's fully qualified name: the host name if it is already qualified, otherwise its canonical
/// name from the hosts file or DNS.
fn machine_name() -> Option<String> {
    let system = rustix::system::uname();
    let name = system.nodename().to_str().ok()?;
    if is_fully_qualified(name) {
        return Some(name.to_owned());
    }
    let hints = AddrInfoHints { flags: AI_CANONNAME, address: 0, socktype: 0, protocol: 0 };
    let found = getaddrinfo(Some(name), None, Some(hints)).ok()?;
    found.filter_map(|info| info.ok()?.canonname).find(|name| is_fully_qualified(name))
}

/// Whether this is a fully qualified host name that relays accept.
fn is_fully_qualified(name: &str) -> bool {
    let labels: Vec<_> = name.split('.').collect();
    let is_label = |label: &&str| {
        (1..=63).contains(&label.len())
            && label.bytes().all(|c| c.is_ascii_alphanumeric() || c == b'-')
            && !label.starts_with('-')
            && !label.ends_with('-')
    };
    let last = labels.last().copied().unwrap_or_default();
    labels.len() > 1
        && labels.iter().all(is_label)
        && !last.bytes().all(|c| c.is_ascii_digit())
        && !matches!(last, "localdomain" | "localhost" | "local")
}

#[cfg(test)]
mod tests {
    use pd_base::clock::SystemClock;

    use super::*;

    #[test]
    fn bare_and_local_names_are_not_fully_qualified() {
        for (name, full) in [
            ("pd-1.example.com", true),
            ("vm.c.project.internal", true),
            ("pd-1", false),
            ("localhost", false),
            ("localhost.localdomain", false),
            ("pd-1.local", false),
            ("pd_1.example.com", false),
            ("pd-1.example.com.", false),
            ("192.0.2.1", false),
            ("", false),
        ] {
            assert_eq!(is_fully_qualified(name), full, "{name}");
        }
    }

    #[tokio::test]
    async fn ehlo_name_defaults_to_fqdn_or_ip_address_unless_configured() {
        let clock = SystemClock::new();
        let local = IpAddr::from([192, 0, 2, 1]);
        let name = EhloName::new(Some("mx".to_owned())).name(local, &clock).await;
        assert_eq!(name, "mx");
        let name = EhloName::new(None).name(local, &clock).await;
        assert!(name == "[192.0.2.1]" || is_fully_qualified(&name), "{name}");
    }
}
