//! Checks the manual's generated reference pages. Set `PD_UPDATE_REFERENCE=1` to regenerate them.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use pd_kit::generated::check_generated;
use pd_kit::office::LIMIT;
use pd_kit::production::write_certificate;
use pd_kit::rig::Rig;
use pd_kit::rig::system::SECOND_LOOPBACK;
use regex::Regex;

#[test]
fn cli_reference_is_up_to_date() {
    let rig = Rig::prepare("");
    let mut text = String::new();
    for (topic, title) in [
        ("commands", "Commands"),
        ("options", "Global options"),
        ("environment", "Environment variables"),
        ("exit-codes", "Exit codes"),
        ("formatting", "Output formats"),
        ("names", "Names and IDs"),
        ("times", "Times and durations"),
    ] {
        writeln!(text, "\n## {title}\n\n```text\n{}\n```", rig.ok(&["help", topic]).trim_end()).unwrap();
    }
    check_generated("docs/reference/cli.md", &text);
}

#[test]
fn metrics_reference_is_up_to_date() {
    // Some metrics exist only if a certificate, backups or a reference clock are configured, or after the first
    // page is sent.
    let mut rig = Rig::prepare("");
    let clock = Rig::start_alone("");
    write_certificate(&rig, 4000);
    rig.configure(&format!(
        "[tls]\ncert = 'cert.pem'\nkey = 'key.pem'\nlisten = '{SECOND_LOOPBACK}:0'\n[watch]\nclock_url = '{}'\n\
         [backup]\ndir = '{}/backups'",
        clock.url(),
        rig.home().display()
    ));
    rig.up();
    let mut exposition = String::new();
    rig.wait_until("every metric has a sample", LIMIT, || {
        rig.trigger("disk");
        exposition = String::from_utf8(rig.get("/metrics").body).unwrap();
        [
            "append_seconds",
            "backup_disk",
            "backup_last",
            "certificate",
            "clock_error",
            "disk_free",
            "messages",
        ]
        .iter()
        .all(|name| exposition.contains(&format!("\npd_{name}")))
    });
    let described = |prefix| -> BTreeMap<&str, &str> {
        exposition.lines().filter_map(|line| line.strip_prefix(prefix)?.split_once(' ')).collect()
    };
    let types = described("# TYPE ");
    let mut table = "\n| Metric | Type | Labels | Description |\n|---|---|---|---|\n".to_owned();
    for (name, help) in described("# HELP ") {
        let sample = Regex::new(&format!(r"(?m)^{name}(?:_total)?\{{(.*)\}}")).unwrap();
        let pairs = sample.captures(&exposition).map_or("", |found| found.get(1).unwrap().as_str());
        let labels: Vec<_> =
            pairs.split(',').filter_map(|pair| Some(format!("`{}`", pair.split_once('=')?.0))).collect();
        writeln!(table, "| `{name}` | {} | {} | {help} |", types[name], labels.join(", ")).unwrap();
    }
    check_generated("docs/reference/metrics.md", &table);
}
