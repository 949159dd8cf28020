//! Tests that machine-readable output preserves text exactly, while terminal output escapes control characters.

use pd_kit::rig::screen::Screen;
use pd_kit::rig::{Rig, event};
use serde_json::Value;

use crate::support::fixture::SOON;

/// A title with a spreadsheet formula, a right-to-left override, Persian text, a joined emoji, quotes and an
/// incomplete escape sequence.
const TITLE: &str = "=1+2 \u{202e}x می\u{200c}خواهم 👩\u{200d}🚒 \"a\", \\u b";

fn open(rig: &Rig) -> String {
    let mut event = event(&rig.context().routing_key, "trigger", "k");
    event["payload"]["summary"] = TITLE.into();
    assert_eq!(rig.post_event(&event).status, 202);
    rig.wait_until("the incident is opened", SOON, || !rig.list("/incidents", "incidents").is_empty());
    rig.list("/incidents", "incidents")[0]["title"].as_str().unwrap().to_owned()
}

#[test]
fn machine_readable_output_preserves_text_exactly() {
    let rig = Rig::start();
    let title = open(&rig);
    assert!(title.contains('\u{202e}') && title.contains('\u{200c}'), "{title:?}");
    let json =
        |text: &str| serde_json::from_str::<Value>(text).unwrap_or_else(|error| panic!("{error}: {text}"));
    for arguments in [
        ["list", "-o", "json"],
        ["list", "--jq", ".[] | [.] | @json"],
        ["list", "--jq", "."],
        ["list", "--template", "{{ items | json }}"],
    ] {
        assert_eq!(json(&rig.ok(&arguments))[0]["title"], title.as_str(), "{arguments:?}");
    }
    let yaml = rig.ok(&["list", "-o", "yaml"]);
    let read: Value = serde_saphyr::from_str(&yaml).unwrap_or_else(|error| panic!("{error}: {yaml}"));
    assert_eq!(read[0]["title"], title.as_str());
    assert_eq!(rig.ok(&["list", "--jq", ".[].title"]), format!("{title}\n"));
    let cell = |more: &[&str]| {
        let csv = rig.ok(&[&["list", "-o", "csv", "--columns", "title"], more].concat());
        csv::Reader::from_reader(csv.as_bytes()).records().next().unwrap().unwrap()[0].to_owned()
    };
    assert_eq!(cell(&["--csv-exact"]), title);
    assert_eq!(cell(&[]), format!("'{title}"));
    assert!(rig.ok(&["report", "noise", "-o", "csv"]).contains("'=1+2"));
    assert!(rig.ok(&["show", "1", "-o", "csv"]).contains("'=1+2"));
    assert_eq!(cell(&["--csv-safe"]), format!("'{title}"));
}

#[test]
fn terminal_output_escapes_control_characters_but_not_persian_text() {
    let rig = Rig::start();
    open(&rig);
    for arguments in [
        vec!["list", "--jq", ".[].title"],
        vec!["list", "--template", "{{ items[0].title }}"],
        vec!["list", "-o", "csv", "--columns", "title"],
        vec!["list", "-o", "yaml"],
    ] {
        let screen = Screen::run_pd(&rig, 200, 60, &arguments, &[]);
        screen.wait_for_text("=1+2");
        let text = screen.text();
        assert!(!text.contains('\u{202e}') && text.contains("\\u202e"), "{arguments:?}: {text}");
        assert!(text.contains("می"), "{arguments:?}: {text}");
    }
}
