//! Calendars that are given by a URL.

use std::time::Duration;

use pd_kit::doubles::http::{Reply, Server};

use super::{LIMIT, Office, has};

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
fn a_calendar_is_read_again_and_keeps_its_content_while_it_cannot_be() {
    let (office, provider) = (Office::open_at(Some("2041-01-08T12:00:00Z"), ""), Server::start());
    provider.reply_with(leave!("20410114", "20410116"));
    office.run(&format!(
        "for name in bob cleo; do pd user create $name@example.org --zone UTC; done
         pd schedule create primary --weekly cleo,bob --zone UTC; pd policy create ops primary; pd service create shop --policy ops
         pd calendar import {}/secret-path --name leave --user bob --zone UTC",
        provider.url()
    ));
    office.told("cleo", "You are on call for primary from Mon 14 Jan 09:00");
    let next_hour = |what: &str, command: &str, text: &str| {
        office.wait(Duration::from_hours(1));
        office.rig.wait_until(what, LIMIT, || office.run(command).contains(text));
    };
    provider.reply_with(leave!("20410117", "20410119"));
    next_hour("the new leave counts", "pd away", "2041-01-17");
    provider.reply_with(Reply::Text("<html>Sign in</html>"));
    next_hour("the failure is reported", "pd check || true", "the calendar leave was not read since");
    office.wait(Duration::from_hours(6));
    office.told("bob", "pd cannot read your calendar leave");
    let all = office.run("pd away; pd calendar list -o json; pd audit -o json; pd export");
    has(&all, &["2041-01-17"]);
    assert!(!all.contains("secret-path") && !office.rig.output().contains("secret-path"), "{all}");
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "listens on 127.0.0.2")]
fn a_calendar_at_a_private_address_needs_the_administrators_leave() {
    let (office, provider) = (Office::open(""), Server::start_at([127, 0, 0, 2].into()));
    let said = office.ends(1, &format!("pd calendar import {} --name leave --user ann", provider.url()));
    has(&said, &["allow"]);
    let allowed = Server::start();
    allowed.reply_with(Reply::Redirect(302, provider.url()));
    office.ends(1, &format!("pd calendar import {} --name leave --user ann", allowed.url()));
    assert_eq!(provider.connections(), 0);
}
