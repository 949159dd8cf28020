//! Translates an integration: who it pages, how its actions modify alerts, and which alerts it ignores.

use std::collections::{BTreeMap, BTreeSet};

use pd_base::integration::IntegrationKind;
use pd_base::integration::settings::{NamedResponders, Settings};
use pd_wire::configuration::Integration;

use super::conditions::{Filter, Test, UNKNOWN, filter};
use super::enabled;
use super::rewrites::{Alert, Change, Rewrite};
use crate::builder::Builder;
use crate::field::{Field, id, items, non_blank, text};

/// Integration types whose alert sources use the Alert API.
pub(super) const API_TYPES: [&str; 5] = ["API", "Prometheus", "Grafana", "GrafanaV2", "Zabbix"];
/// Outgoing-only integration types.
const OUTGOING_TYPES: [&str; 5] = ["Webhook", "Slack", "SlackApp", "MSTeams", "MSTeamsV2"];
/// Fields that the importer ignores without reporting them. Some duplicate fields in the list response. The rest
/// are API key permissions, which are irrelevant because an integration key in `pd` can only access alerts.
const IGNORED_FIELDS: [&str; 14] = [
    "type",
    "enabled",
    "ownerTeam",
    "assignedTeam",
    "isGlobal",
    "isDefaultIntegration",
    "feature-type",
    "emailUsername",
    "apiKey",
    "version",
    "allowConfigurationAccess",
    "allowReadAccess",
    "allowWriteAccess",
    "allowDeleteAccess",
];

pub(super) struct Source<'a> {
    pub(super) id: String,
    pub(super) integration: Integration,
    /// The ID of the integration's team, or of its first responder if it has no team. Empty if it has neither.
    pub(super) owner: String,
    /// The first responder, or `None` if the integration belongs to a team.
    pub(super) responder: Option<&'a Field>,
    /// Whether the integration's alerts can name any team as a responder.
    pub(super) is_open: bool,
    /// The symbolic alert that results from applying the integration's actions.
    pub(super) alert: Alert,
    /// A condition that matches the alerts from this integration that should page no one.
    pub(super) silenced: Test,
}

/// Translates an integration and removes its key from `keys`. Returns `None` if the integration is disabled or
/// outgoing-only.
pub(super) fn source<'a>(
    out: &mut Builder,
    account: &Field,
    integration: &'a Field,
    keys: &mut BTreeMap<String, String>,
) -> Option<Source<'a>> {
    let name = text(&integration["name"]).trim();
    let opsgenie_type = text(&integration["type"]);
    let details = &integration["details"];
    let key = keys.remove(&name.to_lowercase());
    // An integration that is disabled by an active maintenance window is only paused, so it is still imported.
    let windows = items(&account["maintenance"]).filter(|window| window["status"] == "active");
    let is_paused =
        windows.flat_map(|window| items(&window["rules"])).any(|rule| id(&rule["entity"]) == id(integration));
    if (integration["enabled"] == false && !is_paused) || OUTGOING_TYPES.contains(&opsgenie_type) {
        out.skip(name, "disabled or outgoing-only integrations (see `pd channel` and `pd webhook`)");
        integration.mark_all_read();
        return None;
    }
    let is_api = API_TYPES.contains(&opsgenie_type);
    let kind = if is_api {
        IntegrationKind::Opsgenie
    } else {
        opsgenie_type.parse().unwrap_or(IntegrationKind::Webhook)
    };
    if !is_api || key.is_none() {
        out.skip(name, "integrations that need a new key or URL (see `pd integration show`)");
    }
    if is_api
        && ["allowReadAccess", "allowWriteAccess"].iter().any(|permission| details[*permission] == false)
    {
        out.skip(name, "API key restrictions (in pd, every key can read and change alerts)");
    }
    details.ignore(&IGNORED_FIELDS);
    let team = non_blank(&integration["teamId"]);
    let creates = enabled(&integration["actions"]["create"]);
    let (responders, ignores_named, actions_differ) = responders(details, &creates, team.as_deref());
    if actions_differ || responders.len() > usize::from(team.is_none()) {
        out.skip(name, "additional responders on an integration, or responders on only some of its actions");
    }
    let responder = responders.first().copied().filter(|_| team.is_none());
    let suppresses = details["suppressNotifications"] == true;
    let named = match responder {
        _ if team.is_some() || ignores_named || suppresses => NamedResponders::Ignored,
        Some(_) => NamedResponders::Also,
        None => NamedResponders::Instead,
    };
    let address = non_blank(&details["emailAddress"])
        .unwrap_or_else(|| format!("{}@opsgenie.invalid", id(integration)));
    let settings = Settings {
        integration_email: (kind == IntegrationKind::Email).then_some(address),
        responders: is_api.then_some(named),
        ..Settings::default()
    };
    let ignored = ignored(out, name, &integration["actions"], is_api);
    let base = Change {
        is_opaque: !is_api,
        redirects: actions_differ || responders.len() > usize::from(team.is_none()),
        ..Change::default()
    };
    let mut alert = Alert::default();
    alert.apply(&Test::integration(name), &rewrites(out, name, integration, &creates, &base));
    Some(Source {
        id: id(integration),
        integration: Integration {
            name: name.to_owned(),
            kind: Some(kind.name().to_owned()),
            key,
            settings: Some(settings).filter(|settings| !settings.is_empty()),
            ..Integration::default()
        },
        owner: team.or_else(|| responder.map(id)).unwrap_or_default(),
        responder,
        is_open: is_api && named != NamedResponders::Ignored,
        alert,
        silenced: Test::integration(name).and(if suppresses { &Test::ALWAYS } else { &ignored }),
    })
}

