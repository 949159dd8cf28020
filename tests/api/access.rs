//! Tests authentication and access control in the REST API: tokens, scopes, rate limits, the `From` header, and
//! error responses.

use std::time::Duration;

use pd_api::deps::{Settings, SubmitError};
use serde_json::json;
use uuid::Uuid;

use super::fixture::{Fixture, TOKEN};

#[tokio::test]
async fn authentication_requires_valid_token_and_supported_scheme() {
    let fixture = Fixture::new();
    for (value, status) in [
        (format!("Token token={TOKEN}"), 200),
        (format!("Token token=\"{TOKEN}\""), 200),
        (format!("Bearer {TOKEN}"), 200),
        (format!("Basic {TOKEN}"), 401),
        ("Token token=tsrqponmlkjihgfedcba".to_owned(), 401),
        ("Token token=".to_owned(), 401),
    ] {
        let response = fixture.send("GET", "/users", &[("authorization", &value)], None).await;
        assert_eq!(response.status.as_u16(), status, "{value}");
    }
    let response = fixture.send("GET", "/users", &[], None).await;
    assert_eq!(response.expect(401), json!({"error": {"message": "Authentication failed", "code": 2006}}));
}

#[tokio::test]
async fn new_token_works_within_its_scope_until_it_expires() {
    let fixture = Fixture::new();
    let body = json!({"token": {"label": "ci", "scope": "read", "expires_at": "2026-01-01T01:00:00Z"}});
    let created = fixture.call("POST", "/tokens", Some(body)).await.expect(201);
    let token = created["token"]["token"].as_str().unwrap().to_owned();
    assert_eq!(token.len(), 20);
    let authorization = format!("Bearer {token}");
    let headers = [("authorization", authorization.as_str())];
    fixture.send("GET", "/services", &headers, None).await.expect(200);

    let listed = fixture.get("/tokens").await;
    assert_eq!(listed["tokens"].as_array().unwrap().len(), 2);
    assert!(!listed.to_string().contains(&token), "the token list should not reveal the secret: {listed}");

    let denied = fixture.send("POST", "/incidents", &headers, Some("{}".to_owned())).await;
    assert_eq!(denied.error(403), (2010, "the token `ci` can only read".to_owned()));

    // An account-level token has no user, so `/users/me` fails.
    let me = fixture.send("GET", "/users/me", &headers, None).await.expect(400);
    assert!(me["error"].as_str().unwrap().contains("account-level access token"), "{me}");

    fixture.advance(3600);
    fixture.send("GET", "/services", &headers, None).await.expect(401);
    let id = created["token"]["id"].as_str().unwrap();
    fixture.call("DELETE", &format!("/tokens/{id}"), None).await.expect(204);
    assert_eq!(fixture.get("/tokens").await["tokens"].as_array().unwrap().len(), 1);
    fixture.call("GET", &format!("/tokens/{id}"), None).await.error(404);
}

#[tokio::test]
async fn from_header_selects_acting_user() {
    let fixture = Fixture::new();
    let user = json!({"user": {"name": "Ann", "email": "ann@example.org"}});
    fixture.call("POST", "/users", Some(user)).await.expect(201);
    let id = fixture.create_incident("broken").await;
    let authorization = format!("Token token={TOKEN}");
    let ack = || Some(json!({"incident": {"type": "incident", "status": "acknowledged"}}).to_string());
    let path = format!("/incidents/{id}");
    let from = |email| [("authorization", authorization.as_str()), ("from", email)];

    let unknown_user = fixture.send("PUT", &path, &from("nobody@example.org"), ack()).await;
    assert_eq!(unknown_user.error(400).0, 1008);
    let acked = fixture.send("PUT", &path, &from("ANN@example.org"), ack()).await.expect(200);
    assert_eq!(acked["incident"]["acknowledgements"][0]["acknowledger"]["summary"], "Ann");
    // Without `From`, the requester is the token's own user.
    let resolve = json!({"incident": {"type": "incident", "status": "resolved"}});
    let resolved = fixture.call("PUT", &path, Some(resolve)).await.expect(200);
    assert_eq!(resolved["incident"]["last_status_change_by"]["summary"], "eve");
}

