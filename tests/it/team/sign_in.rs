//! Signing in by codes and invitations, sessions, and `pd login`.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use pd_kit::office::signed_in;
use pd_kit::rig::browser::{Browser, Page};
use pd_kit::rig::http::Connection;
use pd_kit::rig::screen::Screen;

use super::{LIMIT, Office, assert_contains_all, link};

fn office(config: &str) -> Office {
    let office = Office::open(config);
    office.run("pd user create 'Bob <bob@example.org>'");
    office
}

/// Asks for a code by mail; returns the page that takes it, the code, and its link.
pub(super) fn ask_for_code(office: &Office, browser: &mut Browser, name: &str) -> (Page, String, String) {
    let page = browser.open(&office.url("/login"));
    let page = browser.press(&page, "Send code by email", &[("email", &format!("{name}@example.org"))]);
    let email = office.wait_for_email(name, "Sign in to pd with");
    (page, email.lines().next().unwrap().rsplit(' ').next().unwrap().to_owned(), link(&email, "/login/link/"))
}

#[test]
fn a_code_works_once_within_ten_minutes_and_for_its_user_only() {
    let (office, mut browser) = (office(""), Browser::default());
    let (page, code, url) = ask_for_code(&office, &mut browser, "bob");
    browser
        .press(&page, "Sign in", &[("code", &code), ("email", "ann@localhost")])
        .shows(403, &["the code is incorrect"]);
    let typed = [("code", &*code.to_lowercase()), ("email", " Bob@Example.org")];
    browser.press(&page, "Sign in", &typed).shows(200, &["Nothing needs you"]);
    let mut other = Browser::default();
    other.press(&page, "Sign in", &typed).shows(403, &["the code is incorrect, expired, or already used"]);
    other.open(&url).shows(403, &["it was already used on"]);
    let (page, code, url) = ask_for_code(&office, &mut other, "bob");
    office.wait(Duration::from_mins(10));
    other.press(&page, "Sign in", &[("code", &code)]).shows(403, &[]);
    other.open(&url).shows(403, &["it has expired"]);
    assert!(other.cookies.is_empty());
    assert_contains_all(&office.rig.output(), &["sign-in denied"]);
    assert!(!office.rig.output().contains(url.rsplit('/').next().unwrap()));
}

#[test]
fn no_answer_tells_whether_a_user_exists() {
    let (office, mut browser) = (office(""), Browser::default());
    let [known, unknown] = ["bob@example.org", "eve@example.org"].map(|email| {
        let page = browser.open(&office.url("/login"));
        let asked = browser.press(&page, "Send code by email", &[("email", email)]);
        let tried = browser.press(&asked, "Sign in", &[("code", "0000-0000")]);
        [asked, tried].map(|page| (page.status, page.html.replace(email, "")))
    });
    assert_eq!(known, unknown);
}

#[test]
fn guessing_ends_a_code_is_told_and_limited_but_locks_nobody_out() {
    let (office, mut guesser) = (office(""), Browser::default());
    let (page, code, url) = ask_for_code(&office, &mut guesser, "bob");
    for _ in 0..5 {
        guesser.press(&page, "Sign in", &[("code", "0000-0000")]).shows(403, &[]);
    }
    office.wait_for_email("bob", "Someone tried to sign in to pd as you with incorrect codes");
    guesser.press(&page, "Sign in", &[("code", &code)]).shows(403, &[]);
    let is_limited = |_| guesser.press(&page, "Sign in", &[("code", "0000-0000")]).status == 429;
    assert!((0..45).any(is_limited));
    // From the same address.
    let mut bob = Browser::default();
    let page = bob.open(&url);
    bob.press(&page, "Sign in", &[]).shows(200, &["Page someone"]);
}

