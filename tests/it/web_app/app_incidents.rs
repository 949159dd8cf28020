//! Tests how the app, the wallboard and the pages behind signed links display incidents and confirm actions.

use std::time::Duration;

use pd_kit::office::{LIMIT, Office, assert_contains_all, link, office, signed_in, status};
use pd_kit::rig::browser::{Browser, Page};
use serde_json::json;

fn id(office: &Office, kind: &str, name: &str) -> String {
    office.run(&format!("pd {kind} show {name} --jq .id")).trim().to_owned()
}

/// Opens an incident on `service` for each pair of title and priority level.
fn open_incidents(office: &Office, service: &str, incidents: impl IntoIterator<Item = (String, usize)>) {
    let service = id(office, "service", service);
    let priorities = office.rig.list("/priorities", "priorities");
    for (title, level) in incidents {
        let incident = json!({"title": title, "service": {"id": service}, "priority": {"id": priorities[level - 1]["id"]}});
        office.rig.rest("POST", "/incidents", Some(&json!({"incident": incident})));
    }
}

/// Sets up an alert storm: #1 is a P1, followed by 16 incidents of priority P3 to P5 on two services.
fn storm() -> Office {
    let office = office();
    office.run("pd service create search --policy ops");
    open_incidents(&office, "shop", [("checkout is down".to_owned(), 1)]);
    for service in ["shop", "search"] {
        open_incidents(
            &office,
            service,
            (0..8).map(|index| (format!("minor {service} {index}"), 3 + index % 3)),
        );
    }
    office
}

#[track_caller]
fn assert_in_order(page: &Page, parts: &[&str]) {
    let text = page.text();
    let positions = Vec::from_iter(parts.iter().map(|part| text.find(part)));
    assert!(positions[0].is_some() && positions.is_sorted(), "{parts:?} in {text}");
}

fn count_primary_actions(page: &Page) -> usize {
    page.html.matches("class=\"main").count() + page.html.matches("class=\"button main").count()
}

#[test]
fn p1_is_listed_first_even_after_acknowledgment() {
    let office = storm();
    let mut bob = signed_in(&office, "bob");
    let board = office.run("pd feed create --board store --jq .url");
    bob.open(&office.url("/app/")).shows(200, &["Acknowledge all 17, including P1 #1"]);
    for command in ["true", "pd ack 1"] {
        office.run(command);
        for url in [office.url("/app/"), office.url("/app/incidents"), board.trim().to_owned()] {
            let page = bob.open(&url);
            assert_in_order(&page, &["P1 #1 checkout is down", "minor"]);
            assert_contains_all(&page.html, &["class=\"priority level1\"", "class=\"priority level3\""]);
        }
    }
    bob.open(board.trim()).shows(200, &["● 16triggered", "◐ 1acknowledged"]);
}

#[test]
fn alert_storm_is_grouped_by_service() {
    let office = storm();
    let mut bob = signed_in(&office, "bob");
    let now = bob.open(&office.url("/app/"));
    assert_eq!(now.html.matches("<article").count(), 1);
    assert_in_order(
        &now,
        &["checkout is down", "search 8", "minor search", "3 more in search", "shop 8", "minor shop"],
    );
    office.run("pd resolve 2");
    let outcome =
        ["Acknowledged 16 incidents, including P1 #1.", "Already resolved: #2.", "You have 16 incidents"];
    bob.press(&now, "Acknowledge all", &[]).shows(200, &outcome);
}

#[test]
fn incident_list_supports_priority_filter_and_select_all() {
    let office = storm();
    let mut bob = signed_in(&office, "bob");
    for query in ["priority=P1", "q=p1"] {
        let page = bob.open(&office.url(&format!("/app/incidents?{query}")));
        assert!(!page.shows(200, &["checkout is down"]).text().contains("minor"), "{query}");
    }
    bob.open(&office.url("/app/incidents?priority=none")).shows(200, &["No incidents match this filter"]);
    let list = bob.open(&office.url("/app/incidents?priority=P5"));
    list.shows(200, &["PriorityIncidentStatusUrgencyServiceAssigned toAge"]);
    assert_contains_all(&list.html, &["id=\"select-all\" type=\"checkbox\" name=\"n\" value=\"15,12,7,4\""]);
    bob.press(&list, "Resolve selected", &[("n", "15,12,7,4,4")]).shows(200, &["Resolved 4 incidents."]);
    bob.open(&office.url("/app/incidents?status=resolved&of=me")).shows(200, &["minor shop 2"]);
}

