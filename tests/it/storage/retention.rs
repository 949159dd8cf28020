//! End-to-end tests that check that data survives journal truncation and incident archiving.

use std::collections::BTreeSet;
use std::time::Duration;

use serde_json::{Value, json};

use pd_kit::conformance::restarts::only_retained_data_remains;
use pd_kit::rig::http::Connection;
use pd_kit::rig::rng::{Rng, seed};
use pd_kit::rig::{Rig, event};

/// The shortest allowed retention periods, which keep the tests fast.
const SHORT_RETENTION: &str = "[retention]\nincidents = \"1s\"\njournal = \"1s\"\n";
const TIMEOUT: Duration = Duration::from_secs(180);
/// Number of slots in a segment. Journals are truncated one segment at a time.
const SEGMENT: u64 = 256;
/// Number of filler events to send. They fill more than two segments of an intake journal.
const FILLER: usize = 2 * SEGMENT as usize + 20;
/// Number of distinct dedup keys among the filler events. The first and latest event are kept for each key.
const KEYS: usize = 20;
/// Number of characters in the details of a large event. Each character is three or four bytes long.
const DETAILS_CHARS: usize = 45_000;

/// Sends events sequentially, so that each gets its own journal entry.
struct EventClient {
    connection: Connection,
    routing_key: String,
}

impl EventClient {
    fn new(rig: &Rig) -> Self {
        let context = rig.context();
        let connection = Connection::open(&context.address).unwrap();
        Self { connection, routing_key: context.routing_key.clone() }
    }

    fn trigger(&mut self, dedup_key: &str, details: Option<&Value>) {
        let mut body = event(&self.routing_key, "trigger", dedup_key);
        if let Some(details) = details {
            body["payload"]["custom_details"] = details.clone();
        }
        let body = body.to_string();
        let response = self.connection.request("POST", "/v2/enqueue", "", Some(body.as_bytes())).unwrap();
        assert_eq!(response.status, 202, "{response}");
    }
}

/// Returns event details that are hard to compress. They consist of random three- and four-byte characters, plus
/// some characters that JSON must escape.
fn details(rng: &mut Rng, name: &str) -> Value {
    let dump: String = (0..DETAILS_CHARS)
        .map(|at| {
            let (first, count) = if at % 9 == 0 { (0x1F300, 0x250) } else { (0x4E00, 0x5000) };
            char::from_u32(first + u32::try_from(rng.below(count)).unwrap()).unwrap()
        })
        .collect();
    let details = json!({
        "name": name,
        "dump": dump,
        "escaped": "\u{1}\t\"\\/\u{7f}\u{2028}\u{feff}",
        "nested": {"ключ": ["значение", null, true, -2.5, 9_007_199_254_740_993_u64]},
    });
    assert!(details.to_string().len() > 100 << 10);
    details
}

fn show(rig: &Rig, name: &str) -> Value {
    serde_json::from_str(&rig.ok(&["show", name, "-o", "json"])).unwrap()
}

/// Returns the details of the first and latest event, as `pd show` prints them.
fn first_and_latest_details(rig: &Rig, name: &str) -> (Value, Value) {
    let shown = show(rig, name);
    let details_of = |which: &str| {
        let events = shown["events"].as_array().unwrap_or_else(|| panic!("no events: {shown}"));
        let found = events.iter().find(|event| event["which"] == which).unwrap();
        found["event"]["payload"]["custom_details"].clone()
    };
    (details_of("first"), details_of("latest"))
}

