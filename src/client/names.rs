//! Finds objects by name, with one rule for all kinds, and shortens lists of names. Pure.

use std::borrow::{Borrow, Cow};

use pd_base::address::email;
use pd_base::config::nearest;
use pd_wire::rest::reference::AnyObject;
use pd_wire::tolerant;
use serde_json::Value;

/// A lowercase word is an ID prefix only if it has this many letters.
const ID_PREFIX_LETTERS_MIN: usize = 4;

#[derive(Clone, PartialEq, Debug)]
pub enum NameMatch<'v, T> {
    /// One match of a complete name.
    Exact(&'v T),
    /// One match of a part of a name.
    Partial(&'v T),
    /// Several equally good matches.
    Ambiguous(Vec<&'v T>),
    NoMatch,
}

/// Finds what `name` means. The first rule that fits anything decides: an id, name, label or e-mail address as it is
/// written; the same in any letter case; a user's first name or mailbox; the beginning of one of them; a part of a name.
pub fn find<'v, T: Borrow<Value>>(found: &'v [T], name: &str) -> NameMatch<'v, T> {
    let typed = collapse_spaces(&email_address(name));
    let folded = typed.to_lowercase();
    if typed.is_empty() {
        return NameMatch::NoMatch;
    }
    let exact = |it: &AnyObject| identifiers(it).any(|name| collapse_spaces(name) == typed);
    let whole = |it: &AnyObject| identifiers(it).any(|name| collapse_spaces(name).to_lowercase() == folded);
    // So that `dan` means Dan Smith even if there is a Dana.
    let first_name = |object: &AnyObject| {
        let Some(email) = &object.email else { return false };
        let first_name = object.display_name().and_then(|name| name.split_whitespace().next());
        first_name.into_iter().chain(email.split('@').next()).any(|name| name.to_lowercase() == folded)
    };
    // Every ID starts with P, so a word such as `pd` or `pg` would often match an unrelated object by chance.
    let is_short_word =
        typed.len() < ID_PREFIX_LETTERS_MIN && typed.chars().all(|letter| letter.is_ascii_lowercase());
    let begins = |object: &AnyObject| {
        identifiers(object)
            .filter(|name| !is_short_word || *name != object.head.id)
            .any(|name| collapse_spaces(name).to_lowercase().starts_with(&folded))
    };
    let part = |it: &AnyObject| {
        it.display_name().is_some_and(|name| collapse_spaces(name).to_lowercase().contains(&folded))
    };
    let fits: [&dyn Fn(&AnyObject) -> bool; 5] = [&exact, &whole, &first_name, &begins, &part];
    let objects: Vec<AnyObject> =
        found.iter().map(|item| tolerant::read(T::borrow(item)).unwrap_or_default()).collect();
    for (n, fits) in fits.into_iter().enumerate() {
        let is_whole = n < 2;
        let mut fitting: Vec<&T> =
            found.iter().zip(&objects).filter(|(_, object)| fits(object)).map(|(item, _)| item).collect();
        // The user of a server's first start has a person's login name, and is rarely who is meant by it.
        let is_first_user = |it: &AnyObject| {
            it.email.as_ref().is_some_and(|email| email.to_lowercase() == format!("{folded}@localhost"))
        };
        if is_whole && objects.iter().any(|it| fits(it) && is_first_user(it)) {
            let has_mailbox = |it: &AnyObject| {
                it.email.as_ref().is_some_and(|email| email.to_lowercase().starts_with(&format!("{folded}@")))
            };
            let has_first_name = |it: &AnyObject| {
                it.display_name().is_some_and(|name| name.to_lowercase().starts_with(&format!("{folded} ")))
            };
            let namesakes = found
                .iter()
                .zip(&objects)
                .filter(|(_, it)| !fits(it) && (has_mailbox(it) || has_first_name(it)));
            fitting.extend(namesakes.map(|(item, _)| item));
        }
        match (fitting.len(), is_whole) {
            (0, _) => {}
            (1, true) => return NameMatch::Exact(fitting.remove(0)),
            (1, false) => return NameMatch::Partial(fitting.remove(0)),
            (_, _) => return NameMatch::Ambiguous(fitting),
        }
    }
    NameMatch::NoMatch
}

/// The name that was probably meant by one that matches nothing. People often type just one word of a name.
pub fn suggest<'n>(typed: &str, names: impl IntoIterator<Item = &'n str>) -> Option<&'n str> {
    let names: Vec<&str> = names.into_iter().collect();
    let has_near_word = |name: &&str| {
        let words = name.split(|letter: char| !letter.is_alphanumeric()).filter(|word| word.len() > 2);
        nearest(typed, words).is_some()
    };
    nearest(typed, names.iter().copied()).or_else(|| names.iter().copied().find(has_near_word))
}

/// The first `max` texts, and `and 3 more` if there are others; `more` may say of what.
pub fn shorten(texts: impl IntoIterator<Item = String>, max: usize, more: &str) -> Vec<String> {
    let mut texts: Vec<String> = texts.into_iter().collect();
    if let Some(others @ 1..) = texts.len().checked_sub(max) {
        texts.truncate(max);
        texts.push(format!("and {others} {more}"));
    }
    texts
}

fn identifiers(object: &AnyObject) -> impl Iterator<Item = &str> {
    [object.display_name(), Some(object.head.id.as_str()), object.email.as_deref()].into_iter().flatten()
}

/// The address in `Ann Lee <ann@example.org>`, as mail programs copy it; else the name itself.
fn email_address(name: &str) -> Cow<'_, str> {
    let found = Some(name).filter(|name| name.contains('@')).and_then(|name| email(name).ok());
    found.map_or(Cow::Borrowed(name), Cow::Owned)
}

/// Replaces white space by single spaces: copied names may contain other kinds.
fn collapse_spaces(name: &str) -> String {
    name.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn exact_beats_letter_case_beats_beginnings_beats_parts() {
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
            let (came, is_whole) = match super::find(&found, name) {
                NameMatch::Exact(one) => (vec![one], true),
                NameMatch::Partial(one) => (vec![one], false),
                NameMatch::Ambiguous(several) => (several, false),
                NameMatch::NoMatch => (vec![], false),
            };
            let ids: Vec<_> = came.iter().filter_map(|it| it["id"].as_str()).collect();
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
        check("Ann <ann@example.org>", &["PAC0004"], true);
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
