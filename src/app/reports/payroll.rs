//! What payroll needs from the people report: holidays, and an email address for each row.

use pd_api::rest::error::Error;
use pd_base::address;
use pd_base::error_text::excerpt;
use pd_domain::user::User;
use pd_wire::rest::report::{LocalHolidays, PersonRow, WorkingTimes};
use serde::Serialize;

use super::period::Period;
use crate::calendar::parse_date;
use crate::context::AppContext;

/// Parses a list such as `2026-12-25, America/New_York=2026-11-26`. A date with a time zone is a holiday only for
/// the users in that zone, as with `pd report people --holidays-for`.
pub(super) fn working_times(holidays: &str, period: &Period) -> Result<(WorkingTimes, Vec<String>), Error> {
    let mut times = WorkingTimes::default();
    let mut notes = Vec::new();
    let compact = Vec::from_iter(holidays.split('=').map(str::trim)).join("=");
    for entry in compact.split([',', ';', ' ']).filter(|entry| !entry.is_empty()) {
        let (zone, date) = entry.split_once('=').map_or((None, entry), |(zone, date)| (Some(zone), date));
        let date = parse_date(date).map_err(|_| {
            Error::invalid(format!("`{}` is not a date; write holidays like `2026-12-25`", excerpt(date)))
        })?;
        if !(period.first..=period.last).contains(&date) {
            notes.push(format!("the holiday {date} is outside this period"));
            continue;
        }
        match zone {
            None => times.holidays.push(date.to_string()),
            Some(zone) => times.local_holidays.push(LocalHolidays {
                time_zone: Some(address::time_zone(zone).map_err(Error::invalid)?.to_string()),
                holidays: vec![date.to_string()],
                ..LocalHolidays::default()
            }),
        }
    }
    Ok((times, notes))
}

#[derive(Serialize)]
pub(super) struct EmailColumn {
    /// Empty for a user who has been offboarded.
    email: String,
}

/// Adds a last column to the rows of `pd report people`.
pub(super) fn with_emails<'a>(cx: &AppContext, rows: &'a [PersonRow]) -> Vec<(&'a PersonRow, EmailColumn)> {
    let email = |row: &PersonRow| {
        let user = cx.cx.object::<User>(&row.id).ok()?;
        Some(cx.cx.open_or_empty(&user, &user.email))
    };
    rows.iter().map(|row| (row, EmailColumn { email: email(row).unwrap_or_default() })).collect()
}
