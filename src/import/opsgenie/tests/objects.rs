//! Tests how users, schedules, escalations and heartbeats are translated.

use std::time::Duration;

use pd_domain::analysis::check::{FindingKind, Rendered, check};
use pd_domain::span::Span;
use pd_wire::configuration::seconds::DAY;
use serde_json::{Value, json};

use super::account::{account, escalation, filter, minutes, reference, step, user, with};
use super::{Imported, import, now};
use crate::layers::seconds;

/// Returns the timestamp of a day, counting January 5 as day 0.
fn day(number: u64) -> String {
    now().minus(Duration::from_secs(2 * DAY + DAY / 2)).plus(Duration::from_secs(number * DAY)).to_iso()
}

fn push(list: &mut Value, object: Value) {
    list.as_array_mut().unwrap().push(object);
}

/// Builds a schedule with one weekly rotation and a 20-week timeline. `duty` returns who is on call in each week.
fn schedule(name: &str, participants: &[Value], duty: impl Fn(u64) -> Value) -> Value {
    let period = |week| json!({"startDate": day(week * 7), "endDate": day(week * 7 + 7), "type": "default", "recipient": duty(week)});
    json!({
        "id": format!("schedule-{name}"), "name": name, "timezone": "UTC", "enabled": true,
        "rotations": [{"id": "r", "type": "weekly", "length": 1, "startDate": day(0), "participants": participants}],
        "timeline": {"endDate": day(140), "finalTimeline": {"rotations": [{"id": "r", "periods": Value::from_iter((0..20).map(period))}]}},
    })
}

fn rotating(name: &str, participants: &[Value]) -> Value {
    schedule(name, participants, |week| {
        participants[usize::try_from(week).unwrap() % participants.len()].clone()
    })
}

/// Returns the test account with these schedules added. The `holiday` team pages the first schedule.
fn with_schedules(schedules: &[Value]) -> Value {
    let mut account = account();
    let paging = account["escalations"]
        .as_array_mut()
        .unwrap()
        .iter_mut()
        .find(|escalation| escalation["name"] == "away")
        .unwrap();
    paging["rules"][0]["recipient"] = json!({"type": "schedule", "id": schedules[0]["id"]});
    with(account, json!({"schedules": schedules}))
}

impl Imported {
    fn paged_on(&self, days: &[u64]) -> Vec<String> {
        let at = |number| pd_base::time::Timestamp::parse(&day(number)).unwrap();
        days.iter().map(|number| self.outcome("holiday", json!({"message": "m"}), at(*number))).collect()
    }

    fn is_verified(&self) -> bool {
        self.rehearsal.shifts(&self.account).iter().all(Vec::is_empty)
    }
}

#[test]
fn rotation_participants_expand_to_individual_users() {
    let participants = [reference("team", "core"), reference("user", "ann"), reference("escalation", "cy")];
    let imported = import(with_schedules(&[rotating("mixed", &participants)]));
    assert_eq!(imported.paged_on(&[3, 8, 15, 211]), ["hal ida", "ann", "cy", "hal ida"]);
    assert!(imported.is_verified() && !imported.lists(&["END"]));

    let inner = rotating("inner", &[reference("user", "dan"), reference("user", "eve")]);
    let mut account = with_schedules(&[rotating("outer", &[reference("escalation", "by-schedule")]), inner]);
    push(
        &mut account["escalations"],
        escalation("by-schedule", &[step(0, reference("schedule", "inner"), "default")]),
    );
    let imported = import(account);
    assert_eq!(imported.paged_on(&[3, 8]), ["dan", "eve"]);
    imported.assert_lists(&["END", "`outer`"]);
}