/// Returns three values:
///
/// - the responders set on the integration and on its last create action, excluding the integration's team;
///
/// - whether the responders named in an alert are ignored;
///
/// - whether the create actions disagree about either of the above.
fn responders<'a>(
    details: &'a Field,
    creates: &[&'a Field],
    team: Option<&str>,
) -> (Vec<&'a Field>, bool, bool) {
    let read = |rule: &'a Field| {
        let ignores = rule["ignoreRespondersFromPayload"] == true || team.is_some();
        rule.ignore(&["responders", "recipients"]);
        if ignores {
            rule.ignore(&["ignoreTeamsFromPayload", "ignoreRecipientsFromPayload"]);
        }
        let all = items(&rule["responders"]).chain(items(&rule["recipients"]));
        (
            Vec::from_iter(
                all.filter(|responder| Some(text(&responder["id"])) != team && responder["type"] != "none"),
            ),
            ignores,
        )
    };
    let own = read(details);
    let actions = Vec::from_iter(creates.iter().copied().map(read));
    let kinds: BTreeSet<_> = actions
        .iter()
        .map(|(all, ignores)| (Vec::from_iter(all.iter().map(|responder| id(responder))), ignores))
        .collect();
    let ignores = own.1 || (!actions.is_empty() && actions.iter().all(|(_, ignores)| *ignores));
    let mut seen = BTreeSet::new();
    let mut all = actions.last().map(|(all, _)| all.clone()).unwrap_or_default();
    all.extend(own.0);
    all.retain(|responder| seen.insert(id(responder)));
    (all, ignores, kinds.len() > 1)
}

/// Parses an action's filter. Conditions are supported only for Alert API integrations, because the conditions of
/// other integration types refer to payload fields that `pd` parses differently.
fn action_filter(action: &Field, is_api: bool) -> Result<Filter, &'static str> {
    action.ignore(&["type"]);
    filter(action, "filter")
        .and_then(|filter| if is_api || filter.checks.is_empty() { Ok(filter) } else { Err(UNKNOWN) })
}

/// Returns a condition that matches the alerts that the integration's actions definitely ignore.
fn ignored(out: &mut Builder, name: &str, actions: &Field, is_api: bool) -> Test {
    let mut ignored = Test::NEVER;
    for action in enabled(&actions["ignore"]) {
        match action_filter(action, is_api) {
            Ok(filter) if action.is_understood() => ignored = ignored.or(&Alert::default().test(&filter)),
            _ => out.skip(name, "ignore actions with unsupported conditions (pd pages for these alerts)"),
        }
    }
    for action in ["close", "acknowledge", "addNote"].into_iter().flat_map(|kind| enabled(&actions[kind])) {
        let has_own_alias = non_blank(&action["alias"]).is_some_and(|alias| alias != "{{alias}}");
        if has_own_alias || !action_filter(action, is_api).is_ok_and(|filter| filter.checks.is_empty()) {
            out.skip(
                name,
                "filters and aliases on close, acknowledge and add-note actions (pd performs the \
                action that the alert source requests)",
            );
        }
        action.ignore(&["type", "filter", "user", "note"]);
    }
    ignored
}

/// Returns a rewrite for each create action, or a single rewrite if there are no such actions.
fn rewrites(
    out: &mut Builder,
    name: &str,
    integration: &Field,
    creates: &[&Field],
    base: &Change,
) -> Vec<Rewrite> {
    let details = &integration["details"];
    let mut base = base.clone();
    let is_api = !base.is_opaque;
    if details["isAdvanced"] != true || creates.is_empty() {
        base.read(out, name, details);
    } else {
        details.ignore(&[
            "priority",
            "customPriority",
            "tags",
            "extraProperties",
            "ignoreTagsFromPayload",
            "ignoreExtraPropertiesFromPayload",
        ]);
    }
    if !details.is_object() || (!integration["actions"].is_object() && details["isAdvanced"] != false) {
        out.skip(name, "integrations whose settings or actions the API did not return");
        base = Change { sets: base.sets, ..Change::unknown() };
    }
    // An unrecognized setting might be harmless, such as one that controls what Opsgenie sends back to the alert
    // source. To be safe, assume that it modifies alerts.
    base.is_opaque |= !details.is_understood();
    let mut rewrites = Vec::new();
    for (number, action) in (1..).zip(creates) {
        let mut filter = action_filter(action, is_api).ok();
        let mut change = base.clone();
        change.read(out, name, action);
        change.is_opaque |= !action.is_understood();
        let is_last = number == creates.len();
        if filter.as_ref().is_none_or(|filter| is_last && !filter.checks.is_empty()) {
            out.skip(
                name,
                "filters on create actions (alerts that match no filter are handled by the last action)",
            );
        }
        if is_last {
            filter = Some(Filter::default());
        }
        rewrites.push(Rewrite {
            name: format!("{name} / {}", text(&action["name"])),
            filter,
            change,
            continues: false,
        });
    }
    if rewrites.is_empty() {
        rewrites.push(Rewrite {
            name: name.to_owned(),
            filter: Some(Filter::default()),
            change: base,
            continues: false,
        });
    }
    rewrites
}
