//! A mock Grafana OnCall instance. Its token is `secret`.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::{Hours, Responses, Size, Source, WEEK, email};

#[derive(Default)]
struct Lists(BTreeMap<&'static str, Vec<Value>>);

impl Lists {
    fn add(&mut self, name: &'static str, item: Value) {
        self.0.entry(name).or_default().push(item);
    }
}

pub fn key(integration: usize) -> String {
    format!("K{integration:024}")
}

pub fn serve(size: Size) -> Source {
    let mut lists = Lists::default();
    let mut responses = Responses::new();
    let hours = Hours::of_weeks("UTC", 55);
    lists.add("teams", json!({"id": "T", "name": "ops"}));
    for n in 0..size.users {
        let id = format!("U{n}");
        let teams = Vec::from_iter((n < 2).then_some("T"));
        lists.add(
            "users",
            json!({"id": id, "email": email(n), "username": id, "role": "editor", "teams": teams}),
        );
        for (position, kind) in
            ["notify_by_mobile_app", "wait", "notify_by_phone_call"].into_iter().enumerate()
        {
            lists.add("personal_notification_rules", json!({"user_id": id, "position": position, "important": true, "type": kind, "duration": 300}));
        }
    }
    for n in 0..size.schedules {
        responses.insert(
            format!("/api/v1/schedules/S{n}/final_shifts"),
            json!({"results": schedule(&mut lists, &hours, size, n)}),
        );
    }
    (0..size.services).for_each(|n| integration(&mut lists, n));
    lists.add("routes", json!({"id": "R", "integration_id": "I0", "escalation_chain_id": "C1", "routing_type": "regex", "routing_regex": ".*billing.*"}));
    alert_groups(&mut lists, &mut responses, &hours);
    responses.insert("/api/v1/shift_swaps".to_owned(), json!({"results": lists.0.remove("swaps")}));
    for (name, all) in lists.0 {
        for (page, results) in (1..).zip(all.chunks(100)) {
            let next = (page * 100 < all.len()).then_some("(not followed)");
            responses.insert(
                format!("/api/v1/{name}?perpage=100&page={page}"),
                json!({"results": results, "next": next}),
            );
        }
    }
    Source::start("secret", "ratelimit-reset", responses)
}

/// Adds two alert groups that were routed by the first integration's route. The second group has three alerts, and
/// only the first alert's payload matches the route.
fn alert_groups(lists: &mut Lists, responses: &mut Responses, hours: &Hours) {
    let alert = |title: &str| json!({"payload": {"alert_uid": "past", "title": title}});
    for (id, count, last) in [("G1", 1, "billing is down"), ("G2", 3, "fine again")] {
        lists.add("alert_groups", json!({"id": id, "integration_id": "I0", "route_id": "R", "created_at": hours.at(0), "alerts_count": count, "last_alert": alert(last)}));
    }
    let first = "/api/v1/alerts?alert_group_id=G2&perpage=1&page=3";
    responses.insert(first.to_owned(), json!({"results": [alert("billing is slow")]}));
}

fn integration(lists: &mut Lists, n: usize) {
    let chain = format!("C{n}");
    lists.add("escalation_chains", json!({"id": chain, "name": format!("chain {n}")}));
    let steps = [
        json!({"type": "notify_on_call_from_schedule", "notify_on_call_from_schedule": format!("S{n}"), "important": true}),
        json!({"type": "wait", "duration": 600}),
        json!({"type": "notify_team_members", "team_to_notify": "T", "important": true}),
        json!({"type": "wait", "duration": 900}),
        json!({"type": "repeat_escalation"}),
    ];
    for (position, mut step) in steps.into_iter().enumerate().rev() {
        (step["position"], step["escalation_chain_id"]) = (json!(position), json!(chain));
        lists.add("escalation_policies", step);
    }
    lists.add(
        "integrations",
        json!({
            "id": format!("I{n}"), "name": format!("hook {n}"), "type": "formatted_webhook",
            "link": format!("https://oncall.example.org/integrations/v1/formatted_webhook/{}/", key(n)),
            "default_route": {"escalation_chain_id": chain}, "heartbeat": (n == 0).then(|| json!({})),
        }),
    );
}

/// Adds a schedule with a weekly rotation of user groups and an override, and returns its final shifts. Some
/// schedules also have a weekday layer, a weekend layer or a shift swap, and some are iCal feeds.
fn schedule(lists: &mut Lists, hours: &Hours, size: Size, n: usize) -> Value {
    let user = |place: usize| (n * 2 + place) % size.users;
    let id = |place: usize| format!("U{}", user(place));
    let local = |hour| hours.at(hour).replace('Z', "");
    let shift = |level: u64, frequency: &str, start, length: usize, days: &[&str], groups: Value| {
        json!({
            "type": "rolling_users", "level": level, "frequency": frequency, "interval": 1, "by_day": days,
            "start": local(start), "rotation_start": local(start), "duration": length * 3600, "rolling_users": groups,
        })
    };
    let mut shifts = vec![
        shift(1, "weekly", 9, WEEK, &[], json!([[id(0), id(1)], [id(2)]])),
        json!({"type": "override", "start": local(23 * 24), "duration": 86_400, "rolling_users": [[id(5)]]}),
    ];
    match n % 20 {
        0 => shifts.push(shift(2, "daily", 8, 9, &["MO", "TU", "WE", "TH", "FR"], json!([[id(3)], [id(4)]]))),
        1 => shifts.push(shift(2, "weekly", 0, 24, &["SA", "SU"], json!([[id(3)], [id(4)]]))),
        2 => lists.add(
            "swaps",
            json!({
                "schedule": format!("S{n}"), "status": "taken", "beneficiary": id(2), "benefactor": id(4),
                "swap_start": hours.at(4 * WEEK + 9), "swap_end": hours.at(6 * WEEK + 9),
            }),
        ),
        _ => {}
    }
    let ids: Vec<_> = (0..shifts.len()).map(|index| format!("O{n}-{index}")).collect();
    for (mut shift, id) in shifts.into_iter().zip(&ids) {
        shift["id"] = json!(id);
        lists.add("on_call_shifts", shift);
    }
    let kind = if n % 20 == 3 { "ical" } else { "web" };
    lists.add("schedules", json!({"id": format!("S{n}"), "name": format!("schedule {n}"), "type": kind, "time_zone": "Asia/Tokyo", "shifts": ids}));
    let duty = |hour: usize| {
        let week = hour / WEEK;
        let day = hour / 24 % 7;
        let shift_number = (hour - 9) / WEEK;
        Some(match n % 20 {
            _ if hour / 24 == 23 => [5, 5],
            0 if day < 5 && (8..17).contains(&(hour % 24)) => [3 + (week * 5 + day) % 2; 2],
            1 if day >= 5 => [3 + week % 2; 2],
            2 if shift_number == 5 => [4, 4],
            _ => [[0, 1], [2, 2]][shift_number % 2],
        })
    };
    let shifts = hours.shifts(duty).into_iter();
    shifts
        .flat_map(|(start, end, places)| {
            places.map(
                |place| json!({"user_email": email(user(place)), "shift_start": start, "shift_end": end}),
            )
        })
        .collect()
}