#[test]
fn my_incidents_list_includes_incidents_that_user_joined_leads_or_inherited() {
    let office = office();
    office.trigger("shop", "disk full");
    office.run(
        "as bob pd login $(pd user login bob --jq .url); as bob pd ack 1; as bob pd responder add 1 --user dan
        as bob pd handoff primary --note 'watch db-2'",
    );
    let mut dan = signed_in(&office, "dan");
    let now = dan.open(&office.url("/app/"));
    let joined = dan.press(now.shows(200, &["1 incident needs you"]), "Accept", &[]);
    assert!(!joined.shows(200, &["disk full", "You are responding"]).text().contains("Nothing needs you"));
    dan.open(&office.url("/app/incidents?of=me")).shows(200, &["disk full"]);
    office.run("pd lead 1 dan");
    dan.open(&office.url("/app/")).shows(200, &["You are the lead"]);

    let mut carol = signed_in(&office, "carol");
    carol.open(&office.url("/app/")).shows(200, &["Nothing needs you"]);
    office.wait(Duration::from_mins(2));
    office.run("pd override create primary --user carol --for 8h");
    carol
        .open(&office.url("/app/"))
        .shows(200, &["disk full", "Handed over to you", "Handoff note", "watch db-2"]);
    office.run("pd resolve 1");
    assert!(
        !carol.open(&office.url("/app/")).shows(200, &["watch db-2"]).text().contains("Nothing needs you")
    );
}

#[test]
fn requester_is_notified_if_repeated_manual_page_stays_unacknowledged() {
    let office = office();
    let mut carol = signed_in(&office, "carol");
    let form = carol.open(&office.url("/app/page"));
    let dan = id(&office, "user", "dan");
    let fields = [("whom", dan.as_str()), ("title", "the door is stuck"), ("urgency", "high")];
    carol
        .press(&form, "Send page", &fields)
        .shows(200, &["Opened incident #1. Paging dan (email", "Serviceshop"]);
    for _ in 0..3 {
        assert_contains_all(&office.wait_for_email("dan", "the door is stuck"), &["is paging you"]);
        office.wait(Duration::from_mins(5));
        // Send an input so that the server notices that its timers are due.
        office.run("pd note 1 waiting");
    }
    office.wait_for_email("bob", "the door is stuck");
    office.wait_for_email("carol", "was not acknowledged");
}

#[test]
fn status_update_form_shows_who_will_be_notified() {
    let office = office();
    office.trigger("shop", "disk full");
    let mut bob = signed_in(&office, "bob");
    let page = bob.open(&office.url("/app/incidents/1"));
    page.shows(200, &["Nobody will be notified"]);
    bob.press(&page, "Send update", &[("text", "looking")])
        .shows(200, &["Status update posted on #1. △ Nobody was notified."]);
    office.run("pd subscribe 1 --user dan");
    let page = bob.open(&office.url("/app/incidents/1"));
    page.shows(200, &["To dan (email"]);
    bob.press(&page, "Send update", &[("text", "found it")]).shows(200, &["Notifying dan (email"]);
    assert_contains_all(&office.wait_for_email("dan", "Update"), &["found it"]);

    let request = [("value", &*id(&office, "user", "carol"))];
    let page = bob.press(&page, "Send request", &request);
    page.shows(200, &["Help requested for #1. Paging carol (email"]);
    bob.press(&page, "Send request", &request).shows(200, &["Nobody was paged"]);
}

#[test]
fn url_parameters_cannot_inject_messages() {
    let office = office();
    office.trigger("shop", "disk full");
    let mut bob = signed_in(&office, "bob");
    let now = bob.open(&office.url("/app/"));
    let done = bob.press(&now, "Acknowledge", &[]);
    done.shows(200, &["Acknowledged #1."]);
    for url in
        [done.url.to_string(), office.url("/app/?done=resolved"), office.url("/app/?done=Call+555-0100")]
    {
        assert!(!bob.open(&url).html.contains("id=\"said\""), "{url}");
    }
    assert!(!bob.open(&office.url("/login?email=Call+555-0100")).html.contains("555-0100"));
}