#[tokio::test]
async fn requests_over_the_advertised_rate_limit_are_throttled() {
    let fixture = Fixture::with(Settings { requests_per_minute: Some(2), ..Settings::default() });
    let header = |response: &super::fixture::ApiResponse, name: &str| {
        response.headers[name].to_str().unwrap().to_owned()
    };
    let first = fixture.call("GET", "/users", None).await;
    assert_eq!(first.status.as_u16(), 200);
    assert_eq!(
        (
            header(&first, "ratelimit-limit"),
            header(&first, "ratelimit-remaining"),
            header(&first, "ratelimit-reset")
        ),
        ("2".to_owned(), "1".to_owned(), "60".to_owned())
    );
    fixture.call("GET", "/users", None).await.expect(200);
    let throttled = fixture.call("GET", "/users", None).await;
    assert_eq!(throttled.error(429).0, 2020);
    assert_eq!(header(&throttled, "retry-after"), "60");
    fixture.advance(60);
    fixture.call("GET", "/users", None).await.expect(200);
}

#[tokio::test]
async fn error_for_failed_command_tells_client_whether_to_retry() {
    let after = Duration::from_millis(1500);
    for (error, status, text, retry) in [
        (
            SubmitError::Unavailable { reason: "disk full".to_owned(), retry_after: after },
            503,
            "the command could not be stored: disk full; no changes were made, try again later",
            Some("2"),
        ),
        (SubmitError::Overloaded { retry_after: after }, 429, "", Some("2")),
        (
            SubmitError::Pending { id: Uuid::nil() },
            504,
            "command 00000000-0000-0000-0000-000000000000 was accepted but has not been processed yet; check whether it took effect before retrying, or use an Idempotency-Key",
            None,
        ),
    ] {
        let fixture = Fixture::new();
        let service = fixture.first_id("services").await;
        fixture.reject_commands(error);
        let response = fixture.call("DELETE", &format!("/services/{service}"), None).await;
        assert_eq!(response.error(status).1, text);
        assert_eq!(response.headers.get("retry-after").map(|value| value.to_str().unwrap()), retry);
    }
}

#[tokio::test]
async fn request_with_repeated_idempotency_key_is_applied_once() {
    let fixture = Fixture::new();
    let service = fixture.first_id("services").await;
    let body = json!({"incident": {"title": "once", "service": {"id": service}}}).to_string();
    let authorization = format!("Token token={TOKEN}");
    let headers = [("authorization", authorization.as_str()), ("idempotency-key", "k1")];
    let first = fixture.send("POST", "/incidents", &headers, Some(body.clone())).await.expect(201);
    let second = fixture.send("POST", "/incidents", &headers, Some(body)).await.expect(201);
    assert_eq!(first["incident"]["id"], second["incident"]["id"]);
    assert_eq!(fixture.state().incidents_total, 1);
}

#[tokio::test]
async fn status_requires_authentication_but_health_and_metrics_do_not() {
    let fixture = Fixture::new();
    assert_eq!(
        fixture.send("GET", "/health", &[], None).await.expect(200),
        json!({"ready": true, "why_not": []})
    );
    let metrics = fixture.send("GET", "/metrics", &[], None).await;
    assert_eq!(metrics.text, "pd_up 1\n# EOF\n");
    fixture.process.send_modify(|process| {
        let process = std::sync::Arc::make_mut(process);
        process.health.ready = false;
        process.health.why_not = vec!["the disk is full".to_owned()];
    });
    let health = fixture.send("GET", "/health", &[], None).await.expect(503);
    assert_eq!(health["why_not"], json!(["the disk is full"]));
    fixture.send("GET", "/status", &[], None).await.expect(401);
    let status = fixture.get("/status").await;
    assert_eq!(status["status"]["node"], "a");
    assert_eq!(status["status"]["quarantine"], json!({"total": 0, "last": []}));
}
