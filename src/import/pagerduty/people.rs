//! Translates users and teams.

use std::collections::BTreeSet;

use pd_base::address;
use pd_domain::query::privacy::placeholder_id;
use pd_domain::user::channel::Channel;
use pd_wire::configuration::{ContactMethod, Member, NotificationRule, Team, User};
use serde_json::Value;

use super::{Names, minutes, seconds, target, verbatim};
use crate::builder::Builder;
use crate::field::{Field, id, items, text};

/// The roles that a user can have in a team.
const ROLES: [&str; 3] = ["manager", "responder", "observer"];
const HANDOFFS: [(&str, &str); 3] =
    [("oncall", "shift_start"), ("offcall", "shift_end"), ("both", "handoff")];

pub(super) fn user(out: &mut Builder, user: &Field) -> User {
    user.ignore(&["type", "avatar_url", "billed", "license", "invitation_sent", "created_via_sso"]);
    user.ignore(&["teams", "coordinated_incidents", "http_cal_url", "web_cal_url"]);
    let email = text(&user["email"]).to_owned();
    let what = format!("user `{email}`");
    out.emails.insert(id(user), email.clone());
    let mut method_names = Names::new();
    let mut methods: Vec<ContactMethod> = Vec::new();
    for field in items(&user["contact_methods"]) {
        match contact_method(field) {
            Ok(method) => {
                method_names.insert(id(field), format!("{} {}", method.kind, method.address));
                if !methods.iter().any(|known| known.kind == method.kind && known.address == method.address) {
                    methods.push(method);
                }
            }
            Err(reason) => {
                field.mark_all_read();
                out.note(&what, &reason);
            }
        }
    }
    let mut rules = Vec::new();
    for (field, rule) in notification_rules(user) {
        let method = method_names.get(&target(&field["contact_method"])).cloned();
        match method.map(|contact_method| NotificationRule { contact_method, ..rule }) {
            Some(rule) if rules.contains(&rule) => {}
            Some(rule) => rules.push(rule),
            None => out.note(&what, "a notification rule whose contact method was not imported"),
        }
    }
    User {
        name: text(&user["name"]).to_owned(),
        role: verbatim(&user["role"]),
        time_zone: verbatim(&user["time_zone"]),
        job_title: verbatim(&user["job_title"]),
        description: verbatim(&user["description"]),
        color: verbatim(&user["color"]),
        contact_methods: Some(methods),
        notification_rules: Some(rules),
        email,
    }
}

/// Returns a user's notification rules of every kind, with the contact method left unset. Only a `pd` source has
/// status change rules.
fn notification_rules(user: &Field) -> impl Iterator<Item = (&Field, NotificationRule)> {
    let by_urgency = |rule: &Field| NotificationRule {
        urgency: text(&rule["urgency"]).to_owned(),
        ..NotificationRule::default()
    };
    user.ignore(&["notification_rules.type"]);
    let pages = items(&user["notification_rules"]).map(move |rule| {
        (rule, NotificationRule { delay: Some(minutes(&rule["start_delay_in_minutes"])), ..by_urgency(rule) })
    });
    let changes = items(&user["status_change_notification_rules"])
        .map(move |rule| (rule, NotificationRule { on: verbatim(&rule["status"]), ..by_urgency(rule) }));
    let handoffs = items(&user["oncall_handoff_notification_rules"]).filter_map(|rule| {
        let on = Some(rule["handoff_type"].one_of(&HANDOFFS)?.to_owned());
        let before = Some(minutes(&rule["notify_advance_in_minutes"]));
        Some((rule, NotificationRule { on, before, ..NotificationRule::default() }))
    });
    pages.chain(changes).chain(handoffs)
}

