//! Follows every link and presses every button in the app, to check that user text never becomes markup.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use pd_kit::office::{Office, office_at, signed_in};
use pd_kit::rig::browser::{Browser, Page, Submission};
use pd_kit::rig::http::Connection;
use pd_wire::endpoint::Route;
use serde_json::json;
use url::Url;

/// Ends an attribute, and then adds an element.
const HOSTILE: &str = "\"><img src=x>";

/// A redirect, and the routes that need a verification code, SSO or a waiting CLI.
const UNREACHED: &[&str] =
    &["GET /app", "POST /app/me/code", "POST /app/me/unlink", "GET /login/terminal", "POST /login/terminal"];

static ROUTES: LazyLock<Vec<Route>> = LazyLock::new(pd_app::page_table);

fn hostile_office() -> Office {
    let office = office_at(Some("2041-01-08T12:00:00Z"));
    let name = HOSTILE;
    let user = |email: &str, role: &str| json!({"email": email, "name": name, "role": role, "job_title": name, "description": name});
    office.rig.apply(&json!({
        "users": [user("amy@example.org", "admin"), user("ben@example.org", "user")],
        "teams": [{"name": name, "description": name, "members": [{"user": "amy@example.org"}, {"user": "ben@example.org"}]}],
        "team_channels": [{"name": name, "type": "email", "address": "room@example.org"}],
        "schedules": [{"name": name, "description": name, "time_zone": "UTC", "teams": [name], "layers": [
            {"name": name, "users": ["amy@example.org", "ben@example.org"], "turn": "1d", "rotation_start": "2041-01-08T00:00"},
        ]}],
        "escalation_policies": [{"name": name, "description": name, "teams": [name], "levels": [{"delay": "10m", "targets": [{"schedule": name}]}]}],
        "services": [{
            "name": name, "description": name, "escalation_policy": name, "integrations": [{"name": name}],
            "event_rules": [{"name": name, "when": format!("summary != '{name}'"), "priority": "P3"}],
        }],
        "heartbeats": [{"name": name, "service": name, "period": "1d"}],
        "maintenance_windows": [{"description": name, "services": [name], "start": "2041-02-01T00:00:00Z", "end": "2041-02-02T00:00:00Z"}],
    }));
    office.trigger(&format!("'{name}'"), name);
    office.run("pd resolve 1");
    office.trigger(&format!("'{name}'"), &format!("again {name}"));
    office.run(&format!("pd override create '{name}' --user ben@example.org --for 1h"));
    office.run("pd export | pd apply -f -");
    office
}

/// Returns the route of the app that serves this request, as its method and path.
fn route(method: &str, url: &Url) -> Option<String> {
    let segments = Vec::from_iter(url.path().split('/'));
    let matches = |pattern: &str| {
        pattern.split('/').count() == segments.len()
            && pattern
                .split('/')
                .zip(&segments)
                .all(|(expected, segment)| expected.starts_with('{') || expected == *segment)
    };
    let routes = ROUTES.iter().filter(|route| route.method == method && matches(route.path));
    let route = routes.min_by_key(|route| route.path.matches('{').count())?;
    Some(format!("{method} {}", route.path))
}

/// Describes the kind of screen that a URL shows, so that similar ones are visited only once.
fn screen(url: &Url) -> String {
    let is_id = |segment: &&str| segment.starts_with('P');
    let path = url.path().split('/').filter(|segment| !is_id(segment));
    let selects_view = |name: &str| ["of", "view", "status"].contains(&name);
    let query = url.query_pairs().filter(|(name, _)| name != "done" && name != "team" && name != "period");
    let query = query.map(|(name, value)| if selects_view(&name) && !is_id(&&*value) { value } else { name });
    format!("{:?} {} {:?}", Vec::from_iter(path), url.path().matches('/').count(), BTreeSet::from_iter(query))
}

/// Orders submissions so that what they destroy is no longer needed.
fn destructiveness(submission: &Submission) -> usize {
    const LAST: [&str; 4] = ["/app/team", "/app/unmanage/", "/app/delete/", "/app/me/remove/"];
    LAST.iter()
        .position(|path| submission.target.path().starts_with(path))
        .map_or(usize::from(submission.is_post), |rank| rank + 2)
}

#[derive(Default)]
struct Crawl {
    seen: BTreeSet<String>,
    routes: BTreeSet<String>,
    links: Vec<Url>,
    submissions: Vec<Submission>,
}

