//! Tests for the nodes screen, which lists problems first, then processes, stores and jobs.

use serde_json::json;

use super::*;

fn stage(name: &str, position: u64, rest: &Value) -> Value {
    let mut stage = json!({
        "name": name, "position": position, "oldest_undone_seconds": 0.0, "backlog": 0, "working": true,
    });
    for (key, value) in rest.as_object().unwrap() {
        stage[key] = value.clone();
    }
    stage
}

fn process(name: &str, ready: bool, stages: &[Value]) -> Value {
    json!({
        "ready": ready, "version": "0.1.0", "node": name, "process": format!("id-{name}"),
        "started_at": "2026-01-03T03:00:00Z", "stages": stages, "told_at": "2026-01-05T03:12:40Z",
    })
}

/// Returns the status of a single healthy process.
fn single_node() -> Value {
    let mut status =
        process("one", true, &[stage("incidents", 1234, &json!({})), stage("notify", 99, &json!({}))]);
    status["now"] = json!(NOW);
    status["incidents"] = json!({"triggered": 1, "acknowledged": 0, "resolved": 0, "opened": 1});
    status["quarantine"] = json!({"total": 0});
    status["stores"] = json!([{"name": "incidents", "url": "file:data"}]);
    status
}

/// Returns the status of a three-process cluster with several problems.
fn cluster() -> Value {
    let working_on = |task: &str, age: f64| json!({"works_on": [task], "oldest_undone_seconds": age, "replica_age_seconds": 0.4});
    let mut status = single_node();
    let mut silent = process("three", true, &[]);
    silent["told_at"] = json!("2026-01-05T03:00:00Z");
    let mut two = process(
        "two\u{1b}[31m",
        false,
        &[stage("notify", 98, &json!({"stopped": "the journal is not readable"}))],
    );
    two["why_not"] = json!(["the disk of 漢字仮名 is full: make room"]);
    let one = process(
        "one",
        true,
        &[
            stage("incidents", 1234, &working_on("consuming", 0.0)),
            stage("notify", 99, &working_on("sending email", 95.0)),
        ],
    );
    status["stages"] = one["stages"].clone();
    status["processes"] = json!([one, two, silent]);
    status["hints"] = json!(["no contact method of bob works: look at them with `pd check`"]);
    let node = |address: &str, up: bool| json!({"address": address, "datacenter": "north", "up": up, "version": "5.0"});
    status["stores"] = json!([{
        "name": "incidents", "url": "cassandra://a,b,c/pd", "margin": 0,
        "nodes": [node("10.0.0.1", true), node("10.0.0.2", true), node("10.0.0.3", false)],
    }]);
    let job = |name: &str| {
        json!({
            "name": name, "every_seconds": 3600.0, "rounds": 3, "steps": 9, "round_steps": 2,
            "last_step_seconds": 0.1, "rest_seconds": 1.0, "next_round_at": "2026-01-05T04:00:00Z",
        })
    };
    let mut backup = job("backup");
    backup["failure"] = json!("no room");
    let mut purge = job("purge");
    purge["waits_for"] = json!("a quiet hour");
    status["jobs"] = json!([backup, purge]);
    status["quarantine"] = json!({"total": 1, "last": [
        {"address": "d/1/0", "command": false, "reason": "no such service", "at": "2026-01-05T01:00:00Z"},
    ]});
    status
}

pub(super) fn fill(model: &mut Model) {
    apply_change(model, event("status", &json!({"status": cluster()})));
}

#[test]
fn problems_are_listed_first() {
    let mut model = model(Screen::Nodes);
    fill(&mut model);
    insta::assert_snapshot!("problems_first_40x12", body(&mut model, 40, 12));
    insta::assert_snapshot!("problems_first_80x24", body(&mut model, 80, 24));
    insta::assert_snapshot!("problems_first_160x50", body(&mut model, 160, 50));
}

#[test]
fn healthy_single_node_reports_no_problems() {
    let mut model = model(Screen::Nodes);
    apply_change(&mut model, event("status", &json!({"status": single_node()})));
    insta::assert_snapshot!("healthy_server_80x24", body(&mut model, 80, 24));
}

#[test]
fn placeholder_is_shown_until_status_arrives() {
    insta::assert_snapshot!("before_first_response_40x12", body(&mut model(Screen::Nodes), 40, 12));
}

#[test]
fn cursor_stays_on_its_row_when_problems_appear() {
    let mut model = model(Screen::Nodes);
    apply_change(&mut model, event("status", &json!({"status": single_node()})));
    press(&mut model, "jjj");
    assert_eq!(super::super::ids(&model)[model.nodes.at], "store incidents");
    fill(&mut model);
    assert_eq!(super::super::ids(&model)[model.nodes.at], "store incidents");
}

#[test]
fn list_can_be_scrolled_and_filtered() {
    let mut model = model(Screen::Nodes);
    fill(&mut model);
    body(&mut model, 40, 12);
    press(&mut model, "G");
    assert!(body(&mut model, 40, 12).contains("quarantined"));
    press(&mut model, "/job<enter>");
    assert_eq!(super::super::rows(&model), 3);
}
