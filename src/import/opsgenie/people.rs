//! Translates users and teams.

use pd_base::kind::Kind;
use pd_wire::configuration::{Member, Team, User};

use super::conditions::{Filter, PRIORITIES, Part, Test, filter};
use super::rewrites::{Alert, Change};
use super::{delay, description, enabled};
use crate::builder::{Builder, Notification};
use crate::field::{Field, id, items, non_blank, text, time};

/// User fields that the importer ignores without reporting them. They are display-only or derived from other
/// fields.
const IGNORED_FIELDS: [&str; 11] = [
    "verified",
    "createdAt",
    "locale",
    "skypeUsername",
    "userAddress",
    "tags",
    "details",
    "userContacts",
    "contacts.applyOrder",
    "contacts.status.disabledReason",
    "rules.actionType",
];

pub(super) fn user(out: &mut Builder, user: &Field) {
    let email = text(&user["username"]);
    if user["blocked"] == true {
        user.mark_all_read();
        return out.skip(email, "blocked users");
    }
    user.ignore(&IGNORED_FIELDS);
    let role = match &*text(&user["role"]["name"]).to_lowercase() {
        "owner" => "owner",
        "admin" => "admin",
        "user" => "user",
        "stakeholder" => "observer",
        // Do not map a custom role to observer, because observers cannot acknowledge when they are paged.
        _ => {
            out.skip(email, "custom roles (these users become responders)");
            "limited_user"
        }
    };
    if time(&user["mutedUntil"]).is_some_and(|until| until > out.now) {
        out.skip(email, "muted users (pd pages them)");
    }
    if items(&user["contacts"]).any(|contact| contact["method"] == "mobile") {
        out.skip(email, "Opsgenie mobile app notifications");
    }
    if !enabled(&user["otherRules"]).is_empty() {
        out.skip(email, "notification rules for events other than new alerts (see `pd user rule add`)");
    }
    user["otherRules"].mark_all_read();
    let contacts =
        items(&user["contacts"]).map(|entry| (contact(entry), entry["status"]["enabled"] != false));
    let contacts = contacts.filter_map(|(contact, is_enabled)| contact.filter(|_| is_enabled)).collect();
    let head = User {
        email: email.to_owned(),
        name: text(&user["fullName"]).to_owned(),
        role: Some(role.to_owned()),
        time_zone: non_blank(&user["timeZone"]),
        description: description(user),
        ..User::default()
    };
    let steps = notifications(out, email, &user["rules"]);
    out.user(id(user), head, contacts, steps);
}

/// A notification rule for new alerts.
struct Rule {
    /// `None` if the filter could not be parsed.
    filter: Option<Filter>,
    /// Each step's delay, channel and address.
    steps: Vec<(u64, (&'static str, String))>,
}

/// Translates a user's notification rules. The rules that match P1 are used for high urgency, and those that match
/// P5 for low urgency.
fn notifications(out: &mut Builder, email: &str, rules: &Field) -> Vec<Notification> {
    let mut all = Vec::new();
    for rule in enabled(rules) {
        if rule["repeat"]["enabled"] == true {
            out.skip(email, "repeat settings on notification rules");
        }
        rule.ignore(&["repeat.loopAfter"]);
        let step = |step: &Field| Some(delay(&step["sendAfter"])).zip(contact(&step["contact"]));
        all.push(Rule {
            filter: filter(rule, "criteria").ok(),
            steps: enabled(&rule["steps"]).into_iter().filter_map(step).collect(),
        });
    }
    let candidates = PRIORITIES.map(|priority| candidate_rules(&all, priority));
    if candidates.iter().any(|indexes| indexes.len() > 1) {
        out.skip(
            email,
            "time restrictions and conditions on notification rules (pd applies every rule that could match)",
        );
    }
    if candidates.iter().any(|indexes| *indexes != candidates[0]) {
        out.skip(email, "notification rules that depend on priority (pd applies the P1 rules to all alerts)");
    }
    let for_urgency = |(urgency, indexes): (&'static str, &Vec<usize>)| {
        let steps = indexes.iter().filter_map(|index| all.get(*index)).flat_map(|rule| rule.steps.clone());
        Vec::from_iter(steps.map(|(after, (channel, address))| Notification {
            urgency,
            after,
            channel,
            address,
        }))
    };
    [("high", &candidates[0]), ("low", &candidates[4])].into_iter().flat_map(for_urgency).collect()
}

/// Returns the indexes of the rules that could be the first to match an alert with this priority. The index
/// `rules.len()` stands for no rule matching.
fn candidate_rules(rules: &[Rule], priority: &str) -> Vec<usize> {
    let alert = Alert::only(Change {
        sets: [(Part::Priority, Some(priority.to_owned()))].into(),
        ..Change::default()
    });
    let tests =
        rules.iter().map(|rule| rule.filter.as_ref().map_or(Test::UNKNOWN, |filter| alert.test(filter)));
    let mut indexes = Vec::new();
    for (index, test) in tests.chain([Test::ALWAYS]).enumerate().filter(|(_, test)| *test != Test::NEVER) {
        indexes.push(index);
        if test == Test::ALWAYS {
            break;
        }
    }
    indexes
}

/// Returns a contact's channel and address. Opsgenie formats phone numbers as `49-3012345`.
fn contact(entry: &Field) -> Option<(&'static str, String)> {
    let to = text(&entry["to"]);
    let channels =
        [("email", Some("email")), ("sms", Some("sms")), ("voice", Some("phone")), ("mobile", None)];
    let channel = entry["method"].one_of(&channels).flatten()?;
    Some((
        channel,
        if channel == "email" { to.to_owned() } else { format!("+{}", to.replace(['-', '+'], "")) },
    ))
}

pub(super) fn team(out: &mut Builder, team: &Field) {
    let name = out.unique_name(Kind::Team, text(&team["name"]));
    let member = |member: &Field| {
        let role =
            member["role"].one_of(&[("admin", "manager"), ("user", "responder")]).unwrap_or("responder");
        Some(Member { user: out.emails.get(&id(&member["user"]))?.clone(), role: Some(role.to_owned()) })
    };
    let members = Some(items(&team["members"]).filter_map(member).collect());
    out.team(
        id(team),
        Team { name, description: non_blank(&team["description"]), members, ..Team::default() },
    );
}
