//! Tests sending through a configured proxy. The mock proxy forwards nothing, and all URLs are loopback addresses.

use std::sync::Arc;

use pd_domain::user::channel::Channel;
use pd_kit::mocks::http::{Reply, Server};
use pd_kit::mocks::twilio::{ACCOUNT, NUMBER};
use pd_kit::office::LIMIT;
use pd_pipeline::notify::fixture;

use crate::{outcome_text, timeout_setting, transports};

#[tokio::test]
async fn request_is_retried_if_proxy_did_not_forward_it() {
    for (scheme, reply, expected) in [
        ("http", Reply::Normal, "sent"),
        ("http", Reply::Status(407), "retry"),
        // The outcome is unknown, because this response could have come from the gateway instead of the proxy.
        ("http", Reply::Status(502), "unknown"),
        ("https", Reply::Status(407), "retry"),
        ("https", Reply::Status(502), "retry"),
        ("https", Reply::Reset, "retry"),
        ("https", Reply::Hang, "retry"),
    ] {
        let proxy = Server::start();
        let gateway = Server::start();
        proxy.reply_with(reply.clone());
        let config = format!(
            "[deliver]\nproxy = \"http://ann:s3cret@{}\"\nno_proxy = []\n\
             [deliver.gateway.chat]\nurl = \"{scheme}://{}/send\"\nbody = '{{}}'\n{}",
            proxy.address(),
            gateway.address(),
            timeout_setting(false)
        );
        let transport = Arc::clone(&transports(&config).by_channel[&Channel::Gateway]);
        let (outcome, text) = outcome_text(&transport.send(&fixture::message_to("chat:ann")).await);
        assert_eq!(outcome, expected, "{scheme} {reply:?}: {text}");
        assert!(!text.contains("s3cret"), "{text}");
        let request = &proxy.wait_for(1, LIMIT)[0];
        assert!(request.path.contains(&gateway.address().to_string()), "{request:?}");
        assert_eq!(request.header("proxy-authorization"), "Basic YW5uOnMzY3JldA==");
        assert_eq!(gateway.connections(), 0);
    }
}

#[tokio::test]
async fn every_provider_is_reached_through_the_proxy() {
    let folder = tempfile::tempdir().unwrap();
    let token = folder.path().join("token");
    std::fs::write(&token, "1:token").unwrap();
    let twilio = format!("account = '{ACCOUNT}'\nfrom = '{NUMBER}'");
    for (channel, section, more, to) in [
        (Channel::Sms, "twilio", twilio.as_str(), "+447700900123"),
        (Channel::Pushover, "pushover", "", "ann"),
        (Channel::Slack, "slack", "", "U012AB3CD"),
        (Channel::Telegram, "telegram", "", "42"),
    ] {
        let proxy = Server::start();
        let provider = Server::start();
        let config = format!(
            "[deliver]\nproxy = '{}'\nno_proxy = []\n[deliver.{section}]\nurl = 'http://{}'\ntoken_file = '{}'\n{more}",
            proxy.address(),
            provider.address(),
            token.display()
        );
        transports(&config).by_channel[&channel].send(&fixture::message_to(to)).await;
        assert!(proxy.wait_for(1, LIMIT)[0].path.contains(&provider.address().to_string()), "{section}");
        assert_eq!(provider.connections(), 0, "{section}");
    }
}

/// Requests to loopback receivers bypass the proxy, so this test cannot observe a proxied request. Instead, it
/// checks that configuring a proxy increases the timeout. The extra time is for checking the receiver's hostname.
/// The tests in `channels/receivers` cover proxied requests.
#[test]
fn webhook_style_channels_get_longer_timeout_when_proxy_is_configured() {
    let proxy = Server::start();
    let [without, with] = ["none".to_owned(), proxy.address().to_string()]
        .map(|proxy| transports(&format!("[deliver]\nproxy = '{proxy}'")).by_channel);
    for channel in [Channel::Ntfy, Channel::Teams, Channel::Webhook, Channel::Subscription] {
        assert!(with[&channel].timeout() > without[&channel].timeout(), "{channel:?}");
    }
}
