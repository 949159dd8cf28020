//! Tests for the incident list: ordering, the cursor, filters, selection and freezing.

use super::*;
use crate::model::Screen;

#[test]
fn cursor_stays_on_its_incident_when_list_changes() {
    let mut tui = Harness::new(80, 24);
    assert_eq!(tui.listed(), [5, 4, 1, 2, 3]);
    tui.press("jj");
    assert_eq!(tui.model.list.cursor, Some(1));
    tui.change(event("incident", &incident(6, "triggered", "high", "new", "web", "ann", 0)));
    assert_eq!(tui.listed(), [6, 5, 4, 1, 2, 3]);
    assert_eq!((tui.model.list.cursor, tui.model.list.at), (Some(1), 3));
    // When the incident under the cursor leaves the list, the cursor moves to the next one.
    tui.change(event("incident", &incident(1, "resolved", "high", "disk", "database", "ann", 90)));
    assert_eq!((tui.model.list.cursor, tui.model.list.at), (Some(2), 3));
    tui.change(event("incident_gone", &json!({"incident_number": 6})));
    assert_eq!((tui.listed(), tui.model.list.at), (vec![5, 4, 2, 3], 2));
}

#[test]
fn navigation_keys_move_cursor() {
    let mut tui = Harness::empty(80, 24);
    tui.send_hello(false);
    for number in 1..=100 {
        tui.change(event("incident", &incident(number, "triggered", "high", "x", "web", "ann", 1)));
    }
    tui.change(Change::Synced);
    tui.press("S");
    for (keys, row) in [
        ("G", 99),
        ("g", 0),
        ("j", 1),
        ("<down><down>", 3),
        ("k", 2),
        ("<end>", 99),
        ("gg", 0),
        ("<pgdn>", 11),
        ("<ctrl-u>", 6),
        ("k", 5),
        ("kkkkkkk", 0),
    ] {
        tui.press(keys);
        assert_eq!(tui.model.list.at, row, "after {keys}\n{}", tui.screen());
        assert!(tui.screen().contains(&format!("{}/100", row + 1)));
    }
}

#[test]
fn filter_is_applied_as_the_user_types() {
    for (filter, expected) in [
        ("disk", vec![1]),
        ("DISK", vec![1]),
        ("!disk", vec![5, 4, 2, 3]),
        ("disk|lag", vec![1, 2]),
        ("full.*db", vec![1]),
        ("db-1.*full", vec![]),
        ("^#4", vec![4]),
        ("low$", vec![3]),
        ("-f ckt500", vec![4]),
        ("-f zzz", vec![]),
        ("-l service=data", vec![1, 2]),
        ("-l urgency=low", vec![3]),
        ("-l status=ack", vec![2]),
        ("-l assignee=me", vec![1, 3]),
        ("-l assignee=", vec![5]),
        ("-l assignee=ann,urgency=high", vec![1]),
        ("队列", vec![5]),
        ("", vec![5, 4, 1, 2, 3]),
    ] {
        let mut tui = Harness::new(80, 24);
        tui.press("/").press(filter);
        assert_eq!(tui.listed(), expected, "wrong incidents listed while typing {filter}");
        tui.press("<enter>");
        assert_eq!(tui.listed(), expected, "after {filter}");
        assert!(tui.model.overlay.is_none());
    }
}

#[test]
fn invalid_filter_shows_error_until_canceled() {
    let mut tui = Harness::new(80, 24);
    tui.press("/disk<enter>");
    tui.assert_shows("filter /disk");
    tui.press("/-l colour=red");
    tui.assert_shows("unknown key `colour`");
    tui.press("<enter>");
    assert!(tui.model.overlay.is_some());
    tui.press("<esc>");
    assert_eq!(tui.listed(), [1]);
    tui.press("<esc>");
    assert_eq!(tui.listed().len(), 5);
}

#[test]
fn each_screen_has_its_own_filter() {
    let mut tui = Harness::new(80, 24);
    tui.press("/disk<enter>3/web<enter>");
    tui.assert_shows("web");
    tui.assert_not_shown("database");
    tui.press("1");
    assert_eq!(tui.listed(), [1]);
    tui.press("3");
    tui.assert_shows("filter /web");
    tui.press("<esc><esc>");
    assert_eq!(tui.model.screen, Screen::Incidents);
}

#[test]
fn filtered_list_is_updated_when_an_incident_changes() {
    let mut tui = Harness::new(80, 24);
    tui.press("/-l status=trig<enter>");
    assert_eq!(tui.listed(), [5, 4, 1, 3]);
    tui.change(event("incident", &incident(2, "triggered", "high", "again", "database", "bob", 60)));
    assert_eq!(tui.listed(), [5, 4, 2, 1, 3]);
    tui.change(event("incident", &incident(4, "acknowledged", "high", "x", "shop", "carol", 12)));
    assert_eq!(tui.listed(), [5, 2, 1, 3]);
}

#[test]
fn selection_supports_single_rows_ranges_and_select_all() {
    let mut tui = Harness::new(80, 24);
    let selected = |tui: &Harness| tui.model.list.selected.iter().copied().collect::<Vec<_>>();
    tui.press("  ");
    assert_eq!((selected(&tui), tui.model.list.at), (vec![4, 5], 2));
    tui.assert_shows("2 selected");
    tui.press("vj");
    assert_eq!(selected(&tui), [1, 2, 4, 5]);
    tui.press("k");
    assert_eq!(selected(&tui), [1, 4, 5]);
    tui.press("v<esc>");
    assert!(selected(&tui).is_empty());
    tui.press("<ctrl-a>");
    assert_eq!(selected(&tui), [1, 2, 3, 4, 5]);
    tui.press("<ctrl-a>");
    assert!(selected(&tui).is_empty());
    // Rows that the filter hides are deselected.
    tui.press("<ctrl-a>/disk<enter>");
    assert_eq!(selected(&tui), [1]);
}

