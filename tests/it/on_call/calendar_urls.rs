//! Tests time-off calendars that are imported from a URL or a file.

use std::time::Duration;

use pd_kit::mocks::http::{Reply, Server};
use pd_kit::office::{LIMIT, Office, assert_contains_all};

macro_rules! leave {
    ($start:literal, $end:literal) => {
        Reply::Text(concat!(
            "BEGIN:VCALENDAR\r\nVERSION:2.0\r\nBEGIN:VEVENT\r\nUID:1\r\nSUMMARY:Leave\r\nDTSTART;VALUE=DATE:",
            $start,
            "\r\nDTEND;VALUE=DATE:",
            $end,
            "\r\nEND:VEVENT\r\nEND:VCALENDAR\r\n"
        ))
    };
}

#[test]
fn failed_calendar_refresh_keeps_previous_content() {
    let office = Office::open_at(Some("2041-01-08T12:00:00Z"), "");
    let provider = Server::start();
    provider.reply_with(leave!("20410114", "20410116"));
    office.run(&format!(
        "for name in bob cleo; do pd user create $name@example.org --zone UTC; done
         pd schedule create primary --weekly cleo,bob --zone UTC; pd policy create ops primary; pd service create shop --policy ops
         pd calendar import {}/secret-path --name leave --user bob --zone UTC",
        provider.url()
    ));
    office.wait_for_email("cleo", "You are on call for primary from Mon 14 Jan 09:00");
    let next_hour = |what: &str, command: &str, text: &str| {
        office.wait(Duration::from_hours(1));
        office.rig.wait_until(what, LIMIT, || office.run(command).contains(text));
    };
    provider.reply_with(Reply::Text("BEGIN:VCALENDAR\r\nVERSION:2.0\r\n"));
    next_hour("the truncation is reported", "pd check || true", "the download is incomplete");
    assert_contains_all(&office.run("pd away"), &["2041-01-14"]);
    provider.reply_with(leave!("20410117", "20410119"));
    next_hour("the new leave counts", "pd away", "2041-01-17");
    provider.reply_with(Reply::Text("<html>Sign in</html>"));
    next_hour("the failure is reported", "pd check || true", "calendar leave: not synced since");
    office.wait(Duration::from_hours(6));
    office.wait_for_email("bob", "pd cannot read your calendar leave");
    let all = office.run("pd away; pd calendar list -o json; pd audit -o json; pd export");
    assert_contains_all(&all, &["2041-01-17"]);
    assert!(!all.contains("secret-path") && !office.rig.output().contains("secret-path"), "{all}");
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "listens on 127.0.0.2")]
fn calendar_at_private_address_must_be_allowlisted() {
    let office = Office::open("");
    let provider = Server::start_at([127, 0, 0, 2].into());
    let output = office
        .run_with_exit_code(1, &format!("pd calendar import {} --name leave --user ann", provider.url()));
    assert_contains_all(&output, &["allow"]);
    let allowed = Server::start();
    allowed.reply_with(Reply::Redirect(302, provider.url()));
    office.run_with_exit_code(1, &format!("pd calendar import {} --name leave --user ann", allowed.url()));
    assert_eq!(provider.connections(), 0);
}

/// Builds a calendar feed of all-day events in January 2041. Each event is given as its title, its start day and
/// its exclusive end day.
macro_rules! feed {
    ($(($title:literal, $start:literal, $end:literal)),+) => {
        Reply::Text(concat!(
            "BEGIN:VCALENDAR\r\nVERSION:2.0\r\n",
            $("BEGIN:VEVENT\r\nSUMMARY:", $title, "\r\nDTSTART;VALUE=DATE:204101", $start, "\r\nDTEND;VALUE=DATE:204101",
            $end, "\r\nEND:VEVENT\r\n",)+
            "END:VCALENDAR\r\n"
        ))
    };
}

/// Returns each period of time off as the user's name followed by the start time.
fn time_off(office: &Office) -> Vec<String> {
    let absences = office.rig.list("/absences?since=2041-01-08T12:00Z&until=2041-02-01T00:00Z", "absences");
    let text = |value: &serde_json::Value| value.as_str().unwrap().to_owned();
    absences
        .iter()
        .map(|absence| format!("{} {}", text(&absence["user"]["summary"]), text(&absence["start"])))
        .collect()
}

