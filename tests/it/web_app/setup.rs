//! The forms that create, edit and delete configuration.

use std::time::Duration;

use pd_kit::office::{Office, assert_contains_all, office, office_at, signed_in};
use pd_kit::rig::browser::{Browser, Page};
use pd_kit::rig::http::Connection;
use serde_json::json;

/// Objects with settings that the forms show less precisely, or not at all.
const DETAILED: &str = r#"
[[teams]]
name = "old-team"
description = "two\nlines"
parent = "store"
members = [{ user = "bob@example.org" }, { user = "dan@example.org", role = "observer" }]
[[team_channels]]
name = "old-channel"
type = "email"
address = "room@example.org"
team = "store"
handoffs = ["primary"]
[[schedules]]
name = "old-schedule"
time_zone = "Europe/Berlin"
[[schedules.layers]]
name = "nights"
users = ["dan@example.org", "bob@example.org", "dan@example.org"]
rotation_start = "2026-01-05T09:00:30"
turn = "36h"
time_zone = "Asia/Tokyo"
restrictions = [{ day = "friday", start = "18:00", duration = "63h" }, { day = "tuesday", start = "18:00", duration = "63h" }]
[[escalation_policies]]
name = "old-policy"
num_loops = 2
levels = [{ delay = "90s", round_robin = true, targets = [{ team = "store" }, { user = "dan@example.org" }] }]
[[services]]
name = "old-service"
escalation_policy = "ops"
support_hours = { time_zone = "UTC", days = ["monday"], start = "08:00", end = "16:00" }
grouping = {}
depends_on = [{ service = "shop" }]
integrations = [{ name = "old-source", type = "webhook", settings = { templates = { summary = "{{ event.a }}", class = "b" } } }]
event_rules = [{ name = "old-rule", when = "source == 'a'", pause = "90s", set = { class = "c" } }]
[[heartbeats]]
name = "old-heartbeat"
service = "shop"
cron = "0 3 * * *"
time_zone = "Asia/Tokyo"
[[maintenance_windows]]
description = "old-window"
services = ["shop"]
when = "source == 'a'"
weekly = { time_zone = "Asia/Tokyo", days = ["sunday", "monday"], start = "03:00", duration = "1m" }
"#;

fn object_page(office: &Office, browser: &mut Browser, list: &str, name: &str) -> Page {
    let list = browser.open(&office.url(&format!("/app/{list}")));
    browser.follow(&list, name)
}

fn form(office: &Office, browser: &mut Browser, list: &str, name: &str) -> Page {
    let page = object_page(office, browser, list, name);
    browser.follow(&page, "Edit")
}

#[track_caller]
fn save(browser: &mut Browser, form: &Page, typed: &[(&str, &str)]) -> Page {
    let review = browser.press(form, "Review changes", typed);
    browser.press(&review, "Save", &[])
}

#[test]
fn renaming_changes_nothing_else_and_each_kind_can_be_deleted() {
    let office = office();
    let initial = office.run("pd export");
    office.run(&format!("cat > detailed.toml <<'END'{DETAILED}END\npd apply -f detailed.toml"));
    let before = office.run("pd export");
    let bob = &mut signed_in(&office, "bob");
    let objects = [
        ("teams", "team"),
        ("team_channels", "channel"),
        ("schedules", "schedule"),
        ("policies", "policy"),
        ("heartbeats", "heartbeat"),
        ("maintenance_windows", "window"),
        ("services", "service"),
    ];
    let open = |bob: &mut Browser, age: &str| {
        let service = object_page(&office, bob, "services", &format!("{age}-service"));
        let source = bob.follow(&service, &format!("{age}-source"));
        let mut forms = vec![
            ("rule", bob.follow(&service, &format!("{age}-rule"))),
            ("source", bob.follow(&source, "Edit")),
        ];
        forms.extend(objects.map(|(list, noun)| (noun, form(&office, bob, list, &format!("{age}-{noun}")))));
        forms
    };
    for (noun, form) in open(bob, "old") {
        form.shows(200, &["Managed by a file", "pd apply will revert"]);
        let key = if noun == "window" { "description" } else { "name" };
        save(bob, &form, &[(key, &format!("older-{noun}"))]).shows(200, &["Saved "]);
    }
    assert_eq!(office.run("pd export"), before.replace("\"old-", "\"older-"));
    for (_, form) in open(bob, "older") {
        let confirmation = bob.follow(&form, "Delete");
        bob.press(&confirmation, "Yes, ", &[]).shows(200, &[]);
    }
    assert_eq!(office.run("pd export"), initial);
}

