//! A mock Opsgenie account. Its API key is `secret`.

use serde_json::{Value, json};

use super::{Hours, Responses, Size, Source, WEEK, email};

pub fn serve(responses: Responses) -> Source {
    Source::start("GenieKey secret", "x-ratelimit-period-in-sec", responses)
}

pub fn account(size: Size) -> Responses {
    let mut data = Responses::new();
    let hours = Hours::in_zone("Europe/Berlin");
    let users: Vec<_> = (0..size.users).map(|n| user(&mut data, n)).collect();
    let schedules = (0..size.schedules).map(|n| schedule(&mut data, &hours, size, n)).collect();
    let teams = (0..size.services).map(|n| team(&mut data, n)).collect();
    let escalation = |n| {
        let rule = |minutes: u64, kind, id: String, notify_type| {
            json!({
                "condition": "if-not-acked", "notifyType": notify_type, "recipient": {"type": kind, "id": id},
                "delay": {"timeAmount": minutes, "timeUnit": "minutes"},
            })
        };
        let rules = [
            rule(0, "schedule", format!("s{n}"), "default"),
            rule(5, "user", "u1".into(), "default"),
            rule(15, "team", format!("t{n}"), "admins"),
        ];
        json!({"id": format!("e{n}"), "name": format!("escalation {n}"), "rules": rules, "repeat": {"waitInterval": 20, "count": 2}})
    };
    let integration = |n| json!({"id": format!("i{n}"), "name": format!("api {n}"), "type": "API", "teamId": format!("t{n}")});
    for n in 0..size.services {
        data.insert(format!("/v2/integrations/i{n}"), json!({"isAdvanced": false}));
    }
    data.insert("/v2/integrations/global".to_owned(), json!({"isAdvanced": false}));
    let global = json!({"id": "global", "name": "Default API", "type": "API"});
    let alerts = [(0, "plain", 0), (1, "db-1", 2)].map(|(team, message, user)| {
        let from = json!({"id": format!("i{team}"), "type": "API"});
        let alert =
            json!({"id": message, "message": message, "createdAt": hours.at(WEEK), "integration": from});
        data.insert(format!("/v2/alerts/{message}"), alert.clone());
        data.insert(
            format!("/v2/alerts/{message}/recipients"),
            json!([{"user": {"username": email(user + 1)}}]),
        );
        alert
    });
    let heartbeat = json!({"name": "backup", "interval": 2, "intervalUnit": "hours", "enabled": true, "ownerTeam": {"id": "t0"}});
    let time = json!({"startDate": hours.at(0), "endDate": hours.at(3 * WEEK)});
    let lists = [
        ("/v2/schedules", schedules),
        ("/v2/teams", teams),
        ("/v2/escalations", (0..size.services).map(escalation).collect()),
        ("/v2/integrations", (0..size.services).map(integration).chain([global]).collect()),
        ("/v2/alerts", json!(alerts)),
        ("/v2/forwarding-rules", json!([])),
        ("/v2/heartbeats", json!({"heartbeats": [heartbeat]})),
        ("/v2/policies/alert", json!([])),
        ("/v2/policies/notification", json!([])),
        ("/v2/policies/notification?teamId=t0", json!([{"id": "p"}])),
        (
            "/v2/policies/p",
            json!({"name": "tests", "suppress": true, "filter": criteria("tags", "contains", "test")}),
        ),
        ("/v1/maintenance", json!([{"id": "m"}])),
        (
            "/v1/maintenance/m",
            json!({"description": "move", "time": time, "rules": [{"entity": {"id": "i2"}}]}),
        ),
    ];
    data.extend(lists.map(|(path, list)| (path.to_owned(), list)));
    let pages = users.chunks(100).enumerate().map(|(n, page)| {
        let next = ((n + 1) * 100 < users.len()).then_some("(not followed)");
        (format!("/v2/users?limit=100&offset={}", n * 100), json!({"data": page, "paging": {"next": next}}))
    });
    data.into_iter().map(|(path, data)| (path, Value::from_iter([("data", data)]))).chain(pages).collect()
}

fn user(data: &mut Responses, n: usize) -> Value {
    let contacts = [("mobile", "app".to_owned()), ("voice", format!("49-30231{n:05}"))]
        .map(|(method, to)| json!({"method": method, "to": to}));
    let steps = json!([{"contact": contacts[0]}, {"contact": contacts[1], "sendAfter": {"timeAmount": 3, "timeUnit": "minutes"}}]);
    data.insert(format!("/v2/users/u{n}/contacts"), json!(contacts));
    data.insert(
        format!("/v2/users/u{n}/notification-rules"),
        json!([{"id": "r", "actionType": "create-alert"}]),
    );
    data.insert(
        format!("/v2/users/u{n}/notification-rules/r"),
        json!({"criteria": {"type": "match-all"}, "steps": steps}),
    );
    let role = if n == 0 { "Owner" } else { "User" };
    json!({"id": format!("u{n}"), "username": email(n), "fullName": format!("User {n}"), "role": {"name": role}})
}

