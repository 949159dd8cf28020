//! Running a major incident: priorities, the user's own incidents, the summary, and the help.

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

/// A P1, then 16 incidents of P3 to P5.
fn storm(width: u16, height: u16) -> Harness {
    let mut world = Harness::empty(width, height);
    world.send_hello(false);
    world.change(event("incident", &outage()));
    for number in 2..=17 {
        world.change(event("incident", &with_priority(number, 3 + number % 3, "slow queries on app1")));
    }
    world.change(Change::Synced);
    world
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
fn p1_is_first_and_marked() {
    let world = storm(80, 24);
    assert_eq!(world.listed()[..3], [1, 15, 12]);
    insta::assert_snapshot!("storm_80x24", world.screen());
}

#[test]
fn unattended_list_keeps_the_p1_on_screen() {
    let mut world = storm(80, 24);
    world.press("j").wait(60);
    for number in 18..60 {
        world.change(event("incident", &with_priority(number, 3, "slow queries")));
    }
    world.assert_shows("P1! #1 ");
}

#[test]
fn filters_find_priorities_but_not_hosts() {
    for (filter, count) in [("P1", 1), ("p1|p4", 6), ("!P1", 16), ("-l priority=P1", 1), ("app1", 16)] {
        let mut world = storm(80, 24);
        world.press("/").press(filter);
        assert_eq!(world.listed().len(), count, "{filter}");
    }
}

#[test]
fn priorities_differ_in_every_theme() {
    for &name in ThemeName::ALL {
        let styles = Theme::of(name).priorities;
        for (index, style) in styles.iter().enumerate() {
            assert!(!styles[..index].contains(style), "P{} in {name:?}", index + 1);
        }
    }
}

#[test]
fn h_only_means_held() {
    let mut world = Harness::new(80, 24);
    assert!(!world.screen().contains('H'), "{}", world.screen());
    let mut held = with_priority(6, 3, "patching");
    held["incident"]["hold"] = json!({"type": "maintenance"});
    world.change(event("incident", &held));
    world.assert_shows("◌H ▲ P3  #6");
}

#[test]
fn bulk_acknowledge_names_its_p1() {
    let mut world = storm(40, 12);
    world.press("<ctrl-a>a");
    world.assert_shows("including P1");
    world.send(Message::Resize(80, 24));
    world.assert_shows("acknowledge 17 incidents, including P1 #1? a or y: yes, n: no");
}

#[test]
fn rows_show_alert_counts_and_snoozes() {
    let mut world = storm(80, 24);
    world.assert_shows("checkout is returning 500s (41 alerts)");
    let mut snoozed = with_priority(2, 2, "replica lag");
    snoozed["incident"]["status"] = json!("acknowledged");
    snoozed["incident"]["snoozed_until"] = json!("2026-01-05T20:01:00Z");
    world.change(event("incident", &snoozed));
    world.assert_shows("◔S ▲ P2  #2  replica lag (until 20:01)");
}

#[test]
fn mine_includes_requested_and_handed_over_incidents() {
    for keys in ["M", "/-l assignee=me<enter>"] {
        let mut world = storm(80, 24);
        assert!(world.press(keys).listed().is_empty());
        let mut requested = with_priority(2, 3, "replica lag");
        requested["incident"]["involved_user_ids"] = json!(["PANN"]);
        world.change(event("incident", &requested));
        world.send(handoff());
        assert_eq!(world.listed(), [1, 2], "{keys}");
        world.change(event("incident", &outage()));
        assert_eq!(world.listed(), [1, 2], "an update keeps it handed over");
    }
}

#[test]
fn handoff_is_announced_until_it_is_read() {
    let mut world = storm(80, 24);
    world.send(handoff());
    world.assert_shows("handoff  1 incident; note from bob: db-2 is rebuilding.");
    world.assert_shows("cover    carol on primary, Tue 6 Jan 09:00 to Wed 7 Jan 09:00 (C to accept)");
    insta::assert_snapshot!("me_80x24", world.press("7").screen());
    world.press("/needs cover<enter><enter>");
    world.assert_shows("cover for carol on primary?");
    world.press("n<esc>G<enter>");
    world.assert_shows("handed over to you");
    world.press("<esc>").assert_not_shown("note from bob");
}

#[test]
fn overview_is_polled_and_optional() {
    let mut world = storm(80, 24);
    let requests =
        |world: &Harness| world.commands.iter().filter(|command| **command == Command::Overview).count();
    world.wait(120);
    assert_eq!(requests(&world), 1, "one at a time");
    world.send(Message::Overview(Err("no such path".into())));
    world.assert_not_shown("no such path");
    assert_eq!(requests(&world), 2);
    world.press("7").assert_shows("cannot load your shifts: no such path");
}

fn load_alerts(world: &mut Harness) {
    let alert = |host: u64| {
        let body = json!({"cef_details": {"source_origin": format!("web-{host}")}});
        Alert::read(&wire(
            &json!({"summary": format!("500s on web-{host}"), "severity": "critical", "body": body}),
        ))
    };
    world.send(Message::Alerts { number: 1, result: Ok((1..=41).map(alert).collect()) });
}

#[test]
fn details_start_with_a_summary_and_fold_alerts() {
    let mut world = storm(80, 24);
    world.press("<enter>");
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
    world.send(Message::Summary { number: 1, result: Ok(Summary::read(&wire(&summary))) });
    world.send(Message::Timeline { number: 1, result: Ok(sample_timeline(1)) });
    load_alerts(&mut world);
    insta::assert_snapshot!("outage_80x24", world.screen());
    world.press("x").assert_shows("500s on web-2");
    world.press("<enter>").assert_not_shown("500s on web-2");

    world.commands.clear();
    let mut grown = outage();
    grown["incident"]["alert_counts"]["all"] = json!(42);
    world.change(event("incident", &grown));
    world.wait(5);
    assert!(matches!(world.commands[..], [Command::Summary { .. }, Command::Alerts { .. }]));
}

#[test]
fn details_work_without_a_summary() {
    let mut world = storm(80, 24);
    world.press("<enter>");
    world.send(Message::Summary { number: 1, result: Err("no such path".into()) });
    load_alerts(&mut world);
    world.assert_shows("and 36 more alerts");
    world.assert_not_shown("no such path");
}

#[test]
fn long_hostile_text_leaves_the_briefing_on_the_first_screen() {
    let mut world = storm(80, 24);
    let mut value = outage();
    let noise = "\u{1b}[2J\u{202e}noise\n".repeat(100);
    value["incident"]["title"] = json!(noise);
    value["incident"]["body"] = json!({"details": noise});
    value["incident"]["lead"]["summary"] = json!(noise);
    value["incident"]["conference_bridge"]["conference_number"] = json!(noise);
    value["incident"]["latest_status_update"]["message"] = json!(format!("Rolling back {noise}"));
    world.change(event("incident", &value));
    world.press("<enter>");
    for text in [" lead ", "https://meet.example.org/outage", "Rolling back"] {
        world.assert_shows(text);
    }
    assert!(!world.screen().contains(['\u{1b}', '\u{202e}']));
}

#[test]
fn resolved_list_includes_yesterday_and_archived_incidents() {
    let mut world = Harness::new(80, 24);
    world.press("R");
    assert!(world.commands.contains(&Command::RecentlyResolved));
    let resolved =
        |number| read(&incident(number, "resolved", "high", "yesterday's outage", "shop", "", 34 * 60));
    world.send(Message::RecentlyResolved(Ok(vec![resolved(9), resolved(4)])));
    world.change(event("incident_gone", &json!({"incident_number": 9})));
    assert_eq!(world.listed(), [5, 4, 1, 2, 3, 9], "the stream's version of #4 is kept");
}

#[test]
fn help_fits_and_starts_with_the_current_screen() {
    for (keys, first) in [
        ("", "Respond"),
        ("<enter>", "Details"),
        ("2", "scroll back"),
        ("3", "service's"),
        ("4", "related"),
        ("7", "open the"),
    ] {
        let mut world = Harness::new(80, 24);
        let screen = world.press(keys).press("?").screen();
        let top = screen.lines().skip_while(|line| !line.contains("keys:")).nth(1).unwrap();
        assert!(top.contains(first), "{screen}");
        assert!(crate::view::help::lines(&world.model, false).len() <= 20, "{screen}");
        assert_eq!(screen.contains("acknowledge"), world.model.screen == Screen::Incidents, "{screen}");
    }
}

#[test]
fn every_responder_action_is_in_the_short_help_and_the_palette() {
    for action in [Group::Act, Group::Coordinate, Group::OnCall].into_iter().flat_map(Group::actions) {
        let mut world = Harness::new(80, 24);
        let key = world.model.settings.keymap.first(action).unwrap();
        world.press("?").assert_shows(&format!(" {key}  "));
        world.press("<esc>:").press(action.name()).assert_shows(&action.binding().help[..7]);
    }
}

#[test]
fn sparkline_never_covers_a_tab() {
    let mut world = storm(80, 24);
    world.change(event("traffic", &json!({"events": vec![9; 60]})));
    let tabs: Vec<_> = Group::Screen.actions().map(Action::name).collect();
    for width in 120..=170 {
        world.send(Message::Resize(width, 24));
        let header = row(&world.buffer(), 0);
        assert!(tabs.iter().all(|tab| header.contains(&format!(" {tab} "))), "{header}");
    }
    world.assert_shows("████  live");
}

#[test]
fn timeline_folds_runs_of_alerts_until_it_is_unfolded() {
    let mut world = storm(80, 24);
    world.send(Message::Timeline { number: 1, result: Ok(sample_timeline(1)) });
    for host in 10..50 {
        world.change(event("log_entry", &entry(1, host, "trigger", &format!("Alert added: web-{host}"), 60)));
    }
    world.assert_shows("and 39 similar entries until 12:00");
    world.assert_shows("Notified ann by email");
    world.press("xG").assert_shows("Alert added: web-49");
}
