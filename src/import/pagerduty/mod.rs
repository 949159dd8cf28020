//! Reads an account over PagerDuty's REST API, and translates it to configuration files.
//!
//! [`fetch()`] sends the requests, [`translate()`] is pure. `pd` has the same API, so the account may also be one of
//! another `pd`.

mod fetch;
mod rotation;
mod services;
mod shifts;
mod translate;

pub use fetch::{Account, fetch};
pub use translate::translate;

use std::collections::BTreeMap;

use pd_wire::configuration::{DAYS, Schedule};
use serde_json::Value;

use crate::builder::Builder;
use crate::json::{id, items, text, verbatim};

/// Names here, by the ids there.
type Names = BTreeMap<String, String>;

/// 1 is Monday.
fn day_name(number: &Value) -> Option<String> {
    DAYS.get(usize::try_from(number.as_u64()?).ok()?.checked_sub(1)?).map(|day| (*day).to_owned())
}

/// The names of the teams that `what` belongs to.
fn team_names(out: &mut Builder, teams: &Value, what: &str) -> Vec<String> {
    let mut names = Vec::new();
    for team in items(teams) {
        match out.team_names(&id(team)) {
            Some(name) => names.extend(name),
            None => out.note(what, "a team that is not carried over"),
        }
    }
    names
}

fn schedule_name(out: &Builder, schedule: &Value) -> String {
    out.schedule_names(&id(schedule)).first().cloned().unwrap_or_default()
}

/// A schedule of either kind, without its layers.
fn schedule_head(out: &mut Builder, schedule: &Value, name: String) -> Schedule {
    Schedule {
        description: verbatim(&schedule["description"]),
        time_zone: text(&schedule["time_zone"]).to_owned(),
        teams: Some(team_names(out, &schedule["teams"], &format!("schedule `{name}`"))),
        layers: Vec::new(),
        name,
    }
}