#[test]
fn invalid_form_keeps_what_was_typed_and_names_the_field() {
    let office = office();
    let before = office.run("pd export");
    let bob = &mut signed_in(&office, "bob");
    let schedule = form(&office, bob, "schedules", "primary");
    assert!(!schedule.text().contains("Managed by"));
    for (field, typed, error) in [
        ("layers.0.users.1", "carl", "Layer 1, Person 2: no person is called carl; did you mean carol?"),
        ("layers.0.turn", "7", "Layer 1, Shift length: add a unit"),
        ("layers.0.turn", "1m", "Layer 1, Shift length: "),
        ("name", "Backup", "Name: another schedule is already called Backup"),
    ] {
        let page = bob.press(&schedule, "Review changes", &[(field, typed)]);
        assert_contains_all(
            &page.shows(400, &["Not saved", error]).html,
            &[&format!("value=\"{typed}\" name=\"{field}\"")],
        );
    }
    bob.follow(&schedule, "Delete").shows(200, &["cannot be deleted", "ops uses it on level 1"]);
    let review =
        bob.press(&schedule, "Review changes", &[("layers.0.users.0", "dan"), ("layers.0.users.1", "")]);
    review.shows(
        200,
        &["dan instead of bob", "would now page", "Through escalation policy ops, instead of bob"],
    );
    let limited = bob.press(&schedule, "Business hours", &[]);
    bob.press(&limited, "Review changes", &[]).shows(200, &["new gaps"]);
    assert_eq!(office.run("pd export"), before);
}

#[test]
fn simultaneous_edits_are_merged_or_reported() {
    let office = office();
    let bob = &mut signed_in(&office, "bob");
    let carol = &mut signed_in(&office, "carol");
    let shop = form(&office, bob, "services", "shop");
    let reviewed = bob.press(&shop, "Review changes", &[("auto_pause", "3m")]);
    save(carol, &shop, &[("description", "from carol")]);
    let merged = bob.press(&reviewed, "Save", &[]);
    bob.press(merged.shows(409, &["Their changes are kept"]), "Save", &[])
        .shows(200, &["Saved service shop"]);
    bob.press(&shop, "Review changes", &[("description", "from bob")])
        .shows(409, &["changed this to “from carol”"]);
    assert_contains_all(&office.run("pd export"), &["from carol", "auto_pause = \"3m\""]);
}

#[test]
fn form_keeps_what_was_typed_if_someone_renamed_its_rule() {
    let office = office();
    office.run("pd rule add quiet --service shop --priority P4");
    let bob = &mut signed_in(&office, "bob");
    let shop = object_page(&office, bob, "services", "shop");
    let rule = bob.follow(&shop, "quiet");
    let reviewed = bob.press(&rule, "Review changes", &[("when", "source == 'db'")]);
    save(&mut signed_in(&office, "carol"), &rule, &[("name", "calm")]);
    let before = office.run("pd export");
    bob.press(&reviewed, "Save", &[]).shows(409, &["deleted or renamed this event rule", "source == 'db'"]);
    assert_eq!(office.run("pd export"), before);
}

#[test]
fn forms_follow_team_roles() {
    let office = office();
    office.run("pd user create mia@example.org --role manager; pd user set bob --role responder; pd team set store --default-role observer --yes");
    let bob = &mut signed_in(&office, "bob");
    let mia = &mut signed_in(&office, "mia");
    let shop = form(&office, bob, "services", "shop");
    let review = bob.press(&shop, "Review changes", &[("urgency", "low")]);
    mia.press(&review, "Save", &[]).shows(403, &["store"]);
    mia.follow(&shop, "Delete").shows(403, &["store"]);
    let heartbeat = mia.open(&office.url("/app/edit/heartbeats"));
    mia.press(&heartbeat, "Review changes", &[("name", "job"), ("service", "shop"), ("period", "1h")])
        .shows(403, &["store"]);
    bob.open(&office.url("/app/edit/event_rules")).shows(403, &["global rule"]);
    bob.press(&review, "Save", &[]).shows(200, &["Saved service shop"]);
}

