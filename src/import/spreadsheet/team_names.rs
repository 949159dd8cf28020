//! Detects mistyped team names in a list of people. Each typo would create a team that no policy pages.

use std::collections::BTreeMap;

use pd_base::config::nearest;
use pd_base::encoding::shell_quote;

use super::fold;
use super::people::Options;
use super::problems::{Place, Problems, quote};

/// The teams in a file, keyed by normalized name.
#[derive(Default)]
pub(super) struct TeamNames(BTreeMap<String, Team>);

struct Team {
    name: String,
    first_place: Place,
    members: usize,
}

impl TeamNames {
    pub(super) fn add(&mut self, name: &str, place: Place) {
        self.0
            .entry(fold(name))
            .or_insert(Team { name: name.to_owned(), first_place: place, members: 0 })
            .members += 1;
    }

    /// Reports each new team whose name resembles that of an existing team, or of another team in the file with at
    /// least as many members.
    pub(super) fn check(&self, options: &Options, problems: &mut Problems) {
        let mapped = options.table.renames.iter().map(|(_, to)| to);
        let confirmed: Vec<String> = options.teams.iter().chain(mapped).map(|name| fold(name)).collect();
        for (_, team) in self.0.iter().filter(|(folded, _)| !confirmed.contains(folded)) {
            let larger =
                self.0.values().filter(|other| other.members >= team.members && other.name != team.name);
            let mut candidates = options.teams.iter().chain(larger.map(|other| &other.name));
            if let Some(similar) = candidates.find(|other| is_typo_of(&team.name, other)) {
                let message = format!(
                    "team {} not found; did you mean {}? Correct it, or create the team with --column {}",
                    quote(&team.name),
                    quote(similar),
                    shell_quote(&format!("{0}={0}", team.name))
                );
                problems.add(team.first_place, message);
            }
        }
    }
}

/// Whether `name` looks like a misspelling of `other`. The names are compared word by word, because distinct teams
/// often differ only in a short word, as `web-eu` and `web-us` do.
fn is_typo_of(name: &str, other: &str) -> bool {
    let words = |text: &str| -> Vec<String> {
        fold(text).split(|c: char| !c.is_alphanumeric()).map(str::to_owned).collect()
    };
    let name_words = words(name);
    let other_words = words(other);
    let is_alike = |(word, other): (&String, &String)| {
        let is_long = word.chars().count() >= 5 && !word.contains(char::is_numeric);
        let is_close = word.chars().next() == other.chars().next() && word.len().abs_diff(other.len()) <= 1;
        word == other || (is_long && is_close && nearest(word, [other.as_str()]).is_some())
    };
    name_words.len() == other_words.len() && name_words.iter().zip(&other_words).all(is_alike)
}
