//! Translates an account to configuration, and lists what cannot be translated.
//!
//! Users, policies and services have the same shape in `pd`, so they are added unchanged, without the builder's
//! adjustments.

use std::collections::BTreeSet;

use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use pd_wire::configuration::{DurationValue, Layer, Level, Policy, Restriction, Schedule};
use serde_json::{Value, json};

use super::services::Catalog;
use super::{
    Account, Names, day_name, history, minutes, orchestrations, pd_export, people, read, schedule_head,
    schedule_name, seconds, services, shifts, target, team_names, verbatim,
};
use crate::builder::{Builder, TARGETS_MAX};
use crate::field::{Field, id, items, number, text, time};
use crate::layers::Part;
use crate::{ImportedOverride, SourceId, SourceSchedule, TranslatedAccount, json};

const STRATEGIES: [(&str, bool); 2] = [("round_robin", true), ("assign_to_everyone", false)];

/// Translates an account, skipping anything that ended before `now`.
pub fn translate(account: &Account, now: Timestamp) -> TranslatedAccount {
    let mut builder = Builder::new(now);
    let out = &mut builder;
    report_unimported(out, account);
    let known = account.schedules.iter().chain(&account.shift_based);
    let missing = missing_schedules(account);
    let teams = names(out, Kind::Team, "team", &account.teams);
    for (id, name) in names(out, Kind::Schedule, "schedule", known.clone().chain(&missing)) {
        out.name_schedule(id, vec![name]);
    }
    let mut policies = names(out, Kind::Policy, "escalation policy", &account.policies);
    let services = names(out, Kind::Service, "service", &account.services);
    let export = pd_export::export(out, account);

    // If there are no objects of a kind, write an empty list instead of omitting the list.
    out.file.teams = Some(Vec::new());
    out.file.schedules = Some(Vec::new());
    out.file.users = Some(account.users.iter().map(|raw| read(out, "users", raw, people::user)).collect());
    account
        .teams
        .iter()
        .for_each(|raw| read(out, "teams", raw, |out, field| people::team(out, field, &teams)));
    account.schedules.iter().for_each(|raw| read(out, "schedules", raw, schedule));
    account.shift_based.iter().for_each(|raw| shifts::schedule(out, raw));
    missing.iter().for_each(|raw| empty_schedule(out, raw));
    overrides(out, account);
    let policy = |raw| read(out, "escalation policies", raw, |out, field| policy(out, field, &mut policies));
    out.file.escalation_policies = Some(account.policies.iter().filter_map(policy).collect());
    if account.export.is_none() {
        people::adjust_roles(out);
    }
    let mut catalog = Catalog::new(services, policies);
    services::services(out, account, &mut catalog);
    let window =
        |raw| read(out, "maintenance windows", raw, |out, field| services::window(out, field, &catalog));
    out.file.maintenance_windows = Some(account.windows.iter().filter_map(window).collect());
    let entry_points = orchestrations::translate(out, account, &catalog.services);
    if let Some(export) = export {
        pd_export::add(out, export);
    }
    super::catalog::translate(out, account, &catalog, &teams);
    history::alerts(out, &account.incidents, &catalog, &entry_points);

    // Skip the shift comparison if the source has time-off calendars. Calendars are not imported, so the imported
    // layers would differ from the source's shifts wherever someone has time off. The comparison would then replace
    // the layers with overrides.
    let has_absences = account.others.iter().any(|(kind, _)| *kind == "calendars");
    if has_absences {
        out.shifts_until = now;
    }
    let compared = known.filter_map(|schedule| {
        let names = out.schedule_names(&json::id(schedule)).to_vec();
        let caveats = Vec::from_iter(has_absences.then(|| "calendars".to_owned()));
        Some(SourceSchedule { names, shifts: shifts::rendered(out, schedule)?, caveats })
    });
    TranslatedAccount { schedules: compared.collect(), ..builder.finish() }
}

