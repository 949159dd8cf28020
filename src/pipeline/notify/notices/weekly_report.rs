//! The weekly report email.

use std::time::Duration;

use pd_base::details::one_line;
use pd_base::text::count_of;
use pd_domain::user::User;
use pd_domain::user::subscription::WeeklyReport;

use super::Writer;
use crate::notify::transport::NoticeText;

impl Writer<'_> {
    pub(super) fn weekly_report(&self) -> NoticeText {
        let report = self.to.recipient.user().and_then(|user| self.state.weekly_reports.get(&user));
        let Some(WeeklyReport { week, incidents, services, people, repeated }) =
            report.map(|report| &**report)
        else {
            return NoticeText {
                headline: "The weekly report is no longer available".to_owned(),
                ..NoticeText::default()
            };
        };
        let services = services.iter().map(|service| {
            let median = |action, time: Option<Duration>| {
                time.map(|time| format!(", {action} after {}", format_duration(time))).unwrap_or_default()
            };
            let times = median("acknowledged", service.median_to_acknowledge)
                + &median("resolved", service.median_to_resolve);
            format!("{}: {}{times}", service.name, count_of(service.incidents, "incident"))
        });
        let people = people.iter().map(|responder| {
            format!(
                "{}: {}, {} at night",
                self.name::<User>(responder.user),
                count_of(responder.interruptions, "interruption"),
                responder.at_night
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
            headline: format!("Week of {monday}: {}", count_of(*incidents, "incident")),
            lines,
            url: None,
        }
    }
}

/// Formats a heading and its rows. Returns no lines if there are no rows.
fn section(heading: &str, rows: impl Iterator<Item = String>) -> Vec<String> {
    let rows: Vec<_> = rows.map(|row| format!("- {}", one_line(&row))).collect();
    if rows.is_empty() { rows } else { [vec![heading.to_owned()], rows, vec![String::new()]].concat() }
}

fn format_duration(time: Duration) -> String {
    match time.as_secs() {
        seconds @ ..120 => format!("{seconds} s"),
        seconds @ ..7_200 => format!("{} min", seconds / 60),
        seconds => format!("{} h", seconds / 3_600),
    }
}
