//! Tests requests through a mock proxy that listens on loopback and forwards nothing. The host names in these tests
//! either resolve to loopback or do not resolve.

#![expect(clippy::unwrap_used, reason = "a test")]

use std::net::SocketAddr;

use pd_base::clock::SystemClock;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpListener;
use tokio::sync::mpsc;

use super::*;
use crate::proxy::tests::read;

const NAMES: Lookup = |name| {
    let found = (name == "near.example").then(|| vec![SocketAddr::from(([127, 0, 0, 1], 0))]);
    Box::pin(std::future::ready(found.ok_or_else(|| std::io::ErrorKind::NotFound.into())))
};

/// Starts a server that responds to every request with `status`. Returns its port and a channel that receives the
/// request heads.
async fn server(status: u16) -> (u16, mpsc::UnboundedReceiver<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let (heads, received) = mpsc::unbounded_channel();
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let mut stream = BufReader::new(stream);
            let mut head = String::new();
            while stream.read_line(&mut head).await.unwrap() > "\r\n".len() {}
            heads.send(head).unwrap();
            let response = format!("HTTP/1.1 {status} X\r\ncontent-length: 0\r\nconnection: close\r\n\r\n");
            stream.write_all(response.as_bytes()).await.unwrap();
        }
    });
    (port, received)
}

async fn post(proxy_port: u16, allow: &[&str], url: &str) -> Outcome {
    let proxy = read("", &format!("ALL_PROXY=http://ann:s3cret@127.0.0.1:{proxy_port}")).unwrap();
    let allow = allow.iter().map(|network| network.parse().unwrap()).collect();
    let settings = Settings { allow, timeout: Duration::from_secs(30) };
    let clock = Arc::new(SystemClock::new());
    // Use the Teams channel, which does not deduplicate. It retries a request only if the request definitely did
    // not arrive.
    let receivers = Receivers::with_lookup(Channel::Teams, settings, &proxy, NAMES, clock).unwrap();
    receivers.post(url, Vec::new(), |request| request).await
}

#[tokio::test]
async fn request_is_retried_when_proxy_fails_to_forward_it() {
    // With status 200, the tunnel closes before the TLS handshake begins.
    for status in [200, 403, 407, 502] {
        let (port, mut heads) = server(status).await;
        let outcome = post(port, &[], "https://far.example/hook").await;
        assert!(
            matches!(&outcome, Outcome::Retry { reason, .. } if !reason.contains("s3cret")),
            "{outcome:?}"
        );
        let head = heads.try_recv().unwrap();
        assert!(
            head.starts_with("CONNECT far.example:443 ") && head.contains("Basic YW5uOnMzY3JldA=="),
            "{head}"
        );
    }
}

#[tokio::test]
async fn request_to_private_address_never_goes_through_proxy() {
    let (proxy, mut proxied) = server(200).await;
    let (port, mut received) = server(200).await;
    for host in ["127.0.0.1", "near.example"] {
        let url = format!("http://{host}:{port}/hook");
        assert!(matches!(post(proxy, &[], &url).await, Outcome::Permanent { .. }), "{host}");
        assert!(received.is_empty(), "{host}");
        assert!(matches!(post(proxy, &["127.0.0.1"], &url).await, Outcome::Sent { .. }), "{host}");
        assert!(!received.try_recv().unwrap().to_lowercase().contains("proxy-authorization"), "{host}");
    }
    assert!(matches!(post(proxy, &[], "http://far.example/hook").await, Outcome::Retry { .. }));
    assert!(proxied.try_recv().is_err());
}
