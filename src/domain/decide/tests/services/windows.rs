//! Tests of maintenance windows.

use std::time::Duration;

use pd_base::time::Timestamp;

use crate::command::Operation;
use crate::decide::tests::script::{check, run};
use crate::decide::tests::script_steps::assert_rejected;
use crate::decide::tests::world::{START, World};
use crate::event::expression::Condition;
use crate::id::MaintenanceWindowId;
use crate::service::maintenance::{Weekly, WindowChange};

fn last_window(world: &mut World) -> MaintenanceWindowId {
    *world.state.windows.keys().next_back().unwrap()
}

#[test]
fn maintenance_window_defers_paging_until_it_ends() {
    check(
        "window 10m 30m; 0m trigger a; 15m trigger b; 16m trigger c; 17m trigger b; 18m resolve c; 29m",
        "0m: #1 opened, #1 level 1 ann, page ann
         15m: #2 opened, #2 in maintenance until 30m
         16m: #3 opened, #3 in maintenance until 30m
         17m: #2 repeated 1
         18m: #3 alert over, #3 resolved (AlertsResolved)",
    );
    check(
        "window 10m 30m; 15m trigger b; 31m trigger b; 32m trigger d",
        "15m: #1 opened, #1 in maintenance until 30m
         30m: #1 released (MaintenanceEnded), #1 level 1 ann, page ann
         31m: #1 repeated 1
         32m: #2 opened, #2 level 1 ann, page ann",
    );
    // A window with a condition covers only matching alerts. A condition that cannot be evaluated covers nothing.
    check(
        "window 10m 30m if custom_details.dc == 'x'; 11m trigger a dc=x; 12m trigger b dc=y; 13m trigger c",
        "11m: #1 opened, #1 in maintenance until 30m
         12m: #2 opened, #2 level 1 ann, page ann
         13m: #3 opened, #3 level 1 ann, page ann",
    );
    check("window 10m 30m if summary + 1 == 2; 11m trigger a", "11m: #1 opened, #1 level 1 ann, page ann");
    // With two overlapping windows, the later end applies. A pause that expires during a window continues until the
    // window ends.
    check(
        "window 10m 30m; window 20m 40m; 25m trigger a; 50m",
        "25m: #1 opened, #1 in maintenance until 40m
         40m: #1 released (MaintenanceEnded), #1 level 1 ann, page ann",
    );
    check(
        "window 10m 30m; window 20m 40m; 15m trigger a; 50m",
        "15m: #1 opened, #1 in maintenance until 30m
         30m: #1 in maintenance until 40m
         40m: #1 released (MaintenanceEnded), #1 level 1 ann, page ann",
    );
    check(
        "auto-pause 5m; window 10m 30m; 8m trigger a; 35m",
        "8m: #1 opened, #1 paused until 13m
         13m: #1 in maintenance until 30m
         30m: #1 released (MaintenanceEnded), #1 level 1 ann, page ann",
    );
}

#[test]
fn maintenance_window_can_be_ended_early_or_rescheduled() {
    let held = || run("window 10m 30m; 15m trigger a; 16m").0;
    let released = |world: &mut World| {
        let facts = world.wait_until(world.now);
        crate::decide::tests::script::describe(world, &facts)
    };
    for delete in [true, false] {
        let mut world = held();
        let id = last_window(&mut world);
        let operation = if delete { Operation::DeleteWindow { id } } else { Operation::EndWindow { id } };
        let input = world.command(None, operation);
        let facts: Vec<_> = world.decide(&[input]).into_iter().map(|fact| (world.now, fact)).collect();
        let description = crate::decide::tests::script::describe(&world, &facts);
        assert_eq!(description, "16m: #1 released (MaintenanceEnded), #1 level 1 ann, page ann");
        assert!(world.state.windows[&id].is_past(world.now), "the window should be kept as a past window");
        assert_rejected(
            &mut world,
            Operation::DeleteWindow { id },
            "cannot delete a maintenance window that has already ended",
        );
    }
    let mut world = held();
    let id = last_window(&mut world);
    let later = WindowChange { end: Some(START.plus(Duration::from_secs(3600))), ..WindowChange::default() };
    world.submit(None, Operation::UpdateWindow { id, change: Box::new(later) });
    assert_eq!(world.state.next_due(), Some(START.plus(Duration::from_secs(3600))));
    assert_eq!(released(&mut world), "");
    // Deleting a window that has not begun removes it entirely.
    let (mut world, _) = run("window 10m 30m; 5m");
    let id = last_window(&mut world);
    assert_rejected(&mut world, Operation::EndWindow { id }, "has not started");
    world.submit(None, Operation::DeleteWindow { id });
    assert!(world.state.windows.is_empty() && world.state.window_ends.is_empty());
}

