//! Terminal UI sessions: filtering, acknowledging, undoing, losing the connection and reconnecting.

use pd_kit::rig::Rig;
use pd_kit::rig::screen::Screen;
use pd_kit::rig::system::assert_idle;
use rustix::process::Signal;

fn server_with_incidents(keys: &[&str]) -> Rig {
    let rig = Rig::start();
    for key in keys {
        assert_eq!(rig.trigger(key).status, 202);
    }
    let known = || rig.list("/incidents", "incidents").len() == keys.len();
    assert!(pd_kit::rig::poll(std::time::Duration::from_secs(40), known), "{}", rig.output());
    rig
}

/// Returns the statuses of the incidents whose title contains `word`.
fn statuses(rig: &Rig, word: &str) -> Vec<String> {
    let all =
        rig.list("/incidents?statuses[]=triggered&statuses[]=acknowledged&statuses[]=resolved", "incidents");
    let matching = all.iter().filter(|incident| incident["title"].as_str().unwrap().contains(word));
    matching.map(|incident| incident["status"].as_str().unwrap().to_owned()).collect()
}

#[test]
fn user_can_filter_acknowledge_undo_and_reconnect_in_one_session() {
    let mut rig = server_with_incidents(&["alpha-1", "alpha-2", "beta-1"]);
    rig.keep_address();
    let mut screen = Screen::run_pd(&rig, 100, 24, &["tui"], &[]);
    screen.wait_for_text("live");
    screen.wait_for_text("disk of beta-1 is full");

    screen.type_keys("/alpha\r");
    screen.wait_until_gone("disk of beta-1 is full");
    screen.type_keys("  ");
    screen.wait_for_text("2 selected");
    screen.type_keys("a");
    screen.wait_for_text("acknowledge #2, #1?");
    screen.type_keys("a");
    screen.wait_for_text("acknowledged #2, #1 (z to undo)");
    screen.wait("both incidents are acknowledged", || statuses(&rig, "alpha") == ["acknowledged"; 2]);
    assert_eq!(statuses(&rig, "beta"), ["triggered"]);
    screen.wait_for_text("◐A");

    screen.type_keys("z");
    screen.wait_for_text("undid the acknowledgment of #");
    screen.wait("both incidents are back in the triggered state", || {
        statuses(&rig, "alpha") == ["triggered"; 2]
    });

    rig.kill9();
    screen.wait_for_text("offline 0");
    screen.wait_for_text("data as of");
    screen.type_keys("ga");
    screen.wait_for_text("queued: acknowledge #2");
    screen.wait_for_text("1 action queued");

    rig.up();
    screen.wait_until_gone("offline 0");
    screen.wait_for_text("live");
    screen.wait("the queued acknowledgment is applied", || statuses(&rig, "alpha-2") == ["acknowledged"]);
    assert_eq!(statuses(&rig, "alpha-1"), ["triggered"]);
    assert_eq!(rig.trigger("alpha-3").status, 202);
    screen.wait_for_text("disk of alpha-3 is full");

    screen.type_keys("q");
    assert_eq!(screen.exit_code(), Some(0));
    screen.wait("the TUI leaves full-screen mode", || !screen.is_full_screen());
}

#[test]
fn user_can_write_note_in_external_editor() {
    let rig = server_with_incidents(&["alpha-1"]);
    // This server cannot reach anyone, and its retries would push the note off the last screen of the timeline.
    assert!(rig.pd(&["ack", "1"]).status.success());
    let editor = ("EDITOR", "sed -i.bak '1s/^/restarted the replica/'");
    let mut screen = Screen::run_pd(&rig, 80, 24, &[], &[editor, ("TMPDIR", "."), ("BROWSER", "echo >seen")]);
    screen.wait_for_text("disk of alpha-1 is full");
    screen.type_keys("n");
    screen.wait_for_text("added a note to #1");
    let notes = rig.list("/incidents/1/notes", "notes");
    assert_eq!(notes[0]["content"], "restarted the replica");
    screen.type_keys("\r");
    screen.wait_for_text("1 alert");
    screen.wait("the note is in the timeline", || {
        screen.type_keys("G");
        screen.text().contains("restarted the replica")
    });
    screen.type_keys("\x1b");
    screen.wait_for_text("sorted by");
    screen.type_keys("o");
    screen.wait_for_text("opened in the browser");
    screen.type_keys("\x03");
    assert_eq!(screen.exit_code(), Some(0));
}

