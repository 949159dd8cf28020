//! Looks up the user that a cell refers to.

use std::collections::{BTreeMap, BTreeSet};

use pd_base::config::nearest;

use super::fold;
use super::problems::quote;
use super::rota::KnownUser;
use super::workbook::STRUCK_THROUGH;

/// Placeholders that people write for an unassigned shift.
const NOBODY: [&str; 12] =
    ["", "-", "--", "–", "—", "?", "n/a", "none", "nobody", "tbd", "tbc", "unassigned"];

pub(super) struct Directory<'a> {
    users: &'a [KnownUser],
    /// Maps each way of writing a name or email address to the indexes of the users that it matches.
    spellings: BTreeMap<String, BTreeSet<usize>>,
}

impl<'a> Directory<'a> {
    pub(super) fn new(users: &'a [KnownUser]) -> Self {
        let mut spellings: BTreeMap<String, BTreeSet<usize>> = BTreeMap::new();
        for (index, user) in users.iter().enumerate() {
            for spelling in spellings_of(user) {
                spellings.entry(spelling).or_default().insert(index);
            }
        }
        Self { users, spellings }
    }

    /// Whether the text matches at least one user.
    pub(super) fn knows(&self, text: &str) -> bool {
        self.spellings.contains_key(&key(text))
    }

    pub(super) fn is_nobody(&self, text: &str) -> bool {
        NOBODY.contains(&fold(text).as_str()) && !self.knows(text)
    }

    /// Returns the user that the text refers to, or `None` if it matches no user or several.
    pub(super) fn find(&self, text: &str) -> Option<&'a KnownUser> {
        let found = self.spellings.get(&key(text)).filter(|found| found.len() == 1)?;
        self.users.get(*found.first()?)
    }

    /// Returns the user whose name is closest to the text, for use as a spelling suggestion. This lookup is slow.
    pub(super) fn similar(&self, text: &str) -> Option<&'a KnownUser> {
        let typed: String = key(text).chars().take(100).collect();
        self.find(nearest(&typed, self.spellings.keys().map(String::as_str))?)
    }

    /// Explains why [`Self::find`] returned `None` for this text.
    pub(super) fn explain(&self, text: &str) -> String {
        if let Some(name) = text.strip_prefix(STRUCK_THROUGH) {
            return format!("{} is crossed out; replace the name, or remove the formatting", quote(name));
        }
        let quoted = quote(text);
        if let Some(found) = self.spellings.get(&key(text)) {
            let emails: Vec<_> =
                found.iter().take(5).map(|index| self.users[*index].email.as_str()).collect();
            return format!("{quoted} could be {}; use the email address", emails.join(" or "));
        }
        if text.split(['/', '&', ',', ';', '+', '\n']).filter(|part| self.knows(part)).count() > 1 {
            return format!("{quoted} names several people; use a separate column or schedule for each");
        }
        match self.similar(text) {
            Some(user) => format!("user {quoted} not found; did you mean {} ({})?", user.name, user.email),
            None => {
                format!("user {quoted} not found; correct the name, or create the user first")
            }
        }
    }
}

/// Normalizes text for lookup. In `Ann <ann@example.org>`, only the address is used.
fn key(text: &str) -> String {
    let address = text.split_once('<').and_then(|(_, rest)| rest.strip_suffix('>'));
    fold(address.unwrap_or(text)).trim_start_matches("mailto:").trim_end_matches('.').to_owned()
}

fn spellings_of(user: &KnownUser) -> Vec<String> {
    let email = fold(&user.email);
    let name = key(&user.name);
    let mut spellings = vec![email.split('@').next().unwrap_or_default().to_owned()];
    if let (Some((first, _)), Some((given_names, last))) = (name.split_once(' '), name.rsplit_once(' ')) {
        let initial = |word: &str| word.chars().take(1).collect::<String>();
        spellings.extend([
            first.to_owned(),
            last.to_owned(),
            format!("{last}, {given_names}"),
            format!("{last} {given_names}"),
            format!("{first} {}", initial(last)),
            format!("{}. {last}", initial(first)),
        ]);
    }
    // Skip a display name that looks like an email address, because it could make another user's address ambiguous.
    if !name.contains('@') {
        spellings.push(name);
    }
    spellings.push(email);
    spellings.retain(|spelling| !spelling.is_empty());
    spellings
}