#[test]
fn incident_page_condenses_many_alerts_and_timeline_entries() {
    let office = office();
    office.run(
        "pd trigger 'database is down' --service shop --source db-1 -d runbook=https://wiki.example/db
        for n in $(seq 39); do pd trigger \"errors on web-$n\" --service shop --source web-$n; done
        until pd show 40; do sleep 1; done; pd merge $(seq 2 40) --into 1; pd ack 1; pd note 1 'see https://logs.example/7.'",
    );
    let mut bob = signed_in(&office, "bob");
    bob.open(&office.url("/app/incidents")).shows(200, &["40 alerts"]);
    let page = bob.open(&office.url("/app/incidents/1"));
    assert_in_order(
        &page,
        &["40 alerts", "web-1, web-2, web-3 and 36 more", "39 similar alerts", "Timeline"],
    );
    page.shows(200, &[" · db-1 · ", "and 29 more merged into this incident"]);
    assert_contains_all(
        &page.html,
        &[
            "<a href=\"https://wiki.example/db\">",
            "<a href=\"https://logs.example/7\">",
            "<details id=\"reasons\"",
        ],
    );
    assert!(!page.text().contains("Incident #17"));
    bob.follow(&page, "Show all").shows(200, &["Incident #17 (1 alert) merged"]);
    bob.open(&office.url("/app/incidents/2")).shows(200, &["→ Merged", "Go to #1"]);
}

#[test]
fn primary_action_depends_on_incident_state_and_viewer() {
    let office = office();
    office.trigger("shop", "disk full");
    office.run("as bob pd login $(pd user login bob --jq .url)");
    let mut browsers = [signed_in(&office, "bob"), signed_in(&office, "dan")];
    for (command, labels) in [
        ("true", ["Acknowledge", "Acknowledge"]),
        ("as bob pd ack 1", ["Resolve…", "Subscribe to updates"]),
        ("pd priority P1 1; pd responder add 1 --user dan", ["Status update…", "Accept request"]),
        ("pd resolve 1", ["Postmortem draft", "Postmortem draft"]),
    ] {
        office.run(command);
        for (browser, label) in browsers.iter_mut().zip(labels) {
            let page = browser.open(&office.url("/app/incidents/1"));
            assert_eq!(count_primary_actions(&page), 1, "{command}");
            let primary = page.html.split("main large\"").nth(1).unwrap();
            assert_eq!(primary.split(['>', '<']).nth(1), Some(label), "{command}");
        }
    }
}

#[test]
fn every_incident_view_starts_with_sanitized_briefing() {
    let office = office();
    office.trigger("shop", "disk full");
    let reply_url = link(&office.wait_for_email("bob", "disk full"), "/a/");
    office.run("pd priority P1 1; pd lead 1 dan; pd update 1 'we are <b>on</b> it'");
    let bridge =
        json!({"conference_url": "javascript://%0aalert(1)", "conference_number": "+1 415-555-1212,,12#"});
    office.rig.rest("PUT", "/incidents/1", Some(&json!({"incident": {"conference_bridge": bridge}})));
    let read_only_url = office.run("pd show 1 --jq .html_url");
    let mut bob = signed_in(&office, "bob");
    for url in [&office.url("/app/incidents/1"), &reply_url, read_only_url.trim()] {
        let page = bob.open(url);
        assert_in_order(
            &page,
            &["P1 #1 disk full", "Leaddan", "Bridgejavascript:", "we are <b>on</b> it", "Serviceshop"],
        );
        assert!(
            page.html.contains("href=\"tel:+14155551212,,12%23\"")
                && !page.html.contains("href=\"javascript"),
            "{url}"
        );
    }
    let read_only = bob.open(read_only_url.trim());
    let page = bob.follow(&read_only, "Open in the app");
    bob.press(&page, "Set bridge", &[("text", "ask dan")]).shows(400, &["is not a URL or a phone number"]);
    bob.press(&page, "Remove bridge", &[]).shows(200, &["#1 now has no bridge."]);
}