#[test]
fn frozen_list_counts_new_incidents_without_changing_its_rows() {
    let mut tui = Harness::new(80, 24);
    tui.press("f");
    tui.change(event("incident", &incident(6, "triggered", "high", "new", "web", "ann", 0)));
    tui.change(event("incident", &incident(1, "resolved", "high", "disk", "database", "ann", 90)));
    tui.change(event("incident_gone", &json!({"incident_number": 3})));
    assert_eq!(tui.listed(), [5, 4, 1, 2, 3]);
    tui.assert_shows("frozen, 1 new");
    tui.assert_shows("✓R");
    tui.assert_shows("#3 has been archived");
    tui.press("f");
    assert_eq!(tui.listed(), [6, 5, 4, 2]);
    tui.assert_not_shown("frozen");
}

#[test]
fn list_follows_the_sort_order_and_resolved_toggle() {
    let mut tui = Harness::new(80, 24);
    for expected in [[5, 4, 3, 2, 1], [1, 2, 3, 4, 5], [2, 1, 5, 4, 3], [5, 3, 1, 2, 4]] {
        tui.press("S");
        assert_eq!(tui.listed(), expected, "{:?}", tui.model.list.sort);
    }
    tui.press("S");
    tui.change(event("incident", &incident(4, "resolved", "high", "x", "shop", "", 12)));
    assert_eq!(tui.listed(), [5, 1, 2, 3]);
    tui.press("R");
    assert_eq!(tui.listed(), [5, 1, 2, 3, 4]);
}

#[test]
fn incidents_missing_from_full_sync_are_removed() {
    let mut tui = Harness::new(80, 24);
    tui.press("jj");
    tui.send_hello(false);
    assert_eq!(tui.listed().len(), 5, "known incidents should stay listed during a full sync");
    for value in sample_incidents().into_iter().skip(1) {
        tui.change(event("incident", &value));
    }
    tui.change(Change::Synced);
    assert_eq!(tui.listed(), [5, 4, 2, 3]);
    assert_eq!(tui.model.data.counts.triggered, 3);
}

#[test]
fn resolved_incidents_and_log_entries_are_capped() {
    let mut tui = Harness::empty(80, 24);
    tui.send_hello(false);
    for number in 1..=1200 {
        tui.change(event("incident", &incident(number, "resolved", "high", "x", "web", "", 1)));
        tui.change(event("log_entry", &entry(number, 1, "trigger", "x", 1)));
        tui.change(event("log_entry", &entry(number, 2, "resolve", "x", 1)));
    }
    assert_eq!(tui.model.data.incidents.len(), crate::model::data::RESOLVED_MAX);
    assert_eq!(tui.model.data.resolved.len(), crate::model::data::RESOLVED_MAX);
    assert_eq!(tui.model.data.log.len(), crate::model::data::LOG_MAX);
}

#[test]
fn palette_entries_can_be_selected_by_typing() {
    for (typed, screen) in [
        ("services", Screen::Services),
        ("svc", Screen::Services),
        ("onc", Screen::Oncall),
        ("oc", Screen::Oncall),
        ("nodes", Screen::Nodes),
        ("rat", Screen::Rate),
        ("notif<tab>", Screen::Notifications),
    ] {
        let mut tui = Harness::new(80, 24);
        tui.press(":").press(typed).press("<enter>");
        assert_eq!(tui.model.screen, screen, "{typed}");
    }
    let mut tui = Harness::new(80, 24);
    tui.press(":acknowledge<enter>");
    assert_eq!(tui.actions().len(), 1);
    tui.press(":theme mono<enter>");
    assert_eq!(tui.model.settings.theme.name, crate::theme::ThemeName::Mono);
    tui.press(":xyzzy<enter>");
    tui.assert_shows("unknown command `xyzzy`");
    let mut tui = Harness::new(80, 24);
    tui.press(":q<enter>");
    assert!(tui.model.quit);
}

#[test]
fn palette_switches_context() {
    let mut tui = Harness::new(100, 24);
    tui.model.settings.contexts = vec!["lab".into(), "prod".into()];
    tui.press(":ctx");
    tui.assert_shows("context lab");
    tui.assert_not_shown("context prod");
    tui.press("<enter>");
    assert_eq!(tui.commands.pop(), Some(Command::SwitchContext("lab".into())));
    assert!(tui.model.quit);
}

#[test]
fn entry_received_while_timeline_loads_is_shown() {
    let mut tui = Harness::empty(80, 24);
    tui.send_hello(false);
    tui.change(event("incident", &incident(1, "triggered", "high", "disk", "web", "ann", 90)));
    tui.change(Change::Synced);
    tui.wait(1);
    assert_eq!(tui.model.timelines.loading, Some(1));
    tui.change(event("log_entry", &entry(1, 99, "annotate", "Note by ann: restarted it", 0)));
    tui.send(Message::Timeline { number: 1, result: Ok(sample_timeline(1)) });
    tui.assert_shows("restarted it");
}
