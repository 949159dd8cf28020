//! Tests that success messages report what the server actually did.

use pd_kit::office::{assert_contains_all, office};

use super::grammar::office_with_incidents;

#[test]
fn incident_commands_report_their_actual_effect() {
    let office = office_with_incidents(1);
    assert_eq!(
        office.run("pd escalate 1"),
        "escalated #1 alert 1. to dan\n  paging dan (email dan@example.org)\n"
    );
    assert_eq!(
        office.run("pd assign 1 --to car"),
        "assigned #1 alert 1. to carol\n  paging carol (email carol@example.org)\n"
    );
    office.wait_for_email("carol", "alert 1.");
    assert_eq!(
        office.run("pd assign 1 --to carol"),
        "#1 alert 1.: already assigned to carol; nothing changed\n"
    );
    assert_contains_all(&office.run("pd ack 1; pd unack 1"), &["unacknowledged #1 alert 1.\n  paging "]);
    for (command, expected) in [
        ("urgency high 1", "already high urgency; nothing changed"),
        ("priority none 1", "has no priority; nothing changed"),
        ("service enable shop", "shop is already enabled; nothing changed"),
        ("user set bob --name bob", "bob: nothing changed"),
        ("subscribe 1 --user bob --remove", "bob: not subscribed to #1 alert 1.; nothing changed"),
    ] {
        assert_contains_all(&office.run(&format!("pd {command}")), &[expected]);
    }
}

#[test]
fn responder_request_lists_paged_skipped_and_unreachable_users() {
    let office = office_with_incidents(1);
    office.add_signed_in_user("carol", "");
    office.run("pd user contact remove dan email");
    assert_contains_all(
        &office.run("pd responder add 1 carol,dan"),
        &[
            "asked carol, dan to help with #1",
            "  paging carol (email carol@example.org)\n",
            "cannot notify dan",
        ],
    );
    assert_contains_all(&office.run("as carol pd responder join 1"), &["carol joined #1"]);
    assert_contains_all(&office.run("as carol pd responder join 1"), &["nothing changed"]);
    assert_contains_all(
        &office.run("pd responder add 1 carol dan"),
        &["nothing changed", "skipped carol: already joined", "skipped dan: already asked"],
    );
    assert_eq!(office.run("pd responder cancel 1"), "canceled the request to dan for #1 alert 1.\n");
}

#[test]
fn merge_and_resolve_report_their_side_effects() {
    let office = office_with_incidents(2);
    office.run("pd priority 2 P1; pd subscribe 2 --user carol; pd responder add 2 dan");
    assert_eq!(
        office.run("pd merge 2 --into 1"),
        "merged 1 incident into #1 alert 1.\n  carried over 1 alert\n  carried over priority P1\n  \
         carried over responders: dan\n  carried over subscribers: carol\n"
    );
    assert_contains_all(
        &office.run("pd merge 2 --into 1"),
        &["#2: already merged into #1 alert 1.; nothing changed"],
    );
    assert_contains_all(&office.run("pd subscribe 1 --user carol"), &["carol: already subscribed"]);
    // Bob received no status update, so he is not notified of the resolution.
    office.run("pd subscribe --service shop --user bob");
    assert_eq!(office.run("pd resolve 1"), "resolved #1 alert 1.\n  notifying carol\n");
    office.wait_for_email("carol", "esolved");
}

#[test]
fn bulk_commands_and_picker_highlight_p1_incidents() {
    let office = office_with_incidents(3);
    office.run("pd priority 1 P1");
    let picker = pd_kit::rig::screen::Screen::run_pd(&office.rig, 100, 24, &["ack"], &[]);
    picker.wait_for_text("> [ ] #1 ");
    picker.wait_for_text("[P1] alert 1.");
    let mut prompt = pd_kit::rig::screen::Screen::run_pd(&office.rig, 100, 24, &["ack", "--all"], &[]);
    prompt.wait_for_text("acknowledge 3 incidents, including P1 #1 (other teams: store #1, #2, #3)?");
    prompt.type_keys("n\n");
    assert_eq!(prompt.exit_code(), Some(1));
    assert_eq!(
        office.run("pd snooze --all --dry-run | sed 's/until .* UTC/until TIME/'"),
        "would snooze 3 incidents until TIME, including P1 #1 (other teams: store #1, #2, #3)\n"
    );
    assert_eq!(office.run("pd ack --all"), "acknowledged 3 incidents, including P1 #1\n");
}

