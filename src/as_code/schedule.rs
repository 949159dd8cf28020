//! Schedules in configuration files. Overrides are not included.

use std::time::Duration;

use pd_base::kind::Kind;
use pd_base::zone::Zone;
use pd_domain::command::desired::{Deletion, Desired, DesiredLayer, DesiredSchedule};
use pd_domain::on_call::schedule::{Layer, Restriction, Schedule};
use pd_wire::configuration as file;

use super::object::{ConfigObject, List};
use super::reader::{Reader, each, names, path_of};
use super::text::{day, day_number, format_duration, seconds_of_day, time_of_day, timestamp};
use super::{ConfigContext, Secrets};

impl ConfigObject for Schedule {
    type File = file::Schedule;
    const LIST: List<file::Schedule> = |file| &mut file.schedules;
    const NAME: fn(&file::Schedule) -> &str = |schedule| &schedule.name;
    const DELETION: fn(Self::Id) -> Deletion = Deletion::Schedule;

    fn export(&self, cx: ConfigContext<'_>, _: Secrets<'_>) -> file::Schedule {
        let layer = |layer: &Layer| {
            let zone = Zone::named_or_utc(layer.time_zone.as_ref().unwrap_or(&self.time_zone));
            file::Layer {
                name: layer.name.to_string(),
                users: layer.users.iter().map(|id| cx.email(*id)).collect(),
                rotation_start: zone.to_iso(layer.rotation_virtual_start),
                turn: format_duration(layer.turn),
                working_days: layer.working_days,
                time_zone: layer.time_zone.as_deref().map(str::to_owned),
                start: Some(zone.to_iso(layer.start)),
                end: layer.end.map(|end| zone.to_iso(end)),
                restrictions: layer.restrictions.iter().map(restriction).collect(),
            }
        };
        file::Schedule {
            name: self.name.to_string(),
            description: self.description.as_deref().map(str::to_owned),
            time_zone: self.time_zone.to_string(),
            teams: cx.teams_of(self.id),
            layers: self
                .layers
                .iter()
                .filter(|layer| layer.end.is_none_or(|end| end > cx.now))
                .map(layer)
                .collect(),
        }
    }

    fn read(reader: &mut Reader<'_>, _: usize, schedule: &file::Schedule) {
        let path = path_of(Kind::Schedule, &schedule.name);
        let Some(zone) = reader.zone(&path, &schedule.time_zone) else { return };
        let zone = Zone::named_or_utc(&zone);
        let desired = DesiredSchedule {
            name: schedule.name.trim().into(),
            description: schedule.description.as_deref().map(Into::into),
            time_zone: zone.name().into(),
            layers: each(&format!("{path}.layers"), &schedule.layers, |path, layer| {
                reader.layer(path, &zone, layer)
            }),
            teams: schedule.teams.as_deref().map(names),
        };
        reader.push(path, Desired::Schedule(Box::new(desired)));
    }
}

fn restriction(restriction: &Restriction) -> file::Restriction {
    file::Restriction {
        day: restriction.day_of_week.map(day),
        start: time_of_day(restriction.start_seconds),
        duration: format_duration(Duration::from_secs(u64::from(restriction.duration_seconds))),
    }
}

impl Reader<'_> {
    fn layer(&mut self, path: &str, zone: &Zone, layer: &file::Layer) -> Option<DesiredLayer> {
        let users =
            each(&format!("{path}.users"), &layer.users, |path, email| self.user_fingerprint(path, email));
        let time_zone = layer.time_zone.as_ref().and_then(|name| self.zone(path, name));
        let zone = time_zone.as_ref().map_or_else(|| zone.clone(), |name| Zone::named_or_utc(name));
        let time = |text: &str| timestamp(&zone, text);
        let first = self.field(path, "rotation_start", Some(&*layer.rotation_start), time);
        let turn = self.duration(path, "turn", Some(&layer.turn));
        let start = self.field(path, "start", layer.start.as_deref(), time);
        let end = self.field(path, "end", layer.end.as_deref(), time);
        if end.is_some_and(|end| end <= self.cx.now) {
            self.config
                .notes
                .push(format!("{path}: `{}` is ignored because it has already ended", layer.name));
        }
        let restrictions = each(&format!("{path}.restrictions"), &layer.restrictions, |path, restriction| {
            self.restriction(path, restriction)
        });
        Some(DesiredLayer {
            name: layer.name.trim().into(),
            start,
            end,
            users,
            rotation_virtual_start: first?,
            turn: turn?,
            working_days: layer.working_days,
            time_zone,
            restrictions,
        })
    }

    fn restriction(&mut self, path: &str, restriction: &file::Restriction) -> Option<Restriction> {
        let day_of_week = self.field(path, "day", restriction.day.as_deref(), day_number);
        let start = self.field(path, "start", Some(&*restriction.start), seconds_of_day);
        let length = self.duration(path, "duration", Some(&restriction.duration))?;
        let duration = self.field(path, "duration", Some(length), |length| {
            let whole = u32::try_from(length.as_secs()).ok().filter(|_| length.subsec_nanos() == 0);
            whole.ok_or_else(|| "must be a whole number of seconds and at most one week".to_owned())
        });
        Some(Restriction { day_of_week, start_seconds: start?, duration_seconds: duration? })
    }
}
