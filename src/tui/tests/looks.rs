//! Appearance: snapshots at three sizes, styles in four themes, small screens, odd titles.

use ratatui::style::{Color, Modifier};

use super::*;
use crate::model::StoryLine;
use crate::model::detail::Alert;
use crate::theme::{Theme, ThemeName};

fn with_timeline(width: u16, height: u16) -> Harness {
    let mut world = Harness::new(width, height);
    world.press("j");
    // First the one that was requested first, then the one under the cursor.
    world.send(Message::Timeline { number: 5, result: Ok(Vec::new()) });
    world.send(Message::Timeline { number: 4, result: Ok(sample_timeline(4)) });
    world
}

#[test]
fn the_list_at_three_sizes() {
    for (width, height) in [(40, 12), (80, 24), (160, 50)] {
        let world = with_timeline(width, height);
        insta::assert_snapshot!(format!("list_{width}x{height}"), world.screen());
    }
}

#[test]
fn one_whole_at_three_sizes() {
    for (width, height) in [(40, 12), (80, 24), (160, 50)] {
        let mut world = with_timeline(width, height);
        world.send(Message::Timeline { number: 4, result: Ok(sample_timeline(4)) });
        world.press("<enter>");
        let alert = json!({
            "summary": "checkout is returning 500s", "alert_key": "checkout", "severity": "critical",
            "status": "triggered", "events": 3, "last_event_at": NOW.to_iso(),
            "body": {"cef_details": {"source_origin": "shop-2"}, "details": {"rate": "12 %", "since": 5}},
        });
        world.send(Message::Alerts { number: 4, result: Ok(vec![Alert::read(&wire(&alert))]) });
        insta::assert_snapshot!(format!("detail_{width}x{height}"), world.screen());
        world.press("G");
        let mut more = entry(4, 7, "annotate", "somebody looks at it", 1);
        more["log_entry"]["note"] = json!("lastly");
        world.change(event("log_entry", &more));
        world.assert_shows("lastly");
        world.press("<esc>");
        assert!(world.model.detail.is_none());
    }
}

#[test]
fn a_long_name_of_a_service_leaves_titles_their_room() {
    let title = "certificate for shop.example.org expires in 9d";
    for (width, seen) in [(60, 26), (80, 28), (100, 40), (120, 28), (160, 40), (200, 46)] {
        let mut world = Harness::empty(width, 24);
        world.send_hello(false);
        let service = "a service whose name somebody has made of everything that is known of it";
        world.change(event("incident", &incident(1, "triggered", "high", title, service, "ann", 3)));
        world.change(event("incident", &incident(8, "triggered", "high", "x", "web", "ann", 3)));
        world.change(Change::Synced);
        let screen = world.screen();
        let row = screen.lines().find(|row| row.contains("a serv")).unwrap();
        assert!(row.contains(&title[..seen]), "{width}: {row}");
    }
    // Short names reserve no extra room.
    let mut world = Harness::empty(90, 24);
    world.send_hello(false);
    world.change(event("incident", &incident(1, "triggered", "high", title, "web", "ann", 3)));
    world.change(Change::Synced);
    world.assert_shows(&format!("{title}        web"));
}

