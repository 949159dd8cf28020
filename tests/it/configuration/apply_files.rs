//! Tests which files `pd apply` reads from a directory, and the values that they can contain.

use std::fs;

use pd_kit::office::assert_contains_all;
use pd_kit::rig::Rig;

const SERVICE_YAML: &str = "services:\n  - name: api\n    escalation_policy: default\n";

/// Writes files into the directory `oncall`.
fn write(rig: &Rig, files: &[(&str, &str)]) {
    for (name, text) in files {
        let path = rig.home().join("oncall").join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }
}

/// Runs a shell command, checks its exit code, and returns its stdout followed by its stderr.
fn run(rig: &Rig, command: &str, code: i32) -> String {
    let output = rig.shell(command);
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert_eq!(output.status.code(), Some(code), "{command}: {text}");
    text
}

#[test]
fn directory_includes_yaml_files_and_warns_about_those_of_other_tools() {
    let rig = Rig::start();
    let other_tools = [
        ("docker-compose.yml", "services:\n  web:\n    image: nginx\n"),
        ("render.yaml", "services:\n  - {type: web, name: shop, runtime: node, plan: free}\n"),
        ("openapi.yaml", "openapi: 3.1.0\ninfo: {title: shop}\ntags:\n  - name: pets\n"),
        ("kubernetes.yaml", "kind: Service\n---\nkind: Deployment\n"),
        ("chart/deployment.yaml", "{{- if .Values.enabled }}\nkind: Deployment\n{{- end }}\n"),
        ("ansible/vars.yml", "users: []\n"),
    ];
    write(&rig, &other_tools);
    write(&rig, &[(".github/workflows/ci.yml", "on: push\n")]);
    assert_contains_all(&run(&rig, "pd apply -f oncall", 2), &["no configuration files found in oncall"]);

    write(&rig, &[("services.yaml", SERVICE_YAML), ("teams.toml", "[[teams]]\nname = 'web'\n")]);
    let printed = run(&rig, "pd apply -f oncall", 0);
    assert_contains_all(&printed, &["+ service api", "+ team web"]);
    for (name, _) in other_tools {
        assert_contains_all(&printed, &[&format!("warning: skipped oncall/{name}: ")]);
    }
    assert!(!printed.contains(".github"), "{printed}");

    // Naming a file in addition to its directory reads it once, even if it would have been skipped.
    let printed = run(&rig, "pd apply -f oncall -f ./oncall/services.yaml -f oncall/ansible/vars.yml", 0);
    assert!(printed.contains("nothing to do") && !printed.contains("vars.yml"), "{printed}");
}

#[test]
fn yaml_file_with_a_mistake_is_an_error_instead_of_being_skipped() {
    let rig = Rig::prepare("");
    write(&rig, &[("teams.toml", "[[teams]]\nname = 'web'\n")]);
    for (text, error) in [
        (SERVICE_YAML.replace("escalation_policy", "policy"), "unknown field `policy`"),
        (SERVICE_YAML.replace("services", "servces"), "unknown field `servces`"),
        (SERVICE_YAML.replace("default", "[default"), "invalid YAML"),
    ] {
        write(&rig, &[("services.yaml", &text)]);
        assert_contains_all(
            &run(&rig, "pd apply -f oncall --prune --yes", 1),
            &["oncall/services.yaml: ", error],
        );
    }
}

#[test]
fn schema_can_be_kept_next_to_the_files_that_refer_to_it() {
    let rig = Rig::start();
    write(&rig, &[("teams.json", r#"{"$schema": "./pd.schema.json", "teams": [{"name": "web"}]}"#)]);
    let printed = run(&rig, "pd apply --schema > oncall/pd.schema.json && pd apply -f oncall", 0);
    assert!(printed.contains("+ team web") && !printed.contains("skipped"), "{printed}");
}

#[test]
fn files_accept_durations_with_several_units() {
    let rig = Rig::start_with("[retention]\nincidents = '1d12h'\n");
    let heartbeat = "heartbeats:\n  - {name: backup, service: api, period: 1w, grace: 10h30m}\n";
    write(&rig, &[("services.yaml", SERVICE_YAML), ("heartbeats.yml", heartbeat)]);
    let exported = run(&rig, "pd apply -f oncall && pd export --only heartbeats", 0);
    assert_contains_all(&exported, &["period = \"7d\"", "grace = \"630m\""]);
}

#[test]
fn yaml_export_applies_without_changes() {
    let office = pd_kit::office::office();
    office.run(
        "pd user set bob --phone +491511234567 --title no; pd schedule create 007 --weekly bob --hours 9-17",
    );
    let output = office.run("pd export -o yaml > all.yaml; pd apply -f all.yaml");
    assert!(output.contains("nothing to do"), "{output}");
}
