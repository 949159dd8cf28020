//! Tests that every route quickly rejects oversized requests and amplification attempts. Meanwhile, the server must
//! stay under a memory limit and keep paging.

use pd_api::table;
use pd_app::{page_table, public_table};
use pd_kit::bench::server::page_by_webhook;
use pd_kit::mocks::http::{Reply, Server};
use pd_kit::office::LIMIT;
use pd_kit::rig::Rig;
use pd_kit::rig::browser::Browser;
use pd_kit::rig::http::{Connection, Response};
use pd_wire::endpoint::Route;
use serde_json::json;

use super::memory_limits::limited_server_with;

const JSON: &str = "application/json";
const FORM: &str = "application/x-www-form-urlencoded";
/// Maximum size of an error response. The largest error page is the sign-in form, which includes its styles.
const RESPONSE_BYTES_MAX: usize = 32 << 10;

fn server() -> Rig {
    limited_server_with("[deliver.webhook]\nallow = '127.0.0.1'")
}

/// Creates a user with `role`, and returns header lines with that user's token and session cookie.
fn credentials(rig: &Rig, role: &str) -> String {
    rig.ok(&["user", "create", &format!("{role}@example.org"), "--role", role]);
    let user = format!("{role}@example.org");
    let token = rig.ok(&["key", "create", role, "--user", &user, "-q"]);
    let code = rig.ok(&["user", "login", &user, "--jq", ".code"]);
    let mut browser = Browser::default();
    let page = browser.open(&format!("{}/login", rig.url()));
    browser.press(&page, "Sign in", &[("email", &user), ("code", code.trim())]);
    format!("authorization: Bearer {}\r\ncookie: pd={}\r\n", token.trim(), browser.cookies["pd"])
}

/// Sends a request that declares a body of `length` bytes but contains only `body`.
fn send(rig: &Rig, (method, path): (&str, &str), headers: &str, length: usize, body: &str) -> Response {
    let head = format!(
        "{method} {path} HTTP/1.1\r\nhost: pd\r\nsec-fetch-site: same-origin\r\ncontent-length: {length}\r\n{headers}"
    );
    let response = Connection::open(&rig.context().address).unwrap().send(&head, body.as_bytes());
    response.unwrap_or_else(|error| panic!("{method} {path}: {error}"))
}

fn path_of(route: &Route) -> String {
    let parts = route.path.split('/').map(|part| if part.starts_with('{') { "1" } else { part });
    parts.collect::<Vec<_>>().join("/")
}

/// Returns bodies that fit within `bytes`, but would produce a large response if the server echoed or expanded
/// them.
fn amplifying_bodies(bytes: usize) -> [(&'static str, String); 3] {
    let quotes = "\"".repeat(bytes / 8);
    let numbers = "1,".repeat(bytes / 8);
    [
        (JSON, json!(quotes).to_string()),
        (JSON, "[".repeat(bytes)),
        (
            FORM,
            format!(
                "act=rename&n={numbers}1&text={quotes}&email={quotes}&next={quotes}&code={quotes}&address={quotes}"
            ),
        ),
    ]
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "only Linux enforces ulimit -v")]
fn every_route_limits_request_size_and_error_response_size() {
    let rig = server();
    let pager = Server::start();
    page_by_webhook(&rig, &pager.url());
    let callers = [String::new(), credentials(&rig, "observer"), credentials(&rig, "admin")];
    let routes = [table(), page_table(), public_table()].concat();
    for (index, route) in routes.iter().enumerate() {
        if index == routes.len() / 2 {
            assert_eq!(rig.trigger("during the walk").status, 202);
        }
        let path = path_of(route);
        let limit = route.body_limit.bytes();
        let target = (route.method, path.as_str());
        for caller in &callers {
            // The body is never sent, so any response shows that the server did not wait for it.
            let response = send(&rig, target, &format!("{caller}expect: 100-continue\r\n"), limit + 1, "");
            let redirects_to_sign_in = caller.is_empty() && response.header("location").starts_with("/login");
            assert!(
                matches!(response.status, 401 | 403 | 413) || redirects_to_sign_in,
                "{target:?}: {response}"
            );
            if route.method == "GET" {
                continue;
            }
            for (content_type, body) in amplifying_bodies(limit.min(256 << 10)) {
                let response = send(
                    &rig,
                    target,
                    &format!("{caller}content-type: {content_type}\r\n"),
                    body.len(),
                    &body,
                );
                let bytes = response.body.len();
                // Some routes do not need a body, so they ignore it and succeed.
                let is_bounded =
                    response.status < 400 || (response.status < 500 && bytes <= RESPONSE_BYTES_MAX);
                assert!(
                    is_bounded,
                    "{target:?}: the response should be bounded in size, got status {} with {bytes} bytes",
                    response.status
                );
            }
        }
    }
    pager.wait_for(1, LIMIT);
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "only Linux enforces ulimit -v")]
fn bulk_rename_with_huge_title_is_rejected() {
    let rig = server();
    let form = |count| format!("act=rename&n={}1&text={}", "1,".repeat(count), "x".repeat(900_000));
    for (role, count, status) in [("observer", 20_000, 403), ("admin", 20_000, 413), ("user", 200, 413)] {
        let headers = format!("{}content-type: {FORM}\r\n", credentials(&rig, role));
        let body = form(count);
        assert_eq!(
            send(&rig, ("POST", "/app/incidents"), &headers, body.len(), &body).status,
            status,
            "{role}"
        );
    }
}

#[test]
fn oversized_addresses_and_secrets_are_rejected() {
    let rig = Rig::start();
    let user = rig.ok(&["user", "show", "me", "--jq", ".id"]);
    let long = format!("https://example.org/{}", "a".repeat(30_000));
    for (channel, address, secret) in
        [("web_push", &*long, ""), ("webhook", &*long, ""), ("webhook", "https://example.org/", &*long)]
    {
        let method =
            json!({"type": format!("{channel}_contact_method"), "address": address, "secret": secret});
        let body = json!({"contact_method": method}).to_string();
        let response = rig
            .request("POST", &format!("/users/{}/contact_methods", user.trim()), Some(body.as_bytes()))
            .unwrap();
        let error = response.to_string();
        assert!(
            response.status == 400
                && (error.contains("the limit is 4096 bytes") || error.contains("too long")),
            "{error:.500}"
        );
    }
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "only Linux enforces ulimit -v")]
fn calendar_with_many_short_lines_uses_bounded_memory() {
    let rig = server();
    let provider = Server::start();
    let file =
        format!("BEGIN:VCALENDAR\nBEGIN:VEVENT\n{}END:VEVENT\nEND:VCALENDAR", "A:\n".repeat(1_000_000));
    provider.reply_with(Reply::Text(file.leak()));
    let import = format!("pd calendar import {} --name leave --user me --timeout 2m", provider.url());
    let output = rig.shell(&format!("for _ in 1 2 3 4; do {import} & done; wait"));
    let errors = String::from_utf8_lossy(&output.stderr);
    assert_eq!(errors.matches("has more than 20000 lines").count(), 4, "{errors}");
}