#[test]
fn details_are_lines_and_all_of_them_can_be_read() {
    let mut world = Harness::new(60, 24);
    world.press("x");
    let output: String = (1..=40).map(|n| format!("Labels:\n - node = node-{n}\r\n")).collect();
    let alert = json!({
        "summary": "nodes", "alert_key": "k", "severity": "critical", "status": "triggered",
        "body": {
            "contexts": [{"type": "link", "href": "https://runbook.example.org/node", "text": "runbook"}],
            "details": {"output": output, "nodes": [{"name": "a", "up": false}, "b"]},
        },
    });
    world.send(Message::Alerts { number: 5, result: Ok(vec![Alert::read(&wire(&alert))]) });
    let mut seen = String::new();
    for _ in 0..200 {
        seen += &world.screen();
        world.press("j");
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
fn the_demo_tells_beside_the_list() {
    for (width, height) in [(40, 12), (80, 24), (120, 40)] {
        let mut world = with_timeline(width, height);
        let beat = |second, text: &str| StoryLine { second, text: text.to_owned() };
        world.send(Message::Story(vec![
            beat(3, "checkout: 31 % of payments are declined. It is critical, so bob is paged"),
            beat(28, "bob acknowledges the payments: nobody else is paged for them"),
        ]));
        insta::assert_snapshot!(format!("story_{width}x{height}"), world.screen());
        world.press("<enter>");
        world.assert_not_shown("bob acknowledges");
    }
}

#[test]
fn help_and_palette_and_choices() {
    for (name, keys) in [("help", "?"), ("palette", ":the"), ("snooze", "s"), ("copy", "y")] {
        let mut world = with_timeline(80, 24);
        world.press(keys);
        insta::assert_snapshot!(format!("{name}_80x24"), world.screen());
    }
}

#[test]
fn the_help_is_the_table() {
    let mut world = Harness::new(100, 120);
    world.press("??");
    for action in crate::keys::Action::ALL {
        world.assert_shows(action.binding().help);
    }
}

#[test]
fn other_screens_show_what_is_known() {
    let mut world = Harness::new(80, 24);
    for (key, text) in [
        ("2", "default  ann"),
        ("3", "critical"),
        ("5", "59"),
        ("4", "no notifications since"),
        ("6", "no data yet"),
    ] {
        world.press(key);
        world.assert_shows(text);
    }
    let mut sent = entry(4, 9, "notify", "Notified ann by email", 5);
    sent["log_entry"]["channel"]["notification"] = json!({"type": "email", "status": "failed"});
    world.change(event("log_entry", &sent));
    world.press("4");
    world.assert_shows("✗ FAILED");
}

#[test]
fn a_small_screen_shows_the_list_and_a_very_small_one_counts() {
    let mut world = Harness::new(59, 14);
    world.assert_shows("checkout");
    world.assert_not_shown("on call");
    world.send(Message::Resize(19, 5));
    assert_eq!(world.screen().trim(), "T4 A1");
    world.send(Message::Resize(20, 4));
    assert_eq!(world.screen().trim(), "T4 A1");
    for size in [(0, 0), (1, 1), (3, 2), (20, 5), (21, 6), (60, 15), (300, 5), (20, 200)] {
        world.send(Message::Resize(size.0, size.1));
        world.screen();
    }
}

#[test]
fn what_somebody_wrote_does_not_steer_the_terminal() {
    let mut world = Harness::new(80, 24);
    let title = "\u{1b}[2Jall \u{202e}gone\n\u{7} e\u{301}\u{200d} 漢漢漢漢漢漢漢漢漢漢漢漢漢漢漢漢漢漢漢漢漢漢漢漢漢漢漢漢";
    world.change(event("incident", &incident(9, "triggered", "high", title, "s\u{9b}31m", "a\tnn", 0)));
    world.press("g");
    let text = world.screen();
    assert!(!text.contains(|c: char| c.is_control() && c != '\n' || c == '\u{202e}'), "{text:?}");
    world.assert_shows("[2Jall");
    // Wide characters do not shift the columns after them.
    let buffer = world.buffer();
    assert_eq!(find(&buffer, "s\u{fffd}31m").0, find(&buffer, "shop ").0, "{text}");
    world.press("<enter>");
    world.screen();
}

/// Position of a text on the screen.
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
fn themes_say_the_same_in_their_colours_and_never_by_colour_alone() {
    let mut looks = std::collections::BTreeSet::new();
    for &name in ThemeName::ALL {
        let mut world = with_timeline(80, 24);
        world.model.settings.theme = Theme::of(name);
        let theme = world.model.settings.theme;
        let buffer = world.buffer();
        let cell = |text: &str| buffer[find(&buffer, text)].clone();
        assert_eq!(cell("●T ▲ -   #1").fg, theme.triggered.fg.unwrap_or(Color::Reset), "{name:?}");
        assert_eq!(cell("◐A ▲").fg, theme.acknowledged.fg.unwrap_or(Color::Reset), "{name:?}");
        // The row under the cursor also has a symbol.
        let (x, y) = find(&buffer, "▸");
        assert!(row(&buffer, y).contains("#4"));
        let marked = buffer[(x + 14, y)].clone();
        if name == ThemeName::Mono {
            assert!(marked.modifier.contains(Modifier::REVERSED));
            assert!(buffer.content().iter().all(|cell| cell.fg == Color::Reset && cell.bg == Color::Reset));
        } else {
            assert_eq!(Some(marked.bg), theme.cursor.bg, "{name:?}");
        }
        looks.insert(format!("{:?}{:?}", cell("●T ▲ -   #1").fg, marked.bg));
        // Letters stand beside the symbols, and the text is the same in each theme.
        world.model.settings.icons = false;
        world.assert_shows("!T ^ -   #4");
        assert!(
            world.screen().replace(['队', '列', '訂', '單', '…', '·'], "").is_ascii(),
            "{}",
            world.screen()
        );
    }
    assert_eq!(looks.len(), ThemeName::ALL.len(), "themes differ");
}

#[test]
fn remapped_keys_are_in_the_footer_and_in_the_help() {
    let mut world = Harness::new(100, 60);
    let key = crate::keys::Key::parse("x").unwrap();
    let remapped = std::collections::BTreeMap::from([(crate::keys::Action::Acknowledge, vec![key])]);
    world.model.settings.keymap = crate::keys::Keymap::with(&remapped).unwrap();
    world.assert_shows("x ack");
    world.press("a");
    assert!(world.actions().is_empty());
    world.press("x");
    assert_eq!(world.actions().len(), 1);
    world.press("?");
    world.assert_shows(" x  acknowledge");
}

/// The link of each cell.
fn links(buffer: &Buffer) -> Vec<String> {
    let linked = buffer.content().iter().filter_map(|cell| {
        let (url, rest) = cell.symbol().strip_prefix("\x1b]8;;")?.split_once("\x1b\\")?;
        Some(format!("{} -> {url}", rest.strip_suffix("\x1b]8;;\x1b\\")?))
    });
    linked.collect()
}

#[test]
fn numbers_and_addresses_lead_to_the_page_if_the_terminal_can() {
    let mut world = Harness::new(100, 24);
    assert!(links(&world.buffer()).is_empty(), "not every terminal knows them");
    world.model.settings.links = true;
    let mut hostile = incident(6, "triggered", "high", "x", "web", "ann", 1);
    hostile["incident"]["html_url"] = json!("https://x/\u{1b}]52;c;eA==\u{7}");
    world.change(event("incident", &hostile));
    let all = links(&world.buffer());
    for number in 1..=5 {
        for sign in ["#".to_owned(), number.to_string()] {
            let link = format!("{sign} -> https://pd.example.com/i/{number}");
            assert!(all.contains(&link), "{link}: {all:?}");
        }
    }
    assert_eq!(all.len(), 10, "{all:?}");
    world.press("j<enter>");
    assert!(links(&world.buffer()).len() > 20, "the address is a link as a whole");
}