#[test]
fn invalid_maintenance_windows_are_rejected() {
    let mut world = World::new();
    let at = |minutes: u64| Some(START.plus(Duration::from_secs(60 * minutes)));
    let good = WindowChange {
        services: Some(vec![world.service]),
        start: at(10),
        end: at(20),
        ..WindowChange::default()
    };
    let mut check = |change: WindowChange, expected: &str| {
        assert_rejected(&mut world, Operation::CreateWindow(Box::new(change)), expected);
    };
    check(WindowChange { services: None, ..good.clone() }, "services cannot be empty");
    check(WindowChange { end: None, ..good.clone() }, "end_time cannot be empty");
    check(WindowChange { end: at(10), ..good.clone() }, "must be after start_time");
    check(WindowChange { start: Some(Timestamp::EPOCH), end: Some(START), ..good.clone() }, "is in the past");
    let condition = Some(Some(Condition::new("nope == 1")));
    check(WindowChange { condition, ..good.clone() }, "condition: unknown name `nope`");
    let weekly = Weekly {
        time_zone: "Mars/Olympus".into(),
        days: vec![0],
        minute: 1440,
        duration: Duration::from_secs(90_000),
        until: None,
    };
    let text = "recurrence.time_zone: unknown time zone `Mars/Olympus`";
    check(WindowChange { weekly: Some(Some(weekly.clone())), ..good.clone() }, text);
    for text in ["recurrence.days_of_week", "recurrence.start_time_of_day", "recurrence.duration_seconds"] {
        check(WindowChange { weekly: Some(Some(weekly.clone())), ..good.clone() }, text);
    }
}

#[test]
fn weekly_maintenance_window_recurs_on_configured_days() {
    let mut world = World::new();
    // 2026-01-01 is a Thursday. The window runs from 00:10 to 00:40 on Thursdays and Fridays.
    let weekly = Weekly {
        time_zone: "UTC".into(),
        days: vec![4, 5],
        minute: 10,
        duration: Duration::from_secs(1800),
        until: None,
    };
    let change = WindowChange {
        services: Some(vec![world.service]),
        weekly: Some(Some(weekly)),
        ..WindowChange::default()
    };
    let id = MaintenanceWindowId::from(world.create(Operation::CreateWindow(Box::new(change))));
    let times = |world: &World| {
        let window = &world.state.windows[&id];
        (
            crate::decide::tests::script::since_start(window.start),
            crate::decide::tests::script::since_start(window.end),
        )
    };
    assert_eq!(times(&world), ("10m".to_owned(), "40m".to_owned()));
    world.wait_until(START.plus(Duration::from_secs(3600)));
    assert_eq!(times(&world), ("1450m".to_owned(), "1480m".to_owned()));
    world.wait_until(START.plus(Duration::from_secs(1455 * 60)));
    world.submit(None, Operation::EndWindow { id });
    assert_eq!(
        times(&world).0,
        format!("{}m", 7 * 1440 + 10),
        "ending a recurring window should end only the current occurrence"
    );
    world.submit(None, Operation::DeleteWindow { id });
    assert!(world.state.windows.is_empty() && world.state.window_timers.is_empty());
}

