//! Opens the data of earlier releases, and checks that every response is the same as from that release.
//!
//! `tests/golden/15bf717/make.sh` says how the data were made. The clock is frozen at the moment at which they were
//! complete, so nothing that depends on it changes, nobody is paged, and what could be undone still can be.
#![allow(clippy::unwrap_used, reason = "tests")]

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde_json::{Value, json};

use pd_domain::format::{NEWEST, is_legacy};
use pd_kit::rig::Rig;
use pd_kit::rig::http::Connection;

/// Intended differences from the releases before a format: the route with `*` for ids, the path in the response with `*`
/// for list items, and the reason.
const INTENDED_CHANGES: [(u16, &str, &str, &str); 5] = [
    (
        4,
        "/incidents/*/explanation",
        "explanation.people.*.reasons",
        "lists only messages that are really planned",
    ),
    (6, "/check", "check.findings", "tells of a last resort who has only the console"),
    (6, "/check", "check.warnings", "counts that"),
    (7, "/drills/kinds", "drill_kinds", "lists the `database` drill after the earlier ones"),
    (7, "/vendors", "vendors", "lists more vendors; the earlier ones keep their IDs"),
];

/// The format of the last release with the old wording.
const REWORDED_AFTER: u16 = 6;

/// Prose that was reworded since then, by route and path. It must still pass [`keeps_names_and_numbers`].
const REWORDED: [(&str, &str); 22] = [
    ("/check", "check.findings.*.summary"),
    ("/feeds", "feeds.*.summary"),
    ("/feeds/*", "feed.summary"),
    ("/incidents", "incidents.*.first_trigger_log_entry.summary"),
    ("/incidents", "incidents.*.priority.description"),
    ("/incidents/*", "incident.first_trigger_log_entry.summary"),
    ("/incidents/*", "incident.priority.description"),
    ("/incidents/*/alerts", "alerts.*.first_trigger_log_entry.summary"),
    ("/incidents/*/alerts/*", "alert.first_trigger_log_entry.summary"),
    ("/incidents/*/explanation", "explanation.people.*.reasons.*.summary"),
    ("/incidents/*/explanation", "explanation.summary"),
    ("/incidents/*/log_entries", "log_entries.*.channel.summary"),
    ("/incidents/*/log_entries", "log_entries.*.summary"),
    ("/license_allocations", "license_allocations.*.license.description"),
    ("/licenses", "licenses.*.description"),
    ("/log_entries", "log_entries.*.channel.summary"),
    ("/log_entries", "log_entries.*.summary"),
    ("/log_entries/*", "log_entry.channel.summary"),
    ("/log_entries/*", "log_entry.summary"),
    ("/priorities", "priorities.*.description"),
    ("/priorities/*", "priority.description"),
    ("/users/*/license", "license.description"),
];

/// Whether both are texts, and the new one has every number and capitalized word of the old one. The capital at the
/// start of the old text does not count.
fn keeps_names_and_numbers(old: &Value, new: &Value) -> bool {
    let (Some(old), Some(new)) = (old.as_str(), new.as_str()) else { return false };
    let is_separator = |c: char| !c.is_alphanumeric();
    let kept: BTreeSet<_> = new.split(is_separator).collect();
    old.split(is_separator).enumerate().all(|(at, word)| {
        let matters = word.contains(char::is_numeric) || (at > 0 && word.contains(char::is_uppercase));
        // `Nobody` began a sentence that is now a clause.
        !matters || kept.contains(word) || (word == "Nobody" && kept.contains("nobody"))
    })
}

/// Corrections since the latest release: abilities were denied, and entries that are no notes had the type of notes.
fn is_corrected(object: &serde_json::Map<String, Value>, key: &str, new: &Value) -> bool {
    match (key, &object[key]) {
        ("abilities", Value::Array(old)) => old.iter().all(|it| new[key].as_array().unwrap().contains(it)),
        ("type", old) => old == "annotate_log_entry" && object["channel"]["type"] != "note",
        _ => false,
    }
}

/// Incident #14 was paged before its urgency was lowered, and earlier releases explained those pages by the low-urgency rules.
fn is_corrected_explanation(response: &Value, old: &Value, new: &Value) -> bool {
    let (Some(old), Some(new)) = (old.as_str(), new.as_str()) else { return false };
    let summary = response["explanation"]["summary"].as_str().unwrap_or_default();
    let cites_low_urgency_rule = old.contains("after 5m") || old.contains("no current notification rule");
    summary.starts_with("#14 ") && cites_low_urgency_rule && new.ends_with("notification sent")
}

