//! Assembles an imported account and keeps it valid: names are unique, limits are respected, and every user can be
//! paged.

use std::collections::{BTreeMap, BTreeSet};

use pd_base::address;
use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use pd_wire::configuration::seconds::{DAY, length};
use pd_wire::configuration::{
    Configuration, ContactMethod, Level, NotificationRule, Policy, Schedule, Service, Target, Team, User,
};

use super::layers::Part;
use crate::field::Field;
use crate::routing::PastAlert;
use crate::shift_comparison::COMPARISON_PERIOD;
use crate::{ImportedOverride, Shift, SourceId, SourceSchedule, TranslatedAccount};

/// The maximum length of an imported name, in characters. Even with a numeric suffix added, such a name stays
/// within `pd`'s strictest name limit.
const NAME_CHARS_MAX: usize = 90;
pub(crate) const TARGETS_MAX: usize = 10;
pub(crate) const LEVELS_MAX: usize = 20;
/// Maximum number of objects listed for each unsupported field.
const UNREAD_NAMES_MAX: usize = 10;
/// The escalation delay, in seconds, to use for a policy's last level if the source does not specify one.
const DEFAULT_LAST_WAIT: u64 = 30 * 60;

pub(crate) struct Builder {
    pub(crate) now: Timestamp,
    pub(crate) file: Configuration,
    /// User email addresses. This map and the next two are keyed by source ID.
    pub(crate) emails: BTreeMap<String, String>,
    teams: BTreeMap<String, String>,
    schedules: BTreeMap<String, SourceSchedule>,
    pub(crate) overrides: Vec<ImportedOverride>,
    /// The time up to which shifts were fetched for every schedule. Some schedules may have later shifts.
    pub(crate) shifts_until: Timestamp,
    pub(crate) alerts: Vec<PastAlert>,
    pub(crate) source_ids: BTreeSet<SourceId>,
    names: BTreeSet<(Kind, String)>,
    /// Individual notes about what was not imported, in the order that they were added.
    notes: Vec<String>,
    /// The names of skipped objects, grouped by reason. Grouping keeps the report short, since one reason can apply
    /// to thousands of users in a large account.
    skipped: BTreeMap<String, BTreeSet<String>>,
    /// The names of objects with unread fields, keyed by object kind and field path.
    unread: BTreeMap<(&'static str, String), BTreeSet<String>>,
    /// The template for services that would otherwise page nobody, created on first use.
    fallback: Option<Service>,
}

/// An escalation step. It pages `targets` once the escalation has been running for `after` seconds.
pub(crate) struct Step {
    pub(crate) after: u64,
    pub(crate) targets: Vec<Target>,
    pub(crate) round_robin: bool,
}

/// A notification rule. `after` is the delay in seconds between the page and the notification.
pub(crate) struct Notification {
    pub(crate) urgency: &'static str,
    pub(crate) after: u64,
    pub(crate) channel: &'static str,
    pub(crate) address: String,
}

impl Builder {
    pub(crate) fn new(now: Timestamp) -> Self {
        let (file, emails, teams, schedules, overrides, alerts) = Default::default();
        let (names, notes, skipped, unread, fallback) = Default::default();
        let shifts_until = now.plus(COMPARISON_PERIOD);
        Self {
            now,
            file,
            emails,
            teams,
            schedules,
            overrides,
            shifts_until,
            alerts,
            source_ids: BTreeSet::new(),
            names,
            notes,
            skipped,
            unread,
            fallback,
        }
    }