#[test]
fn editing_recurring_window_does_not_restore_skipped_occurrence() {
    let daily = |minutes| {
        let duration = Duration::from_mins(minutes);
        Some(Some(Weekly {
            time_zone: "UTC".into(),
            days: (1..=7).collect(),
            minute: 10,
            duration,
            until: None,
        }))
    };
    let in_three_days = START.plus(Duration::from_hours(72));
    for (start, is_ended, expected) in
        [(None, false, "10m"), (None, true, "1450m"), (Some(in_three_days), false, "4330m")]
    {
        let mut world = World::new();
        let services = Some(vec![world.service]);
        let change = WindowChange { services, start, weekly: daily(30), ..WindowChange::default() };
        let id = MaintenanceWindowId::from(world.create(Operation::CreateWindow(Box::new(change))));
        world.wait_until(START.plus(Duration::from_mins(15)));
        if is_ended {
            world.submit(None, Operation::EndWindow { id });
        }
        let change = Box::new(WindowChange { weekly: daily(60), ..WindowChange::default() });
        world.submit(None, Operation::UpdateWindow { id, change });
        let window = &world.state.windows[&id];
        assert_eq!(crate::decide::tests::script::since_start(window.start), expected);
        assert_eq!(window.end.since(window.start), Duration::from_mins(60));
    }
}

/// Returns a half-hour window that starts at this minute of every day.
fn daily_from(minute: u16) -> WindowChange {
    let duration = Duration::from_mins(30);
    let weekly = Weekly { time_zone: "UTC".into(), days: (1..=7).collect(), minute, duration, until: None };
    WindowChange { weekly: Some(Some(weekly)), ..WindowChange::default() }
}

fn world_in_daily_window() -> (World, MaintenanceWindowId) {
    let mut world = World::new();
    let change = WindowChange { services: Some(vec![world.service]), ..daily_from(10) };
    let id = MaintenanceWindowId::from(world.create(Operation::CreateWindow(Box::new(change))));
    world.wait_until(START.plus(Duration::from_mins(15)));
    (world, id)
}

#[test]
fn reverting_edit_does_not_restart_ended_occurrence() {
    let (mut world, id) = world_in_daily_window();
    world.submit(None, Operation::EndWindow { id });
    for minute in [70, 10] {
        world.submit(None, Operation::UpdateWindow { id, change: Box::new(daily_from(minute)) });
    }
    assert_eq!(crate::decide::tests::script::since_start(world.state.windows[&id].start), "1450m");
}

#[test]
fn new_end_time_applies_only_to_current_occurrence() {
    for end_minute in [20, 15, 14] {
        let (mut world, id) = world_in_daily_window();
        let end = Some(START.plus(Duration::from_mins(end_minute)));
        // The second edit resends the same weekly schedule, and must keep the end time that the first edit set.
        for change in [WindowChange { end, ..WindowChange::default() }, daily_from(10)] {
            world.submit(None, Operation::UpdateWindow { id, change: Box::new(change) });
        }
        world.wait_until(START.plus(Duration::from_mins(21)));
        let window = &world.state.windows[&id];
        assert_eq!(
            [window.start, window.end].map(crate::decide::tests::script::since_start),
            ["1450m", "1480m"],
            "{end_minute}"
        );
    }
}

#[test]
fn conditional_window_is_deleted_with_its_last_service() {
    let mut world = World::new();
    let change = WindowChange {
        services: Some(vec![world.service]),
        condition: Some(Some(Condition::new("severity == 'critical'"))),
        ..daily_from(0)
    };
    world.create(Operation::CreateWindow(Box::new(change)));
    world.accepts(None, Operation::DeleteService { id: world.service });
    assert!(world.state.windows.is_empty());
}
