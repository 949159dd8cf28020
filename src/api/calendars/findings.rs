//! The findings that `pd check` reports for calendars.

use pd_base::encoding::shell_quote;
use pd_domain::on_call::schedule::Calendar;
use pd_domain::on_call::schedule::calendar_absences::{CalendarWarning, Reassignment, USERS_MAX};
use pd_wire::rest::analysis::Finding;

use super::by_url;
use crate::view::View;
use crate::view::analysis_text::WARNING;

pub(crate) fn all(view: &View<'_>) -> Vec<Finding> {
    let calendars = view.state.calendars.values();
    let checks = [unread, doubtful, reassigned, missing_users];
    calendars.flat_map(|calendar| checks.map(|check| check(view, calendar))).flatten().collect()
}

fn unread(view: &View<'_>, calendar: &Calendar) -> Option<Finding> {
    let problem = by_url::problem(calendar)?;
    let summary =
        format!("calendar {}: {problem}; previously imported time off still applies", calendar.name);
    Some(Finding::at_all_times(WARNING, "calendar_unread", summary, view.head(calendar)))
}

fn doubtful(view: &View<'_>, calendar: &Calendar) -> Option<Finding> {
    let cause = match calendar.warning(view.now)? {
        CalendarWarning::Events(1) => {
            "1 upcoming event looks like work or someone else's time off".to_owned()
        }
        CalendarWarning::Events(count) => {
            format!("{count} upcoming events look like work or someone else's time off")
        }
        CalendarWarning::Meetings => "some events are as short as meetings".to_owned(),
        CalendarWarning::SharedLeave => "some events are as long as one person's vacation".to_owned(),
        CalendarWarning::TooManyHolidays => "it has more events than a year has public holidays".to_owned(),
    };
    let summary = format!(
        "calendar {}: every event takes all of its users off call, but {cause}; run `{} --events auto --people \
         auto` to filter it, or `pd calendar set {} --events all` to keep it as it is",
        calendar.name,
        reread_command(view, calendar),
        argument(view, calendar)
    );
    Some(Finding::at_all_times(WARNING, "calendar_doubtful", summary, view.head(calendar)))
}

fn reassigned(view: &View<'_>, calendar: &Calendar) -> Option<Finding> {
    let is_shared = calendar.users.len() > 1 || view.state.calendars.with_name(&calendar.name).count() > 1;
    let reassignment = calendar.reassignment(is_shared, view.now)?;
    let command = reread_command(view, calendar);
    let problem = match reassignment {
        Reassignment::Done(count) => format!(
            "events that no longer take all of its users off call, because they are not clearly about them: {count}; see \
             `pd calendar preview {}`, then run `{command} --people auto` to confirm, or use --people all to undo it",
            argument(view, calendar)
        ),
        Reassignment::Pending => format!(
            "it was imported before 0.5.0, when one person's leave could take all of its users off call; run `{command}` \
             to read it again"
        ),
    };
    let summary = format!("calendar {}: {problem}", calendar.name);
    Some(Finding::at_all_times(WARNING, "calendar_reassigned", summary, view.head(calendar)))
}

/// Reports users who are missing from a calendar that is meant for all users, unless the next refresh will add
/// them.
fn missing_users(view: &View<'_>, calendar: &Calendar) -> Option<Finding> {
    let missing = view.state.users.len().saturating_sub(calendar.users.len());
    let is_full = view.state.users.len() > USERS_MAX;
    if !calendar.has_all_users() || missing == 0 || (calendar.url().is_some() && !is_full) {
        return None;
    }
    let fix = if is_full {
        format!(
            "a calendar can have {USERS_MAX} users, so import the feed again under another name with --user for the others"
        )
    } else {
        format!("run `{}` to add them", reread_command(view, calendar))
    };
    let summary =
        format!("calendar {}: newer users whose time off is not read: {missing}; {fix}", calendar.name);
    Some(Finding::at_all_times(WARNING, "calendar_missing_users", summary, view.head(calendar)))
}

/// Returns the command-line argument that identifies the calendar: its name if that is unique, or else its ID.
/// Names can be ambiguous because an import creates one calendar per time zone, all with the same name.
fn argument(view: &View<'_>, calendar: &Calendar) -> String {
    let is_unique =
        view.state.calendars.with_name(&calendar.name).count() == 1 && !calendar.name.starts_with('-');
    if is_unique { shell_quote(&calendar.name) } else { calendar.id.to_string() }
}

fn reread_command(view: &View<'_>, calendar: &Calendar) -> String {
    if calendar.url().is_some() {
        return format!("pd calendar set {}", argument(view, calendar));
    }
    let same_name = view.state.calendars.with_name(&calendar.name);
    let users: Vec<String> =
        same_name.flat_map(|other| &other.users).map(|user| format!("--user {user}")).collect();
    let users = if calendar.has_all_users() { "--all-users".to_owned() } else { users.join(" ") };
    format!("pd calendar import FILE --name={} {users}", shell_quote(&calendar.name))
}
