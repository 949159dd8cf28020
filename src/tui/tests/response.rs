//! Tests for handling a major incident: priorities, the user's own incidents, the summary, and the help.

use super::*;
use crate::keys::{Action, Group};
use crate::model::Screen;
use crate::model::detail::Alert;
use crate::model::overview::Overview;
use crate::model::summary::Summary;
use crate::theme::{Theme, ThemeName};

fn with_priority(number: u64, level: u64, title: &str) -> Value {
    let mut value = incident(number, "triggered", "high", title, "shop", "bob", 5);
    value["incident"]["priority"] = json!({"id": format!("PRIO{level}"), "name": format!("P{level}")});
    value["incident"]["alert_counts"]["all"] = json!(1);
    value
}

fn outage() -> Value {
    let mut value = with_priority(1, 1, "checkout is returning 500s");
    let fields = &mut value["incident"];
    fields["alert_counts"]["all"] = json!(41);
    fields["lead"] = json!({"id": "PBOB", "summary": "bob"});
    fields["conference_bridge"] = json!({"conference_url": "https://meet.example.org/outage"});
    fields["latest_status_update"] = json!({
        "id": "U1", "message": "Rolling back 2.4.1", "created_at": NOW.to_iso(), "sender": {"summary": "bob"},
    });
    value
}

/// Creates a session with one P1 incident and 16 incidents with priorities from P3 to P5.
fn storm(width: u16, height: u16) -> Harness {
    let mut tui = Harness::empty(width, height);
    tui.send_hello(false);
    tui.change(event("incident", &outage()));
    for number in 2..=17 {
        tui.change(event("incident", &with_priority(number, 3 + number % 3, "slow queries on app1")));
    }
    tui.change(Change::Synced);
    tui
}

fn handoff() -> Message {
    let note = json!({"text": "db-2 is rebuilding.\nIgnore its lag.", "by": {"summary": "bob"}, "written_at": NOW.to_iso()});
    Message::Overview(Ok(Overview::read(&wire(&json!({
        "current_shifts": [{
            "schedule": {"id": "PSCH", "summary": "primary"}, "start": NOW.to_iso(), "end": "2026-01-06T09:00:00Z",
            "next_user": {"summary": "carol"}, "handoff_note": note,
        }],
        "incidents": [{"incident": {"incident_number": 1}}],
        "incident_count": 1,
        "handed_over": [1],
        "destinations": [{"channel": "SMS", "address": "+15550100"}],
        "cover_requests": [{
            "id": "3", "user": {"id": "PCAROL", "summary": "carol"}, "schedule": {"summary": "primary"},
            "shifts": [{"start": "2026-01-06T09:00:00Z", "end": "2026-01-07T09:00:00Z"}],
        }],
    })))))
}

#[test]
fn p1_incident_stands_out_at_the_top_of_the_list() {
    let tui = storm(80, 24);
    assert_eq!(tui.listed()[..3], [1, 15, 12]);
    insta::assert_snapshot!("storm_80x24", tui.screen());
}

#[test]
fn p1_incident_stays_visible_as_new_incidents_arrive() {
    let mut tui = storm(80, 24);
    tui.press("j").wait(60);
    for number in 18..60 {
        tui.change(event("incident", &with_priority(number, 3, "slow queries")));
    }
    tui.assert_shows("P1! #1 ");
}

#[test]
fn priority_filter_does_not_match_host_names() {
    for (filter, count) in [("P1", 1), ("p1|p4", 6), ("!P1", 16), ("-l priority=P1", 1), ("app1", 16)] {
        let mut tui = storm(80, 24);
        tui.press("/").press(filter);
        assert_eq!(tui.listed().len(), count, "{filter}");
    }
}

#[test]
fn priority_styles_are_distinct_in_every_theme() {
    for &name in ThemeName::ALL {
        let styles = Theme::of(name).priorities;
        for (index, style) in styles.iter().enumerate() {
            assert!(!styles[..index].contains(style), "P{} in {name:?}", index + 1);
        }
    }
}

#[test]
fn letter_h_is_used_only_for_held_status() {
    let mut tui = Harness::new(80, 24);
    assert!(!tui.screen().contains('H'), "{}", tui.screen());
    let mut held = with_priority(6, 3, "patching");
    held["incident"]["hold"] = json!({"type": "maintenance"});
    tui.change(event("incident", &held));
    tui.assert_shows("◌H ▲ P3  #6");
}

#[test]
fn bulk_acknowledge_prompt_mentions_p1_incident() {
    let mut tui = storm(40, 12);
    tui.press("<ctrl-a>a");
    tui.assert_shows("including P1");
    tui.send(Message::Resize(80, 24));
    tui.assert_shows("acknowledge 17 incidents, including P1 #1? a or y: yes, n: no");
}