    pub(crate) fn finish(self) -> TranslatedAccount {
        let skipped = self
            .skipped
            .into_iter()
            .map(|(reason, names)| format!("{reason}: {}", Vec::from_iter(names).join(", ")));
        let unread = self.unread.into_iter().map(|((kind, path), names)| {
            let more = names.len().saturating_sub(UNREAD_NAMES_MAX);
            let more = if more > 0 { format!(" and {more} more") } else { String::new() };
            let names = Vec::from_iter(names.into_iter().take(UNREAD_NAMES_MAX)).join(", ");
            format!("{kind} with the unsupported field `{path}`: {names}{more}")
        });
        let mut source_ids = self.source_ids;
        let mut add = |kind, id: &String, name: &String| {
            source_ids.insert(SourceId { kind, name: name.clone(), id: id.clone() })
        };
        for (kind, names) in [(Kind::User, &self.emails), (Kind::Team, &self.teams)] {
            for (id, name) in names {
                add(kind, id, name);
            }
        }
        for (id, schedule) in &self.schedules {
            for name in &schedule.names {
                add(Kind::Schedule, id, name);
            }
        }
        TranslatedAccount {
            source_ids: source_ids.into_iter().collect(),
            configuration: self.file,
            overrides: self.overrides,
            skipped: self.notes.into_iter().chain(skipped).chain(unread).collect(),
            schedules: self.schedules.into_values().collect(),
            shifts_until: self.shifts_until,
            alerts: self.alerts,
        }
    }

    /// Adds a line to the report about something that was not imported.
    pub(crate) fn note(&mut self, what: &str, why: &str) {
        self.notes.push(format!("{what}: {why}"));
    }

    /// Reports that `name` was not fully imported. All names with the same reason are listed on one line.
    pub(crate) fn skip(&mut self, name: &str, why: &str) {
        self.skipped.entry(why.to_owned()).or_default().insert(format!("`{name}`"));
    }

    /// Reports the unread fields of an object, one line per field. `kind` is a plural noun, such as `users`.
    pub(crate) fn list_unread(&mut self, kind: &'static str, name: &str, object: &Field) {
        for path in object.unread() {
            self.unread.entry((kind, path)).or_default().insert(format!("`{name}`"));
        }
    }

    /// Reserves a unique, valid name based on `preferred`. It is fine for `preferred` to be empty or too long for
    /// `pd`.
    pub(crate) fn unique_name(&mut self, kind: Kind, preferred: &str) -> String {
        let preferred: String = Some(preferred.trim())
            .filter(|name| !name.is_empty())
            .unwrap_or("unnamed")
            .chars()
            .take(NAME_CHARS_MAX)
            .collect();
        self.free_name(kind, &preferred)
    }

    /// Reserves `preferred` or, if it is taken, the first available of `NAME (2)`, `NAME (3)` and so on.
    pub(crate) fn free_name(&mut self, kind: Kind, preferred: &str) -> String {
        let mut names =
            (1..).map(|n| if n == 1 { preferred.trim().to_owned() } else { format!("{preferred} ({n})") });
        names.find(|name| self.names.insert((kind, name.to_lowercase()))).unwrap_or_default()
    }

