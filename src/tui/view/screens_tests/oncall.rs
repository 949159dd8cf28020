//! Tests for the on-call chart and the schedule details.

use jiff::tz::TimeZone;
use serde_json::json;

use super::*;
use crate::model::oncall_data::{OnCallResponse, Policy, Schedule, ScheduleResult, TimeRange, Zoom};

fn entry(start: &str, end: &str, user: &str) -> Value {
    json!({"start": start, "end": end, "user": reference(&format!("U{}", user.to_uppercase()), user)})
}

fn schedule(
    id: &str,
    name: &str,
    overrides: &[Value],
    layers: &[(&str, Vec<Value>)],
    final_entries: &[Value],
) -> Schedule {
    let layers: Vec<_> = layers
        .iter()
        .map(|(name, entries)| json!({"name": name, "rendered_schedule_entries": entries}))
        .collect();
    Schedule::read(&wire(&json!({
        "id": id, "name": name, "time_zone": "Europe/Berlin",
        "overrides_subschedule": {"rendered_schedule_entries": overrides},
        "schedule_layers": layers,
        "final_schedule": {"rendered_schedule_entries": final_entries},
        "escalation_policies": [reference("P1", "default")],
    })))
}

fn response() -> OnCallResponse {
    let ann = "2026-01-04T20:00:00Z";
    let bob = "2026-01-05T08:00:00Z";
    let primary = schedule(
        "S1",
        "primary",
        &[entry("2026-01-05T04:00:00Z", "2026-01-05T06:00:00Z", "漢字仮名")],
        &[
            (
                "Nights",
                vec![entry(ann, bob, "ann"), entry("2026-01-05T20:00:00Z", "2026-01-06T08:00:00Z", "bob")],
            ),
            ("Always carol", vec![entry("2026-01-01T00:00:00Z", "2026-01-05T10:00:00Z", "carol\u{1b}[31m")]),
        ],
        &[
            entry(ann, "2026-01-05T04:00:00Z", "ann"),
            entry("2026-01-05T04:00:00Z", "2026-01-05T06:00:00Z", "漢字仮名"),
            entry("2026-01-05T06:00:00Z", bob, "ann"),
            entry(bob, "2026-01-05T10:00:00Z", "carol\u{1b}[31m"),
            entry("2026-01-05T20:00:00Z", "2026-01-06T08:00:00Z", "bob"),
        ],
    );
    // This schedule has a one-minute gap.
    let second = schedule(
        "S2",
        "secondary, of a long name that is cut",
        &[],
        &[],
        &[
            entry("2026-01-01T00:00:00Z", "2026-01-05T05:00:00Z", "bob"),
            entry("2026-01-05T05:01:00Z", "2026-01-20T00:00:00Z", "carol"),
        ],
    );
    let target = |id: &str, kind: &str, name: &str| json!({"id": id, "type": kind, "summary": name});
    let policy = Policy::read(&wire(&json!({"id": "P1", "name": "default", "escalation_rules": [
        {"targets": [target("S1", "schedule_reference", "primary")]},
        {"targets": [target("S2", "schedule_reference", "secondary"), target("UANN", "user_reference", "ann")]},
        {"targets": [target("S9", "schedule_reference", "lost")]},
    ]})));
    let failed = ScheduleResult::Failed {
        schedule: crate::model::read::Reference { id: "S3".to_owned(), name: "third".to_owned() },
        reason: "the server refused".to_owned(),
    };
    OnCallResponse {
        schedules: vec![ScheduleResult::Loaded(primary), ScheduleResult::Loaded(second), failed],
        policies: vec![policy],
        more: false,
    }
}

fn oncalls(model: &mut Model) -> Vec<Command> {
    let on = |level: u64, user: &str| {
        json!({
            "escalation_policy": reference("P1", "default"), "escalation_level": level,
            "user": reference(&format!("U{}", user.to_uppercase()), user),
        })
    };
    apply_change(model, event("oncalls", &json!({"oncalls": [on(1, "ann"), on(2, "bob"), on(2, "ann")]})))
}

pub(super) fn fill(model: &mut Model) {
    oncalls(model);
    let window = TimeRange { from: at("2026-01-01T00:00:00Z"), until: at("2026-01-20T00:00:00Z") };
    update(model, Message::OnCallData { window, result: Ok(response()) });
}

