//! Exports users, teams, schedules, policies and services as resources for PagerDuty's Terraform provider.
//!
//! Terraform manages only the settings that the provider can represent exactly. The other settings stay in
//! configuration files, which `pd apply` applies afterward. Applying them does not change any attribute that
//! Terraform checks for drift.

mod hcl;
mod limits;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use pd_base::time::{Timestamp, parse_time_of_day};
use pd_wire::configuration::seconds::{DAY, WEEK};
use pd_wire::configuration::{
    Configuration, ContactMethod, DAYS, Layer, Policy, Restriction, Schedule, Service, Target, Team, User,
};

use self::hcl::{Writer, quoted};
use crate::layers::seconds;

const HEAD: &str = r#"terraform {
  required_version = ">= 1.7"
  required_providers {
    pagerduty = {
      source  = "PagerDuty/pagerduty"
      version = "~> 3.32"
    }
  }
}

variable "pd_url" {
  type = string
}

# The token is read from PAGERDUTY_TOKEN.
provider "pagerduty" {
  api_url_override = var.pd_url
}
"#;

const PRESENT: &str = r#"
# The blocks below import resources that already exist on the server. You can delete them after the first apply.

data "pagerduty_users" "present" {}

locals {
  present = { for user in data.pagerduty_users.present.users : lower(user.email) => user.id }
}"#;

/// The resources that every new server starts with, in addition to its first user.
const BUILT_IN: [(&str, &str); 3] =
    [("escalation_policy", "default"), ("service", "default"), ("service", "pd")];
const LONG_AGO: &str = "2000-01-01T00:00:00Z";

/// Returns the contents of `main.tf` and the remaining configuration for `pd apply`.
pub fn terraform(mut file: Configuration) -> (String, Configuration) {
    normalize_for_provider(&mut file);
    let mut out = Writer::default();
    out.text += HEAD;
    let users = file.users.as_deref().unwrap_or_default();
    users.iter().for_each(|user| write_user(&mut out, user));
    if let Some(teams) = &mut file.teams {
        sort_parents_first(teams);
    }
    retain_or_unset(&mut file.teams, |team| {
        write_team(&mut out, team);
        team.test_before_shift.is_some()
    });
    retain_or_unset(&mut file.schedules, |schedule| match limits::check_schedule(schedule) {
        Ok(()) => {
            write_schedule(&mut out, schedule);
            false
        }
        Err(reason) => {
            out.line(&format!(
                "\n# The provider cannot express {reason}, so this schedule is defined in schedules.toml."
            ));
            users
                .iter()
                .take(1)
                .for_each(|any_user| write_placeholder_schedule(&mut out, schedule, &any_user.email));
            true
        }
    });
    retain_or_unset(&mut file.escalation_policies, |policy| match limits::check_policy(policy) {
        Ok(()) => {
            write_policy(&mut out, policy);
            policy.hand_off_always || policy.levels.iter().any(|level| !level.channels.is_empty())
        }
        Err(reason) => {
            write_omission_comment(&mut out, "escalation_policies", &policy.name, reason);
            true
        }
    });
    for service in file.services.iter().flatten() {
        let has_policy = out.address("escalation_policy", &service.escalation_policy).ok_or("its policy");
        match has_policy.and(limits::check_name(&service.name)) {
            Ok(()) => write_service(&mut out, service),
            Err(reason) => write_omission_comment(&mut out, "services", &service.name, reason),
        }
    }
    write_imports(&mut out, users);
    (out.text, file)
}

/// Rewrites values into the equivalent form that the provider uses. The files for `pd apply` must use the same
/// form, or applying them would overwrite the values that Terraform set.
fn normalize_for_provider(file: &mut Configuration) {
    let zones = file.users.iter_mut().flatten().filter_map(|user| user.time_zone.as_mut());
    let zones = zones.chain(file.schedules.iter_mut().flatten().map(|schedule| &mut schedule.time_zone));
    zones.filter(|zone| *zone == "UTC").for_each(|zone| "Etc/UTC".clone_into(zone));
    let covers_whole_period = |restriction: &Restriction| {
        seconds(&restriction.duration) >= if restriction.day.is_some() { WEEK } else { DAY }
    };
    let layers = file.schedules.iter_mut().flatten().flat_map(|schedule| &mut schedule.layers);
    layers
        .filter(|layer| layer.restrictions.iter().any(covers_whole_period))
        .for_each(|layer| layer.restrictions.clear());
    let names = file.escalation_policies.iter_mut().flatten().map(|policy| &mut policy.name);
    let names = names.chain(file.services.iter_mut().flatten().map(|service| &mut service.name));
    // The provider looks up the built-in resources by their lowercase names.
    let is_built_in =
        |name: &&mut String| BUILT_IN.iter().any(|(_, built_in)| name.eq_ignore_ascii_case(built_in));
    names.filter(is_built_in).for_each(|name| name.make_ascii_lowercase());
}