#[test]
fn guessing_from_many_addresses_stores_next_to_nothing_and_pages_go_on() {
    let office = office("trusted_proxies = ['127.0.0.1']");
    office.run("pd policy create ops bob; pd service create shop --policy ops");
    let page = ask_for_code(&office, &mut Browser::default(), "bob").0;
    let entries = || office.rig.get("/status").json()["status"]["stages"][0]["position"].as_u64().unwrap();
    let (before, guesses, has_ended) = (entries(), AtomicUsize::new(0), AtomicBool::new(false));
    std::thread::scope(|scope| {
        for _ in 0..8 {
            scope.spawn(|| {
                while !has_ended.load(Ordering::Relaxed) {
                    let [.., b, c, d] = guesses.fetch_add(1, Ordering::Relaxed).to_be_bytes();
                    let headers = format!("x-forwarded-for: 10.{b}.{c}.{d}\r\n");
                    let mut guesser = Browser { headers, ..Browser::default() };
                    let asked = guesser.press(&page, "Send code by email", &[]);
                    assert_ne!(guesser.press(&asked, "Sign in", &[("code", "0000-0000")]).status, 200);
                }
            });
        }
        let is_under_way = pd_kit::rig::poll(LIMIT, || guesses.load(Ordering::Relaxed) > 1_000);
        let is_paged = office.rig.shell("pd trigger 'disk full' --service shop").status.success()
            && pd_kit::rig::poll(LIMIT, || {
                office.relay.emails().iter().any(|it| it.subject().contains("disk full"))
            });
        let is_acknowledged = office.rig.shell("pd ack 1").status.success();
        has_ended.store(true, Ordering::Relaxed);
        assert!(is_under_way && is_paged && is_acknowledged);
    });
    office.wait_for_email("bob", "disk full");
    let after = entries();
    assert!(after - before < 60, "{before} to {after} entries");
    // One more code, and one warning.
    assert_eq!(office.unread_subjects().len(), 2, "{:#?}", office.unread_subjects());
}

#[test]
fn an_invitation_works_once_within_a_week_and_opening_it_does_nothing() {
    let (office, mut browser) = (office(""), Browser::default());
    let invite = || office.run("pd user invite bob --print --jq .url").trim().to_owned();
    let (replaced, old) = (invite(), invite());
    browser.open(&replaced).shows(403, &["was replaced by a newer one"]);
    browser.open(&format!("{}aaaa", &old[..old.len() - 8])).shows(403, &["the token is malformed"]);
    office.wait(Duration::from_hours(7 * 24));
    browser.open(&old).shows(403, &["it has expired"]);
    let url = invite();
    Browser::default().open(&url).shows(200, &["as Bob"]);
    let page = browser.open(&url);
    browser.press(&page, "Sign in", &[]).shows(200, &["add a contact method"]);
    Browser::default().press(&page, "Sign in", &[]).shows(403, &["it was already used on"]);
}

#[test]
fn sessions_are_listed_and_end_by_a_command_with_their_user_or_unused() {
    let mut office = office("");
    let home = office.url("/app/me");
    let is_in = |browser: &Browser| browser.clone().open(&home).text().contains("Contact methods");
    let mut first = signed_in(&office, "bob");
    let (second, third) = (signed_in(&office, "bob"), signed_in(&office, "bob"));
    let own = first.open(&office.url("/app/me"));
    first.press(&own, "Yes, revoke", &[]).shows(200, &["Session revoked"]);
    assert_eq!([&first, &second, &third].map(is_in), [true, false, true]);
    assert_eq!(office.run("pd session list -q").lines().count(), 2);
    office.run("pd session end --user bob");
    first.open(&office.url("/app/me")).shows(200, &["Your session has expired or was revoked"]);

    let (used, unused) = (signed_in(&office, "bob"), signed_in(&office, "bob"));
    office.wait(Duration::from_hours(89 * 24));
    assert!(is_in(&used));
    // Uses are stored each minute, and at the end.
    office.rig.term();
    office.rig.up();
    office.wait(Duration::from_hours(48));
    assert!(is_in(&used));
    let url = office.run("pd user invite bob --print --jq .url");
    assert!(!is_in(&unused));
    office.run("pd user offboard bob --yes");
    assert!(!is_in(&used));
    Browser::default().open(url.trim()).shows(403, &[]);
}

