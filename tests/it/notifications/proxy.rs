//! Tests outbound proxies that are set in the configuration or the environment. The mock proxy forwards nothing,
//! and all URLs are loopback addresses.

use pd_kit::mocks::http::Server;
use pd_kit::office::LIMIT;
use pd_kit::rig::Rig;

use super::paging::page_by;

#[test]
fn proxy_from_environment_is_bypassed_for_allowed_receivers() {
    let proxy = Server::start();
    let watcher = Server::start();
    let receiver = Server::start();
    let mut rig = Rig::prepare(&format!(
        "[deliver.webhook]\nallow = [\"127.0.0.1\"]\n[watch]\nheartbeat = \"{}\"\nheartbeat_every = \"1s\"\n",
        watcher.url()
    ));
    rig.set_env("http_proxy", &format!("http://ann:s3cret@{}", proxy.address()));
    rig.up();
    page_by(&rig, "webhook_contact_method", "bob", &receiver.url(), None);
    rig.trigger("db");
    receiver.wait_for(1, LIMIT);
    let proxied = proxy.wait_for(1, LIMIT);
    assert!(proxied.iter().all(|request| request.path == watcher.url()), "{proxied:?}");
    assert_eq!(watcher.connections(), 0);
    assert!(!rig.output().contains("s3cret"), "{}", rig.output());
}
