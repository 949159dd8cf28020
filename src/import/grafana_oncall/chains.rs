//! Translates escalation chains into policies. A chain is a sequence of steps, each of which pages someone, waits,
//! restarts the chain or resolves the alert.

use std::collections::{BTreeMap, BTreeSet};

use pd_wire::configuration::seconds::length;
use pd_wire::configuration::{Policy, Service, Target};

use super::{Account, Database, people};
use crate::builder::{Builder, LEVELS_MAX, Step};
use crate::field::{Field, id, items, number, text};
use crate::routes::UNCERTAIN_SUPPRESSION;

/// Number of times that each repeat step restarts a chain.
const REPEATS: u8 = 5;
/// Duration, in seconds, of a wait step that does not specify one.
const DEFAULT_WAIT: u64 = 5 * 60;
const HIDDEN_STEPS: &str = "important round-robin steps (importing them requires --database)";

/// Maps each chain ID to an unnamed service with the same paging behavior as the chain. The value is `None` if the
/// chain pages nobody.
pub(super) type Chains = BTreeMap<String, Option<Service>>;

#[derive(PartialEq)]
enum Action {
    Page {
        targets: Vec<Target>,
        round_robin: bool,
        important: bool,
    },
    Wait(u64),
    Repeat,
    Resolve,
    /// A step that was not imported. It might notify someone or delay the chain.
    Skipped,
}

pub(super) fn chains(out: &mut Builder, account: &Account, database: Option<&Database>) -> Chains {
    if database.is_none() && !account.chains.is_empty() {
        out.note(HIDDEN_STEPS, "the API does not return these steps, so any chain may end with one");
    }
    let mut translate = |chain: &Field| {
        let name = text(&chain["name"]);
        let actions = actions(out, account, database, chain);
        let policy = Policy {
            name: name.to_owned(),
            teams: out.team_names(text(&chain["team_id"])),
            ..Policy::default()
        };
        out.list_unread("escalation chains", name, chain);
        service(out, policy, &actions)
    };
    account.chains.iter().map(|chain| (id(chain), translate(chain))).collect()
}

/// Returns the chain's actions, up to and including the first resolve step.
fn actions(out: &mut Builder, account: &Account, database: Option<&Database>, chain: &Field) -> Vec<Action> {
    let name = text(&chain["name"]);
    let mut all = BTreeMap::new();
    for step in account.steps.get(&chain["id"]) {
        let position = number(&step["position"]);
        let action = action(out, account, name, step);
        step.ignore(&["id"]);
        out.list_unread("escalation chain steps", name, step);
        if !step.is_understood() {
            all.insert((position, 0), Action::Skipped);
        }
        all.insert((position, 1), action);
    }
    let hidden = database.and_then(|database| database.round_robins.get(&id(chain)));
    for (position, users) in hidden.into_iter().flatten() {
        let targets = round_robin_targets(out, account, name, users.iter().map(String::as_str));
        all.insert((*position, 1), Action::Page { targets, round_robin: true, important: true });
    }
    if database.is_none() {
        // A gap in the step positions suggests a step that the API does not return, although a deleted step leaves
        // the same gap.
        let gap = (0..).find(|position| !all.contains_key(&(*position, 1))).unwrap_or_default();
        if all.last_key_value().is_none_or(|((last, _), step)| gap < *last || matches!(step, Action::Wait(_)))
        {
            out.skip(name, &format!("chains that appear to have {HIDDEN_STEPS}"));
            all.insert((gap, 1), Action::Skipped);
        }
    }
    let mut all = Vec::from_iter(all.into_values());
    all.truncate(all.iter().position(|action| *action == Action::Resolve).map_or(all.len(), |last| last + 1));
    all
}

fn action(out: &mut Builder, account: &Account, chain: &str, step: &Field) -> Action {
    let page =
        |targets, round_robin| Action::Page { targets, round_robin, important: step["important"] == true };
    match text(&step["type"]) {
        "wait" => {
            Action::Wait(Some(number(&step["duration"])).filter(|wait| *wait > 0).unwrap_or(DEFAULT_WAIT))
        }
        "repeat_escalation" => Action::Repeat,
        "resolve" => Action::Resolve,
        "notify_persons" => {
            page(users(out, account, chain, items(&step["persons_to_notify"]).map(text)), false)
        }
        "notify_person_next_each_time" => page(
            round_robin_targets(
                out,
                account,
                chain,
                items(&step["persons_to_notify_next_each_time"]).map(text),
            ),
            true,
        ),
        kind @ "notify_on_call_from_schedule" => page(out.schedule_targets(text(&step[kind])), false),
        "notify_team_members" => {
            out.skip(chain, "steps that page a team (pd pages its current members)");
            page(users(out, account, chain, people::members(account, &step["team_to_notify"])), false)
        }
        other => {
            out.skip(chain, &format!("steps of type {}", if other.is_empty() { "none" } else { other }));
            step.mark_all_read();
            Action::Skipped
        }
    }
}

fn users<'a>(
    out: &mut Builder,
    account: &Account,
    chain: &str,
    ids: impl Iterator<Item = &'a str>,
) -> Vec<Target> {
    let ids = Vec::from_iter(ids);
    if people::viewers(account).any(|viewer| ids.contains(&text(&viewer["id"]))) {
        out.skip(chain, "steps that include viewers (OnCall does not notify them, but pd pages them)");
    }
    out.user_targets(ids)
}

