//! Tests that messages use the user's own terms: options, names and durations.

use pd_kit::office::{assert_contains_all, office};
use pd_kit::rig::screen::Screen;

/// Each line has a command and the error that it prints.
const REJECTIONS: &str = "\
service create a --policy ops --resolve-after 400d => --resolve-after must be between 1 second and 365 days (got 400 days)
service create shop --policy ops => a service named `shop` already exists
service set shop --reopen-within 25h => --reopen-within must be between 1 second and 1 day (got 1 day 1 hour)
service set shop --group-by class --group-within 2d => --group-within must be between 1 second and 1 day (got 2 days)
service set shop --name '' => name cannot be empty: enter 1 to 255 characters
policy create p bob --wait 30d => --wait for level 1 must be between 1 second and 7 days (got 30 days)
policy set ops --repeat 99 => --repeat must be at most 9 (got 99)
schedule create s --weekly bob --every 60 => the shift length (--every) must be between 15 minutes and 366 days (got 420 days)
schedule create s --weekly '' => the list of users is empty: a rotation needs at least one user
team create '' => name cannot be empty: enter 1 to 100 characters
team set store --test-before-shift 3d => --test-before-shift must be at most 2 days (got 3 days)
user create a@example.org --phone 12 => address: `12` is not a valid phone number: the number is too short; use the form +49 170 1234567
user contact add bob email bob@example.org => the user already has this contact method
user rule add bob email --after 3d => --after must be at most 1 day (got 3 days)
heartbeat create h --service shop --period 1s => --period must be between 10 seconds and 366 days (got 1 second)
maintenance create m --service shop --for 400d => the end time is more than a year after the start time: disable the service instead
maintenance create m --service shop --weekly tue --at 22:00 --zone UTC --for 8d => --for must be between 1 minute and 1 day (got 8 days)
maintenance create m --if 'sorce == 1' --for 1h => --if: unknown name `sorce` at character 1: did you mean `source`?
rule add r => the rule has no effect; add --drop, --suppress, --pause, --route, --severity, --priority, --set, --note or --stop
rule create 'a b' --if true --drop --suppress => --drop cannot be combined with other actions
rule add r --pause 3d => --pause must be between 1 second and 1 day (got 3 days)
integration add shop email --address nope => --address: `nope` is not a valid address: expected one such as db@pd.example.com
webhook create nope => URL: `nope` is not a valid URL: the hostname is missing; use the form https://example.com/hook
forward create shop alertmanager nope => URL: `nope` is not a valid URL: the hostname is missing; use the form https://example.com/hook
key create k --expires 2001-01-01T00:00:00Z => --expires: 2001-01-01T00:00:00Z is in the past
calendar import /dev/null --name c --user bob => not an iCalendar file: the file is empty
channel create c email nope => address: `nope` is not a valid email address: the @ sign is missing; use the form ann@example.com
override create primary --user bob --start 2001-01-01 --for 1h => the end time is in the past: overrides cannot change past shifts
trigger x --routing-key short => the routing key must have 32 characters, but has 5
page bob $(printf %01025d 0) => the message is too long: 1025 characters (maximum 1024)
calendar import ftp://localhost --name c --user bob => URL: the scheme must be http or https, not ftp: use the form https://example.com/hook
forward create shop pagerduty --key-file /dev/null => the key in --key-file must be 1 to 4096 ASCII characters with no line breaks
integration rotate-key shop 'Events API v2' --overlap 400d => --overlap cannot exceed 90 days
escalate 1 --level 9 => invalid --level 9: escalation policy `ops` has levels 1 to 2
drill run node --for 9000h => --for must be between 1 second and 30 minutes (got 375 days)
drill run slow-store --by 1m => --by must be between 1 millisecond and 2 seconds (got 1 minute)
drill run clock --channel email => --channel: does not apply to the clock drill
link 1 nope => the URL must be an http:// or https:// URL without spaces
bridge 1 https://a.example/$(printf %02048d 0) => the URL is too long: 2066 characters (maximum 2048)
note 1 $(printf %025001d 0) => the note is too long: 25001 characters (maximum 25000)
resolve 1 -m $(printf %025001d 0) => #1: the note is too long: 25001 characters (maximum 25000)
audit --action nope => --action: `nope` is not one of create, update, delete";

