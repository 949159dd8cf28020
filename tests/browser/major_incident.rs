//! Walks through a major incident on phone-sized screens, from the first page to the postmortem.

use std::time::Duration;

use pd_kit::office::{LIMIT, Office, assert_contains_all, link, office_at, status};
use pd_kit::rig::chromium::Chromium;
use serde_json::json;

use crate::audit::{self, assert_on_first_screen, assert_primary_action};
use crate::submit;

const TITLE: &str = "Checkout is failing for all customers in the EU";
const BRIDGE: &str = "https://meet.example.org/checkout-outage";
const FIRST_UPDATE: &str = "Payments time out at the database. We are investigating.";
const SECOND_UPDATE: &str = "The latest deploy exhausted the connection pool. We are rolling it back and expect \
    recovery in 20 minutes. Details: https://status.example.org/42";
const HANDOFF_NOTE: &str = "The rollback is running. Resolve #2 when the error rate is back to normal.";
const MINOR_TITLES: [&str; 5] = [
    "Disk is 85% full",
    "TLS certificate expires in 20 days",
    "Nightly backup is slow",
    "Queue is growing",
    "Cache hit rate is low",
];

struct Scenario {
    office: Office,
    browser: Chromium,
    findings: Vec<String>,
}

#[test]
fn team_can_handle_p1_incident_from_first_alert_to_postmortem() {
    // Start on a Tuesday, so that Bob's weekly shift does not end during the test.
    let office = office_at(Some("2041-01-08T14:00:00Z"));
    let mut scenario = Scenario { office, browser: Chromium::start(), findings: Vec::new() };
    scenario.start_outage();
    scenario.bob_finds_the_p1();
    scenario.bob_organizes_the_response();
    scenario.responders_join();
    scenario.bob_sends_a_second_update();
    scenario.carol_takes_over_and_resolves();
    scenario.carol_writes_the_postmortem();
    assert!(scenario.findings.is_empty(), "{:#?}", scenario.findings);
    assert!(scenario.browser.errors().is_empty(), "{:#?}", scenario.browser.errors());
}

impl Scenario {
    /// Opens the incidents. #1 is an earlier occurrence of the outage, and #2 is the P1. #3 to #5 are its symptoms
    /// on the database service, and the rest are minor.
    fn start_outage(&self) {
        let office = &self.office;
        office.run(
            "pd user create 'erin <erin@example.org>'; pd user create 'olga <olga@example.org>' --role observer
            pd service create database --policy ops; pd service create search --policy ops
            pd subscribe --service database --user olga; pd user set carol --zone Asia/Tokyo
            as bob pd login $(pd user login bob --jq .url)",
        );
        office.trigger("shop", TITLE);
        office.wait_for_email("bob", TITLE);
        office.run(&format!(
            "pd note 1 'Restarted the connection pooler'; pd resolve 1
            pd change add 'Deployed checkout 2.4.1' --service shop --link https://ci.example.org/7
            pd trigger '{TITLE}' --service shop --source checkout -d error_rate=94% --link 'https://wiki.example.org/checkout Runbook'
            until pd priority P1 2; do sleep 1; done
            for n in 1 2 3; do pd trigger \"Too many connections on db-$n\" --service database --source db-$n; done
            until pd show 5; do sleep 1; done"
        ));
        assert_contains_all(&office.wait_for_email("bob", TITLE), &["#2"]);

        let priorities = office.rig.list("/priorities", "priorities");
        let services = ["search", "shop"].map(|name| office.run(&format!("pd service show {name} --jq .id")));
        for index in 0..50 {
            let incident = json!({
                "title": format!("{} on host-{index}", MINOR_TITLES[index % 5]),
                "service": {"id": services[index % 2].trim()},
                // The first two incidents are P2, and the rest are P3 to P5.
                "priority": {"id": priorities[if index < 2 { 1 } else { (2 + index / 4).min(4) }]["id"]},
                "urgency": "low",
            });
            office.rig.rest("POST", "/incidents", Some(&json!({"incident": incident})));
        }
    }

