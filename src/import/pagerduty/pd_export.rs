//! Adds the settings that PagerDuty's API does not expose, using the export of another `pd` server.

use pd_domain::query::privacy::placeholder_id;
use pd_wire::configuration::Configuration;

use super::Account;
use super::orchestrations::unsilence;
use crate::builder::Builder;
use crate::layers::seconds;

/// Parses the source's export. Returns `None` if the source is not a `pd` server. If the export cannot be parsed,
/// as happens when it is from a newer release, reports the problem and returns `None`.
pub(super) fn export(out: &mut Builder, account: &Account) -> Option<Configuration> {
    let unreadable = |error| {
        let reason = format!(
            "cannot read the source's export ({error}); run the import with the same pd release as the source"
        );
        out.note("event rules, pauses, heartbeats, team channels and forwards", &reason);
    };
    serde_json::from_value(account.export.clone()?).map_err(unreadable).ok()
}

pub(super) fn add(out: &mut Builder, export: Configuration) {
    let mut services = out.file.services.take().unwrap_or_default();
    for exported in export.services.into_iter().flatten() {
        let Some(service) = services.iter_mut().find(|service| service.name == exported.name) else {
            continue;
        };
        service.auto_pause = exported.auto_pause;
        service.grouping = exported.grouping;
        service.orchestration = exported.orchestration;
        service.event_rules = exported.event_rules.filter(|rules| !rules.is_empty());
    }
    let is_imported = |name: &String| services.iter().any(|service| service.name == *name);
    for mut heartbeat in export.heartbeats.into_iter().flatten() {
        if !is_imported(&heartbeat.service) {
            out.skip(&heartbeat.name, "heartbeats whose service was not imported");
            continue;
        }
        if heartbeat.key.take_if(|key| placeholder_id(key).is_some()).is_some() {
            out.skip(&heartbeat.name, "heartbeat keys that this token cannot read");
        }
        out.file.heartbeats.get_or_insert_default().push(heartbeat);
    }
    let rules = export.event_rules.unwrap_or_default();
    if rules.iter().flat_map(|rule| &rule.route).all(is_imported) {
        out.file.event_rules = Some(rules).filter(|rules| !rules.is_empty());
    } else {
        out.note("global event rules", "one of them routes to a service that was not imported");
        services.iter_mut().for_each(|service| unsilence(out, service));
    }
    out.file.services = Some(services);
    export.team_channels.iter().flatten().for_each(|channel| out.skip(&channel.name, "team channels"));
    export.forwards.iter().flatten().for_each(|forward| out.skip(&forward.name, "forwards"));
    for user in export.users.iter().flatten() {
        let delays =
            user.notification_rules.iter().flatten().flat_map(|rule| rule.delay.iter().chain(&rule.before));
        if delays.map(seconds).any(|seconds| !seconds.is_multiple_of(60)) {
            out.skip(&user.email, "notification rule delays with seconds (rounded up to whole minutes)");
        }
    }
}
