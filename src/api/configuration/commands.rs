//! Submits a planned configuration as commands of bounded size.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use pd_domain::command::Operation;
use pd_domain::command::desired::Desired;
use pd_domain::object::fold_name;
use pd_domain::state::State;
use pd_domain::user::team::Team;
use serde::Serialize;

use crate::rest::context::RequestContext;
use crate::rest::error::Error;

/// The approximate maximum size of one command, in bytes. A command's facts must fit in one journal entry.
const COMMAND_BYTES: usize = 160 << 10;
const OBJECT_BYTES_MAX: usize = 320 << 10;

/// Submits the changes as one command if they are small enough, and otherwise as several. An interrupted request
/// can be retried, because reapplying the completed parts changes nothing.
pub(super) async fn submit_commands(
    cx: &mut RequestContext,
    desired: Vec<Desired>,
    after: &State,
) -> Result<(), Error> {
    let team = |team: &Arc<Team>| Ok((fold_name(&team.name), json_size(&**team)?));
    let parts = split_commands(desired, &after.teams.values().map(team).collect::<Result<_, Error>>()?)?;
    let total = parts.len();
    for (done, part) in parts.into_iter().enumerate() {
        cx.submit_part(Operation::Configure(part)).await.map_err(|error| {
            if done == 0 {
                return error;
            }
            error.with_line(format!(
                "{done} of {total} parts were applied before the error; apply the configuration again to continue"
            ))
        })?;
    }
    Ok(())
}

pub(super) fn checked_size(object: &Desired) -> Result<usize, Error> {
    let bytes = json_size(object)?;
    if bytes > OBJECT_BYTES_MAX {
        return Err(Error::too_large(format!(
            "object too large ({bytes} bytes, limit {OBJECT_BYTES_MAX}); split up its event rules"
        )));
    }
    Ok(bytes)
}

fn json_size(value: &impl Serialize) -> Result<usize, Error> {
    serde_json::to_vec(value).map(|json| json.len()).map_err(|error| Error::internal(error.to_string()))
}

/// Splits the objects into commands of bounded size. Changing an object that a team owns also changes the team, so
/// the team's size, given in `teams`, counts toward the command's size.
fn split_commands(
    desired: Vec<Desired>,
    teams: &BTreeMap<String, usize>,
) -> Result<Vec<Vec<Desired>>, Error> {
    let mut parts: Vec<Vec<Desired>> = Vec::new();
    let mut room = 0;
    // Each team is counted once per command.
    let mut counted: BTreeSet<String> = BTreeSet::new();
    for object in desired {
        let bytes = checked_size(&object)?;
        let named = match &object {
            Desired::Schedule(schedule) => schedule.teams.as_deref(),
            Desired::Policy(policy) => policy.teams.as_deref(),
            Desired::TeamParent { team, .. } => Some(std::slice::from_ref(team)),
            Desired::User(_)
            | Desired::Dependencies { .. }
            | Desired::Team(_)
            | Desired::Service(_)
            | Desired::Heartbeat(_)
            | Desired::Rules(_)
            | Desired::Window(_)
            | Desired::Shifts { .. }
            | Desired::Object(_)
            | Desired::Gone(_)
            | Desired::Renamed(..) => None,
        };
        let named: BTreeSet<String> = named.unwrap_or_default().iter().map(|name| fold_name(name)).collect();
        let size = |names: &mut dyn Iterator<Item = &String>| -> usize {
            names.filter_map(|name| teams.get(name)).sum::<usize>() + bytes
        };
        let more = size(&mut named.difference(&counted));
        match parts.last_mut().filter(|_| more <= room) {
            Some(last) => {
                last.push(object);
                room -= more;
                counted.extend(named);
            }
            None => {
                parts.push(vec![object]);
                room = COMMAND_BYTES.saturating_sub(size(&mut named.iter()));
                counted = named;
            }
        }
    }
    Ok(parts)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test may fail")]

    use super::*;

    #[test]
    fn repeated_team_counts_once_toward_command_size() {
        let policy = |team: &str| {
            let policy = serde_json::json!({"name": "p", "levels": [], "teams": [team], "change": {}});
            Desired::Policy(Box::new(serde_json::from_value(policy).unwrap()))
        };
        let teams = BTreeMap::from([("web".to_owned(), 100_000), ("db".to_owned(), 100_000)]);
        let sizes = |names: &[&str]| {
            let parts = split_commands(names.iter().map(|name| policy(name)).collect(), &teams).unwrap();
            parts.iter().map(Vec::len).collect::<Vec<_>>()
        };
        assert_eq!(sizes(&["web"; 20]), [20]);
        assert_eq!(sizes(&["web", "Web", "db", "db", "web"]), [2, 2, 1]);
    }

    #[test]
    fn changes_are_split_into_bounded_commands_in_order() {
        let rules = |n: usize| Desired::Rules(vec![rule(n)]);
        fn rule(n: usize) -> pd_domain::command::desired::DesiredRule {
            let rule = serde_json::json!({"rule": {"name": "x".repeat(n)}, "route": null});
            serde_json::from_value(rule).unwrap()
        }
        let sizes = |desired: Vec<Desired>| {
            split_commands(desired, &BTreeMap::new()).unwrap().iter().map(Vec::len).collect::<Vec<_>>()
        };
        assert_eq!(sizes(vec![]), Vec::<usize>::new());
        assert_eq!(sizes(vec![rules(10), rules(10)]), [2]);
        assert_eq!(sizes(vec![rules(100_000), rules(50_000), rules(50_000), rules(10)]), [2, 2]);
        assert_eq!(sizes(vec![rules(200_000), rules(10)]), [1, 1]);
        assert!(split_commands(vec![rules(OBJECT_BYTES_MAX)], &BTreeMap::new()).is_err());
        let all: Vec<Desired> = (0..50).map(|n| rules(20_000 + n)).collect();
        assert_eq!(split_commands(all.clone(), &BTreeMap::new()).unwrap().concat(), all);
    }
}
