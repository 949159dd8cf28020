//! Tests how messages present priorities, merges, alert storms and responder requests.

use std::sync::Arc;

use pd_domain::id::IncidentNumber;
use pd_domain::incident::conference_bridge::ConferenceBridge;
use pd_domain::incident::{ResolveReason, Status};
use pd_domain::notification::purpose::Purpose;
use pd_domain::user::Channel;
use pd_pipeline::notify::fixture;
use pd_pipeline::notify::transport::AboutIncident;

use super::Content;

fn sms(about: AboutIncident) -> String {
    crate::twilio::text_message(&fixture::message_about(vec![about]))
}

fn slack(all: Vec<AboutIncident>) -> String {
    let driver =
        crate::DRIVERS.iter().find(|driver| driver.channel == Channel::Slack).expect("Slack has a driver");
    format!("{:?}", (driver.preview)(&fixture::message_about(all)))
}

#[test]
fn responder_request_sms_keeps_message_and_conference_bridge() {
    let mut about = fixture::about(7, &"Checkout is failing in every region ".repeat(20));
    about.purpose = Purpose::Responder;
    about.priority = Some(1);
    about.lead_name = Some("Wei".into());
    about.explanation = Some(
        "Dana requested your help: the replica is stuck, see https://wiki.example.org/replica".to_owned(),
    );
    Arc::make_mut(&mut about.incident).conference_bridge =
        ConferenceBridge::new(None, Some("https://meet.example.org/abc-defg-hij"));
    let text = sms(about.clone());
    for part in [
        "#7 P1 Help needed: Checkout",
        "stuck, see https://wiki.example.org/replica",
        "\nBridge: https://meet.example.org/abc-defg-hij\n",
    ] {
        assert!(text.contains(part), "expected {part:?} in {text}");
    }
    let content = Content::of(&fixture::message_about(vec![about]));
    assert!(content.plain(2_000).contains("\nLead: Wei"));
    for chars_max in 0..400 {
        assert!(content.short(chars_max).chars().count() <= chars_max, "{chars_max}");
    }
}

#[test]
fn message_about_alert_storm_includes_alert_count() {
    let mut about = fixture::about(7, "Host is down (web-1)");
    let incident = Arc::make_mut(&mut about.incident);
    incident.alerts = vec![incident.alerts[0].clone(); 40];
    assert!(sms(about.clone()).contains("40 alerts"));
    assert_eq!(
        Content::of(&fixture::message_about(vec![about])).headline,
        "[#7] Host is down (web-1) (40 alerts)"
    );
}

#[test]
fn merged_incident_is_not_shown_as_resolved() {
    let mut about = fixture::about(7, "Disk full");
    about.purpose = Purpose::Post;
    let reason = ResolveReason::Merged { into: IncidentNumber::new(1) };
    Arc::make_mut(&mut about.incident).status = Status::Resolved { at: about.incident.created_at, reason };
    let shown = slack(vec![about]);
    assert!(shown.contains("#7 Merged into #1: Disk full"), "{shown}");
    assert!(!shown.contains('✅') && !shown.to_lowercase().contains("resolved"), "{shown}");
}

#[test]
fn acknowledge_all_button_mentions_p1_incident() {
    let p1 = AboutIncident { priority: Some(1), ..fixture::about(7, "Checkout is down") };
    let shown = slack(vec![p1, fixture::about(8, "Disk full")]);
    assert!(shown.contains("Acknowledge all, including P1 #7"), "{shown}");
}
