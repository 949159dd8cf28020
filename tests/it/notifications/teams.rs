//! Tests that a page is posted to Microsoft Teams only once.

use pd_kit::mocks::teams::{CONFIG, Failure, Server};
use pd_kit::office::LIMIT;
use pd_kit::rig::Rig;

use super::paging::{outcomes, page_by};

#[test]
fn page_is_posted_only_once() {
    let server = Server::start();
    let rig = Rig::start_with(CONFIG);
    // The card is accepted but the response is lost, so it is not retried.
    server.fail_once(Failure::PostedAndReset);
    for (n, status) in [(1, "unknown"), (2, "success")] {
        // Use a new address each time, because a second page to the same address would be delayed for bundling.
        let address = format!("{}&n={n}", server.url());
        page_by(&rig, "teams_contact_method", &format!("user-{n}"), &address, None);
        assert_eq!(rig.trigger(&n.to_string()).status, 202);
        rig.wait_until("the outcome is known", LIMIT, || outcomes(&rig, "teams", n).len() == 1);
        assert_eq!(outcomes(&rig, "teams", n)[0].0, status);
    }
    let cards = server.cards();
    assert_eq!(cards.len(), 2);
    let reply_url = cards[1]["actions"][0]["url"].as_str().unwrap();
    assert!(reply_url.starts_with(&format!("{}/a/", rig.url())), "{reply_url}");
    assert!(cards[1]["body"].to_string().contains("disk of 2 is full"), "{}", cards[1]);
}

#[test]
fn retired_workflow_url_triggers_warning() {
    const WARNING: &str = "retired Teams workflow URLs on logic.azure.com";
    let retired =
        "https://prod-05.westeurope.logic.azure.com/workflows/6f/triggers/manual/paths/invoke?sig=x";
    let current =
        "https://default1a.environment.api.powerplatform.com/workflows/6f/triggers/manual/paths/invoke?sig=x";
    // Nothing is sent to these hosts. No notification rule uses the contact method, and pd does not send a
    // verification code when an admin adds the method.
    let rig = Rig::start();
    let warns = |arguments: &[&str]| {
        let output = rig.pd(arguments);
        String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).contains(WARNING)
    };
    rig.ok(&["user", "create", "bob@example.com", "--name", "bob"]);
    assert!(warns(&["user", "contact", "add", "bob", "teams", retired]));
    assert!(warns(&["check"]));
    assert!(!warns(&["user", "contact", "set", "bob", "teams", current]));
    assert!(!warns(&["check"]));
    assert!(warns(&["user", "contact", "set", "bob", "teams", &format!("{retired}#shared")]));
}