/// How long the server may take for background work.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Long enough to keep everything that is in the data.
const CONFIG: &str = "[deliver.webhook]\nallow = [\"127.0.0.0/8\"]\n\
                      [retention]\nincidents = \"3000d\"\narchive = \"3600d\"\njournal = \"3000d\"\n";

/// Routes below an object. The name is that of a list whose items are requested, too; empty for others.
type Routes = &'static [(&'static str, &'static str)];

/// Lists, the name of their items, and the routes of each item; for routes that are lists, their items, too.
///
/// Left out are `/status` and `/metrics`, which are about the process and not about the data, `/stream`, which sends
/// only new changes, and `/ical`, whose URLs only their owners know.
const LISTS: [(&str, &str, Routes); 25] = [
    (
        "/incidents?date_range=all&held=all&statuses[]=triggered&statuses[]=acknowledged&statuses[]=resolved",
        "incidents",
        &[
            ("", ""),
            ("/events", ""),
            ("/notes", ""),
            ("/alerts", "alerts"),
            ("/log_entries?limit=100", ""),
            ("/links", ""),
            ("/status_updates", ""),
            ("/status_updates/subscribers", ""),
            ("/explanation", ""),
            ("/related_change_events", ""),
        ],
    ),
    ("/log_entries?since=2026-01-01T00:00:00Z", "log_entries", &[("", "")]),
    (
        "/services",
        "services",
        &[("", ""), ("/integrations", "integrations"), ("/event_rules", ""), ("/change_events", "")],
    ),
    ("/escalation_policies", "escalation_policies", &[("", "")]),
    ("/oncalls?since=2026-12-01T00:00:00Z&until=2027-02-01T00:00:00Z", "oncalls", &[]),
    ("/tokens", "tokens", &[("", "")]),
    (
        "/schedules",
        "schedules",
        &[
            ("?since=2026-12-01T00:00:00Z&until=2027-02-01T00:00:00Z", ""),
            ("/users?since=2026-12-01T00:00:00Z&until=2027-02-01T00:00:00Z", ""),
            ("/overrides?since=2026-12-01T00:00:00Z&until=2027-12-01T00:00:00Z", ""),
            ("/overrides?since=2030-01-01T00:00:00Z&until=2030-02-01T00:00:00Z", ""),
        ],
    ),
    ("/feeds", "feeds", &[("", "")]),
    ("/calendars", "calendars", &[("", "")]),
    ("/maintenance_windows", "maintenance_windows", &[("", "")]),
    ("/heartbeats", "heartbeats", &[("", "")]),
    (
        "/users",
        "users",
        &[
            ("", ""),
            ("/license", ""),
            ("/preferences", ""),
            ("/contact_methods", "contact_methods"),
            ("/notification_rules", "notification_rules"),
        ],
    ),
    ("/teams", "teams", &[("", ""), ("/members", "")]),
    ("/priorities", "priorities", &[("", "")]),
    ("/vendors", "vendors", &[("", "")]),
    ("/audit/records?since=2026-01-01T00:00:00Z", "records", &[]),
    ("/drills", "drills", &[]),
    ("/licenses", "licenses", &[]),
    ("/license_allocations", "license_allocations", &[]),
    ("/notifications?since=2026-12-01T00:00:00Z&until=2027-02-01T00:00:00Z", "notifications", &[]),
    ("/webhook_subscriptions", "webhook_subscriptions", &[("", "")]),
    ("/team_channels", "team_channels", &[("", "")]),
    ("/cover_requests", "cover_requests", &[]),
    ("/forwards", "forwards", &[("", "")]),
    ("/change_events", "change_events", &[("", "")]),
];

/// Responses that are not lists.
const SINGLE_ROUTES: [&str; 10] = [
    "/last_resort",
    "/event_rules",
    "/users/me",
    "/abilities",
    "/drills/kinds",
    "/configuration",
    "/check",
    "/undo",
    "/reports/services",
    "/reports/noise",
];

