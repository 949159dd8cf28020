//! Checks that the screens shown in the docs match what the real binary displays. Set `PD_UPDATE_README=1` to
//! update them.

use pd_kit::rig::Rig;
use pd_kit::rig::screen::Screen;
use serde_json::json;

const TUI_GUIDE: &str = "docs/guides/tui.md";

/// Fixed values that replace times and ages in the docs, because the real ones differ on every run.
const CLOCK: &str = "02:14:07";
const AGE: &str = "4s";

/// Replaces times of day and ages with fixed values. Each replacement has the same width as the original, so that
/// columns stay aligned.
fn normalize_line(line: &str) -> String {
    let words: Vec<String> = line.split(' ').map(normalize_word).collect();
    words.join(" ").trim_end().to_owned()
}

fn normalize_word(word: &str) -> String {
    let bare = word.trim_matches(|c: char| !c.is_ascii_alphanumeric() && c != ':');
    let is_clock = bare.len() == CLOCK.len() && bare.split(':').all(|part| part.parse::<u8>().is_ok());
    if is_clock {
        return word.replace(bare, CLOCK);
    }
    let is_age = bare.strip_suffix(['s', 'm']).is_some_and(|number| number.parse::<u8>().is_ok());
    if is_age {
        // Ages are right-aligned in their column.
        return format!("{}{}", " ".repeat(bare.len() - AGE.len()), word.replace(bare, AGE));
    }
    word.to_owned()
}

/// Returns the text on the screen, with everything that differs between runs normalized.
fn screen_lines(screen: &Screen) -> String {
    let lines: Vec<String> = screen.text().lines().map(normalize_line).collect();
    lines.join("\n").trim_end().to_owned()
}

/// Returns the code block that follows the marker for `name` in a docs page.
fn block<'p>(page: &'p str, name: &str) -> &'p str {
    let begin = format!("<!-- screen: {name} -->\n\n```text\n");
    let from = page.find(&begin).unwrap_or_else(|| panic!("no page has the screen `{name}`")) + begin.len();
    let length = page[from..].find("\n```").unwrap();
    &page[from..from + length]
}

#[test]
fn documented_screens_match_actual_output() {
    // The server runs in a terminal, so that users can be paged on the console.
    let rig = Rig::start_on_terminal();
    let alerts = [
        ("TLS certificate expires in 9 days", "web-2", "warning"),
        ("replica is 40 seconds behind", "db-2", "error"),
        ("disk full on db-1", "db-1", "critical"),
        ("checkout is returning 500s", "shop-1", "critical"),
    ];
    for (summary, source, severity) in alerts {
        let event = json!({
            "routing_key": rig.context().routing_key,
            "event_action": "trigger",
            "dedup_key": format!("{source}/{summary}"),
            "payload": { "summary": summary, "source": source, "severity": severity },
        });
        assert_eq!(rig.post_event(&event).status, 202);
        rig.wait_until("the event has opened an incident", std::time::Duration::from_secs(40), || {
            rig.list("/incidents", "incidents").iter().any(|incident| incident["title"] == summary)
        });
    }
    let mut screen = Screen::with_size(&rig.command(), 90, 16);
    screen.wait_for_text("●T 4");
    screen.wait_for_text("checkout is returning 500s");
    screen.wait_for_text("by console");
    let mut shown = Vec::new();
    screen.type_keys("/db-|replica\r");
    screen.wait_until_gone("certificate");
    screen.wait_for_text("── #3");
    screen.wait_for_text("by console");
    screen.type_keys("\x01a");
    screen.wait_for_text("acknowledge #");
    shown.push((TUI_GUIDE, "acknowledge", screen_lines(&screen)));
    screen.type_keys("a");
    screen.wait_for_text("z to undo");
    screen.wait_for_text("◐A 2");
    screen.type_keys("q");
    assert_eq!(screen.exit_code(), Some(0));

    for (page, name, screen) in &shown {
        let text = std::fs::read_to_string(page).unwrap();
        let old = block(&text, name);
        if std::env::var_os("PD_UPDATE_README").is_some() {
            let begin = format!("<!-- screen: {name} -->\n\n```text\n");
            let fresh = text.replacen(&format!("{begin}{old}"), &format!("{begin}{screen}"), 1);
            std::fs::write(page, fresh).unwrap();
        } else {
            assert_eq!(
                old, screen,
                "the screen `{name}` in {page} is stale: rerun with PD_UPDATE_README=1 to regenerate it"
            );
        }
    }
}
