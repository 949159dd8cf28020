//! Writes users, teams, schedules, policies and services as resources of PagerDuty's Terraform provider.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

use pd_base::address;
use pd_base::time::parse_time_of_day;
use pd_wire::configuration::{Configuration, DAYS, DurationValue, Policy, Schedule, Service, User};

use super::layers::seconds;

const HEAD: &str = r#"terraform {
  required_providers {
    pagerduty = {
      source = "PagerDuty/pagerduty"
    }
  }
}

variable "pd_url" {
  type = string
}

# The token is taken from PAGERDUTY_TOKEN.
provider "pagerduty" {
  api_url_override = var.pd_url
}
"#;

/// The text of `main.tf`, and what is left for `pd apply`: the provider can set no keys, and has no heartbeats or such rules.
pub fn terraform(mut file: Configuration) -> (String, Configuration) {
    let mut out = Writer { text: HEAD.to_owned(), ..Writer::default() };
    for user in file.users.take().into_iter().flatten() {
        out.user(&user);
    }
    for team in file.teams.take().into_iter().flatten() {
        out.named("team", &team.name, team.description.as_deref(), |_| {});
        for member in team.members.iter().flatten() {
            out.resource("team_membership", &format!("{} {}", team.name, member.user), |out| {
                out.reference("team_id", "team", &team.name);
                out.reference("user_id", "user", &member.user);
                out.text("role", member.role.as_deref().unwrap_or("manager"));
            });
        }
    }
    for it in file.schedules.take().into_iter().flatten() {
        out.named("schedule", &it.name, it.description.as_deref(), |out| out.schedule(&it));
    }
    for it in file.escalation_policies.take().into_iter().flatten() {
        out.named("escalation_policy", &it.name, it.description.as_deref(), |out| out.policy(&it));
    }
    for it in file.services.iter().flatten() {
        out.named("service", &it.name, it.description.as_deref(), |out| out.service(it));
    }
    (out.text, file)
}

