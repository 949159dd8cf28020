//! Translates escalations, and whomever else an alert can be routed to, to policies.

use std::collections::BTreeMap;

use pd_wire::configuration::{Policy, Service, Target};
use serde_json::Value;

use super::{Account, delay};
use crate::builder::{Builder, Step};
use crate::json::{given, id, items, number, text};

/// Services without names, by the id of the escalation, schedule or user that they page.
pub(super) struct Escalations(BTreeMap<String, Option<Service>>);

impl Escalations {
    pub(super) fn new(out: &mut Builder, account: &Account) -> Self {
        Self(account.escalations.iter().map(|it| (id(it), escalation(out, account, it))).collect())
    }

    /// `None`: the source pages nobody.
    pub(super) fn paging(&mut self, out: &mut Builder, whom: &Value) -> Option<Service> {
        if whom["type"] == "none" {
            return None;
        }
        let service = self.0.entry(id(whom)).or_insert_with(|| {
            let targets = targets(out, whom);
            let name = targets
                .first()
                .and_then(|it| it.schedule.clone().or(it.user.clone()))
                .or_else(|| given(&whom["name"]))?;
            out.policy(
                Policy { name, ..Policy::default() },
                vec![Step { after: 0, targets, round_robin: false }],
                0,
            )
        });
        Some(service.clone().unwrap_or_else(|| out.spare()))
    }
}

fn targets(out: &Builder, whom: &Value) -> Vec<Target> {
    if whom["type"] == "schedule" {
        out.schedule_targets(&id(whom))
    } else {
        out.user_targets([text(&whom["id"])])
    }
}

pub(super) fn default_route(team: &Value) -> &Value {
    items(&team["routes"]).find(|it| it["isDefault"] == true).map_or(&Value::Null, |it| &it["notify"])
}

/// Its delays count from its start, not from the rule before.
fn escalation(out: &mut Builder, account: &Account, escalation: &Value) -> Option<Service> {
    let (name, repeat, mut steps) = (text(&escalation["name"]), &escalation["repeat"], Vec::new());
    for rule in items(&escalation["rules"]) {
        let (whom, how) = (&rule["recipient"], text(&rule["notifyType"]));
        let team = account.teams.iter().find(|it| whom["type"] == "team" && it["id"] == whom["id"]);
        let targets = match (team, how) {
            (None, _) => targets(out, whom),
            (Some(team), "default") => {
                out.skip(
                    name,
                    "escalation to a team's routing; here the first of its default route are paged",
                );
                let route = default_route(team);
                let first = account.escalations.iter().find(|it| it["id"] == route["id"]);
                targets(out, first.map_or(route, |it| &it["rules"][0]["recipient"]))
            }
            (Some(team), _) => {
                out.skip(name, "escalation to a team's members; here these are the members of today");
                let is_meant = |it: &&Value| how != if it["role"] == "admin" { "users" } else { "admins" };
                out.user_targets(items(&team["members"]).filter(is_meant).map(|it| text(&it["user"]["id"])))
            }
        };
        for (has, why) in [
            (
                how == "next" || how == "previous",
                "paging the next or previous user of a schedule; here whoever is on call is paged",
            ),
            (rule["condition"] == "if-not-closed", "escalating after an acknowledgement"),
            (
                repeat["closeAlertAfterAll"] == true || number(&repeat["count"]) > 9,
                "more than 9 repeats of an escalation, and closing after the last",
            ),
        ] {
            if has {
                out.skip(name, why);
            }
        }
        steps.push(Step { after: delay(&rule["delay"]), targets, round_robin: how == "random" });
    }
    let head = Policy {
        name: name.to_owned(),
        description: given(&escalation["description"]),
        num_loops: number(&repeat["count"]).min(9) as u8,
        teams: out.team_names(&id(&escalation["ownerTeam"])),
        ..Policy::default()
    };
    out.policy(head, steps, number(&repeat["waitInterval"]).saturating_mul(60))
}
