//! The status hint about incidents that have reached no one. Such incidents do not make a server unhealthy, because
//! no other server could do better.

use std::collections::BTreeSet;

use pd_domain::incident::{Incident, LogEntryKind, NotifyOutcome};
use pd_domain::state::State;
use pd_domain::user::Channel;

/// Maximum number of unreached incidents to search, newest first. The limit is needed because the status is
/// computed often.
const INCIDENTS_SEARCHED: usize = 200;

pub(super) fn hint(state: &State, channels: &BTreeSet<Channel>) -> Option<String> {
    // Prefer an incident that does not come from self-monitoring. A failing provider also opens a self-monitoring
    // incident. That incident is newer, and it may reach no one for an unrelated reason.
    let mut newest = state.reached_nobody.iter().rev().take(INCIDENTS_SEARCHED);
    let preferred = newest
        .find(|number| state.incidents.get(*number).is_some_and(|incident| !is_self_monitoring(incident)));
    let number = *preferred.or(state.reached_nobody.get_max())?;
    let others = match state.reached_nobody.len() - 1 {
        0 => String::new(),
        count => format!(" and {count} more"),
    };
    let error = state.incidents.get(&number).and_then(|incident| latest_error(incident, channels));
    let error = error.map(|error| format!(" ({error})")).unwrap_or_default();
    let next = if state.has_format_8() {
        "pd keeps retrying".to_owned()
    } else {
        format!(
            "page again with `pd escalate {number} --level 1`, or run `pd store upgrade` for automatic retries"
        )
    };
    Some(format!(
        "nobody could be notified of incident #{number}{others}{error}: see `pd explain {number}` and fix the cause; {next}"
    ))
}

/// Whether pd opened the incident about itself. A missed heartbeat has the same key prefix, but is about a user's job.
fn is_self_monitoring(incident: &Incident) -> bool {
    let Some(key) = incident.key() else { return false };
    key.as_str().starts_with("pd/") && !key.is_for_heartbeat()
}

/// Returns the first error of the most recent escalation attempt that had errors. Later errors in an attempt come
/// from fallbacks, such as the last resort.
fn latest_error<'a>(incident: &'a Incident, channels: &BTreeSet<Channel>) -> Option<&'a str> {
    let mut error = None;
    for entry in incident.timeline.iter().rev() {
        match &entry.what {
            LogEntryKind::Escalated { reason, .. } if reason.starts_escalation() && error.is_some() => break,
            LogEntryKind::AttemptFailed { user, channel, reason, .. }
            | LogEntryKind::Notified {
                user,
                channel,
                outcome:
                    NotifyOutcome::Failed { reason }
                    | NotifyOutcome::Unknown { reason }
                    | NotifyOutcome::Undelivered { reason, .. },
                ..
            } => {
                // A channel that was never set up says less than the failure of the user's next contact method.
                let has_later_error = error.is_some_and(|(later_user, _)| later_user == user);
                if channels.contains(channel) || !has_later_error {
                    error = Some((user, &**reason));
                }
            }
            _ => {}
        }
    }
    error.map(|(_, reason)| reason)
}