#[test]
fn terraform_and_an_unchanged_file_mark_their_objects() {
    let office = office();
    let bob = &mut signed_in(&office, "bob");
    let token = office.run("pd key create terraform -q 2>/dev/null");
    let headers =
        format!("authorization: Bearer {}\r\nuser-agent: (linux amd64) Terraform/1.9.0\r\n", token.trim());
    let mut connection = Connection::open(&office.rig.context().address).unwrap();
    connection.request_with("POST", "/teams", &headers, Some(br#"{"team": {"name": "infra"}}"#)).unwrap();
    let team = object_page(&office, bob, "teams", "infra");
    let cleared = bob.press(team.shows(200, &["Managed by Terraform"]), "No longer managed", &[]);
    assert!(!cleared.shows(200, &["Mark removed"]).text().contains("Managed by"));
    office.run("pd export | pd apply -f -");
    object_page(&office, bob, "teams", "infra").shows(200, &["Managed by a file"]);
}

#[test]
fn noisy_alert_leads_to_a_rule_that_holds_the_next_one() {
    let office = office();
    let bob = &mut signed_in(&office, "bob");
    office.trigger("shop", "=disk 91% full");
    office.wait_for_email("bob", "disk");
    office.rig.wait_until_idle();
    office.run("pd resolve 1");
    let trends = bob.open(&office.url("/app/reports"));
    let noisy = bob.follow(trends.shows(200, &["1 ▲ up from 0", "By team"]), "Noisy incidents");
    assert_contains_all(
        &bob.press(noisy.shows(200, &["#1 =disk"]), "Download CSV", &[]).html,
        &[",'=disk 91% full,shop,1,"],
    );
    office.trigger("shop", "=disk 93% full");
    let incident = bob.open(&office.url("/app/incidents/2"));
    bob.press(&incident, "Save title", &[("text", "storage outage")]).shows(200, &["storage outage"]);
    let noise = bob.follow(&trends, "Noise");
    let rule = bob.follow(&noise, "Create rule");
    bob.press(&rule, "Review changes", &[("when", "severity != 'critcal'")])
        .shows(200, &["Check the condition"]);
    let review = bob.press(&rule, "Review changes", &[]);
    bob.press(review.shows(200, &["Matching alerts: 2 of 2"]), "Save", &[])
        .shows(200, &["delays pages by 5m"]);
    office.run("pd trigger '=disk 97% full' --service shop");
    office.rig.wait_until_idle();
    bob.open(&office.url("/app/incidents?status=held")).shows(200, &["97%"]);
}

#[test]
fn review_warns_about_unlimited_grouping_and_rules_that_test_an_old_name() {
    let office = office();
    office.run("pd rule add urgent --if \"service == 'shop'\" --severity critical; pd rule add other --if \"service == 'default'\" --priority P3");
    let bob = &mut signed_in(&office, "bob");
    let shop = form(&office, bob, "services", "shop");
    bob.press(&shop, "Review changes", &[("group_by", "time")]).shows(200, &["unrelated alerts join"]);
    let review = bob.press(&shop, "Review changes", &[("name", "market")]);
    assert!(!review.shows(200, &["The rule urgent tests this name"]).text().contains("rule other"));
}

#[test]
fn saved_times_are_the_ones_that_the_form_meant() {
    let office = office();
    office.run("pd user set bob --zone Europe/Berlin; pd heartbeat create job --service shop --period 1d");
    let bob = &mut signed_in(&office, "bob");
    let heartbeat = form(&office, bob, "heartbeats", "job");
    save(bob, &heartbeat, &[("period", "1h")]).shows(200, &["Grace period6m"]);
    let window = bob.open(&office.url("/app/edit/maintenance_windows"));
    let typed = [
        ("description", "upgrade"),
        ("services.0", "shop"),
        ("start", "2041-01-05T10:00"),
        ("end", "2041-01-05T11:00"),
    ];
    let review = bob.press(&window, "Review changes", &typed);
    office.run("pd user set bob --zone America/New_York");
    bob.press(&review, "Save", &[]).shows(200, &["Created maintenance window"]);
    assert_contains_all(&office.run("pd export"), &["2041-01-05T09:00:00Z"]);
}

#[test]
fn integration_keeps_its_type_and_another_users_new_secret() {
    let office = office();
    let bob = &mut signed_in(&office, "bob");
    let blank = bob.open(&office.url("/app/edit/integrations?service=shop"));
    let created = save(bob, &blank, &[("name", "dashboards"), ("type", "grafana")]);
    let form = bob.follow(&created, "Edit");
    bob.press(&form, "Review changes", &[("type", "sentry")])
        .shows(400, &["Alert source: it cannot be changed"]);
    let reviewed = bob.press(&form, "Review changes", &[("secret", "the first long secret")]);
    save(&mut signed_in(&office, "carol"), &form, &[("secret", "the second long secret")])
        .shows(200, &["Saved"]);
    bob.press(&reviewed, "Save", &[]).shows(409, &["Signing secret: someone else changed it"]);
}

#[test]
fn guide_does_not_count_a_test_page_that_reached_only_the_last_resort() {
    let office = office();
    office.run("pd user last-resort bob; pd team create search dan");
    office.rig.apply(&json!({
        "schedules": [{"name": "empty", "time_zone": "UTC", "teams": ["search"], "layers": []}],
        "escalation_policies": [{"name": "search", "teams": ["search"], "levels": [{"delay": "10m", "targets": [{"schedule": "empty"}]}]}],
        "services": [{"name": "search", "escalation_policy": "search"}],
    }));
    let bob = &mut signed_in(&office, "bob");
    let guide = bob.open(&office.url("/app/start"));
    bob.press(&guide, "Send test page", &[]);
    office.wait_for_email("bob", "Test page");
    office.rig.wait_until_idle();
    let incident = bob.open(&office.url("/app/incidents/1"));
    bob.press(&incident, "Acknowledge", &[]).shows(200, &["Acknowledged"]);
    let guide = bob.open(&office.url("/app/start"));
    assert!(!guide.shows(200, &["went to the last resort, bob"]).text().contains("Send a test page ✓ Done"));
}

#[test]
fn first_users_email_address_clears_the_findings_about_them() {
    let office = Office::open("");
    let ann = &mut signed_in(&office, "ann");
    let profile = ann.open(&office.url("/app/me"));
    ann.press(&profile, "Add method", &[("channel", "email"), ("address", "ann@example.org")])
        .shows(200, &["also gets low-urgency incidents"]);
    ann.open(&office.url("/app/check")).shows(200, &["Every policy reaches someone"]);
}

#[test]
fn follow_the_sun_preset_groups_people_by_their_time_zones() {
    let office = office_at(Some("2041-01-08T12:00:00Z"));
    office.run("pd user set bob --zone America/New_York; pd user set carol --zone Europe/Berlin");
    let bob = &mut signed_in(&office, "bob");
    let schedule = form(&office, bob, "schedules", "primary");
    let preset = bob.press(&schedule, "Follow the sun", &[("time_zone", "Europe/Berlin")]);
    let review = bob.press(&preset, "Review changes", &[]);
    assert!(!review.text().contains("gap"), "{}", review.text());
    bob.press(&review, "Save", &[]).shows(200, &["Saved schedule primary"]);
    for (time, expected) in [("2041-01-09T09:00Z", "carol"), ("2041-01-09T21:00Z", "bob")] {
        let on_call =
            office.run(&format!("pd oncall --schedule primary --at {time} --jq '.[0].user.summary'"));
        assert_eq!(on_call.trim(), expected, "at {time}");
    }
}

#[test]
fn review_warns_if_a_shorter_heartbeat_interval_would_page_immediately() {
    let office = office();
    office.run("pd heartbeat create job --service shop --period 1d; pd exec --heartbeat $(pd heartbeat show job --jq .key) -- true");
    office.rig.wait_until_idle();
    office.wait(Duration::from_hours(2));
    let bob = &mut signed_in(&office, "bob");
    let heartbeat = form(&office, bob, "heartbeats", "job");
    bob.press(&heartbeat, "Review changes", &[("period", "1h")]).shows(200, &["saving opens an incident"]);
    bob.press(&heartbeat, "Review changes", &[("period", "6h")]).shows(200, &["next ping is now due by"]);
}
