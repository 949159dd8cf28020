//! Puts an imported account together, so that it is valid: names are unique, limits are kept, everybody can be paged.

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

/// Leaves room for a number in the shortest limit of names.
const NAME_CHARS_MAX: usize = 90;
pub(crate) const TARGETS_MAX: usize = 10;
pub(crate) const LEVELS_MAX: usize = 20;
/// So many objects are named for a field that was not read.
const UNREAD_NAMES_MAX: usize = 10;
/// The wait of a last level that has none, in seconds.
const DEFAULT_LAST_WAIT: u64 = 30 * 60;

pub(crate) struct Builder {
    pub(crate) now: Timestamp,
    pub(crate) file: Configuration,
    /// These three by the source's ids.
    pub(crate) emails: BTreeMap<String, String>,
    teams: BTreeMap<String, String>,
    schedules: BTreeMap<String, SourceSchedule>,
    pub(crate) overrides: Vec<ImportedOverride>,
    /// The shifts of all schedules were read until then, at least.
    pub(crate) shifts_until: Timestamp,
    pub(crate) alerts: Vec<PastAlert>,
    pub(crate) source_ids: BTreeSet<SourceId>,
    names: BTreeSet<(Kind, String)>,
    /// In the order in which they came up.
    notes: Vec<String>,
    /// By reason: a large account has the same one for thousands of users.
    skipped: BTreeMap<String, BTreeSet<String>>,
    /// Names, by the kind of their objects and the path of the field.
    unread: BTreeMap<(&'static str, String), BTreeSet<String>>,
    /// For services that page nobody, once there is one.
    fallback: Option<Service>,
}

/// Whom an escalation pages, so many seconds after it began.
pub(crate) struct Step {
    pub(crate) after: u64,
    pub(crate) targets: Vec<Target>,
    pub(crate) round_robin: bool,
}

/// How a user is told, so many seconds after a page.
pub(crate) struct Notification {
    pub(crate) urgency: &'static str,
    pub(crate) after: u64,
    pub(crate) channel: &'static str,
    pub(crate) address: String,
}

impl Builder {
    pub(crate) fn new(now: Timestamp) -> Self {
        let (file, emails, teams, schedules, overrides, alerts) = Default::default();
        let (names, notes, skipped, unread, spare) = Default::default();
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
            fallback: spare,
        }
    }

