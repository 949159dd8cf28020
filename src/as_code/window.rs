//! Exports and reads the maintenance windows in configuration files.

use std::collections::BTreeSet;
use std::sync::Arc;

use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use pd_base::zone::Zone;
use pd_domain::command::desired::{Deletion, Desired, DesiredWindow};
use pd_domain::object::fold_name;
use pd_domain::service::Service;
use pd_domain::service::maintenance::{MaintenanceWindow, Weekly, WindowChange};
use pd_wire::configuration as file;

use super::event_rule::condition;
use super::object::{ConfigObject, List};
use super::reader::{Reader, path_of};
use super::text::{day, days, format_duration, seconds_of_day, time_of_day, timestamp};
use super::{ConfigContext, Secrets};

impl ConfigObject for MaintenanceWindow {
    type File = file::Window;
    const ALLOWS_DUPLICATE_NAMES: bool = true;

    const LIST: List<file::Window> = |file| &mut file.maintenance_windows;
    const NAME: fn(&file::Window) -> &str = |window| &window.description;
    const DELETION: fn(Self::Id) -> Deletion = Deletion::Window;

    fn export(&self, cx: ConfigContext<'_>, _: Secrets<'_>) -> file::Window {
        let weekly = self.weekly.as_ref().map(|weekly| file::Weekly {
            time_zone: weekly.time_zone.to_string(),
            days: weekly.days.iter().map(|number| day(*number)).collect(),
            start: time_of_day(u32::from(weekly.minute) * 60),
            duration: format_duration(weekly.duration),
            until: weekly.until.map(Timestamp::to_iso),
        });
        // The start and end of a recurring window advance automatically, so they are not exported.
        let once = weekly.is_none();
        file::Window {
            description: self.description.to_string(),
            services: self.services.iter().map(|id| cx.name::<Service>(*id)).collect(),
            include_protected_teams: self.include_protected_teams,
            when: self.condition.as_ref().map(|condition| condition.source().to_string()),
            start: once.then(|| self.start.to_iso()),
            end: once.then(|| self.end.to_iso()),
            weekly,
        }
    }

    fn read(reader: &mut Reader<'_>, index: usize, window: &file::Window) {
        let path = if window.description.trim().is_empty() {
            format!("maintenance_windows[{index}]")
        } else {
            path_of(Kind::Window, &window.description)
        };
        let utc = Zone::utc();
        let time = |text: &str| timestamp(&utc, text);
        let start = reader.field(&path, "start", window.start.as_deref(), time);
        let end = reader.field(&path, "end", window.end.as_deref(), time);
        let weekly =
            window.weekly.as_ref().and_then(|weekly| reader.weekly(&format!("{path}.weekly"), weekly));
        let last = weekly.as_ref().map_or(end, |weekly| weekly.until);
        if last.is_some_and(|last| last <= reader.cx.now) {
            return reader.config.notes.push(format!("{path}: ignored because it has already ended"));
        }
        let cx = reader.cx;
        let services = folded(window.services.iter().cloned());
        let has_same_services =
            |existing: &Self| folded(existing.services.iter().map(|id| cx.name::<Service>(*id))) == services;
        if window.weekly.is_none() {
            let same_name = cx.state.windows.with_name(&window.description).map(|existing| &**existing);
            let similar: Vec<&Self> = same_name.filter(|existing| has_same_services(existing)).collect();
            match (earlier_end(&similar, start, end, cx.now), start) {
                // Do not reopen the window. The user who ended it wants paging to resume, and applying an unchanged
                // file must not suppress pages again.
                (Some(ended), Some(_)) => {
                    return reader.config.notes.push(format!(
                        "{path}: ignored because it already ended at {}; to run it again, change `start`",
                        ended.to_iso()
                    ));
                }
                // Without a start time, the entry cannot be distinguished from a new window, so apply it and add a
                // note.
                (Some(ended), None) => reader.config.notes.push(format!(
                    "{path}: ended at {}, but this file starts it again, so new incidents will not page; to keep \
                     it ended, remove it from the file",
                    ended.to_iso()
                )),
                (None, _) => {}
            }
        }
        let nth = reader.match_existing(window, |existing: &Self| {
            let is_same_time = existing.weekly == weekly && (weekly.is_some() || Some(existing.end) == end);
            is_same_time && has_same_services(existing)
        });
        let desired = DesiredWindow {
            description: window.description.trim().into(),
            nth,
            services: window.services.iter().map(|name| Arc::from(name.trim())).collect(),
            change: WindowChange {
                condition: Some(condition(window.when.as_deref())),
                start,
                end,
                weekly: Some(weekly),
                include_protected_teams: Some(window.include_protected_teams),
                ..WindowChange::default()
            },
        };
        reader.push(path, Desired::Window(Box::new(desired)));
    }

    fn has_ended(&self, now: Timestamp) -> bool {
        self.is_past(now)
    }
}

/// If a one-time window from a file has already run and is not currently open, returns the time at which it ended.
/// `similar` holds the existing windows with the same description and services.
fn earlier_end(
    similar: &[&MaintenanceWindow],
    start: Option<Timestamp>,
    end: Option<Timestamp>,
    now: Timestamp,
) -> Option<Timestamp> {
    // Compare the times in their exported form, because a stored time can be more precise.
    let has_same_start =
        |existing: &MaintenanceWindow| start.is_none_or(|start| start.to_iso() == existing.start.to_iso());
    let is_open = similar
        .iter()
        .any(|existing| !existing.is_past(now) && (has_same_start(existing) || Some(existing.end) == end));
    if is_open {
        return None;
    }
    similar.iter().filter(|existing| has_same_start(existing)).map(|existing| existing.end).max()
}

fn folded(names: impl Iterator<Item = String>) -> BTreeSet<String> {
    names.map(|name| fold_name(&name)).collect()
}

impl Reader<'_> {
    fn weekly(&mut self, path: &str, weekly: &file::Weekly) -> Option<Weekly> {
        let days = self.field(path, "days", Some(&*weekly.days), days);
        let minute = self.field(path, "start", Some(&*weekly.start), |text| {
            let seconds = seconds_of_day(text)?;
            let whole = u16::try_from(seconds / 60).ok().filter(|_| seconds.is_multiple_of(60));
            whole.ok_or_else(|| format!("`{text}` is not a whole minute"))
        });
        let length = self.duration(path, "duration", Some(&weekly.duration));
        let time_zone = self.zone(path, &weekly.time_zone)?;
        let zone = Zone::named_or_utc(&time_zone);
        let until = self.field(path, "until", weekly.until.as_deref(), |text| timestamp(&zone, text));
        Some(Weekly { time_zone, days: days?, minute: minute?, duration: length?, until })
    }
}
