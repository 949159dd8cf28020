//! Helpers that check a page's accessibility, its width, and what is visible without scrolling.

use std::path::PathBuf;
use std::sync::LazyLock;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use pd_kit::rig::chromium::Chromium;
use serde_json::json;

const PHONE: (u32, u32) = (390, 844);
const DESKTOP: (u32, u32) = (1280, 800);

static AXE: LazyLock<String> = LazyLock::new(|| {
    let modules = PathBuf::from(std::env::var_os("NODE_PATH").unwrap_or_default());
    std::fs::read_to_string(modules.join("axe-core/axe.min.js"))
        .expect("axe-core must be installed in NODE_PATH: see docs/design/testing.md")
});

fn emulate(browser: &mut Chromium, (width, height): (u32, u32), scheme: &str) {
    browser.resize(width, height);
    browser.call("Emulation.setScrollbarsHidden", json!({"hidden": true}));
    let features = json!([{"name": "prefers-color-scheme", "value": scheme}]);
    browser.call("Emulation.setEmulatedMedia", json!({"features": features}));
}

/// Returns the accessibility and overflow problems of the current page at desktop and phone sizes. Leaves the
/// browser at phone size.
pub(crate) fn findings(browser: &mut Chromium, name: &str) -> Vec<String> {
    let mut findings = Vec::new();
    browser.evaluate(&format!("{}; 0", *AXE));
    // An audit takes seconds, so it covers every combination only in a run that also saves screenshots.
    let all = [(DESKTOP, "dark"), (PHONE, "light"), (DESKTOP, "light"), (PHONE, "dark")];
    let variants = if std::env::var_os("PD_TEST_SCREENSHOTS").is_some() { &all[..] } else { &all[2..] };
    for &(size, scheme) in variants {
        emulate(browser, size, scheme);
        if browser.evaluate("document.documentElement.scrollWidth > innerWidth") == true {
            findings.push(format!("{name} is wider than {}", size.0));
        }
        let violations = browser.evaluate(
            "axe.run({preload: false}).then(({violations}) => violations.map(({id, nodes}) => id + nodes[0].html).join())",
        );
        if violations != "" {
            findings.push(format!("{name} at {} ({scheme}): {violations}", size.0));
        }
    }
    findings
}

/// Saves screenshots of the current page if `PD_TEST_SCREENSHOTS` is set to a directory. In that case, the browser
/// is left at phone size.
pub(crate) fn save_screenshots(browser: &mut Chromium, name: &str) {
    let Some(directory) = std::env::var_os("PD_TEST_SCREENSHOTS").map(PathBuf::from) else { return };
    for (device, size) in [("desktop", DESKTOP), ("phone", PHONE)] {
        for scheme in ["light", "dark"] {
            emulate(browser, size, scheme);
            let screenshot = browser.call("Page.captureScreenshot", json!({}));
            let png = STANDARD.decode(screenshot["data"].as_str().unwrap()).unwrap();
            std::fs::write(directory.join(format!("{name}-{device}-{scheme}.png")), png).unwrap();
        }
    }
}

/// Asserts, for each selector, that the first matching element contains the given text and is fully visible without
/// scrolling.
#[track_caller]
pub(crate) fn assert_on_first_screen(browser: &mut Chromium, expected: &[(&str, &str)]) {
    browser.evaluate("document.querySelector('#said')?.remove(); scrollTo(0, 0)");
    for (selector, text) in expected {
        browser.wait_for(&format!(
            "(() => {{
                const element = document.querySelector({});
                const box = element.getBoundingClientRect();
                const isUncovered = (y) => element.contains(document.elementFromPoint(box.x + box.width / 2, y));
                return element.innerText.includes({}) && isUncovered(box.top + 2) && isUncovered(box.bottom - 2);
            }})()",
            json!(selector),
            json!(text)
        ));
    }
}

/// Asserts that the page has exactly one primary action, and that it is visible without scrolling.
#[track_caller]
pub(crate) fn assert_primary_action(browser: &mut Chromium, label: &str) {
    assert_on_first_screen(browser, &[(".main", label)]);
    assert_eq!(browser.evaluate("document.querySelectorAll('.main').length"), 1);
}
