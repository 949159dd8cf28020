//! Translates escalations, and whomever else an alert can be routed to, to policies.

use std::collections::BTreeMap;

use pd_base::kind::Kind;
use pd_wire::configuration::seconds::{WEEK, length};
use pd_wire::configuration::{Layer, Policy, Schedule, Service, Target};

use super::teams::default_route;
use super::{delay, description, find};
use crate::Shift;
use crate::builder::{Builder, Step};
use crate::field::{Field, id, items, non_blank, number, text, time};
use crate::layers::Part;

/// How deep teams, escalations and schedules are followed through each other.
pub(super) const DEPTH_MAX: usize = 4;
const REPEATS_MAX: u8 = 9;
/// The shortest wait before a repeat, in seconds.
const WAIT_MIN: u64 = 60;

pub(super) struct Escalations<'a> {
    account: &'a Field,
    /// Services without names, by the id of the escalation, schedule or user that they page.
    services: BTreeMap<String, Option<Service>>,
    /// Who stands in for a user, by that user's id.
    forwardings: BTreeMap<String, Vec<Shift>>,
    /// The schedules that were made of these, by the same ids.
    forwarding_schedules: BTreeMap<String, String>,
}

impl<'a> Escalations<'a> {
    pub(super) fn new(out: &mut Builder, account: &'a Field) -> Self {
        let forwardings = forwardings(out, account);
        let mut all =
            Self { account, services: BTreeMap::new(), forwardings, forwarding_schedules: BTreeMap::new() };
        for escalation in items(&account["escalations"]) {
            let service = all.escalation(out, escalation);
            all.services.insert(id(escalation), service);
        }
        all
    }

    /// `None`: the source pages nobody.
    pub(super) fn paging(&mut self, out: &mut Builder, whom: &Field) -> Option<Service> {
        if whom["type"] == "none" {
            return None;
        }
        whom["type"].one_of(&[("escalation", ()), ("schedule", ()), ("user", ())]);
        if !self.services.contains_key(&id(whom)) {
            let targets = self.targets(out, whom);
            let first = targets.first().and_then(|target| target.schedule.clone().or(target.user.clone()));
            let name = first.or_else(|| non_blank(&whom["name"])).unwrap_or_else(|| id(whom));
            let steps = vec![Step { after: 0, targets, round_robin: false }];
            self.services.insert(id(whom), out.policy(Policy { name, ..Policy::default() }, steps, 0));
        }
        Some(self.services.get(&id(whom)).cloned().flatten().unwrap_or_else(|| out.fallback_service()))
    }

    /// Of a schedule or a user. A user who forwards is paged by a schedule of their own, whose overrides do that.
    fn targets(&mut self, out: &mut Builder, whom: &Field) -> Vec<Target> {
        if whom["type"] == "schedule" {
            return out.schedule_targets(&id(whom));
        }
        let (Some(shifts), Some(email)) =
            (self.forwardings.get(&id(whom)), out.emails.get(&id(whom)).cloned())
        else {
            return out.user_targets([text(&whom["id"])]);
        };
        let name = self.forwarding_schedules.entry(id(whom)).or_insert_with(|| {
            let name = out.unique_name(Kind::Schedule, &email);
            let rotation_start = "2020-01-06T00:00:00Z".to_owned();
            let layer = Layer {
                name: "always".to_owned(),
                users: vec![email],
                rotation_start,
                turn: length(WEEK),
                ..Layer::default()
            };
            let head = Schedule { name: name.clone(), time_zone: "UTC".to_owned(), ..Schedule::default() };
            out.schedule_part(head, Part { layers: vec![layer], overrides: shifts.clone() });
            name
        });
        vec![Target::schedule(name)]
    }

    fn escalation(&mut self, out: &mut Builder, escalation: &Field) -> Option<Service> {
        let (name, repeat) = (text(&escalation["name"]), &escalation["repeat"]);
        let (steps, count) = (self.steps(out, name, escalation, 0), number(&repeat["count"]));
        let others = ["closeAlertAfterAll", "resetRecipientStates"].map(|switch| repeat[switch] == true);
        if others.contains(&true) || count > u64::from(REPEATS_MAX) {
            out.skip(
                name,
                "escalations that repeat more than 9 times, repeat after an acknowledgment, or close \
                the alert after the last repeat",
            );
        }
        let head = Policy {
            name: name.to_owned(),
            description: description(escalation),
            num_loops: u8::try_from(count).unwrap_or(u8::MAX).min(REPEATS_MAX),
            teams: out.team_names(&id(&escalation["ownerTeam"])),
            ..Policy::default()
        };
        // A repeat begins with the delay of the first rule, which here comes only once.
        let first = steps.iter().map(|step| step.after).min().unwrap_or_default();
        let wait = number(&repeat["waitInterval"]).saturating_mul(60).saturating_add(first).max(WAIT_MIN);
        out.policy(head, steps, if count > 0 { wait } else { 0 })
    }

