//! What `pd check` reports about calendars.

use pd_base::encoding::shell_quote;
use pd_domain::schedule::Calendar;
use pd_domain::schedule::calendar_absences::Doubt;
use pd_wire::rest::analysis::Finding;

use super::by_url;
use crate::view::View;
use crate::view::analysis_text::WARNING;

pub(crate) fn all(view: &View<'_>) -> Vec<Finding> {
    let calendars = view.state.calendars.values();
    calendars.flat_map(|calendar| [unread(view, calendar), doubtful(view, calendar)]).flatten().collect()
}

fn unread(view: &View<'_>, calendar: &Calendar) -> Option<Finding> {
    let problem = by_url::problem(calendar)?;
    let summary =
        format!("calendar {}: {problem}; previously imported time off still applies", calendar.name);
    Some(Finding::at_all_times(WARNING, "calendar_unread", summary, view.head(calendar)))
}

fn doubtful(view: &View<'_>, calendar: &Calendar) -> Option<Finding> {
    let cause = match calendar.doubt(view.now)? {
        Doubt::Events(1) => "1 upcoming event looks like work or someone else's time off".to_owned(),
        Doubt::Events(count) => format!("{count} upcoming events look like work or someone else's time off"),
        Doubt::Meetings => "some events are as short as meetings".to_owned(),
        Doubt::SharedLeave => "some events are as long as one person's vacation".to_owned(),
        Doubt::TooManyHolidays => "it has more events than a year has public holidays".to_owned(),
    };
    // An import creates a calendar with the same name for each time zone.
    let same_name: Vec<_> = view.state.calendars.with_name(&calendar.name).collect();
    let is_unique = same_name.len() == 1 && !calendar.name.starts_with('-');
    let argument = if is_unique { shell_quote(&calendar.name) } else { calendar.id.to_string() };
    let fix = if calendar.url().is_some() {
        format!("pd calendar set {argument}")
    } else {
        let users: Vec<&str> =
            same_name.iter().flat_map(|other| &other.users).map(|user| user.as_str()).collect();
        format!(
            "pd calendar import FILE --name={} --user {}",
            shell_quote(&calendar.name),
            users.join(" --user ")
        )
    };
    let summary = format!(
        "calendar {}: every event takes all of its users off call, but {cause}; run `{fix} --events auto --people \
         auto` to filter it, or `pd calendar set {argument} --events all` to keep it as it is",
        calendar.name
    );
    Some(Finding::at_all_times(WARNING, "calendar_doubtful", summary, view.head(calendar)))
}
