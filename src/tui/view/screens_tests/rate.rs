//! Tests for the chart of events per minute.

use serde_json::json;

use super::*;

pub(super) fn fill(model: &mut Model) {
    let events: Vec<u64> = (0..60).map(|n| if n == 40 { 120 } else { (n * 7) % 30 }).collect();
    apply_change(model, event("traffic", &json!({"events": events})));
}

#[test]
fn chart_renders_the_last_hour() {
    let mut model = model(Screen::Rate);
    fill(&mut model);
    super::services::fill(&mut model);
    insta::assert_snapshot!("hour_chart_40x12", body(&mut model, 40, 12));
    insta::assert_snapshot!("hour_chart_80x24", body(&mut model, 80, 24));
    insta::assert_snapshot!("hour_chart_160x50", body(&mut model, 160, 50));
    model.settings.icons = false;
    insta::assert_snapshot!("hour_chart_80x16", body(&mut model, 80, 16));
}

#[test]
fn placeholder_is_shown_until_traffic_data_arrives() {
    insta::assert_snapshot!("before_first_response_40x12", body(&mut model(Screen::Rate), 40, 12));
}

#[test]
fn single_event_stays_visible_next_to_a_spike() {
    let mut model = model(Screen::Rate);
    let mut events = vec![0; 60];
    (events[0], events[30], events[59]) = (u64::MAX / 100, 1, 0);
    apply_change(&mut model, event("traffic", &json!({"events": events})));
    let drawn = body(&mut model, 80, 24);
    assert_eq!(drawn.matches('▁').count(), 1, "{drawn}");
    // Opening an incident adds a second small bar, in the row of opened incidents.
    apply_change(&mut model, incident(1, "DB", "triggered", NOW));
    assert_eq!(body(&mut model, 80, 24).matches('▁').count(), 2);
}

#[test]
fn header_sparkline_shows_recent_traffic() {
    let mut model = model(Screen::Rate);
    assert_eq!(super::super::rate::sparkline(&model, 10), None);
    apply_change(
        &mut model,
        event("traffic", &json!({"events": (0..60).map(|n| n % 5).collect::<Vec<_>>()})),
    );
    let line = super::super::rate::sparkline(&model, 10).unwrap();
    assert_eq!(line.to_string(), "·▂▄▆█·▂▄▆█");
}
