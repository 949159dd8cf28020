//! The web app and the wallboard: access control, page size, and actions.

use pd_kit::office::{Office, SCREENS, assert_contains_all, office, signed_in, status};
use pd_kit::rig::browser::{Browser, Page};
use pd_kit::rig::http::{Connection, Response};

fn get(office: &Office, browser: &Browser, path: &str, headers: &str) -> Response {
    let headers = format!("cookie: pd={}\r\n{headers}", browser.cookies["pd"]);
    Connection::open(&office.rig.context().address)
        .unwrap()
        .request_with("GET", path, &headers, None)
        .unwrap()
}

#[test]
fn cross_site_requests_and_observers_cannot_change_incident() {
    let office = office();
    office.trigger("shop", "disk full");
    office.run("pd user create 'olga <olga@example.org>' --role observer");
    let mut bob = signed_in(&office, "bob");
    let mut olga = signed_in(&office, "olga");
    let page = bob.open(&office.url("/app/incidents/1"));
    let absolute = page.html.replace("action=\"", &format!("action=\"{}", office.url("")));
    let forged = Page { url: "http://127.0.0.1:1/".parse().unwrap(), html: absolute, ..page.clone() };
    bob.press(&forged, "Acknowledge", &[]).shows(403, &["did not come from this server"]);
    assert!(
        !olga.open(&office.url("/app/incidents/1")).shows(200, &["disk full"]).text().contains("Resolve")
    );
    for button in ["Acknowledge", "Yes, resolve", "1 hour"] {
        olga.press(&page, button, &[]).shows(403, &[]);
    }
    assert_eq!(status(&office, 1), "triggered");
    olga.press(&page, "Subscribe to updates", &[]).shows(200, &["Unsubscribe"]);
    let redirected = bob.press(&page, "Acknowledge", &[("back", "//other.example/")]);
    assert_eq!((redirected.url.path(), &*status(&office, 1)), ("/app/", "acknowledged"));
}

#[test]
fn unreached_incident_banner_appears_on_every_screen() {
    let office = office();
    let mut bob = signed_in(&office, "bob");
    let user = pd_kit::rig::paging::user(&office.rig, "nobody", &[]);
    let last_resort = serde_json::json!({"last_resort": {"user": {"id": user, "type": "user_reference"}}});
    office.rig.rest("PUT", "/last_resort", Some(&last_resort));
    let number = pd_kit::rig::paging::open(&office.rig, "nobody");
    let banner = format!("Nobody has been reached for incident #{number}");
    bob.open(&office.url("/app/on_call")).shows(200, &[&banner]);
    bob.open(&office.url("/app/incidents")).shows(200, &[&banner, "Unreached"]);
}

#[test]
fn each_screen_loads_in_one_round_trip_with_security_headers() {
    let office = office();
    office.run(
        "for n in $(seq 60); do pd trigger \"host $RANDOM: check $(echo $n | md5sum)\" --service shop; done",
    );
    office.rig.wait_until_idle();
    let bob = signed_in(&office, "bob");
    let script = get(&office, &bob, "/app/app.js", "accept-encoding: gzip\r\n").body.len();
    for path in SCREENS.into_iter().chain(["/app/incidents/1"]) {
        let page = get(&office, &bob, path, "accept-encoding: gzip\r\n");
        assert_eq!(
            (page.status, page.header("content-encoding"), page.header("x-frame-options")),
            (200, "gzip", "DENY"),
            "{path}"
        );
        // About 14 kB fit in TCP's initial congestion window, and so arrive in one round trip.
        assert!(page.body.len() + script < 14_000, "{path}: {} and {script} bytes", page.body.len());
        assert_contains_all(
            page.header("content-security-policy"),
            &["default-src 'none'", "frame-ancestors 'none'"],
        );
        assert!(!page.header("content-security-policy").contains("unsafe"));
    }
}

#[test]
fn live_view_is_resent_only_after_a_change() {
    let office = office();
    let bob = signed_in(&office, "bob");
    office.rig.wait_until_idle();
    let shown = format!("pd-shown: {}\r\n", get(&office, &bob, "/app/", "").header("pd-shown"));
    assert_eq!(get(&office, &bob, "/app/", &shown).status, 204);
    office.trigger("shop", "disk full");
    assert_contains_all(
        &String::from_utf8(get(&office, &bob, "/app/", &shown).body).unwrap(),
        &["disk full"],
    );
}

#[test]
fn submitting_form_twice_sends_only_one_page() {
    let office = office();
    let mut bob = signed_in(&office, "bob");
    let form = bob.open(&office.url("/app/page"));
    let dan = office.run("pd user show dan --jq .id");
    let fields = [("whom", dan.trim()), ("title", "the door is stuck"), ("details", ""), ("urgency", "high")];
    for _ in 0..2 {
        assert_eq!(bob.press(&form, "Send page", &fields).url.path(), "/app/incidents/1");
    }
    office.wait_for_email("dan", "the door is stuck");
    assert_eq!(office.run("pd list -q").lines().count(), 1);
}