#[test]
fn rejections_name_options_and_durations() {
    let office = office();
    office.trigger("shop", "disk full");
    for case in REJECTIONS.lines() {
        let (command, message) = case.split_once(" => ").unwrap();
        let output = office.run_with_exit_code(1, &format!("pd {command}"));
        assert_eq!(output, format!("error: {message}\n"), "{command}");
    }
    let output = office.run_with_exit_code(7, "pd ack 1 -m $(printf %025001d 0)");
    assert_contains_all(&output, &["the note is too long"]);
    let output = office.run_with_exit_code(2, "pd service set shop --policy ''");
    assert_contains_all(&output, &["--policy cannot be empty"]);
    for command in ["report rate 3", "user set bob --shift-notices", "policy level set ops 1 --round-robin"] {
        let output = office.run_with_exit_code(2, &format!("pd {command} maybe"));
        assert_contains_all(&output, &["expected `yes` or `no`"]);
    }
}

#[test]
fn requesting_a_team_as_a_responder_points_to_its_policies() {
    let office = office();
    office.trigger("shop", "disk full");
    let output = office.run_with_exit_code(5, "pd responder add 1 team/ops");
    assert_contains_all(&output, &["--policy", "pd policy list --team ops"]);
}

#[test]
fn plan_shows_a_value_for_grouping_by_time() {
    assert_contains_all(
        &office().run("pd service set shop --group-by time"),
        &["grouping: on, with default settings"],
    );
}

#[test]
fn cover_request_for_an_endless_shift_asks_for_dates() {
    let office = office();
    office.run("pd schedule create solo --weekly bob");
    let output = office.run_with_exit_code(1, "pd cover ask --user bob --schedule solo");
    assert_contains_all(&output, &["never ends; give the dates to cover"]);
}

#[test]
fn unknown_priority_does_not_match_the_start_of_an_id() {
    let office = office();
    let names = office.run("pd api GET /priorities --jq '.priorities[].name'");
    for id in office.run("pd api GET /priorities --jq '.priorities[].id'").lines() {
        let typo = &id[..2];
        if !names.contains(typo) {
            office.run_with_exit_code(5, &format!("pd rule add urgent --priority {typo}"));
        }
    }
}

#[test]
fn apply_and_api_errors_name_their_own_fields() {
    let office = office();
    let file = r#"heartbeats = [{ name = "h", service = "shop", period = "1h", max_runtime = "400d" }]"#;
    assert_contains_all(
        &office.run_with_exit_code(1, &format!("echo '{file}' | pd apply -f -")),
        &["heartbeats[\"h\"]", "max_runtime must be between 1 second and 366 days"],
    );
    let request =
        "pd api PUT /services/$(pd service show shop -q) -F 'service[auto_resolve_timeout]=99999999'";
    assert_contains_all(&office.run_with_exit_code(1, request), &["auto_resolve_timeout must be between"]);
}

#[test]
fn blocked_deletion_identifies_unnamed_webhook_by_id() {
    let office = office();
    office.run(&format!("pd webhook create {} --service shop", office.url("/secret")));
    let id = office.run("pd webhook list -q");
    assert_eq!(
        office.run_with_exit_code(1, "pd service delete shop --yes"),
        format!(
            "error: service `shop` can't be deleted because webhook subscription `{}` refers to it\n",
            id.trim()
        )
    );
}

