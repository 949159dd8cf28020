//! Tests the reply link in email notifications: how it is protected from link scanners, and the buttons on the page
//! that it opens.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::time::Duration;

use pd_kit::rig::Rig;

use crate::support::fixture::{ContactMethod, Fixture, SOON};

/// Requests a page as a browser would. Returns the status and the raw response, including headers.
fn browse(rig: &Rig, method: &str, path: &str, headers: &str, form: &str) -> (u16, String) {
    let mut stream = TcpStream::connect(&rig.context().address).unwrap();
    stream.set_read_timeout(Some(SOON)).unwrap();
    let length = form.len();
    let request = format!(
        "{method} {path} HTTP/1.1\r\nhost: pd\r\nconnection: close\r\n{headers}content-length: {length}\r\n\
         content-type: application/x-www-form-urlencoded\r\norigin: null\r\n\r\n{form}"
    );
    stream.write_all(request.as_bytes()).unwrap();
    let mut response = Vec::new();
    stream.read_to_end(&mut response).unwrap();
    let response = String::from_utf8(response).unwrap();
    (response.split(' ').nth(1).unwrap().parse().unwrap(), response)
}

/// Finds the first link in an email whose path starts with `prefix`, and returns that path.
fn link(rig: &Rig, email: &str, prefix: &str) -> String {
    let (_, rest) = email.split_once(&format!("{}{prefix}", rig.url())).unwrap();
    format!("{prefix}{}", rest.split_whitespace().next().unwrap())
}

/// Returns the first incident's status, and whether an escalation is pending.
fn escalation_state(rig: &Rig) -> (String, bool) {
    let incident = rig.list("/incidents", "incidents").remove(0);
    let pending =
        incident["pending_actions"].as_array().unwrap().iter().any(|action| action["type"] == "escalate");
    (incident["status"].as_str().unwrap().to_owned(), pending)
}

#[test]
fn email_link_can_be_used_by_person_but_not_by_link_scanner() {
    let mut fixture = Fixture::prepare("");
    fixture.rig.set_env("PD_LOG", "trace");
    fixture.rig.up();
    let ann = fixture.create_user("ann-smith", &[ContactMethod::Email(0)]);
    let bob = fixture.create_user("bob", &[ContactMethod::Email(0)]);
    fixture.set_levels(&[(&ann, 60.0), (&bob, 60.0)]);
    fixture.trigger("db1");

    let email = fixture.email.wait_for(1, SOON)[0].text();
    let path = link(&fixture.rig, &email, "/a/");
    let token = path["/a/".len()..].to_owned();
    let rig = &fixture.rig;

    let damaged =
        format!("/a/{}", token.replacen(&token[3..4], if &token[3..4] == "b" { "c" } else { "b" }, 1));
    for (method, path, headers, expected) in [
        ("HEAD", path.as_str(), "", 200),
        ("GET", &path, "user-agent: Mozilla/5.0 (Windows NT 10.0; Win64; x64) Chrome/146\r\n", 200),
        ("GET", &path, "sec-purpose: prefetch;prerender\r\n", 200),
        ("GET", &format!("{path}?utm_source=mail"), "", 200),
        ("GET", &damaged, "", 403),
        ("OPTIONS", &path, "", 405),
    ] {
        let (status, response) = browse(rig, method, path, headers, "");
        assert_eq!(status, expected, "{method} {path}: {response}");
    }
    // Some link scanners press buttons, but they do not go on to press the button on the confirmation page.
    let (status, page) = browse(rig, "POST", &path, "", "choice=acknowledge");
    assert!(status == 200 && page.contains("Tap again to confirm"), "{page}");
    assert_eq!(escalation_state(rig), ("triggered".to_owned(), true));

    let (status, response) = browse(rig, "POST", &path, "", "choice=acknowledge&sure=yes");
    assert_eq!(status, 303, "{response}");
    assert!(response.contains(&format!("location: {token}\r\n")), "{response}");
    assert_eq!(escalation_state(rig), ("acknowledged".to_owned(), false));
    let (_, page) = browse(rig, "GET", &path, "", "");
    assert!(page.contains("acknowledged by you at "), "{page}");
    fixture.wait_for_log("1", &["Acknowledged by ann-smith", "ann-smith replied by email"]);
    assert_eq!(fixture.email_recipients(), ["ann-smith@example.com"]);

    // The cookie identifies the browser, so no confirmation is needed. Repeating an action is not an error.
    let cookie = response.lines().find_map(|line| line.strip_prefix("set-cookie: ")).unwrap();
    let cookie = format!("cookie: a=b; {}\r\n", cookie.split(';').next().unwrap());
    assert_eq!(browse(rig, "POST", &path, &cookie, "choice=acknowledge").0, 303);
    assert_eq!(browse(rig, "POST", &path, &cookie, "choice=resolve").0, 303);
    let (_, page) = browse(rig, "GET", &path, "", "");
    assert!(page.contains("resolved by you at "), "{page}");

    let log = rig.output();
    assert_eq!(log.lines().find(|line| line.contains(&token)), None, "the link is in the log");
}

#[test]
fn link_issued_before_restore_cannot_open_new_incident_with_same_number() {
    let mut fixture = Fixture::prepare("");
    fixture.rig.ignore_topology();
    fixture.rig.up();
    fixture.rig.keep_address();
    let ann = fixture.create_user("ann-smith", &[ContactMethod::Email(0)]);
    fixture.set_levels(&[(&ann, 60.0)]);
    let [data, copy] =
        [fixture.rig.data(), &fixture.rig.home().join("copy")].map(|path| path.display().to_string());
    fixture.rig.ok(&["backup", "--data", &data, &copy]);
    // Restore twice, because the backup knows nothing about its first restore.
    let mut earlier: Vec<String> = Vec::new();
    let mut lost_ids: Vec<String> = Vec::new();
    for round in 0..3 {
        if round > 0 {
            fixture.rig.term();
            fixture.rig.ok(&["restore", "--replace", "--data", &data, &copy]);
            fixture.rig.up();
        }
        fixture.trigger(&format!("db{round}"));
        let email = fixture.email.wait_for(round + 1, SOON)[round].text();
        let rig = &fixture.rig;
        let links = ["/a/", "/i/1?"].map(|start| link(&fixture.rig, &email, start));
        for path in &earlier {
            let method = if path.starts_with("/a/") { "POST" } else { "GET" };
            let (status, page) = browse(rig, method, path, "", "choice=acknowledge&sure=yes");
            assert!(status == 410 && !page.contains("disk of"), "{round} {path}: {page}");
        }
        assert_eq!(escalation_state(rig).0, "triggered");
        for path in &links {
            assert_eq!(browse(rig, "GET", path, "", "").0, 200, "{round} {path}");
        }
        earlier.extend(links);
        for id in &lost_ids {
            assert_eq!(rig.get(&format!("/incidents/{id}")).status, 404, "{round} {id}");
        }
        let id = rig.rest("GET", "/incidents/1", None)["incident"]["id"].as_str().unwrap().to_owned();
        assert_eq!(rig.rest("GET", &format!("/incidents/{id}"), None)["incident"]["incident_number"], 1);
        lost_ids.push(id);
        // Wait before the next restore so that this round's links are dated before it. Link timestamps have
        // one-second resolution, and links issued after a restore are dated one second later.
        std::thread::sleep(Duration::from_secs(2));
    }
}