/// Reports the lists that could not be read in full, and the objects for which only the name was read.
fn report_unimported(out: &mut Builder, account: &Account) {
    for list in &account.truncated {
        out.note(list, "the API returns only the first 10,000 results");
    }
    for (list, reason) in &account.rejected {
        out.note(list, &format!("the API rejected the request: {reason}"));
    }
    for (kind, name) in &account.others {
        out.skip(name, &kind.replace('_', " "));
    }
}

/// Returns the schedules that policies refer to but the API did not return, without duplicates.
fn missing_schedules(account: &Account) -> Vec<Value> {
    let known = account.schedules.iter().chain(&account.shift_based);
    let mut known: BTreeSet<String> = known.map(json::id).collect();
    let rules = account.policies.iter().flat_map(|policy| json::items(&policy["escalation_rules"]));
    let targets = rules.flat_map(|rule| json::items(&rule["targets"]));
    let named = targets.filter(|target| {
        json::text(&target["type"]).starts_with("schedule") && target["summary"].is_string()
    });
    named
        .filter(|target| known.insert(json::id(target)))
        .map(|target| json!({"id": target["id"], "name": target["summary"]}))
        .collect()
}

/// Assigns each object a unique name, because configuration files refer to objects by name.
pub(super) fn names<'a>(
    out: &mut Builder,
    kind: Kind,
    noun: &str,
    objects: impl IntoIterator<Item = &'a Value>,
) -> Names {
    let named = |object: &Value| {
        let original = json::text(&object["name"]).trim();
        let name = out.free_name(kind, original);
        if name != original {
            let reason = format!("duplicate name; one was renamed to `{name}`");
            out.note(&format!("{noun} `{original}`"), &reason);
        }
        out.source_ids.insert(SourceId { kind, name: name.clone(), id: json::id(object) });
        (json::id(object), name)
    };
    objects.into_iter().map(named).collect()
}

/// Adds an empty placeholder for a schedule that is known only by name. This keeps the policies that use the
/// schedule valid, along with their services.
fn empty_schedule(out: &mut Builder, schedule: &Value) {
    let name = schedule_name(out, &json::id(schedule));
    let reason = "the API did not return this schedule, so it is created empty, with nobody on call";
    out.note(&format!("schedule `{name}`"), reason);
    out.schedule_part(Schedule { name, time_zone: "UTC".to_owned(), ..Schedule::default() }, Part::default());
}

fn schedule(out: &mut Builder, schedule: &Field) {
    let head = schedule_head(out, schedule);
    // The API lists the highest-priority layer first.
    let layers =
        items(&schedule["schedule_layers"]).rev().filter_map(|field| layer(out, field, &head.name)).collect();
    out.schedule_part(head, Part { layers, overrides: Vec::new() });
}

fn layer(out: &mut Builder, layer: &Field, schedule: &str) -> Option<Layer> {
    if time(&layer["end"]).is_some_and(|end| end <= out.now) {
        layer.mark_all_read();
        return None;
    }
    layer.ignore(&["rendered_schedule_entries", "rendered_coverage_percentage"]);
    let name = text(&layer["name"]).to_owned();
    let what = format!("layer `{name}` of schedule `{schedule}`");
    let mut users = Vec::new();
    for member in items(&layer["users"]) {
        match out.emails.get(&target(&member["user"])) {
            Some(email) => users.push(email.clone()),
            None => out.note(&what, "a user who no longer exists"),
        }
    }
    if users.is_empty() {
        layer.mark_all_read();
        out.note(&what, "the layer has no users");
        return None;
    }
    let restrictions = items(&layer["restrictions"]).map(|hours| {
        let is_weekly = hours["type"].one_of(&[("weekly_restriction", true), ("daily_restriction", false)]);
        Restriction {
            day: day_name(&hours["start_day_of_week"]).filter(|_| is_weekly == Some(true)),
            start: text(&hours["start_time_of_day"]).to_owned(),
            duration: DurationValue::Seconds(number(&hours["duration_seconds"])),
        }
    });
    Some(Layer {
        working_days: layer["working_days"] == true,
        time_zone: verbatim(&layer["time_zone"]),
        rotation_start: text(&layer["rotation_virtual_start"]).to_owned(),
        turn: DurationValue::Seconds(number(&layer["rotation_turn_length_seconds"])),
        start: verbatim(&layer["start"]),
        end: verbatim(&layer["end"]),
        restrictions: restrictions.collect(),
        name,
        users,
    })
}

