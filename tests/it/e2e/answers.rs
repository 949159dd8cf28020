//! From a mail to its answer: the link, what scanners do with it, and the buttons of its page.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::time::Duration;

use pd_kit::rig::Rig;

use super::fixture::{ContactMethod, Fixture, SOON};

/// Requests a page like a browser. Returns the status, and the response with its head.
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

/// The path of the first link in a mail that begins so.
fn link(rig: &Rig, email: &str, start: &str) -> String {
    let (_, rest) = email.split_once(&format!("{}{start}", rig.url())).unwrap();
    format!("{start}{}", rest.split_whitespace().next().unwrap())
}

/// The first incident's status, and whether another level will be paged.
fn escalation_state(rig: &Rig) -> (String, bool) {
    let incident = rig.list("/incidents", "incidents").remove(0);
    let pending = incident["pending_actions"].as_array().unwrap().iter().any(|it| it["type"] == "escalate");
    (incident["status"].as_str().unwrap().to_owned(), pending)
}

#[test]
fn a_mail_is_answered_by_a_person_and_not_by_a_scanner() {
    let mut world = Fixture::prepare("");
    world.rig.set_env("PD_LOG", "trace");
    world.rig.up();
    let ann = world.create_user("ann-smith", &[ContactMethod::Email(0)]);
    let bob = world.create_user("bob", &[ContactMethod::Email(0)]);
    world.set_levels(&[(&ann, 60.0), (&bob, 60.0)]);
    world.trigger("db1");

    let email = world.email.wait_for(1, SOON)[0].text();
    let path = link(&world.rig, &email, "/a/");
    let token = path["/a/".len()..].to_owned();
    let rig = &world.rig;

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
    // Some press buttons; but not those of the next page.
    let (status, page) = browse(rig, "POST", &path, "", "choice=acknowledge");
    assert!(status == 200 && page.contains("Tap again to confirm"), "{page}");
    assert_eq!(escalation_state(rig), ("triggered".to_owned(), true));

    let (status, response) = browse(rig, "POST", &path, "", "choice=acknowledge&sure=yes");
    assert_eq!(status, 303, "{response}");
    assert!(response.contains(&format!("location: {token}\r\n")), "{response}");
    assert_eq!(escalation_state(rig), ("acknowledged".to_owned(), false));
    let (_, page) = browse(rig, "GET", &path, "", "");
    assert!(page.contains("acknowledged by you at "), "{page}");
    world.wait_for_log("1", &["Acknowledged by ann-smith", "ann-smith replied by email"]);
    assert_eq!(world.email_recipients(), ["ann-smith@example.com"]);

    // The browser is known now, and a second time is no error.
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
fn links_from_before_a_restore_do_not_reach_the_incident_that_has_their_number_now() {
    let mut world = Fixture::prepare("");
    world.rig.ignore_topology();
    world.rig.up();
    world.rig.keep_address();
    let ann = world.create_user("ann-smith", &[ContactMethod::Email(0)]);
    world.set_levels(&[(&ann, 60.0)]);
    let [data, copy] = [world.rig.data(), &world.rig.home().join("copy")].map(|it| it.display().to_string());
    world.rig.ok(&["backup", "--data", &data, &copy]);
    // The second restore begins an epoch with the same number as the first.
    let mut earlier: Vec<String> = Vec::new();
    let mut lost_ids: Vec<String> = Vec::new();
    for round in 0..3 {
        if round > 0 {
            world.rig.term();
            world.rig.ok(&["restore", "--replace", "--data", &data, &copy]);
            world.rig.up();
        }
        world.trigger(&format!("db{round}"));
        let email = world.email.wait_for(round + 1, SOON)[round].text();
        let (rig, links) = (&world.rig, ["/a/", "/i/1?"].map(|start| link(&world.rig, &email, start)));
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
        // Links have the time to the second, and those after a restore the next one.
        std::thread::sleep(Duration::from_secs(2));
    }
}