#[test]
fn fetched_timeline_takes_precedence_over_conflicting_layers() {
    let ann = || reference("user", "ann");
    let bob = || reference("user", "bob");
    let once =
        import(with_schedules(&[schedule("once", &[ann()], |week| if week == 2 { bob() } else { ann() })]));
    assert_eq!(once.paged_on(&[3, 15, 200]), ["ann", "bob", "ann"]);
    once.assert_lists(&["occasionally differ from the layers", "`once`"]);

    let often = import(with_schedules(&[schedule("often", &[ann()], |week| {
        if week % 2 == 1 { reference("team", "core") } else { ann() }
    })]));
    assert_eq!(often.paged_on(&[3, 8, 134]), ["ann", "hal ida", "hal ida"]);
    often.assert_lists(&["END around 2026-05-25", "`often`"]);
    assert!(once.is_verified() && often.is_verified());

    let warnings = |imported: &Imported, days_later: u64| {
        let start = now().plus(Duration::from_secs(days_later * DAY));
        let range = Rendered::new(Span { start, end: start.plus(Duration::from_secs(DAY)) });
        let found = check(&imported.rehearsal.sandbox.state, &range, &Default::default());
        found.iter().filter(|finding| matches!(finding.kind, FindingKind::OverridesRunOut { .. })).count()
    };
    assert_eq!([warnings(&often, 70), warnings(&often, 90), warnings(&once, 0)], [0, 2, 0]);

    let mut unread = rotating("unread", &[ann()]);
    unread["timeline"] = Value::Null;
    let unread = import(with_schedules(&[unread]));
    assert!(unread.paged_on(&[3]) == ["ann"] && !unread.is_verified());
}

#[test]
fn overrides_beyond_fetched_timeline_are_imported_or_reported() {
    let later = |user: Value, from| json!({"alias": "a", "user": user, "startDate": day(from), "endDate": day(from + 1), "rotations": [{"id": "r"}]});
    let overrides =
        json!({"overrides": [later(reference("user", "bob"), 200), later(reference("team", "core"), 210)]});
    let whole = with(rotating("whole", &[reference("user", "ann")]), overrides);
    let mut account = with_schedules(std::slice::from_ref(&whole));
    account["forwardings"][0]["endDate"] = json!(day(300));
    let imported = import(account);
    assert_eq!(imported.paged_on(&[199, 200, 210]), ["ann", "bob", "hal ida"]);
    imported.assert_lists(&["forwarding of shifts after 2026-05-25", "`away@"]);

    let mut nights = whole;
    nights["rotations"][0]["timeRestriction"] =
        json!({"type": "time-of-day", "restriction": {"startHour": 0, "endHour": 0}});
    let imported = import(with_schedules(&[nights]));
    assert_eq!(imported.paged_on(&[200]), ["ann bob"]);
    imported.assert_lists(&["do not replace the scheduled user", "`whole`"]);
}

#[test]
fn notification_rule_for_p1_becomes_high_urgency_rule() {
    let rule = |when: &str, method: &str| json!({"criteria": filter(when), "steps": [{"contact": {"method": method, "to": "49-3023125000"}, "sendAfter": minutes(0), "enabled": true}]});
    for (first, high, low, line) in [
        ("not priority equals P1 & not priority equals P2", "phone", "sms", "depend on priority"),
        ("not priority equals P1 | not priority equals P2", "sms", "sms", ""),
        ("priority less-than P2", "phone", "sms", "depend on priority"),
        ("priority greater-than P3", "sms", "phone", "depend on priority"),
        ("tags contains quiet", "phone sms", "phone sms", "every rule that could match"),
    ] {
        let contacts = ["sms", "voice"]
            .map(|method| json!({"method": method, "to": "49-3023125000", "status": {"enabled": true}}));
        let ann = with(
            user("ann"),
            json!({"contacts": contacts, "rules": [rule(first, "sms"), rule("", "voice")]}),
        );
        let imported = import(json!({"users": [ann]}));
        let rules =
            imported.account.configuration.users.as_ref().unwrap()[0].notification_rules.clone().unwrap();
        let channels = |urgency: &str| {
            let matching = rules.iter().filter(|rule| rule.urgency == urgency);
            Vec::from_iter(matching.map(|rule| rule.contact_method.split(' ').next().unwrap())).join(" ")
        };
        assert_eq!((&*channels("high"), &*channels("low")), (high, low), "{first}");
        assert_eq!(imported.lists(&[line]), !line.is_empty(), "{first}: {:?}", imported.account.skipped);
    }
}

