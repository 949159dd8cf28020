//! Opens data written by earlier releases, and checks that every API response matches the response recorded from
//! the release that wrote the data.
//!
//! `tests/golden/15bf717/make.sh` shows how the data was generated. The clock is frozen at the moment when
//! generation finished, so time-dependent values do not change, no one is paged, and recent actions can still be
//! undone.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use pd_base::time::Timestamp;
use pd_domain::format::{NEWEST, is_legacy};
use pd_kit::rig::Rig;
use pd_kit::rig::http::Connection;

use crate::support::LIMIT;

/// Intentional differences from earlier releases. Each entry lists the first storage format that has the change,
/// the route (with `*` for IDs), the path within the response (with `*` for list items), and the reason.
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

/// The storage format of the last release that used the old wording in its responses.
const REWORDED_AFTER: u16 = 6;

/// The route and path of each text field that was reworded after format `REWORDED_AFTER`. The new text must still
/// pass [`keeps_names_and_numbers`].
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

/// Returns whether both values are strings and the new string contains every number and capitalized word of the old
/// one. The first word of the old string is exempt unless it contains a digit.
fn keeps_names_and_numbers(old: &Value, new: &Value) -> bool {
    let (Some(old), Some(new)) = (old.as_str(), new.as_str()) else { return false };
    let is_separator = |c: char| !c.is_alphanumeric();
    let kept: BTreeSet<_> = new.split(is_separator).collect();
    old.split(is_separator).enumerate().all(|(at, word)| {
        let matters = word.contains(char::is_numeric) || (at > 0 && word.contains(char::is_uppercase));
        // `Nobody` started a sentence in the old text, but is mid-sentence in the new one.
        !matters || kept.contains(word) || (word == "Nobody" && kept.contains("nobody"))
    })
}

/// Returns whether a difference results from a bug fix. Earlier releases omitted some abilities, wrongly reported
/// some log entries as notes, and counted a hold toward the auto-resolve timeout.
fn is_corrected(object: &serde_json::Map<String, Value>, key: &str, new: &Value) -> bool {
    match (key, &object[key]) {
        ("abilities", Value::Array(old)) => {
            old.iter().all(|ability| new[key].as_array().unwrap().contains(ability))
        }
        ("pending_actions", _) => actions_after_hold(object).is_some_and(|expected| new[key] == expected),
        ("type", old) => old == "annotate_log_entry" && object["channel"]["type"] != "note",
        _ => false,
    }
}

/// Returns a held incident's pending actions, with its auto-resolve postponed by the length of the hold.
fn actions_after_hold(incident: &serde_json::Map<String, Value>) -> Option<Value> {
    let time = |value: &Value| Timestamp::parse(value.as_str()?);
    let held_for = time(&incident.get("hold")?["until"])?.since(time(&incident["created_at"])?);
    let mut actions = incident["pending_actions"].clone();
    let resolve = actions.as_array_mut()?.iter_mut().find(|action| action["type"] == "resolve")?;
    resolve["at"] = time(&resolve["at"])?.plus(held_for).to_iso().into();
    Some(actions)
}

/// Returns whether a difference results from the fix to the explanation of incident #14. The incident paged before
/// its urgency was lowered, and earlier releases wrongly attributed those pages to the low-urgency rules.
fn is_corrected_explanation(response: &Value, old: &Value, new: &Value) -> bool {
    let (Some(old), Some(new)) = (old.as_str(), new.as_str()) else { return false };
    let summary = response["explanation"]["summary"].as_str().unwrap_or_default();
    let cites_low_urgency_rule = old.contains("after 5m") || old.contains("no current notification rule");
    summary.starts_with("#14 ") && cites_low_urgency_rule && new.ends_with("notification sent")
}

/// The server configuration. Its retention periods are long enough that none of the golden data is purged.
const CONFIG: &str = "[deliver.webhook]\nallow = [\"127.0.0.0/8\"]\n\
                      [retention]\nincidents = \"3000d\"\narchive = \"3600d\"\njournal = \"3000d\"\n";

/// An object's sub-routes, as `(route, key)` pairs. If `key` is not empty, it names a list in the response whose
/// items are also fetched.
type Routes = &'static [(&'static str, &'static str)];

/// The list endpoints, each with the response key of its items and the sub-routes to fetch for each item.
///
/// Some routes are omitted. `/status` and `/metrics` describe the process rather than the data, `/stream` sends
/// only new changes, and the `/ical` URLs are known only to their owners.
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

/// Routes that do not return lists.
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

