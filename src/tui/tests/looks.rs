//! Tests for rendering: snapshots at three sizes, styles in all four themes, small screens, and unusual titles.

use ratatui::style::{Color, Modifier};

use super::*;
use crate::model::StoryLine;
use crate::model::detail::Alert;
use crate::theme::{Theme, ThemeName};

fn with_timeline(width: u16, height: u16) -> Harness {
    let mut tui = Harness::new(width, height);
    tui.press("j");
    // Timelines load one at a time, so the initial request (#5) must complete before the timeline of the incident
    // under the cursor (#4) can load.
    tui.send(Message::Timeline { number: 5, result: Ok(Vec::new()) });
    tui.send(Message::Timeline { number: 4, result: Ok(sample_timeline(4)) });
    tui
}

#[test]
fn list_renders_at_three_sizes() {
    for (width, height) in [(40, 12), (80, 24), (160, 50)] {
        let tui = with_timeline(width, height);
        insta::assert_snapshot!(format!("list_{width}x{height}"), tui.screen());
    }
}

#[test]
fn detail_view_renders_at_three_sizes() {
    for (width, height) in [(40, 12), (80, 24), (160, 50)] {
        let mut tui = with_timeline(width, height);
        tui.send(Message::Timeline { number: 4, result: Ok(sample_timeline(4)) });
        tui.press("<enter>");
        let alert = json!({
            "summary": "checkout is returning 500s", "alert_key": "checkout", "severity": "critical",
            "status": "triggered", "events": 3, "last_event_at": NOW.to_iso(),
            "body": {"cef_details": {"source_origin": "shop-2"}, "details": {"rate": "12 %", "since": 5}},
        });
        tui.send(Message::Alerts { number: 4, result: Ok(vec![Alert::read(&wire(&alert))]) });
        insta::assert_snapshot!(format!("detail_{width}x{height}"), tui.screen());
        tui.press("G");
        let mut more = entry(4, 7, "annotate", "somebody looks at it", 1);
        more["log_entry"]["note"] = json!("lastly");
        tui.change(event("log_entry", &more));
        tui.assert_shows("lastly");
        tui.press("<esc>");
        assert!(tui.model.detail.is_none());
    }
}

#[test]
fn long_service_name_does_not_crowd_out_titles() {
    let title = "certificate for shop.example.org expires in 9d";
    for (width, visible_chars) in [(60, 26), (80, 28), (100, 40), (120, 28), (160, 40), (200, 46)] {
        let mut tui = Harness::empty(width, 24);
        tui.send_hello(false);
        let service = "a service whose name somebody has made of everything that is known of it";
        tui.change(event("incident", &incident(1, "triggered", "high", title, service, "ann", 3)));
        tui.change(event("incident", &incident(8, "triggered", "high", "x", "web", "ann", 3)));
        tui.change(Change::Synced);
        let screen = tui.screen();
        let row = screen.lines().find(|row| row.contains("a serv")).unwrap();
        assert!(row.contains(&title[..visible_chars]), "{width}: {row}");
    }
    // A short service name leaves the remaining width to the title.
    let mut tui = Harness::empty(90, 24);
    tui.send_hello(false);
    tui.change(event("incident", &incident(1, "triggered", "high", title, "web", "ann", 3)));
    tui.change(Change::Synced);
    tui.assert_shows(&format!("{title}        web"));
}

#[test]
fn multiline_details_can_be_scrolled_with_line_breaks_intact() {
    let mut tui = Harness::new(60, 24);
    tui.press("x");
    let output: String = (1..=40).map(|n| format!("Labels:\n - node = node-{n}\r\n")).collect();
    let alert = json!({
        "summary": "nodes", "alert_key": "k", "severity": "critical", "status": "triggered",
        "body": {
            "contexts": [{"type": "link", "href": "https://runbook.example.org/node", "text": "runbook"}],
            "details": {"output": output, "nodes": [{"name": "a", "up": false}, "b"]},
        },
    });
    tui.send(Message::Alerts { number: 5, result: Ok(vec![Alert::read(&wire(&alert))]) });
    let mut seen = String::new();
    for _ in 0..200 {
        seen += &tui.screen();
        tui.press("j");
    }
    for line in [
        "\n   runbook: https://runbook.example.org/node\n",
        "\n   output:\n     Labels:\n      - node = node-1\n     Labels:\n",
        "\n      - node = node-40\n",
        "\n   nodes:\n     - name: a\n       up: false\n     - b\n",
    ] {
        assert!(seen.contains(line), "{line:?} is not in\n{seen}");
    }
    let mut note = entry(5, 7, "annotate", "Note by ann: first second", 1);
    note["log_entry"]["note"] = json!("first\nsecond");
    let line = LogLine::read(&wire(&note["log_entry"])).unwrap();
    assert_eq!(
        (line.text(), line.full_text()),
        ("Note by ann: first second".into(), "Note by ann:\nfirst\nsecond".into())
    );
}

