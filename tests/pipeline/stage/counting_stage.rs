//! A minimal stage that counts lines, for testing the stage loop independently of the domain rules.

use std::fmt;
use std::sync::Arc;

use imbl::OrdMap;
use pd_base::time::Timestamp;
use pd_domain::system::budget::Budget;
use pd_pipeline::stage::{Body, Error, InputPosition, Lanes, SourceInput, Stage};
use pd_store::journal::{Entry, JournalName, Seq};
use serde::{Deserialize, Serialize};

/// An input line. Its first word selects the behavior:
///
/// - `quiet` produces no fact.
/// - `boom` makes `decide` panic.
/// - `doom` makes `decide` panic, even after the input has been quarantined.
/// - `big N` produces a fact with N bytes of padding.
/// - `timer N` sets a timer that produces a fact N milliseconds later.
/// - `mine N` sets a timer that makes every call to `decide` panic once it is due.
#[derive(Clone, Debug)]
pub(super) enum Line {
    Text(Arc<str>),
    Poison { name: Arc<str>, doomed: bool },
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(super) enum Fact {
    Counted {
        name: Arc<str>,
        #[serde(rename = "filling")]
        padding: String,
    },
    Quarantined {
        name: Arc<str>,
    },
    Armed {
        at: Timestamp,
        mine: bool,
    },
    #[serde(rename = "Rang")]
    Fired {
        at: Timestamp,
    },
}

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct State {
    pub(super) counts: OrdMap<Arc<str>, u32>,
    pub(super) quarantined: OrdMap<Arc<str>, u32>,
    pub(super) timers: OrdMap<Timestamp, bool>,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(super) enum Record {
    Count(Arc<str>, u32),
    Quarantine(Arc<str>, u32),
    Timer(Timestamp, bool),
}

#[derive(Clone)]
pub(super) struct CountingStage {
    pub(super) log: JournalName,
    pub(super) sources: Vec<JournalName>,
}

impl fmt::Debug for CountingStage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Tally({})", self.log)
    }
}

impl Stage for CountingStage {
    type State = State;
    type Fact = Fact;
    type Input = Line;
    type Record = Record;

    fn decide(state: &State, batch: &[Line], now: Timestamp, budget: Budget) -> (Vec<Fact>, State) {
        let mut facts: Vec<Fact> = batch.iter().filter_map(|line| decide_line(line, now)).collect();
        for (at, is_mine) in state.timers.iter().take_while(|(at, _)| **at <= now).take(budget.facts) {
            assert!(!is_mine, "stepped on a mine");
            facts.push(Fact::Fired { at: *at });
        }
        let mut next = state.clone();
        for fact in &facts {
            Self::evolve(&mut next, fact);
        }
        (facts, next)
    }

    fn evolve(state: &mut State, fact: &Fact) {
        match fact {
            Fact::Counted { name, .. } => *state.counts.entry(name.clone()).or_default() += 1,
            Fact::Quarantined { name } => *state.quarantined.entry(name.clone()).or_default() += 1,
            Fact::Armed { at, mine } => drop(state.timers.insert(*at, *mine)),
            Fact::Fired { at } => drop(state.timers.remove(at)),
        }
    }

    fn records(state: &State) -> Box<dyn Iterator<Item = Record> + Send + '_> {
        let counts = state.counts.iter().map(|(name, n)| Record::Count(name.clone(), *n));
        let quarantined = state.quarantined.iter().map(|(name, n)| Record::Quarantine(name.clone(), *n));
        Box::new(
            counts.chain(quarantined).chain(state.timers.iter().map(|(at, mine)| Record::Timer(*at, *mine))),
        )
    }

    fn restore(records: &mut dyn Iterator<Item = Record>) -> State {
        let mut state = State::default();
        for record in records {
            match record {
                Record::Count(name, n) => drop(state.counts.insert(name, n)),
                Record::Quarantine(name, n) => drop(state.quarantined.insert(name, n)),
                Record::Timer(at, mine) => drop(state.timers.insert(at, mine)),
            }
        }
        state
    }

    fn next_due(&self, state: &State) -> Option<Timestamp> {
        state.timers.get_min().map(|(at, _)| *at)
    }

    fn journal(&self) -> JournalName {
        self.log.clone()
    }

    fn sources(&self, _: &State) -> Vec<JournalName> {
        self.sources.clone()
    }

    fn goes_first(&self, log: &JournalName) -> bool {
        !log.as_str().ends_with("events")
    }

    fn read(&self, log: &JournalName, seq: Seq, entry: &Entry) -> Result<Vec<SourceInput<Line>>, Error> {
        if matches!(log.as_str(), "incidents" | "notify") {
            // Facts from the other stage are inputs to this stage, but those inputs produce no new facts.
            let body = Body::<Fact>::decode(log, seq, entry)?;
            let input = |_| Some(Line::Text("quiet".into()));
            return Ok(body.facts.iter().map(input).map(|input| at(entry, input)).collect());
        }
        let lines = std::str::from_utf8(&entry.body).unwrap().lines();
        Ok(lines.map(|line| at(entry, Some(Line::Text(line.into())))).collect())
    }

    fn quarantine(&self, _: &InputPosition, input: &Line, _: Arc<str>) -> Option<Line> {
        let (Line::Text(name) | Line::Poison { name, .. }) = input;
        Some(Line::Poison { name: name.clone(), doomed: name.starts_with("doom") })
    }

    fn drained(&self, _: &State, _: &[JournalName]) -> Vec<Line> {
        Vec::new()
    }

    fn extra_inputs(&mut self, _: &State, _: &Lanes) -> Vec<Line> {
        Vec::new()
    }

    fn on_appended(&mut self, _: &[Fact], _: &Arc<State>) {}
}

fn at(entry: &Entry, input: Option<Line>) -> SourceInput<Line> {
    SourceInput { accepted_at: entry.at, input }
}

fn decide_line(line: &Line, now: Timestamp) -> Option<Fact> {
    let name = match line {
        Line::Text(name) => name,
        Line::Poison { doomed: true, name } => panic!("{name} cannot even be quarantined"),
        Line::Poison { name, .. } => return Some(Fact::Quarantined { name: name.clone() }),
    };
    let number = || name.rsplit(' ').next().unwrap().parse::<u32>().unwrap();
    match name.split(' ').next().unwrap() {
        "quiet" => None,
        "boom" | "doom" => panic!("{name} is no good"),
        kind @ ("timer" | "mine") => {
            let after = std::time::Duration::from_millis(number().into());
            Some(Fact::Armed { at: now.plus(after), mine: kind == "mine" })
        }
        "big" => Some(Fact::Counted { name: name.clone(), padding: "x".repeat(number() as usize) }),
        _ => Some(Fact::Counted { name: name.clone(), padding: String::new() }),
    }
}
