//! The weekly report as a mail.

use std::time::Duration;

use pd_base::details::one_line;
use pd_domain::user::User;
use pd_domain::user::subscription::WeeklyReport;

use super::Writer;
use crate::notify::transport::NoticeText;

impl Writer<'_> {
    pub(super) fn weekly_report(&self) -> NoticeText {
        let report = self.to.recipient.user().and_then(|user| self.state.weekly_reports.get(&user));
        let Some(WeeklyReport { week, incidents, services, people, repeated }) = report.map(|it| &**it)
        else {
            return NoticeText {
                headline: "The weekly report is no longer available".to_owned(),
                ..NoticeText::default()
            };
        };
        let services = services.iter().map(|it| {
            let median = |what, time: Option<Duration>| {
                time.map(|time| format!(", {what} after {}", format_duration(time))).unwrap_or_default()
            };
            let times =
                median("acknowledged", it.median_to_acknowledge) + &median("resolved", it.median_to_resolve);
            format!("{}: {}{times}", it.name, pluralize(it.incidents, "incident"))
        });
        let people = people.iter().map(|it| {
            format!(
                "{}: {}, {} at night",
                self.name::<User>(it.user),
                pluralize(it.interruptions as u64, "interruption"),
                it.at_night
            )
        });
        let repeated = repeated.iter().map(|(title, count)| format!("{count} times: {title}"));
        let mut lines = section("Busiest services (median times)", services);
        lines.extend(section("Most interrupted responders", people));
        lines.extend(section("Recurring alerts", repeated));
        lines.push(
            "Run `pd report services --since 7d` for details. To unsubscribe, run: pd subscribe --report --remove".to_owned(),
        );
        let monday = self.to.zone.civil(week.start).strftime("%-d %B");
        NoticeText {
            headline: format!("Week of {monday}: {}", pluralize(*incidents, "incident")),
            lines,
            url: None,
        }
    }
}

/// Nothing without rows.
fn section(heading: &str, rows: impl Iterator<Item = String>) -> Vec<String> {
    let rows: Vec<_> = rows.map(|row| format!("- {}", one_line(&row))).collect();
    if rows.is_empty() { rows } else { [vec![heading.to_owned()], rows, vec![String::new()]].concat() }
}

fn pluralize(count: u64, what: &str) -> String {
    if count == 1 { format!("1 {what}") } else { format!("{count} {what}s") }
}

fn format_duration(time: Duration) -> String {
    match time.as_secs() {
        seconds @ ..120 => format!("{seconds} s"),
        seconds @ ..7_200 => format!("{} min", seconds / 60),
        seconds => format!("{} h", seconds / 3_600),
    }
}
