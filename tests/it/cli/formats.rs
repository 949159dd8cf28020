//! Tests output formats: columns, sorting, filters, templates, and JSON keys.

use std::collections::BTreeSet;

use insta::assert_snapshot;
use serde_json::Value;

use super::machine::Machine;
use super::mock_server::MockServer;

#[tokio::test]
async fn output_columns_can_be_selected_by_name() {
    let fake = MockServer::start().await;
    let machine = Machine::with(&fake);
    assert_snapshot!(machine.pd("list --columns title,number,id").await.snapshot_text(), @r"
    disk full on db-1\x1b]0;x\x07	#12	Q0000000000012
    queue too long	#11	Q0000000000011
    = 0
    ");
    assert_snapshot!(machine.pd("list --columns key,status -o csv").await.snapshot_text(), @r"
    key,status
    disk-db-1,triggered
    queue,acknowledged
    = 0
    ");
    assert_snapshot!(machine.pd("list --columns key -o csv --no-header").await.snapshot_text(), @r"
    disk-db-1
    queue
    = 0
    ");
    assert_snapshot!(machine.pd("list --columns help").await.snapshot_text(), @r"
    ! error: unknown column `help`
    ! hint: available columns: number, status, urgency, service, title, created, assigned, id, alerts, changed, key, priority, lead
    = 2
    ");
    assert_snapshot!(machine.pd("show 12 --columns incident_number,service.summary").await.snapshot_text(), @r"
    12	database
    = 0
    ");
    assert_snapshot!(machine.pd("list --columns id -o yaml").await.snapshot_text(), @r"
    ! error: --columns cannot be used with this output format
    ! hint: remove -o
    = 2
    ");
    // Command-line options override environment variables.
    let in_json = Machine::with(&fake).env("PD_OUTPUT", "json");
    assert_eq!(in_json.pd("list --columns number").await.stdout, "#12\n#11\n");
}

#[tokio::test]
async fn invalid_output_option_fails_before_any_change() {
    let fake = MockServer::start().await;
    let machine = Machine::with(&fake);
    for line in [
        "ack 12 --columns nope",
        "resolve 12 --sort nope",
        "ack --all -y --filter nope=x",
        "urgency low 12 --columns nope",
        "snooze 12 --jq '.['",
    ] {
        let result = machine.pd(line).await;
        assert_eq!(result.code, 2, "{line}: {}", result.stderr);
    }
    assert!(!fake.requests().iter().any(|request| request.starts_with("PUT") || request.starts_with("POST")));
    assert_snapshot!(machine.pd("ack 12 --columns number,status").await.snapshot_text(), @r"
    #12	acknowledged
    = 0
    ");
}

#[tokio::test]
async fn list_output_can_be_sorted_and_filtered() {
    let fake = MockServer::start().await;
    let machine = Machine::with(&fake);
    for (line, expected) in [
        ("list --all --sort number --columns number", "#10\n#11\n#12\n"),
        ("list --all --sort -number --columns number", "#12\n#11\n#10\n"),
        ("list --all --sort title --columns number", "#12\n#10\n#11\n"),
        ("list --all --sort=-assigned --columns number", "#12\n#11\n#10\n"),
        ("list --all --filter title=TROUBLE --columns number", "#10\n"),
        ("list --all --filter status=led --filter title=o --sort number -q", "Q0000000000011\n"),
        ("list --all --sort number --jq '.[0].incident_number'", "10\n"),
    ] {
        let result = machine.pd(line).await;
        assert_eq!(result.stdout, expected, "{line}: {}", result.stderr);
    }
}

#[tokio::test]
async fn jq_and_template_options_operate_on_json_output() {
    let fake = MockServer::start().await;
    let machine = Machine::with(&fake);
    let titles = machine.pd("list --jq '.[] | .title'").await.stdout;
    assert_eq!(titles, "disk full on db-1\u{1b}]0;x\u{7}\nqueue too long\n");
    assert_snapshot!(machine.pd("show 12 --jq '{n: .incident_number, keys: [.alerts[].alert_key]}'").await.snapshot_text(), @r#"
    {"n":12,"keys":["disk-db-1"]}
    = 0
    "#);
    let line = "list --template '{% for it in items %}{{ it.incident_number }}: {{ it.title }};{% endfor %}'";
    assert_eq!(machine.pd(line).await.stdout, "12: disk full on db-1\u{1b}]0;x\u{7};11: queue too long;\n");
    assert_snapshot!(machine.pd("show 11 --template '{{ title | color(\"red\") }} {{ created_at | timefmt(\"%d.%m.%Y\") }}'").await.snapshot_text(), @r"
    queue too long 05.01.2026
    = 0
    ");
    let colored = machine.pd("show 11 --color always --template '{{ title | color(\"red\") }}'").await.stdout;
    assert!(colored.contains("\u{1b}[31mqueue"), "{colored:?}");
    assert!(machine.pd("list --jq .foo").await.stderr.starts_with("error: --jq: cannot index [{"));
    assert_snapshot!(machine.pd("list --jq '.[] |'").await.snapshot_text(), @r"
    ! error: invalid value '.[] |' for '--jq <FILTER>': column 6: expected term
    ! 
    ! For more information, try '--help'.
    = 2
    ");
    assert_snapshot!(machine.pd("list --template '{{ a'").await.snapshot_text(), @r"
    ! error: invalid value '{{ a' for '--template <TEMPLATE>': line 1: unexpected end of input, expected end of variable block
    ! 
    ! For more information, try '--help'.
    = 2
    ");
    for line in
        ["list --jq . --template x", "list --jq . -q", "list --jq . --columns id", "list --jq . -o yaml"]
    {
        let result = machine.pd(line).await;
        assert_eq!(result.code, 2, "{line}: {}", result.stderr);
    }
    // With `--jq`, errors are still printed as text unless JSON output is requested.
    let result = machine.pd("show 99 --jq .").await;
    assert!(result.stderr.starts_with("error: "), "{}", result.stderr);
    assert!(machine.pd("show 99 --jq . -o json").await.stderr.starts_with('{'));
}

/// Collects the path of every key in `value` into `paths`. All items of a list share the same path.
fn collect_keys(value: &Value, path: &str, paths: &mut BTreeSet<String>) {
    match value {
        Value::Object(fields) => {
            for (key, value) in fields {
                collect_keys(value, &format!("{path}.{key}"), paths);
            }
        }
        Value::Array(items) => items.iter().for_each(|item| collect_keys(item, &format!("{path}[]"), paths)),
        _ => {
            paths.insert(path.to_owned());
        }
    }
}

async fn json_keys(machine: &Machine, line: &str) -> String {
    let mut found = BTreeSet::new();
    collect_keys(&machine.pd(&format!("{line} -o json")).await.json(), "", &mut found);
    found.into_iter().collect::<Vec<_>>().join("\n")
}

/// Covers the keys that `pd` adds to API responses. The API's own keys are covered by the API tests.
#[tokio::test]
async fn json_output_keys_are_stable() {
    let fake = MockServer::start().await;
    let machine = Machine::with(&fake);
    assert_snapshot!(json_keys(&machine, "context show").await, @r"
    .name
    .routing_key
    .token
    .url
    .urls[]
    ");
    assert_snapshot!(json_keys(&machine, "trigger x -k k").await, @r"
    .dedup_key
    .message
    .status
    ");
    assert_snapshot!(json_keys(&machine, "open 12 --print").await, @r"
    .html_url
    .id
    .opened
    ");
    assert_snapshot!(json_keys(&machine, "config check").await, @r"
    .data
    .email
    .file
    .incidents
    .listen
    .ok
    ");
    assert_snapshot!(json_keys(&machine, "list --status acknowledged").await, @r"
    [].acknowledgements[].acknowledger.id
    [].acknowledgements[].acknowledger.summary
    [].acknowledgements[].at
    [].alert_counts.all
    [].alert_counts.resolved
    [].alert_counts.triggered
    [].created_at
    [].html_url
    [].id
    [].incident_key
    [].incident_number
    [].last_status_change_at
    [].last_status_change_by.id
    [].last_status_change_by.summary
    [].service.id
    [].service.summary
    [].status
    [].summary
    [].title
    [].type
    [].urgency
    ");
    let whole = json_keys(&machine, "show 12").await;
    for part in [".alerts[].alert_key", ".log_entries[].type", ".events[].which", ".incident_number"] {
        assert!(whole.lines().any(|line| line == part), "{part}: {whole}");
    }
}

#[tokio::test]
async fn commands_support_every_output_format() {
    let fake = MockServer::start().await;
    let machine = Machine::with(&fake);
    let lines = [
        "list",
        "show 12",
        "log 12",
        "ack 12",
        "resolve 11 --dry-run",
        "urgency low 12",
        "note 12 x",
        "trigger x -k k",
        "resolve --event k",
        "status",
        "status --jobs",
        "context list",
        "context show",
        "spool list",
        "config check",
        "open 12 --print",
        "service list",
        "api GET /incidents",
    ];
    for line in lines {
        for format in ["json", "jsonl", "yaml", "csv", "name"] {
            let result = machine.pd(&format!("{line} -o {format}")).await;
            if line.starts_with("api") && matches!(format, "csv" | "name") {
                assert_eq!(
                    result.code, 2,
                    "{line} -o {format}: raw API responses have no columns, so this should be a usage error"
                );
                continue;
            }
            assert_eq!(result.code, 0, "{line} -o {format}: {}", result.stderr);
            let is_valid = match format {
                "json" => serde_json::from_str::<Value>(&result.stdout).is_ok(),
                "jsonl" => result.stdout.lines().all(|line| serde_json::from_str::<Value>(line).is_ok()),
                "yaml" => serde_saphyr::from_str::<Value>(&result.stdout).is_ok(),
                "csv" => {
                    csv::Reader::from_reader(result.stdout.as_bytes()).records().all(|record| record.is_ok())
                }
                _ => result.stdout.lines().all(|line| line.contains('/')),
            };
            assert!(is_valid, "{line} -o {format}: {}", result.stdout);
        }
        let result = machine.pd(&format!("{line} --jq type")).await;
        assert!(
            matches!(result.stdout.as_str(), "array\n" | "object\n"),
            "{line} --jq: {}{}",
            result.stdout,
            result.stderr
        );
    }
}
