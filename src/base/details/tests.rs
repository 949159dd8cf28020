//! Tests for rendering event details as lines of text.

#![expect(clippy::unwrap_used, reason = "a test")]

use serde_json::json;

use super::*;

#[track_caller]
fn check(event: &Value, expected: &str) {
    let actual = Details::from_event(event).lines.join("\n");
    assert_eq!(actual, expected.trim_matches('\n'), "\n{actual}\n");
}

#[track_caller]
fn details(details: &Value, expected: &str) {
    check(&json!({"payload": {"custom_details": details}}), expected);
}

/// Formats an alert as Alertmanager's default template does.
fn node_not_ready(node: &str) -> String {
    format!(
        "Labels:\n - alertname = KubeNodeNotReady\n - node = {node}\n - severity = critical\nAnnotations:\n \
         - description = {node} has been unready for more than 15 minutes.\n \
         - runbook_url = https://runbooks.example.org/kubenodenotready\n\
         Source: https://prometheus.example.org/graph?g0.expr=up+%3D%3D+0&g0.tab=1\n"
    )
}

#[test]
fn alertmanager_group_shows_common_fields_once() {
    let event = json!({
        "client": "Alertmanager",
        "client_url": "https://alertmanager.example.org/#/alerts?receiver=pager",
        "links": [{"href": "https://grafana.example.org/d/nodes", "text": "Nodes"}, {"href": "", "text": "none"}],
        "images": [{"src": "", "href": "", "alt": ""}, {"src": "https://grafana.example.org/nodes.png", "alt": ""}],
        "payload": {"custom_details": {
            "firing": node_not_ready("eu1-a") + &node_not_ready("eu1-b"), "num_firing": "2", "num_resolved": "0",
            "resolved": "", "region": "eu1",
        }},
    });
    check(
        &event,
        "
region: eu1
2 alerts firing:
- eu1-a has been unready for more than 15 minutes.
  node=eu1-a
- eu1-b has been unready for more than 15 minutes.
  node=eu1-b
All: alertname=KubeNodeNotReady, severity=critical
Runbook: https://runbooks.example.org/kubenodenotready
Graph: https://prometheus.example.org/graph?g0.expr=up+%3D%3D+0&g0.tab=1

Nodes: https://grafana.example.org/d/nodes
Image: https://grafana.example.org/nodes.png
Alertmanager: https://alertmanager.example.org/#/alerts?receiver=pager
",
    );
    let parsed = Details::from_event(&event);
    let names: Vec<_> = parsed.links.iter().map(|link| link.text.as_str()).collect();
    assert_eq!(
        names,
        ["Runbook", "Graph", "Nodes", "Alertmanager"],
        "the runbook link should be listed first"
    );
    assert_eq!(parsed.images.len(), 1);
    assert_eq!(parsed.alerts[1], "eu1-b has been unready for more than 15 minutes.");
    let short = parsed.truncated(400);
    assert_eq!(short.lines[0], "region: eu1");
    assert!(short.lines.last().unwrap().starts_with("Alertmanager: https://"), "{short:#?}");
    assert!(short.left_out > 0);
}

#[test]
fn alert_group_is_parsed_from_json_list() {
    let alert = |node: &str, since: &str| {
        json!({"status": "firing", "labels": {"alertname": "NodeDown", "node": node},
            "annotations": {"summary": "A node is down"}, "startsAt": since, "endsAt": "0001-01-01T00:00:00Z",
            "generatorURL": "https://p.example.org/alerts", "fingerprint": "5ef7"})
    };
    let firing = json!([alert("a", "2026-01-05T07:00:00Z"), alert("b", "2026-01-05T07:01:00Z")]);
    let expected = "
A node is down
2 alerts firing:
- node=a
  since: 2026-01-05T07:00:00Z
- node=b
  since: 2026-01-05T07:01:00Z
1 alert resolved:
- node=c
  since: 2026-01-05T06:00:00Z
All: alertname=NodeDown
Source: https://p.example.org/alerts
";
    let resolved = json!([alert("c", "2026-01-05T06:00:00Z")]);
    details(&json!({"num_firing": 2, "firing": firing, "num_resolved": 1, "resolved": resolved}), expected);
    details(&json!({"firing": firing.to_string(), "resolved": resolved.to_string()}), expected);
    let parsed = Details::from_event(&json!({"payload": {"custom_details": {"firing": firing}}}));
    assert_eq!(parsed.alerts, ["A node is down", "a", "b"]);
}

#[test]
fn grafana_alert_is_parsed_from_text() {
    let firing = "\nValue: A=93.1, C=1\nLabels:\n - alertname = Disk\n - grafana_folder = Shop\n \
                  - __alert_rule_uid__ = u1\nAnnotations:\n - description = Nearly full.\nValue: 93\n\n \
                  - dashboard_url = https://g.example.org/d/1\nSource: https://g.example.org/alerting/u1/view\n\
                  Silence: https://g.example.org/alerting/silence/new?matcher=a%3Db\nPanel:\n";
    details(
        &json!({"num_firing": "1", "firing": firing, "team": "web"}),
        "
team: web
Nearly full.
Value: 93
alertname=Disk, grafana_folder=Shop
value: A=93.1, C=1
Source: https://g.example.org/alerting/u1/view
Dashboard: https://g.example.org/d/1
Silence: https://g.example.org/alerting/silence/new?matcher=a%3Db
",
    );
    // A `firing` field that is not an alert group is shown unchanged.
    details(&json!({"firing": "db1, db2", "num_firing": 2}), "firing: db1, db2\nnum_firing: 2");
    details(&json!({"firing": [1, 2]}), "firing: 1, 2");
    details(&json!({"firing": {"a": 1}}), "firing:\n  a: 1");
}