    fn bob_finds_the_p1(&mut self) {
        self.browser.open(&self.office.run("pd feed create --board store --jq .url"));
        self.browser.resize(1280, 800);
        assert_on_first_screen(&mut self.browser, &[(".row", "P1 #2 Checkout is failing")]);
        self.audit("board");

        self.sign_in("bob");
        self.open("/app/");
        let expected = [
            ("[data-row]", "P1 #2 Checkout is failing"),
            ("#needs > .line", "Acknowledge all 54, including P1 #2"),
            (".group", "shop"),
            (".compact .row", "P2"),
        ];
        assert_on_first_screen(&mut self.browser, &expected);
        self.audit("now");
        self.open("/app/incidents");
        assert_on_first_screen(&mut self.browser, &[("[data-row]", "P1 #2 Checkout is failing")]);
        self.audit("list");

        self.browser.press("P1 #2");
        assert_primary_action(&mut self.browser, "Acknowledge");
        self.browser.see("Deployed checkout 2.4.1");
        self.browser.see("Restarted the connection pooler");
        audit::save_screenshots(&mut self.browser, "triggered");
        submit(&mut self.browser, "Acknowledge", "Acknowledged #2.");
    }

    fn bob_organizes_the_response(&mut self) {
        self.use_menu("Lead", &[], "Set lead", "You are now the lead of #2.");
        self.use_menu("Bridge", &[("text", BRIDGE)], "Set bridge", "The bridge for #2 is now");
        self.use_menu(
            "Merge",
            &[("text", "3, 4 #5")],
            "Merge into",
            "Merged #3, #4, #5 into P1 #2, which now has 4 alerts.",
        );
        for name in ["dan", "erin"] {
            let fields = [("value", name), ("text", "Please check the database")];
            self.use_menu("Add responder", &fields, "Send request", &format!("Paging {name} (email"));
        }
        self.send_update(FIRST_UPDATE);
    }

    fn responders_join(&mut self) {
        assert_contains_all(
            &self.office.wait_for_email("dan", "Help needed"),
            &["Please check the database", BRIDGE],
        );
        self.sign_in("dan");
        self.open("/app/");
        assert_on_first_screen(
            &mut self.browser,
            &[("[data-row]", "bob requested your help: Please check the database")],
        );
        submit(&mut self.browser, "Accept", "You are now a responder on #2.");
        assert_on_first_screen(
            &mut self.browser,
            &[("[data-row]", "You are responding"), ("[data-row]", FIRST_UPDATE)],
        );
        assert!(!self.browser.text().contains("Nothing needs you"));

        // Erin is signed in, so the link in her email needs no confirmation.
        let request = self.office.wait_for_email("erin", "Help needed");
        self.sign_in("erin");
        self.browser.open(&link(&request, "/a/"));
        let expected = [("h1", "P1"), ("#lead", "bob"), ("#bridge", BRIDGE), ("#update", FIRST_UPDATE)];
        assert_on_first_screen(&mut self.browser, &expected);
        self.audit("link");
        submit(&mut self.browser, "Accept", "erin joined as a responder");
    }

    fn bob_sends_a_second_update(&mut self) {
        self.sign_in("bob");
        self.open("/app/incidents/2");
        self.send_update(SECOND_UPDATE);
        let expected = [
            ("h1", "P1 #2 Checkout is failing"),
            ("#head .state", "Acknowledged"),
            ("#lead", "bob"),
            ("#bridge", BRIDGE),
            ("#update", SECOND_UPDATE),
            ("#summary dl", "dan, erin"),
        ];
        assert_on_first_screen(&mut self.browser, &expected);
        assert_primary_action(&mut self.browser, "Status update");
        assert_eq!(self.browser.evaluate("document.querySelector('#bridge a').href"), BRIDGE);
        let height = self.browser.evaluate("document.documentElement.scrollHeight").as_u64().unwrap();
        assert!(height < 4 * 844, "the page is {height} px long");
        self.audit("incident");
        self.browser.press("More…");
        self.browser.press("Bridge…");
        self.audit("menu");

        self.browser.open(&self.office.run("pd show 2 --jq .html_url"));
        // Wait for the page to reload with the browser's time zone.
        self.browser.wait_for("location.search.includes('time_zone')");
        assert_on_first_screen(&mut self.browser, &expected[2..5]);
        self.audit("read-only");
    }

