//! Tests that event details are shown in emails, on the incident's page, in webhooks and in the terminal.

use serde_json::json;

use crate::support::fixture::{ContactMethod, Fixture, SOON};

/// Returns an event for a group of two alerts, in the format that Alertmanager's PagerDuty receiver sends.
fn alert_group(routing_key: &str) -> serde_json::Value {
    let alert = |node: &str| {
        format!(
            "Labels:\n - alertname = KubeNodeNotReady\n - node = {node}\nAnnotations:\n - description = {node} has been \
             unready for more than 15 minutes.\n - runbook_url = https://runbooks.example.org/kubenodenotready\n\
             Source: https://prometheus.example.org/graph?g0.expr=kube_node%3D%3D0&g0.tab=1\n"
        )
    };
    json!({
        "routing_key": routing_key,
        "event_action": "trigger",
        "dedup_key": "7c1d",
        "client": "Alertmanager",
        "client_url": "https://alertmanager.example.org/#/alerts?receiver=pager",
        "images": [{"src": "", "href": "", "alt": ""}],
        "payload": {
            "summary": "[FIRING:2] KubeNodeNotReady eu1",
            "source": "Alertmanager",
            "severity": "critical",
            "custom_details": {
                "firing": alert("eu1-a") + &alert("eu1-b") + "<script>alert(1)</script>\u{1b}[2J",
                "num_firing": "2",
                "num_resolved": "0",
                "resolved": "",
            },
        },
    })
}

#[test]
fn alertmanager_group_details_are_rendered_in_notifications_and_on_web() {
    let fixture = Fixture::start();
    let ann = fixture.create_user("ann-smith", &[ContactMethod::Email(0), ContactMethod::Webhook(0)]);
    fixture.set_levels(&[(&ann, 60.0)]);
    assert_eq!(fixture.rig.post_event(&alert_group(&fixture.rig.context().routing_key)).status, 202);

    let lines = [
        "Alertmanager: https://alertmanager.example.org/#/alerts?receiver=pager",
        "2 alerts firing:",
        "- eu1-b has been unready for more than 15 minutes.",
        "  node=eu1-a",
        "  node=eu1-b",
        "All: alertname=KubeNodeNotReady",
        "Runbook: https://runbooks.example.org/kubenodenotready",
        "Graph: https://prometheus.example.org/graph?g0.expr=kube_node%3D%3D0&g0.tab=1",
        "  <script>alert(1)</script>[2J",
    ];
    let assert_has_lines = |text: &str, lines: &[&str]| {
        for line in lines {
            assert!(text.lines().any(|actual| actual == *line), "no line `{line}` in:\n{text}");
        }
    };
    let email = fixture.email.wait_for(1, SOON)[0].text();
    let (text, html) = email.split_once("<!DOCTYPE html>").unwrap();
    assert_has_lines(text, &lines);
    let link = "Runbook: <a href=\"https://runbooks.example.org/kubenodenotready\">";
    assert!(html.contains(link) && !html.contains("<script>"), "{html}");

    let event = fixture.webhook.wait_for(1, SOON)[0].json()["event"].take();
    assert_eq!(event["client"], json!({"name": "Alertmanager"}));
    assert_eq!(event["data"]["body"]["type"], "incident_body");
    assert_has_lines(event["data"]["body"]["details"].as_str().unwrap(), &lines);

    let shown = fixture.rig.ok(&["show", "1"]);
    assert_has_lines(&shown, &lines.map(|line| format!("  {line}")).each_ref().map(String::as_str));

    let at = email.find("/i/1?s=").unwrap();
    let path: String = email[at..].chars().take_while(|c| !c.is_whitespace()).collect();
    let page = fixture.rig.request("GET", &path, None).unwrap();
    let page = String::from_utf8(page.body).unwrap();
    assert!(page.contains(link) && page.contains("  node=eu1-b\n"), "{page}");
    assert!(!page.contains("<script>alert"), "{page}");
}

#[test]
fn alertmanager_webhook_details_are_not_duplicated() {
    let fixture = Fixture::start();
    let path = format!("/integration/{}/enqueue", fixture.rig.add_integration(&["alertmanager"]));
    let group = include_bytes!("../../payloads/alertmanager.json");
    assert_eq!(fixture.rig.request("POST", &path, Some(group)).unwrap().status, 202);
    fixture.rig.wait_until("both incidents are open", SOON, || {
        fixture.rig.list("/incidents", "incidents").len() == 2
    });
    let page = fixture.rig.ok(&["message", "preview", "1", "--channel", "telegram"]);
    for once in ["Disk of db-1 is full", "https://wiki.example.org/disk", "alertname=DiskFull", "Graph: "] {
        assert_eq!(page.matches(once).count(), 1, "{once}: {page}");
    }
    assert!(!page.contains("annotations") && !page.contains("labels"), "{page}");
}