#[test]
fn snooze_hint_lists_only_incidents_that_can_page() {
    let office = office_with_incidents(12);
    let create = |options: &str| office.run(&format!("pd maintenance create move --for 1h {options} 2>&1"));
    assert_contains_all(
        &create("--service shop"),
        &["12 incidents can still page", "`pd snooze --all --service "],
    );
    assert_contains_all(
        &create("--if \"severity != 'critcal'\""),
        &["`pd snooze INCIDENT --for DURATION`", "no alert has the severity 'critcal'"],
    );
    office.run("pd snooze 1 3-12 --for 20m");
    assert_contains_all(&create("--service shop"), &["`pd snooze 1-12 --for DURATION`"]);
    assert_contains_all(
        &office.run("pd snooze --all --for 1h 2>&1"),
        &["snoozed 1 incident", "11 incidents can page sooner", "`pd snooze 1 3-12 --for DURATION`"],
    );
}

#[test]
fn snooze_warns_if_it_expires_before_maintenance_ends() {
    let office = office_with_incidents(0);
    office.run("pd maintenance create move --service shop --for 1h");
    for (key, length, warns) in [("short", "10m", true), ("long", "2h", false)] {
        office.run(&format!("pd trigger {key} --service shop --dedup-key {key}"));
        let output = office.run(&format!("pd snooze {key} --for {length} 2>&1"));
        assert_eq!(output.contains("is no longer held, so it pages at"), warns, "{output}");
    }
}

#[test]
fn service_disable_hint_includes_context_flag_and_held_incidents() {
    let office = office_with_incidents(1);
    office.run("pd maintenance create move --service shop --for 1h; pd trigger held --service shop");
    assert_contains_all(
        &office.run("pd --context local service disable shop 2>&1"),
        &["`pd --context local resolve 1 2`"],
    );
}

#[test]
fn dry_run_validates_condition() {
    let office = office();
    for command in ["maintenance create move --for 1h", "rule add quiet --suppress"] {
        let dry_run = |condition: &str| format!("pd {command} --dry-run --if \"{condition}\" 2>&1");
        assert_contains_all(
            &office.run_with_exit_code(1, &dry_run("severty == 'info'")),
            &["did you mean `severity`?"],
        );
        assert_contains_all(
            &office.run(&dry_run("severity == 'inof'")),
            &["no alert has the severity 'inof'"],
        );
    }
}

#[test]
fn silencing_warns_about_incidents_that_can_still_page() {
    let office = office_with_incidents(2);
    let flapping = "if the alert of #1 resolves and fires again, it pages as a new incident";
    assert_contains_all(&office.run("pd snooze 1 2h 2>&1"), &[flapping, "set shop --reopen-within 1h"]);
    office.run("pd service set shop --reopen-within 1h");
    assert!(!office.run("pd snooze 1 2h 2>&1").contains(flapping));

    assert_contains_all(
        &office.run("pd maintenance create move --service shop --for 1h 2>&1"),
        &["so #2 can still page", "`pd snooze 2 --for DURATION`"],
    );
    assert_contains_all(
        &office.run("pd maintenance set move --until 3h 2>&1"),
        &["`pd snooze 1 2 --for DURATION`"],
    );
    assert_contains_all(&office.run("pd service disable shop 2>&1"), &["can still page", "`pd resolve 1 2`"]);
    assert_contains_all(
        &office.run("pd trigger unheard --service shop 2>&1"),
        &["the service is disabled, so no incident opens"],
    );
}