    pub(crate) fn user(
        &mut self,
        id: String,
        mut user: User,
        contacts: Vec<(&str, String)>,
        mut steps: Vec<Notification>,
    ) {
        let Ok(email) = address::email(&user.email.to_lowercase()) else {
            return self.skip(&user.name, "users without a valid email address");
        };
        self.emails.insert(id, email.clone());
        if !self.names.insert((Kind::User, email.clone())) {
            return self.skip(&email, "users with duplicate email addresses (merged into one user)");
        }
        let mut methods: Vec<ContactMethod> = Vec::new();
        let has = |all: &[ContactMethod], kind: &str, to: &str| {
            all.iter().any(|method| method.kind == kind && method.address.eq_ignore_ascii_case(to))
        };
        for (kind, to) in [("email", email.clone())].into_iter().chain(contacts) {
            let is_valid =
                if kind == "email" { address::email(&to).is_ok() } else { address::phone(&to, None).is_ok() };
            if !is_valid {
                self.skip(&email, "contact methods with an invalid address");
            } else if !has(&methods, kind, &to) {
                methods.push(ContactMethod {
                    kind: kind.to_owned(),
                    address: to,
                    ..ContactMethod::default()
                });
            }
        }
        steps.retain(|step| has(&methods, step.channel, &step.address));
        if !steps.iter().any(|step| step.urgency == "high" && step.channel != "email") {
            self.skip(
                &email,
                "users who are paged only by email (add another contact method with `pd user contact add`)",
            );
        }
        for urgency in ["high", "low"] {
            if !steps.iter().any(|step| step.urgency == urgency && step.after == 0) {
                steps.push(Notification { urgency, after: 0, channel: "email", address: email.clone() });
            }
        }
        let rules: BTreeSet<_> = steps
            .iter()
            .map(|step| {
                (
                    step.urgency,
                    step.after.min(DAY),
                    format!("{} {}", step.channel, step.address.to_lowercase()),
                )
            })
            .collect();
        let rules = rules.into_iter().map(|(urgency, after, contact_method)| NotificationRule {
            urgency: urgency.to_owned(),
            contact_method,
            delay: (after > 0).then(|| length(after)),
            ..NotificationRule::default()
        });
        user.time_zone = user.time_zone.map(|zone| self.zone(&email, &zone));
        let name = if user.name.trim().is_empty() { &email } else { &user.name }
            .chars()
            .take(NAME_CHARS_MAX)
            .collect();
        self.file.users.get_or_insert_default().push(User {
            email,
            name,
            contact_methods: Some(methods),
            notification_rules: Some(rules.collect()),
            ..user
        });
    }

    pub(crate) fn zone(&mut self, owner: &str, zone: &str) -> String {
        address::time_zone(zone).unwrap_or_else(|_| {
            self.skip(owner, "unknown time zones (replaced with UTC)");
            "UTC".to_owned()
        })
    }

    pub(crate) fn team(&mut self, id: String, team: Team) {
        self.teams.insert(id, team.name.clone());
        self.file.teams.get_or_insert_default().push(team);
    }

    pub(crate) fn team_names(&self, id: &str) -> Option<Vec<String>> {
        self.teams.get(id).map(|name| vec![name.clone()])
    }

    /// Adds a schedule. `shifts` lists who is on call according to the source.
    pub(crate) fn schedule(
        &mut self,
        id: String,
        head: &Schedule,
        mut parts: Vec<Part>,
        shifts: Vec<Shift>,
        caveats: Vec<String>,
    ) {
        parts.resize_with(parts.len().max(1), Part::default);
        let mut names = Vec::new();
        for (number, mut part) in (1..).zip(parts) {
            let name = self.unique_name(
                Kind::Schedule,
                &if number == 1 { head.name.clone() } else { format!("{} / {number}", head.name) },
            );
            part.overrides.retain(|shift| {
                shift.end > self.now && self.names.contains(&(Kind::User, shift.user.clone()))
            });
            self.schedule_part(Schedule { name: name.clone(), ..head.clone() }, part);
            names.push(name);
        }
        if names.len() > 1 {
            self.skip(
                &head.name,
                "schedules with several users on call at once (split into `NAME / 2` and so \
                on; policies page all of them)",
            );
        }
        caveats.iter().for_each(|why| self.skip(&head.name, why));
        self.schedules.insert(id, SourceSchedule { names, shifts, caveats });
    }

    /// Adds one of the schedules that a source schedule is split into. The name in `head` must already be unique.
    pub(crate) fn schedule_part(&mut self, head: Schedule, part: Part) {
        self.overrides
            .extend(part.overrides.into_iter().map(|shift| ImportedOverride::new(&head.name, shift)));
        self.file.schedules.get_or_insert_default().push(Schedule { layers: part.layers, ..head });
    }

    /// Records the names of the schedules that a source schedule is split into, so that policies can target them.
    pub(crate) fn name_schedule(&mut self, id: String, names: Vec<String>) {
        self.schedules.insert(id, SourceSchedule { names, shifts: Vec::new(), caveats: Vec::new() });
    }

    pub(crate) fn schedule_names(&self, id: &str) -> &[String] {
        self.schedules.get(id).map_or(&[], |schedule| &schedule.names)
    }