/// A release whose data are in `tests/golden`.
struct Release {
    commit: &'static str,
    /// The format of its stores.
    format: u16,
    /// The day on which the data were made, and the end of the override that can be undone.
    days: [&'static str; 2],
}

/// Add a release here when it stores data in a new format.
const RELEASES: [Release; 7] = [
    Release { commit: "15bf717", format: 1, days: ["2026-12-18", "2026-12-23"] },
    Release { commit: "f366fb7", format: 2, days: ["2026-12-22", "2026-12-27"] },
    Release { commit: "95345be", format: 3, days: ["2026-12-24", "2026-12-29"] },
    Release { commit: "fc5a951", format: 4, days: ["2026-12-25", "2026-12-30"] },
    Release { commit: "c7cfcbd", format: 5, days: ["2026-12-26", "2026-12-31"] },
    Release { commit: "aead8df3", format: 6, days: ["2026-12-27", "2027-01-01"] },
    Release { commit: "e2dc4287", format: 7, days: ["2026-12-30", "2027-01-04"] },
];

impl Release {
    fn golden(&self, file: &str) -> PathBuf {
        Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden").join(self.commit).join(file)
    }

    fn text(&self, file: &str) -> String {
        fs::read_to_string(self.golden("data").join(file)).unwrap().trim().to_owned()
    }
}

/// An installation with the data of the release, on the day on which they were made.
fn installation(of: &Release) -> Rig {
    let mut rig = Rig::prepare(CONFIG);
    rig.use_released_data(of.commit);
    rig.stop_clock_at(&of.text("at"));
    // Some users are paged on the console.
    rig.use_terminal();
    rig
}

/// Starts the current server on the data. As no other process uses them, it switches to its own format, after it has
/// copied the files. Data of that format need neither.
fn upgrade(rig: &mut Rig, of: &Release) {
    // An earlier start was killed during its backup.
    let partial = rig.data().join(".backup-format-partial");
    fs::create_dir(&partial).unwrap();
    rig.up();
    rig.wait_until("the data use the newest format", TIMEOUT, || {
        let status = rig.rest("GET", "/status", None)["status"].take();
        status["format"] == NEWEST && status["newest_format"] == NEWEST
    });
    let folders = fs::read_dir(rig.data()).unwrap().map(|entry| entry.unwrap().path());
    let name = format!("/backup-format-{}-", of.format);
    let copies: Vec<_> = folders.filter(|path| path.to_str().unwrap().contains(&name)).collect();
    assert_eq!(copies.len(), usize::from(of.format < NEWEST), "{copies:?}");
    assert!(!partial.exists());
    let Some(copy) = copies.first() else { return };
    // A downgrade restores the copy, which contains nothing that the earlier release does not know.
    let restored = rig.home().join("restored");
    rig.ok(&["restore", copy.to_str().unwrap(), "--data", restored.to_str().unwrap()]);
    let switches = |data: &Path| {
        let facts = ["journal", "incidents", "--limit", "10000", "--data", data.to_str().unwrap()];
        rig.ok(&facts).matches("FormatEnabled").count()
    };
    let steps = if is_legacy(of.format) { 2 } else { 1 };
    assert_eq!(switches(rig.data()), switches(&restored) + steps);
}

/// The response without the server's address.
fn fetch(rig: &Rig, of: &Release, path: &str) -> Value {
    let token = if path == "/undo" { of.text("token-ann") } else { rig.context().token.clone() };
    let response =
        Connection::open(&rig.context().address).unwrap().request("GET", path, &token, None).unwrap();
    let body = String::from_utf8(response.body).unwrap().replace(&rig.url(), "http://pd");
    json!({ "status": response.status, "body": serde_json::from_str::<Value>(&body).unwrap_or_default() })
}

/// Requests everything that the lists name.
fn fetch_all(rig: &Rig, of: &Release) -> BTreeMap<String, Value> {
    let mut responses = BTreeMap::new();
    let mut get = |path: String| {
        let response = fetch(rig, of, &path);
        assert_eq!(response["status"], 200, "{path}: {response}");
        responses.insert(path, response.clone());
        response["body"].clone()
    };
    let ids = |list: &Value| -> Vec<String> {
        list.as_array().unwrap().iter().map(|item| item["id"].as_str().unwrap().to_owned()).collect()
    };
    for (list, name, routes) in LISTS {
        let (path, join) = list.split_once('?').map_or((list, '?'), |(path, _)| (path, '&'));
        let mut offset = 0;
        loop {
            let page = get(format!("{list}{join}limit=100&offset={offset}"));
            for id in if routes.is_empty() { Vec::new() } else { ids(&page[name]) } {
                for (route, elements) in routes {
                    let found = get(format!("{path}/{id}{route}"));
                    if !elements.is_empty() {
                        for element in ids(&found[*elements]) {
                            get(format!("{path}/{id}{route}/{element}"));
                        }
                    }
                }
            }
            if page["more"] != true {
                break;
            }
            offset += 100;
        }
    }
    for path in SINGLE_ROUTES {
        get(path.to_owned());
    }
    responses
}

/// Records where a value is missing or different. New keys are allowed.
fn compare(place: &str, old: &Value, new: &Value, into: &mut Vec<(String, Value, Value)>) {
    match (old, new) {
        (Value::Object(old), Value::Object(_)) => {
            for (key, value) in old.iter().filter(|(key, _)| !is_corrected(old, key, new)) {
                let place = if place.is_empty() { key.clone() } else { format!("{place}.{key}") };
                compare(&place, value, new.get(key).unwrap_or(&json!("nothing any more")), into);
            }
        }
        (Value::Array(old), Value::Array(new)) if old.len() == new.len() => {
            for (old, new) in old.iter().zip(new) {
                compare(&format!("{place}.*"), old, new, into);
            }
        }
        _ if old == new => {}
        // The signature of a page's link is new in each response.
        (Value::String(old), Value::String(new))
            if page_url(old).is_some() && page_url(old) == page_url(new) => {}
        _ => into.push((place.to_owned(), old.clone(), new.clone())),
    }
}

/// The URL of an incident's page without its signature.
fn page_url(url: &str) -> Option<&str> {
    Some(url.split_once("?s=")?.0).filter(|url| url.contains("/i/"))
}

/// `/incidents/Q1A2B3C4D5E6F7/notes?limit=100` becomes `/incidents/*/notes`.
fn route(path: &str) -> String {
    let is_id = |part: &str| part.len() >= 7 && !part.contains(|c: char| c.is_ascii_lowercase() || c == '_');
    let parts = path.split('?').next().unwrap().split('/');
    parts.map(|part| if is_id(part) { "*" } else { part }).collect::<Vec<_>>().join("/")
}

/// Records the responses of the release's own binary. Only for data that were just made.
fn record_responses(program: &str) {
    let of = RELEASES.last().unwrap();
    let mut rig = installation(of);
    rig.set_program(program);
    rig.up();
    let mut responses = fetch_all(&rig, of);
    let mut export = std::process::Command::new(program);
    export.arg("export").env("PD_URL", rig.url()).env("PD_TOKEN", &rig.context().token);
    let exported = String::from_utf8(export.output().unwrap().stdout).unwrap();
    assert!(exported.contains("[[schedules]]"), "{exported}");
    responses.insert("pd export".to_owned(), exported.into());
    let text = serde_json::to_vec(&responses).unwrap();
    fs::write(of.golden("answers.json.zst"), zstd::encode_all(&*text, 19).unwrap()).unwrap();
}

fn recorded_responses(of: &Release) -> BTreeMap<String, Value> {
    let packed = fs::read(of.golden("answers.json.zst")).unwrap();
    serde_json::from_slice(&zstd::decode_all(&*packed).unwrap()).unwrap()
}

/// Compares every response. A difference that is not in [`INTENDED_CHANGES`] fails, and so does an entry without a difference.
/// Only the wording of the fields in [`REWORDED`] may differ as well.
fn check_responses(rig: &Rig, of: &Release) {
    let intended: Vec<_> = INTENDED_CHANGES.iter().filter(|(since, ..)| of.format < *since).collect();
    let (mut wrong, mut corrected, mut reworded) = (Vec::new(), BTreeSet::new(), BTreeSet::new());
    let mut responses = recorded_responses(of);
    let exported = responses.remove("pd export").unwrap();
    assert!(responses.len() > 300, "{}", responses.len());
    for (path, old) in &responses {
        let mut found = Vec::new();
        compare("", &old["body"], &fetch(rig, of, path)["body"], &mut found);
        found.retain(|(_, before, after)| !is_corrected_explanation(&old["body"], before, after));
        let route = route(path);
        for (place, old, new) in found {
            let is_reworded = of.format <= REWORDED_AFTER
                && REWORDED.iter().any(|(where_, at)| *where_ == route && *at == place)
                && keeps_names_and_numbers(&old, &new);
            match intended.iter().position(|(_, where_, at, _)| *where_ == route && *at == place) {
                Some(listed) => _ = corrected.insert(listed),
                None if is_reworded => _ = reworded.insert((route.clone(), place)),
                None => wrong.push(format!("{path}: {place}: {old} became {new}")),
            }
        }
    }
    wrong.truncate(30);
    assert!(wrong.is_empty(), "{wrong:#?}\n{}", rig.output());
    assert_eq!(corrected.len(), intended.len(), "{corrected:?} of those that are listed are different");
    if of.format == REWORDED_AFTER {
        assert_eq!(reworded.len(), REWORDED.len(), "only these are reworded: {reworded:#?}");
    }

    // Links sent by the release still open their pages, until the incident is archived.
    let mut opened = [0, 0];
    for incident in responses.iter().filter(|(path, _)| route(path) == "/incidents/*").map(|(_, old)| old) {
        let link = incident["body"]["incident"]["html_url"].as_str().unwrap();
        let mut connection = Connection::open(&rig.context().address).unwrap();
        let response = connection.request("GET", link.strip_prefix("http://pd").unwrap(), "", None).unwrap();
        assert!([200, 303].contains(&response.status), "{link}: {response}");
        opened[usize::from(response.status == 303)] += 1;
    }
    assert!(opened[0] > 8 && opened[1] < 3, "{opened:?}");

    let exported = exported.as_str().unwrap();
    let table = |text: &str| serde_json::to_value(toml::from_str::<toml::Table>(text).unwrap()).unwrap();
    let mut found = Vec::new();
    compare("", &table(exported), &table(&rig.ok(&["export"])), &mut found);
    assert!(found.is_empty(), "pd export: {found:#?}");
    let file = rig.home().join("exported.toml");
    fs::write(&file, exported).unwrap();
    let plan = rig.ok(&["apply", "-f", file.to_str().unwrap(), "--dry-run", "-o", "json"]);
    let plan: Value = serde_json::from_str(&plan).unwrap();
    assert_eq!((&plan["changes"], &plan["unnamed"]), (&json!([]), &json!([])), "{plan}");
}

fn as_user(rig: &Rig, of: &Release, token: &str, arguments: &[&str]) -> String {
    let mut command = rig.command();
    command.args(arguments).env("PD_URL", rig.url()).env("PD_TOKEN", of.text(token));
    let output = command.output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn the_data_of_a_release_mean_what_they_meant() {
    if let Ok(program) = std::env::var("PD_RELEASED") {
        return record_responses(&program);
    }
    for release in &RELEASES {
        check_release(release);
    }
}

fn check_release(of: &Release) {
    let mut rig = installation(of);
    upgrade(&mut rig, of);
    check_responses(&rig, of);

    // Earlier actions can still be undone: a merge by Ann, an override by Bob.
    let status = |key: &str| {
        let shown: Value = serde_json::from_str(&rig.ok(&["show", key, "-o", "json"])).unwrap();
        (shown["status"].as_str().unwrap().to_owned(), shown["alerts"].as_array().unwrap().len())
    };
    let said = as_user(&rig, of, "token-ann", &["undo"]);
    assert!(said.contains("payments time out"), "{said}");
    assert_eq!(status("11"), ("triggered".to_owned(), 1));
    assert_eq!(status("12"), ("triggered".to_owned(), 1));
    let end = || {
        let span = ["--since", "2026-12-01T00:00:00Z", "--until", "2027-02-01T00:00:00Z", "-o", "json"];
        let listed = rig.ok(&[&["override", "list", "backup"], &span[..]].concat());
        let listed: Value = serde_json::from_str(&listed).unwrap();
        listed[0]["end"].as_str().unwrap().to_owned()
    };
    let [made, until] = of.days;
    assert!(end().starts_with(until), "{}", end());
    as_user(&rig, of, "token-bob", &["undo"]);
    // The override has begun, so undoing it ends it.
    assert!(end().starts_with(made), "{}", end());
}

#[test]
fn the_journals_of_a_release_mean_what_they_meant() {
    if std::env::var_os("PD_RELEASED").is_some() {
        return;
    }
    // Without snapshots, the whole state is computed from the first fact on.
    for release in &RELEASES {
        let mut rig = installation(release);
        let store = rusqlite::Connection::open(rig.data().join("pd.db")).unwrap();
        assert!(store.execute("DELETE FROM snapshot", []).unwrap() >= 2, "both stages had one");
        store.execute("DELETE FROM snapshot_part", []).unwrap();
        drop(store);
        upgrade(&mut rig, release);
        check_responses(&rig, release);
    }
}