/// Translates an escalation policy. A policy that cannot be imported is removed from `names`.
fn policy(out: &mut Builder, policy: &Field, names: &mut Names) -> Option<Policy> {
    policy.ignore(&["type", "name", "services"]);
    let name = names.get(&id(policy)).cloned().unwrap_or_default();
    let what = format!("escalation policy `{name}`");
    let levels: Vec<_> =
        items(&policy["escalation_rules"]).filter_map(|rule| level(out, rule, &what)).collect();
    if levels.is_empty() {
        policy.mark_all_read();
        out.note(&what, "none of its levels could be imported");
        names.remove(&id(policy));
        return None;
    }
    let handoffs = [("always", true), ("if_has_services", false)];
    Some(Policy {
        description: verbatim(&policy["description"]),
        num_loops: u8::try_from(number(&policy["num_loops"])).unwrap_or_default(),
        hand_off_always: policy["on_call_handoff_notifications"].one_of(&handoffs).unwrap_or_default(),
        teams: Some(team_names(out, &policy["teams"], &what)),
        levels,
        name,
    })
}

fn level(out: &mut Builder, rule: &Field, what: &str) -> Option<Level> {
    let mut targets = Vec::new();
    for id in items(&rule["targets"]).map(target) {
        let users = out.user_targets([id.as_str()]);
        let found = if users.is_empty() { out.schedule_targets(&id) } else { users };
        if found.is_empty() {
            out.note(what, "a target that no longer exists");
        }
        targets.extend(found);
    }
    for excess in targets.split_off(targets.len().min(TARGETS_MAX)) {
        let named = excess.user.or(excess.schedule).unwrap_or_default();
        out.note(what, &format!("target `{named}`, because a level can have at most {TARGETS_MAX} targets"));
    }
    for channel in items(&rule["channels"]) {
        channel.mark_all_read();
        out.note(what, &format!("notifications to team channel `{}`", text(&channel["summary"])));
    }
    if targets.is_empty() {
        rule.mark_all_read();
        out.note(what, "a level without targets");
        return None;
    }
    // This is a string in the OpenAPI specification, but an object in the Terraform provider.
    let strategy = &rule["escalation_rule_assignment_strategy"];
    let round_robin = strategy["type"].one_of(&STRATEGIES).or_else(|| strategy.one_of(&STRATEGIES));
    if strategy.is_default() && items(&rule["targets"]).len() > 1 {
        out.note(
            what,
            "a level's round-robin setting, which the API did not return (pd pages all of its targets)",
        );
    }
    let rounded = minutes(&rule["escalation_delay_in_minutes"]);
    Some(Level {
        delay: seconds(&rule["escalation_delay_in_seconds"]).unwrap_or(rounded),
        targets,
        round_robin: round_robin.unwrap_or_default(),
        channels: Vec::new(),
    })
}

/// Adds the overrides of layer-based schedules, ahead of all other overrides.
fn overrides(out: &mut Builder, account: &Account) {
    let mut found = Vec::new();
    for (schedule, overrides) in account.schedules.iter().zip(&account.overrides) {
        let name = schedule_name(out, &json::id(schedule));
        for raw in overrides {
            let (user, start, end) = read(out, "overrides", raw, |_, field| {
                field.ignore(&["type"]);
                (target(&field["user"]), text(&field["start"]).to_owned(), text(&field["end"]).to_owned())
            });
            match out.emails.get(&user).cloned() {
                Some(user) => found.push(ImportedOverride { schedule: name.clone(), user, start, end }),
                None => out.note(&format!("an override on schedule `{name}`"), "its user no longer exists"),
            }
        }
    }
    out.overrides.splice(..0, found);
}