/// Returns the parsed lines of `pd journal`, one per journal.
fn journals(rig: &Rig) -> Vec<Value> {
    let data = rig.data().to_str().unwrap();
    let lines = rig.ok(&["journal", "--data", data, "-o", "jsonl"]);
    lines.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

fn journal(rig: &Rig, name: impl Fn(&str) -> bool) -> Value {
    let mut lines = journals(rig).into_iter();
    lines.find(|line| name(line["log"].as_str().unwrap())).unwrap_or_default()
}

fn count(rig: &Rig, status: &str) -> u64 {
    let metrics = String::from_utf8(rig.get("/metrics").body).unwrap();
    let name = format!("pd_incidents{{status=\"{status}\"}} ");
    let line = metrics.lines().find_map(|line| line.strip_prefix(&name)).unwrap();
    line.parse().unwrap()
}

fn incident(rig: &Rig, key: &str) -> Value {
    let path = format!(
        "/incidents?incident_key={key}&date_range=all&statuses[]=triggered\
                        &statuses[]=acknowledged&statuses[]=resolved"
    );
    rig.list(&path, "incidents").remove(0)
}

fn all_incidents(rig: &Rig) -> Vec<Value> {
    serde_json::from_str(&rig.ok(&["list", "--all", "-n", "10000", "-o", "json"])).unwrap()
}

fn ids(entries: &[Value]) -> BTreeSet<String> {
    entries.iter().map(|entry| entry["id"].as_str().unwrap().to_owned()).collect()
}

#[test]
fn event_details_survive_truncation_archiving_and_restarts() {
    let mut rng = Rng::new(seed("retention"));
    let mut rig = Rig::start_with(SHORT_RETENTION);
    let [first, between, latest, other] =
        ["first", "between", "latest", "other"].map(|name| details(&mut rng, name));
    let mut client = EventClient::new(&rig);
    for details in [&first, &between, &latest] {
        client.trigger("gone", Some(details));
    }
    client.trigger("half", Some(&other));
    let first_intake = journal(&rig, |log| log.ends_with("/events"))["log"].clone();
    for number in 0..FILLER {
        client.trigger(&format!("filler-{}", number % KEYS), None);
    }
    client.trigger("half", Some(&latest));

    // The details are still complete after the intake journal is truncated.
    rig.wait_until("the intake journal is truncated", TIMEOUT, || {
        journal(&rig, |log| first_intake == log)["first"].as_u64().is_none_or(|first| first >= 2 * SEGMENT)
    });
    assert_eq!(first_and_latest_details(&rig, "gone"), (first.clone(), latest.clone()));
    assert_eq!(first_and_latest_details(&rig, "half"), (other.clone(), latest.clone()));
    let text = rig.ok(&["show", "gone"]);
    for details in [&first, &latest] {
        assert!(
            text.contains(details["dump"].as_str().unwrap()),
            "`pd show` should print the full event details"
        );
    }
    rig.restart();
    assert_eq!(first_and_latest_details(&rig, "gone"), (first.clone(), latest.clone()));
    assert_eq!(first_and_latest_details(&rig, "half"), (other.clone(), latest.clone()));

    // The details are still complete after the incident is resolved and archived.
    rig.ok(&["note", "gone", "bitte warten – 待って"]);
    let incident = incident(&rig, "gone");
    let path = format!("/incidents/{}", incident["id"].as_str().unwrap());
    let before = rig.list(&format!("{path}/log_entries"), "log_entries");
    rig.ok(&["resolve", "gone"]);
    rig.wait_until("the incident is resolved", TIMEOUT, || {
        rig.rest("GET", &path, None)["incident"]["status"] == "resolved"
    });
    rig.wait_until("the incident is archived", TIMEOUT, || count(&rig, "resolved") == 0);
    let archived = check_archived(&rig, &path, &before, (&first, &latest));
    rig.restart();
    assert_eq!(count(&rig, "resolved"), 0);
    assert!(
        check_archived(&rig, &path, &before, (&first, &latest)) == archived,
        "the archived incident should be unchanged after a restart: {archived}"
    );
    assert_eq!(rig.term(), Some(0));
}

#[test]
fn idle_server_purges_raw_events_without_a_restart() {
    let details = details(&mut Rng::new(seed("retention")), "large");
    let rig = Rig::start_with(SHORT_RETENTION);
    let mut client = EventClient::new(&rig);
    for key in ["before", "after"] {
        client.trigger(key, Some(&details));
        rig.wait_until("no journal holds an event", TIMEOUT, || {
            let is_event_journal = |line: &Value| line["log"].as_str().unwrap().ends_with("/events");
            journals(&rig).into_iter().filter(is_event_journal).all(|line| line["first"] == line["next"])
        });
        assert_eq!(show(&rig, key)["events"][0]["event"]["payload"]["custom_details"], details);
    }
}

/// Checks that the archived incident `gone` returns the same data as before it was archived. Returns the output of
/// `pd show`.
fn check_archived(rig: &Rig, path: &str, before: &[Value], (first, latest): (&Value, &Value)) -> String {
    assert_eq!(first_and_latest_details(rig, "gone"), (first.clone(), latest.clone()));
    let shown = show(rig, "gone");
    assert_eq!(shown["status"], "resolved");
    assert_eq!(shown["alerts"].as_array().unwrap().len(), 1);
    assert_eq!(shown["alerts"][0]["events"], 3);
    assert_eq!(show(rig, &shown["incident_number"].to_string()), shown);
    let incident = rig.rest("GET", path, None)["incident"].clone();
    assert_eq!(incident["id"], shown["id"]);
    assert_eq!(incident["status"], "resolved");

    let entries = rig.list(&format!("{path}/log_entries"), "log_entries");
    assert!(ids(&entries).is_superset(&ids(before)), "{before:#?}\n{entries:#?}");
    assert!(entries.len() > before.len(), "resolving should have added log entries: {entries:#?}");
    let log = rig.ok(&["log", "gone"]);
    assert!(log.contains("bitte warten – 待って") && log.to_lowercase().contains("resolved"), "{log}");
    let keys = |incidents: &[Value]| -> BTreeSet<String> {
        incidents.iter().map(|incident| incident["incident_key"].as_str().unwrap().to_owned()).collect()
    };
    let all = keys(&all_incidents(rig));
    assert_eq!(all.len(), KEYS + 2);
    assert!(all.contains("gone"));
    assert!(!rig.ok(&["list", "-n", "10000", "-q"]).contains(shown["id"].as_str().unwrap()));
    // The port changes on restart, so mask the address in links.
    shown.to_string().replace(&rig.context().address, "ADDRESS")
}

#[test]
fn restart_resumes_from_snapshot() {
    let mut rig = Rig::start_with(SHORT_RETENTION);
    let mut client = EventClient::new(&rig);
    for number in 0..FILLER {
        client.trigger(&format!("filler-{number}"), None);
    }
    // Keep sending events. The journal is truncated only after a second snapshot, and a snapshot is taken only if
    // there are new facts.
    let mut ticks = 0;
    rig.wait_until("the incidents journal is truncated", TIMEOUT, || {
        ticks += 1;
        client.trigger(&format!("tick-{ticks}"), None);
        std::thread::sleep(Duration::from_millis(200));
        journal(&rig, |log| log == "incidents")["first"].as_u64() >= Some(SEGMENT)
    });
    rig.wait_until("every event has opened an incident", TIMEOUT, || {
        count(&rig, "triggered") == (FILLER + ticks) as u64
    });
    rig.ok(&["ack", "filler-1"]);
    let before = all_incidents(&rig);
    rig.restart();
    let journal = journal(&rig, |log| log == "incidents");
    assert!(journal["first"].as_u64() >= Some(SEGMENT), "{journal}");
    assert_eq!(journal["snapshots"].as_array().unwrap().len(), 2, "{journal}");
    let stable_fields = |incidents: &[Value]| -> Vec<Value> {
        let fields = |incident: &Value| {
            json!([
                incident["id"],
                incident["incident_number"],
                incident["incident_key"],
                incident["created_at"]
            ])
        };
        incidents.iter().map(fields).collect()
    };
    assert_eq!(stable_fields(&all_incidents(&rig)), stable_fields(&before));
    assert_eq!(incident(&rig, "filler-1")["status"], "acknowledged");
    // The server still knows the dedup keys of old incidents, and incident numbers continue where they left off.
    let mut client = EventClient::new(&rig);
    client.trigger("filler-0", None);
    client.trigger("new", None);
    rig.wait_until("the new incident is opened", TIMEOUT, || all_incidents(&rig).len() == before.len() + 1);
    assert_eq!(incident(&rig, "new")["incident_number"], before.len() + 1);
    assert_eq!(count(&rig, "triggered") + count(&rig, "acknowledged"), before.len() as u64 + 1);
}

#[test]
fn only_retained_data_remains_after_twenty_restarts() {
    // Measure the size that a database will have after its next checkpoint. The stores' own tests check the actual
    // file sizes.
    let bytes = |rig: &Rig, file: &str| {
        let flags = rusqlite::OpenFlags::SQLITE_OPEN_READ_ONLY;
        let database = rusqlite::Connection::open_with_flags(rig.data().join(file), flags).unwrap();
        let query = "SELECT page_count * page_size FROM pragma_page_count, pragma_page_size";
        database.query_row(query, [], |row| row.get::<_, i64>(0)).unwrap().unsigned_abs()
    };
    only_retained_data_remains(Rig::prepare(""), "", |rig| {
        ["pd.db", "pd-doors.db", "pd-archive.db"].iter().map(|file| bytes(rig, file)).sum()
    });
}