#[test]
fn repeating_escalation_keeps_its_opsgenie_timing() {
    for (first, wait, last_level) in [(0, 20, 20), (5, 20, 25), (0, 0, 1)] {
        let steps =
            [step(first, reference("user", "ann"), "default"), step(10, reference("user", "ann"), "default")];
        let repeating = with(escalation("e", &steps), json!({"repeat": {"waitInterval": wait, "count": 2}}));
        let imported = import(json!({"users": [user("ann")], "escalations": [repeating]}));
        let policy = &imported.account.configuration.escalation_policies.unwrap()[0];
        let waits = Vec::from_iter(policy.levels.iter().map(|level| seconds(&level.delay) / 60));
        assert_eq!((waits, policy.num_loops), (vec![10 - first, last_level], 2));
    }
}

#[test]
fn heartbeat_gets_escalation_policy_from_team_routing_rules() {
    for (team, extra, policy, is_listed) in [
        ("core", json!({"alertPriority": "P1"}), "ann", false),
        ("core", json!({"alertTags": ["Page"]}), "bob", false),
        ("core", json!({"alertMessage": "an outage"}), "ann", false),
        ("core", json!({}), "Not routed", true),
        ("calm", json!({}), "cy", true),
    ] {
        let defaults = json!({"name": "job", "interval": 1, "intervalUnit": "hours", "enabled": true, "ownerTeam": {"id": format!("team-{team}")}});
        let imported = import(with(account(), json!({"heartbeats": [with(defaults, extra.clone())]})));
        let file = &imported.account.configuration;
        let service = file
            .services
            .iter()
            .flatten()
            .find(|service| service.name == file.heartbeats.as_ref().unwrap()[0].service)
            .unwrap();
        assert_eq!(
            (&*service.escalation_policy, &service.auto_resolve_timeout),
            (policy, &None),
            "{team} {extra}"
        );
        assert_eq!(
            imported.lists(&["heartbeats that may be affected by a policy"]),
            is_listed,
            "{team} {extra}"
        );
    }
}

#[test]
fn policy_toggled_by_maintenance_does_not_suppress_alerts() {
    let rules = json!([{"state": "enabled", "entity": {"id": "tests", "type": "policy"}}]);
    let window = json!({"id": "m", "status": "active", "time": {"type": "schedule", "endDate": day(3)}, "rules": rules});
    let imported = import(with(account(), json!({"maintenance": [window]})));
    assert_eq!(imported.outcome("calm", json!({"tags": ["test"]}), now()), "cy");
    imported.assert_lists(&["policies with maintenance", "`tests`"]);
}

#[test]
fn auto_close_is_not_imported_after_unsupported_route() {
    let mut account = account();
    account["teams"][2]["routes"][0]["criteria"] = filter("entity matches db.+");
    let imported = import(account);
    assert_eq!(imported.outcome("calm", json!({"entity": "db1"}), now()), "cy");
    imported.assert_lists(&["auto-close that follow", "`close`"]);
}

#[test]
fn unsupported_field_on_many_users_is_reported_once() {
    let users = (0..25)
        .map(|n| with(user(&format!("u{n:02}")), json!({"quietHours": {"from": 22}, "unused": false})));
    let imported = import(json!({"users": Value::from_iter(users)}));
    imported
        .assert_lists(&["users with the unsupported field `quietHours`", "`u09@example.org` and 15 more"]);
    assert!(!imported.lists(&["unused"]));
}
