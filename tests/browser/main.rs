//! Tests the web app in headless Chromium. See `docs/design/testing.md` for the prerequisites.
#![allow(clippy::unwrap_used, reason = "tests")]

mod audit;
mod major_incident;
mod proxy;
mod push;
mod setup;

use std::time::Duration;

use pd_kit::mocks::ntfy;
use pd_kit::office::{LIMIT, Office, SCREENS, assert_contains_all, link, office, office_at, status};
use pd_kit::rig::chromium::Chromium;
use serde_json::json;

/// Signs in as Bob with a link from `pd open`. Such a link needs no confirmation.
fn sign_in_as_bob(office: &Office, browser: &mut Chromium) {
    browser.open(&office.run(
        "as bob pd login $(pd user login bob --jq .url) >/dev/null 2>&1; as bob pd open --print --jq .url",
    ));
    browser.see("Page someone");
}

/// Presses a form's button and waits for the page to show `outcome`. If the action is rejected because the page had
/// just changed, presses the button again, as a real user would.
#[track_caller]
fn submit(browser: &mut Chromium, button: &str, outcome: &str) {
    // Also read the status message's `textContent`. The message is hidden after a few seconds, so a slow machine
    // could miss it in the visible text.
    let shown = "document.body.innerText + document.querySelector('#said')?.textContent";
    let find_outcome =
        format!("[{}, 'so nothing was done'].find((text) => ({shown}).includes(text))", json!(outcome));
    for _ in 0..20 {
        browser.evaluate("document.querySelector('.failed')?.remove()");
        browser.press(button);
        if browser.wait_for(&find_outcome) == outcome {
            return;
        }
        std::thread::sleep(Duration::from_millis(300));
    }
    panic!("{button} was never taken");
}

#[test]
fn first_day_walkthrough_completes_with_javascript() {
    first_day(true);
}

#[test]
fn first_day_walkthrough_completes_without_javascript() {
    first_day(false);
}

fn first_day(has_scripts: bool) {
    let browser = &mut Chromium::start();
    browser.call("Emulation.setScriptExecutionDisabled", json!({"value": !has_scripts}));
    // Start on a Tuesday. Bob takes the next day off, and that day must fall within his shift.
    let office = office_at(Some("2041-01-08T12:00:00Z"));
    onboard(&office, browser);
    assert_eq!(browser.evaluate("document.body.classList.contains('scripted')"), has_scripts);
    respond_to_incidents(&office, browser);
    change_shifts(&office, browser);

    browser.press("Page someone");
    browser.fill("whom", "carol");
    browser.fill("title", "Customers cannot pay");
    submit(browser, "Send page", "Paging carol (email");
    office.wait_for_email("carol", "Customers cannot pay");
    browser.open(&office.url("/app/reports?of=people"));
    browser.see("Interruptions");
    browser.press("Setup");
    browser.see("New service");
    browser.open(&office.run("pd feed create --board store --jq .url"));
    browser.see("disk full");
    assert!(browser.errors().is_empty(), "{:#?}", browser.errors());
}

fn onboard(office: &Office, browser: &mut Chromium) {
    let phones = ntfy::Server::start();
    office.run("pd user invite bob");
    browser.open(&link(&office.wait_for_email("bob", "invited you"), "/login/link/"));
    submit(browser, "Sign in", "add a contact method");
    browser.press("Add contact method");
    browser.fill("channel", "ntfy");
    browser.fill("address", &format!("{}/bob", phones.url()));
    submit(browser, "Add method", "Contact method added for high-urgency pages");
    submit(browser, "Send me a test page", "A test page is on its way");
    office.rig.wait_until("the test page reaches the phone", LIMIT, || !phones.published().is_empty());
    browser.press("Remove: ntfy");
    submit(browser, "Yes, remove", "Contact method removed: ntfy");
    submit(browser, "Create calendar feed", ".ics");
    browser.fill("label", "my script");
    submit(browser, "Create token", "Your new token");
    assert_contains_all(&office.run("pd rest get -e /tokens"), &["my script"]);
    submit(browser, "Sign out", "Get a code");

    browser.open(&office.url("/"));
    browser.fill("email", "bob@example.org");
    submit(browser, "Send code by email", "Code for bob@example.org");
    audit::save_screenshots(browser, "sign-in");
    let email = office.wait_for_email("bob", "Sign in to pd with");
    browser.fill("code", email.lines().next().unwrap().rsplit(' ').next().unwrap());
    submit(browser, "Sign in", "Nothing needs you");
}