#[test]
fn wallboard_link_grants_access_to_that_board_only() {
    let office = office();
    office.trigger("shop", "disk full");
    office.trigger("default", "of another team");
    let url = office.run("pd feed create --board store --jq .url");
    let secret = url.trim().rsplit('/').next().unwrap();
    let mut screen = Browser::default();
    let text = screen.open(url.trim()).shows(200, &["disk full", "bob"]).text();
    assert!(!text.contains("of another team") && !text.contains('@') && screen.cookies.is_empty(), "{text}");
    let calendar = office.run("pd feed create --user bob --jq .url");
    let (calendar_base, calendar_file) = calendar.trim().rsplit_once('/').unwrap();
    let calendar_secret = calendar_file.trim_end_matches(".ics");
    assert_eq!(screen.open(&format!("{calendar_base}/{secret}.ics")).status, 404);
    screen
        .open(&office.url(&format!("/board/{calendar_secret}")))
        .shows(404, &["This board link is no longer valid"]);
    let mut connection = Connection::open(&office.rig.context().address).unwrap();
    assert_eq!(connection.request("GET", "/incidents", secret, None).unwrap().status, 401);
    assert_eq!(connection.request("POST", &format!("/board/{secret}"), "", None).unwrap().status, 405);
    screen.cookies.insert("pd".to_owned(), secret.to_owned());
    assert_eq!(screen.open(&office.url("/app/")).url.path(), "/login");
    assert!(!office.rig.output().contains(secret));
}

#[test]
fn every_incident_button_performs_its_action() {
    let office = office();
    office.trigger("shop", "disk full");
    office.trigger("shop", "queue grows");
    let mut bob = signed_in(&office, "bob");
    let mut carol = signed_in(&office, "carol");
    let id = |name: &str| office.run(&format!("pd user show {name} --jq .id")).trim().to_owned();
    let carol_id = id("carol");
    let dan_id = id("dan");
    let url = office.url("/app/incidents/1");
    // Each step is a button, its form fields, and the text that the page shows afterward.
    type Step<'a> = (&'a str, &'a [(&'a str, &'a str)], &'a [&'a str]);
    let steps: [Step<'_>; 15] = [
        ("4 hours", &[], &["◔ Snoozed", "Snoozed #1 until "]),
        ("Unacknowledge", &[], &["● Triggered", "Unacknowledged #1. Paging bob (email bob@example.org)."]),
        ("Page level 2 now", &[], &["level 2 of 2", "Escalated #1 to level 2. Paging dan (email"]),
        ("Set low urgency", &[], &["▽ Low", "#1 now has low urgency."]),
        ("Set high urgency", &[], &["▲ High", "#1 now has high urgency."]),
        ("P2", &[], &["P2 #1", "#1 is now P2."]),
        ("Save title", &[("text", "disk of db-1")], &["#1 disk of db-1", "Renamed #1"]),
        ("Save link", &[("value", "https://wiki.example/disks"), ("text", "the runbook")], &["the runbook"]),
        ("Send update", &[("text", "we are on it")], &["we are on it"]),
        (
            "Assign",
            &[("value", &carol_id)],
            &["Assigned tocarol", "Assigned #1 to carol. Paging carol (email"],
        ),
        ("Set lead", &[("value", &dan_id)], &["Leaddan", "dan is now the lead of #1. Paging dan (email"]),
        ("Set bridge", &[("text", "meet.example/1")], &["Bridgehttps://meet.example/1"]),
        ("Send request", &[("value", &carol_id), ("text", "you know disks")], &["Help requested"]),
        ("Acknowledge", &[], &["Acknowledged by you", "Acknowledged #1."]),
        ("Not worth it", &[], &["You rated #1 as not worth a page."]),
    ];
    let mut page = bob.open(&url);
    for (button, fields, outcome) in steps {
        page = bob.press(&page, button, fields);
        page.shows(200, outcome);
    }
    let now = carol.open(&office.url("/app/"));
    carol.press(now.shows(200, &["bob requested your help: you know disks"]), "Accept", &[]);
    bob.open(&url).shows(200, &["Responderscarol"]);
    let list = bob.open(&office.url("/app/incidents"));
    bob.press(&list, "Merge into highest priority", &[("n", "2,1")]).shows(200, &["Merged", "2 alerts"]);
    assert!(!bob.open(&office.url("/app/incidents?status=resolved")).text().contains("queue grows"));
    bob.open(&office.url("/app/incidents?status=resolved&q=queue")).shows(200, &["queue grows"]);
}

#[test]
fn user_can_manage_cover_requests_time_off_and_personal_settings() {
    let office = office();
    let mut bob = signed_in(&office, "bob");
    let mut carol = signed_in(&office, "carol");
    let page = bob.open(&office.url("/app/on_call"));
    let requested = bob.press(&page, "Send request", &[]);
    requested.shows(200, &["Cover requested for 1 shift. Asking "]);
    assert!(!bob.press(&requested, "Withdraw", &[]).text().contains("Cover requests"));
    bob.press(&page, "Send request", &[("note", "dentist")]);
    let now = carol.open(&office.url("/app/"));
    carol
        .press(now.shows(200, &["Cover for bob (primary): dentist"]), "Accept", &[])
        .shows(200, &["● You are on call", "Cover request accepted. On call: carol for primary"]);
    let preview = bob.open(&office.url("/app/on_call/away?first=2099-01-01&last=2099-01-02"));
    let time_off = bob.press(&preview, "Confirm time off", &[]);
    assert!(
        !bob.press(&time_off, "Cancel", &[]).shows(200, &["Time off canceled."]).text().contains("Off: ")
    );

    let profile = bob.open(&office.url("/app/me"));
    bob.press(&profile, "Save", &[("zone", "Mars/Olympus")]).shows(400, &["Mars/Olympus", "Back to the app"]);
    bob.press(&profile, "Save", &[("zone", "Asia/Tokyo")]);
    assert_contains_all(&office.run("pd user show bob"), &["Asia/Tokyo"]);
    let method =
        profile.html.split("name=\"method\"><option value=\"").nth(1).unwrap().split('"').next().unwrap();
    bob.press(&profile, "Add rule", &[("method", method), ("urgency", "high"), ("minutes", "7")])
        .shows(200, &["Notification rule added: ▲ High urgency, after 7m, by "]);
}