#[test]
fn demo_story_is_shown_in_list_view_only() {
    for (width, height) in [(40, 12), (80, 24), (120, 40)] {
        let mut tui = with_timeline(width, height);
        let story_line = |second, text: &str| StoryLine { second, text: text.to_owned() };
        tui.send(Message::Story(vec![
            story_line(3, "checkout: 31 % of payments are declined. It is critical, so bob is paged"),
            story_line(28, "bob acknowledges the payments: nobody else is paged for them"),
        ]));
        insta::assert_snapshot!(format!("story_{width}x{height}"), tui.screen());
        tui.press("<enter>");
        tui.assert_not_shown("bob acknowledges");
    }
}

#[test]
fn each_overlay_matches_its_snapshot() {
    for (name, keys) in [("help", "?"), ("palette", ":the"), ("snooze", "s"), ("copy", "y")] {
        let mut tui = with_timeline(80, 24);
        tui.press(keys);
        insta::assert_snapshot!(format!("{name}_80x24"), tui.screen());
    }
}

#[test]
fn full_help_lists_every_action() {
    let mut tui = Harness::new(100, 120);
    tui.press("??");
    for action in crate::keys::Action::ALL {
        tui.assert_shows(action.binding().help);
    }
}

#[test]
fn each_secondary_screen_shows_data_or_empty_state() {
    let mut tui = Harness::new(80, 24);
    for (key, text) in [
        ("2", "default  ann"),
        ("3", "critical"),
        ("5", "59"),
        ("4", "no notifications since"),
        ("6", "no data yet"),
    ] {
        tui.press(key);
        tui.assert_shows(text);
    }
    let mut sent = entry(4, 9, "notify", "Notified ann by email", 5);
    sent["log_entry"]["channel"]["notification"] = json!({"type": "email", "status": "failed"});
    tui.change(event("log_entry", &sent));
    tui.press("4");
    tui.assert_shows("✗ FAILED");
}

#[test]
fn layout_degrades_gracefully_on_small_screens() {
    let mut tui = Harness::new(59, 14);
    tui.assert_shows("checkout");
    tui.assert_not_shown("on call");
    tui.send(Message::Resize(19, 5));
    assert_eq!(tui.screen().trim(), "T4 A1");
    tui.send(Message::Resize(20, 4));
    assert_eq!(tui.screen().trim(), "T4 A1");
    for size in [(0, 0), (1, 1), (3, 2), (20, 5), (21, 6), (60, 15), (300, 5), (20, 200)] {
        tui.send(Message::Resize(size.0, size.1));
        tui.screen();
    }
}

#[test]
fn untrusted_text_cannot_inject_escape_sequences() {
    let mut tui = Harness::new(80, 24);
    let title = "\u{1b}[2Jall \u{202e}gone\n\u{7} e\u{301}\u{200d} 漢漢漢漢漢漢漢漢漢漢漢漢漢漢漢漢漢漢漢漢漢漢漢漢漢漢漢漢";
    tui.change(event("incident", &incident(9, "triggered", "high", title, "s\u{9b}31m", "a\tnn", 0)));
    tui.press("g");
    let text = tui.screen();
    assert!(!text.contains(|c: char| c.is_control() && c != '\n' || c == '\u{202e}'), "{text:?}");
    tui.assert_shows("[2Jall");
    // Wide characters do not shift the columns after them.
    let buffer = tui.buffer();
    assert_eq!(find(&buffer, "s\u{fffd}31m").0, find(&buffer, "shop ").0, "{text}");
    tui.press("<enter>");
    tui.screen();
}

