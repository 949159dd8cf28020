//! The options of `pd report people` that say which days are holidays, and for whom.

use std::collections::BTreeMap;
use std::path::Path;

use jiff::civil::Date;
use pd_base::kind::Kind;
use pd_client::Client;
use pd_wire::endpoint::Call;
use pd_wire::rest::envelope::Many;
use pd_wire::rest::reference::ReferenceInput;
use pd_wire::rest::report::{LocalHolidays, WorkingTimes};
use pd_wire::rest::shifts::AgendaEntry;

use crate::input::file_or_stdin;
use crate::on_call::shifts::ids_during;
use crate::{lookup, team_scope};

#[derive(Debug, clap::Args)]
pub(super) struct HolidayArgs {
    /// Holidays for everyone, as iCalendar files or dates such as 2026-12-25 (comma-separated)
    #[arg(long, value_name = "FILE|DATE", value_delimiter = ',')]
    holidays: Vec<String>,
    /// Holidays for a user, `team/NAME`, or everyone in a time zone such as Europe/Berlin (comma-separated)
    #[arg(long, value_name = "WHO=FILE|DATE", value_delimiter = ',', value_parser = assignment)]
    holidays_for: Vec<(String, String)>,
    /// Count the days off in these imported calendars as holidays for their users (comma-separated)
    #[arg(long, value_name = "CALENDAR", value_delimiter = ',')]
    holiday_calendar: Vec<String>,
}

impl HolidayArgs {
    /// Reads the files and looks up the names. `shifts` lists the period's shifts, which name offboarded users.
    pub(super) async fn read(
        self,
        client: &Client,
        shifts: &Call<Many<AgendaEntry>>,
    ) -> anyhow::Result<WorkingTimes> {
        let mut times = WorkingTimes::default();
        for value in self.holidays {
            times.holidays.push(date_or_file(value)?);
        }
        if self.holidays_for.is_empty() && self.holiday_calendar.is_empty() {
            return Ok(times);
        }
        team_scope::require_support(client, "apply holidays to individual users", "use --holidays").await?;
        let mut groups: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for (who, value) in self.holidays_for {
            groups.entry(who).or_default().push(date_or_file(value)?);
        }
        for (who, holidays) in groups {
            let mut local = LocalHolidays { holidays, ..LocalHolidays::default() };
            if let Some(name) = who.strip_prefix("team/") {
                local.team =
                    Some(ReferenceInput::new(Kind::Team, team_scope::find_team(client, name).await?.id));
            } else if who.eq_ignore_ascii_case("UTC") || (who.contains('/') && !who.starts_with("user/")) {
                local.time_zone = Some(who);
            } else {
                let id = ids_during(client, Kind::User, &[who], shifts).await?.pop();
                local.user = id.map(|id| ReferenceInput::new(Kind::User, id));
            }
            times.local_holidays.push(local);
        }
        if !self.holiday_calendar.is_empty() {
            times.holiday_calendars = find_calendars(client, &self.holiday_calendar).await?;
        }
        Ok(times)
    }
}

async fn find_calendars(client: &Client, names: &[String]) -> anyhow::Result<Vec<ReferenceInput>> {
    let all = lookup::fetch_all(client, Kind::Calendar).await?;
    let mut references = Vec::new();
    for name in names {
        // An import creates one calendar for each time zone, all with the same name.
        let mut found = Vec::from_iter(all.iter().filter(|calendar| calendar.name.as_ref() == Some(name)));
        if found.is_empty() {
            found.push(lookup::match_name(Kind::Calendar, &all, name)?);
        }
        references
            .extend(found.iter().map(|calendar| ReferenceInput::new(Kind::Calendar, &calendar.head.id)));
    }
    Ok(references)
}

fn date_or_file(value: String) -> anyhow::Result<String> {
    if value.parse::<Date>().is_ok() { Ok(value) } else { file_or_stdin(Path::new(&value)) }
}

fn assignment(text: &str) -> Result<(String, String), &'static str> {
    match text.split_once('=') {
        Some((who, value)) if !who.is_empty() && !value.is_empty() => Ok((who.to_owned(), value.to_owned())),
        _ => Err("expected WHO=FILE or WHO=DATE in each item, such as Europe/Berlin=de.ics,ann=2026-11-26"),
    }
}