/// Retains the items for which `is_needed` returns true. Unsets the list if no items remain, because an empty list
/// would declare that no such objects exist.
fn retain_or_unset<T>(list: &mut Option<Vec<T>>, is_needed: impl FnMut(&T) -> bool) {
    list.get_or_insert_default().retain(is_needed);
    list.take_if(|list| list.is_empty());
}

fn write_omission_comment(out: &mut Writer, file: &str, name: &str, reason: &str) {
    out.line(&format!(
        "\n# {} is defined only in {file}.toml because the provider cannot express {reason}.",
        quoted(name)
    ));
}

/// Writes a resource with a name and a description. The description is always set, because the provider otherwise
/// fills in its own default.
fn write_named_resource(
    out: &mut Writer,
    kind: &'static str,
    (name, description): (&str, &Option<String>),
    body: impl FnOnce(&mut Writer),
) {
    out.resource(kind, name, |out| {
        out.text("name", name.trim());
        out.text("description", description.as_deref().unwrap_or_default());
        body(out);
    });
}

fn write_user(out: &mut Writer, user: &User) {
    out.resource("user", &user.email, |out| {
        out.text("name", user.name.trim());
        out.text("email", &user.email);
        out.text("role", user.role.as_deref().unwrap_or("user"));
        out.text("description", user.description.as_deref().unwrap_or_default());
        user.job_title.iter().for_each(|title| out.text("job_title", title));
        user.color.iter().for_each(|color| out.text("color", color));
        let zone = user.time_zone.iter().filter(|zone| limits::supports_zone(zone));
        zone.for_each(|zone| out.text("time_zone", zone));
    });
    user.contact_methods.iter().flatten().for_each(|method| write_contact_method(out, user, method));
}

/// Writes a contact method and the notification rules that use it.
fn write_contact_method(out: &mut Writer, user: &User, method: &ContactMethod) {
    let (country_code, address) = match (method.kind.as_str(), limits::phone(method)) {
        // The server creates the contact method for the user's own email address, so Terraform cannot create it.
        ("email", _) if !method.address.eq_ignore_ascii_case(&user.email) => (None, method.address.clone()),
        ("sms" | "phone", Some((code, number))) => (Some(code), number),
        _ => return,
    };
    let name = format!("{} {}", user.email, method.kind);
    let kind = format!("{}_contact_method", method.kind);
    out.resource("user_contact_method", &name, |out| {
        out.reference("user_id", "user", &user.email);
        out.text("type", &kind);
        out.text(
            "label",
            Some(method.label.trim()).filter(|label| !label.is_empty()).unwrap_or(&method.kind),
        );
        country_code.iter().for_each(|code| out.value("country_code", code));
        out.text("address", &address);
        if method.send_short_email {
            out.value("send_short_email", true);
        }
    });
    let method_name = format!("{} {}", method.kind, method.address);
    let rules = user.notification_rules.iter().flatten();
    for rule in
        rules.filter(|rule| rule.on.is_none() && rule.contact_method.eq_ignore_ascii_case(&method_name))
    {
        let Some(delay) = rule.delay.as_ref().map_or(Some(0), limits::minutes) else { continue };
        out.resource("user_notification_rule", &format!("{name} {}", rule.urgency), |out| {
            out.reference("user_id", "user", &user.email);
            out.text("urgency", &rule.urgency);
            out.value("start_delay_in_minutes", delay);
            out.block("contact_method", |out| {
                out.text("type", &kind);
                out.reference("id", "user_contact_method", &name);
            });
        });
    }
}

/// Sorts parent teams before their children, because a resource can only refer to one that has already been
/// written.
fn sort_parents_first(teams: &mut [Team]) {
    let parents: BTreeMap<_, _> = teams.iter().map(|team| (team.name.clone(), team.parent.clone())).collect();
    teams.sort_by_cached_key(|team| {
        let ancestors = std::iter::successors(team.parent.as_ref(), |name| parents.get(*name)?.as_ref());
        ancestors.take(parents.len()).count()
    });
}

fn write_team(out: &mut Writer, team: &Team) {
    write_named_resource(out, "team", (&team.name, &team.description), |out| {
        if let Some(parent) = &team.parent {
            out.reference("parent", "team", parent);
        }
    });
    for member in team.members.iter().flatten() {
        out.resource("team_membership", &format!("{} {}", team.name, member.user), |out| {
            out.reference("team_id", "team", &team.name);
            out.reference("user_id", "user", &member.user);
            out.text("role", member.role.as_deref().unwrap_or("manager"));
        });
    }
}

/// Writes the `teams` attribute, sorted by ID. The provider treats the order as significant, and the server returns
/// a policy's teams in ID order.
fn write_team_ids(out: &mut Writer, names: Option<&[String]>) {
    match names.unwrap_or_default() {
        [] => {}
        one @ [_] => out.value("teams", out.ids("team", one)),
        several => out.value("teams", format!("sort({})", out.ids("team", several))),
    }
}

