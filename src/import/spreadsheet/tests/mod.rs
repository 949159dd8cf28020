//! Tests that read realistic files in the formats that people commonly use.
#![allow(clippy::unwrap_used, reason = "tests")]

mod calendars;
mod meanings;
mod people;
mod rotas;
mod round_trip;
mod workbooks;
mod xlsx;

use pd_base::time::Timestamp;
use pd_base::zone::Zone;

use super::rota::{self, Account, KnownUser, Options};

fn berlin() -> Zone {
    Zone::named("Europe/Berlin").unwrap()
}

fn account() -> Account {
    let user = |name: &str, login: &str| KnownUser {
        id: login.to_owned(),
        name: name.to_owned(),
        email: format!("{login}@example.org"),
    };
    Account {
        users: vec![
            user("Ann Sample", "ann"),
            user("Jörg Müller", "joerg"),
            user("Sam One", "sam1"),
            user("Sam Two", "sam2"),
        ],
        schedules: vec![("ops".to_owned(), berlin())],
        default_zone: berlin(),
    }
}

fn into_ops() -> Options {
    Options { schedule: Some("ops".to_owned()), ..Options::default() }
}

/// Reads a rota as of January 1, 2027. Returns one line per shift, in Berlin time, or one line per problem.
fn read(bytes: impl AsRef<[u8]>, options: &Options) -> String {
    let now = Timestamp::parse("2027-01-01T12:00:00Z").unwrap();
    let rota = match rota::read(bytes.as_ref(), &account(), options, now) {
        Ok(rota) => rota,
        Err(problems) => return problems.lines().join("\n"),
    };
    let time = |at| berlin().civil(at).strftime("%y-%m-%d %H:%M").to_string();
    let mut lines = Vec::new();
    for schedule in &rota.schedules {
        for shift in &schedule.shifts {
            lines.push(format!(
                "{} {} {} {}",
                schedule.name,
                time(shift.start),
                time(shift.end),
                shift.user.id
            ));
        }
    }
    if rota.ended > 0 {
        lines.push(format!("{} ended", rota.ended));
    }
    lines.join("\n")
}

/// Checks every case before failing, so that all failures are reported together.
#[track_caller]
fn check_all(cases: impl IntoIterator<Item = (String, String, bool)>) {
    let failed: Vec<_> = cases
        .into_iter()
        .filter(|(_, _, passed)| !passed)
        .map(|(input, got, _)| format!("{input}\n=> {got}\n"))
        .collect();
    assert!(failed.is_empty(), "{}", failed.join("\n"));
}
