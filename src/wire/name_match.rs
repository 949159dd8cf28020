//! Decides which object a typed name refers to. The rules are the same for every kind of object, in the client and in
//! the server.

use std::borrow::Borrow;

use serde_json::Value;

use crate::rest::reference::AnyObject;
use crate::tolerant;

/// Minimum length for an all-lowercase word to be treated as an ID prefix.
const ID_PREFIX_LETTERS_MIN: usize = 4;

#[derive(Clone, PartialEq, Debug)]
pub enum NameMatch<'v, T> {
    /// Exactly one object matches the whole name.
    Exact(&'v T),
    /// Exactly one object matches part of the name.
    Partial(&'v T),
    /// Several equally good matches.
    Ambiguous(Vec<&'v T>),
    NoMatch,
}

/// Finds the object that `name` refers to. These rules are tried in order, and the first one that matches anything
/// wins:
///
/// 1. An ID, name, label or email address, matched exactly.
/// 2. The same fields, ignoring case.
/// 3. A user's first name, or the local part of their email address.
/// 4. A prefix of an ID, name, label or email address.
/// 5. A substring of a name.
pub fn find<'v, T: Borrow<Value>>(candidates: &'v [T], name: &str) -> NameMatch<'v, T> {
    let typed = collapse_spaces(name);
    let folded = typed.to_lowercase();
    if typed.is_empty() {
        return NameMatch::NoMatch;
    }
    let exact = |object: &AnyObject| identifiers(object).any(|name| collapse_spaces(name) == typed);
    let ignoring_case =
        |object: &AnyObject| identifiers(object).any(|name| collapse_spaces(name).to_lowercase() == folded);
    // This rule makes `dan` match Dan Smith even if there is also a Dana.
    let first_name = |object: &AnyObject| {
        let Some(email) = &object.email else { return false };
        let first_name = object.display_name().and_then(|name| name.split_whitespace().next());
        first_name.into_iter().chain(email.split('@').next()).any(|name| name.to_lowercase() == folded)
    };
    // Do not treat a short lowercase word as an ID prefix. Every ID starts with P, so a word such as `pd` or `pg`
    // would often match an unrelated object by chance.
    let is_short_word =
        typed.len() < ID_PREFIX_LETTERS_MIN && typed.chars().all(|letter| letter.is_ascii_lowercase());
    let prefix = |object: &AnyObject| {
        identifiers(object)
            .filter(|name| !is_short_word || *name != object.head.id)
            .any(|name| collapse_spaces(name).to_lowercase().starts_with(&folded))
    };
    let substring = |object: &AnyObject| {
        object.display_name().is_some_and(|name| collapse_spaces(name).to_lowercase().contains(&folded))
    };
    let rules: [&dyn Fn(&AnyObject) -> bool; 5] = [&exact, &ignoring_case, &first_name, &prefix, &substring];
    let objects: Vec<AnyObject> =
        candidates.iter().map(|item| tolerant::read(T::borrow(item)).unwrap_or_default()).collect();
    for (n, rule) in rules.into_iter().enumerate() {
        let is_whole = n < 2;
        let mut matches: Vec<&T> = candidates
            .iter()
            .zip(&objects)
            .filter(|(_, object)| rule(object))
            .map(|(item, _)| item)
            .collect();
        // The user that a server creates on first start is named after an OS login, and is rarely the intended
        // match. If that user matches, add everyone else with the same name, so that the result is reported as
        // ambiguous.
        let is_first_user = |object: &AnyObject| {
            object.email.as_ref().is_some_and(|email| email.to_lowercase() == format!("{folded}@localhost"))
        };
        if is_whole && objects.iter().any(|object| rule(object) && is_first_user(object)) {
            let has_mailbox = |object: &AnyObject| {
                object
                    .email
                    .as_ref()
                    .is_some_and(|email| email.to_lowercase().starts_with(&format!("{folded}@")))
            };
            let has_first_name = |object: &AnyObject| {
                object
                    .display_name()
                    .is_some_and(|name| name.to_lowercase().starts_with(&format!("{folded} ")))
            };
            let namesakes = candidates
                .iter()
                .zip(&objects)
                .filter(|(_, object)| !rule(object) && (has_mailbox(object) || has_first_name(object)));
            matches.extend(namesakes.map(|(item, _)| item));
        }
        match (matches.len(), is_whole) {
            (0, _) => {}
            (1, true) => return NameMatch::Exact(matches.remove(0)),
            (1, false) => return NameMatch::Partial(matches.remove(0)),
            (_, _) => return NameMatch::Ambiguous(matches),
        }
    }
    NameMatch::NoMatch
}

fn identifiers(object: &AnyObject) -> impl Iterator<Item = &str> {
    [object.display_name(), Some(object.head.id.as_str()), object.email.as_deref()].into_iter().flatten()
}

/// Collapses each run of whitespace into a single space, because pasted names may contain other whitespace
/// characters.
fn collapse_spaces(name: &str) -> String {
    name.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn name_lookup_prefers_the_most_specific_match() {
        let found = [
            json!({"id": "P000001", "name": "database", "email": null}),
            json!({"id": "P000002", "name": "Database backup"}),
            json!({"id": "PAB0003", "name": "web front"}),
            json!({"id": "PAC0004", "name": "Ann", "email": "Ann@Example.org"}),
            json!({"id": "PX00005", "name": "twin"}),
            json!({"id": "PX00006", "name": "Twin"}),
            json!({"id": "PX00007", "label": "Straße nach Łódź"}),
            json!({"id": "PX00008", "description": "move of the lab"}),
            json!({"id": "PX00009", "name": "Joanne", "email": "jo@example.org"}),
        ];
        let check = |name: &str, expected: &[&str], whole: bool| {
            let (matches, is_whole) = match super::find(&found, name) {
                NameMatch::Exact(one) => (vec![one], true),
                NameMatch::Partial(one) => (vec![one], false),
                NameMatch::Ambiguous(several) => (several, false),
                NameMatch::NoMatch => (vec![], false),
            };
            let ids: Vec<_> = matches.iter().filter_map(|object| object["id"].as_str()).collect();
            assert_eq!((ids.as_slice(), is_whole), (expected, whole), "{name}");
        };
        check("P000001", &["P000001"], true);
        check("p000001", &["P000001"], true);
        check("DATABASE", &["P000001"], true);
        check(" database  b", &["P000002"], false);
        check("web\u{a0}front", &["PAB0003"], true);
        check("front", &["PAB0003"], false);
        check("px", &[], false);
        check("ann@", &["PAC0004"], false);
        check("ANN@example.org", &["PAC0004"], true);
        check("ann", &["PAC0004"], true);
        check("an", &["PAC0004"], false);
        check("anne", &["PX00009"], false);
        check("twin", &["PX00005"], true);
        check("Twin", &["PX00006"], true);
        check("TWIN", &["PX00005", "PX00006"], false);
        check("data", &["P000001", "P000002"], false);
        check("STRASSE", &[], false);
        check("nach łódź", &["PX00007"], false);
        check("move", &["PX00008"], false);
        check("example.org", &[], false);
        check(" ", &[], false);
    }
}