    fn carol_takes_over_and_resolves(&mut self) {
        self.office.run(&format!("as bob pd handoff primary --note '{HANDOFF_NOTE}'"));
        self.office.wait(Duration::from_mins(2));
        self.office.run("pd override create primary --user carol --for 8h");
        self.sign_in("carol");
        self.open("/app/");
        let expected =
            [("[data-row]", "P1 #2"), ("[data-row]", "Handed over to you"), (".handoff p", HANDOFF_NOTE)];
        assert_on_first_screen(&mut self.browser, &expected);
        self.audit("handoff");

        self.browser.press("P1 #2");
        assert_primary_action(&mut self.browser, "Assign to me");
        submit(&mut self.browser, "Assign to me", "Assigned #2 to carol.");
        self.use_menu("Lead", &[], "Set lead", "You are now the lead of #2.");
        self.browser.press("Resolve");
        self.browser.fill("text", "Rolled back 2.4.1");
        submit(&mut self.browser, "Yes, resolve", "Resolved #2.");
        assert_eq!(status(&self.office, 2), "resolved");
        assert_contains_all(&self.office.wait_for_email("olga", "Resolved"), &[TITLE]);
    }

    fn carol_writes_the_postmortem(&mut self) {
        self.office.wait(Duration::from_hours(48));
        let Self { office, browser, .. } = self;
        // The page refreshes itself until the incident is archived, so wait for the `data-refresh` attribute to
        // disappear.
        office.rig.wait_until("the incident is archived", LIMIT, || {
            browser.open(&office.url("/app/incidents/2"));
            browser.evaluate("!!document.querySelector('#head') && !document.querySelector('[data-refresh]')")
                == true
        });
        browser.press("Add note");
        browser.fill("text", "The pool size was not load tested");
        submit(browser, "Save note", "Note added to #2.");
        assert_primary_action(browser, "Postmortem draft");
        self.audit("archived");

        self.browser.press("Postmortem draft");
        self.browser.see("# Postmortem");
        self.audit("postmortem");
        let markdown = self
            .browser
            .evaluate("fetch(document.querySelector('[download]').href).then((file) => file.text())");
        let facts = [
            TITLE,
            "Asia/Tokyo",
            "dan",
            "erin",
            FIRST_UPDATE,
            "Rolled back",
            "Deployed checkout",
            "not load tested",
        ];
        assert_contains_all(markdown.as_str().unwrap(), &facts);
    }

    /// Sends a status update and checks that Olga receives it. She subscribes only to the database service. The
    /// update reaches her because that service's incidents were merged into the P1.
    fn send_update(&mut self, text: &str) {
        self.browser.press("Status update");
        self.browser.see("To olga (email");
        self.browser.fill("text", text);
        audit::save_screenshots(&mut self.browser, "update");
        submit(&mut self.browser, "Send update", "Notifying olga (email");
        audit::save_screenshots(&mut self.browser, "outcome");
        assert_contains_all(&self.office.wait_for_email("olga", "Update"), &[text]);
    }

    fn use_menu(&mut self, item: &str, fields: &[(&str, &str)], button: &str, outcome: &str) {
        self.browser.press("More…");
        self.browser.press(&format!("{item}…"));
        for (name, text) in fields {
            self.browser.fill(name, text);
        }
        submit(&mut self.browser, button, outcome);
    }

    fn sign_in(&mut self, name: &str) {
        self.browser.open(&self.office.run(&format!("pd user login {name} --jq .url")));
        submit(&mut self.browser, "Sign in", "Contact methods");
    }

    fn open(&mut self, path: &str) {
        self.browser.open(&self.office.url(path));
    }

    fn audit(&mut self, name: &str) {
        audit::save_screenshots(&mut self.browser, name);
        self.findings.extend(audit::findings(&mut self.browser, name));
    }
}
