//! Translates escalations, and the other recipients that an alert can be routed to, into escalation policies.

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

/// Maximum depth when following references between teams, escalations and schedules.
pub(super) const DEPTH_MAX: usize = 4;
const REPEATS_MAX: u8 = 9;
/// The shortest wait before a repeat, in seconds.
const WAIT_MIN: u64 = 60;

pub(super) struct Escalations<'a> {
    account: &'a Field,
    /// Unnamed services, keyed by the ID of the escalation, schedule or user that they page.
    services: BTreeMap<String, Option<Service>>,
    /// The periods during which a user's pages are forwarded to someone else, keyed by the forwarding user's ID.
    forwardings: BTreeMap<String, Vec<Shift>>,
    /// The names of the schedules created for `forwardings`, keyed by the same user IDs.
    forwarding_schedules: BTreeMap<String, String>,
}

impl<'a> Escalations<'a> {
    pub(super) fn new(out: &mut Builder, account: &'a Field) -> Self {
        let forwardings = forwardings(out, account);
        let mut escalations =
            Self { account, services: BTreeMap::new(), forwardings, forwarding_schedules: BTreeMap::new() };
        for escalation in items(&account["escalations"]) {
            let service = escalations.escalation(out, escalation);
            escalations.services.insert(id(escalation), service);
        }
        escalations
    }

    /// Returns an unnamed service that pages the recipient, or `None` if Opsgenie pages no one.
    pub(super) fn paging(&mut self, out: &mut Builder, recipient: &Field) -> Option<Service> {
        if recipient["type"] == "none" {
            return None;
        }
        recipient["type"].one_of(&[("escalation", ()), ("schedule", ()), ("user", ())]);
        if !self.services.contains_key(&id(recipient)) {
            let targets = self.targets(out, recipient);
            let first = targets.first().and_then(|target| target.schedule.clone().or(target.user.clone()));
            let name = first.or_else(|| non_blank(&recipient["name"])).unwrap_or_else(|| id(recipient));
            let steps = vec![Step { after: 0, targets, round_robin: false }];
            self.services.insert(id(recipient), out.policy(Policy { name, ..Policy::default() }, steps, 0));
        }
        Some(self.services.get(&id(recipient)).cloned().flatten().unwrap_or_else(|| out.fallback_service()))
    }

    /// Returns the targets for a schedule or a user. A user with forwarding rules is paged through a dedicated
    /// schedule whose overrides implement the forwarding.
    fn targets(&mut self, out: &mut Builder, recipient: &Field) -> Vec<Target> {
        if recipient["type"] == "schedule" {
            return out.schedule_targets(&id(recipient));
        }
        let (Some(shifts), Some(email)) =
            (self.forwardings.get(&id(recipient)), out.emails.get(&id(recipient)).cloned())
        else {
            return out.user_targets([text(&recipient["id"])]);
        };
        let name = self.forwarding_schedules.entry(id(recipient)).or_insert_with(|| {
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
        let name = text(&escalation["name"]);
        let repeat = &escalation["repeat"];
        let steps = self.steps(out, name, escalation, 0);
        let count = number(&repeat["count"]);
        let unsupported = ["closeAlertAfterAll", "resetRecipientStates"].map(|switch| repeat[switch] == true);
        if unsupported.contains(&true) || count > u64::from(REPEATS_MAX) {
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
        // In Opsgenie, every repeat starts with the first rule's delay. `pd` applies that delay only once, so add
        // it to the wait between repeats.
        let first = steps.iter().map(|step| step.after).min().unwrap_or_default();
        let wait = number(&repeat["waitInterval"]).saturating_mul(60).saturating_add(first).max(WAIT_MIN);
        out.policy(head, steps, if count > 0 { wait } else { 0 })
    }

    /// Returns an escalation's steps. Delays are measured from the start of the escalation, not from the previous
    /// step.
    fn steps(&mut self, out: &mut Builder, name: &str, escalation: &Field, depth: usize) -> Vec<Step> {
        let account = self.account;
        let mut steps = Vec::new();
        for rule in items(&escalation["rules"]) {
            let recipient = &rule["recipient"];
            let notify_type = &rule["notifyType"];
            let after = delay(&rule["delay"]);
            if rule["condition"] != "if-not-acked" && rule["condition"] == "if-not-closed" {
                out.skip(name, "escalation after an acknowledgment");
            }
            recipient["type"].one_of(&[("team", ()), ("schedule", ()), ("user", ())]);
            let is_default = notify_type == "default" || notify_type.is_default();
            if notify_type == "next" || notify_type == "previous" {
                out.skip(
                    name,
                    "paging the next or previous user in a schedule (pd pages the current on-call user)",
                );
            }
            let targets = match find(&account["teams"], recipient).filter(|_| recipient["type"] == "team") {
                None => self.targets(out, recipient),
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
                    members(team, notify_type).into_iter().flat_map(|user| self.targets(out, user)).collect()
                }
            };
            steps.push(Step { after, targets, round_robin: notify_type == "random" });
        }
        steps
    }
}

/// Returns the team members that an escalation rule's `notifyType` selects.
pub(super) fn members<'a>(team: &'a Field, notify_type: &Field) -> Vec<&'a Field> {
    let wants_admins =
        notify_type.one_of(&[("admins", Some(true)), ("users", Some(false)), ("all", None)]).flatten();
    let is_selected =
        |member: &&Field| wants_admins.is_none_or(|admins| (member["role"] == "admin") == admins);
    items(&team["members"]).filter(is_selected).map(|member| &member["user"]).collect()
}

/// Converts forwarding rules to shifts, keyed by the forwarding user's ID. Schedules do not use these shifts,
/// because a schedule's timeline already includes any forwarding in the period that it covers.
fn forwardings(out: &mut Builder, account: &Field) -> BTreeMap<String, Vec<Shift>> {
    let mut shifts_by_user = BTreeMap::<_, Vec<_>>::new();
    let span = |rule: &Field| Some((time(&rule["startDate"])?, time(&rule["endDate"])?));
    for rule in items(&account["forwardings"]) {
        rule.ignore(&["alias"]);
        let from = text(&rule["fromUser"]["username"]);
        let now = out.now;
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
        let mut chained =
            items(&account["forwardings"]).filter(|next| id(&next["fromUser"]) == id(&rule["toUser"]));
        if chained.any(|next| span(next).is_some_and(|next| next.0 < end && start < next.1)) {
            out.skip(from, "forwarding to a user who also forwards (policies page that user)");
        }
        shifts_by_user.entry(id(&rule["fromUser"])).or_default().push(Shift { start, end, user });
    }
    shifts_by_user
}
