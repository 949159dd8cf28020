//! Tests for the services screen, including its sort order and navigation to a service's incidents.

use serde_json::json;

use super::*;

pub(super) fn fill(model: &mut Model) {
    let service = |id: &str, name: &str, status: &str, last: Option<&str>| {
        json!({
            "id": id, "name": name, "status": status, "escalation_policy": reference("P1", "default"),
            "teams": [reference("T1", "web")], "last_incident_timestamp": last,
        })
    };
    apply_change(
        model,
        event(
            "services",
            &json!({"services": [
                service("API", "api", "active", Some("2026-01-04T12:00:00Z")),
                service("DB", "db, the large one", "critical", Some("2026-01-05T03:10:00Z")),
                service("DB2", "db, the large one 2", "critical", Some("2026-01-05T03:00:00Z")),
                service("QUEUE", "queue\u{1b}[31m", "warning", Some("2026-01-05T02:40:00Z")),
                service("WIDE", "漢字仮名漢字仮名漢字仮名漢字仮名", "maintenance", None),
                service("OLD", "old", "disabled", None),
            ]}),
        ),
    );
    for (number, service, status, created_at) in [
        (1, "DB", "triggered", "2026-01-05T02:30:00Z"),
        (2, "DB", "triggered", "2026-01-05T03:10:00Z"),
        (3, "DB", "acknowledged", "2026-01-05T03:09:00Z"),
        (4, "DB2", "triggered", "2026-01-05T03:00:00Z"),
        (5, "QUEUE", "acknowledged", "2026-01-05T02:40:00Z"),
    ] {
        apply_change(model, incident(number, service, status, created_at));
    }
}

#[test]
fn services_are_sorted_worst_first() {
    let mut model = model(Screen::Services);
    fill(&mut model);
    insta::assert_snapshot!("worst_first_40x12", body(&mut model, 40, 12));
    insta::assert_snapshot!("worst_first_80x24", body(&mut model, 80, 24));
    insta::assert_snapshot!("worst_first_160x50", body(&mut model, 160, 50));
    assert!(
        screen_text(&mut model, 80, 24)
            .contains("6 services: 2 critical, 1 warning, 1 maintenance, 1 disabled")
    );
}

#[test]
fn empty_list_shows_setup_hint() {
    insta::assert_snapshot!("no_services_40x12", body(&mut model(Screen::Services), 40, 12));
}

#[test]
fn enter_filters_incident_list_by_selected_service() {
    let mut model = model(Screen::Services);
    fill(&mut model);
    press(&mut model, "<enter>");
    assert_eq!(model.screen, Screen::Incidents);
    // The filter must not also match "db, the large one 2", whose name starts with the selected service's name.
    assert_eq!(model.list.rows, [2, 1, 3]);
    assert_eq!(model.list.filter.text(), "-l service=db, the large one");
    press(&mut model, "<esc>");
    assert_eq!(model.list.rows.len(), 5);
}

#[test]
fn cursor_stays_on_its_service_when_order_changes() {
    let mut model = model(Screen::Services);
    fill(&mut model);
    press(&mut model, "jj");
    let selected_id = |model: &Model| super::super::services::sorted(model)[model.services.at].id.clone();
    assert_eq!(selected_id(&model), "QUEUE");
    // Give QUEUE the most triggered incidents, so that it moves to the top. The cursor should follow it.
    for number in 10..20 {
        apply_change(&mut model, incident(number, "QUEUE", "triggered", "2026-01-05T03:12:00Z"));
    }
    model.data.services.iter_mut().for_each(|service| service.status = "critical".to_owned());
    apply_change(&mut model, Change::Synced);
    assert_eq!((selected_id(&model).as_str(), model.services.at), ("QUEUE", 0));
}

#[test]
fn open_incident_count_is_updated_when_incident_changes() {
    let mut model = model(Screen::Services);
    fill(&mut model);
    let counts = |model: &Model| {
        let open = model.data.service_counts.get("DB").cloned().unwrap_or_default();
        (open.triggered(), open.acknowledged, open.waiting_since())
    };
    assert_eq!(counts(&model), (2, 1, Some(at("2026-01-05T02:30:00Z"))));
    apply_change(&mut model, incident(1, "DB", "acknowledged", "2026-01-05T02:30:00Z"));
    assert_eq!(counts(&model), (1, 2, Some(at("2026-01-05T03:10:00Z"))));
    // Move incident 2 to another service.
    apply_change(&mut model, incident(2, "API", "triggered", "2026-01-05T03:10:00Z"));
    assert_eq!(counts(&model), (0, 2, None));
    for number in [1, 3] {
        apply_change(&mut model, incident(number, "DB", "resolved", "2026-01-05T02:30:00Z"));
    }
    assert_eq!(model.data.service_counts.get("DB"), None);
}

#[test]
fn filter_narrows_service_list() {
    let mut model = model(Screen::Services);
    fill(&mut model);
    press(&mut model, "/warn<enter>");
    insta::assert_snapshot!("filtered_80x24", body(&mut model, 80, 24));
    press(&mut model, "/nothing such<enter>");
    assert!(body(&mut model, 80, 24).contains("nothing matches the filter"));
}
