//! Tests of the endpoints that check chat apps and request incident channels.

use pd_domain::event::EventAction;
use pd_domain::id::IncidentNumber;
use serde_json::json;

use super::audit::{create_user, send};
use super::fixture::Fixture;

const REQUEST: &str = "POST /incidents/1/channel";

#[tokio::test]
async fn responder_can_request_an_incident_channel_but_an_observer_cannot() {
    let fixture = Fixture::with_chat();
    fixture.send_event(EventAction::Trigger, "db");
    let (_, observer) = create_user(&fixture, "olga", "observer", None).await;
    send(&fixture, &observer, REQUEST, json!({})).await.error(403);
    assert!(fixture.state().incident_channels.is_empty());

    let (ann, responder) = create_user(&fixture, "ann", "limited_user", None).await;
    for _ in 0..2 {
        let response = send(&fixture, &responder, REQUEST, json!({})).await;
        assert!(response.status.is_success(), "{}", response.text);
    }
    let state = fixture.state();
    let channel = &state.incident_channels[&IncidentNumber::new(1)];
    assert_eq!(&*channel.name, "inc-1-db-is-down");
    assert_eq!(channel.requesters.iter().map(ToString::to_string).collect::<Vec<_>>(), [ann]);
}

#[tokio::test]
async fn unknown_or_resolved_incident_gets_no_channel() {
    let fixture = Fixture::with_chat();
    fixture.call("POST", "/incidents/1/channel", None).await.error(404);
    fixture.send_event(EventAction::Trigger, "db");
    fixture.send_event(EventAction::Resolve, "db");
    let response = fixture.call("POST", "/incidents/1/channel", None).await;
    assert!(response.status.is_client_error(), "{}", response.text);
    assert!(response.text.to_lowercase().contains("already resolved"), "{}", response.text);
    assert!(fixture.state().incident_channels.is_empty());
}

#[tokio::test]
async fn channel_request_without_a_chat_app_names_the_setup_command() {
    let fixture = Fixture::new();
    fixture.send_event(EventAction::Trigger, "db");
    let response = fixture.call("POST", "/incidents/1/channel", None).await;
    response.error(400);
    assert!(response.text.contains("pd setup slack"), "{}", response.text);
    assert!(fixture.state().incident_channels.is_empty());
}

#[tokio::test]
async fn chat_check_reports_why_an_app_does_not_work() {
    assert_eq!(Fixture::new().get("/chat").await["chat"]["apps"], json!([]));
    let setup = Fixture::with_chat().get("/chat").await;
    let app = &setup["chat"]["apps"][0];
    assert_eq!(app["name"], "Slack");
    assert_eq!(app["problem"], "the token was revoked");
}
