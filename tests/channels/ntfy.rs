//! Tests how ntfy responses are interpreted, and that long notifications fit within the size limit.

use std::sync::Arc;
use std::time::Duration;

use pd_channels::ntfy::{Ntfy, Settings};
use pd_channels::receivers;
use pd_domain::incident::StoredEvent;
use pd_kit::mocks::channel_timeout;
use pd_kit::mocks::ntfy::{Failure, LOGIN, PROTECTED, Server, TOKEN};
use pd_pipeline::notify::fixture;
use pd_pipeline::notify::transport::{Outcome, Transport as _};
use serde_json::json;

use crate::{clock, outcome_text};

#[tokio::test]
async fn ntfy_response_determines_outcome() {
    let seconds = |n| Some(Duration::from_secs(n));
    for (failure, expected, after) in [
        (None, "sent", None),
        (Some(Failure::TooManyRequests(None)), "retry", None),
        (Some(Failure::TooManyRequests(Some(7))), "retry", seconds(7)),
        (Some(Failure::DailyLimit(40_000)), "retry", seconds(3600)),
        (Some(Failure::Unavailable), "retry", None),
        (Some(Failure::PublishedAndFailed), "unknown", None),
        (Some(Failure::PublishedAndReset), "unknown", None),
        (Some(Failure::Hang), "unknown", None),
    ] {
        let server = Server::start();
        failure.into_iter().for_each(|failure| server.fail_once(failure));
        let outcome = send(&server, "oncall-x7", None, failure == Some(Failure::Hang)).await;
        let (outcome_kind, detail) = outcome_text(&outcome);
        assert_eq!(outcome_kind, expected, "{failure:?}: {detail}");
        if let Outcome::Retry { after: retry_after, .. } = outcome {
            assert_eq!(retry_after, after, "{failure:?}");
        }
        assert_eq!(server.requests().len(), 1, "{failure:?}");
    }
    let server = Server::start();
    let with_login =
        |login: &str| format!("{}/{PROTECTED}", server.url().replace("://", &format!("://{login}@")));
    for (topic, token, expected) in [
        (PROTECTED, Some(TOKEN), "sent"),
        (PROTECTED, Some(LOGIN), "sent"),
        (with_login("ann:p%40ss%3A1").as_str(), None, "sent"),
        (with_login("ann:wrong").as_str(), Some(TOKEN), "sent"),
        (with_login("ann:wrong").as_str(), None, "permanent"),
        (PROTECTED, None, "permanent"),
        (PROTECTED, Some("tk_wrong"), "permanent"),
    ] {
        let (outcome_kind, detail) = outcome_text(&send(&server, topic, token, false).await);
        assert_eq!(outcome_kind, expected, "{token:?}: {detail}");
    }
    // The temporary server is dropped, so nothing listens at this URL.
    let url = format!("{}/oncall-x7", Server::start().url());
    assert_eq!(outcome_text(&send(&server, &url, None, false).await).0, "retry");
}

async fn send(server: &Server, topic: &str, token: Option<&str>, hangs: bool) -> Outcome {
    let receivers =
        receivers::Settings { allow: vec!["127.0.0.0/8".parse().unwrap()], timeout: channel_timeout(hangs) };
    let settings = Settings { server: Some(server.url().parse().unwrap()), token_file: None, receivers };
    let mut message = fixture::message_to(topic);
    message.to.secret = token.map(str::to_owned);
    Ntfy::new(&settings, &pd_channels::Proxy::default(), clock()).unwrap().send(&message).await
}

#[tokio::test]
async fn long_notification_fits_within_ios_payload_limit() {
    let server = Server::start();
    let receivers =
        receivers::Settings { allow: vec!["127.0.0.0/8".parse().unwrap()], timeout: channel_timeout(false) };
    let ntfy = Ntfy::new(
        &Settings { server: None, token_file: None, receivers },
        &pd_channels::Proxy::default(),
        clock(),
    )
    .unwrap();
    let mut message = fixture::message_to(format!("{}/oncall-x7", server.url()));
    let trace = "  at com.example.shop.checkout.PaymentService.<init>(PaymentService.java:217) ~[shop-checkout-4.2.jar:4.2]\n";
    Arc::make_mut(&mut message.about_mut()[0].incident).details = Some(trace.repeat(35).into());
    assert_eq!(outcome_text(&ntfy.send(&message).await).0, "sent");
    assert!(server.published()[0]["message"].as_str().unwrap().contains("PaymentService"));

    let alert = |n: u32| {
        let pod = format!("checkout-7d9f8b6c54-x{n:04}");
        format!(
            "Labels:\n - alertname = KubePodCrashLooping\n - pod = {pod}\n - uid = {n:036}\nAnnotations:\n \
             - description = Pod shop/{pod} is in waiting state (reason: \"CrashLoopBackOff\").\n\
             Source: https://prometheus.example.org/graph?g0.expr=kube_pod_container_status_waiting_reason&g0.tab={n}\n"
        )
    };
    let group = json!({"payload": {"custom_details": {"firing": (1..=13).map(alert).collect::<String>()}}});
    let mut about = fixture::about(8, "[FIRING:13] KubePodCrashLooping shop");
    let address = about.incident.alerts[0].latest;
    let accepted_at = about.incident.created_at;
    about.events = vec![StoredEvent { address, accepted_at, body: group.to_string().into() }];
    message.about_mut()[0] = about;
    assert_eq!(outcome_text(&ntfy.send(&message).await).0, "sent");
    assert!(server.published()[1]["message"].as_str().unwrap().contains("13 alerts firing"));
}