/// Returns the position of `text` on the screen.
fn find(buffer: &Buffer, text: &str) -> (u16, u16) {
    let first = text.chars().next().unwrap().to_string();
    for y in 0..buffer.area.height {
        for x in 0..buffer.area.width {
            if buffer[(x, y)].symbol() == first {
                let rest: String = (x..buffer.area.width).map(|x| buffer[(x, y)].symbol()).collect();
                if rest.starts_with(text) {
                    return (x, y);
                }
            }
        }
    }
    panic!("no {text:?}:\n{}", buffer_text(buffer))
}

#[test]
fn themes_never_rely_on_color_alone() {
    let mut distinct_styles = std::collections::BTreeSet::new();
    for &name in ThemeName::ALL {
        let mut tui = with_timeline(80, 24);
        tui.model.settings.theme = Theme::of(name);
        let theme = tui.model.settings.theme;
        let buffer = tui.buffer();
        let cell = |text: &str| buffer[find(&buffer, text)].clone();
        assert_eq!(cell("●T ▲ -   #1").fg, theme.triggered.fg.unwrap_or(Color::Reset), "{name:?}");
        assert_eq!(cell("◐A ▲").fg, theme.acknowledged.fg.unwrap_or(Color::Reset), "{name:?}");
        // The row under the cursor is marked with a symbol as well as a style.
        let (x, y) = find(&buffer, "▸");
        assert!(row(&buffer, y).contains("#4"));
        let marked = buffer[(x + 14, y)].clone();
        if name == ThemeName::Mono {
            assert!(marked.modifier.contains(Modifier::REVERSED));
            assert!(buffer.content().iter().all(|cell| cell.fg == Color::Reset && cell.bg == Color::Reset));
        } else {
            assert_eq!(Some(marked.bg), theme.cursor.bg, "{name:?}");
        }
        distinct_styles.insert(format!("{:?}{:?}", cell("●T ▲ -   #1").fg, marked.bg));
        // Every status icon is accompanied by a letter, and the text is the same in every theme.
        tui.model.settings.icons = false;
        tui.assert_shows("!T ^ -   #4");
        assert!(tui.screen().replace(['队', '列', '訂', '單', '…', '·'], "").is_ascii(), "{}", tui.screen());
    }
    assert_eq!(distinct_styles.len(), ThemeName::ALL.len(), "each theme should have distinct styles");
}

#[test]
fn remapped_keys_appear_in_footer_and_help() {
    let mut tui = Harness::new(100, 60);
    let key = crate::keys::Key::parse("x").unwrap();
    let remapped = std::collections::BTreeMap::from([(crate::keys::Action::Acknowledge, vec![key])]);
    tui.model.settings.keymap = crate::keys::Keymap::with(&remapped).unwrap();
    tui.assert_shows("x ack");
    tui.press("a");
    assert!(tui.actions().is_empty());
    tui.press("x");
    assert_eq!(tui.actions().len(), 1);
    tui.press("?");
    tui.assert_shows(" x  acknowledge");
}

/// Returns `symbol -> url` for each cell that is a hyperlink.
fn links(buffer: &Buffer) -> Vec<String> {
    let linked = buffer.content().iter().filter_map(|cell| {
        let (url, rest) = cell.symbol().strip_prefix("\x1b]8;;")?.split_once("\x1b\\")?;
        Some(format!("{} -> {url}", rest.strip_suffix("\x1b]8;;\x1b\\")?))
    });
    linked.collect()
}

#[test]
fn incident_numbers_and_urls_are_hyperlinked_when_terminal_supports_it() {
    let mut tui = Harness::new(100, 24);
    assert!(links(&tui.buffer()).is_empty(), "hyperlinks should be off unless the terminal supports them");
    tui.model.settings.links = true;
    let mut hostile = incident(6, "triggered", "high", "x", "web", "ann", 1);
    hostile["incident"]["html_url"] = json!("https://x/\u{1b}]52;c;eA==\u{7}");
    tui.change(event("incident", &hostile));
    let all = links(&tui.buffer());
    for number in 1..=5 {
        for symbol in ["#".to_owned(), number.to_string()] {
            let link = format!("{symbol} -> https://pd.example.com/i/{number}");
            assert!(all.contains(&link), "{link}: {all:?}");
        }
    }
    assert_eq!(all.len(), 10, "{all:?}");
    tui.press("j<enter>");
    assert!(links(&tui.buffer()).len() > 20, "the whole URL should be a hyperlink");
}