    pub(crate) fn finish(self) -> TranslatedAccount {
        let skipped =
            self.skipped.into_iter().map(|(why, what)| format!("{why}: {}", Vec::from_iter(what).join(", ")));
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

    /// Says on a line of its own what is not carried over.
    pub(crate) fn note(&mut self, what: &str, why: &str) {
        self.notes.push(format!("{what}: {why}"));
    }

    /// Adds a name to the line that lists all which are not carried over for this reason.
    pub(crate) fn skip(&mut self, name: &str, why: &str) {
        self.skipped.entry(why.to_owned()).or_default().insert(format!("`{name}`"));
    }

    /// Lists what was not read of an object, with one line for each field. `kind` is a plural: `users`.
    pub(crate) fn list_unread(&mut self, kind: &'static str, name: &str, object: &Field) {
        for path in object.unread() {
            self.unread.entry((kind, path)).or_default().insert(format!("`{name}`"));
        }
    }

    /// A free name, from a source that allows empty and long ones.
    pub(crate) fn unique_name(&mut self, kind: Kind, preferred: &str) -> String {
        let preferred: String = Some(preferred.trim())
            .filter(|it| !it.is_empty())
            .unwrap_or("unnamed")
            .chars()
            .take(NAME_CHARS_MAX)
            .collect();
        self.free_name(kind, &preferred)
    }

    /// Takes the name, or else the first free one of `NAME (2)`, `NAME (3)` and so on.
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
            all.iter().any(|it| it.kind == kind && it.address.eq_ignore_ascii_case(to))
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
        steps.retain(|it| has(&methods, it.channel, &it.address));
        if !steps.iter().any(|it| it.urgency == "high" && it.channel != "email") {
            self.skip(
                &email,
                "users who are paged only by email (add another contact method with `pd user contact add`)",
            );
        }
        for urgency in ["high", "low"] {
            if !steps.iter().any(|it| it.urgency == urgency && it.after == 0) {
                steps.push(Notification { urgency, after: 0, channel: "email", address: email.clone() });
            }
        }
        let rules: BTreeSet<_> = steps
            .iter()
            .map(|it| {
                (it.urgency, it.after.min(DAY), format!("{} {}", it.channel, it.address.to_lowercase()))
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

    pub(crate) fn zone(&mut self, of: &str, zone: &str) -> String {
        address::time_zone(zone).unwrap_or_else(|_| {
            self.skip(of, "unknown time zones (replaced with UTC)");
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

    /// `shifts` is who the source says is on call.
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
            part.overrides
                .retain(|it| it.end > self.now && self.names.contains(&(Kind::User, it.user.clone())));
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

    /// Adds one of the schedules that a schedule of the source becomes. `head` has a free name.
    pub(crate) fn schedule_part(&mut self, head: Schedule, part: Part) {
        self.overrides
            .extend(part.overrides.into_iter().map(|shift| ImportedOverride::new(&head.name, shift)));
        self.file.schedules.get_or_insert_default().push(Schedule { layers: part.layers, ..head });
    }

    /// Says which schedules one of the source becomes, for the policies that page it.
    pub(crate) fn name_schedule(&mut self, id: String, names: Vec<String>) {
        self.schedules.insert(id, SourceSchedule { names, shifts: Vec::new(), caveats: Vec::new() });
    }

    pub(crate) fn schedule_names(&self, id: &str) -> &[String] {
        self.schedules.get(id).map_or(&[], |schedule| &schedule.names)
    }

    /// Says that a rotation has become overrides, which end.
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

    /// Adds a policy, and returns a service without a name that pages by it. `None`: it would page nobody.
    pub(crate) fn policy(
        &mut self,
        mut policy: Policy,
        mut steps: Vec<Step>,
        last_wait: u64,
    ) -> Option<Service> {
        let start = steps.iter().map(|it| it.after).min().unwrap_or_default();
        if steps.iter().any(|it| it.targets.is_empty()) {
            self.skip(&policy.name, "escalation steps whose targets were not imported");
        }
        steps.retain(|it| !it.targets.is_empty());
        steps.sort_by_key(|it| it.after);
        let groups: Vec<_> = steps.chunk_by(|a, b| a.after == b.after).collect();
        for (index, group) in groups.iter().enumerate().take(LEVELS_MAX) {
            let mut seen = BTreeSet::new();
            let mut targets: Vec<_> = group
                .iter()
                .flat_map(|it| &it.targets)
                .filter(|it| seen.insert((&it.user, &it.schedule)))
                .cloned()
                .collect();
            if targets.len() > TARGETS_MAX || groups.len() > LEVELS_MAX {
                self.skip(
                    &policy.name,
                    &format!("more than {TARGETS_MAX} targets per level, or more than {LEVELS_MAX} levels"),
                );
                targets.truncate(TARGETS_MAX);
            }
            if group.len() > 1 && group.iter().any(|it| it.round_robin) {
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

    /// A service without a name that pages the account's owner or an administrator.
    pub(crate) fn fallback_service(&mut self) -> Service {
        if self.fallback.is_none() {
            let first =
                self.file.users.iter().flatten().min_by_key(|it| {
                    (it.role.as_deref() != Some("owner"), it.role.as_deref() != Some("admin"))
                });
            let targets = first.map(|it| Target::user(&it.email)).into_iter().collect();
            self.fallback = self.policy(
                Policy { name: "Not routed".to_owned(), ..Policy::default() },
                vec![Step { after: 0, targets, round_robin: false }],
                0,
            );
        }
        self.fallback.clone().unwrap_or_default()
    }
}