#[test]
fn applying_maintenance_window_warns_about_open_incidents() {
    let office = office_with_incidents(1);
    let apply = |day: u32| {
        let times = format!(r#"start = "2090-01-01T00:00:00Z", end = "2090-01-0{day}T00:00:00Z""#);
        let window = format!(r#"description = "move", services = ["shop"], {times}"#);
        office.run(&format!("echo 'maintenance_windows = [{{ {window} }}]' | pd apply -f - 2>&1"))
    };
    let warning = ["the window \"move\" does not silence", "`pd snooze 1 --for DURATION`"];
    assert_contains_all(&apply(2), &warning);
    assert!(!apply(2).contains("can still page"));
    assert_contains_all(&apply(3), &warning);
}

#[test]
fn disabling_service_via_apply_warns_about_open_incidents() {
    let office = office_with_incidents(1);
    let policy = office.run("pd service show shop --jq .escalation_policy.summary");
    let service = format!(r#"name = "shop", escalation_policy = "{}", disabled = true"#, policy.trim());
    let apply = format!("echo 'services = [{{ {service} }}]' | pd apply -f -");
    let warning = ["so #1 can still page", "`pd resolve 1`"];
    assert_contains_all(&office.run(&format!("{apply} --dry-run")), &warning);
    assert_contains_all(&office.run(&apply), &warning);
    assert!(!office.run(&apply).contains("can still page"));
}

#[test]
fn maintenance_set_never_silently_ignores_an_option() {
    let office = office();
    office.run("pd maintenance create patch --service shop --weekly tue --at 22:00 --zone UTC --for 3h");
    for option in ["--until 10s", "--from 1h"] {
        assert_contains_all(
            &office.run_with_exit_code(2, &format!("pd maintenance set patch {option}")),
            &["repeats weekly", "`pd maintenance end`", "`pd maintenance edit`"],
        );
    }
    assert_contains_all(&office.run("pd maintenance set patch --zone Asia/Tokyo 2>&1"), &[" occurrence is "]);
    assert_contains_all(&office.run("pd maintenance show patch --jq .recurrence.time_zone"), &["Asia/Tokyo"]);

    office.run("pd maintenance create move --service shop --for 1h");
    assert_contains_all(
        &office.run_with_exit_code(2, "pd maintenance set move --zone Asia/Tokyo"),
        &["add --from or --until"],
    );
    office.run("pd maintenance set move --from 2090-01-01T09:00 --until 2090-01-01T11:00 --zone Asia/Tokyo");
    assert_contains_all(
        &office.run("pd maintenance show move -o json"),
        &["2090-01-01T00:00:00Z", "2090-01-01T02:00:00Z"],
    );
}

#[test]
fn ending_weekly_maintenance_prints_next_occurrence() {
    let office = office();
    let always = "--weekly mon,tue,wed,thu,fri,sat,sun --at 00:00 --zone UTC --for 24h";
    office.run(&format!("pd maintenance create patch --service shop {always}"));
    assert_contains_all(
        &office.run("pd maintenance end patch"),
        &["ended the current occurrence of ", "for shop; the next one is from "],
    );
}

#[test]
fn reapplying_file_does_not_silently_restart_ended_maintenance() {
    let office = office();
    let time = |command: &str| office.run(command).trim().to_owned();
    office.run("pd maintenance create move --service shop --for 1d");
    let start = format!(r#"start = "{}","#, time("pd maintenance show move --jq .start_time"));
    let end = time("pd maintenance show move --jq .end_time");
    let apply = |start: &str| {
        let window = format!(r#"description = "move", services = ["shop"], {start} end = "{end}""#);
        office.run(&format!("echo 'maintenance_windows = [{{ {window} }}]' | pd apply -f -"))
    };
    office.run("pd maintenance end move");
    assert_contains_all(
        &apply(&start),
        &["nothing to do", "ignored because it already ended at", "change `start`"],
    );
    assert!(!office.run("pd maintenance list").contains("ongoing"));

    assert_contains_all(&apply(""), &["1 created", "this file starts it again"]);
    assert!(!apply("").contains("starts it again"));
}

#[test]
fn explain_reports_level_with_no_one_to_page() {
    let office = office();
    office.run(
        r#"pd apply -f - <<'END'
teams = [{ name = "vacant", members = [] }]
escalation_policies = [{ name = "vacant", levels = [{ delay = "5m", targets = [{ team = "vacant" }] }] }]
services = [{ name = "attic", escalation_policy = "vacant", integrations = [{ name = "events" }] }]
END"#,
    );
    office.trigger("attic", "leak");
    assert_contains_all(&office.run("pd explain 1"), &["; level 1 had nobody to page"]);
}

#[test]
fn override_and_cover_output_mentions_affected_users() {
    let office = office();
    office.add_signed_in_user("carol", "");
    let deleted =
        office.run("pd override delete primary $(pd override add primary --user dan --from 2h --for 1h -q)");
    assert_contains_all(&deleted, &["deleted the override in primary: dan from "]);
    assert_contains_all(
        &office.run("pd cover ask --user bob; pd cover withdraw 1"),
        &["bob keeps the shifts in primary"],
    );
    assert_contains_all(
        &office.run("pd cover ask --user bob; as carol pd cover accept 2"),
        &["you cover for bob in primary"],
    );
}

#[test]
fn service_create_warns_when_all_severities_are_high_urgency() {
    let office = office();
    let created = office.run("pd service create web --policy ops");
    assert_contains_all(&created, &["pages at high urgency for every severity"]);
    let advice = created.split('`').nth(1).unwrap_or_default();
    assert_contains_all(&office.run(advice), &["severity_based"]);
    assert!(!office.run("pd service create lab --policy ops --urgency severity").contains("every severity"));
}

#[test]
fn orchestrations_appear_in_plans_and_rule_list() {
    let office = office();
    let apply = |orchestration: &str| {
        let service = format!("[[services]]\nname = 'shop'\nescalation_policy = 'ops'\n{orchestration}");
        office.run(&format!("pd apply -f - <<'END'\n{service}\nEND"))
    };
    let with_priority = |priority: &str| {
        apply(&format!(
            r#"[[services.orchestration.sets]]
            id = "start"
            rules = [
              {{ label = "lab", conditions = [{{ expression = "event.source == 'lab'" }}], actions = {{ priority = "{priority}" }} }},
              {{ actions = {{ suppress = true }} }},
            ]"#
        ))
    };
    assert_contains_all(
        &with_priority("P5"),
        &[
            "    orchestration rule \"lab\": if event.source == 'lab' then priority P5\n",
            "    orchestration rule 2: always suppress\n",
        ],
    );
    assert_contains_all(
        &office.run("pd rule list --service shop"),
        &["an active orchestration applies to this service (2 rules)"],
    );
    let changed = with_priority("P4");
    assert_contains_all(&changed, &["then priority P5 -> if event.source == 'lab' then priority P4\n"]);
    assert!(!changed.contains("rule 2"), "{changed}");
    assert_contains_all(
        &apply("orchestration = {}"),
        &["the whole orchestration is removed", "rule 2: always suppress removed"],
    );
}

#[test]
fn undo_after_a_status_update_or_responder_request_keeps_the_acknowledgment() {
    let office = office_with_incidents(2);
    for commands in ["pd ack 1; pd update 1 oops", "pd ack 2; pd responder add 2 carol"] {
        let output = office.run_with_exit_code(1, &format!("{commands}; pd undo"));
        assert_contains_all(&output, &["your last action was to update an incident, which cannot be undone"]);
    }
    assert!(!office.run("pd list").contains("triggered"));
}
