//! Tests sign-in with codes and invitations, session management, and `pd login`.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use pd_kit::office::{LIMIT, Office, assert_contains_all, link, signed_in};
use pd_kit::rig::browser::{Browser, Page};
use pd_kit::rig::http::Connection;
use pd_kit::rig::screen::Screen;

fn office(config: &str) -> Office {
    let office = Office::open(config);
    office.run("pd user create 'Bob <bob@example.org>'");
    office
}

/// Requests a sign-in code by email. Returns the code entry page, the code, and the sign-in link.
pub(super) fn ask_for_code(office: &Office, browser: &mut Browser, name: &str) -> (Page, String, String) {
    let page = browser.open(&office.url("/login"));
    let page = browser.press(&page, "Send code by email", &[("email", &format!("{name}@example.org"))]);
    let email = office.wait_for_email(name, "Sign in to pd with");
    (page, email.lines().next().unwrap().rsplit(' ').next().unwrap().to_owned(), link(&email, "/login/link/"))
}

#[test]
fn sign_in_code_is_single_use_user_specific_and_time_limited() {
    let office = office("");
    let mut browser = Browser::default();
    let (page, code, url) = ask_for_code(&office, &mut browser, "bob");
    browser
        .press(&page, "Sign in", &[("code", &code), ("email", "ann@localhost")])
        .shows(403, &["the code is incorrect"]);
    let fields = [("code", &*code.to_lowercase()), ("email", " Bob@Example.org")];
    browser.press(&page, "Sign in", &fields).shows(200, &["Nothing needs you"]);
    let mut other = Browser::default();
    other.press(&page, "Sign in", &fields).shows(403, &["the code is incorrect, expired, or already used"]);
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
fn responses_do_not_reveal_whether_a_user_exists() {
    let office = office("");
    let mut browser = Browser::default();
    let [known, unknown] = ["bob@example.org", "eve@example.org"].map(|email| {
        let page = browser.open(&office.url("/login"));
        let code_page = browser.press(&page, "Send code by email", &[("email", email)]);
        let result_page = browser.press(&code_page, "Sign in", &[("code", "0000-0000")]);
        [code_page, result_page].map(|page| (page.status, page.html.replace(email, "")))
    });
    assert_eq!(known, unknown);
}

#[test]
fn brute_force_is_throttled_without_locking_out_user() {
    let office = office("");
    let mut guesser = Browser::default();
    let (page, code, url) = ask_for_code(&office, &mut guesser, "bob");
    for _ in 0..5 {
        guesser.press(&page, "Sign in", &[("code", "0000-0000")]).shows(403, &[]);
    }
    office.wait_for_email("bob", "Someone tried to sign in to pd as you with incorrect codes");
    guesser.press(&page, "Sign in", &[("code", &code)]).shows(403, &[]);
    let is_limited = |_| guesser.press(&page, "Sign in", &[("code", "0000-0000")]).status == 429;
    assert!((0..45).any(is_limited));
    // Bob can still sign in with the link, even from the same IP address.
    let mut bob = Browser::default();
    let page = bob.open(&url);
    bob.press(&page, "Sign in", &[]).shows(200, &["Page someone"]);
}

#[test]
fn distributed_brute_force_does_not_flood_journal_or_block_paging() {
    let office = office("trusted_proxies = ['127.0.0.1']");
    office.run("pd policy create ops bob; pd service create shop --policy ops");
    let page = ask_for_code(&office, &mut Browser::default(), "bob").0;
    let entries = || office.rig.get("/status").json()["status"]["stages"][0]["position"].as_u64().unwrap();
    let before = entries();
    let guesses = AtomicUsize::new(0);
    let stop = AtomicBool::new(false);
    std::thread::scope(|scope| {
        for _ in 0..8 {
            scope.spawn(|| {
                while !stop.load(Ordering::Relaxed) {
                    let [.., b, c, d] = guesses.fetch_add(1, Ordering::Relaxed).to_be_bytes();
                    let headers = format!("x-forwarded-for: 10.{b}.{c}.{d}\r\n");
                    let mut guesser = Browser { headers, ..Browser::default() };
                    let code_page = guesser.press(&page, "Send code by email", &[]);
                    assert_ne!(guesser.press(&code_page, "Sign in", &[("code", "0000-0000")]).status, 200);
                }
            });
        }
        let is_under_way = pd_kit::rig::poll(LIMIT, || guesses.load(Ordering::Relaxed) > 1_000);
        let is_paged = office.rig.shell("pd trigger 'disk full' --service shop").status.success()
            && pd_kit::rig::poll(LIMIT, || {
                office.relay.emails().iter().any(|email| email.subject().contains("disk full"))
            });
        let is_acknowledged = office.rig.shell("pd ack 1").status.success();
        stop.store(true, Ordering::Relaxed);
        assert!(is_under_way && is_paged && is_acknowledged);
    });
    office.wait_for_email("bob", "disk full");
    let after = entries();
    assert!(after - before < 60, "{before} to {after} entries");
    // Despite all the attempts, Bob receives only two more emails: one code and one warning.
    assert_eq!(office.unread_subjects().len(), 2, "{:#?}", office.unread_subjects());
}

#[test]
fn invitation_can_be_accepted_once_before_expiry() {
    let office = office("");
    let mut browser = Browser::default();
    let invite = || office.run("pd user invite bob --print --jq .url").trim().to_owned();
    let replaced = invite();
    let old = invite();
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
fn session_is_invalidated_by_revocation_offboarding_or_inactivity() {
    let mut office = office("");
    let home = office.url("/app/me");
    let is_signed_in = |browser: &Browser| browser.clone().open(&home).text().contains("Contact methods");
    let mut first = signed_in(&office, "bob");
    let second = signed_in(&office, "bob");
    let third = signed_in(&office, "bob");
    let profile = first.open(&office.url("/app/me"));
    first.press(&profile, "Yes, revoke", &[]).shows(200, &["Session revoked"]);
    assert_eq!([&first, &second, &third].map(is_signed_in), [true, false, true]);
    assert_eq!(office.run("pd session list -q").lines().count(), 2);
    office.run("pd session end --user bob");
    first.open(&office.url("/app/me")).shows(200, &["Your session has expired or was revoked"]);

    let used = signed_in(&office, "bob");
    let unused = signed_in(&office, "bob");
    office.wait(Duration::from_hours(89 * 24));
    assert!(is_signed_in(&used));
    // Session activity is persisted once a minute and at shutdown, so restart to flush it.
    office.rig.term();
    office.rig.up();
    office.wait(Duration::from_hours(48));
    assert!(is_signed_in(&used));
    let url = office.run("pd user invite bob --print --jq .url");
    assert!(!is_signed_in(&unused));
    office.run("pd user offboard bob --yes");
    assert!(!is_signed_in(&used));
    Browser::default().open(url.trim()).shows(403, &[]);
}

#[test]
fn session_cookie_alone_does_not_authorize_api_calls_or_sensitive_changes() {
    let office = office("");
    let mut browser = signed_in(&office, "bob");
    let profile = browser.open(&office.url("/app/me"));
    let cookie = &browser.cookies["pd"];
    let address = &office.rig.context().address;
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
        .press(&profile, "Add", &[("address", "https://ntfy.example/mine")])
        .shows(200, &["Sign in again to continue"]);
    let code = office.run("pd user login bob --jq .code");
    let page = browser.open(&office.url("/login?next=//other.example"));
    let fields = [("email", "bob@example.org"), ("code", code.trim())];
    assert_eq!(browser.press(&page, "Sign in", &fields).url.as_str(), office.url("/app/"));
}

#[test]
fn every_web_page_enforces_its_access_level() {
    let office = office("");
    office.run("pd user set bob --role observer");
    let cookie = format!("cookie: pd={}\r\n", signed_in(&office, "bob").cookies["pd"]);
    for route in pd_app::page_table() {
        let send = |cookie: &str| {
            let path = route
                .path
                .replace("{id}", "PNOBODY")
                .replace("{number}", "1")
                .replace("{collection}", "services");
            let headers = format!("sec-fetch-site: same-origin\r\n{cookie}");
            Connection::open(&office.rig.context().address)
                .unwrap()
                .request_with(route.method, &path, &headers, None)
                .unwrap()
        };
        assert!(send("").header("location").contains("/login?"), "{}", route.path);
        if route.method == "POST" {
            let mut connection = Connection::open(&office.rig.context().address).unwrap();
            let path = route.path.replace(['{', '}'], "");
            let forged = connection
                .request_with("POST", &path, &format!("sec-fetch-site: cross-site\r\n{cookie}"), None)
                .unwrap();
            assert!(
                String::from_utf8_lossy(&forged.body).contains("did not come from this server"),
                "{path}"
            );
        }
        let response = send(&cookie);
        // On `/app/incidents`, the required permission depends on the action.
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
fn cli_session_lasts_from_browser_login_until_logout() {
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