#[test]
fn company_feed_events_are_matched_to_users_by_name_after_refresh() {
    let office = Office::open_at(Some("2041-01-08T12:00:00Z"), "");
    let provider = Server::start();
    provider.reply_with(feed![
        ("Bob Stone (Vacation - 2 days)", "14", "16"),
        ("[Paid vacation] Cleo Fox", "17", "18"),
        ("Bob Stone (Work From Home - 1 day)", "21", "22"),
        ("Robert Stone (Vacation - 1 day)", "23", "24"),
        ("Cleo Fox (Study Leave - 1 day)", "24", "25")
    ]);
    let url = provider.url();
    let preview = office.run(&format!(
        "pd user create 'Bob Stone <bob@example.org>' --zone UTC; pd user create 'Cleo Fox <cleo@example.org>' --zone Asia/Tokyo
         pd calendar preview {url} --all-users --exclude study"
    ));
    assert_contains_all(
        &preview,
        &[
            "2041-01-14 to 2041-01-15\tBob Stone (Vacation - 2 days)\ttime off\tBob Stone\tis personal time off",
            "ignored\t\tis marked as working elsewhere",
            "ignored\t\tis excluded by the filter",
            "unmatched names: Robert Stone (1 event)",
        ],
    );
    assert_eq!(time_off(&office), [""; 0]);

    let imported = office.run(&format!(
        "pd calendar import {url} --name leave --all-users --exclude study --user-agent 'Example/1.0 (test)'"
    ));
    assert_contains_all(&imported, &["2 events in leave for all users", "unmatched names: Robert Stone"]);
    assert_eq!(time_off(&office), ["Bob Stone 2041-01-14T00:00:00Z", "Cleo Fox 2041-01-17T00:00:00+09:00"]);
    office.run("pd calendar set leave --alias 'Robert Stone=bob' --yes");
    assert_eq!(time_off(&office)[2..], ["Bob Stone 2041-01-23T00:00:00Z"]);

    office.run("pd user create 'Dan Hill <dan@example.org>' --zone UTC");
    provider.reply_with(feed![
        ("Dan Hill (Vacation - 1 day)", "15", "16"),
        ("Robert Stone (Vacation - 1 day)", "22", "23"),
        ("Cleo Fox (Study Leave - 1 day)", "24", "25")
    ]);
    office.wait(Duration::from_hours(1));
    let refreshed = ["Dan Hill 2041-01-15T00:00:00Z", "Bob Stone 2041-01-22T00:00:00Z"];
    office.rig.wait_until("the feed is refreshed", LIMIT, || time_off(&office) == refreshed);
    assert_eq!(provider.requests().last().unwrap().header("user-agent"), "Example/1.0 (test)");

    office.add_signed_in_user("eve", "");
    assert_contains_all(&office.run("pd calendar preview leave"), &["Study Leave"]);
    let hidden = office.run("as eve pd calendar preview leave");
    assert!(hidden.contains("time off\tDan Hill") && !hidden.contains("Study"), "{hidden}");
}

#[test]
fn only_out_of_office_exchange_events_count_as_time_off() {
    let office = Office::open_at(Some("2041-01-08T12:00:00Z"), "");
    let events =
        [("Busy", "BUSY", 14), ("Tentative", "TENTATIVE", 15), ("Away", "OOF", 16), ("Free", "FREE", 17)];
    let events = events.map(|(title, status, day)| {
        format!(
            "BEGIN:VEVENT\nSUMMARY:{title}\nDTSTART:204101{day}T090000Z\nDTEND:204101{day}T170000Z\n\
             X-MICROSOFT-CDO-BUSYSTATUS:{status}\nEND:VEVENT\n"
        )
    });
    let text =
        format!("BEGIN:VCALENDAR\nPRODID:Microsoft Exchange Server 2010\n{}END:VCALENDAR\n", events.concat());
    std::fs::write(office.rig.home().join("outlook.ics"), text).unwrap();
    let imported = office.run(
        "pd user create bob@example.org --zone UTC; pd calendar import outlook.ics --name outlook --user bob",
    );
    assert_contains_all(
        &imported,
        &["Busy looks like a meeting", "Tentative is tentative", "Free is marked as free"],
    );
    assert_eq!(time_off(&office), ["bob 2041-01-16T09:00:00Z"]);
    assert_contains_all(
        &office.run_with_exit_code(1, "pd calendar set outlook --events all --yes"),
        &["provide its file again"],
    );
}

#[test]
fn check_suggests_command_that_fixes_unfiltered_calendar() {
    let office = Office::open_at(Some("2041-01-08T12:00:00Z"), "");
    let provider = Server::start();
    provider.reply_with(feed![("bob (Vacation - 2 days)", "14", "16")]);
    office.run("for name in bob cleo; do pd user create $name@example.org --zone UTC; done");
    // A calendar that is created from a list of times has no filter, like calendars from earlier releases.
    let users = office.run("pd user show bob -q; pd user show cleo -q");
    let users: Vec<_> = users.lines().map(|id| serde_json::json!({"id": id})).collect();
    let body = serde_json::json!({"calendar": {"name": "HR's feed", "users": users, "absences": []}});
    office.rig.rest("POST", "/calendars", Some(&body));
    let import = format!("pd calendar import {} --name \"HR's feed\" --user bob --user cleo", provider.url());
    assert_contains_all(&office.run(&import), &["1 event that may not be their time off"]);
    assert_eq!(time_off(&office).len(), 2);

    let report = office.run("pd check || true");
    let finding = report.lines().find(|line| line.contains("calendar HR's feed")).unwrap();
    office.run(finding.split('`').nth(1).unwrap());
    assert_eq!(time_off(&office), ["bob 2041-01-14T00:00:00Z"]);
    assert!(!office.run("pd check || true").contains("calendar HR"));
}

