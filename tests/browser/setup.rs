//! Setting up and running a team through the browser alone.

use pd_kit::office::{Office, assert_contains_all, office_at};
use pd_kit::rig::Rig;
use pd_kit::rig::chromium::Chromium;
use serde_json::{Value, json};

use crate::{audit, submit};

fn sign_in_as_admin(office: &Office, browser: &mut Chromium) {
    browser.open(&office.run("pd open --print --jq .url"));
    browser.see("Page someone");
}

fn choose_file(browser: &mut Chromium, content: &str) {
    browser.wait_for(&format!(
        "(() => {{
            const chosen = new DataTransfer();
            chosen.items.add(new File([{}], 'upload.csv'));
            return !!(document.querySelector('[type=file]').files = chosen.files);
        }})()",
        json!(content)
    ));
}

fn save(browser: &mut Chromium, effect: &str) {
    submit(browser, "Review changes", "Nothing changes until you save");
    browser.see(effect);
    submit(browser, "Save", "Created ");
}

/// Removes the generated keys and the times at which layers were created.
fn comparable(export: &str) -> String {
    regex::Regex::new(r#"\b(key|start) = "[^"]*""#).unwrap().replace_all(export, "").into_owned()
}

fn equivalent_file() -> Value {
    let user = |name: &str| {
        json!({
            "email": format!("{name}@example.org"), "name": name, "time_zone": "Europe/Berlin",
            "contact_methods": [{"type": "email", "address": format!("{name}@example.org")}],
            "notification_rules": [{"urgency": "high", "contact_method": "email"}, {"urgency": "low", "contact_method": "email"}],
        })
    };
    json!({
        "users": [user("amy"), user("bob")],
        "teams": [{"name": "payments", "members": [{"user": "amy@example.org"}, {"user": "bob@example.org", "role": "responder"}]}],
        "schedules": [{
            "name": "primary", "time_zone": "Europe/Berlin", "teams": ["payments"],
            "layers": [{"name": "Weekly", "users": ["bob@example.org", "amy@example.org"], "turn": "7d", "rotation_start": "2041-01-07T09:00"}],
        }],
        "escalation_policies": [{"name": "payments", "teams": ["payments"], "levels": [
            {"delay": "10m", "targets": [{"schedule": "primary"}]}, {"delay": "10m", "targets": [{"team": "payments"}]},
        ]}],
        "services": [{"name": "checkout", "escalation_policy": "payments", "integrations": [{"name": "Prometheus", "type": "alertmanager"}]}],
    })
}

#[test]
fn guide_leads_from_an_empty_server_to_a_page_and_matches_a_file() {
    let browser = &mut Chromium::start();
    let office = Office::open_at(Some("2041-01-08T12:00:00Z"), "");
    sign_in_as_admin(&office, browser);
    browser.resize(1280, 800);
    browser.press("Follow the setup guide");
    browser.press("Import people");
    choose_file(browser, "Email,Time zone\namy@example.org,Europe/Berlin\nbob@example.org,Europe/Berlin");
    submit(browser, "Review import", "Create user amy@example.org");
    submit(browser, "Import now", "People: 2 created");

    browser.press("Setup guide");
    browser.press("Create team");
    browser.fill("name", "payments");
    browser.fill("members.0.user", "amy");
    browser.fill("members.0.role", "Manager");
    browser.press("Add member");
    browser.fill("members.1.user", "bob@example.org");
    save(browser, "bob · Role: Responder");

    browser.press("Create schedule");
    browser.fill("name", "primary");
    browser.fill("time_zone", "Europe/Berlin");
    browser.evaluate("document.dispatchEvent(new Event('input'))");
    browser.see("Preview in Europe/Berlin");
    browser.press("Move person 2 up");
    browser.wait_for("document.getElementsByName('layers.0.users.0')[0].value === 'bob'");
    save(browser, "bob, amy");

    browser.press("Create policy");
    browser.fill("name", "payments");
    browser.press("Add level");
    browser.fill("levels.1.targets.0", "payments");
    save(browser, "bob (email");
    browser.press("Create service");
    browser.fill("name", "checkout");
    save(browser, "bob (email");
    browser.press("Add integration");
    browser.fill("name", "Prometheus");
    browser.fill("type", "Prometheus");
    save(browser, "Prometheus Alertmanager");

    submit(browser, "Send test page", "Paging bob");
    office.wait_for_email("bob", "Test page");
    browser.see("Sent to bob");
    browser.press("Prometheus");
    browser.see("receivers:");
    office.trigger("checkout", "disk full");
    browser.see("disk full");

    let other = Rig::start();
    other.apply(&equivalent_file());
    assert_eq!(comparable(&office.rig.ok(&["export"])), comparable(&other.ok(&["export"])));

    browser.open(&office.url("/app/import/rota"));
    choose_file(browser, "Start,End,Person\n2041-01-09 09:00,2041-01-10 09:00,amy");
    browser.fill("schedule", "primary");
    submit(browser, "Review import", "amy instead of bob");
    submit(browser, "Import now", "1 override created");
    assert_contains_all(&office.run("pd override list primary"), &["amy"]);

    for (leave, dialogs) in [("Cancel", 0), ("Reports", 1)] {
        browser.open(&office.url("/app/edit/teams"));
        browser.fill("name", "unsaved");
        submit(browser, "Review changes", "Nothing changes until you save");
        submit(browser, "Back to editing", "Members");
        browser.press(leave);
        browser.wait_for("!document.forms.editor");
        assert_eq!(browser.dialogs(), dialogs, "leaving with {leave}");
    }
    assert!(browser.errors().is_empty(), "{:#?}", browser.errors());
}

/// Returns 30 people with long names in a follow-the-sun schedule, and an object of each kind with this name.
fn crowded_team(name: &str) -> Value {
    let emails = Vec::from_iter((1..=30).map(|number| format!("person{number}@example.org")));
    let first_names = ["Maximiliane", "Oluwaseun", "Bartholomew", "Guadalupe", "Venkatesh", "Anastasia"];
    let last_names = [
        "Featherstonehaugh-Smythe",
        "Ramasubramanian",
        "von Hohenzollern",
        "Papadopoulou",
        "de la Cruz Hernández",
    ];
    let users = emails.iter().enumerate().map(|(index, email)| json!({"email": email, "name": format!("{} {}", first_names[index % 6], last_names[index % 5])}));
    let layers = emails.chunks(10).zip(["00:00", "08:00", "16:00"]).map(|(users, start)| {
        json!({"name": format!("From {start}"), "users": users, "turn": "7d", "rotation_start": "2026-01-05T00:00", "start": "2026-01-05T00:00", "restrictions": [{"start": start, "duration": "8h"}]})
    });
    json!({
        "users": Value::from_iter(users),
        "teams": [{"name": name, "members": Value::from_iter(emails.iter().map(|email| json!({"user": email})))}],
        "team_channels": [{"name": name, "type": "email", "address": "room@example.org"}],
        "schedules": [{"name": name, "time_zone": "UTC", "teams": [name], "layers": Value::from_iter(layers)}],
        "escalation_policies": [{"name": name, "teams": [name], "levels": [{"delay": "10m", "targets": [{"schedule": name}]}]}],
        "services": [{"name": name, "escalation_policy": name, "integrations": [{"name": name}], "event_rules": [{"name": name, "priority": "P3"}]}],
        "heartbeats": [{"name": name, "service": name, "period": "1d"}],
        "maintenance_windows": [{"description": name, "services": [name], "weekly": {"time_zone": "UTC", "days": ["sunday"], "start": "03:00", "duration": "1m"}}],
    })
}

#[test]
fn setup_screens_pass_accessibility_layout_and_escaping_checks() {
    let browser = &mut Chromium::start();
    let office = office_at(Some("2041-01-08T12:00:00Z"));
    let hostile = "\"><img src=x onerror=ran=1> Payments and billing infrastructure";
    office.rig.apply(&crowded_team(hostile));
    office.run(&format!(
        "pd override create '{hostile}' --user bob --for 4h; pd trigger '{hostile}' --service '{hostile}'"
    ));
    sign_in_as_admin(&office, browser);
    let mut findings = Vec::new();
    let mut check = |browser: &mut Chromium, name: &str| {
        assert_eq!(
            browser.evaluate(
                "document.body.classList.contains('app') && !document.images.length && !window.ran"
            ),
            true,
            "{name}: {}",
            browser.text()
        );
        audit::save_screenshots(browser, name);
        findings.extend(audit::findings(browser, name));
    };
    // Each path is followed by the links that lead from it to further screens, and their names.
    let tours: [(&str, &[(&str, &str)]); 17] = [
        ("start", &[]),
        ("import/rota", &[]),
        ("incidents/declare", &[]),
        ("check", &[]),
        (
            "reports",
            &[
                ("[href*='of=people']", "report-people"),
                ("[href*='of=incidents']", "report-incidents"),
                (".tabs [href*='of=noise']", "report-noise"),
            ],
        ),
        ("services", &[]),
        ("reports", &[]),
        ("last_resort", &[]),
        (
            "users?q=Guadalupe",
            &[("h2 a", "user"), (".toolbar a", "user-form"), (".submit .problem", "offboard")],
        ),
        ("teams", &[("h2 a", "team"), (".toolbar a", "team-form"), (".submit .problem", "delete")]),
        ("policies", &[("[aria-label^=Edit]", "policy-form")]),
        (
            "services",
            &[
                ("h2 a", "service"),
                ("[href*='/app/integrations/']", "integration"),
                (".toolbar a", "integration-form"),
            ],
        ),
        ("heartbeats", &[("h2 a", "heartbeat"), (".toolbar a", "heartbeat-form")]),
        ("maintenance_windows", &[("[aria-label^=Edit]", "window-form")]),
        ("team_channels", &[("h2 a", "channel"), (".toolbar a", "channel-form")]),
        ("event_rules", &[("[aria-label^=Edit]", "rule-form")]),
        ("schedules", &[("h2 a", "week"), ("[href*='view=month']", "month"), (".days [href]", "shift")]),
    ];
    let follow = |browser: &mut Chromium, selector: &str| {
        let url = browser.wait_for(&format!("document.querySelector({}).href", json!(selector)));
        browser.open(url.as_str().unwrap());
    };
    for (path, links) in tours {
        browser.open(&office.url(&format!("/app/{path}")));
        // The lists share a template, so the slow audit runs on only some of them.
        assert_eq!(browser.evaluate("document.images.length"), 0, "{path}");
        if links.is_empty() {
            check(browser, &path.replace('/', "-"));
        }
        for (selector, name) in links {
            follow(browser, selector);
            check(browser, name);
        }
    }
    submit(browser, "Preview swap", "On call after the swap");
    check(browser, "swap");
    browser.press("Back");
    browser.fill("user", "person1@example.org");
    browser.press("Preview override");
    browser.see("Replaces bob");
    check(browser, "override");
    browser.open(&office.url("/app/import/people"));
    choose_file(browser, "Email,Name,Team\nnew@example.org,Wolfeschlegelsteinhausenbergerdorff,store");
    submit(browser, "Review import", "Create user new@example.org");
    check(browser, "import-people");
    for (list, field, value) in [("services", "auto_pause", "soon"), ("schedules", "layers.0.turn", "1d")] {
        browser.open(&office.url(&format!("/app/{list}")));
        follow(browser, "[aria-label^=Edit]");
        check(browser, &format!("{list}-form"));
        browser.press("More settings");
        browser.fill(field, value);
        submit(browser, "Review changes", if list == "services" { "Not saved" } else { "instead of" });
        check(browser, &format!("{list}-review"));
    }
    assert!(findings.is_empty(), "{findings:#?}");
    assert!(browser.errors().is_empty(), "{:#?}", browser.errors());
}