#[test]
fn a_cookie_is_no_token_and_adds_no_telephone_later() {
    let office = office("");
    let mut browser = signed_in(&office, "bob");
    let own = browser.open(&office.url("/app/me"));
    let (cookie, address) = (&browser.cookies["pd"], &office.rig.context().address);
    assert_eq!(
        Connection::open(address).unwrap().request("GET", "/users", cookie, None).unwrap().status,
        401
    );
    assert_eq!(browser.open(&office.url("/users")).status, 401);
    let token = [("pd".to_owned(), office.rig.context().token.clone())].into();
    assert_eq!(
        Browser { cookies: token, ..Browser::default() }.open(&office.url("/app/me")).url.path(),
        "/login"
    );
    office.wait(Duration::from_mins(10));
    browser
        .press(&own, "Add", &[("address", "https://ntfy.example/mine")])
        .shows(200, &["Sign in again to continue"]);
    let code = office.run("pd user login bob --jq .code");
    let page = browser.open(&office.url("/login?next=//other.example"));
    let typed = [("email", "bob@example.org"), ("code", code.trim())];
    assert_eq!(browser.press(&page, "Sign in", &typed).url.as_str(), office.url("/app/"));
}

#[test]
fn every_page_of_the_table_needs_a_session_and_lets_an_observer_in_as_it_says() {
    let office = office("");
    office.run("pd user set bob --role observer");
    let cookie = format!("cookie: pd={}\r\n", signed_in(&office, "bob").cookies["pd"]);
    for route in pd_app::page_table() {
        let ask = |cookie: &str| {
            let (path, headers) = (
                route.path.replace("{id}", "PNOBODY").replace("{number}", "1"),
                format!("sec-fetch-site: same-origin\r\n{cookie}"),
            );
            Connection::open(&office.rig.context().address)
                .unwrap()
                .request_with(route.method, &path, &headers, None)
                .unwrap()
        };
        assert!(ask("").header("location").contains("/login?"), "{}", route.path);
        let response = ask(&cookie);
        // There, it depends on the act.
        let is_denied = route.access >= pd_domain::access::Access::Respond && route.path != "/app/incidents";
        assert_eq!(response.status == 403, is_denied, "{}: {response}", route.path);
        assert!(
            !matches!(response.status, 401 | 500..) && !response.header("location").contains("/login?"),
            "{}: {response}",
            route.path
        );
    }
}

#[test]
fn a_terminal_is_admitted_in_a_browser_and_signs_out() {
    let office = office("");
    let home = office.rig.home().join("homes/bob");
    let arguments = ["login", &office.rig.url(), "--no-browser"];
    let mut screen =
        Screen::run_pd(&office.rig, 200, 20, &arguments, &[("XDG_CONFIG_HOME", home.to_str().unwrap())]);
    screen.wait_for_text("confirm it at http");
    let mut browser = Browser::default();
    let page = browser.open(&link(&screen.text(), "/login/terminal"));
    let code = office.run("pd user login bob --jq .code");
    let page = browser.press(&page, "Sign in", &[("email", "bob@example.org"), ("code", code.trim())]);
    browser.press(&page, "Authorize", &[]).shows(200, &["CLI authorized"]);
    assert_eq!(screen.exit_code(), Some(0), "{}", screen.text());
    assert_contains_all(
        &office.run("as bob pd user show me; as bob pd session list; cp -r homes/bob homes/copy"),
        &["Bob", "(current)"],
    );
    let explicit_url = format!("as bob pd logout --url {}", office.rig.url());
    assert_contains_all(
        &office.run_with_exit_code(4, &explicit_url),
        &["--url and PD_URL do not use a saved login"],
    );
    assert_contains_all(&office.run("as bob pd logout"), &["signed out"]);
    office.run_with_exit_code(4, "as copy pd list");
    assert_contains_all(&office.run_with_exit_code(1, "pd logout"), &["not issued by `pd login`"]);
}