#[test]
fn ambiguous_events_are_reported_without_taking_anyone_off_call() {
    let office = Office::open_at(Some("2041-01-08T12:00:00Z"), "");
    let provider = Server::start();
    office.run("for name in bob cleo; do pd user create $name@example.org --zone UTC; done");
    let import = format!("pd calendar import {} --name leave --user bob --user cleo", provider.url());
    provider.reply_with(Reply::Status(404));
    assert_contains_all(&office.run_with_exit_code(1, &format!("{import} --dry-run")), &["404"]);
    provider.reply_with(Reply::Text("<html>Sign in</html>"));
    assert_contains_all(
        &office.run_with_exit_code(1, &format!("{import} --dry-run")),
        &["this is a web page"],
    );

    provider.reply_with(feed![
        ("bob - AL", "14", "15"),
        ("Yara - AL", "15", "16"),
        ("Annie OOO", "16", "17")
    ]);
    assert_contains_all(
        &office.run(&format!("{import} --dry-run")),
        &["with 1 event", "unmatched names: Annie (1 event); Yara (1 event)"],
    );

    // Simulate an upgrade from 0.4.0. At first, the calendar has an event that applies to all of its users. After a
    // refresh, its only event matches none of them.
    provider.reply_with(feed![("Company holiday", "16", "17")]);
    office.run(&import);
    assert_eq!(time_off(&office).len(), 2);
    provider.reply_with(feed![("Annie OOO", "16", "17")]);
    for _ in 0..2 {
        let downloads = provider.requests().len();
        office.wait(Duration::from_hours(1));
        office.rig.wait_until("the calendar is refreshed", LIMIT, || {
            provider.requests().len() > downloads && time_off(&office).is_empty()
        });
    }
    assert_contains_all(
        &office.run("pd check || true"),
        &["no longer take all of its users off call", "pd calendar set leave --people auto"],
    );
    office.run("pd calendar set leave --people auto --yes");
    assert!(!office.run("pd check || true").contains("calendar leave"));

    let choir = "BEGIN:VCALENDAR\nBEGIN:VEVENT\nSUMMARY:Choir\nDTSTART:20410114T180000Z\nDTEND:20410114T200000Z\nEND:VEVENT\nEND:VCALENDAR";
    std::fs::write(office.rig.home().join("choir.ics"), choir).unwrap();
    assert_contains_all(
        &office.run("pd calendar import choir.ics --name choir --user bob"),
        &["0 events", "add --events all"],
    );
    assert_contains_all(
        &office.run("pd calendar import choir.ics --name choir --user bob --events all"),
        &["1 event"],
    );

    office.run(
        "pd calendar import choir.ics --name everyone --all-users; pd user create dan@example.org --zone UTC",
    );
    assert_contains_all(
        &office.run("pd check || true"),
        &["calendar everyone: newer users whose time off is not read: 1"],
    );
}

#[test]
fn reimport_replaces_earlier_calendars_in_all_time_zones() {
    let office = Office::open_at(Some("2041-01-08T12:00:00Z"), "");
    let provider = Server::start();
    office
        .run("pd user create bob@example.org --zone UTC; pd user create cleo@example.org --zone Asia/Tokyo");
    let import = format!("pd calendar import {} --name holidays", provider.url());
    provider.reply_with(feed![("Company holiday", "16", "17")]);
    office.run(&format!("{import} --user bob --user cleo"));
    assert_eq!(time_off(&office).len(), 2);

    assert_contains_all(
        &office.run(&format!("{import} --user bob --dry-run")),
        &["removes its time off for cleo"],
    );
    assert_contains_all(
        &office.run(&format!("{import} --user bob")),
        &["deleted the earlier calendar holidays for cleo"],
    );
    assert_eq!(time_off(&office).len(), 1);
}

#[test]
fn responder_can_change_only_their_own_calendar() {
    let office = Office::open_at(Some("2041-01-08T12:00:00Z"), "");
    let provider = Server::start();
    office.run("for name in bob cleo; do pd user create $name@example.org --zone UTC --role responder; done");
    provider.reply_with(feed![("Vacation", "16", "17")]);
    office.run(&format!("pd calendar import {} --name cleo --user cleo", provider.url()));
    office.run("pd key create bob --user bob -q > bob.token");
    let as_bob = |command: &str| format!("PD_TOKEN=$(cat bob.token) pd calendar {command}");
    office.run(&as_bob(&format!("import {} --name bob --user me", provider.url())));
    assert_eq!(time_off(&office).len(), 2);

    assert_contains_all(
        &office.run_with_exit_code(4, &as_bob(&format!("import {} --name cleo --user me", provider.url()))),
        &["use another --name"],
    );
    office.run(&as_bob("set bob --exclude vacation --yes"));
    office.run_with_exit_code(4, &as_bob("set bob --user cleo --yes"));
    office.run_with_exit_code(4, &as_bob("set cleo --user bob --yes"));
    assert_eq!(time_off(&office).len(), 1);
}
