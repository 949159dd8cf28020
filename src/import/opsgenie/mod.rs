//! Reads an Opsgenie account and translates it to configuration. [`fetch()`] sends the requests; everything else is
//! pure.
//!
//! In Opsgenie, an alert passes through its integration's actions, the global alert policies and its team's alert
//! policies, any of which may rewrite it (`rewrites`). The team's notification policies and routing rules then see
//! the rewritten alert (`teams`).

mod conditions;
mod escalations;
mod fetch;
mod history;
mod integrations;
mod keys;
mod people;
mod rewrites;
mod schedules;
mod services;
mod teams;
#[cfg(test)]
mod tests;

use pd_base::time::Timestamp;
use pd_domain::event::ellipsis;
use pd_sources::opsgenie::responders::ID_MARK;
use pd_wire::configuration::seconds::{DAY, HOUR};

use crate::TranslatedAccount;
use crate::builder::Builder;
use crate::field::{Field, id, items, non_blank, number, text};

pub use self::fetch::{Account, fetch};
pub use self::keys::Keys;

/// Maximum length of an imported description. Leaves room for the appended Opsgenie ID.
const DESCRIPTION_CHARS_MAX: usize = 9_000;
/// The object lists in an account. Each entry has the list's key, its label in reports, and the field that holds an
/// object's name.
const LISTS: [(&str, &str, &str); 9] = [
    ("users", "users", "username"),
    ("teams", "teams", "name"),
    ("schedules", "schedules", "name"),
    ("escalations", "escalations", "name"),
    ("forwardings", "forwarding rules", "id"),
    ("integrations", "integrations", "name"),
    ("alertPolicies", "alert policies", "name"),
    ("heartbeats", "heartbeats", "name"),
    ("maintenance", "maintenance", "description"),
];
/// Fields that the importer ignores without reporting them: links, and the IDs and names that objects use to refer
/// to each other.
const IGNORED_FIELDS: [&str; 8] =
    ["*.id", "*.name", "*.username", "*._parent", "*._readOnly", "*.links", "*.order", "*.teamId"];

pub fn translate(Account(account): &Account, keys: &Keys, now: Timestamp) -> TranslatedAccount {
    let mut out = Builder::new(now);
    LISTS.iter().for_each(|(list, ..)| account[*list].ignore(&IGNORED_FIELDS));
    for resource in items(&account["refused"]) {
        out.skip(text(resource), "resources that the API denied access to");
    }
    items(&account["users"]).for_each(|user| people::user(&mut out, user));
    items(&account["teams"]).for_each(|team| people::team(&mut out, team));
    schedules::schedules(&mut out, account);
    let places = services::services(&mut out, account, keys);
    history::alerts(&mut out, account, &places);
    for (list, kind, name) in LISTS {
        items(&account[list]).for_each(|object| out.list_unread(kind, text(&object[name]), object));
    }
    out.finish()
}

/// Returns the object in `list` that `reference` points to.
fn find<'a>(list: &'a Field, reference: &Field) -> Option<&'a Field> {
    let reference_id = text(&reference["id"]);
    items(list).find(|object| !reference_id.is_empty() && object["id"] == reference_id)
}

/// Returns the object's description followed by its Opsgenie ID. The ID is kept because alert sources may use it to
/// name the object as a responder.
fn description(object: &Field) -> Option<String> {
    let own =
        non_blank(&object["description"]).map(|own| format!("{}\n\n", ellipsis(&own, DESCRIPTION_CHARS_MAX)));
    Some(format!("{}{ID_MARK}{}", own.unwrap_or_default(), id(object)))
}

fn in_seconds(amount: &Field, unit: &Field) -> u64 {
    let unit = unit.one_of(&[("seconds", 1), ("minutes", 60), ("hours", HOUR), ("days", DAY)]);
    number(amount).saturating_mul(unit.unwrap_or(60))
}

fn delay(duration: &Field) -> u64 {
    in_seconds(&duration["timeAmount"], &duration["timeUnit"])
}

/// Returns the enabled rules in order. Disabled rules are dropped without being reported, because they have no
/// effect in Opsgenie either.
fn enabled(list: &Field) -> Vec<&Field> {
    let (mut on, off): (Vec<_>, Vec<_>) = items(list).partition(|rule| rule["enabled"] != false);
    off.into_iter().for_each(Field::mark_all_read);
    on.sort_by_key(|rule| number(&rule["order"]));
    on
}
