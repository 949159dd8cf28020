//! Checks that every `html_url` opens in a browser for as long as the object that it links to exists.

use std::collections::BTreeMap;
use std::time::Duration;

use pd_kit::office::{LIMIT, Office, office, signed_in};
use pd_kit::rig::browser::Browser;
use pd_kit::rig::http::Connection;
use serde_json::{Value, json};

const ACCEPT_HTML: &str = "accept: text/html,*/*;q=0.8\r\n";

/// Returns a browser that is signed in as `name`, or an anonymous one if `name` is `None`.
fn browser(office: &Office, name: Option<&str>) -> Browser {
    let mut browser = name.map(|name| signed_in(office, name)).unwrap_or_default();
    browser.headers = ACCEPT_HTML.to_owned();
    browser
}

/// Adds every `html_url` in `json` to `found`, along with the object that contains it.
fn collect(json: &Value, found: &mut BTreeMap<String, Value>) {
    if let Some(url) = json["html_url"].as_str() {
        found.insert(url.to_owned(), json.clone());
    }
    let fields = json.as_object().into_iter().flat_map(|object| object.values());
    for child in fields.chain(json.as_array().into_iter().flatten()) {
        collect(child, found);
    }
}

/// Collects the `html_url`s from every GET endpoint that needs no ID, and from the endpoints for incident 1.
fn html_urls(office: &Office) -> BTreeMap<String, Value> {
    let mut found = BTreeMap::new();
    for route in pd_api::table().iter().filter(|route| route.method == "GET" && route.path != "/stream") {
        let path = route.path.replace("/incidents/{id}", "/incidents/1");
        if !path.contains('{') {
            collect(&serde_json::from_slice(&office.rig.get(&path).body).unwrap_or_default(), &mut found);
        }
    }
    found
}

#[test]
fn every_html_url_opens_for_signed_in_user() {
    let office = office();
    office.trigger("shop", "disk full");
    let shop = json!({"id": office.run("pd service show shop --jq .id").trim()});
    let window = json!({"description": "upgrade", "services": [shop], "start_time": "2090-01-01T00:00:00Z", "end_time": "2090-01-02T00:00:00Z"});
    office.rig.rest("POST", "/maintenance_windows", Some(&json!({"maintenance_window": window})));
    office.run("pd heartbeat create backup --service shop --period 7d; pd feed create --user bob; pd ack 1");
    let urls = html_urls(&office);
    for part in [
        "/i/1?",
        "/services/",
        "/integrations/",
        "/escalation_policies/",
        "/schedules/",
        "/teams/",
        "/users/",
        "/maintenance_windows/",
        "/heartbeats/",
    ] {
        assert!(
            urls.keys().any(|url| url.contains(part)),
            "expected a URL containing {part} in {:?}",
            urls.keys()
        );
    }
    let signed_link = urls.keys().find(|url| url.contains("/i/1?")).unwrap();

    let mut stranger = browser(&office, None);
    stranger.open(signed_link).shows(200, &["disk full"]);
    office.run("pd resolve 1");
    office.wait(Duration::from_hours(25));
    office
        .rig
        .wait_until("the incident is archived", LIMIT, || stranger.open(signed_link).url.path() == "/login");

    let mut bob = browser(&office, Some("bob"));
    for (url, object) in &urls {
        stranger.open(url).shows(200, &["Get a code"]);
        let page = bob.open(url);
        assert!(
            page.url.path().starts_with("/app/"),
            "{url} should stay under /app/, but led to {}",
            page.url
        );
        let has_own_page = page.url.path().ends_with(object["id"].as_str().unwrap());
        let name = object["summary"].as_str().filter(|_| has_own_page).unwrap_or_default();
        page.shows(200, &[if url == signed_link { "disk full" } else { name }]);
    }
    bob.open(&office.url("/incidents/1")).shows(200, &["disk full"]);
}

#[test]
fn sign_in_redirect_applies_only_to_browsers() {
    let office = office();
    let url = office.run("pd service show shop --jq .html_url");
    let mut bob = browser(&office, None);
    let sign_in = bob.open(url.trim());
    let code = office.run("pd user login bob --jq .code");
    let fields = [("email", "bob@example.org"), ("code", code.trim())];
    bob.press(&sign_in, "Sign in", &fields).shows(200, &["shop", "On call now", "bob level 1"]);

    let path = url.trim().strip_prefix(&office.url("")).unwrap();
    for headers in ["accept: */*\r\n".to_owned(), format!("{ACCEPT_HTML}authorization: Bearer wrong\r\n")] {
        let mut connection = Connection::open(&office.rig.context().address).unwrap();
        assert_eq!(connection.request_with("GET", path, &headers, None).unwrap().status, 401, "{headers}");
    }
}

#[test]
fn user_profile_escapes_html_and_hides_contact_methods_from_others() {
    let office = office();
    let dan = format!("/users/{}", office.run("pd user show dan --jq .id").trim());
    office.rig.rest("PUT", &dan, Some(&json!({"user": {"job_title": "<b>boss</b>"}})));
    let method =
        json!({"contact_method": {"type": "email_contact_method", "address": "private@home.example"}});
    office.rig.rest("POST", &format!("{dan}/contact_methods"), Some(&method));
    let page = browser(&office, Some("bob")).open(&office.url(&dan));
    assert!(!page.shows(200, &["<b>boss</b>", "dan@example.org"]).html.contains("private@"));
    browser(&office, Some("dan")).open(&office.url(&dan)).shows(200, &["private@home.example"]);
}

#[test]
fn incident_page_shows_times_in_viewer_time_zone() {
    let office = office();
    office.trigger("shop", "disk full");
    office.run("pd user set bob --zone Asia/Tokyo");
    office.rig.rest("POST", "/incidents/1/snooze", Some(&json!({"duration": 3600})));
    let text = browser(&office, Some("bob"))
        .open(&office.url("/app/incidents/1"))
        .shows(200, &["Snoozed by"])
        .text();
    assert!(!regex::Regex::new(r"\d:\d\dZ").unwrap().is_match(&text), "{text}");
}