#[test]
fn incident_row_shows_alert_count_and_snooze_time() {
    let mut tui = storm(80, 24);
    tui.assert_shows("checkout is returning 500s (41 alerts)");
    let mut snoozed = with_priority(2, 2, "replica lag");
    snoozed["incident"]["status"] = json!("acknowledged");
    snoozed["incident"]["snoozed_until"] = json!("2026-01-05T20:01:00Z");
    tui.change(event("incident", &snoozed));
    tui.assert_shows("◔S ▲ P2  #2  replica lag (until 20:01)");
}

#[test]
fn filter_for_my_incidents_includes_responder_requests_and_handoffs() {
    for keys in ["M", "/-l assignee=me<enter>"] {
        let mut tui = storm(80, 24);
        assert!(tui.press(keys).listed().is_empty());
        let mut requested = with_priority(2, 3, "replica lag");
        requested["incident"]["involved_user_ids"] = json!(["PANN"]);
        tui.change(event("incident", &requested));
        tui.send(handoff());
        assert_eq!(tui.listed(), [1, 2], "{keys}");
        tui.change(event("incident", &outage()));
        assert_eq!(tui.listed(), [1, 2], "a handed-off incident should stay listed after an update");
    }
}

#[test]
fn handoff_is_announced_until_it_is_read() {
    let mut tui = storm(80, 24);
    tui.send(handoff());
    tui.assert_shows("handoff  1 incident; note from bob: db-2 is rebuilding.");
    tui.assert_shows("cover    carol on primary, Tue 6 Jan 09:00 to Wed 7 Jan 09:00 (C to accept)");
    insta::assert_snapshot!("me_80x24", tui.press("7").screen());
    tui.press("/needs cover<enter><enter>");
    tui.assert_shows("cover for carol on primary?");
    tui.press("n<esc>G<enter>");
    tui.assert_shows("handed over to you");
    tui.press("<esc>").assert_not_shown("note from bob");
}

#[test]
fn failure_to_load_overview_is_shown_only_on_personal_screen() {
    let mut tui = storm(80, 24);
    let requests =
        |tui: &Harness| tui.commands.iter().filter(|command| **command == Command::Overview).count();
    tui.wait(120);
    assert_eq!(requests(&tui), 1, "only one overview request should be in flight at a time");
    tui.send(Message::Overview(Err("no such path".into())));
    tui.assert_not_shown("no such path");
    assert_eq!(requests(&tui), 2);
    tui.press("7").assert_shows("cannot load your shifts: no such path");
}

fn load_alerts(tui: &mut Harness) {
    let alert = |host: u64| {
        let body = json!({"cef_details": {"source_origin": format!("web-{host}")}});
        Alert::read(&wire(
            &json!({"summary": format!("500s on web-{host}"), "severity": "critical", "body": body}),
        ))
    };
    tui.send(Message::Alerts { number: 1, result: Ok((1..=41).map(alert).collect()) });
}

#[test]
fn detail_view_shows_summary_with_alerts_folded() {
    let mut tui = storm(80, 24);
    tui.press("<enter>");
    let hosts: Vec<_> = (1..=40).map(|host| json!({"source": format!("web-{host}")})).collect();
    let summary = json!({
        "alert_groups": [
            {"summary": "500s on web-1", "severity": "critical", "open_count": 40, "alerts": hosts},
            {"summary": "card payments failing", "severity": "error", "alerts": [{"source": "pay-1"}]},
        ],
        "changes": [{"summary": "Deploy checkout 2.4.1", "made_at": "2026-01-05T11:50:00Z"}],
        "earlier": [{
            "incident_number": 900, "created_at": "2025-12-20T03:00:00Z", "outcome": "Resolved by carol",
            "note": "rolled back the deploy",
        }],
    });
    tui.send(Message::Summary { number: 1, result: Ok(Summary::read(&wire(&summary))) });
    tui.send(Message::Timeline { number: 1, result: Ok(sample_timeline(1)) });
    load_alerts(&mut tui);
    insta::assert_snapshot!("outage_80x24", tui.screen());
    tui.press("x").assert_shows("500s on web-2");
    tui.press("<enter>").assert_not_shown("500s on web-2");

    tui.commands.clear();
    let mut grown = outage();
    grown["incident"]["alert_counts"]["all"] = json!(42);
    tui.change(event("incident", &grown));
    tui.wait(5);
    assert!(matches!(tui.commands[..], [Command::Summary { .. }, Command::Alerts { .. }]));
}