#[derive(Default)]
struct Writer {
    text: String,
    depth: usize,
    /// By type and name: `pagerduty_user.ann`.
    addresses: BTreeMap<(&'static str, String), String>,
    labels: BTreeSet<(&'static str, String)>,
}

impl Writer {
    fn line(&mut self, line: &str) {
        self.text += &format!("{}{line}\n", "  ".repeat(self.depth));
    }

    fn value(&mut self, name: &str, value: impl Display) {
        self.line(&format!("{name} = {value}"));
    }

    /// Names must not become expressions.
    fn text(&mut self, name: &str, text: &str) {
        let quoted = crate::json::literal(&text.replace(['\u{8}', '\u{c}'], " "));
        self.value(name, quoted.replace("${", "$${").replace("%{", "%%{"));
    }

    fn block(&mut self, head: &str, body: impl FnOnce(&mut Self)) {
        self.line(&format!("{head} {{"));
        self.depth += 1;
        body(self);
        self.depth -= 1;
        self.line("}");
    }

    fn resource(&mut self, kind: &'static str, name: &str, body: impl FnOnce(&mut Self)) {
        let words: Vec<_> =
            name.split(|c: char| !c.is_ascii_alphanumeric()).filter(|it| !it.is_empty()).collect();
        let stem = words.join("_").to_lowercase();
        let stem = if stem.starts_with(char::is_alphabetic) { stem } else { format!("_{stem}") };
        let mut labels = (1..).map(|n| if n == 1 { stem.clone() } else { format!("{stem}_{n}") });
        let label = labels.find(|label| self.labels.insert((kind, label.clone()))).unwrap_or_default();
        self.addresses.insert((kind, name.to_lowercase()), format!("pagerduty_{kind}.{label}"));
        self.line("");
        self.block(&format!("resource \"pagerduty_{kind}\" \"{label}\""), body);
    }

    fn named(
        &mut self,
        kind: &'static str,
        name: &str,
        description: Option<&str>,
        body: impl FnOnce(&mut Self),
    ) {
        self.resource(kind, name, |out| {
            out.text("name", name);
            out.text("description", description.unwrap_or_default());
            body(out);
        });
    }

    fn id(&self, kind: &'static str, name: &str) -> String {
        self.addresses
            .get(&(kind, name.to_lowercase()))
            .map_or_else(|| "null".to_owned(), |address| format!("{address}.id"))
    }

    fn reference(&mut self, field: &str, kind: &'static str, name: &str) {
        self.value(field, self.id(kind, name));
    }

    fn references(&mut self, field: &str, kind: &'static str, names: &[String]) {
        if !names.is_empty() {
            let ids: Vec<_> = names.iter().map(|name| self.id(kind, name)).collect();
            self.value(field, format!("[{}]", ids.join(", ")));
        }
    }

    /// A new user has their e-mail address as a contact method, which is used at once: these are not written.
    fn user(&mut self, user: &User) {
        self.resource("user", &user.email, |out| {
            out.text("name", &user.name);
            out.text("email", &user.email);
            out.text("role", user.role.as_deref().unwrap_or("user"));
            out.text("time_zone", user.time_zone.as_deref().unwrap_or("UTC"));
        });
        let methods =
            user.contact_methods.iter().flatten().filter(|it| ["email", "sms", "phone"].contains(&&*it.kind));
        for method in methods.filter(|it| !it.address.eq_ignore_ascii_case(&user.email)) {
            let (called, kind) =
                (format!("{} {}", method.kind, method.address), format!("{}_contact_method", method.kind));
            let name = format!("{} {}", user.email, method.kind);
            self.resource("user_contact_method", &name, |out| {
                out.reference("user_id", "user", &user.email);
                out.text("type", &kind);
                out.text("label", if method.label.is_empty() { &method.kind } else { &method.label });
                match address::phone(&method.address, method.country_code) {
                    Ok(phone) => {
                        phone.country_code.iter().for_each(|code| out.value("country_code", code));
                        out.text("address", &phone.number);
                    }
                    Err(_) => out.text("address", &method.address),
                }
            });
            for rule in user
                .notification_rules
                .iter()
                .flatten()
                .filter(|it| it.contact_method.eq_ignore_ascii_case(&called))
            {
                self.resource("user_notification_rule", &format!("{name} {}", rule.urgency), |out| {
                    out.reference("user_id", "user", &user.email);
                    out.text("urgency", &rule.urgency);
                    out.value("start_delay_in_minutes", rule.delay.as_ref().map_or(0, minutes));
                    out.block("contact_method =", |out| {
                        out.text("type", &kind);
                        out.reference("id", "user_contact_method", &name);
                    });
                });
            }
        }
    }

    fn schedule(&mut self, schedule: &Schedule) {
        self.text("time_zone", &schedule.time_zone);
        self.references("teams", "team", schedule.teams.as_deref().unwrap_or_default());
        if schedule.layers.is_empty() {
            self.line("# The provider needs a layer, and none could be carried over: write one here.");
        }
        for layer in &schedule.layers {
            self.block("layer", |out| {
                out.text("name", &layer.name);
                out.text("start", layer.start.as_ref().unwrap_or(&layer.rotation_start));
                layer.end.iter().for_each(|end| out.text("end", end));
                out.text("rotation_virtual_start", &layer.rotation_start);
                out.value("rotation_turn_length_seconds", seconds(&layer.turn));
                out.references("users", "user", &layer.users);
                for it in &layer.restrictions {
                    let start = parse_time_of_day(&it.start).unwrap_or_default();
                    let day = DAYS.iter().position(|day| Some(*day) == it.day.as_deref());
                    out.block("restriction", |out| {
                        out.text(
                            "type",
                            if day.is_some() { "weekly_restriction" } else { "daily_restriction" },
                        );
                        day.iter().for_each(|day| out.value("start_day_of_week", day + 1));
                        out.text(
                            "start_time_of_day",
                            &format!("{:02}:{:02}:{:02}", start / 3600, start / 60 % 60, start % 60),
                        );
                        out.value("duration_seconds", seconds(&it.duration));
                    });
                }
            });
        }
    }

    fn policy(&mut self, policy: &Policy) {
        self.value("num_loops", policy.num_loops);
        self.references("teams", "team", policy.teams.as_deref().unwrap_or_default());
        for level in &policy.levels {
            self.block("rule", |out| {
                out.value("escalation_delay_in_minutes", minutes(&level.delay));
                if level.round_robin {
                    out.block("escalation_rule_assignment_strategy", |out| out.text("type", "round_robin"));
                }
                for target in &level.targets {
                    let (kind, name) = if target.user.is_some() {
                        ("user", &target.user)
                    } else {
                        ("schedule", &target.schedule)
                    };
                    out.block("target", |out| {
                        out.text("type", &format!("{kind}_reference"));
                        out.reference("id", kind, name.as_deref().unwrap_or_default());
                    });
                }
            });
        }
    }

    fn service(&mut self, service: &Service) {
        self.reference("escalation_policy", "escalation_policy", &service.escalation_policy);
        for (name, time) in [
            ("acknowledgement_timeout", &service.acknowledgement_timeout),
            ("auto_resolve_timeout", &service.auto_resolve_timeout),
        ] {
            self.text(
                name,
                &time.as_ref().map_or_else(|| "null".to_owned(), |time| seconds(time).to_string()),
            );
        }
        // The file for `pd apply` has these.
        self.block("lifecycle", |out| {
            out.value("ignore_changes", "[incident_urgency_rule, support_hours, scheduled_actions]")
        });
    }
}

fn minutes(length: &DurationValue) -> u64 {
    seconds(length).div_ceil(60)
}
