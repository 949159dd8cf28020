//! Determines the address of a client behind reverse proxies.

use std::net::{IpAddr, SocketAddr};

use http::HeaderMap;
use pd_base::config::Cidr;

/// Returns the last address in `X-Forwarded-For` that is not a trusted proxy. Each proxy appends the address of its
/// peer, so anything before that entry came from the client and cannot be trusted.
pub(super) fn client_address(peer: SocketAddr, headers: &HeaderMap, trusted: &[Cidr]) -> SocketAddr {
    let lines = headers.get_all("x-forwarded-for").iter().rev();
    let mut earlier = lines.flat_map(|line| line.to_str().unwrap_or_default().rsplit(',')).map(str::trim);
    let mut client = peer;
    while trusted.iter().any(|network| network.contains(client.ip())) {
        let parse =
            |text: &str| text.parse().ok().or_else(|| Some(SocketAddr::new(text.parse::<IpAddr>().ok()?, 0)));
        let Some(address) = earlier.next().and_then(parse) else { break };
        client = address;
    }
    client
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;

    #[test]
    fn forwarded_for_is_honored_only_from_trusted_proxies() {
        let trusted = ["127.0.0.1".parse().unwrap(), "10.0.0.0/8".parse().unwrap()];
        for (peer, lines, client) in [
            ("192.0.2.1", &["198.51.100.1"][..], "192.0.2.1"),
            ("127.0.0.1", &[], "127.0.0.1"),
            ("127.0.0.1", &["198.51.100.1, 192.0.2.1"], "192.0.2.1"),
            ("127.0.0.1", &["198.51.100.1", "192.0.2.1:4711, 10.1.1.1"], "192.0.2.1"),
            ("127.0.0.1", &["2001:db8::1"], "2001:db8::1"),
            ("127.0.0.1", &["198.51.100.1, unknown"], "127.0.0.1"),
        ] {
            let mut headers = HeaderMap::new();
            lines.iter().for_each(|line| _ = headers.append("x-forwarded-for", line.parse().unwrap()));
            let found = client_address(SocketAddr::new(peer.parse().unwrap(), 1), &headers, &trusted);
            assert_eq!(found.ip().to_string(), client, "{lines:?}");
        }
    }
}