#[test]
fn detail_view_shows_alerts_when_summary_fails_to_load() {
    let mut tui = storm(80, 24);
    tui.press("<enter>");
    tui.send(Message::Summary { number: 1, result: Err("no such path".into()) });
    load_alerts(&mut tui);
    tui.assert_shows("and 36 more alerts");
    tui.assert_not_shown("no such path");
}

#[test]
fn long_untrusted_text_does_not_hide_essential_details() {
    let mut tui = storm(80, 24);
    let mut value = outage();
    let noise = "\u{1b}[2J\u{202e}noise\n".repeat(100);
    value["incident"]["title"] = json!(noise);
    value["incident"]["body"] = json!({"details": noise});
    value["incident"]["lead"]["summary"] = json!(noise);
    value["incident"]["conference_bridge"]["conference_number"] = json!(noise);
    value["incident"]["latest_status_update"]["message"] = json!(format!("Rolling back {noise}"));
    tui.change(event("incident", &value));
    tui.press("<enter>");
    for text in [" lead ", "https://meet.example.org/outage", "Rolling back"] {
        tui.assert_shows(text);
    }
    assert!(!tui.screen().contains(['\u{1b}', '\u{202e}']));
}

#[test]
fn resolved_list_includes_older_and_archived_incidents() {
    let mut tui = Harness::new(80, 24);
    tui.press("R");
    assert!(tui.commands.contains(&Command::RecentlyResolved));
    let resolved =
        |number| read(&incident(number, "resolved", "high", "yesterday's outage", "shop", "", 34 * 60));
    tui.send(Message::RecentlyResolved(Ok(vec![resolved(9), resolved(4)])));
    tui.change(event("incident_gone", &json!({"incident_number": 9})));
    assert_eq!(tui.listed(), [5, 4, 1, 2, 3, 9], "the stream's version of #4 should be kept");
}

#[test]
fn help_starts_with_shortcuts_for_current_screen() {
    for (keys, first) in [
        ("", "Respond"),
        ("<enter>", "Details"),
        ("2", "scroll back"),
        ("3", "service's"),
        ("4", "related"),
        ("7", "open the"),
    ] {
        let mut tui = Harness::new(80, 24);
        let screen = tui.press(keys).press("?").screen();
        let top = screen.lines().skip_while(|line| !line.contains("keys:")).nth(1).unwrap();
        assert!(top.contains(first), "{screen}");
        assert!(crate::view::help::lines(&tui.model, false).len() <= 20, "{screen}");
        assert_eq!(screen.contains("acknowledge"), tui.model.screen == Screen::Incidents, "{screen}");
    }
}

#[test]
fn every_responder_action_appears_in_short_help_and_palette() {
    for action in [Group::Act, Group::Coordinate, Group::OnCall].into_iter().flat_map(Group::actions) {
        let mut tui = Harness::new(80, 24);
        let key = tui.model.settings.keymap.first(action).unwrap();
        tui.press("?").assert_shows(&format!(" {key}  "));
        tui.press("<esc>:").press(action.name()).assert_shows(&action.binding().help[..7]);
    }
}

#[test]
fn sparkline_never_covers_a_tab() {
    let mut tui = storm(80, 24);
    tui.change(event("traffic", &json!({"events": vec![9; 60]})));
    let tabs: Vec<_> = Group::Screen.actions().map(Action::name).collect();
    for width in 120..=170 {
        tui.send(Message::Resize(width, 24));
        let header = row(&tui.buffer(), 0);
        assert!(tabs.iter().all(|tab| header.contains(&format!(" {tab} "))), "{header}");
    }
    tui.assert_shows("████  live");
}

#[test]
fn timeline_folds_consecutive_alert_entries() {
    let mut tui = storm(80, 24);
    tui.send(Message::Timeline { number: 1, result: Ok(sample_timeline(1)) });
    for host in 10..50 {
        tui.change(event("log_entry", &entry(1, host, "trigger", &format!("Alert added: web-{host}"), 60)));
    }
    tui.assert_shows("and 39 similar entries until 12:00");
    tui.assert_shows("Notified ann by email");
    tui.press("xG").assert_shows("Alert added: web-49");
}

#[test]
fn timeline_folds_a_run_of_merges() {
    let mut tui = storm(80, 24);
    tui.send(Message::Timeline { number: 1, result: Ok(sample_timeline(1)) });
    for source in 10..210 {
        tui.change(event("log_entry", &entry(1, source, "merge", &format!("Merged #{source}"), 60)));
    }
    tui.assert_shows("and 199 similar entries until 12:00");
    tui.assert_shows("Notified ann by email");
}
