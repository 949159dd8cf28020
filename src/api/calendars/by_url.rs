//! Calendars that are imported from a URL: the initial download, and the task that refreshes them.

use std::sync::Arc;
use std::time::Duration;

use pd_base::zone::Zone;
use pd_base::{address, encoding};
use pd_domain::access::actor::Actor;
use pd_domain::command::Operation;
use pd_domain::on_call::schedule::calendar_absences::USERS_MAX;
use pd_domain::on_call::schedule::{Calendar, CalendarUrl, ReadingDetails};
use pd_domain::span::Span;
use pd_ical::FileAbsences;

use super::selection::{self, Audience, Selection};
use crate::deps::Deps;
use crate::rest::error::Error;
use crate::view::View;

const REFRESH_INTERVAL: Duration = Duration::from_hours(1);
/// How often to check the wall clock to see if a refresh is due. Unlike a timer, the wall clock keeps running while
/// the machine is suspended.
const CHECK_EVERY: Duration = Duration::from_secs(10);
const BYTES_MAX: usize = 15 << 20;

/// Parses a calendar subscription URL, which may use the `webcal://` scheme.
pub(super) fn parse(typed: &str) -> Result<String, Error> {
    let url = match typed.trim().split_once("://") {
        Some((scheme, rest)) if ["webcal", "webcals"].contains(&&*scheme.to_lowercase()) => {
            format!("https://{rest}")
        }
        _ => typed.to_owned(),
    };
    address::url(&url).map_err(|error| Error::invalid(format!("calendar.url: {}: {}", error.why, error.hint)))
}

pub(super) async fn download(deps: &Deps, url: &str, user_agent: Option<&str>) -> Result<String, String> {
    let bytes = deps.downloads.read(url, user_agent, BYTES_MAX).await.map_err(|reason| {
        let host = url::Url::parse(url).ok().and_then(|url| url.host_str().map(str::to_owned));
        if user_agent.is_none() && host.is_some_and(|host| host.starts_with("outlook.")) {
            format!("{reason}; Outlook may accept only browsers, so try --user-agent 'Mozilla/5.0 (Linux) Chrome/139'")
        } else {
            reason
        }
    })?;
    Ok(encoding::decode(&bytes, None).text.into_owned())
}

/// Rejects a truncated download. Storing a partial feed would put users back on call if their events were cut off.
pub(super) fn require_complete(file: &FileAbsences) -> Result<(), String> {
    if file.is_truncated {
        return Err("the download is incomplete: END:VCALENDAR is missing".to_owned());
    }
    Ok(())
}

pub(super) fn seal(deps: &Deps, url: &str, zone: &Zone) -> Result<CalendarUrl, Error> {
    let key = deps.keyring.new_user_key(&*deps.ids);
    let address =
        deps.keyring.seal(&key, url, &*deps.ids).map_err(|error| Error::internal(error.to_string()))?;
    Ok(CalendarUrl {
        key,
        address,
        time_zone: zone.name().into(),
        failure: None,
        uses_user_zones: false,
        user_agent: None,
        doubtful_events: None,
        added_by: None,
    })
}

pub(super) fn open(deps: &Deps, url: &CalendarUrl) -> Result<String, String> {
    deps.keyring.open(&url.key, &url.address).map_err(|error| error.to_string())
}

/// Returns the time zone of all-day events, or `None` if each user's own zone applies.
pub(super) fn zone(url: &CalendarUrl) -> Option<Zone> {
    (!url.uses_user_zones).then(|| Zone::named_or_utc(&url.time_zone))
}

pub(super) fn host(view: &View<'_>, url: &CalendarUrl) -> Option<String> {
    let url = url::Url::parse(&view.keyring.open(&url.key, &url.address).ok()?).ok()?;
    url.host_str().map(str::to_owned)
}

pub(super) fn problem(calendar: &Calendar) -> Option<String> {
    let failure = calendar.url()?.failure.as_ref()?;
    Some(format!("not synced since {}: {}", failure.since.to_iso(), failure.reason))
}

/// Refreshes URL-based calendars once an hour. Every process does this, but a process writes only if a calendar has
/// changed.
pub async fn read_calendars(mut deps: Deps) {
    // Most installations have no URL-based calendars, so wait until there is one before starting a timer.
    let mut calendars = deps.incidents.borrow().calendars.clone();
    while calendars.values().all(|calendar| calendar.url().is_none()) {
        let Ok(state) = deps.incidents.wait_for(|state| !state.calendars.ptr_eq(&calendars)).await else {
            return;
        };
        calendars = state.calendars.clone();
    }
    loop {
        let began = deps.clock.now();
        let calendars = deps.incidents.borrow().calendars.clone();
        for calendar in calendars.values() {
            refresh(&deps, calendar).await;
        }
        while (began..began.plus(REFRESH_INTERVAL)).contains(&deps.clock.now()) {
            deps.clock.sleep(CHECK_EVERY).await;
        }
    }
}

async fn refresh(deps: &Deps, calendar: &Calendar) {
    let Some(url) = calendar.url() else { return };
    let (result, details) = match absences(deps, calendar, url).await {
        Ok((absences, details)) => (Ok(absences), details),
        Err(reason) => (Err(Arc::from(reason)), None),
    };
    if calendar.after_refresh(&result, details.as_deref(), deps.clock.now()).is_none() {
        return;
    }
    let address = url.address.fingerprint.clone();
    let operation = Operation::RecordCalendar { id: calendar.id, address, result, details };
    if let Err(error) = deps.commands.submit(Actor::SERVER, None, operation).await {
        tracing::warn!(%error, calendar = %calendar.id, "failed to store calendar; retrying in an hour");
    }
}

async fn absences(
    deps: &Deps,
    calendar: &Calendar,
    url: &CalendarUrl,
) -> Result<(Vec<Span>, Option<Box<ReadingDetails>>), String> {
    let text = download(deps, &open(deps, url)?, url.user_agent.as_deref()).await?;
    let state = Arc::clone(&deps.incidents.borrow());
    let keyring = Arc::clone(&deps.keyring);
    let now = deps.clock.now();
    let users = if calendar.has_all_users() && state.users.len() <= USERS_MAX {
        state.users.keys().copied().collect()
    } else {
        calendar.users.clone()
    };
    let audience = Audience { users, filter: calendar.filter.clone(), zone: zone(url) };
    let calendar = calendar.clone();
    let read = tokio::task::spawn_blocking(move || {
        if !state.has_format_7() {
            let zone = audience.first_zone(&state);
            let file = pd_ical::read(&text, &zone, now)?;
            require_complete(&file)?;
            let mut absences = file.spans(&zone);
            selection::keep_earliest(&mut absences);
            return Ok((absences, None));
        }
        let selection = Selection::read(&text, &audience, &state, &keyring, now)?;
        require_complete(&selection.file)?;
        let absences = selection.absences(&audience, &state);
        // Keep the count of reassigned events until a user confirms the filter. A later refresh that reassigns
        // nothing must not reset the count.
        let reassigned = selection.reassigned_events(&calendar, &absences, &audience, &state);
        let reassigned =
            calendar.url().and_then(|url| url.doubtful_events).max((reassigned > 0).then_some(reassigned));
        let details = ReadingDetails {
            filter: audience.filter,
            users: audience.users,
            user_absences: absences.individual,
            doubtful_events: selection.doubtful_events.or(reassigned),
        };
        Ok((absences.shared, Some(Box::new(details))))
    });
    read.await.map_err(|error| error.to_string())?
}
