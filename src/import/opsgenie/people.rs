//! Translates users and teams.

use pd_base::kind::Kind;
use pd_wire::configuration::{Member, Team, User};

use super::conditions::{Filter, PRIORITIES, Part, Test, filter};
use super::rewrites::{Alert, Change};
use super::{delay, description, enabled};
use crate::builder::{Builder, Notification};
use crate::field::{Field, id, items, non_blank, text, time};

/// Of a user: what is only shown there, and what follows from the rest.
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
        // An observer who is paged could not acknowledge.
        _ => {
            out.skip(email, "custom roles (these users become responders)");
            "limited_user"
        }
    };
    if time(&user["mutedUntil"]).is_some_and(|until| until > out.now) {
        out.skip(email, "muted users (pd pages them)");
    }
    if items(&user["contacts"]).any(|it| it["method"] == "mobile") {
        out.skip(email, "Opsgenie mobile app notifications");
    }
    if !enabled(&user["otherRules"]).is_empty() {
        out.skip(email, "notification rules for events other than new alerts (see `pd user rule add`)");
    }
    user["otherRules"].mark_all_read();
    let contacts = items(&user["contacts"]).map(|it| (contact(it), it["status"]["enabled"] != false));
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
    /// `None`: it was not understood.
    filter: Option<Filter>,
    /// Delays with channels and addresses.
    steps: Vec<(u64, (&'static str, String))>,
}

/// Those for P1 are for high urgency, those for P5 for low.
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
    let fitting = PRIORITIES.map(|priority| candidate_rules(&all, priority));
    if fitting.iter().any(|places| places.len() > 1) {
        out.skip(
            email,
            "time restrictions and conditions on notification rules (pd applies every rule that could match)",
        );
    }
    if fitting.iter().any(|places| *places != fitting[0]) {
        out.skip(email, "notification rules that depend on priority (pd applies the P1 rules to all alerts)");
    }
    let of_urgency = |(urgency, places): (&'static str, &Vec<usize>)| {
        let steps = places.iter().filter_map(|place| all.get(*place)).flat_map(|rule| rule.steps.clone());
        Vec::from_iter(steps.map(|(after, (channel, address))| Notification {
            urgency,
            after,
            channel,
            address,
        }))
    };
    [("high", &fitting[0]), ("low", &fitting[4])].into_iter().flat_map(of_urgency).collect()
}

/// The places of the rules that may be the first to fit an alert of this priority. The place after the last is no rule.
fn candidate_rules(rules: &[Rule], priority: &str) -> Vec<usize> {
    let alert = Alert::only(Change {
        sets: [(Part::Priority, Some(priority.to_owned()))].into(),
        ..Change::default()
    });
    let tests =
        rules.iter().map(|rule| rule.filter.as_ref().map_or(Test::UNKNOWN, |filter| alert.test(filter)));
    let mut places = Vec::new();
    for (place, test) in tests.chain([Test::ALWAYS]).enumerate().filter(|(_, test)| *test != Test::NEVER) {
        places.push(place);
        if test == Test::ALWAYS {
            break;
        }
    }
    places
}

/// Numbers are written `49-3012345`.
fn contact(it: &Field) -> Option<(&'static str, String)> {
    let to = text(&it["to"]);
    let channels =
        [("email", Some("email")), ("sms", Some("sms")), ("voice", Some("phone")), ("mobile", None)];
    let channel = it["method"].one_of(&channels).flatten()?;
    Some((
        channel,
        if channel == "email" { to.to_owned() } else { format!("+{}", to.replace(['-', '+'], "")) },
    ))
}

pub(super) fn team(out: &mut Builder, team: &Field) {
    let name = out.unique_name(Kind::Team, text(&team["name"]));
    let member = |it: &Field| {
        let role = it["role"].one_of(&[("admin", "manager"), ("user", "responder")]).unwrap_or("responder");
        Some(Member { user: out.emails.get(&id(&it["user"]))?.clone(), role: Some(role.to_owned()) })
    };
    let members = Some(items(&team["members"]).filter_map(member).collect());
    out.team(
        id(team),
        Team { name, description: non_blank(&team["description"]), members, ..Team::default() },
    );
}