/// Returns the time range that the commands request, or `None` if they request no on-call data.
fn requested_range(commands: &[Command]) -> Option<TimeRange> {
    commands.iter().find_map(|command| match command {
        Command::LoadOnCallData { window, .. } => Some(*window),
        _ => None,
    })
}

#[test]
fn chart_renders_overnight_shifts() {
    let mut model = model(Screen::Oncall);
    fill(&mut model);
    insta::assert_snapshot!("night_chart_40x12", body(&mut model, 40, 12));
    insta::assert_snapshot!("night_chart_80x24", body(&mut model, 80, 24));
    insta::assert_snapshot!("night_chart_160x50", body(&mut model, 160, 50));
    model.settings.icons = false;
    model.settings.zone = TimeZone::get("Asia/Kolkata").unwrap();
    insta::assert_snapshot!("night_chart_80x18", body(&mut model, 80, 18));
}

#[test]
fn time_before_schedule_start_is_a_gap_only_if_in_the_future() {
    let mut model = model(Screen::Oncall);
    let window = TimeRange { from: at("2026-01-01T00:00:00Z"), until: at("2026-01-20T00:00:00Z") };
    // The current time is 03:12.
    for (start, has_gap) in [("2026-01-05T02:00:00Z", false), ("2026-01-05T09:00:00Z", true)] {
        let shifts = json!([entry(start, "2026-02-01T00:00:00Z", "ann")]);
        let value = json!({
            "id": "S1", "name": "primary", "time_zone": "UTC",
            "schedule_layers": [{"name": "weekly", "start": start, "rendered_schedule_entries": shifts}],
            "final_schedule": {"rendered_schedule_entries": shifts},
        });
        let schedules = vec![ScheduleResult::Loaded(Schedule::read(&wire(&value)))];
        let result = Ok(OnCallResponse { schedules, policies: Vec::new(), more: false });
        update(&mut model, Message::OnCallData { window, result });
        let text = body(&mut model, 120, 24);
        assert_eq!(text.contains("nobody!"), has_gap, "{start}\n{text}");
    }
}

#[test]
fn chart_zooms_out_and_in() {
    let mut model = model(Screen::Oncall);
    fill(&mut model);
    press(&mut model, "--");
    insta::assert_snapshot!("zoom_80x14", body(&mut model, 80, 14));
    press(&mut model, "++++");
    assert_eq!(model.oncall_data.zoom, Zoom::Hours);
    insta::assert_snapshot!("zoom_80x14_2", body(&mut model, 80, 14));
}

#[test]
fn escape_key_scrolls_chart_back_to_current_time() {
    let mut model = model(Screen::Oncall);
    fill(&mut model);
    let now = body(&mut model, 80, 24);
    press(&mut model, "lll<left>");
    assert_eq!(model.oncall_data.scroll, 12 * 3600);
    assert!(!body(&mut model, 80, 24).contains('▼'));
    press(&mut model, "<esc>");
    assert_eq!(body(&mut model, 80, 24), now);
    press(&mut model, "<esc>");
    assert_eq!(model.screen, Screen::Incidents);
}

#[test]
fn enter_opens_schedule_details() {
    let mut model = model(Screen::Oncall);
    fill(&mut model);
    press(&mut model, "<enter>");
    assert!(model.notice.as_ref().unwrap().text.contains("no schedule selected"));
    press(&mut model, "j<enter>");
    insta::assert_snapshot!("single_schedule_80x24", body(&mut model, 80, 24));
    insta::assert_snapshot!("single_schedule_40x12", body(&mut model, 40, 12));
    press(&mut model, "<esc>");
    assert!(body(&mut model, 80, 24).contains("overrides"), "the chart again");
    assert_eq!(model.screen, Screen::Oncall);
}

#[test]
fn gaps_and_overrides_are_visible_without_color() {
    let mut model = model(Screen::Oncall);
    fill(&mut model);
    model.settings.theme = Theme::of(ThemeName::Mono);
    let buffer = buffer(&mut model, 160, 24);
    let final_row = (0..24).find(|y| row(&buffer, *y).contains(" final")).unwrap();
    let text = row(&buffer, final_row);
    assert!(text.contains("!nobody!") && text.contains('═'), "{text}");
    let gap = (0..160).find(|x| buffer[(*x, final_row)].symbol() == "!").unwrap();
    let reversed = ratatui::style::Modifier::REVERSED;
    assert!(buffer[(gap, final_row)].modifier.contains(reversed));
}