    /// Reports that a rotation was imported as overrides, and warns that the overrides will eventually run out.
    pub(crate) fn skip_rotation(&mut self, schedule: &str, feature: &str) {
        self.skip(
            schedule,
            &format!(
                "rotations with {feature} (imported as overrides that END after about 4 \
            months; add layers to these schedules)"
            ),
        );
    }

    pub(crate) fn schedule_targets(&self, id: &str) -> Vec<Target> {
        let target = |name: &String| Target::schedule(name);
        self.schedule_names(id).iter().map(target).collect()
    }

    pub(crate) fn user_targets<'a>(&self, ids: impl IntoIterator<Item = &'a str>) -> Vec<Target> {
        ids.into_iter().filter_map(|id| self.emails.get(id)).map(|email| Target::user(email)).collect()
    }

    /// Adds a policy, and returns an unnamed service that uses it. Returns `None` if the policy would page nobody.
    pub(crate) fn policy(
        &mut self,
        mut policy: Policy,
        mut steps: Vec<Step>,
        last_wait: u64,
    ) -> Option<Service> {
        let start = steps.iter().map(|step| step.after).min().unwrap_or_default();
        if steps.iter().any(|step| step.targets.is_empty()) {
            self.skip(&policy.name, "escalation steps whose targets were not imported");
        }
        steps.retain(|step| !step.targets.is_empty());
        steps.sort_by_key(|step| step.after);
        let groups: Vec<_> = steps.chunk_by(|a, b| a.after == b.after).collect();
        for (index, group) in groups.iter().enumerate().take(LEVELS_MAX) {
            let mut seen = BTreeSet::new();
            let mut targets: Vec<_> = group
                .iter()
                .flat_map(|step| &step.targets)
                .filter(|target| seen.insert((&target.user, &target.schedule)))
                .cloned()
                .collect();
            if targets.len() > TARGETS_MAX || groups.len() > LEVELS_MAX {
                self.skip(
                    &policy.name,
                    &format!("more than {TARGETS_MAX} targets per level, or more than {LEVELS_MAX} levels"),
                );
                targets.truncate(TARGETS_MAX);
            }
            if group.len() > 1 && group.iter().any(|step| step.round_robin) {
                self.skip(
                    &policy.name,
                    "round-robin steps that run alongside other steps (pd pages all targets)",
                );
            }
            let wait = groups.get(index + 1).map_or(last_wait, |next| next[0].after - group[0].after);
            let delay = length(if wait == 0 { DEFAULT_LAST_WAIT } else { wait.min(7 * DAY) });
            policy.levels.push(Level {
                delay,
                targets,
                channels: Vec::new(),
                round_robin: group.len() == 1 && group[0].round_robin,
            });
        }
        if policy.levels.is_empty() {
            self.skip(&policy.name, "escalations that page nobody (their alerts page an admin)");
            return None;
        }
        policy.name = self.unique_name(Kind::Policy, &policy.name);
        let service = Service {
            escalation_policy: policy.name.clone(),
            auto_pause: (start > 0).then(|| length(start.min(DAY))),
            ..Service::default()
        };
        self.file.escalation_policies.get_or_insert_default().push(policy);
        Some(service)
    }

    /// Returns an unnamed service that pages the account's owner or an administrator.
    pub(crate) fn fallback_service(&mut self) -> Service {
        if self.fallback.is_none() {
            let first = self.file.users.iter().flatten().min_by_key(|user| {
                (user.role.as_deref() != Some("owner"), user.role.as_deref() != Some("admin"))
            });
            let targets = first.map(|user| Target::user(&user.email)).into_iter().collect();
            self.fallback = self.policy(
                Policy { name: "Not routed".to_owned(), ..Policy::default() },
                vec![Step { after: 0, targets, round_robin: false }],
                0,
            );
        }
        self.fallback.clone().unwrap_or_default()
    }
}
