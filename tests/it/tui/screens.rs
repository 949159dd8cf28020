//! Tests every screen except the incident list, against a server that has data for each screen.

use pd_kit::rig::Rig;
use pd_kit::rig::screen::Screen;

const TEAM: &str = r#"
[[users]]
email = "bob@example.org"
name = "Bob"

[[schedules]]
name = "primary"
time_zone = "UTC"

[[schedules.layers]]
name = "Always"
users = ["bob@example.org"]
rotation_start = "2026-01-05T09:00"
turn = "7d"

[[schedules]]
name = "nobody there"
time_zone = "UTC"

[[escalation_policies]]
name = "database"
levels = [{ targets = [{ schedule = "primary" }], delay = "5m" }]

[[services]]
name = "database"
escalation_policy = "database"
"#;

#[test]
fn each_screen_shows_server_data() {
    // The server runs in a terminal, so that users can be paged on the console.
    let rig = Rig::start_on_terminal();
    let file = rig.home().join("team.toml");
    std::fs::write(&file, TEAM).unwrap();
    rig.ok(&["apply", "-f", file.to_str().unwrap()]);
    assert_eq!(rig.trigger("alpha").status, 202);

    let screen = Screen::run_pd(&rig, 100, 30, &["tui"], &[]);
    screen.wait_for_text("disk of alpha is full");
    screen.type_keys("2");
    screen.wait_for_text("1 primary");
    screen.wait_for_text("!nobody!");
    screen.type_keys("-");
    screen.wait_for_text("1 week");
    screen.type_keys("/primary\r");
    screen.wait_until_gone("nobody there");
    screen.type_keys("j\r");
    screen.wait_for_text("used by  database");

    // Changing who is on call must make the UI fetch the data again.
    screen.type_keys("\u{1b}");
    screen.wait_for_text("Always");
    rig.ok(&["override", "create", "primary", "--user", "ann", "--for", "2h"]);
    screen.wait_for_text("overrides");

    screen.type_keys("5");
    screen.wait_for_text("60 min 1");
    screen.type_keys("6");
    screen.wait_for_text("incidents");
    screen.wait_for_text("caught up");
    screen.type_keys("4");
    screen.wait_for_text("OUTCOME");
    assert_eq!(rig.trigger("beta").status, 202);
    screen.wait_for_text("sent");
    screen.type_keys("3");
    screen.wait_for_text("critical");
    screen.type_keys("\r");
    screen.wait_for_text("disk of beta is full");
    screen.wait_for_text("filter /-l service=");
}