fn contact_method(method: &Field) -> Result<ContactMethod, String> {
    // These fields describe delivery status in the source, and are not configuration.
    method.ignore(&[
        "enabled",
        "unverified",
        "last_result",
        "last_failure",
        "last_sent_at",
        "last_failed_at",
    ]);
    method.ignore(&["test_answered_at", "send_html_email"]);
    let type_name = text(&method["type"]);
    let label = text(&method["label"]).to_owned();
    let kind = match Channel::from_contact_type(type_name) {
        Some(Channel::Push) => {
            return Err(format!("push contact method `{label}`, which works only with the vendor's app"));
        }
        Some(channel) => channel.name(),
        None => {
            return Err(format!("contact method `{label}`, which has the unsupported type {type_name}"));
        }
    };
    let country_code = method["country_code"].read(|code| u16::try_from(Value::as_u64(code)?).ok());
    let raw_address = text(&method["address"]);
    if placeholder_id(raw_address).is_some() {
        return Err(format!("contact method `{label}`, whose address is visible only with an admin token"));
    }
    let checked = match kind {
        "email" => address::email(raw_address).map(drop),
        "sms" | "phone" => address::phone(raw_address, country_code).map(drop),
        "webhook" => address::url(raw_address).map(drop),
        _ => Ok(()),
    };
    checked.map_err(|error| format!("contact method `{label}`: {error}"))?;
    Ok(ContactMethod {
        kind: kind.to_owned(),
        label,
        address: raw_address.to_owned(),
        country_code,
        send_short_email: method["send_short_email"] == true,
        secret: None,
    })
}

pub(super) fn team(out: &mut Builder, team: &Field, names: &Names) {
    let name = names.get(&id(team)).cloned().unwrap_or_default();
    let what = format!("team `{name}`");
    team.ignore(&["type", "name"]);
    let parent_id = target(&team["parent"]);
    let parent = names.get(&parent_id).cloned();
    if parent.is_none() && !parent_id.is_empty() {
        out.note(&what, "its parent team");
    }
    if team["default_role"].one_of(&[("manager", false), ("none", true)]) == Some(true) {
        out.note(
            &what,
            "its private visibility (in pd, all users can see its incidents; to keep non-members from changing \
            anything, run `pd team set NAME --default-role observer`)",
        );
    }
    let mut members = Vec::new();
    for member in items(&team["members"]) {
        let mut role = text(&member["role"]);
        let Some(email) = out.emails.get(&target(&member["user"])).cloned() else {
            out.note(&what, "a member who no longer exists");
            continue;
        };
        if !ROLES.contains(&role) {
            out.note(&what, &format!("the role `{role}` for {email} (imported as an observer)"));
            role = "observer";
        }
        members.push(Member { user: email, role: Some(role.to_owned()) });
    }
    let description = verbatim(&team["description"]);
    let test = &team["test_before_shift_in_minutes"];
    let test_before_shift = seconds(test).map(|_| minutes(test));
    out.team(
        id(team),
        Team { name, description, parent, default_role: None, members: Some(members), test_before_shift },
    );
}

/// Gives observers the `limited_user` role if they are responders in a team. In PagerDuty, team membership grants
/// permissions, but imported teams are not protected, so only the user's role counts. Must be called after teams and
/// policies have been translated.
pub(super) fn adjust_roles(out: &mut Builder) {
    let mut users = out.file.users.take().unwrap_or_default();
    let members = out.file.teams.iter().flatten().flat_map(|team| team.members.iter().flatten());
    let responding = members.filter(|member| member.role.as_deref() != Some("observer"));
    let responding: BTreeSet<_> = responding.map(|member| member.user.clone()).collect();
    let levels = out.file.escalation_policies.iter().flatten().flat_map(|policy| &policy.levels);
    let layers = out.file.schedules.iter().flatten().flat_map(|schedule| &schedule.layers);
    let paged = levels.flat_map(|level| &level.targets).filter_map(|target| target.user.as_ref());
    let paged = paged
        .chain(layers.flat_map(|layer| &layer.users))
        .chain(out.overrides.iter().map(|imported| &imported.user));
    let paged: BTreeSet<_> = paged.cloned().collect();
    for user in &mut users {
        let Some(role @ ("observer" | "restricted_access")) = user.role.as_deref() else { continue };
        if role == "restricted_access" {
            out.skip(&user.email, "restricted access (these users can see everything in pd)");
        }
        if responding.contains(&user.email) {
            out.skip(
                &user.email,
                "team-level permissions (these users become `limited_user` and can act on any \
                team's incidents)",
            );
            user.role = Some("limited_user".to_owned());
        } else if paged.contains(&user.email) {
            out.skip(
                &user.email,
                "observers who get paged (their tokens cannot acknowledge incidents unless you \
                change their role to `limited_user`)",
            );
        }
    }
    out.file.users = Some(users);
}