#[test]
fn create_commands_report_in_one_form() {
    let office = office();
    let id = |kind: &str, name: &str| office.run(&format!("pd {kind} show {name} -q")).trim().to_owned();
    let team = office.run("pd team create sales bob dan");
    assert_eq!(team, format!("created team sales ({}) with 2 members\n", id("team", "sales")));
    let service = office.run("pd service create web --policy ops > key");
    assert_contains_all(&service, &[&format!("created service web ({}); send events", id("service", "web"))]);
    assert_eq!(
        office.run("cat key"),
        office.run("pd service show web --jq '.integrations[0].integration_key'")
    );
    let window = office.run("pd maintenance create move --service web --for 1h");
    assert_contains_all(
        &window,
        &[&format!("created maintenance window move ({}) from", id("maintenance", "move"))],
    );
    assert_contains_all(&service, &["`pd service set web --urgency severity`"]);
    let ended = format!("ended maintenance window move ({}) from", id("maintenance", "move"));
    assert_contains_all(&office.run("pd maintenance end move"), &[&ended]);
    for (kind, label, name, options) in [
        ("user", "user", "eve@example.org", "--role manager"),
        ("schedule", "schedule", "nights", "--weekly bob"),
        ("policy", "escalation policy", "late", "nights"),
    ] {
        let command = format!("pd {kind} create {name} {options}");
        assert_contains_all(&office.run(&format!("{command} --dry-run")), &[&format!("+ {label} {name}")]);
        let created = office.run(&command);
        assert_eq!(created, format!("created {label} {name} ({})\n", id(kind, name)));
    }
    assert_eq!(
        office.run("pd rule add noise --if true --drop 2>/dev/null"),
        "created rule noise (1 of 1 in the global rules)\n"
    );

    assert_eq!(
        office.run("pd rule add more --if true --drop --first --jq '.[].name' 2>/dev/null"),
        "more\nnoise\n"
    );
    assert_eq!(office.run("pd team create idle --jq '.changes[].action'"), "create\n");
}

#[test]
fn roles_have_one_name_for_people_and_keep_their_api_values() {
    let office = office();
    for (label, api_name) in [("responder", "limited_user"), ("manager", "user")] {
        assert_eq!(
            office.run(&format!("pd user set bob --role {api_name}")),
            format!("set role {label} for bob\n")
        );
        assert_eq!(office.run("pd user list bob --columns role"), format!("{label}\n"));
        assert_eq!(office.run(&format!("pd user list bob --filter role={label} --columns name")), "bob\n");
        assert_contains_all(&office.run("pd user show bob"), &[&format!("{label}, time zone")]);
        assert_eq!(office.run("pd user list bob --columns role -o csv --no-header").trim(), api_name);
        assert_eq!(office.run("pd user show bob --jq .role").trim(), api_name);
    }
    for (code, command) in [(2, "user set bob"), (1, "user create eve@example.org")] {
        let output = office.run_with_exit_code(code, &format!("pd {command} --role boss"));
        assert_contains_all(&output, &["owner, admin, manager, responder, observer"]);
    }
}

#[test]
fn audit_shows_names_and_only_what_changed() {
    let office = office();
    let last_change = |command: &str| {
        office.run(&format!("pd {command} > /dev/null 2>&1; pd audit --limit 1 --columns fields"))
    };
    assert_eq!(
        last_change("policy level set ops 1 --remove primary --add dan"),
        "level 1 targets: schedule primary -> user dan\n"
    );
    assert_eq!(last_change("user set bob --role responder"), "role: manager -> responder\n");
    assert_eq!(last_change("service set shop --resolve-after 4h"), "auto resolve timeout: none -> 4h\n");
    assert_contains_all(
        &last_change("user rule add dan email --after 5m"),
        &["contact method email, delay 5m"],
    );
    office.run("pd rule add noise --drop");
    assert_eq!(
        last_change("rule add first --first --route shop"),
        "event rule \"first\": none -> actions route shop, name first\n"
    );
}

#[test]
fn terminal_shows_readable_times_and_whole_results() {
    let office = office();
    office.trigger("shop", "checkout is down for all customers in Europe");
    office.run(
        "printf '%s\\r\\n' BEGIN:VCALENDAR BEGIN:VEVENT UID:1 \"DTSTART;VALUE=DATE:$(date -d '+9 days' +%Y%m%d)\" \
         'SUMMARY:Offsite for the whole platform department, with a long title' END:VEVENT END:VCALENDAR > leave.ics",
    );
    let show = |arguments: &[&str], last_text: &str| {
        let screen = Screen::run_pd(&office.rig, 100, 60, arguments, &[("TZ", "UTC")]);
        screen.wait_for_text(last_text);
        screen.text()
    };
    let has_timestamp = |text: &str| {
        text.contains("Z.") || text.split_whitespace().any(|word| word.contains(':') && word.ends_with('Z'))
    };

    let explanation = show(&["explain", "1"], "bob:");
    assert!(explanation.contains("next escalation due") && !has_timestamp(&explanation), "{explanation}");
    let rotated =
        show(&["integration", "rotate-key", "shop", "Events API v2", "--overlap", "1h"], "To watch");
    assert!(rotated.contains("is valid until") && !has_timestamp(&rotated), "{rotated}");

    let events = show(&["integration", "watch", "--once"], "triggered");
    assert!(!events.contains('…'), "{events}");
    let calendar = office.rig.home().join("leave.ics");
    let preview = show(&["calendar", "preview", calendar.to_str().unwrap(), "--all-users"], "Offsite");
    assert!(!preview.contains('…'), "{preview}");
}

