//! Finds objects by name, suggests names and shortens lists of names. This module does no I/O.

use std::borrow::Borrow;
use std::collections::BTreeMap;

use pd_base::address::email;
use pd_base::config::nearest;
use pd_wire::name_match;
pub use pd_wire::name_match::NameMatch;
use serde_json::Value;

/// Like [`name_match::find`], but also accepts an address that was copied from an email client, such as
/// `Ann Lee <ann@example.org>`.
pub fn find<'v, T: Borrow<Value>>(candidates: &'v [T], name: &str) -> NameMatch<'v, T> {
    let address = if name.contains('@') { email(name).ok() } else { None };
    name_match::find(candidates, address.as_deref().unwrap_or(name))
}

/// Suggests a name for input that matched nothing. Individual words are also compared, because people often type
/// just one word of a name.
pub fn suggest<'n>(typed: &str, names: impl IntoIterator<Item = &'n str>) -> Option<&'n str> {
    let names: Vec<&str> = names.into_iter().collect();
    if let Some(name) = nearest(typed, names.iter().copied()) {
        return Some(name);
    }
    let closest = nearest(typed, names.iter().flat_map(|name| words(name)))?;
    names.into_iter().find(|name| words(name).any(|word| word == closest))
}

/// Returns the words of a name that are long enough to be recognized despite a typo.
fn words(name: &str) -> impl Iterator<Item = &str> {
    name.split(|letter: char| !letter.is_alphanumeric()).filter(|word| word.len() > 2)
}

/// Returns the first `max` items of `texts`, followed by a line such as `and 3 more` if any were left out. `more`
/// is the wording that follows the count in that line.
pub fn shorten(texts: impl IntoIterator<Item = String>, max: usize, more: &str) -> Vec<String> {
    let mut texts: Vec<String> = texts.into_iter().collect();
    if let Some(others @ 1..) = texts.len().checked_sub(max) {
        texts.truncate(max);
        texts.push(format!("and {others} {more}"));
    }
    texts
}

/// Returns the part of a confirmation prompt that names other teams' incidents, such as
/// ` (other teams: payments #1, #2; search #3)`. Each item is a team's name and an incident's number.
pub fn including_other_teams<'a>(incidents: impl IntoIterator<Item = (&'a str, u64)>) -> String {
    const NAMED_MAX: usize = 4;
    let mut by_team: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for (team, number) in incidents {
        by_team.entry(team).or_default().push(format!("#{number}"));
    }
    if by_team.is_empty() {
        return String::new();
    }
    let teams = by_team
        .into_iter()
        .map(|(team, numbers)| format!("{team} {}", shorten(numbers, NAMED_MAX, "more").join(", ")));
    format!(" (other teams: {})", shorten(teams, NAMED_MAX, "more").join("; "))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn address_from_an_email_client_finds_its_user() {
        let users = [json!({"id": "PAC0004", "name": "Ann", "email": "Ann@Example.org"})];
        assert_eq!(find(&users, "Ann Lee <ann@example.org>"), NameMatch::Exact(&users[0]));
    }
}