fn respond_to_incidents(office: &Office, browser: &mut Chromium) {
    office.trigger("shop", "disk full");
    browser.open(&office.url("/"));
    submit(browser, "Acknowledge", "Acknowledged #1.");
    assert_eq!(status(office, 1), "acknowledged");
    submit(browser, "Undo", "Undid the acknowledgment for 1 incident.");
    assert_eq!(status(office, 1), "triggered");
    browser.press("#1");
    browser.press("Who was paged and why");
    browser.see("Why you were paged");
    browser.press("Add note");
    browser.fill("text", "logs rotated");
    submit(browser, "Save note", "Note added to #1.");
    assert_contains_all(&office.run("pd log 1"), &["logs rotated"]);

    office.trigger("shop", "queue one grows");
    office.trigger("shop", "queue two grows");
    browser.open(&office.url("/app/incidents"));
    browser.fill("q", "QUEUE grows");
    browser.press("Filter");
    browser.wait_for("document.querySelectorAll('.row').length === 2");
    for control in ["Select all", "Resolve…"] {
        browser.press(control);
    }
    submit(browser, "Resolve selected", "Resolved #2, #3.");
    assert_eq!([1, 2, 3].map(|number| status(office, number)), ["triggered", "resolved", "resolved"]);
}

fn change_shifts(office: &Office, browser: &mut Chromium) {
    browser.open(&office.url("/app/on_call"));
    browser.press("Request cover");
    submit(browser, "Send request", "Cover requested");
    assert_contains_all(&office.run("pd cover list"), &["bob", "primary"]);
    submit(browser, "Add time off", "carol in primary");
    submit(browser, "Confirm time off", "covered by carol");
    browser.press("Take over");
    submit(browser, "For 1 hour", "You are now on call for backup until");
    assert_contains_all(&office.run("pd oncall --schedule backup"), &["bob"]);
}

#[test]
fn app_with_javascript_handles_live_updates_shortcuts_and_outages() {
    let browser = &mut Chromium::start();
    let mut office = office();
    browser.resize(1280, 800);
    sign_in_as_bob(&office, browser);
    office.trigger("shop", "disk full");
    browser.see("disk full");
    browser.wait_for("navigator.serviceWorker.ready.then(() => true)");
    browser.type_key('1');
    let position = "document.querySelector('.full #i1')?.getBoundingClientRect().y";
    let before = browser.wait_for(position);
    // Simulate a user who keeps moving the pointer.
    browser.evaluate("setInterval(() => dispatchEvent(new Event('pointermove')), 500)");
    office.trigger("shop", "queue grows");
    browser.see("1 new");
    assert_eq!(browser.evaluate(position), before);
    browser.press("1 new");
    browser.see("queue grows");
    browser.type_key('j');
    browser.type_key('j');
    std::thread::sleep(Duration::from_secs(1));
    browser.type_key('a');
    browser.see("Acknowledged #1.");
    assert_eq!([1, 2].map(|number| status(&office, number)), ["acknowledged", "triggered"]);

    // Keyboard shortcuts also work for actions that are inside the menu.
    browser.open(&office.url("/app/incidents/1"));
    browser.type_key('s');
    submit(browser, "1 hour", "Snoozed #1 until");

    browser.type_key('0');
    browser.see("1 incident needs you");
    office.rig.kill9();
    browser.see("No connection to pd");
    submit(browser, "Acknowledge", "NOT acknowledged");
    browser.open(&office.url("/app/incidents"));
    browser.see("nothing can be acknowledged here");
    office.rig.up();
    assert_eq!(status(&office, 2), "triggered");
}

