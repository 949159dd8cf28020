//! Heartbeats in configuration files. Their ping data is not included.

use pd_base::address;
use pd_base::kind::Kind;
use pd_domain::command::desired::{Deletion, Desired, DesiredHeartbeat};
use pd_domain::service::Service;
use pd_domain::service::cron::Cron;
use pd_domain::service::heartbeat::{Heartbeat, HeartbeatChange};
use pd_wire::configuration as file;

use super::object::{ConfigObject, List};
use super::reader::{Reader, path_of};
use super::text::format_duration;
use super::{ConfigContext, Secrets};

impl ConfigObject for Heartbeat {
    type File = file::Heartbeat;
    const LIST: List<file::Heartbeat> = |file| &mut file.heartbeats;
    const NAME: fn(&file::Heartbeat) -> &str = |heartbeat| &heartbeat.name;
    const DELETION: fn(Self::Id) -> Deletion = Deletion::Heartbeat;

    fn export(&self, cx: ConfigContext<'_>, secrets: Secrets<'_>) -> file::Heartbeat {
        file::Heartbeat {
            name: self.name.to_string(),
            service: cx.name::<Service>(self.service),
            period: self.cron.is_none().then(|| format_duration(self.period)),
            cron: self.cron.as_ref().map(|cron| cron.expression.to_string()),
            time_zone: self.cron.as_ref().map(|cron| cron.time_zone.to_string()),
            grace: Some(format_duration(self.grace)),
            max_runtime: self.max_runtime.map(format_duration),
            paused: Some(self.paused),
            key: secrets.key(self.key),
        }
    }

    fn read(reader: &mut Reader<'_>, _: usize, heartbeat: &file::Heartbeat) {
        let path = path_of(Kind::Heartbeat, &heartbeat.name);
        let period = reader.duration(&path, "period", heartbeat.period.as_ref());
        let cron = reader.check(&path, cron_of(heartbeat.cron.as_deref(), heartbeat.time_zone.as_deref()));
        if heartbeat.period.is_none() && heartbeat.cron.is_none() {
            reader.report(&path, "either `period` or `cron` is required");
        }
        let grace = reader.duration(&path, "grace", heartbeat.grace.as_ref());
        let max_runtime = reader.duration(&path, "max_runtime", heartbeat.max_runtime.as_ref());
        let key = reader.key(&path, heartbeat.key.as_deref());
        let (Some(cron), Some((key, is_key_generated))) = (cron, key) else { return };
        let change = HeartbeatChange {
            name: None,
            period,
            cron,
            grace: Some(grace.unwrap_or_else(|| Heartbeat::default_grace(period.unwrap_or_default()))),
            max_runtime: Some(max_runtime),
            paused: heartbeat.paused,
        };
        let name = heartbeat.name.trim().into();
        let service = heartbeat.service.trim().into();
        let desired = DesiredHeartbeat { name, service, key, is_key_generated, change };
        reader.push(path, Desired::Heartbeat(Box::new(desired)));
    }
}

/// Combines a cron expression with its time zone, which defaults to UTC.
///
/// # Errors
/// Returns an error if the time zone is unknown or is given without an expression.
pub fn cron_of(expression: Option<&str>, zone: Option<&str>) -> Result<Option<Cron>, String> {
    let Some(expression) = expression else {
        return zone.map_or(Ok(None), |_| Err("time_zone: only valid with `cron`; remove it".to_owned()));
    };
    let zone = address::time_zone(zone.unwrap_or("UTC")).map_err(|error| format!("time_zone: {error}"))?;
    Ok(Some(Cron { expression: expression.trim().into(), time_zone: zone.into() }))
}