#[test]
fn terminal_is_restored_on_suspend_resume_and_exit() {
    let rig = server_with_incidents(&["alpha-1"]);
    let mut screen = Screen::run_pd(&rig, 80, 24, &["tui"], &[]);
    screen.wait_for_text("disk of alpha-1 is full");
    screen.type_keys("\x1a");
    screen.wait("the TUI process is suspended", || screen.is_stopped());
    screen.wait("the TUI leaves full-screen mode", || !screen.is_full_screen());
    screen.signal(Signal::CONT);
    screen.wait("the TUI returns to full-screen mode", || screen.is_full_screen());
    screen.wait_for_text("disk of alpha-1 is full");
    // The UI still reads keys after it resumes.
    screen.type_keys("?");
    screen.wait_for_text("keys: incidents");
    screen.type_keys("q");
    screen.wait_until_gone("keys: incidents");

    screen.signal(Signal::TSTP);
    screen.wait("the TUI suspends and leaves full-screen mode on SIGTSTP", || {
        screen.is_stopped() && !screen.is_full_screen()
    });
    screen.signal(Signal::CONT);
    screen.wait_for_text("disk of alpha-1 is full");

    screen.signal(Signal::TERM);
    assert_eq!(screen.exit_code(), Some(130));
    screen.wait("the TUI leaves full-screen mode", || !screen.is_full_screen());
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "reads /proc")]
fn idle_tui_rarely_wakes_up() {
    let rig = server_with_incidents(&["alpha-1"]);
    let screen = Screen::run_pd(&rig, 80, 24, &["tui"], &[]);
    screen.wait_for_text("disk of alpha-1 is full");
    std::thread::sleep(std::time::Duration::from_secs(1));
    // The UI redraws once a second. Redrawing at the full frame rate would take 25 wakeups per second.
    assert_idle(screen.pid(), std::time::Duration::from_secs(5), 20);
}

#[test]
fn rejected_token_is_reported() {
    let rig = server_with_incidents(&[]);
    let mut screen = Screen::run_pd(&rig, 160, 24, &["tui"], &[("PD_TOKEN", "nobody-has-this-token")]);
    screen.wait_for_text("token rejected");
    screen.type_keys("q");
    assert_eq!(screen.exit_code(), Some(0));
}

#[test]
fn tui_without_terminal_suggests_pd_list() {
    let rig = Rig::prepare("");
    let output = rig.pd(&["tui"]);
    assert_eq!(output.status.code(), Some(2));
    assert!(String::from_utf8_lossy(&output.stderr).contains("pd list"), "{output:?}");
    // Without a command, the short help is printed.
    assert!(String::from_utf8_lossy(&rig.pd(&[]).stdout).contains("Common commands"));
}

#[test]
fn command_palette_switches_context() {
    let rig = server_with_incidents(&["alpha-1"]);
    let other = server_with_incidents(&["gamma-1"]);
    let add = |name: &str, token: &[&str]| {
        let url = other.url();
        rig.ok(&[&["context", "add", name, "--url", &url], token].concat());
    };
    std::fs::write(rig.home().join("token"), &other.context().token).unwrap();
    add("lab", &["--token-file", "token"]);
    add("broken", &["--token-command", "false"]);
    let mut pd = rig.command();
    pd.args(["tui"]);
    let mut screen = Screen::with_size(&pd, 100, 24);
    screen.wait_for_text("disk of alpha-1 is full");
    screen.type_keys(":ctx broken\r");
    screen.wait_for_text("cannot get the token for context `broken`");
    screen.wait_for_text("disk of alpha-1 is full");
    screen.type_keys(":ctx lab\r");
    screen.wait_for_text("disk of gamma-1 is full");
    screen.wait_for_text("lab");
    screen.type_keys("a");
    screen.wait("the incident is acknowledged on the other server", || {
        statuses(&other, "gamma") == ["acknowledged"]
    });
    assert_eq!(statuses(&rig, "alpha"), ["triggered"]);
    screen.type_keys("q");
    assert_eq!(screen.exit_code(), Some(0));
    let current = rig.command().args(["context", "show", "-q"]).output().unwrap();
    assert_eq!(
        current.stdout, b"local\n",
        "switching contexts in the TUI should not change the saved current context"
    );
}
