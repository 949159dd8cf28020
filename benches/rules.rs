//! Measures the cost of event rules by deciding events with no rules, with rules that belong to another service,
//! and with rules that have to be evaluated.
//!
//! `cargo bench --bench rules` prints one line per case, with the microseconds per event and the ratio to the case
//! without rules.
#![allow(clippy::unwrap_used, clippy::print_stdout, reason = "a benchmark")]
#![allow(clippy::cast_precision_loss, reason = "figures for people")]

use std::time::Duration;

use pd_domain::command::Operation;
use pd_domain::decide::decide;
use pd_domain::event::expression::Condition;
use pd_domain::event::rule::{Actions, Rule, RuleScope};
use pd_domain::state::State;
use pd_kit::bench::rules::{NOW, event, installation, median, submit};

const EVENTS: usize = 2_000;
const ROUNDS: usize = 15;

fn main() {
    let plain = installation();
    let service = *plain.services.keys().next().unwrap();
    let base = measure(&plain);
    println!("without rules: {:.2} us an event", micros(base));
    let mut elsewhere = plain.clone();
    let other = RuleScope::Service("PZZZZZZ".parse().unwrap());
    elsewhere.rules.insert(other, std::sync::Arc::new(rules(20)));
    for (name, state) in [
        ("20 rules of another service", elsewhere),
        ("1 rule that does not match", with_rules(&plain, RuleScope::Service(service), 1)),
        ("20 rules that do not match", with_rules(&plain, RuleScope::Service(service), 20)),
        ("200 rules that do not match", with_rules(&plain, RuleScope::Global, 200)),
    ] {
        let took = measure(&state);
        println!(
            "{name}: {:.2} us an event, {:.2} times",
            micros(took),
            took.as_secs_f64() / base.as_secs_f64()
        );
    }
}

fn micros(time: Duration) -> f64 {
    time.as_secs_f64() * 1e6 / EVENTS as f64
}

fn rules(count: usize) -> Vec<Rule> {
    let rule = |n: usize| Rule {
        shadow: false,
        include_protected_teams: false,
        name: format!("rule {n}").into(),
        condition: Some(Condition::new(&format!(
            "severity == 'info' and source is startingwith('host-{n}-')"
        ))),
        disabled: false,
        stop: false,
        actions: Actions { suppress: true, ..Actions::default() },
    };
    (0..count).map(rule).collect()
}

fn with_rules(state: &State, scope: RuleScope, count: usize) -> State {
    let mut state = state.clone();
    submit(&mut state, Operation::SetRules { scope, rules: rules(count) });
    state
}

/// Returns the median time of several rounds. Each round decides the same batch of new alerts and drops the result.
fn measure(state: &State) -> Duration {
    let batch: Vec<_> = (0..EVENTS).map(event).collect();
    median(ROUNDS, || drop(std::hint::black_box(decide(state, &batch, NOW))))
}