/// A release whose data is in `tests/golden`.
struct Release {
    commit: &'static str,
    /// The release's storage format.
    format: u16,
    /// The date on which the data was generated, followed by the end date of the override that the undo test
    /// reverts.
    days: [&'static str; 2],
}

/// The releases to test. Add a release here whenever it introduces a new storage format.
const RELEASES: [Release; 8] = [
    Release { commit: "15bf717", format: 1, days: ["2026-12-18", "2026-12-23"] },
    Release { commit: "f366fb7", format: 2, days: ["2026-12-22", "2026-12-27"] },
    Release { commit: "95345be", format: 3, days: ["2026-12-24", "2026-12-29"] },
    Release { commit: "fc5a951", format: 4, days: ["2026-12-25", "2026-12-30"] },
    Release { commit: "c7cfcbd", format: 5, days: ["2026-12-26", "2026-12-31"] },
    Release { commit: "aead8df3", format: 6, days: ["2026-12-27", "2027-01-01"] },
    Release { commit: "e2dc4287", format: 7, days: ["2026-12-30", "2027-01-04"] },
    Release { commit: "7e7e1965", format: 8, days: ["2027-01-09", "2027-01-14"] },
];

impl Release {
    fn golden(&self, file: &str) -> PathBuf {
        Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden").join(self.commit).join(file)
    }

