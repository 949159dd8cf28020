//! The plan of `pd setup`, as sentences.

use pd_base::time::Timestamp;
use pd_base::zone::Zone;
use pd_wire::configuration::{Configuration, DurationValue, Layer, Policy, Schedule, Service, User};

use crate::output::escape;

/// The channels of new users that send nothing until the server has a provider for them.
const NEED_PROVIDER: [&str; 3] = ["email", "sms", "phone"];

pub(super) fn describe(lines: &Configuration) -> String {
    let users = lines.users.as_deref().unwrap_or_default();
    let people = users.iter().map(person);
    let schedules =
        lines.schedules.iter().flatten().flat_map(|it| it.layers.iter().map(|layer| turns(it, layer)));
    let policies = lines.escalation_policies.iter().flatten().map(escalation);
    let services = lines.services.iter().flatten().flat_map(service);
    let sentences = people.chain(schedules).chain(policies).chain(services);
    sentences.fold("The plan:".to_owned(), |text, sentence| format!("{text}\n  {}", escape(&sentence)))
}

/// Names the users whom no message can reach, if only the channels in `provided` have a provider.
pub(super) fn unreachable(lines: &Configuration, provided: &[String]) -> Option<String> {
    let works = |channel: &str| !NEED_PROVIDER.contains(&channel) || provided.iter().any(|it| it == channel);
    let is_reached = |user: &&User| user.contact_methods.iter().flatten().any(|method| works(&method.kind));
    let names: Vec<_> =
        lines.users.iter().flatten().filter(|it| !is_reached(it)).map(|it| &*it.name).collect();
    (!names.is_empty()).then(|| {
        escape(&format!(
            "{} cannot be reached yet, since the server has no provider for their messages: configure a mail relay or \
             Twilio, or add an app by `pd user contact add USER ntfy URL`",
            names.join(", ")
        ))
    })
}

fn person(user: &User) -> String {
    let channels: Vec<_> = user.contact_methods.iter().flatten().map(|method| &*method.kind).collect();
    format!("{} <{}> is paged by {}.", user.name, user.email, channels.join(", "))
}

fn turns(schedule: &Schedule, layer: &Layer) -> String {
    format!(
        "In the schedule {}, they take turns of {}{}. The first user's began on {}.",
        schedule.name,
        length(&layer.turn),
        if layer.working_days { ", a weekend with its Friday" } else { "" },
        Zone::named_or_utc(&schedule.time_zone)
            .format_with_zone(Timestamp::parse(&layer.rotation_start).unwrap_or_default()),
    )
}

fn escalation(policy: &Policy) -> String {
    let wait = policy.levels.first().map(|level| length(&level.delay)).unwrap_or_default();
    format!("The policy {} pages who is on call, and after {wait} without an answer everybody.", policy.name)
}

fn service(service: &Service) -> Vec<String> {
    let senders = service.integrations.iter().flatten().filter_map(|it| it.kind.as_deref());
    let from: String = senders.map(|sender| format!(" gets alerts from {sender}, and")).collect();
    let head =
        format!("The service {}{from} pages by the policy {}.", service.name, service.escalation_policy);
    let window = service.grouping.as_ref().and_then(|grouping| grouping.within.as_ref());
    let grouping = window
        .map(|it| format!("Its alerts of one name are one incident, while they come within {}.", length(it)));
    [head].into_iter().chain(grouping).collect()
}

fn length(value: &DurationValue) -> String {
    match value {
        DurationValue::Seconds(seconds) => format!("{seconds}s"),
        DurationValue::Text(text) => text.clone(),
    }
}