#[test]
fn live_update_does_not_swallow_a_tap() {
    let browser = &mut Chromium::start();
    let office = office();
    sign_in_as_bob(&office, browser);
    office.trigger("shop", "disk full");
    browser.see("disk full");
    browser.open(&office.url("/app/incidents/1"));
    browser.press_while("More…", |browser| {
        office.run("pd ack 1");
        browser.evaluate(
            "new Promise((refreshed) => {
                new MutationObserver(() => refreshed(true)).observe(document.querySelector('#pulse'), {childList: true});
                document.dispatchEvent(new Event('visibilitychange'));
            })",
        );
    });
    assert_eq!(browser.evaluate("document.querySelector('#menu').open"), true);
    browser.wait_for("document.querySelector('#head .state').innerText.includes('Acknowledged')");
}

#[test]
fn acknowledge_button_does_not_move_when_confirmation_is_required() {
    let browser = &mut Chromium::start();
    // Hide the scrollbars, because on a real phone they take up no space.
    browser.call("Emulation.setScrollbarsHidden", json!({"hidden": true}));
    let office = office();
    office.trigger("shop", "disk full");
    browser.open(&link(&office.wait_for_email("bob", "disk full"), "/a/"));
    let position = "JSON.stringify(document.querySelector('.main').getBoundingClientRect())";
    let before = browser.evaluate(position);
    submit(browser, "Acknowledge", "Tap again to confirm");
    assert_eq!(browser.evaluate(position), before);
    submit(browser, "Acknowledge", "Acknowledged by bob");
}

#[test]
fn wallboard_reflects_new_incidents_outages_and_revocation() {
    let browser = &mut Chromium::start();
    let mut office = office();
    browser.open(&office.run("pd feed create --board store --jq .url"));
    browser.see("All quiet");
    office.trigger("shop", "disk full");
    browser.see("disk full");
    office.rig.kill9();
    browser.evaluate("{ const now = Date.now; Date.now = () => now() + 20000 }");
    let is_gray = "getComputedStyle(document.querySelector('main')).filter.includes('grayscale')";
    browser.wait_for(is_gray);
    office.rig.up();
    browser.wait_for(&format!("!{is_gray}"));
    office.run("pd feed delete $(pd feed list -q)");
    browser.see("This board link is no longer valid");
}

#[test]
fn every_screen_passes_accessibility_layout_and_escaping_checks() {
    let browser = &mut Chromium::start();
    let office = office();
    let mut findings = Vec::new();
    let mut check = |browser: &mut Chromium, url: &str| {
        browser.open(url);
        assert!(!browser.text().contains('\u{202e}'), "{url}");
        assert_eq!(browser.evaluate("document.images.length + !!window.ran"), 0, "{url}");
        findings.extend(audit::findings(browser, url));
    };
    check(browser, &office.url("/login"));
    sign_in_as_bob(&office, browser);
    check(browser, &office.url("/app/"));
    let hostile = "\"><img src=x onerror=ran=1><script>ran=1</script>";
    office.run(&format!(
        "text='{hostile}'; pd trigger \"$text \u{202e}lluf\" --service shop
        until pd show 1; do sleep 1; done; pd note 1 \"$text \u{202e}\"
        pd service set shop --description \"$text\"; pd schedule set primary --name \"$text\"; pd user set bob --name \"$text\""
    ));
    let paged = link(&office.wait_for_email("bob", "img"), "/a/");
    let others =
        [office.url("/app/incidents/1"), office.run("pd feed create --board store --jq .url"), paged];
    for url in SCREENS.map(|path| office.url(path)).into_iter().chain(others) {
        check(browser, &url);
    }
    browser.open(&office.url("/app/incidents/1"));
    browser.see(hostile);
    assert!(findings.is_empty(), "{findings:#?}");
    assert!(browser.errors().is_empty(), "{:#?}", browser.errors());
}