    fn text(&self, file: &str) -> String {
        fs::read_to_string(self.golden("data").join(file)).unwrap().trim().to_owned()
    }
}

/// Returns an installation with the release's data and the clock frozen at the time the data was generated.
fn installation(release: &Release) -> Rig {
    let mut rig = Rig::prepare(CONFIG);
    rig.use_released_data(release.commit);
    rig.stop_clock_at(&release.text("at"));
    // Some users are paged on the console.
    rig.use_terminal();
    rig
}

/// Starts the current server on the release's data. No other process uses the store, so the server backs up the
/// files and upgrades them to the newest format right away. It skips both steps if the data is already in that
/// format.
fn upgrade(rig: &mut Rig, release: &Release) {
    // Simulate an earlier start that was killed during its backup.
    let partial = rig.data().join(".backup-format-partial");
    if release.format < NEWEST {
        fs::create_dir(&partial).unwrap();
    }
    rig.up();
    rig.wait_until("the data use the newest format", LIMIT, || {
        let status = rig.rest("GET", "/status", None)["status"].take();
        status["format"] == NEWEST && status["newest_format"] == NEWEST
    });
    let folders = fs::read_dir(rig.data()).unwrap().map(|entry| entry.unwrap().path());
    let name = format!("/backup-format-{}-", release.format);
    let copies: Vec<_> = folders.filter(|path| path.to_str().unwrap().contains(&name)).collect();
    assert_eq!(copies.len(), usize::from(release.format < NEWEST), "{copies:?}");
    assert!(!partial.exists());
    let Some(copy) = copies.first() else { return };
    // A downgrade restores the backup, so the backup must not contain anything that the earlier release cannot
    // read.
    let restored = rig.home().join("restored");
    rig.ok(&["restore", copy.to_str().unwrap(), "--data", restored.to_str().unwrap()]);
    let switches = |data: &Path| {
        let facts = ["journal", "incidents", "--limit", "10000", "--data", data.to_str().unwrap()];
        rig.ok(&facts).matches("FormatEnabled").count()
    };
    let steps = if is_legacy(release.format) { 2 } else { 1 };
    assert_eq!(switches(rig.data()), switches(&restored) + steps);
}

/// Returns the response to a GET request, with the server's address replaced by a placeholder.
fn fetch(rig: &Rig, release: &Release, path: &str) -> Value {
    let token = if path == "/undo" { release.text("token-ann") } else { rig.context().token.clone() };
    let response =
        Connection::open(&rig.context().address).unwrap().request("GET", path, &token, None).unwrap();
    let body = String::from_utf8(response.body).unwrap().replace(&rig.url(), "http://pd");
    json!({ "status": response.status, "body": serde_json::from_str::<Value>(&body).unwrap_or_default() })
}

/// Fetches every route in `LISTS` and `SINGLE_ROUTES`.
fn fetch_all(rig: &Rig, release: &Release) -> BTreeMap<String, Value> {
    let mut responses = BTreeMap::new();
    let mut get = |path: String| {
        let response = fetch(rig, release, &path);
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

/// Compares two values, and records every path at which the new value is missing or different. New keys are
/// allowed.
fn compare(place: &str, old: &Value, new: &Value, differences: &mut Vec<(String, Value, Value)>) {
    match (old, new) {
        (Value::Object(old), Value::Object(_)) => {
            for (key, value) in old.iter().filter(|(key, _)| !is_corrected(old, key, new)) {
                let place = if place.is_empty() { key.clone() } else { format!("{place}.{key}") };
                compare(&place, value, new.get(key).unwrap_or(&json!("nothing any more")), differences);
            }
        }
        (Value::Array(old), Value::Array(new)) if old.len() == new.len() => {
            for (old, new) in old.iter().zip(new) {
                compare(&format!("{place}.*"), old, new, differences);
            }
        }
        _ if old == new => {}
        // The signature in an incident link differs in every response.
        (Value::String(old), Value::String(new))
            if page_url(old).is_some() && page_url(old) == page_url(new) => {}
        _ => differences.push((place.to_owned(), old.clone(), new.clone())),
    }
}

/// Returns the URL of an incident's page without its signature.
fn page_url(url: &str) -> Option<&str> {
    Some(url.split_once("?s=")?.0).filter(|url| url.contains("/i/"))
}

/// Converts a request path to its route. For example, `/incidents/Q1A2B3C4D5E6F7/notes?limit=100` becomes
/// `/incidents/*/notes`.
fn route(path: &str) -> String {
    let is_id = |part: &str| part.len() >= 7 && !part.contains(|c: char| c.is_ascii_lowercase() || c == '_');
    let parts = path.split('?').next().unwrap().split('/');
    parts.map(|part| if is_id(part) { "*" } else { part }).collect::<Vec<_>>().join("/")
}

/// Runs the latest release's own binary and records its responses. Use this only on freshly generated data.
fn record_responses(program: &str) {
    let release = RELEASES.last().unwrap();
    let mut rig = installation(release);
    rig.set_program(program);
    rig.up();
    let mut responses = fetch_all(&rig, release);
    let mut export = std::process::Command::new(program);
    export.arg("export").env("PD_URL", rig.url()).env("PD_TOKEN", &rig.context().token);
    let exported = String::from_utf8(export.output().unwrap().stdout).unwrap();
    assert!(exported.contains("[[schedules]]"), "{exported}");
    responses.insert("pd export".to_owned(), exported.into());
    let text = serde_json::to_vec(&responses).unwrap();
    fs::write(release.golden("answers.json.zst"), zstd::encode_all(&*text, 19).unwrap()).unwrap();
}

fn recorded_responses(release: &Release) -> BTreeMap<String, Value> {
    let packed = fs::read(release.golden("answers.json.zst")).unwrap();
    serde_json::from_slice(&zstd::decode_all(&*packed).unwrap()).unwrap()
}

/// Returns the log entries in the body of a list response or a single-entry response.
fn log_entries(body: &mut Value) -> Vec<&mut Value> {
    if body.get("log_entry").is_some() {
        return vec![&mut body["log_entry"]];
    }
    body.get_mut("log_entries").and_then(Value::as_array_mut).into_iter().flatten().collect()
}

/// Removes what format 8 added to a response, so that the rest can be compared with the recorded `responses`.
fn remove_format_8_additions(path: &str, new: &mut Value, responses: &BTreeMap<String, Value>) {
    if let Some(findings) = new.pointer_mut("/body/check/findings").and_then(Value::as_array_mut) {
        findings.retain(|finding| finding["type"] != "heartbeat_never_pinged");
        let added =
            findings.extract_if(.., |finding| finding["type"] == "global_rule_silences_teams").count();
        let warnings = &mut new["body"]["check"]["warnings"];
        *warnings = (warnings.as_u64().unwrap() - added as u64).into();
    }
    // Earlier releases left a log entry's teams empty. They must now be those of its incident.
    for entry in log_entries(&mut new["body"]) {
        let incident = &responses[&format!("/incidents/{}", entry["incident"]["id"].as_str().unwrap())];
        assert_eq!(entry["teams"], incident["body"]["incident"]["teams"], "{path}");
        entry["teams"] = Value::Array(Vec::new());
    }
}

/// Compares every response with the recorded one. Fails if a difference is not listed in [`INTENDED_CHANGES`], or
/// if a listed change does not occur. Differences in the wording of the [`REWORDED`] fields are allowed.
fn check_responses(rig: &Rig, release: &Release) {
    let intended: Vec<_> = INTENDED_CHANGES.iter().filter(|(since, ..)| release.format < *since).collect();
    let mut mismatches = Vec::new();
    let mut corrected = BTreeSet::new();
    let mut reworded = BTreeSet::new();
    let mut responses = recorded_responses(release);
    let exported = responses.remove("pd export").unwrap();
    assert!(responses.len() > 300, "{}", responses.len());
    for (path, old) in &responses {
        let mut found = Vec::new();
        let mut new = fetch(rig, release, path);
        if release.format < 8 {
            remove_format_8_additions(path, &mut new, &responses);
        }
        compare("", &old["body"], &new["body"], &mut found);
        found.retain(|(_, before, after)| !is_corrected_explanation(&old["body"], before, after));
        let route = route(path);
        for (place, old, new) in found {
            let is_reworded = release.format <= REWORDED_AFTER
                && REWORDED.iter().any(|(listed_route, at)| *listed_route == route && *at == place)
                && keeps_names_and_numbers(&old, &new);
            match intended.iter().position(|(_, listed_route, at, _)| *listed_route == route && *at == place)
            {
                Some(listed) => _ = corrected.insert(listed),
                None if is_reworded => _ = reworded.insert((route.clone(), place)),
                None => mismatches.push(format!("{path}: {place}: {old} became {new}")),
            }
        }
    }
    mismatches.truncate(30);
    assert!(mismatches.is_empty(), "{mismatches:#?}\n{}", rig.output());
    assert_eq!(
        corrected.len(),
        intended.len(),
        "every listed correction should appear, but only found {corrected:?}"
    );
    if release.format == REWORDED_AFTER {
        assert_eq!(
            reworded.len(),
            REWORDED.len(),
            "every entry in REWORDED should differ, but only found: {reworded:#?}"
        );
    }

    // Incident links that the earlier release sent out still work, unless the incident has been archived.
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
    assert!(found.is_empty(), "unexpected differences in pd export: {found:#?}");
    let file = rig.home().join("exported.toml");
    fs::write(&file, exported).unwrap();
    let plan = rig.ok(&["apply", "-f", file.to_str().unwrap(), "--dry-run", "-o", "json"]);
    let plan: Value = serde_json::from_str(&plan).unwrap();
    assert_eq!((&plan["changes"], &plan["unnamed"]), (&json!([]), &json!([])), "{plan}");
}

fn as_user(rig: &Rig, release: &Release, token: &str, arguments: &[&str]) -> String {
    let mut command = rig.command();
    command.args(arguments).env("PD_URL", rig.url()).env("PD_TOKEN", release.text(token));
    let output = command.output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn upgrade_preserves_data_from_earlier_releases() {
    if let Ok(program) = std::env::var("PD_RELEASED") {
        return record_responses(&program);
    }
    for release in &RELEASES {
        check_release(release);
    }
}

fn check_release(release: &Release) {
    let mut rig = installation(release);
    upgrade(&mut rig, release);
    check_responses(&rig, release);

    // Actions from before the upgrade can still be undone: a merge by Ann and an override by Bob.
    let status = |key: &str| {
        let shown: Value = serde_json::from_str(&rig.ok(&["show", key, "-o", "json"])).unwrap();
        (shown["status"].as_str().unwrap().to_owned(), shown["alerts"].as_array().unwrap().len())
    };
    let output = as_user(&rig, release, "token-ann", &["undo"]);
    assert!(output.contains("payments time out"), "{output}");
    assert_eq!(status("11"), ("triggered".to_owned(), 1));
    assert_eq!(status("12"), ("triggered".to_owned(), 1));
    let end = || {
        let span = ["--since", "2026-12-01T00:00:00Z", "--until", "2027-02-01T00:00:00Z", "-o", "json"];
        let listed = rig.ok(&[&["override", "list", "backup"], &span[..]].concat());
        let listed: Value = serde_json::from_str(&listed).unwrap();
        listed[0]["end"].as_str().unwrap().to_owned()
    };
    let [generated_on, until] = release.days;
    assert!(end().starts_with(until), "{}", end());
    as_user(&rig, release, "token-bob", &["undo"]);
    // The override has already started, so undoing it ends the override now instead of deleting it.
    assert!(end().starts_with(generated_on), "{}", end());
}

#[test]
fn journals_from_earlier_releases_replay_to_same_state() {
    if std::env::var_os("PD_RELEASED").is_some() {
        return;
    }
    // Without snapshots, the whole state is rebuilt by replaying the journal from the first fact.
    for release in &RELEASES {
        let mut rig = installation(release);
        let store = rusqlite::Connection::open(rig.data().join("pd.db")).unwrap();
        assert!(
            store.execute("DELETE FROM snapshot", []).unwrap() >= 2,
            "both stages should have had a snapshot"
        );
        store.execute("DELETE FROM snapshot_part", []).unwrap();
        drop(store);
        upgrade(&mut rig, release);
        check_responses(&rig, release);
    }
}