/// Returns the targets of a round-robin step, sorted by username as in Grafana OnCall.
fn round_robin_targets<'a>(
    out: &mut Builder,
    account: &Account,
    chain: &str,
    ids: impl Iterator<Item = &'a str>,
) -> Vec<Target> {
    let mut ids = Vec::from_iter(ids);
    let name =
        |id: &str| account.users.iter().find(|user| user["id"] == id).map(|user| text(&user["username"]));
    ids.sort_by_cached_key(|id| name(id));
    users(out, account, chain, ids.into_iter())
}

fn service(out: &mut Builder, mut policy: Policy, actions: &[Action]) -> Option<Service> {
    let name = policy.name.clone();
    let full_run = Run::simulate(actions, REPEATS);
    let closes = actions.last() == Some(&Action::Resolve);
    // Import auto-resolve only if the chain waits before resolving. Otherwise, the incident might be resolved
    // before the last page is sent.
    let can_auto_resolve = closes && full_run.last_wait() > 0 && !actions.contains(&Action::Skipped);
    let mut before_pages = actions.iter().take_while(|action| !matches!(action, Action::Page { .. }));
    let is_delay_certain = !before_pages.any(|action| *action == Action::Skipped);

    let (steps, last_wait) = levels(out, &mut policy, actions);
    let service = out.policy(policy, steps, last_wait)?;
    if closes != can_auto_resolve || (service.auto_pause.is_some() && !is_delay_certain) {
        out.skip(&name, UNCERTAIN_SUPPRESSION);
    }
    if can_auto_resolve {
        out.skip(&name, "resolve steps (pd also resolves acknowledged incidents)");
    }
    Some(Service {
        urgency: Some(urgency(out, &name, actions).to_owned()),
        auto_pause: service.auto_pause.filter(|_| is_delay_certain),
        auto_resolve_timeout: can_auto_resolve.then(|| length(full_run.end)),
        ..service
    })
}

fn urgency(out: &mut Builder, chain: &str, actions: &[Action]) -> &'static str {
    let has_page = |is_important| {
        actions
            .iter()
            .any(|action| matches!(action, Action::Page { important, .. } if *important == is_important))
    };
    if !has_page(true) {
        out.skip(
            chain,
            "chains without an important step (imported as low urgency, which respects quiet hours)",
        );
        return "low";
    }
    if has_page(false) {
        out.skip(chain, "chains that mix default and important steps (all steps become high urgency)");
    }
    "high"
}

/// Returns the escalation steps and the wait after the last step. Repeat steps become policy loops if that gives
/// the same behavior, and are unrolled otherwise.
fn levels(out: &mut Builder, policy: &mut Policy, actions: &[Action]) -> (Vec<Step>, u64) {
    let mut parts = actions.split(|action| *action == Action::Repeat);
    let round = Run::simulate(parts.next().unwrap_or_default(), 0);
    let rest = Vec::from_iter(parts);
    if let ([after], Some(first)) = (rest.as_slice(), round.steps.first()) {
        let between = round.last_wait() + first.after;
        if between > 0 && Run::simulate(after, 0).steps.is_empty() {
            policy.num_loops = REPEATS;
            return (round.steps, between);
        }
    }
    let fits = |repeats: &u8| {
        BTreeSet::from_iter(Run::simulate(actions, *repeats).steps.iter().map(|step| step.after)).len()
            <= LEVELS_MAX
    };
    let repeats = (0..=REPEATS).rev().find(fits).unwrap_or_default();
    let run = Run::simulate(actions, repeats);
    if !rest.is_empty() && repeats < REPEATS {
        out.skip(&policy.name, &format!("repeats that exceed {LEVELS_MAX} levels (pd repeats fewer times)"));
    }
    if !rest.is_empty() && run.steps.iter().any(|step| step.round_robin) {
        out.skip(
            &policy.name,
            "repeated round-robin steps that were imported as separate levels (each level rotates independently)",
        );
    }
    let last_wait = run.last_wait();
    (run.steps, last_wait)
}

/// A simulated run of a chain in which nobody responds. The five seconds that Grafana OnCall takes per step are
/// ignored.
struct Run {
    steps: Vec<Step>,
    /// The duration of the run, in seconds.
    end: u64,
}

impl Run {
    fn simulate(actions: &[Action], repeats: u8) -> Self {
        let mut run = Self { steps: Vec::new(), end: 0 };
        let mut visits = vec![0; actions.len()];
        let mut index = 0;
        while let Some(action) = actions.get(index) {
            let visit: usize = visits[index];
            visits[index] += 1;
            index += 1;
            match action {
                Action::Page { targets, round_robin, .. } => {
                    let mut targets = targets.clone();
                    let offset = if *round_robin { visit % targets.len().max(1) } else { 0 };
                    targets.rotate_left(offset);
                    run.steps.push(Step { after: run.end, targets, round_robin: *round_robin });
                }
                Action::Wait(seconds) => run.end = run.end.saturating_add(*seconds),
                Action::Repeat if visit < usize::from(repeats) => index = 0,
                Action::Repeat | Action::Resolve | Action::Skipped => {}
            }
        }
        run
    }

    fn last_wait(&self) -> u64 {
        self.steps.last().map_or(0, |last| self.end - last.after)
    }
}