fn criteria(field: &str, operation: &str, value: &str) -> Value {
    json!({"type": "match-all-conditions", "conditions": [{"field": field, "operation": operation, "expectedValue": value}]})
}

fn team(data: &mut Responses, n: usize) -> Value {
    let nobody = json!({"type": "none"});
    let other = json!({"type": "schedule", "id": "s1"});
    let route =
        |name, criteria: Value, target: &Value| json!({"name": name, "criteria": criteria, "notify": target});
    let mut routes = match n {
        0 => vec![
            route("urgent", criteria("priority", "greater-than", "P3"), &other),
            route("lab", criteria("message", "starts-with", "Lab"), &nobody),
        ],
        1 => vec![route("pattern", criteria("message", "matches", "db-[0-9]+"), &other)],
        _ => Vec::new(),
    };
    let default = if n == 1 { nobody } else { json!({"type": "escalation", "id": format!("e{n}")}) };
    routes.push(json!({"isDefault": true, "notify": default}));
    let members = json!([{"user": {"id": format!("u{n}")}, "role": "admin"}, {"user": {"id": format!("u{}", n + 1)}, "role": "user"}]);
    data.insert(format!("/v2/teams/t{n}/routing-rules"), json!(routes));
    data.insert(
        format!("/v2/teams/t{n}"),
        json!({"id": format!("t{n}"), "name": format!("team {n}"), "members": members}),
    );
    json!({"id": format!("t{n}")})
}

/// Builds a schedule with a weekly rotation and an override. Some schedules also get a night rotation, a weekend
/// rotation, or a rotation with unstaffed shifts.
fn schedule(data: &mut Responses, hours: &Hours, size: Size, n: usize) -> Value {
    let participant =
        |place: usize| json!({"type": "user", "id": format!("u{}", (n * 2 + place) % size.users)});
    let mut rotations = Vec::new();
    let mut timeline = Vec::new();
    let mut add =
        |kind: &str, start, users: Vec<Value>, restriction: Value, duty: &dyn Fn(usize) -> Option<usize>| {
            let id = format!("r{}", rotations.len());
            rotations.push(json!({
                "id": id, "name": id, "type": kind, "length": 1, "startDate": hours.at(start),
                "participants": users, "timeRestriction": restriction,
            }));
            let periods = hours.shifts(duty).into_iter().map(|(start, end, place)| {
                let kind = if place == 5 { "override" } else { "default" };
                json!({"startDate": start, "endDate": end, "type": kind, "recipient": participant(place)})
            });
            timeline.push(json!({"id": id, "periods": Value::from_iter(periods)}));
        };
    add("weekly", 9, vec![participant(0), participant(1), participant(2)], Value::Null, &|hour| {
        Some(if hour / 24 == 23 { 5 } else { (hour - 9) / WEEK % 3 })
    });
    let nights = json!({"restriction": {"startHour": 22, "startMin": 0, "endHour": 6, "endMin": 0}});
    let weekends =
        json!({"restrictions": [{"startDay": "friday", "startHour": 18, "endDay": "monday", "endHour": 8}]});
    match n % 10 {
        0 => add("daily", 22, vec![participant(3), participant(4)], nights, &|hour| {
            ((hour - 22) % 24 < 8).then_some(3 + (hour - 22) / 24 % 2)
        }),
        1 => add("weekly", 8, vec![participant(3), participant(4)], weekends, &|hour| {
            ((hour - 8) % WEEK >= 106).then_some(3 + (hour - 8) / WEEK % 2)
        }),
        2 => add("weekly", 0, vec![participant(3), json!({"type": "none"})], Value::Null, &|hour| {
            (hour / WEEK).is_multiple_of(2).then_some(3)
        }),
        _ => {}
    }
    data.insert(
        format!("/v2/schedules/s{n}/overrides"),
        json!([{"user": participant(5), "startDate": hours.at(23 * 24), "endDate": hours.at(24 * 24)}]),
    );
    data.insert(
        format!("/v2/schedules/s{n}/timeline"),
        json!({"endDate": hours.at(20 * WEEK), "finalTimeline": {"rotations": timeline}}),
    );
    json!({"id": format!("s{n}"), "name": format!("schedule {n}"), "timezone": "Europe/Berlin", "rotations": rotations})
}
