//! A mock PagerDuty account for import tests, with shift-based schedules and the objects that refer to them.

use std::time::Duration;

use axum::http::StatusCode;
use pd_base::time::Timestamp;
use serde_json::{Value, json};

pub(super) const ORCHESTRATION_KEY: &str = "R0123456789ABCDEFGHIJKLMNOPQRSTU";
const MONTH: Duration = Duration::from_secs(30 * 86_400);

/// A response from the mock account. `One` is a single object. `Pages` is a paginated list, and also holds the
/// query parameters that the endpoint accepts.
pub(super) enum AccountResponse {
    One(&'static str, Value),
    Pages(&'static str, Vec<Value>, &'static [&'static str]),
    /// The alert grouping settings, which are paginated by cursor instead of by offset.
    Settings,
    Rejected(StatusCode),
}

fn user(id: &str, name: &str) -> Value {
    let email = format!("{}@example.org", name.to_lowercase());
    json!({"id": id, "type": "user", "name": name, "email": email, "role": "user", "time_zone": "Europe/Berlin",
        "contact_methods": [{"id": "PMAIL", "type": "email_contact_method", "address": email}],
        "notification_rules": []})
}

fn members(ids: &[&str]) -> Value {
    ids.iter().map(|id| json!({"type": "user_member", "user_id": id})).collect()
}

fn event(name: &str, (start, end): (&str, &str), rule: &str, strategy: &str, ids: &[&str]) -> Value {
    json!({
        "id": format!("EVENT{name}"), "type": "schedule_event", "name": name,
        "start_time": {"date_time": start, "time_zone": "Europe/Berlin"},
        "end_time": {"date_time": end, "time_zone": "Europe/Berlin"},
        "effective_since": "2026-01-05T08:00:00Z", "effective_until": null, "recurrence": [rule],
        "assignment_strategy": {
            "type": format!("{strategy}_member_assignment_strategy"), "shifts_per_member": 1, "members": members(ids),
        },
    })
}

fn shift_based(id: &str, query: &[(String, String)]) -> Option<Value> {
    let (name, rotations) = match id {
        "PSHIFT1" => {
            let week = ("2026-01-05T09:00:00+01:00", "2026-01-12T09:00:00+01:00");
            let office = ("2026-01-05T09:00:00+01:00", "2026-01-05T17:00:00+01:00");
            let weekly = event("Weekly", week, "RRULE:FREQ=WEEKLY", "rotating", &["PUSER01", "PUSER02"]);
            let workdays = "RRULE:FREQ=WEEKLY;BYDAY=MO,TU,WE,TH,FR";
            let backup = event("Backup", office, workdays, "every", &["PUSER03"]);
            let rotations = json!([
                {"id": "ROT1", "type": "schedule_rotation", "events": [weekly]},
                {"id": "ROT2", "type": "schedule_rotation", "events": [backup]},
            ]);
            ("primary", rotations)
        }
        "PSHIFT2" => {
            let month = ("2026-01-01T00:00:00+01:00", "2026-02-01T00:00:00+01:00");
            let monthly = event("Monthly", month, "RRULE:FREQ=MONTHLY", "rotating", &["PUSER01", "PUSER02"]);
            ("managers", json!([{"id": "ROT3", "type": "schedule_rotation", "events": [monthly]}]))
        }
        _ => return None,
    };
    let mut schedule = json!({"id": id, "type": "schedule_v3", "name": name, "time_zone": "Europe/Berlin",
        "description": "", "teams": [], "rotations": rotations});
    if query.iter().any(|(key, value)| key == "include[]" && value == "final_schedule") {
        let shifts = if id == "PSHIFT2" { monthly_shifts(query) } else { Vec::new() };
        schedule["final_schedule"] = json!({"type": "final_schedule", "computed_shift_assignments": shifts});
    }
    Some(schedule)
}

fn time_param(query: &[(String, String)], name: &str) -> Timestamp {
    Timestamp::parse(&query.iter().find(|(key, _)| key == name).unwrap().1).unwrap()
}

/// Returns the shifts in the requested time range, clipped to that range unless `overflow` is set.
fn monthly_shifts(query: &[(String, String)]) -> Vec<Value> {
    let since = time_param(query, "since");
    let until = time_param(query, "until");
    let overflow = query.iter().any(|(key, value)| key == "overflow" && value == "true");
    let (first, last) = if overflow { (Timestamp::MIN, Timestamp::MAX) } else { (since, until) };
    let all_shifts = (0..2_000u32).map(|index| (index, Timestamp::EPOCH.plus(MONTH * index)));
    let in_range = all_shifts.filter(|(_, start)| start.plus(MONTH) > since && *start < until);
    let shift = |(index, start): (u32, Timestamp)| {
        json!({
            "type": "computed_shift_assignment", "start_time": start.max(first).to_iso(),
            "end_time": start.plus(MONTH).min(last).to_iso(),
            "member": {"type": "user_member", "user_id": if index % 2 == 0 { "PUSER01" } else { "PUSER02" }},
            "source": {"type": "schedule_rotation", "rotation_id": "ROT3"},
        })
    };
    in_range.map(shift).collect()
}

fn overrides(schedule: &str, query: &[(String, String)]) -> Vec<Value> {
    let start = "2030-01-08T10:00:00Z";
    let end = "2030-01-08T12:00:00Z";
    let near = time_param(query, "since").plus(Duration::from_secs(86_400));
    if schedule != "PSHIFT1" || near >= Timestamp::parse(start).unwrap() {
        return Vec::new();
    }
    // The import requests the year in several ranges, and the same override is returned for each range.
    vec![json!({"id": "OVERRIDE1", "type": "override_shift", "rotation_id": "ROT1", "start_time": start,
        "end_time": end, "overridden_member": {"type": "user_member", "user_id": "PUSER02"},
        "overriding_member": {"type": "user_member", "user_id": "PUSER03"}})]
}

fn service(id: &str, name: &str, query: &[(String, String)]) -> Value {
    let mut service = json!({
        "id": id, "type": "service", "name": name, "status": "active", "integrations": [],
        "escalation_policy": {"id": "PPOLICY", "type": "escalation_policy_reference"},
        "alert_grouping_parameters": {"type": "time", "config": {"timeout": 5}},
    });
    if query.iter().any(|(_, value)| value == "auto_pause_notifications_parameters") {
        service["auto_pause_notifications_parameters"] =
            json!({"enabled": name == "shop", "timeout": 0, "recommended_timeout": 300});
    }
    service
}

/// Returns the alert grouping settings, one per page.
pub(super) fn settings(query: &[(String, String)]) -> Value {
    let after = query.iter().find(|(key, _)| key == "after").map(|(_, after)| after.as_str());
    let config = json!({"time_window": 600, "aggregate": "all", "fields": ["source", "component"]});
    let references = |ids: &[&str]| ids.iter().map(|id| json!({ "id": id })).collect::<Value>();
    match after {
        None => json!({"after": "next", "alert_grouping_settings": [
            {"id": "PGROUP1", "name": "by host", "type": "content_based", "config": config, "services": references(&["PSERVIC"])},
        ]}),
        Some(_) => json!({"after": null, "alert_grouping_settings": [
            {"id": "PGROUP2", "name": "soon", "type": "time", "config": {"timeout": 240}, "services": references(&["PSERV02"])},
        ]}),
    }
}

pub(super) fn respond(parts: &[&str], query: &[(String, String)]) -> Option<AccountResponse> {
    let target = |id: &str, kind: &str, name: &str| {
        let target = json!({"id": id, "type": kind, "summary": name});
        json!({"escalation_delay_in_minutes": 10, "targets": [target]})
    };
    Some(match parts {
        ["users"] => {
            let users = [("PUSER01", "Ann"), ("PUSER02", "Bob"), ("PUSER03", "Cat")];
            AccountResponse::Pages("users", users.map(|(id, name)| user(id, name)).into(), &["include[]"])
        }
        ["teams"] => AccountResponse::Pages("teams", vec![], &[]),
        ["schedules"] => AccountResponse::Pages("schedules", vec![], &[]),
        ["v3", "schedules"] => {
            let names = [("PSHIFT1", "primary"), ("PSHIFT2", "managers")];
            let reference = |(id, name)| json!({"id": id, "type": "schedule_v3_reference", "summary": name});
            AccountResponse::Pages("schedules", names.map(reference).into(), &[])
        }
        ["v3", "schedules", id] => match shift_based(id, query) {
            Some(schedule) => AccountResponse::One("schedule", schedule),
            None => AccountResponse::Rejected(StatusCode::NOT_FOUND),
        },
        ["v3", "schedules", id, "overrides"] => AccountResponse::Pages(
            "overrides",
            overrides(id, query),
            &["since", "until", "overflow", "time_zone"],
        ),
        // The account's pricing plan does not include round-robin scheduling.
        ["escalation_policies"] if query.iter().any(|(key, _)| key == "include[]") => {
            AccountResponse::Rejected(StatusCode::FORBIDDEN)
        }
        ["escalation_policies"] => {
            let rules = json!([
                target("PSHIFT1", "schedule_v3_reference", "primary"),
                target("PSHIFT2", "schedule_v3_reference", "managers"),
                target("PHIDDEN", "schedule_reference", "directors"),
            ]);
            let policy = json!({"id": "PPOLICY", "type": "escalation_policy", "name": "web", "num_loops": 1,
                "escalation_rules": rules, "teams": []});
            AccountResponse::Pages("escalation_policies", vec![policy], &[])
        }
        ["services"] => {
            let services = vec![service("PSERVIC", "shop", query), service("PSERV02", "api", query)];
            AccountResponse::Pages("services", services, &["include[]"])
        }
        ["alert_grouping_settings"] => AccountResponse::Settings,
        ["maintenance_windows"] => AccountResponse::Pages("maintenance_windows", vec![], &["filter"]),
        ["users", "PUSER02", "oncall_handoff_notification_rules"] => {
            let rule = json!({"handoff_type": "oncall", "notify_advance_in_minutes": 60, "contact_method": {"id": "PMAIL"}});
            AccountResponse::One("oncall_handoff_notification_rules", json!([rule]))
        }
        ["extensions"] => AccountResponse::Pages("extensions", vec![json!({"name": "chat"})], &[]),
        ["incident_workflows"] => AccountResponse::Rejected(StatusCode::PAYMENT_REQUIRED),
        _ => return routing(parts),
    })
}

/// Returns the response for a routing endpoint. Together, these endpoints describe an event orchestration that
/// routes to the `shop` service, the rules of that service, and two incidents that were routed to it.
fn routing(parts: &[&str]) -> Option<AccountResponse> {
    let rules = |rules: &[(&str, Value)], otherwise: Value| {
        let rule = |(when, actions): &(&str, Value)| json!({"conditions": [{"expression": when}], "actions": actions});
        let sets = json!([{"id": "start", "rules": Value::from_iter(rules.iter().map(rule))}]);
        AccountResponse::One("orchestration_path", json!({"sets": sets, "catch_all": {"actions": otherwise}}))
    };
    let shop = json!({"id": "PSERVIC"});
    let to_shop = json!({"route_to": "PSERVIC"});
    Some(match parts {
        ["event_orchestrations"] => {
            AccountResponse::Pages("orchestrations", vec![json!({"id": "E1", "name": "all"})], &[])
        }
        ["event_orchestrations", "E1"] => {
            let integration =
                json!({"label": "monitoring", "parameters": {"routing_key": ORCHESTRATION_KEY}});
            AccountResponse::One("orchestration", json!({"integrations": [integration]}))
        }
        ["event_orchestrations", "E1", "global"] => rules(&[], json!({})),
        ["event_orchestrations", "E1", "router"] => rules(
            &[
                ("event.summary matches part 'CART'", to_shop.clone()),
                ("event.summary matches regex 'till[0-9]'", to_shop),
            ],
            json!({"route_to": "unrouted"}),
        ),
        ["event_orchestrations", "services", "PSERVIC"] => {
            rules(&[("event.source == 'lab'", json!({"suppress": true}))], json!({}))
        }
        ["event_orchestrations", "services", id, "active"] => {
            AccountResponse::One("active", json!(*id == "PSERVIC"))
        }
        ["services", "PSERV02", "rules"] => AccountResponse::Pages("rules", vec![json!({"id": "OLD"})], &[]),
        ["incidents"] => {
            let incident = |id| json!({"id": id, "service": shop, "escalation_policy": {"id": "PPOLICY"}, "urgency": "high"});
            AccountResponse::Pages(
                "incidents",
                ["cart", "till7"].map(incident).into(),
                &["since", "until", "sort_by"],
            )
        }
        ["incidents", id, "alerts"] => {
            let alert = json!({"summary": id, "service": shop, "severity": "error", "created_at": "2026-01-05T07:00:00Z"});
            AccountResponse::Pages("alerts", vec![alert], &["sort_by"])
        }
        ["incidents", _, "log_entries"] => AccountResponse::Pages("log_entries", vec![], &[]),
        _ => return None,
    })
}