#[test]
fn shifts_are_fetched_only_when_visible_and_stale() {
    let mut model = model(Screen::Incidents);
    assert_eq!(requested_range(&oncalls(&mut model)), None, "nobody looks");
    let window = requested_range(&press(&mut model, "2")).unwrap();
    assert_eq!((window.from, window.until), (at("2026-01-03T23:00:00Z"), at("2026-01-06T23:00:00Z")));
    // Only one request is in flight at a time.
    assert_eq!(requested_range(&oncalls(&mut model)), None);
    let commands = update(&mut model, Message::OnCallData { window, result: Ok(response()) });
    assert!(requested_range(&commands).is_some(), "it changed meanwhile");
    let commands = update(&mut model, Message::OnCallData { window, result: Ok(response()) });
    assert_eq!(requested_range(&commands), None);
    assert_eq!(requested_range(&press(&mut model, "l")), None, "that was answered with it");
    assert!(requested_range(&press(&mut model, "llll")).is_some());
}

#[test]
fn failed_request_is_reported_and_retried() {
    let mut model = model(Screen::Oncall);
    let window = requested_range(&oncalls(&mut model)).unwrap();
    let retry_delay = std::time::Duration::from_secs(5);
    let failed = Message::OnCallData { window, result: Err(("the server is down".to_owned(), retry_delay)) };
    assert_eq!(requested_range(&update(&mut model, failed.clone())), None);
    insta::assert_snapshot!("request_failed_80x12", body(&mut model, 80, 12));
    let now = model.now;
    assert_eq!(requested_range(&update(&mut model, Message::Tick(now.plus(retry_delay / 2)))), None);
    let commands = update(&mut model, Message::Tick(now.plus(retry_delay)));
    assert_eq!(commands, [Command::LoadOnCallData { window, tries: 1 }]);
    // After a failure, the previously loaded data stays on screen, marked with its age.
    update(&mut model, Message::OnCallData { window, result: Ok(response()) });
    oncalls(&mut model);
    update(&mut model, failed);
    let drawn = body(&mut model, 80, 24);
    assert!(
        drawn.contains("the server is down") && drawn.contains("stale for 0s") && drawn.contains("final"),
        "{drawn}"
    );
}

#[test]
fn no_requests_are_sent_while_offline() {
    let mut model = model(Screen::Oncall);
    let retry_at = model.now;
    model.connection = ConnectionState::Offline { since: model.now, retry_at, reason: "gone".to_owned() };
    model.oncall_data.mark_outdated();
    assert!(press(&mut model, "lll").is_empty());
    assert_eq!(body(&mut model, 80, 24).lines().nth(1), Some("  unavailable offline"));
}

#[test]
fn empty_chart_shows_setup_hint() {
    let mut model = model(Screen::Oncall);
    let window = TimeRange { from: at("2026-01-01T00:00:00Z"), until: at("2026-01-20T00:00:00Z") };
    let empty = OnCallResponse { schedules: Vec::new(), policies: Vec::new(), more: false };
    update(&mut model, Message::OnCallData { window, result: Ok(empty) });
    insta::assert_snapshot!("no_schedules_40x12", body(&mut model, 40, 12));
}

#[test]
fn axis_day_labels_are_correct_across_dst_changes() {
    for (now, night) in [("2026-03-28T22:00:00Z", "Sun 29"), ("2026-10-24T22:00:00Z", "Sun 25")] {
        let mut model = model(Screen::Oncall);
        model.settings.zone = TimeZone::get("Europe/Berlin").unwrap();
        update(&mut model, Message::Tick(at(now)));
        press(&mut model, "-");
        let axis = body(&mut model, 160, 24);
        assert!(axis.lines().next().unwrap().contains(night), "{axis}");
    }
}

#[test]
fn filter_hides_rows_that_do_not_match() {
    let mut model = model(Screen::Oncall);
    fill(&mut model);
    press(&mut model, "/secondary, of<enter>");
    let drawn = body(&mut model, 80, 24);
    assert!(drawn.contains("secondary, of") && !drawn.contains("Nights"), "{drawn}");
}