#[test]
fn one_tap_acknowledgment_works_only_when_signed_in_as_recipient() {
    let office = office();
    let mut bob = signed_in(&office, "bob");
    let forged = Browser { cookies: [("pd".to_owned(), "guess".to_owned())].into(), ..Browser::default() };
    let others = [forged, signed_in(&office, "dan")];
    office.trigger("shop", "disk full");
    let page = bob.open(&link(&office.wait_for_email("bob", "disk full"), "/a/"));
    for mut browser in others {
        let again = browser.press(&page, "Acknowledge", &[]);
        assert_contains_all(&again.shows(200, &["Tap again to confirm"]).html, &["<form class=\"bar\""]);
    }
    assert_eq!(status(&office, 1), "triggered");
    bob.press(&page, "Acknowledge", &[]).shows(200, &["acknowledged by you"]);
}

#[test]
fn archived_incident_accepts_notes_links_and_status_updates() {
    let office = office();
    office.trigger("shop", "disk full");
    office.run("pd subscribe 1 --user dan; pd resolve 1; pd user set bob --zone Asia/Tokyo");
    office.wait(Duration::from_hours(34));
    let mut bob = signed_in(&office, "bob");
    let url = office.url("/app/incidents/1");
    office
        .rig
        .wait_until("the incident is archived", LIMIT, || !bob.open(&url).html.contains("data-refresh"));
    let page = bob.open(&url);
    bob.press(&page, "Save note", &[("text", "logs filled it")]).shows(200, &["Note by bob: logs filled it"]);
    bob.press(&page, "Save link", &[("value", "https://wiki.example/1")]).shows(200, &["Link added to #1."]);
    bob.press(&page, "Send update", &[("text", "cause found")]).shows(200, &["Notifying dan (email"]);
    let draft = bob.follow(&page, "Postmortem draft");
    let file = bob.follow(draft.shows(200, &["logs filled it"]), "Download");
    assert!(
        file.html.starts_with("# Postmortem: disk full") && file.html.contains("Asia/Tokyo"),
        "{}",
        file.html
    );
}

#[test]
fn each_sign_in_step_has_one_primary_action() {
    let office = office();
    let mut browser = Browser::default();
    let first = browser.open(&office.url("/login"));
    let second = browser.press(&first, "Send code by email", &[("email", "bob@example.org")]);
    assert_eq!([&first, &second].map(count_primary_actions), [1, 1]);
    assert_eq!(second.html.matches("<label").count(), 1);
    second.shows(200, &["Code for bob@example.org"]);
}

#[test]
fn service_and_team_pages_show_related_configuration() {
    let office = office();
    office.run("pd service create database --policy ops; pd team create company");
    let [shop, database] = ["shop", "database"].map(|name| id(&office, "service", name));
    let [store, company] = ["store", "company"].map(|name| id(&office, "team", name));
    let dependency = json!({"dependent_service": {"id": shop, "type": "service"}, "supporting_service": {"id": database, "type": "service"}});
    let orchestration =
        json!({"sets": [{"id": "start", "rules": []}], "catch_all": {"actions": {"severity": "info"}}});
    for (method, path, body) in [
        ("POST", "/service_dependencies/associate".to_owned(), json!({"relationships": [dependency]})),
        (
            "PUT",
            format!("/event_orchestrations/services/{shop}"),
            json!({"orchestration_path": orchestration}),
        ),
        ("POST", format!("/teams/{store}/change_tags"), json!({"add": [{"type": "tag", "label": "eu"}]})),
        ("PUT", format!("/teams/{store}"), json!({"team": {"parent": {"id": company}}})),
    ] {
        office.rig.rest(method, &path, Some(&body));
    }
    let mut bob = signed_in(&office, "bob");
    bob.open(&office.url(&format!("/app/services/{shop}")))
        .shows(200, &["Depends on\ndatabase", "Orchestrationactive"]);
    bob.open(&office.url(&format!("/app/services/{database}"))).shows(200, &["Used by\nshop"]);
    bob.open(&office.url(&format!("/app/teams/{store}"))).shows(200, &["Tagseu", "Parent team\ncompany"]);
}