#[test]
fn quiet_invitation_prints_only_the_link() {
    let office = office();
    let link = office.run("pd user invite bob --print -q");
    assert!(link.starts_with(&office.url("/")) && link.lines().count() == 1, "{link}");
}

#[test]
fn hint_after_adding_a_contact_method_can_be_run() {
    let office = office();
    let hint = |options: &str| {
        let output = office.run(&format!("pd user contact add me sms {options}"));
        output.split_once("run: ").unwrap().1.trim().to_owned()
    };
    assert_eq!(hint("+491701234567"), "pd user rule add me sms");
    // Neither an empty label nor a shared one identifies the contact method.
    assert_contains_all(&office.run(&hint("+491701234568 --label ''")), &["1701234568"]);
    assert_contains_all(&office.run(&hint("+491701234569")), &["1701234569"]);
}

#[test]
fn filters_that_have_no_effect_cause_a_warning() {
    let office = office();
    office.trigger("shop", "disk full");
    for command in ["ack 1", "snooze 1 --for 1h", "resolve 1"] {
        office.run_with_exit_code(2, &format!("pd {command} --urgency low"));
        let output = office.run(&format!("pd {command} --me --urgency low"));
        assert_contains_all(&output, &["warning: --service and --urgency do not filter"]);
    }
}

#[test]
fn revoking_a_user_names_the_links_that_stay_valid() {
    let office = office();
    for command in ["pd user revoke bob", "pd user revoke --help | tr -s '\\n ' ' '"] {
        assert_contains_all(&office.run(command), &["incident links stay valid", "`pd key revoke-links`"]);
    }
}

#[test]
fn repeated_warnings_about_long_shifts_are_counted() {
    let office = office();
    let command = "pd schedule layer set primary --order bob,bob,carol,carol --dry-run";
    let total: usize =
        office.run(&format!("{command} --jq '.warnings | length' 2>/dev/null")).trim().parse().unwrap();
    let output = office.run(command);
    assert_eq!(output.matches("days in a row").count(), 3, "{output}");
    assert_contains_all(&output, &[&format!("{} more like this", total - 3)]);
}

#[test]
fn test_page_result_omits_the_secret_in_a_url() {
    let office = office();
    office.run(&format!("pd user contact add bob teams '{}'", office.url("/invoke?sig=secret")));
    let output = office.run("pd user test bob");
    assert!(output.contains("/invoke?…") && !output.contains("sig=secret"), "{output}");
    let shown = office.run("pd user show bob");
    assert!(shown.contains("/invoke?…") && !shown.contains("sig=secret"), "{shown}");
    let changed = office.run(&format!("pd user contact set bob teams '{}'", office.url("/invoke?sig=new")));
    assert!(changed.starts_with("changed teams"), "{changed}");
}

#[test]
fn zsh_instructions_include_compinit() {
    let office = office();
    assert_contains_all(&office.run("pd completions --help"), &["compinit"]);
    assert_contains_all(&office.run("SHELL=/bin/zsh pd doctor || true"), &["compinit"]);
}

#[test]
fn email_preview_uses_the_current_spelling_only_in_text() {
    let office = office();
    let preview =
        "printf 'From: a@example.org\\nSubject: down\\n\\nhelp' | pd integration test - --kind email";
    let text = office.run(preview);
    assert!(text.contains("email") && !text.contains("e-mail"), "{text}");
    assert_eq!(office.run(&format!("{preview} --jq '.events[0].client'")), "e-mail\n");
}