impl Crawl {
    fn run(&mut self, browser: &mut Browser) {
        loop {
            if let Some(link) = self.links.pop() {
                self.check(browser.open(link.as_str()));
                continue;
            }
            self.submissions.sort_by_key(destructiveness);
            if self.submissions.is_empty() {
                return;
            }
            let submission = self.submissions.remove(0);
            self.routes.extend(route(if submission.is_post { "POST" } else { "GET" }, &submission.target));
            self.check(browser.submit(submission));
        }
    }

    /// Checks a page, and queues its links and buttons.
    fn check(&mut self, page: Page) {
        assert!(page.status < 500, "{} {}: {}", page.status, page.url, page.text());
        self.routes.extend(route("GET", &page.url).filter(|_| page.status == 200));
        let is_download = !page.html.starts_with("<!doctype");
        if is_download {
            return;
        }
        assert!(!page.html.contains("<img"), "{}: {}", page.url, page.html);
        for link in page.links() {
            if link.origin() == page.url.origin()
                && route("GET", &link).is_some()
                && self.seen.insert(screen(&link))
            {
                self.links.push(link);
            }
        }
        for submission in page.submissions() {
            self.queue(submission);
        }
    }

    /// Queues a form twice: with hostile text in every field that takes any text, and in every empty field.
    fn queue(&mut self, submission: Submission) {
        let action = submission
            .fields
            .get("act")
            .or(submission.button.as_ref().map(|(name, value)| if name == "op" { value } else { name }));
        let action = action.and_then(|action| action.split(':').next());
        let key = format!("{} {} {action:?}", submission.is_post, screen(&submission.target));
        if !submission.target.path().starts_with("/app/") || !self.seen.insert(key) {
            return;
        }
        let mut plausible = submission.clone();
        for (name, value) in plausible.fields.iter_mut().filter(|(_, value)| value.is_empty()) {
            match name.as_str() {
                "user" => *value = "carol".to_owned(),
                "name" | "description" | "text" | "note" | "message" | "label" | "q" => {
                    *value = format!("new {HOSTILE}")
                }
                _ => {}
            }
        }
        let mut invalid = submission;
        for (name, value) in &mut invalid.fields {
            if value.is_empty() || invalid.free_text.contains(name) {
                *value = format!("typed {HOSTILE}");
            }
        }
        self.submissions.extend([plausible, invalid]);
    }
}

/// Uploads a spreadsheet, and returns the page that reviews or rejects it.
fn upload(office: &Office, browser: &Browser, path: &str, content: &str) -> Page {
    let body = format!(
        "--edge\r\ncontent-disposition: form-data; name=\"file\"; filename=\"<img src=x>.csv\"\r\n\r\n{content}\r\n--edge--\r\n"
    );
    let head = format!(
        "POST {path} HTTP/1.1\r\nhost: pd\r\ncookie: pd={}\r\nsec-fetch-site: same-origin\r\n\
         content-type: multipart/form-data; boundary=edge\r\ncontent-length: {}\r\n",
        browser.cookies["pd"],
        body.len()
    );
    let response =
        Connection::open(&office.rig.context().address).unwrap().send(&head, body.as_bytes()).unwrap();
    Page {
        url: office.url(path).parse().unwrap(),
        status: response.status,
        html: String::from_utf8(response.body).unwrap(),
    }
}

#[test]
fn user_text_stays_text_on_every_route() {
    let office = hostile_office();
    let browser = &mut signed_in(&office, "amy@example.org");
    let mut crawl = Crawl::default();
    let cell = format!("\"{}\"", HOSTILE.replace('"', "\"\""));
    for (path, content) in [
        ("/app/import/people", format!("Email,Name,Team\nnew@example.org,{cell},{cell}")),
        ("/app/import/people", format!("Email,Name\n{cell},{cell}")),
        (
            "/app/import/rota",
            format!("Start,End,Person,Schedule\n2041-01-20 09:00,2041-01-24 09:00,amy@example.org,{cell}"),
        ),
        ("/app/import/rota", format!("Start,End,Person,Schedule\n{cell},{cell},{cell},{cell}")),
    ] {
        let page = upload(&office, browser, path, &content);
        assert!(page.text().contains(HOSTILE), "{}", page.text());
        crawl.check(page);
    }
    // The crawl visits one page of each kind, so start with the two that have the most buttons.
    let schedule = office.run(&format!("pd schedule show '{HOSTILE}' --jq .id"));
    let colleague = office.run("pd user show ben@example.org --jq .id");
    for path in [format!("/app/on_call/shift?schedule={schedule}"), format!("/app/users/{colleague}")] {
        crawl.check(browser.open(&office.url(path.trim())));
    }
    crawl.run(browser);

    let all = ROUTES.iter().map(|route| format!("{} {}", route.method, route.path));
    assert_eq!(Vec::from_iter(all.filter(|route| !crawl.routes.contains(route))), UNREACHED);
}
