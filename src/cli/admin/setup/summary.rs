//! Describes the `pd setup` plan in plain sentences.

use pd_base::time::Timestamp;
use pd_base::zone::Zone;
use pd_commands::output::escape;
use pd_wire::configuration::{Configuration, DurationValue, Layer, Policy, Schedule, Service, User};

use super::first_user::OWN_SERVICE;

/// The channels that setup can assign to new users but that need a provider on the server in order to work.
const NEED_PROVIDER: [&str; 3] = ["email", "sms", "phone"];

pub(super) fn describe(plan: &Configuration) -> String {
    let users = plan.users.as_deref().unwrap_or_default();
    let people = users.iter().map(person);
    let schedules = plan
        .schedules
        .iter()
        .flatten()
        .flat_map(|schedule| schedule.layers.iter().map(|layer| rotation(schedule, layer)));
    let policies = plan.escalation_policies.iter().flatten().map(escalation);
    let services = plan.services.iter().flatten().flat_map(service);
    let sentences = people.chain(schedules).chain(policies).chain(services);
    sentences.fold("Plan:".to_owned(), |text, sentence| format!("{text}\n  {}", escape(&sentence)))
}

/// Returns a warning that lists the users who cannot be reached. `provided` lists the channels that have a
/// provider.
pub(super) fn unreachable(plan: &Configuration, provided: &[String]) -> Option<String> {
    let works =
        |channel: &str| !NEED_PROVIDER.contains(&channel) || provided.iter().any(|name| name == channel);
    let is_reached = |user: &&User| user.contact_methods.iter().flatten().any(|method| works(&method.kind));
    let names: Vec<_> =
        plan.users.iter().flatten().filter(|user| !is_reached(user)).map(|user| &*user.name).collect();
    (!names.is_empty()).then(|| {
        escape(&format!(
            "{} cannot be reached yet, because no notification provider is configured for their contact \
             methods; set up an SMTP relay or Twilio, or add push notifications with `pd user contact add \
             USER ntfy URL`",
            names.join(", ")
        ))
    })
}

fn person(user: &User) -> String {
    let channels: Vec<_> = user.contact_methods.iter().flatten().map(|method| &*method.kind).collect();
    format!("{} <{}> is paged via {}.", user.name, user.email, channels.join(", "))
}

fn rotation(schedule: &Schedule, layer: &Layer) -> String {
    let frequency = match length(&layer.turn).as_str() {
        "7d" => "weekly".to_owned(),
        "1d" | "24h" => "daily".to_owned(),
        other => format!("every {other}"),
    };
    format!(
        "Schedule {} rotates {frequency}{}. The first user's shift started on {}.",
        schedule.name,
        if layer.working_days { ", and Friday's shift includes the weekend" } else { "" },
        Zone::named_or_utc(&schedule.time_zone)
            .format_with_zone(Timestamp::parse(&layer.rotation_start).unwrap_or_default()),
    )
}

fn escalation(policy: &Policy) -> String {
    let wait = policy.levels.first().map(|level| length(&level.delay)).unwrap_or_default();
    format!(
        "Escalation policy {} pages the on-call user, then everyone if nobody acknowledges within {wait}.",
        policy.name
    )
}

fn service(service: &Service) -> Vec<String> {
    let sources = service.integrations.iter().flatten().filter_map(|integration| integration.kind.as_deref());
    let from: String = sources.map(|source| format!(" receives alerts from {source} and")).collect();
    let purpose = if service.name == OWN_SERVICE { ", on which pd reports its own problems," } else { "" };
    let head = format!(
        "Service {}{purpose}{from} uses escalation policy {}.",
        service.name, service.escalation_policy
    );
    let window = service.grouping.as_ref().and_then(|grouping| grouping.within.as_ref());
    let grouping = window.map(|window| {
        format!(
            "Alerts with the same name that arrive within {} are grouped into one incident.",
            length(window)
        )
    });
    [head].into_iter().chain(grouping).collect()
}

fn length(value: &DurationValue) -> String {
    match value {
        DurationValue::Seconds(seconds) => format!("{seconds}s"),
        DurationValue::Text(text) => text.clone(),
    }
}