    /// Its delays count from its start, not from the rule before.
    fn steps(&mut self, out: &mut Builder, name: &str, escalation: &Field, depth: usize) -> Vec<Step> {
        let (account, mut steps) = (self.account, Vec::new());
        for rule in items(&escalation["rules"]) {
            let (whom, how, after) = (&rule["recipient"], &rule["notifyType"], delay(&rule["delay"]));
            if rule["condition"] != "if-not-acked" && rule["condition"] == "if-not-closed" {
                out.skip(name, "escalation after an acknowledgment");
            }
            whom["type"].one_of(&[("team", ()), ("schedule", ()), ("user", ())]);
            let is_default = how == "default" || how.is_default();
            if how == "next" || how == "previous" {
                out.skip(
                    name,
                    "paging the next or previous user in a schedule (pd pages the current on-call user)",
                );
            }
            let targets = match find(&account["teams"], whom).filter(|_| whom["type"] == "team") {
                None => self.targets(out, whom),
                Some(team) if is_default => {
                    out.skip(
                        name,
                        "escalation to a team's routing rules (pd pages the team's default route once)",
                    );
                    let route = default_route(team);
                    let inner = route.and_then(|route| find(&account["escalations"], route));
                    if let Some(inner) = inner.filter(|_| depth < DEPTH_MAX) {
                        let inner = self.steps(out, name, inner, depth + 1).into_iter();
                        steps.extend(
                            inner.map(|step| Step { after: step.after.saturating_add(after), ..step }),
                        );
                        continue;
                    }
                    route.map(|route| self.targets(out, route)).unwrap_or_default()
                }
                Some(team) => {
                    out.skip(name, "escalation to a team's members (pd pages its current members)");
                    members(team, how).into_iter().flat_map(|user| self.targets(out, user)).collect()
                }
            };
            steps.push(Step { after, targets, round_robin: how == "random" });
        }
        steps
    }
}

/// The users of a team that a rule of an escalation means by `how`.
pub(super) fn members<'a>(team: &'a Field, how: &Field) -> Vec<&'a Field> {
    let wants_admins = how.one_of(&[("admins", Some(true)), ("users", Some(false)), ("all", None)]).flatten();
    let is_meant = |member: &&Field| wants_admins.is_none_or(|admins| (member["role"] == "admin") == admins);
    items(&team["members"]).filter(is_meant).map(|member| &member["user"]).collect()
}

/// Schedules have them from their timelines, as far as these go.
fn forwardings(out: &mut Builder, account: &Field) -> BTreeMap<String, Vec<Shift>> {
    let mut all = BTreeMap::<_, Vec<_>>::new();
    let span = |rule: &Field| Some((time(&rule["startDate"])?, time(&rule["endDate"])?));
    for rule in items(&account["forwardings"]) {
        rule.ignore(&["alias"]);
        let (from, now) = (text(&rule["fromUser"]["username"]), out.now);
        let (Some((start, end)), Some(user)) = (span(rule), out.emails.get(&id(&rule["toUser"])).cloned())
        else {
            out.skip(from, "forwarding rules with no end date, or to a user who was not imported");
            continue;
        };
        if end <= now {
            continue;
        }
        out.skip(
            from,
            "forwarding of alerts addressed directly to the user (policies and schedules are still forwarded)",
        );
        if end > out.shifts_until {
            let until = out.shifts_until.to_iso();
            out.skip(
                from,
                &format!("forwarding of shifts after {until} (add overrides, or import again before then)"),
            );
        }
        let mut further =
            items(&account["forwardings"]).filter(|next| id(&next["fromUser"]) == id(&rule["toUser"]));
        if further.any(|next| span(next).is_some_and(|next| next.0 < end && start < next.1)) {
            out.skip(from, "forwarding to a user who also forwards (policies page that user)");
        }
        all.entry(id(&rule["fromUser"])).or_default().push(Shift { start, end, user });
    }
    all
}