fn write_schedule(out: &mut Writer, schedule: &Schedule) {
    write_named_resource(out, "schedule", (&schedule.name, &schedule.description), |out| {
        out.text("time_zone", &schedule.time_zone);
        write_team_ids(out, schedule.teams.as_deref());
        schedule.layers.iter().for_each(|layer| out.block("layer", |out| write_layer(out, layer)));
    });
}

fn write_layer(out: &mut Writer, layer: &Layer) {
    let instant = |time: &str| Timestamp::parse(time).map_or_else(|| time.to_owned(), Timestamp::to_iso);
    out.text("name", layer.name.trim());
    out.text("start", &instant(layer.start.as_deref().unwrap_or(LONG_AGO)));
    layer.end.iter().for_each(|end| out.text("end", &instant(end)));
    out.text("rotation_virtual_start", &instant(&layer.rotation_start));
    out.value("rotation_turn_length_seconds", seconds(&layer.turn));
    out.value("users", out.ids("user", &layer.users));
    for restriction in &layer.restrictions {
        let start = parse_time_of_day(&restriction.start).unwrap_or_default();
        let day = DAYS.iter().position(|day| Some(*day) == restriction.day.as_deref());
        out.block("restriction", |out| {
            out.text("type", if day.is_some() { "weekly_restriction" } else { "daily_restriction" });
            day.iter().for_each(|day| out.value("start_day_of_week", day + 1));
            let time = format!("{:02}:{:02}:{:02}", start / 3600, start / 60 % 60, start % 60);
            out.text("start_time_of_day", &time);
            out.value("duration_seconds", seconds(&restriction.duration));
        });
    }
}

/// Writes a placeholder schedule for policies to refer to. The provider requires at least one layer, so the
/// placeholder has a layer that ended long ago. The server discards that layer.
fn write_placeholder_schedule(out: &mut Writer, schedule: &Schedule, any_user: &str) {
    out.resource("schedule", &schedule.name, |out| {
        out.text("name", schedule.name.trim());
        out.text("time_zone", "Etc/UTC");
        out.block("layer", |out| {
            out.text("start", LONG_AGO);
            out.text("end", "2000-01-02T00:00:00Z");
            out.text("rotation_virtual_start", LONG_AGO);
            out.value("rotation_turn_length_seconds", DAY);
            out.value("users", out.ids("user", &[any_user.to_owned()]));
        });
        out.block("lifecycle", |out| out.value("ignore_changes", "all"));
    });
}

fn write_policy(out: &mut Writer, policy: &Policy) {
    write_named_resource(out, "escalation_policy", (&policy.name, &policy.description), |out| {
        out.value("num_loops", policy.num_loops);
        write_team_ids(out, policy.teams.as_deref());
        for level in &policy.levels {
            out.block("rule", |out| {
                out.value("escalation_delay_in_minutes", seconds(&level.delay) / 60);
                if level.round_robin {
                    out.block("escalation_rule_assignment_strategy", |out| out.text("type", "round_robin"));
                }
                level.targets.iter().for_each(|target| out.block("target", |out| write_target(out, target)));
            });
        }
    });
}

fn write_target(out: &mut Writer, Target { user, schedule, team: _ }: &Target) {
    let (kind, name) = if user.is_some() { ("user", user) } else { ("schedule", schedule) };
    out.text("type", &format!("{kind}_reference"));
    out.reference("id", kind, name.as_deref().unwrap_or_default());
}

fn write_service(out: &mut Writer, service: &Service) {
    write_named_resource(out, "service", (&service.name, &service.description), |out| {
        out.reference("escalation_policy", "escalation_policy", &service.escalation_policy);
        for (name, time) in [
            ("acknowledgement_timeout", &service.acknowledgement_timeout),
            ("auto_resolve_timeout", &service.auto_resolve_timeout),
        ] {
            out.text(
                name,
                &time.as_ref().map_or_else(|| "null".to_owned(), |timeout| seconds(timeout).to_string()),
            );
        }
        // These settings are managed by `pd apply`.
        out.block("lifecycle", |out| {
            out.value("ignore_changes", "[incident_urgency_rule, support_hours, scheduled_actions]");
        });
    });
}

/// Writes `import` blocks for resources that already exist on the server, since creating them would fail. The
/// blocks for users are conditional, because which users exist is not known until Terraform runs.
fn write_imports(out: &mut Writer, users: &[User]) {
    out.line(PRESENT);
    for (kind, name) in BUILT_IN {
        let Some(address) = out.address(kind, name) else { continue };
        out.line("");
        out.block(&format!("data \"pagerduty_{kind}\" \"{name}\""), |out| out.text("name", name));
        out.line("");
        out.block("import", |out| {
            out.value("to", address);
            out.value("id", format!("data.pagerduty_{kind}.{name}.id"));
        });
    }
    for user in users {
        let address = out.address("user", &user.email);
        let email = quoted(&user.email.to_lowercase());
        out.line("");
        out.block("import", |out| {
            out.value("for_each", format!("try([local.present[{email}]], [])"));
            out.value("to", address.unwrap_or_default());
            out.value("id", "each.value");
        });
    }
}