#[test]
fn custom_details_of_any_json_shape_are_rendered_as_text() {
    for (input, expected) in [
        // Sentry sends tags as pairs.
        (
            json!({"culprit": "cart.total", "tags": [["os", "Linux"], ["level", "error"]], "url": "https://s/1"}),
            "culprit: cart.total\nurl: https://s/1\ntags:\n  os: Linux\n  level: error",
        ),
        // Datadog sends a query, and tags as strings.
        (
            json!({"query": "avg(last_5m):avg:system.load.1{*} > 4", "tags": ["env:prod", "host:db1"]}),
            "query: avg(last_5m):avg:system.load.1{*} > 4\ntags: env:prod, host:db1",
        ),
        (
            json!({"fields": [{"title": "Host", "value": "db1"}, {"title": "Load", "value": 4.5}]}),
            "fields:\n  Host: db1\n  Load: 4.5",
        ),
        // The details may also be a bare string, list or number.
        (json!("check failed\r\n\r\n\r\nexit 2\n"), "check failed\n\nexit 2"),
        (json!("one line"), "one line"),
        (json!(["a", "b"]), "a, b"),
        (json!([{"a": 1, "b": "x"}, "c"]), "- a: 1\n  b: x\n- c"),
        (json!(3), "3"),
        (json!({"a": null, "b": [], "c": {"d": ""}, "e": false}), "e: false"),
        (json!({"list": ["a\nb", "c"]}), "list:\n  - a\n    b\n  - c"),
        (json!({"a": {"b": {"c": 1}}}), "a:\n  b:\n    c: 1"),
        (json!({"a": [[1, 2], [3, 4]]}), "a:\n  - 1, 2\n  - 3, 4"),
    ] {
        details(&input, expected);
    }
    check(&json!({"client": "cron", "payload": {}}), "Sent by: cron");
    check(&json!("text"), "");
    assert!(Details::from_body("no JSON").is_empty());
}

#[test]
fn control_characters_and_deep_nesting_are_rendered_safely() {
    details(
        &json!({"a\nb": "\u{1b}[2Jgone\u{7}\u{202e}", "c": "x\u{2028}y\u{85}z"}),
        "a b: [2Jgone\nc:\n  x\n  y\n  z",
    );
    let mut deep = json!("end");
    for _ in 0..100 {
        deep = json!({"a": deep});
    }
    let lines = Details::from_event(&json!({"payload": {"custom_details": deep}})).lines;
    assert_eq!(lines.len(), DEPTH_MAX + 1, "{lines:#?}");
}

#[test]
fn truncation_counts_the_lines_that_exceed_the_limit() {
    let text = |lines: &[&str]| Details {
        lines: lines.iter().map(|line| (*line).to_owned()).collect(),
        ..Details::default()
    };
    let short = text(&["ab", "cd", "ef"]);
    assert_eq!(short.clone().truncated(9), short);
    assert_eq!(short.clone().truncated(8), Details { left_out: 1, ..text(&["ab", "cd"]) });
    assert_eq!(short.truncated(0), Details { left_out: 3, ..text(&[]) });
    let long = text(&[&"ü".repeat(1000), "x"]).truncated(500);
    assert_eq!((long.lines.len(), long.left_out), (1, 1));
    assert!(long.lines[0].ends_with("ü…") && (490..500).contains(&long.lines[0].len()), "{long:?}");
}

#[test]
fn only_web_urls_become_links() {
    for (line, links) in [
        (
            "Source: https://p.example.org/graph?g0.expr=up%3D%3D0&g0.tab=1",
            &["https://p.example.org/graph?g0.expr=up%3D%3D0&g0.tab=1"][..],
        ),
        ("see (HTTP://a.example/x), or https://b.example.", &["HTTP://a.example/x", "https://b.example"]),
        ("javascript://alert(1) ftp://a.example ann@example.org www.example.org", &[]),
        ("<a href=\"https://a.example/\">x</a>", &["https://a.example/"]),
    ] {
        let found = parts(line);
        let whole: String = found
            .iter()
            .map(|part| match part {
                Part::Text(text) | Part::Link(text) => *text,
            })
            .collect();
        assert_eq!(whole, line);
        let found: Vec<_> = found
            .iter()
            .filter_map(|part| if let Part::Link(url) = part { Some(*url) } else { None })
            .collect();
        assert_eq!(found, links, "{line}");
    }
}

#[test]
fn cut_point_prefers_word_boundaries() {
    for (text, max, kept) in [
        ("disk full", 9, "disk full"),
        ("disk full on db1", 12, "disk full on"),
        ("disk full on db1", 14, "disk full on"),
        ("see https://a.example/very/long?x=1 now", 30, "see"),
        ("https://a.example/very/long?x=1", 10, ""),
        ("abcdefghij", 4, "abcd"),
        ("Füße", 2, "F"),
    ] {
        assert_eq!(&text[..cut_point(text, max)], kept, "{text} {max}");
    }
    let long = format!("a {}", "x".repeat(100));
    assert_eq!(cut_point(&long, 60), 60, "a long word should be cut at the limit rather than dropped");
}
