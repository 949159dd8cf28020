//! Calendars that are given by a URL: the first reading, and the task that reads them again.

use std::sync::Arc;
use std::time::Duration;

use pd_base::zone::Zone;
use pd_base::{address, encoding};
use pd_domain::command::{Actor, Operation};
use pd_domain::schedule::{Calendar, CalendarUrl, Span};
use pd_wire::rest::analysis::Finding;

use super::{ical_import, ical_read};
use crate::deps::Deps;
use crate::on_call::check::WARNING;
use crate::rest::error::Error;
use crate::view::View;

const READ_EVERY: Duration = Duration::from_hours(1);
/// The wall clock is asked that often, since it goes on while a machine sleeps.
const CHECK_EVERY: Duration = Duration::from_secs(10);
const BYTES_MAX: usize = 15 << 20;

/// A URL as calendar programs give it.
pub(super) fn parse(typed: &str) -> Result<String, Error> {
    let url = match typed.trim().split_once("://") {
        Some((scheme, rest)) if ["webcal", "webcals"].contains(&&*scheme.to_lowercase()) => {
            format!("https://{rest}")
        }
        _ => typed.to_owned(),
    };
    address::url(&url)
        .map_err(|refused| Error::invalid(format!("calendar.url: {}: {}", refused.why, refused.cure)))
}

pub(super) async fn download(deps: &Deps, url: &str) -> Result<String, String> {
    Ok(encoding::decode(&deps.downloads.read(url, BYTES_MAX).await?, None).text.into_owned())
}

pub(super) fn seal(deps: &Deps, url: &str, zone: &Zone) -> Result<CalendarUrl, Error> {
    let key = deps.keyring.new_user_key(&*deps.ids);
    let address =
        deps.keyring.seal(&key, url, &*deps.ids).map_err(|error| Error::internal(error.to_string()))?;
    Ok(CalendarUrl { key, address, time_zone: zone.name().into(), failure: None })
}

pub(super) fn host(view: &View<'_>, url: &CalendarUrl) -> Option<String> {
    let url = url::Url::parse(&view.keyring.open(&url.key, &url.address).ok()?).ok()?;
    url.host_str().map(str::to_owned)
}

pub(super) fn problem(calendar: &Calendar) -> Option<String> {
    let failure = calendar.url()?.failure.as_ref()?;
    Some(format!("not read since {}: {}", failure.since.to_iso(), failure.reason))
}

/// For `pd check`.
pub(crate) fn unread(view: &View<'_>) -> Vec<Finding> {
    let finding = |calendar: &Arc<Calendar>| {
        let summary = format!(
            "the calendar {} was {}; its earlier absences still count",
            calendar.name,
            problem(calendar)?
        );
        Some(Finding::at_all_times(WARNING, "calendar_unread", summary, view.head(&**calendar)))
    };
    view.state.calendars.values().filter_map(finding).collect()
}

/// Reads all calendars with a URL, each hour. Every process does, and writes only what is new.
pub async fn read_calendars(mut deps: Deps) {
    // Most installations have none, and need no timer.
    let mut calendars = deps.incidents.borrow().calendars.clone();
    while calendars.values().all(|it| it.url().is_none()) {
        let Ok(state) = deps.incidents.wait_for(|state| !state.calendars.ptr_eq(&calendars)).await else {
            return;
        };
        calendars = state.calendars.clone();
    }
    loop {
        let (began, calendars) = (deps.clock.now(), deps.incidents.borrow().calendars.clone());
        for calendar in calendars.values() {
            read_again(&deps, calendar).await;
        }
        while (began..began.plus(READ_EVERY)).contains(&deps.clock.now()) {
            deps.clock.sleep(CHECK_EVERY).await;
        }
    }
}

async fn read_again(deps: &Deps, calendar: &Calendar) {
    let Some(url) = calendar.url() else { return };
    let result = absences(deps, url).await.map_err(Arc::from);
    if calendar.after_reading(&result, deps.clock.now()).is_none() {
        return;
    }
    let operation =
        Operation::RecordCalendar { id: calendar.id, address: url.address.fingerprint.clone(), result };
    if let Err(error) = deps.commands.submit(Actor::SERVER, None, operation).await {
        tracing::warn!(%error, calendar = %calendar.id, "cannot store a calendar; it is read again in an hour");
    }
}

async fn absences(deps: &Deps, url: &CalendarUrl) -> Result<Vec<Span>, String> {
    let address = deps.keyring.open(&url.key, &url.address).map_err(|error| error.to_string())?;
    let (text, zone, now) =
        (download(deps, &address).await?, Zone::named_or_utc(&url.time_zone), deps.clock.now());
    let read =
        tokio::task::spawn_blocking(move || ical_read::read(&text, &zone, now).map(|file| file.spans(&zone)));
    let mut absences = read.await.map_err(|error| error.to_string())??;
    ical_import::keep_earliest(&mut absences);
    Ok(absences)
}
